//! The records that compaction keeps, and when a log is compacted (L-35 to L-41).

use host::{Disk, OpenMode};
use ids::{LeaderEpoch, Offset};
use local_log::{
    AppendOutcome, CleaningError, CleaningProgress, CleaningReason, CleanupPolicy, Log, LogConfig,
    OpenOptions, TimestampKind, TombstonePolicy,
};
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use super::fixture::*;
use crate::support::{
    self, NOW, append, batches, build_parsed, files, leader_params, new_log, read_all, reopen, values,
};

fn config_with(change: impl FnOnce(&mut LogConfig)) -> LogConfig {
    let mut config = compacted_config();
    change(&mut config);
    config
}

#[test]
fn keeps_the_latest_record_per_key_at_its_offset_and_skips_the_active_segment() {
    let (_, mut log) = compacted_log();
    append(
        &mut log,
        &plain_batch(&[("a", Some("1")), ("b", Some("2")), ("a", Some("3"))]),
    );
    append(&mut log, &plain_batch(&[("c", Some("4")), ("b", Some("5"))]));
    roll_and_sync(&mut log);
    append(&mut log, &plain_batch(&[("a", Some("6")), ("a", Some("7"))]));

    clean(&mut log, NOW).unwrap();

    assert_eq!(render(&log), "2:a=3 3:c=4 4:b=5 5:a=6 6:a=7");
    assert_eq!(batch_summaries(&log), [(0, 2, 1), (3, 4, 2), (5, 6, 2)]);
    assert_eq!(
        (log.log_start(), log.first_dirty_offset()),
        (Offset(0), Offset(5))
    );
}

/// BC-100.
#[test]
fn read_at_a_removed_offset_returns_the_next_record_unchanged() {
    for codec in Codec::ALL {
        let (_, mut log) = compacted_log();
        let numbers: Vec<String> = (0..10).map(|n| n.to_string()).collect();
        let pairs: Vec<Pair<'_>> = numbers.iter().map(|n| ("k", Some(n.as_str()))).collect();
        append(&mut log, &build_batch(BatchBuilder::new(codec), &pairs[..6]));
        append(&mut log, &build_batch(BatchBuilder::new(codec), &pairs[6..]));
        let ninth = read_committed(&log).pop().unwrap();
        roll_and_sync(&mut log);

        clean(&mut log, NOW).unwrap();

        for from in [0, 4, 9] {
            let read = batches(&log.view(), Offset(from));
            assert_eq!(
                read.iter().flat_map(records_of).collect::<Vec<_>>(),
                std::slice::from_ref(&ninth)
            );
            assert_eq!(read[0].header.attributes.codec(), Some(codec));
            assert_eq!(read[0].header.max_timestamp, ninth.timestamp);
        }
        assert_eq!(batches(&log.view(), Offset(10)), []);
    }
}

/// BC-099.
#[test]
fn tombstone_is_removed_at_its_delete_horizon_without_new_writes() {
    for timestamp_kind in [TimestampKind::CreateTime, TimestampKind::LogAppendTime] {
        let (_, mut log) = new_log(config_with(|config| config.timestamp_type = timestamp_kind));
        append(&mut log, &plain_batch(&[("k", Some("v")), ("other", Some("1"))]));
        append(&mut log, &plain_batch(&[("more", Some("2")), ("k", None)]));
        let written = read_committed(&log);
        roll_and_sync(&mut log);

        clean(&mut log, after(100)).unwrap();

        assert_eq!(read_committed(&log), written[1..], "with the times that they had");
        let header = all_batches(&log)[1].header;
        assert!(header.attributes.has_delete_horizon());
        assert_eq!(header.base_timestamp, after(100 + RETENTION_MS).0);
        assert_eq!(clean(&mut log, after(99 + RETENTION_MS)), None);

        clean(&mut log, after(100 + RETENTION_MS)).unwrap();

        assert_eq!(read_committed(&log), written[1..3]);
        assert_eq!(log.log_end(), Offset(4));
        assert_eq!(clean(&mut log, after(100 * RETENTION_MS)), None);
    }
}

