//! Crashes a compaction pass at each disk change, and fails each of its disk calls (L-42).

use std::collections::BTreeSet;

use host::{DiskOp, SimDisk};
use local_log::{Log, LogConfig, OpenOptions};

use super::fixture::*;
use super::properties::{Step, Writer, assert_same_state};
use crate::support::failing_disk::FailingDisk;
use crate::support::{self, NOW, dir, files, host_on, new_log, publish_all, reopen, unclean_options};

fn config(segment_bytes: u32) -> LogConfig {
    LogConfig {
        segment_bytes,
        ..compacted_config()
    }
}

/// Returns a log with every kind of cleanable record, whose first tombstones have expired, and an uncompacted reference
/// log.
pub fn dirty_log() -> (SimDisk, Log, Log) {
    let ((disk, mut log), (_, mut reference)) = (new_log(config(700)), new_log(config(700)));
    let mut writer = Writer::default();
    for n in 0..22_u8 {
        let id = i64::from(n % 4);
        let records = vec![(n % 7, n % 5 == 0), (n / 2, n % 3 == 0), (n % 2, false)];
        for step in [
            Step::Write(id, usize::from(n % 5), records),
            Step::EndTxn(id.max(2), n % 3 != 0),
        ] {
            writer.apply(&step, &mut [&mut log, &mut reference]);
        }
        if n == 10 {
            support::sync(&mut log);
            clean(&mut log, NOW).unwrap();
        }
    }
    roll_and_sync(&mut log);
    (disk, log, reference)
}

fn assert_intact_and_cleanable(disk: &SimDisk, options: OpenOptions, reference: &Log) {
    let (mut log, _) = reopen(disk, config(700), options);
    publish_all(&mut log);
    assert_same_state(&log, reference);
    support::sync(&mut log);
    (2..6).for_each(|round| _ = clean(&mut log, after(round * RETENTION_MS)));
    assert_same_state(&log, reference);
    assert_eq!(
        read_committed(&log).len(),
        latest_by_key(&read_committed(reference)).len()
    );
    let left = [".cleaned", ".swap", ".deleted"].map(|suffix| files(disk, suffix));
    assert_eq!(left.concat(), [""; 0]);
}

#[test]
fn kill_or_power_loss_at_any_step_of_compaction_loses_nothing() {
    let mut seen = BTreeSet::new();
    // With a smaller segment size, compaction splits a segment.
    for segment_bytes in [700, 250] {
        for changes in 0.. {
            let (disk, mut log, reference) = dirty_log();
            log.update_config(config(segment_bytes));
            let (end, cleaning) = (
                log.log_end().0,
                start_cleaning(&mut log, after(RETENTION_MS)).unwrap(),
            );
            disk.fail_after(changes);
            drop((finish_cleaning(&mut log, cleaning), log));
            let Some(change) = disk.resume() else { break };
            seen.insert(change);
            if changes % 3 != 0 {
                disk.crash(changes.into());
            }
            let point = [end, end / 2, 0][changes as usize / 3 % 3];
            assert_intact_and_cleanable(&disk, unclean_options(point), &reference);
        }
    }
    assert_eq!(
        Vec::from_iter(seen),
        [
            DiskOp::Create,
            DiskOp::Write,
            DiskOp::Sync,
            DiskOp::Rename,
            DiskOp::Remove
        ]
    );
}

#[test]
fn transient_disk_failure_during_compaction_loses_nothing_and_keeps_the_log_readable() {
    for nth in 1.. {
        let (disk, log, reference) = dirty_log();
        let end = log.log_end().0;
        drop(log);
        let short = FailingDisk::new(&disk, 0);
        let (mut log, _) = Log::open(
            &host_on(short.clone()),
            &dir(),
            config(700),
            unclean_options(end),
            NOW,
        )
        .unwrap();
        publish_all(&mut log);
        let cleaning = start_cleaning(&mut log, after(RETENTION_MS)).unwrap();
        short.fail_nth(nth);
        let ended = finish_cleaning(&mut log, cleaning);
        if !short.has_failed() {
            assert!(ended.is_ok() && nth > 100, "{nth}: {ended:?}");
            break;
        }
        assert_same_state(&log, &reference);
        log.release_idle().unwrap();
        clean(&mut log, after(2 * RETENTION_MS));
        assert_same_state(&log, &reference);
        drop(log);
        assert_intact_and_cleanable(&disk, unclean_options(end), &reference);
    }
}
