//! The formats that diskless topics add, and the deletion of write-ahead logs.

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset};
use metadata::record::Record;
use metadata::remote_log::{ObjectId, PackPosition};
use metadata::wal::{Wal, WalChange, WalId};
use proptest::prelude::*;
use remote_log::format::{Cleaned, FormatError, Manifest, Page, WalDirectory, WalObject, WalSlice};
use remote_log::keys::{parse_wal_object, wal_object};

use crate::fixture::{Fixture, PARTITION, copied};
use crate::formats::with_valid_checksum;

fn object() -> WalObject {
    let slice = WalSlice {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(1),
        epoch_start: Offset(2),
        committed: Offset(3)..Offset(4),
        offsets: Offset(5)..Offset(6),
        size_bytes: 7,
        crc: 8,
    };
    WalObject::new(vec![(slice, Bytes::from_static(b"batches"))])
}

fn numbers(values: &[i64]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_be_bytes()).collect()
}

#[test]
fn a_wal_object_has_the_released_layout() {
    let header = b"MRWD\0\x01\0\0\0\x01".to_vec();
    let directory = with_valid_checksum(
        [
            header,
            numbers(&[0, 77, 1, 2, 3, 4, 5, 6, (7 << 32) | 8]),
            vec![0; 4],
        ]
        .concat(),
    );
    let bytes = [&[0, 0, 0, 86], &directory[..], b"batches"].concat();

    assert_eq!(object().bytes, bytes);
    assert_eq!(
        WalDirectory::decode(&bytes).unwrap().0,
        [(object().slices.remove(0), 90..97)]
    );
}

#[test]
fn version_2_of_manifests_and_pages_extends_version_1() {
    let extended = |v1: Bytes, extension: &[u8]| {
        with_valid_checksum([&v1[..5], &[2], &v1[6..v1.len() - 4], extension, &[0; 4]].concat())
    };
    let fixture = copied();
    let mut manifest = Manifest::decode(&fixture.objects[&fixture.keys(".manifest")[0]]).unwrap();
    manifest.pages.drain(..manifest.pages.len() - 1);
    manifest.segments.truncate(1);
    let (manifest_v2, page_v2) = (
        extended(
            manifest.encode(),
            &[numbers(&[-1, 3, 4, 5, 1 << 32, 6, 7]), vec![0, 0, 0, 8]].concat(),
        ),
        extended(Page(manifest.segments.clone()).encode(), &numbers(&[3])),
    );

    manifest.segments[0].summary.aborted_from = Some(Offset(3));
    manifest.cleaned = Cleaned {
        end: Offset(4),
        delete_horizon: Some(5),
    };

    let page = Page(manifest.segments.clone());
    let pack = ObjectId {
        written_at: MetadataOffset(6),
        random: 7,
    };
    manifest.segments[0].packed = Some(PackPosition { pack, position: 8 });
    assert_eq!(
        (&manifest.encode()[..], &page.encode()[..]),
        (&manifest_v2[..], &page_v2[..])
    );
    assert_eq!(
        (Manifest::decode(&manifest_v2), Page::decode(&page_v2)),
        (Ok(manifest), Ok(page))
    );
}

#[test]
fn flushed_objects_are_deleted_in_bounded_requests_and_seals_stay() {
    let mut fixture = Fixture::new(0);
    let [removed, open, unknown] = [1, 2, 1000].map(|at| WalId {
        opened_at: MetadataOffset(at),
        writer: 7,
    });
    fixture.replay(&Record::FeatureLevelSet {
        name: "millrace.version".into(),
        level: 6,
    });
    let state = Wal {
        broker: BrokerId(1),
        first_live: 1,
        closed_at: None,
        pending: Default::default(),
    };
    fixture.replay(&Record::WalChanged(WalChange::Set(open, Some(state))));
    for (wal, objects) in [(removed, 5000), (open, 2), (unknown, 1)] {
        fixture
            .objects
            .extend((0..objects).map(|number| (wal_object(wal, number), Bytes::from_static(b"records"))));
    }
    fixture.objects.insert(wal_object(removed, 5000), Bytes::new());

    fixture.run(30);

    assert_eq!(
        fixture.keys("wal/"),
        [
            wal_object(removed, 5000),
            wal_object(open, 1),
            wal_object(unknown, 0)
        ]
    );
    assert_eq!(fixture.most_keys_in_a_request, 1000);
}

proptest! {
    #[test]
    fn a_damaged_directory_is_detected_and_never_panics(at in 0_usize..90, flip in 1_u8..) {
        let mut bytes = object().bytes.to_vec();
        prop_assert_eq!(WalDirectory::decode(&bytes[..at]), Err(FormatError::Damaged));
        bytes[at] ^= flip;
        prop_assert_eq!(WalDirectory::decode(&bytes), Err(FormatError::Damaged));
        let _ = WalDirectory::decode(&[&bytes[..4], &with_valid_checksum(bytes[4..90].to_vec())].concat());
    }

    #[test]
    fn a_wal_key_parses_only_in_its_exact_form(at in 0_i64.., writer: u64, number in 0..u64::MAX / 2, suffix in prop::char::range('!', '~')) {
        let wal = WalId { opened_at: MetadataOffset(at), writer };
        prop_assert_eq!(parse_wal_object(&wal_object(wal, number)), Some((wal, number)));
        prop_assert_eq!(parse_wal_object(&format!("{}{suffix}", wal_object(wal, number))), None);
    }
}
