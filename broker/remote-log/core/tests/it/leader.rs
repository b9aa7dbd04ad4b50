//! Copying, retention, deletion and recovery. A test that names an issue covers a failure of that project.

use std::sync::Arc;
use std::time::Duration;

use ids::{LeaderEpoch, Offset};
use remote_log::{LeaderTask, Outcome, RemoteSettings, keys};

use crate::fixture::{BATCH_BYTES, Fixture, PARTITION, copied, settings};

#[test]
fn closed_segments_are_copied_and_older_entries_move_to_pages() {
    let mut fixture = copied();
    fixture.assert_stored(0, 80);
    assert_eq!(fixture.pointer().size_bytes, 80 * BATCH_BYTES);
    assert_eq!(fixture.keys(".page").len(), 5);
}

#[test]
fn retention_by_size_counts_both_tiers_and_can_end_within_a_page() {
    let mut fixture = copied();
    fixture.policy.retention_bytes = Some(41 * BATCH_BYTES);
    fixture.run(30);
    fixture.assert_stored(40, 80);
}

#[test]
fn retention_by_time_deletes_segments_until_none_is_left() {
    let mut fixture = copied();
    fixture.policy.retention = Some(Duration::from_millis(1000 - 10));
    fixture.run(30);
    fixture.assert_stored(8, 80);

    fixture.policy.retention = Some(Duration::ZERO);
    fixture.run(30);
    assert_eq!(fixture.keys(keys::TOPICS), [""; 0]);
}

/// apache/kafka#16959
#[test]
fn a_hundred_failed_copies_move_no_log_start_and_leave_no_orphan() {
    let mut fixture = copied();
    fixture.policy.retention_bytes = Some(89 * BATCH_BYTES);
    fixture.append(8);
    (fixture.loses_copy_responses, fixture.copies) = (true, 0);
    fixture.run(100);
    assert!(fixture.copies >= 100);

    fixture.loses_copy_responses = false;
    fixture.run(30);
    fixture.assert_stored(0, 88);
}

/// apache/kafka#22736
#[test]
fn an_election_at_90_percent_of_the_retention_size_deletes_nothing() {
    let mut fixture = copied();
    fixture.policy.retention_bytes = Some(90 * BATCH_BYTES);
    fixture.restart();
    fixture.run(30);
    fixture.assert_stored(0, 80);
}

/// redpanda-data/redpanda#9618
#[test]
fn a_commit_in_doubt_is_repeated_and_its_objects_stay() {
    let mut fixture = Fixture::new(9);
    fixture.commit_outcome = Some(Outcome::Failed);
    fixture.run(60);
    let first = fixture.commits[0];
    assert!(fixture.commits.len() > 50 && fixture.commits.iter().all(|change| *change == first));

    fixture.commit(first);
    fixture.commit_outcome = None;
    fixture.run(30);
    fixture.assert_stored(0, 8);
}

/// AutoMQ/automq#3477
#[test]
fn a_rejected_commit_is_not_repeated_and_its_objects_are_deleted() {
    let mut fixture = Fixture::new(9);
    fixture.commit_outcome = Some(Outcome::Rejected);
    fixture.run(3);
    fixture.commit_outcome = None;
    fixture.run(30);
    assert!(!fixture.commits[1..].contains(&fixture.commits[0]));
    fixture.assert_stored(0, 8);
}

/// AutoMQ/automq#3477
#[test]
fn deleting_objects_costs_no_commit() {
    let mut fixture = copied();
    fixture.log.increment_log_start(Offset(72)).unwrap();
    fixture.run(1);
    assert_eq!(fixture.keys(".segment").len(), 20);

    fixture.commits.clear();
    fixture.run(30);
    fixture.assert_stored(72, 80);
    assert_eq!(fixture.commits, []);
}

/// redpanda-data/redpanda#10099
#[test]
fn the_newest_metadata_copy_can_be_read_at_every_moment() {
    let (mut fixture, mut pointers) = (copied(), Vec::new());
    fixture.policy.retention_bytes = Some(20 * BATCH_BYTES);
    for _ in 0..40 {
        pointers.push(Arc::clone(&fixture.image));
        fixture.append(8);
        fixture.run(1);

        let mut restored = Fixture::new(0);
        let is_copied = |image: &&Arc<metadata::image::Image>| {
            fixture
                .image
                .remote
                .is_copied(image.remote.log(PARTITION).version)
        };
        (restored.image, restored.objects) = (
            pointers.iter().rfind(is_copied).unwrap().clone(),
            fixture.objects.clone(),
        );
        assert!(
            (restored.pointer().start.0..restored.pointer().end.0)
                .all(|offset| restored.read(offset).is_ok())
        );
    }
}

#[test]
fn a_missing_manifest_deletes_nothing_until_its_records_are_discarded() {
    let mut fixture = copied();
    let manifest = fixture.keys(".manifest").remove(0);
    fixture.objects.remove(&manifest);
    fixture.restart();
    fixture.append(8);
    fixture.run(60);
    assert_eq!(fixture.keys(".segment").len(), 22);

    fixture.log.increment_log_start(Offset(80)).unwrap();
    fixture.run(30);
    fixture.assert_stored(80, 88);
}

#[test]
fn a_metadata_rollback_loses_no_remote_record() {
    let mut fixture = copied();
    let backup = Arc::clone(&fixture.image);
    fixture.append(40);
    fixture.run(30);
    fixture.keep_locally(1);

    fixture.roll_back_to(backup);
    fixture.keep_locally(1);
    fixture.run(30);
    fixture.assert_stored(0, 120);
}

#[test]
fn a_rollback_without_a_usable_manifest_is_reported_and_deletes_nothing() {
    let mut fixture = copied();
    fixture.keep_locally(1);
    let manifest = fixture.keys(".manifest").remove(0);
    fixture.objects.insert(manifest.clone(), "damaged".into());

    fixture.roll_back_to(Arc::clone(&fixture.image));
    fixture.run(60);
    assert_eq!(fixture.task.problem().unwrap().key, manifest);
    assert_eq!(fixture.keys(".segment").len(), 20);
}

#[test]
fn a_sweep_that_outlasts_its_interval_does_not_stop_the_copies() {
    let mut fixture = copied();
    let settings = RemoteSettings {
        sweep_interval: Duration::from_secs(1),
        request_keys: 2,
        ..settings()
    };
    fixture.task = LeaderTask::new(LeaderEpoch(0), settings, fixture.now);
    let mut run_slow_requests = |records| {
        fixture.append(records);
        for _ in 0..200 {
            fixture.now = fixture.now.after(Duration::from_millis(500));
            fixture.step_leader();
            fixture.download();
        }
        fixture.pointer().end
    };
    assert_eq!(run_slow_requests(0), Offset(80));
    assert_eq!(run_slow_requests(16), Offset(96));
}
