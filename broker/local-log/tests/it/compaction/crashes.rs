//! Crashes a compaction pass at each disk change, and fails each of its disk calls (L-42).

use std::collections::BTreeSet;

use host::{Disk, DiskOp, OpenMode, SimDisk};
use ids::Offset;
use local_log::{Log, LogConfig, OpenOptions};
use wire::batch::set_base_offset;

use super::fixture::*;
use super::properties::{Step, Writer, assert_same_state};
use crate::support::failing_disk::FailingDisk;
use crate::support::{
    self, NOW, dir, files, host_on, leader_params, new_log, publish_all, reopen, unclean_options,
};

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

/// Empties the list of segments, as a power loss may if it comes before the sync.
fn lose_segment_checkpoint(disk: &SimDisk) {
    let path = dir().join("segment-checkpoint.tmp");
    disk.open(&path, OpenMode::CreateOrWrite)
        .unwrap()
        .set_len(0)
        .unwrap();
}

/// Returns a synced log with four closed segments of one record each. The last record replaces the two before it.
fn log_with_obsolete_segments() -> (SimDisk, Log) {
    let (disk, mut log) = compacted_log();
    for key in ["kept", "replaced", "replaced", "replaced"] {
        let batch = plain_batch(&[(key, Some("value"))]);
        log.append_as_leader(None, &batch, leader_params(0)).unwrap();
        publish_all(&mut log);
        roll_and_sync(&mut log);
    }
    (disk, log)
}

/// Returns a disk whose log has lost its list and its second segment, and the options for its next start.
fn disk_without_second_segment() -> (SimDisk, OpenOptions) {
    let (disk, log) = log_with_obsolete_segments();
    let options = unclean_options(log.log_end().0);
    drop(log);
    lose_segment_checkpoint(&disk);
    disk.remove_file(&dir().join(&files(&disk, ".log")[1])).unwrap();
    (disk, options)
}

/// Regression: the gap passed for the work of compaction, and the replica rejoined the ISR without those records.
#[test]
fn the_indexes_of_an_unlisted_segment_show_that_it_is_missing() {
    let (disk, options) = disk_without_second_segment();

    for start in ["first", "second"] {
        let (log, _) = reopen(&disk, compacted_config(), options);
        let gaps: Vec<_> = log
            .gaps()
            .iter()
            .map(|gap| (gap.offsets.clone(), gap.is_certain))
            .collect();
        assert_eq!(gaps, [(Offset(1)..Offset(2), true)], "{start} start");
        assert!(!files(&disk, ".timeindex").contains(&"00000000000000000001.timeindex".to_owned()));
    }
}

/// Regression: it passed for a segment that compaction had emptied.
#[test]
fn the_indexes_of_an_unlisted_segment_show_that_it_was_cut_to_nothing() {
    for base in [0, 1] {
        let (disk, log) = log_with_obsolete_segments();
        let options = unclean_options(log.log_end().0);
        drop(log);
        lose_segment_checkpoint(&disk);
        let path = dir().join(format!("{base:020}.log"));
        disk.open(&path, OpenMode::Write).unwrap().set_len(0).unwrap();

        let (log, _) = reopen(&disk, compacted_config(), options);

        assert_eq!(log.gaps().len(), 1, "segment {base}");
        assert_eq!(log.gaps()[0].offsets, Offset(base)..Offset(base + 1));
        assert!(log.gaps()[0].is_certain);
    }
}

#[test]
fn the_indexes_of_a_missing_segment_stay_while_the_disk_is_too_full_to_list_the_gap() {
    let (disk, options) = disk_without_second_segment();
    disk.set_capacity(Some(0));

    for start in ["first", "second"] {
        let (log, _) = reopen(&disk, compacted_config(), options);
        assert_eq!(log.gaps().len(), 1, "{start} start");
    }
}

#[test]
fn a_listed_segment_leaves_a_gap_even_after_an_unlisted_one() {
    let (disk, log) = log_with_obsolete_segments();
    let options = unclean_options(log.log_end().0);
    drop(log);
    let [first, second] = [0, 1].map(|index| dir().join(&files(&disk, ".log")[index]));
    // A segment that is longer than it was listed counts as unlisted.
    let mut batch = disk.read_file(&second, 1_000).unwrap();
    set_base_offset(&mut batch, 0);
    disk.open(&first, OpenMode::Write)
        .unwrap()
        .write_at(&batch, 0)
        .unwrap();
    for suffix in ["log", "timeindex"] {
        disk.remove_file(&second.with_extension(suffix)).unwrap();
    }

    let (log, _) = reopen(&disk, compacted_config(), options);

    assert_eq!(log.gaps()[0].offsets, Offset(1)..Offset(2));
}

#[test]
fn no_step_of_compaction_leaves_a_gap_in_a_log_that_has_lost_its_list() {
    for changes in 0.. {
        let (disk, mut log) = log_with_obsolete_segments();
        // With room for one record, the obsolete segments are replaced by one that ends before the last of them.
        let third = dir().join(&files(&disk, ".log")[2]);
        let segment_size = disk.read_file(&third, 1_000).unwrap().len();
        log.update_config(config(u32::try_from(segment_size).unwrap()));
        let options = unclean_options(log.log_end().0);
        let cleaning = start_cleaning(&mut log, NOW).unwrap();
        disk.fail_after(changes);
        drop((finish_cleaning(&mut log, cleaning), log));
        if disk.resume().is_none() {
            assert!(!disk.exists(&third).unwrap());
            break;
        }
        lose_segment_checkpoint(&disk);

        let (log, _) = reopen(&disk, compacted_config(), options);
        assert_eq!(log.gaps(), [], "after {changes} changes");
    }
}

/// Regression: the list stayed unsynced until the log's next sync.
#[test]
fn the_list_of_segments_survives_a_power_loss_after_compaction() {
    for seed in 0..16 {
        let (disk, mut log) = log_with_obsolete_segments();
        clean(&mut log, NOW).unwrap();
        drop(log);
        let read_list = || {
            disk.read_file(&dir().join("segment-checkpoint.tmp"), 1_000)
                .unwrap()
        };
        let written = read_list();

        disk.crash(seed);

        assert_eq!(read_list(), written, "seed {seed}");
    }
}