#[test]
fn tombstone_expires_after_a_restart_and_is_kept_while_replicas_are_out_of_sync() {
    let (disk, mut log) = compacted_log();
    append(&mut log, &plain_batch(&[("k", Some("v")), ("k", None)]));
    roll_and_sync(&mut log);
    clean(&mut log, NOW).unwrap();
    let options = OpenOptions {
        first_dirty_offset: log.first_dirty_offset(),
        high_watermark: log.log_end(),
        ..support::clean_options()
    };
    drop(log);
    let (mut log, _) = reopen(&disk, compacted_config(), options);
    assert_eq!(clean(&mut log, NOW), None);
    append(&mut log, &plain_batch(&[("other", Some("1"))]));
    roll_and_sync(&mut log);

    let waiting = log.start_cleaning(after(RETENTION_MS), TombstonePolicy::Retain, limits(1 << 20));
    finish_cleaning(&mut log, waiting.unwrap().unwrap()).unwrap();
    assert_eq!(render(&log), "1:k 2:other=1");
    assert_eq!(
        log.cleanable_range(after(RETENTION_MS), TombstonePolicy::Retain)
            .unwrap()
            .unwrap()
            .reason,
        None
    );

    clean(&mut log, after(RETENTION_MS)).unwrap();
    assert_eq!(render(&log), "2:other=1");
}

#[test]
fn new_replica_recovers_producer_state_from_an_emptied_batch() {
    let (_, mut log) = compacted_log();
    append(
        &mut log,
        &build_batch(producer_builder(7, 0), &[("a", Some("1"))]),
    );
    let last = build_batch(producer_builder(7, 1), &[("a", Some("2")), ("a", Some("3"))]);
    append(&mut log, &last);
    append(&mut log, &plain_batch(&[("a", Some("4"))]));
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();

    assert_eq!(batch_summaries(&log), [(0, 0, 0), (1, 2, 0), (3, 3, 1)]);
    let (_, mut follower) = compacted_log();
    (follower.append_as_follower(&read_all(&log.view(), Offset(0)), LeaderEpoch(0), NOW)).unwrap();
    let again = append(&mut follower, &last);
    assert_eq!(
        (again.outcome, again.first_offset),
        (AppendOutcome::Duplicate, Offset(1))
    );
    let gap = build_batch(producer_builder(7, 4), &[("a", Some("5"))]);
    assert!(follower.append_as_leader(None, &gap, leader_params(0)).is_err());
}

/// Regression: compaction kept only the last batch, so a replica that copied the compacted log reported a sequence gap
/// to a producer with five requests in flight.
#[test]
fn new_replica_deduplicates_every_batch_that_a_producer_may_retry() {
    let (_, mut log) = compacted_log();
    let sent: Vec<_> = (0..8)
        .map(|n| build_batch(producer_builder(7, n), &[("a", Some("1"))]))
        .collect();
    for batch in &sent {
        append(&mut log, batch);
    }
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();

    assert_eq!(
        batch_summaries(&log),
        [(3, 3, 0), (4, 4, 0), (5, 5, 0), (6, 6, 0), (7, 7, 1)]
    );
    let (_, mut follower) = compacted_log();
    (follower.append_as_follower(&read_all(&log.view(), Offset(0)), LeaderEpoch(0), NOW)).unwrap();
    for (offset, batch) in (3..).zip(&sent[3..]) {
        let again = append(&mut follower, batch);
        assert_eq!(
            (again.outcome, again.first_offset),
            (AppendOutcome::Duplicate, Offset(offset))
        );
    }
}

