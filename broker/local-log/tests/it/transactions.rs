//! The effect of transaction markers: last stable offset, aborted transactions and restarts (F-7, F-8, T-6, L-9).

use host::Disk;
use ids::{Offset, ProducerId};
use local_log::{AbortedTransaction, AppendOrigin, AppendRefusal, LeaderAppendParams, Log, LogConfig};

use crate::support::*;

fn aborted(log: &Log, from: i64, upto: i64) -> Vec<(i64, i64)> {
    let found = log
        .view()
        .aborted_transactions(Offset(from), Offset(upto))
        .unwrap();
    found
        .into_iter()
        .map(
            |AbortedTransaction {
                 producer: ProducerId(id),
                 first_offset: first,
             }| (id, first.0),
        )
        .collect()
}

#[test]
fn open_transactions_hold_the_last_stable_offset_and_aborted_ones_are_listed() {
    let (disk, mut log) = new_log(LogConfig {
        segment_bytes: 400,
        ..LogConfig::default()
    });
    append(&mut log, &values(3));
    append(&mut log, &txn_batch(1, 0));
    append(&mut log, &txn_batch(2, 0));
    append(&mut log, &values(2));
    assert_eq!(log.bounds().last_stable, Offset(3));

    append_marker(&mut log, &marker(1, 0));
    assert_eq!(log.bounds().last_stable, Offset(4));
    append_marker(&mut log, &marker(2, 1));
    assert_eq!(log.bounds().last_stable, Offset(9));
    assert_eq!(aborted(&log, 0, 9), [(1, 3)]);
    assert_eq!(aborted(&log, 8, 9), []);
    // A marker above the high watermark has no effect yet.
    assert_eq!(log.last_stable_offset(Offset(7)), Offset(7));

    let indexes: Vec<_> = files(&disk, ".txnindex");
    let before: Vec<_> = indexes
        .iter()
        .map(|name| disk.read_file(&dir().join(name), 1_000).unwrap())
        .collect();
    drop(log);
    let (log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));
    assert_eq!(aborted(&log, 0, 9), [(1, 3)]);
    let after: Vec<_> = indexes
        .iter()
        .map(|name| disk.read_file(&dir().join(name), 1_000).unwrap())
        .collect();
    assert_eq!(before, after);
}

#[test]
fn recovery_from_the_middle_of_a_segment_names_each_aborted_transaction_once() {
    let (disk, mut log) = new_log(LogConfig {
        index_interval_bytes: 100,
        ..LogConfig::default()
    });
    for n in 0..5 {
        append(&mut log, &txn_batch(1, n));
        append_marker(&mut log, &marker(1, 0));
        append(&mut log, &values(2));
    }
    sync(&mut log);
    let (point, before) = (log.recovery_point(), aborted(&log, 0, 20));
    append(&mut log, &txn_batch(1, 5));
    append_marker(&mut log, &marker(1, 0));
    drop(log);
    let (log, report) = reopen(&disk, LogConfig::default(), unclean_options(point.0));

    assert!(report.scanned_bytes < log.view().size_bytes() / 2, "{report:?}");
    assert_eq!(aborted(&log, 0, 22), [before, vec![(1, 20)]].concat());
}

#[test]
fn truncating_a_marker_reopens_its_transaction() {
    let (_disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &txn_batch(1, 0));
    append_marker(&mut log, &marker(1, 0));
    log.truncate_to(Offset(1)).unwrap();

    assert_eq!(log.last_stable_offset(Offset(1)), Offset(0));
    assert_eq!(aborted(&log, 0, 9), []);
    append_marker(&mut log, &marker(1, 1));
    assert_eq!(log.bounds().last_stable, Offset(2));
    assert_eq!(aborted(&log, 0, 9), []);
}

#[test]
fn a_follower_learns_transactions_from_what_it_fetches() {
    let (_disk, mut leader) = new_log(LogConfig::default());
    append(&mut leader, &txn_batch(1, 0));
    append(&mut leader, &txn_batch(2, 0));
    append_marker(&mut leader, &marker(2, 0));
    let fetched = read_all(&leader.view(), Offset::ZERO);
    let (_disk, mut follower) = new_log(LogConfig::default());
    follower
        .append_as_follower(&fetched, ids::LeaderEpoch(0), NOW)
        .unwrap();

    assert_eq!(follower.last_stable_offset(Offset(3)), Offset(0));
    assert_eq!(aborted(&follower, 0, 3), [(2, 1)]);
}

/// Returns a cleanly closed log of several segments with many aborted transactions, and the list of those transactions.
fn with_many_aborts() -> (host::SimDisk, LogConfig, Vec<(i64, i64)>) {
    let config = LogConfig {
        segment_bytes: 60_000,
        index_interval_bytes: 200,
        ..LogConfig::default()
    };
    let (disk, mut log) = new_log(config.clone());
    for id in 0..1_000 {
        append(&mut log, &txn_batch(id, 0));
        append_marker(&mut log, &marker(id, 0));
    }
    let all = aborted(&log, 0, 2_000);
    assert_eq!((all.len(), files(&disk, ".txnindex").len()), (1_000, 3));
    let _synced = log.close().unwrap().unwrap().run().unwrap();
    (disk, config, all)
}

