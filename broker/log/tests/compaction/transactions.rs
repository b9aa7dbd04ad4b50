//! What compaction does to transactions and their markers (L-39).

use ids::Offset;
use partition_log::{Log, Opening};

use crate::support::{NOW, append, files, recovering, reopen};
use crate::table::*;

fn within(log: &mut Log, id: i64, sequence: i32, pairs: &[Pair<'_>]) {
    append(log, &filled(of_producer(id, sequence).transactional(), pairs));
}

fn markers(log: &Log) -> Vec<(i64, bool)> {
    let headers = all_batches(log).into_iter().map(|batch| batch.header);
    let markers = headers.filter(|it| it.attributes.is_control() && 0 < it.record_count);
    markers
        .map(|it| (it.base_offset, it.attributes.has_delete_horizon()))
        .collect()
}

#[test]
fn aborted_records_go_and_supersede_nothing_and_their_marker_goes_later() {
    let (disk, mut log) = table();
    within(&mut log, 7, 0, &[("a", Some("committed"))]);
    end_transaction(&mut log, 7, true);
    within(&mut log, 7, 1, &[("a", Some("aborted"))]);
    end_transaction(&mut log, 7, false);
    within(&mut log, 7, 2, &[("b", Some("last"))]);
    end_transaction(&mut log, 7, true);
    seal(&mut log);

    clean(&mut log, NOW).unwrap();
    assert_eq!(markers(&log), [(1, false), (3, true), (5, false)]);
    assert!(outline(&log).iter().all(|(base, ..)| *base != 2));

    clean(&mut log, after(RETENTION_MS)).unwrap();
    assert_eq!(
        markers(&log),
        [(1, false), (5, false)],
        "they stay as long as their records do"
    );
    assert_eq!(shown(&log), "0:a=committed 4:b=last");
    assert_eq!(files(&disk, ".txnindex"), [""; 0]);
}

#[test]
fn an_aborted_batch_that_stays_as_its_producers_last_keeps_its_marker_and_its_place_in_the_index() {
    let (_, mut log) = table();
    within(&mut log, 7, 0, &[("a", Some("aborted"))]);
    end_transaction(&mut log, 7, false);
    append(&mut log, &plain(&[("b", None)]));
    seal(&mut log);

    clean(&mut log, NOW).unwrap();
    clean(&mut log, after(RETENTION_MS)).unwrap();

    assert_eq!(outline(&log), [(0, 0, 0), (1, 1, 1), (2, 2, 0)]);
    assert_eq!(
        log.view()
            .aborted_transactions(Offset(0), Offset(3))
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn nothing_is_cleaned_from_an_open_transaction_on_and_a_marker_counts_from_far_behind() {
    let (_, mut log) = table();
    append(&mut log, &plain(&[("a", Some("1"))]));
    within(&mut log, 7, 0, &[("a", Some("undecided"))]);
    seal(&mut log);
    assert_eq!(clean(&mut log, NOW), None);

    end_transaction(&mut log, 7, false);
    clean(&mut log, NOW).unwrap();

    assert_eq!(shown(&log), "0:a=1");
    assert_eq!(outline(&log), [(0, 0, 1), (1, 1, 0), (2, 2, 1)]);
}

/// BC-099.
#[test]
fn markers_of_empty_transactions_do_not_pile_up() {
    let (_, mut log) = table();
    within(&mut log, 7, 0, &[("a", Some("1"))]);
    (0..1_001).for_each(|_| end_transaction(&mut log, 7, true));
    seal(&mut log);

    clean(&mut log, NOW).unwrap();
    assert_eq!(markers(&log).len(), 1_001);
    clean(&mut log, after(RETENTION_MS)).unwrap();

    assert_eq!(outline(&log), [(0, 0, 1), (1, 1, 1), (1_001, 1_001, 0)]);
}

#[test]
fn a_snapshot_from_before_a_cleaning_leaves_no_transaction_open_that_is_gone() {
    let (disk, mut log) = table();
    let large = "v".repeat(1_250);
    append(&mut log, &plain(&[("first", Some(&large))]));
    within(&mut log, 7, 0, &[("a", Some("aborted"))]);
    seal(&mut log);
    end_transaction(&mut log, 7, false);
    append(&mut log, &plain(&[("second", Some(&large))]));
    seal(&mut log);
    log.expire_producers(after(1 << 40));
    clean(&mut log, NOW).unwrap();
    clean(&mut log, after(RETENTION_MS)).unwrap();
    assert_eq!(markers(&log), []);
    drop(log);

    let opening = Opening {
        high_watermark: Offset(4),
        ..recovering(2)
    };
    let (log, _) = reopen(&disk, compacted(), opening);

    assert_eq!(log.bounds().last_stable, Offset(4));
}