#[test]
fn last_committed_batch_of_a_producer_is_kept_while_a_later_one_is_uncommitted() {
    let (_, mut log) = compacted_log();
    append(
        &mut log,
        &build_batch(producer_builder(7, 0), &[("a", Some("1"))]),
    );
    append(&mut log, &plain_batch(&[("a", Some("2"))]));
    roll_and_sync(&mut log);
    (log.append_as_leader(
        None,
        &build_batch(producer_builder(7, 1), &[("b", Some("3"))]),
        leader_params(0),
    ))
    .unwrap();

    clean(&mut log, NOW).unwrap();

    assert_eq!(batch_summaries(&log), [(0, 0, 0), (1, 1, 1), (2, 2, 1)]);
}

/// BC-059.
#[test]
fn keyless_records_written_before_compaction_was_enabled_are_removed() {
    let (_, mut log) = new_log(config_with(|config| config.cleanup = CleanupPolicy::Delete));
    append(&mut log, &values(3));
    append(&mut log, &plain_batch(&[("a", Some("1"))]));
    append(&mut log, &values(2));
    roll_and_sync(&mut log);
    assert_eq!(clean(&mut log, NOW), None);
    log.update_config(compacted_config());

    clean(&mut log, NOW).unwrap();

    assert_eq!(
        batch_summaries(&log),
        [(3, 3, 1), (4, 5, 0)],
        "readers still get to the end"
    );
}

#[test]
fn record_with_an_invalid_offset_delta_does_not_supersede_a_later_record() {
    let (_, mut log) = compacted_log();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append_at(1_000, NOW.0, Some(b"a"), Some(b"old"), &[]);
    builder.append_at(1, NOW.0, Some(b"b"), Some(b"1"), &[]);
    append(&mut log, &build_parsed(builder));
    append(&mut log, &plain_batch(&[("a", Some("new"))]));
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();

    assert_eq!(
        latest_by_key(&read_committed(&log))["a"].value.as_deref(),
        Some("new")
    );
}

#[test]
fn log_is_cleanable_above_the_min_dirty_ratio() {
    let (_, mut log) = new_log(config_with(|config| config.compaction.min_dirty_ppm = 500_000));
    let mut due = Vec::new();
    for key in ["a", "b", "c", "d"] {
        append(&mut log, &plain_batch(&[(key, Some("1"))]));
        roll_and_sync(&mut log);
        due.push(
            log.cleanable_range(NOW, TombstonePolicy::Expire)
                .unwrap()
                .unwrap()
                .reason,
        );
        clean(&mut log, NOW);
    }
    assert_eq!(
        due,
        [
            Some(CleaningReason::DirtyRatio),
            None,
            Some(CleaningReason::DirtyRatio),
            None
        ]
    );
}

#[test]
fn recent_uncommitted_or_unsynced_records_are_not_compacted() {
    let twice = plain_batch(&[("a", Some("1")), ("a", Some("2"))]);
    let (_, mut log) = new_log(config_with(|config| config.compaction.min_lag_ms = 1_000));
    append(&mut log, &twice);
    roll_and_sync(&mut log);
    assert_eq!(clean(&mut log, after(999)), None);
    assert!(clean(&mut log, after(1_000)).is_some());

    let (_, mut log) = compacted_log();
    log.append_as_leader(None, &twice, leader_params(0)).unwrap();
    roll_and_sync(&mut log);
    assert_eq!(clean(&mut log, NOW), None);

    let (_, mut log) = new_log(config_with(|config| config.segment_bytes = 150));
    append(&mut log, &twice);
    append(&mut log, &twice);
    assert_eq!(clean(&mut log, NOW), None);
    support::sync(&mut log);
    assert!(clean(&mut log, NOW).is_some());
}

#[test]
fn max_compaction_lag_applies_to_an_idle_log() {
    let (_, mut log) = new_log(config_with(|config| {
        config.compaction.min_dirty_ppm = 1_000_000;
        config.compaction.max_lag_ms = Some(5_000);
    }));
    append(&mut log, &plain_batch(&[("a", Some("secret")), ("a", None)]));
    let mut look = |now| {
        log.prepare_cleaning(now).unwrap();
        support::sync(&mut log);
        clean(&mut log, now);
        render(&log)
    };
    assert_eq!(look(after(5_000)), "0:a=secret 1:a");
    assert_eq!(look(after(5_001)), "1:a");
}

