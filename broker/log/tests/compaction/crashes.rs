//! A cleaning ends at each of its changes of the disk, or is refused each of its calls (L-42).

use std::collections::BTreeSet;

use host::{DiskOp, SimDisk};
use partition_log::{Log, LogConfig, Opening};

use crate::laws::{Step, Writer, assert_says_the_same};
use crate::support::{self, NOW, dir, files, fresh, host_on, publish_all, recovering, reopen};
use crate::table::*;

#[path = "../support/short_disk.rs"]
mod short_disk;

fn config(segment_bytes: u32) -> LogConfig {
    LogConfig {
        segment_bytes,
        ..compacted()
    }
}

/// A log with all that there is to clean, whose first tombstones are due; and its twin.
pub fn dirty() -> (SimDisk, Log, Log) {
    let ((disk, mut log), (_, mut twin)) = (fresh(config(700)), fresh(config(700)));
    let mut writer = Writer::default();
    for n in 0..22_u8 {
        let id = i64::from(n % 4);
        let records = vec![(n % 7, n % 5 == 0), (n / 2, n % 3 == 0), (n % 2, false)];
        for step in [
            Step::Write(id, usize::from(n % 5), records),
            Step::End(id.max(2), n % 3 != 0),
        ] {
            writer.take(&step, &mut [&mut log, &mut twin]);
        }
        if n == 10 {
            support::sync(&mut log);
            clean(&mut log, NOW).unwrap();
        }
    }
    seal(&mut log);
    (disk, log, twin)
}

fn assert_whole_and_cleanable(disk: &SimDisk, opening: Opening, twin: &Log) {
    let (mut log, _) = reopen(disk, config(700), opening);
    publish_all(&mut log);
    assert_says_the_same(&log, twin);
    support::sync(&mut log);
    (2..6).for_each(|round| _ = clean(&mut log, after(round * RETENTION_MS)));
    assert_says_the_same(&log, twin);
    assert_eq!(committed(&log).len(), state(&committed(twin)).len());
    let left = [".cleaned", ".swap", ".deleted"].map(|ending| files(disk, ending));
    assert_eq!(left.concat(), [""; 0]);
}

#[test]
fn a_kill_or_a_power_loss_at_any_change_of_a_cleaning_costs_nothing() {
    let mut met = BTreeSet::new();
    // With smaller segments than before, one becomes several.
    for segment_bytes in [700, 250] {
        for changes in 0.. {
            let (disk, mut log, twin) = dirty();
            log.configure(config(segment_bytes));
            let (end, cleaning) = (log.log_end().0, begin(&mut log, after(RETENTION_MS)).unwrap());
            disk.fail_after(changes);
            drop((finish(&mut log, cleaning), log));
            let Some(change) = disk.resume() else { break };
            met.insert(change);
            if changes % 3 != 0 {
                disk.crash(changes.into());
            }
            let point = [end, end / 2, 0][changes as usize / 3 % 3];
            assert_whole_and_cleanable(&disk, recovering(point), &twin);
        }
    }
    assert_eq!(
        Vec::from_iter(met),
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
fn a_call_that_is_refused_for_a_moment_costs_nothing_and_the_log_is_served_meanwhile() {
    for nth in 1.. {
        let (disk, log, twin) = dirty();
        let end = log.log_end().0;
        drop(log);
        let short = short_disk::ShortDisk::new(&disk, 0);
        let (mut log, _) =
            Log::open(&host_on(short.clone()), &dir(), config(700), recovering(end), NOW).unwrap();
        publish_all(&mut log);
        let cleaning = begin(&mut log, after(RETENTION_MS)).unwrap();
        short.refuse(nth);
        let ended = finish(&mut log, cleaning);
        if !short.has_refused() {
            assert!(ended.is_ok() && 100 < nth, "{nth}: {ended:?}");
            break;
        }
        assert_says_the_same(&log, &twin);
        log.release_idle().unwrap();
        clean(&mut log, after(2 * RETENTION_MS));
        assert_says_the_same(&log, &twin);
        drop(log);
        assert_whole_and_cleanable(&disk, recovering(end), &twin);
    }
}
