//! Compaction of transactions and their markers (L-39).

use host::{Disk, SimDisk};
use ids::Offset;
use local_log::{CleanupPolicy, Log, LogConfig, OpenOptions};

use super::fixture::*;
use crate::support::{NOW, append, clean_options, dir, files, new_log, publish_all, reopen, unclean_options};

fn append_in_txn(log: &mut Log, id: i64, sequence: i32, pairs: &[Pair<'_>]) {
    append(
        log,
        &build_batch(producer_builder(id, sequence).transactional(), pairs),
    );
}

fn markers(log: &Log) -> Vec<(i64, bool)> {
    let headers = all_batches(log).into_iter().map(|batch| batch.header);
    let markers = headers.filter(|item| item.attributes.is_control() && item.record_count > 0);
    markers
        .map(|item| (item.base_offset, item.attributes.has_delete_horizon()))
        .collect()
}

#[test]
fn aborted_records_are_removed_without_superseding_and_their_marker_expires_later() {
    let (disk, mut log) = compacted_log();
    append_in_txn(&mut log, 7, 0, &[("a", Some("committed"))]);
    end_transaction(&mut log, 7, true);
    append_in_txn(&mut log, 7, 1, &[("a", Some("aborted"))]);
    end_transaction(&mut log, 7, false);
    append_in_txn(&mut log, 7, 2, &[("b", Some("last"))]);
    end_transaction(&mut log, 7, true);
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();
    assert_eq!(markers(&log), [(1, false), (3, true), (5, false)]);
    assert!(batch_summaries(&log).iter().all(|(base, ..)| *base != 2));

    clean(&mut log, after(RETENTION_MS)).unwrap();
    assert_eq!(
        markers(&log),
        [(1, false), (5, false)],
        "they stay as long as their records do"
    );
    assert_eq!(render(&log), "0:a=committed 4:b=last");
    assert_eq!(files(&disk, ".txnindex"), [""; 0]);
}

#[test]
fn retained_aborted_batch_keeps_its_marker_and_txn_index_entry() {
    let (_, mut log) = compacted_log();
    append_in_txn(&mut log, 7, 0, &[("a", Some("aborted"))]);
    end_transaction(&mut log, 7, false);
    append(&mut log, &plain_batch(&[("b", None)]));
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();
    clean(&mut log, after(RETENTION_MS)).unwrap();

    assert_eq!(batch_summaries(&log), [(0, 0, 0), (1, 1, 1), (2, 2, 0)]);
    assert_eq!(
        log.view()
            .aborted_transactions(Offset(0), Offset(3))
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn compaction_stops_at_an_open_transaction_and_honors_a_marker_in_a_later_segment() {
    let (_, mut log) = compacted_log();
    append(&mut log, &plain_batch(&[("a", Some("1"))]));
    append_in_txn(&mut log, 7, 0, &[("a", Some("undecided"))]);
    roll_and_sync(&mut log);
    assert_eq!(clean(&mut log, NOW), None);

    end_transaction(&mut log, 7, false);
    clean(&mut log, NOW).unwrap();

    assert_eq!(render(&log), "0:a=1");
    assert_eq!(batch_summaries(&log), [(0, 0, 1), (1, 1, 0), (2, 2, 1)]);
}

/// BC-099.
#[test]
fn markers_of_empty_transactions_do_not_pile_up() {
    let (_, mut log) = compacted_log();
    append_in_txn(&mut log, 7, 0, &[("a", Some("1"))]);
    (0..1_001).for_each(|_| end_transaction(&mut log, 7, true));
    roll_and_sync(&mut log);

    clean(&mut log, NOW).unwrap();
    assert_eq!(markers(&log).len(), 1_001);
    clean(&mut log, after(RETENTION_MS)).unwrap();

    assert_eq!(batch_summaries(&log), [(0, 0, 1), (1, 1, 1), (1_001, 1_001, 0)]);
}

#[test]
fn snapshot_from_before_compaction_does_not_reopen_a_removed_transaction() {
    let (disk, mut log) = compacted_log();
    let large = "v".repeat(1_250);
    append(&mut log, &plain_batch(&[("first", Some(&large))]));
    append_in_txn(&mut log, 7, 0, &[("a", Some("aborted"))]);
    roll_and_sync(&mut log);
    end_transaction(&mut log, 7, false);
    append(&mut log, &plain_batch(&[("second", Some(&large))]));
    roll_and_sync(&mut log);
    log.expire_producers(after(1 << 40));
    clean(&mut log, NOW).unwrap();
    clean(&mut log, after(RETENTION_MS)).unwrap();
    assert_eq!(markers(&log), []);
    drop(log);

    let options = OpenOptions {
        high_watermark: Offset(4),
        ..unclean_options(2)
    };
    let (log, _) = reopen(&disk, compacted_config(), options);

    assert_eq!(log.bounds().last_stable, Offset(4));
}

fn windowed_config() -> LogConfig {
    LogConfig {
        cleanup: CleanupPolicy::CompactAndDelete,
        retention_ms: None,
        ..compacted_config()
    }
}

/// Returns a log that starts at offset 1, after the only record of producer 7's open transaction.
fn log_with_a_deleted_open_transaction() -> (SimDisk, Log) {
    let (disk, mut log) = new_log(windowed_config());
    append_in_txn(&mut log, 7, 0, &[("a", Some("deleted"))]);
    roll_and_sync(&mut log);
    append(&mut log, &plain_batch(&[("b", Some("1"))]));
    log.increment_log_start(Offset(1)).unwrap();
    assert_eq!(log.delete_old_segments(NOW).unwrap().len(), 1);
    (disk, log)
}

#[test]
fn a_transaction_stays_finished_after_retention_took_its_records_and_compaction_its_marker() {
    // An idle producer's marker is removed. An active producer's marker stays as an empty batch if it is the last one.
    for is_marker_last in [false, true] {
        for options in [unclean_options(0), clean_options()] {
            let (disk, mut log) = log_with_a_deleted_open_transaction();
            append_in_txn(&mut log, 8, 0, &[("c", Some("aborted"))]);
            end_transaction(&mut log, 8, false);
            end_transaction(&mut log, 7, true);
            if !is_marker_last {
                append(&mut log, &plain_batch(&[("d", Some("1"))]));
            }
            roll_and_sync(&mut log);
            clean(&mut log, NOW).unwrap();
            clean(&mut log, after(RETENTION_MS)).unwrap();
            assert_eq!(markers(&log), [(3, false)]);
            let before = render(&log);
            drop(log);
            disk.remove_file(&dir().join("txnindex-checkpoint")).unwrap();

            let (mut log, _) = reopen(&disk, windowed_config(), options);
            publish_all(&mut log);

            assert_eq!(log.bounds().last_stable, log.log_end());
            assert_eq!(render(&log), before);
        }
    }
}

#[test]
fn an_open_transaction_stays_open_after_retention_took_its_records() {
    let (disk, log) = log_with_a_deleted_open_transaction();
    drop(log);

    let (mut log, _) = reopen(&disk, windowed_config(), unclean_options(0));
    publish_all(&mut log);

    assert_eq!(log.bounds().last_stable, Offset(1));
}

#[test]
fn the_txn_index_checkpoint_survives_a_power_loss_after_a_roll_and_after_compaction() {
    for (is_compacted, seed) in [false, true]
        .into_iter()
        .flat_map(|flag| (0..8).map(move |seed| (flag, seed)))
    {
        let (disk, mut log) = compacted_log();
        for sequence in 0..2 {
            append_in_txn(&mut log, 7, sequence, &[("a", Some("aborted"))]);
            end_transaction(&mut log, 7, false);
            roll_and_sync(&mut log);
        }
        if is_compacted {
            clean(&mut log, NOW).unwrap();
        }
        drop(log);
        disk.crash(seed);

        let (_, report) = reopen(&disk, compacted_config(), unclean_options(4));

        assert_eq!(report.rebuilt_txn_indexes, 0);
    }
}
