//! Lookups through the cache.

use std::time::Duration;

use ids::Offset;
use remote_log::format::FormatError;
use remote_log::{RemoteCache, RemoteError, RemoteSettings, UnreadableObject};

use crate::fixture::{copied, settings};

#[test]
fn readers_of_the_same_offset_share_a_download() {
    let mut fixture = copied();
    fixture.restart();
    assert!(fixture.reader().read(Offset(0), 1).is_err() && fixture.reader().read(Offset(0), 1).is_err());
    assert_eq!(fixture.cache.take_downloads().len(), 1);
}

#[test]
fn a_sequential_reader_finds_its_records_downloaded() {
    let mut fixture = copied();
    (0..8).for_each(|offset| drop(fixture.read(offset).unwrap()));
    for offset in 8..80 {
        assert!(
            fixture.reader().read(Offset(offset), 1).is_ok(),
            "offset {offset}"
        );
        fixture.download();
    }
}

#[test]
fn a_damaged_chunk_fails_alone_and_is_read_again_after_a_repair() {
    let mut fixture = copied();
    let key = fixture.keys(".segment").remove(2);
    let mut damaged = fixture.objects[&key].to_vec();
    // A batch's own checksum does not cover its base offset.
    damaged[207] ^= 1;
    let intact = fixture.objects.insert(key.clone(), damaged.into()).unwrap();

    let errors: Vec<_> = (0..80)
        .filter_map(|offset| Some((offset, fixture.read(offset).err()?)))
        .collect();
    assert_eq!(
        errors,
        [(
            10,
            RemoteError::Unreadable(UnreadableObject {
                key: key.clone(),
                reason: FormatError::Damaged
            })
        )]
    );

    fixture.objects.insert(key, intact);
    fixture.now = fixture.now.after(Duration::from_secs(10));
    assert!(fixture.read(10).is_ok());
}

#[test]
fn unsent_responses_count_towards_the_cache_limit() {
    let mut fixture = copied();
    fixture.cache = RemoteCache::new(RemoteSettings {
        record_cache_bytes: 2000,
        ..settings()
    });
    let responses: Vec<_> = (0..20).filter_map(|offset| fixture.read(offset).ok()).collect();
    assert!((1..10).contains(&responses.len()) && fixture.cache.record_bytes() <= 2000);

    drop(responses);
    assert!(fixture.read(50).is_ok());
}

#[test]
fn a_lookup_ends_although_its_manifest_page_and_index_exceed_the_cache() {
    let mut fixture = copied();
    fixture.cache = RemoteCache::new(RemoteSettings {
        index_cache_bytes: 1,
        ..settings()
    });
    for offset in 0..80 {
        assert_eq!(fixture.read(offset).err(), None, "offset {offset}");
        // Room for one lookup and its read-ahead. All pages and indexes together take 17 KB.
        assert!(fixture.cache.index_bytes() < 5000);
    }
}

#[test]
fn timestamps_are_found_in_pages_and_a_recent_one_needs_no_request() {
    let mut fixture = copied();
    let (chunk, _) = fixture
        .lookup(|reader| reader.chunk_for_timestamp(Offset(0)..Offset(80), 13))
        .unwrap()
        .unwrap();
    assert_eq!(
        chunk.offset_for_timestamp(13, Offset(0)).unwrap().unwrap().offset,
        Offset(13)
    );
    assert_eq!(
        fixture
            .lookup(|reader| reader.max_timestamp(0))
            .unwrap()
            .unwrap()
            .max_timestamp,
        79
    );

    fixture.restart();
    assert!(
        fixture
            .reader()
            .chunk_for_timestamp(Offset(0)..Offset(80), 80)
            .unwrap()
            .is_none()
    );
}

#[test]
fn a_follower_restarts_at_the_next_producer_snapshot_without_reading_records() {
    let mut fixture = copied();
    fixture.restart();
    fixture.gets = 0;
    assert_eq!(
        fixture
            .lookup(|reader| reader.restart_point(Offset(17)))
            .unwrap()
            .offset,
        Offset(24)
    );
    assert_eq!(fixture.gets, 3);
}

#[test]
fn a_reader_that_overtakes_its_read_ahead_keeps_its_download_size() {
    let mut fixture = copied();
    (0..16).for_each(|offset| drop(fixture.read(offset).unwrap()));
    for offset in (16..80).step_by(4) {
        while fixture.reader().read(Offset(offset), 400).is_err() {
            assert!(fixture.download());
        }
        let Ok(remote_log::RemoteRead::Batches(batches)) = fixture.reader().read(Offset(offset), 400) else {
            panic!("no batches at {offset}")
        };
        assert_eq!(batches.buffer.0.len(), 400, "offset {offset}");
    }
}
