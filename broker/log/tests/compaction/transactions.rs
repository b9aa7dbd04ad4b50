//! Compaction of transactions and their markers (L-39).

use ids::Offset;
use partition_log::{Log, OpenOptions};

use crate::fixture::*;
use crate::support::{NOW, append, files, reopen, unclean_options};

fn append_in_txn(log: &mut Log, id: i64, sequence: i32, pairs: &[Pair<'_>]) {
    append(
        log,
        &build_batch(producer_builder(id, sequence).transactional(), pairs),
    );
}

fn markers(log: &Log) -> Vec<(i64, bool)> {
    let headers = all_batches(log).into_iter().map(|batch| batch.header);
    let markers = headers.filter(|item| item.attributes.is_control() && 0 < item.record_count);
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
