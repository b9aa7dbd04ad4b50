//! Recovery rebuilds damaged indexes of segments below the recovery point, which no later start checks again. A rebuild that
//! is interrupted by a full disk, a kill or a power loss must not leave an incomplete index that the next start trusts.

use host::{Disk, SimDisk};
use ids::Offset;
use local_log::{AbortedTransaction, Log, LogConfig};

use crate::support::*;

const TRANSACTIONS: i64 = 14;

/// File name suffixes to delete from a cleanly closed log.
const DAMAGES: [&[&str]; 6] = [
    &["txnindex-checkpoint"],
    &[".txnindex"],
    &[".index"],
    &[".timeindex"],
    &[".index", "txnindex-checkpoint"],
    &[".index", ".timeindex", ".txnindex", "txnindex-checkpoint"],
];

fn config() -> LogConfig {
    indexed_segments(800)
}

/// A cleanly closed log of three segments, each with aborted transactions, from which some files were deleted.
fn damaged_log(suffixes: &[&str]) -> SimDisk {
    let (disk, mut log) = new_log(config());
    for id in 0..TRANSACTIONS {
        append(&mut log, &txn_batch(id, 0));
        append_marker(&mut log, &marker(id, 0));
    }
    let _synced = log.close().unwrap().unwrap().run().unwrap();
    assert_eq!(files(&disk, ".txnindex").len(), 3);
    // The log never syncs this file. Without it, a deleted index looks like a segment without aborted transactions.
    let checkpoint = disk.open(&dir().join("txnindex-checkpoint"), host::OpenMode::Write);
    checkpoint.unwrap().sync_data().unwrap();
    for name in suffixes.iter().flat_map(|suffix| files(&disk, suffix)) {
        disk.remove_file(&dir().join(name)).unwrap();
    }
    disk.sync_dir(&dir()).unwrap();
    disk
}

fn try_open(disk: &SimDisk) -> bool {
    Log::open(&host_on(disk.clone()), &dir(), config(), clean_options(), NOW).is_ok()
}

/// Opens the log as after an unclean shutdown or a failed open, and checks its indexes.
fn assert_indexes_are_complete(disk: &SimDisk, options: local_log::OpenOptions, case: &str) {
    let (log, _) = reopen(disk, config(), options);
    let aborted = log.view().aborted_transactions(Offset::ZERO, log.log_end());
    let first = |aborted: AbortedTransaction| aborted.first_offset.0;
    let expected: Vec<i64> = (0..TRANSACTIONS).map(|id| 2 * id).collect();
    assert_eq!(
        aborted.unwrap().into_iter().map(first).collect::<Vec<_>>(),
        expected,
        "{case}"
    );

    let time_indexes = files(disk, ".timeindex");
    for name in time_indexes.iter().take(2) {
        let entries = disk.read_file(&dir().join(name), 1 << 20).unwrap();
        assert!(!entries.is_empty(), "{case}: {name} is empty");
    }
}

#[test]
fn a_rebuild_that_runs_out_of_disk_space_is_repeated() {
    for damage in DAMAGES {
        for free_bytes in (0..600).step_by(17).map(Some).chain([None]) {
            let disk = damaged_log(damage);
            // `None` is a disk that other programs keep full: truncating a file frees nothing.
            disk.set_capacity(Some(free_bytes.map_or(0, |free| disk.used_bytes() + free)));
            try_open(&disk);
            disk.set_capacity(None);

            let case = format!("without {damage:?}, {free_bytes:?} bytes free");
            assert_indexes_are_complete(&disk, clean_options(), &case);
        }
    }
}

#[test]
fn a_rebuild_that_is_killed_or_loses_power_at_any_step_is_repeated() {
    for damage in DAMAGES {
        for power_loss in [None, Some(1), Some(2), Some(3), Some(4)] {
            for steps in 0.. {
                let disk = damaged_log(damage);
                disk.fail_after(steps);
                let has_finished = try_open(&disk);
                disk.resume();
                if let Some(seed) = power_loss {
                    disk.crash(seed);
                }

                let case = format!("without {damage:?}, after {steps} steps, power loss {power_loss:?}");
                assert_indexes_are_complete(&disk, unclean_options(2 * TRANSACTIONS), &case);
                if has_finished {
                    break;
                }
            }
        }
    }
}