/// BC-098.
#[test]
fn a_log_that_starts_within_its_active_segment_has_nothing_to_clean() {
    let (_, mut log) = new_log(config_with(|config| {
        config.cleanup = CleanupPolicy::CompactAndDelete
    }));
    append(&mut log, &plain_batch(&[("a", Some("1")), ("a", Some("2"))]));
    roll_and_sync(&mut log);
    append(&mut log, &plain_batch(&[("a", Some("3")), ("a", Some("4"))]));
    for start in [3, 4] {
        log.increment_log_start(Offset(start)).unwrap();
        assert_eq!(clean(&mut log, NOW), None);
    }
    append(&mut log, &plain_batch(&[("a", Some("5")), ("a", Some("6"))]));
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();

    assert_eq!(render(&log), "5:a=6");
}

/// BC-101.
#[test]
fn policy_change_or_truncation_cancels_compaction_and_leaves_no_files() {
    let changes: [fn(&mut local_log::Log); 3] = [
        |log| log.update_config(config_with(|config| config.cleanup = CleanupPolicy::Delete)),
        |log| log.update_config(config_with(|config| config.cleanup = CleanupPolicy::None)),
        |log| _ = log.truncate_to(Offset(1)).unwrap(),
    ];
    for change in changes {
        let (disk, mut log) = compacted_log();
        append(&mut log, &plain_batch(&[("a", Some("1"))]));
        append(&mut log, &plain_batch(&[("a", Some("2"))]));
        roll_and_sync(&mut log);
        let mut cleaning = start_cleaning(&mut log, NOW).unwrap();
        let Ok(CleaningProgress::Replace(mut replacement)) = advance(&mut cleaning) else {
            panic!("there is something to replace")
        };

        change(&mut log);

        assert!(matches!(
            log.replace_segments(&mut replacement),
            Err(CleaningError::Cancelled)
        ));
        assert!(matches!(advance(&mut cleaning), Err(CleaningError::Cancelled)));
        drop(replacement);
        assert!(render(&log).starts_with("0:a=1"));
        assert_eq!(files(&disk, ".cleaned"), [""; 0]);
    }
}

#[test]
fn cleaner_checkpoint_past_the_log_end_is_ignored() {
    let (disk, mut log) = compacted_log();
    append(&mut log, &plain_batch(&[("a", Some("1")), ("a", Some("2"))]));
    roll_and_sync(&mut log);
    drop(log);
    let options = OpenOptions {
        first_dirty_offset: Offset(3),
        high_watermark: Offset(2),
        ..support::clean_options()
    };
    let (mut log, _) = reopen(&disk, compacted_config(), options);

    clean(&mut log, NOW).unwrap();

    assert_eq!(render(&log), "1:a=2");
}

/// A new replica copied a log in which the first batches of an epoch were compacted away, and recorded a later start for that
/// epoch. As leader it then let a returning follower keep uncommitted records at those offsets.
#[test]
fn a_replica_that_copies_a_compacted_log_learns_where_each_leader_epoch_starts() {
    let (_, mut log) = compacted_log();
    for epoch in [1, 1, 2, 2, 4, 4, 4] {
        let batch = build_batch(producer_builder(7, 0).transactional(), &[("k", Some("aborted"))]);
        let append = local_log::LeaderAppendParams {
            origin: local_log::AppendOrigin::Coordinator,
            ..leader_params(epoch)
        };
        log.append_as_leader(None, &batch, append).unwrap();
    }
    let mut marker = producer_builder(7, -1).transactional().control();
    marker.append(NOW.0, Some(&[0; 4]), Some(&[0; 6]), &[]);
    let append = local_log::LeaderAppendParams {
        origin: local_log::AppendOrigin::Coordinator,
        ..leader_params(4)
    };
    log.append_as_leader(None, &build_parsed(marker), append).unwrap();
    for round in 0..3 {
        log.append_as_leader(None, &plain_batch(&[("k", Some("v"))]), leader_params(5 + round))
            .unwrap();
        support::publish_all(&mut log);
        roll_and_sync(&mut log);
        clean(&mut log, after(i64::from(round) * 2 * RETENTION_MS)).unwrap();
    }

    let (_, mut replica) = compacted_log();
    let copied = read_all(&log.view(), Offset::ZERO);
    replica.append_as_follower(&copied, LeaderEpoch(7), NOW).unwrap();
    support::publish_all(&mut replica);

    assert_eq!(replica.view().epochs().entries(), log.view().epochs().entries());
    assert_eq!(render(&replica), "10:k=v");
    assert_eq!(replica.open_transactions().count(), 0);
}

