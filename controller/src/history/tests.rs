//! The keeper on a real disk, through restarts.

use std::path::Path;
use std::sync::Arc;

use host::{OsClock, OsDisk};
use ids::Term;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::config::HistorySettings;
use metadata::image::Image;
use metadata::record::{ConfigResource, Record};
use millrace_proto::v1::follow_event::Event;
use tokio::sync::watch;

use super::keeper::Keeper;
use crate::space::Space;

const ROOMY: HistorySettings = HistorySettings {
    bytes_max: None,
    age_max_ms: None,
};

fn started(dir: &Path, limits: HistorySettings, image: &Image) -> (Keeper, watch::Sender<Space>) {
    let (tell, space) = watch::channel(Space::Enough);
    let mut keeper = Keeper::open(
        Arc::new(OsDisk),
        Arc::new(OsClock::new()),
        dir.join("history"),
        limits,
        space,
    );
    keeper.stands_at(image);
    (keeper, tell)
}

/// One record; every other one says nothing.
fn advance(keeper: &mut Keeper, image: &mut Image, count: usize) {
    for _ in 0..count {
        let (before, says) = (image.clone(), image.next_offset.0 % 2 == 0);
        let change = Record::ConfigChanged {
            resource: ConfigResource::ClusterDefault,
            key: "k".to_owned(),
            value: Some(before.next_offset.to_string()),
        };
        let batch = MetadataBatch {
            decided_in_term: Term(1),
            base_offset: before.next_offset,
            provenance: Provenance::default(),
            records: vec![if says { change } else { Record::NoOp }],
        };
        image.apply(&batch, Term(1)).unwrap();
        keeper.applied(&before, says.then(|| batch.encode()), image.snapshot_header());
    }
}

/// `[4]` is an image, `4` a batch.
fn told(keeper: &Keeper) -> String {
    let events = keeper.read().into_iter().flat_map(|(files, _)| files).flatten();
    let words = events.filter_map(|event| match event {
        Event::Snapshot(piece) => Some(format!("[{}]", piece.next_offset)),
        Event::Batch(bytes) => Some(MetadataBatch::decode(&bytes).unwrap().base_offset.to_string()),
        _ => None,
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_restart_repeats_nothing_and_the_log_mends_a_torn_end() {
    let (dir, mut image) = (tempfile::tempdir().unwrap(), Image::default());
    let (mut keeper, _) = started(dir.path(), ROOMY, &image);
    advance(&mut keeper, &mut image, 4);
    let snapshot = image.clone();
    keeper.stands_at(&snapshot);
    advance(&mut keeper, &mut image, 4);
    let file = std::fs::read_dir(dir.path().join("history"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let bytes = std::fs::read(&file).unwrap();
    std::fs::write(&file, &bytes[..bytes.len() - 3]).unwrap();

    let (mut keeper, _) = started(dir.path(), ROOMY, &snapshot);
    assert_eq!(told(&keeper), "[0] 0 2 4");
    advance(&mut keeper, &mut snapshot.clone(), 6);
    assert_eq!(told(&keeper), "[0] 0 2 4 6 8");
}

#[test]
fn what_was_missed_is_a_gap() {
    let (dir, mut image) = (tempfile::tempdir().unwrap(), Image::default());
    let (mut keeper, _) = started(dir.path(), ROOMY, &image);
    advance(&mut keeper, &mut image, 2);
    image.next_offset.0 = 10;
    advance(&mut keeper, &mut image, 1);
    assert_eq!(told(&keeper), "[0] 0 [10] 10");
}

#[test]
fn the_oldest_goes_by_size_and_by_age_and_all_for_room() {
    let limits = [(Some(4_000), None), (None, Some(0))];
    for (bytes_max, age_max_ms) in limits {
        let (dir, mut image) = (tempfile::tempdir().unwrap(), Image::default());
        let (mut keeper, space) = started(
            dir.path(),
            HistorySettings {
                bytes_max,
                age_max_ms,
            },
            &image,
        );
        while told(&keeper).starts_with("[0]") {
            advance(&mut keeper, &mut image, 2);
            assert!(image.next_offset.0 < 100_000, "nothing goes");
        }
        assert!(told(&keeper).ends_with(&format!(" {}", image.next_offset.0 - 2)));

        space.send_replace(Space::Scarce);
        advance(&mut keeper, &mut image, 1);
        assert!(keeper.read().is_none() && !dir.path().join("history").exists());
    }
}
