//! Tests of the history writer on a real disk, across restarts.

use std::path::Path;
use std::sync::Arc;

use config::HistorySettings;
use grpc::v1::follow_event::Event;
use host::{OsClock, OsDisk};
use ids::Term;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::image::Image;
use metadata::record::{ConfigResource, Record};
use tokio::sync::watch;

use super::writer::HistoryWriter;
use crate::disk_space::DiskSpace;

const UNLIMITED: HistorySettings = HistorySettings {
    bytes_max: None,
    age_max_ms: None,
};

fn started(dir: &Path, limits: HistorySettings, image: &Image) -> (HistoryWriter, watch::Sender<DiskSpace>) {
    let (sender, space) = watch::channel(DiskSpace::Enough);
    let mut writer = HistoryWriter::open(
        Arc::new(OsDisk),
        Arc::new(OsClock::new()),
        dir.join("history"),
        limits,
        space,
    );
    writer.checkpoint(image);
    (writer, sender)
}

/// Applies `count` single-record batches. Every second one is a no-op.
fn advance(writer: &mut HistoryWriter, image: &mut Image, count: usize) {
    for _ in 0..count {
        let (before, has_changes) = (image.clone(), image.next_offset.0 % 2 == 0);
        let change = Record::ConfigChanged {
            resource: ConfigResource::ClusterDefault,
            key: "k".to_owned(),
            value: Some(before.next_offset.to_string()),
        };
        let batch = MetadataBatch {
            decided_in_term: Term(1),
            base_offset: before.next_offset,
            provenance: Provenance::default(),
            records: vec![if has_changes { change } else { Record::NoOp }],
        };
        image.apply(&batch, Term(1)).unwrap();
        writer.append(
            &before,
            has_changes.then(|| batch.encode()),
            image.snapshot_header(),
        );
    }
}

/// Summarizes the history: `[4]` is an image, and `4` is a batch.
fn summarize(writer: &HistoryWriter) -> String {
    let events = writer.read().into_iter().flat_map(|(files, _)| files).flatten();
    let words = events.filter_map(|event| match event {
        Event::Snapshot(chunk) => Some(format!("[{}]", chunk.next_offset)),
        Event::Batch(bytes) => Some(MetadataBatch::decode(&bytes).unwrap().base_offset.to_string()),
        _ => None,
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn restart_writes_no_duplicates_and_replay_repairs_a_torn_tail() {
    let (dir, mut image) = (tempfile::tempdir().unwrap(), Image::default());
    let (mut writer, _) = started(dir.path(), UNLIMITED, &image);
    advance(&mut writer, &mut image, 4);
    let snapshot = image.clone();
    writer.checkpoint(&snapshot);
    advance(&mut writer, &mut image, 4);
    let file = std::fs::read_dir(dir.path().join("history"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let bytes = std::fs::read(&file).unwrap();
    std::fs::write(&file, &bytes[..bytes.len() - 3]).unwrap();

    let (mut writer, _) = started(dir.path(), UNLIMITED, &snapshot);
    assert_eq!(summarize(&writer), "[0] 0 2 4");
    advance(&mut writer, &mut snapshot.clone(), 6);
    assert_eq!(summarize(&writer), "[0] 0 2 4 6 8");
}

#[test]
fn missed_batches_leave_a_gap() {
    let (dir, mut image) = (tempfile::tempdir().unwrap(), Image::default());
    let (mut writer, _) = started(dir.path(), UNLIMITED, &image);
    advance(&mut writer, &mut image, 2);
    image.next_offset.0 = 10;
    advance(&mut writer, &mut image, 1);
    assert_eq!(summarize(&writer), "[0] 0 [10] 10");
}

#[test]
fn history_is_pruned_by_size_and_age_and_deleted_on_low_disk_space() {
    let limits = [(Some(4_000), None), (None, Some(0))];
    for (bytes_max, age_max_ms) in limits {
        let (dir, mut image) = (tempfile::tempdir().unwrap(), Image::default());
        let (mut writer, space) = started(
            dir.path(),
            HistorySettings {
                bytes_max,
                age_max_ms,
            },
            &image,
        );
        while summarize(&writer).starts_with("[0]") {
            advance(&mut writer, &mut image, 2);
            assert!(image.next_offset.0 < 100_000, "nothing goes");
        }
        assert!(summarize(&writer).ends_with(&format!(" {}", image.next_offset.0 - 2)));

        space.send_replace(DiskSpace::Scarce);
        advance(&mut writer, &mut image, 1);
        assert!(writer.read().is_none() && !dir.path().join("history").exists());
    }
}