#[test]
fn a_full_scan_sees_the_tombstone_of_a_value_that_it_has_seen() {
    let (_, mut log) = compacted_log();
    for pair in [("k", Some("v")), ("k", None), ("other", Some("1"))] {
        append(&mut log, &plain_batch(&[pair]));
        roll_and_sync(&mut log);
    }
    let mut scan = log.view().scan_all(1).unwrap();
    scan.next().unwrap().unwrap();

    clean(&mut log, NOW).unwrap();
    clean(&mut log, after(RETENTION_MS)).unwrap();

    assert_eq!(render(&log), "2:other=1");
    let rest: Vec<_> = scan
        .flat_map(|batch| records_of(&batch.unwrap()))
        .map(|record| record.offset)
        .collect();
    assert_eq!(rest, [1, 2]);
}

/// Regression: after a crash, the checkpoint of the high watermark was older than the cleaner's, and the pass panicked.
#[test]
fn expired_tombstones_wait_until_their_segments_are_known_to_be_committed() {
    let (disk, mut log) = compacted_log();
    append(&mut log, &plain_batch(&[("k", None), ("other", Some("1"))]));
    roll_and_sync(&mut log);
    clean(&mut log, NOW).unwrap();
    let options = OpenOptions {
        first_dirty_offset: log.first_dirty_offset(),
        ..support::unclean_options(log.log_end().0)
    };
    drop(log);
    let (mut log, _) = reopen(&disk, compacted_config(), options);

    assert_eq!(clean(&mut log, after(RETENTION_MS)), None);

    support::publish_all(&mut log);
    clean(&mut log, after(RETENTION_MS)).unwrap();
    assert_eq!(render(&log), "1:other=1");
}

#[test]
fn restarts_do_not_postpone_the_removal_of_a_tombstone() {
    // The file is intact, torn, or missing as in a directory that Kafka wrote.
    for damage in [None, Some(Some(3)), Some(None)] {
        let (disk, mut log) = compacted_log();
        append(&mut log, &plain_batch(&[("k", None), ("other", Some("1"))]));
        roll_and_sync(&mut log);
        clean(&mut log, NOW).unwrap();
        let path = support::dir().join("delete-horizon");
        match damage {
            Some(Some(size)) => disk.open(&path, OpenMode::Write).unwrap().set_len(size).unwrap(),
            Some(None) => disk.remove_file(&path).unwrap(),
            None => {}
        }
        let options = OpenOptions {
            first_dirty_offset: log.first_dirty_offset(),
            high_watermark: log.log_end(),
            ..support::clean_options()
        };
        let mut passes = 0;
        for now in (1..=3).map(|third| after(third * RETENTION_MS / 3)) {
            assert_eq!(render(&log), "0:k 1:other=1");
            drop(log);
            (log, _) = Log::open(
                &support::host_on(disk.clone()),
                &support::dir(),
                compacted_config(),
                options,
                now,
            )
            .unwrap();
            passes += usize::from(clean(&mut log, now).is_some());
        }

        assert_eq!(render(&log), "1:other=1");
        assert_eq!(passes, 1 + usize::from(damage.is_some()));
    }
}