#[test]
fn corrupt_txn_index_is_rebuilt_from_the_log() {
    type Harm = fn(&[u8]) -> Option<Vec<u8>>;
    let corruptions: [Harm; 5] = [
        |_| None,
        |bytes| Some(bytes[..34].to_vec()),
        |bytes| Some(vec![0; bytes.len()]),
        |bytes| Some([bytes, b"rest"].concat()),
        // Changes the producer ID.
        |bytes| Some([&bytes[..9], &[bytes[9] ^ 1], &bytes[10..]].concat()),
    ];
    for (corruption, index) in corruptions.into_iter().zip([0, 1, 2].into_iter().cycle()) {
        let (disk, config, all) = with_many_aborts();
        let path = dir().join(&files(&disk, ".txnindex")[index]);
        let whole = disk.read_file(&path, 1 << 20).unwrap();
        match corruption(&whole) {
            Some(bytes) => host::replace_file(&disk, &path, &bytes).unwrap(),
            None => disk.remove_file(&path).unwrap(),
        }

        let (log, report) = reopen(&disk, config.clone(), clean_options());
        assert_eq!((aborted(&log, 0, 2_000), report.rebuilt_txn_indexes), (all, 1));
        assert_eq!(disk.read_file(&path, 1 << 20).unwrap(), whole);
        assert_eq!(reopen(&disk, config, clean_options()).1.rebuilt_txn_indexes, 0);
    }
}

#[test]
fn txn_indexes_after_a_rebuilt_segment_get_no_duplicate_entries() {
    let (disk, config, all) = with_many_aborts();
    disk.remove_file(&dir().join(&files(&disk, ".index")[0])).unwrap();
    assert_eq!(aborted(&reopen(&disk, config, clean_options()).0, 0, 2_000), all);
}

#[test]
fn read_reports_its_aborted_transactions_and_few_others() {
    let (disk, config, all) = with_many_aborts();
    let view = reopen(&disk, config, clean_options()).0.view();
    for from in (0..2_000).step_by(7) {
        let (begin, end) = (Offset(from), Offset(2_000));
        let slice = view
            .read(begin, end, 1_000, local_log::FirstBatch::Always)
            .unwrap()
            .unwrap();
        let read = wire::batch::Batches::new(slice.read().unwrap().into()).map_while(Result::ok);
        let last = read.last().unwrap().header.last_offset();
        let inside: Vec<_> = all
            .iter()
            .filter(|(_, first)| (from - 1..=last).contains(first))
            .collect();

        let reported = view.aborted_in_slice(&slice, begin, end).unwrap();
        let reported: Vec<_> = reported
            .iter()
            .map(|aborted| (aborted.producer.0, aborted.first_offset.0))
            .collect();
        assert!(
            inside.iter().all(|aborted| reported.contains(aborted)),
            "from {from}: {reported:?}"
        );
        assert!(reported.len() <= inside.len() + 3, "from {from}: {reported:?}");
    }
}

/// Regression: a marker's append failed at the index after the transaction had ended. The retry ended no transaction,
/// so consumers received the aborted record.
#[test]
fn abort_is_reported_when_the_txn_index_cannot_be_created() {
    let (disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &txn_batch(1, 0));
    append(&mut log, &txn_batch(2, 0));
    disk.set_inodes_exhausted(true);
    append_marker(&mut log, &marker(1, 0));
    append_marker(&mut log, &marker(2, 0));
    assert_eq!(
        (aborted(&log, 0, 4), files(&disk, ".txnindex").len()),
        (vec![(1, 0), (2, 1)], 0)
    );

    sync(&mut log);
    assert_eq!(
        log.recovery_point(),
        Offset::ZERO,
        "the records are safe, and the index is made again"
    );

    drop(log);
    disk.crash(1);
    let (mut log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));
    assert_eq!(aborted(&log, 0, 4), [(1, 0), (2, 1)]);
    assert!(
        log.close().is_err_and(|fault| fault.is_retriable()),
        "nothing is called safe without it"
    );

    disk.set_inodes_exhausted(false);
    let _synced = log.close().unwrap().unwrap().run().unwrap();
    let (log, report) = reopen(&disk, LogConfig::default(), clean_options());
    assert_eq!(
        (aborted(&log, 0, 4), report.rebuilt_txn_indexes),
        (vec![(1, 0), (2, 1)], 0)
    );
}

#[test]
fn a_fenced_producer_is_rejected_without_verification_whatever_the_origin() {
    for origin in [AppendOrigin::Client, AppendOrigin::Coordinator] {
        let (_, mut log) = new_log(LogConfig::default());
        append(&mut log, &idempotent_batch(1, 3, 0, 1));
        let params = LeaderAppendParams {
            origin,
            ..leader_params(0)
        };

        let rejected = refusal(log.append_as_leader(None, &txn_batch(1, 0), params));

        assert!(
            matches!(rejected, AppendRefusal::StaleProducerEpoch { .. }),
            "{rejected:?}"
        );
    }
}
