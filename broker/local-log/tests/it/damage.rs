//! One damaged or missing file never makes a log delete, omit or misplace records without saying so.

use std::ops::Range;
use std::path::{Path, PathBuf};

use host::{Disk, Entropy, OpenMode, SeededEntropy, SimDisk, WallMs};
use ids::{LeaderEpoch, Offset};
use local_log::{
    CleanShutdown, CommittedEpoch, DirOwner, EmptyTail, FirstBatch, FutureLog, Gap, ListLimits, Log,
    LogConfig, LogDir, LogFault, OpenOptions, RemoteTier, TopicPartition,
};
use wire::batch::{Batch, Batches};

use crate::compaction::fixture::roll_and_sync;
use crate::support::*;

const LOG_START: Offset = Offset(2);
const LOG_END: Offset = Offset(60);
const SECOND_EPOCH_START: i64 = 25;
const HOUR_MS: u64 = 3_600_000;

fn orders() -> TopicPartition {
    TopicPartition::parse("orders-0").unwrap()
}

fn config() -> LogConfig {
    LogConfig {
        retention_ms: Some(HOUR_MS),
        ..indexed_segments(1000)
    }
}

fn open_dir(disk: &SimDisk) -> LogDir {
    let owner = DirOwner {
        cluster_id: "abc".into(),
        node_id: 1,
    };
    LogDir::open(&host_on(disk.clone()), Path::new("/logs"), &owner).unwrap()
}

/// Returns a disk with a cleanly closed log of several segments and two leader epochs, and the log's batches.
fn closed_log() -> (SimDisk, Vec<Batch>) {
    let (disk, mut log) = new_log(config());
    let mut log_dir = open_dir(&disk);
    for offset in 0..LOG_END.0 {
        let epoch = if offset < SECOND_EPOCH_START { 1 } else { 3 };
        log.append_as_leader(None, &batch_at(NOW.0 + offset), leader_params(epoch))
            .unwrap();
    }
    publish_all(&mut log);
    log.increment_log_start(LOG_START).unwrap();
    let written = batches(&log.view(), LOG_START);
    let job = log.close().unwrap().unwrap();
    log.finish_sync(job.run().unwrap());
    let committed = CommittedEpoch {
        topic: TOPIC,
        epoch: Some(LeaderEpoch(3)),
        log_start: LOG_START,
    };
    log_dir
        .update_committed_epochs(&[(&orders(), committed)])
        .unwrap();
    log_dir.write_high_watermarks(&[(orders(), LOG_END)]).unwrap();
    log_dir.write_recovery_points(&[(orders(), LOG_END)]).unwrap();
    log_dir.write_log_starts(&[(orders(), LOG_START)]).unwrap();
    log_dir.write_clean_shutdown(&CleanShutdown::default()).unwrap();
    (disk, written)
}

fn start(disk: &SimDisk) -> Result<(Log, OpenOptions), LogFault> {
    let options = OpenOptions {
        leader_epoch: Some(LeaderEpoch(4)),
        ..open_dir(disk).take_open_options(&orders())
    };
    let (log, _) = Log::open(&host_on(disk.clone()), &dir(), config(), options, NOW)?;
    Ok((log, options))
}

fn change(disk: &SimDisk, path: &Path, edit: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = disk.read_file(path, 1 << 20).unwrap();
    edit(&mut bytes);
    let file = disk.open(path, OpenMode::Write).unwrap();
    file.set_len(0).unwrap();
    file.write_at(&bytes, 0).unwrap();
}

fn replace_text(disk: &SimDisk, path: &Path, from: &str, to: &str) {
    change(disk, path, |bytes| {
        let text = String::from_utf8(bytes.clone()).unwrap();
        assert!(text.contains(from), "{text}");
        *bytes = text.replace(from, to).into_bytes();
    });
}

fn nth_file(disk: &SimDisk, suffix: &str, index: usize) -> PathBuf {
    dir().join(&files(disk, suffix)[index])
}

fn base_of_segment(disk: &SimDisk, index: usize) -> Offset {
    Offset(files(disk, ".log")[index][..20].parse().unwrap())
}

/// Removes the files that an older release does not keep up to date.
fn remove_checksums(disk: &SimDisk) {
    disk.remove_file(Path::new("/logs/checkpoint-checksums")).unwrap();
    disk.remove_file(&dir().join("segment-checkpoint.tmp")).unwrap();
}

fn certain(offsets: Range<Offset>) -> Vec<Gap> {
    vec![Gap {
        offsets,
        is_certain: true,
        open_txn_start: None,
    }]
}

/// Returns the batches that an upload would copy, the offset up to which it would, and whether it then fails.
fn upload(log: &Log) -> (Vec<Batch>, Offset, bool) {
    let mut copied = Vec::new();
    let mut from = log.log_start();
    loop {
        match log.view().excerpt(from, 300) {
            Ok(Some(excerpt)) => {
                copied.extend(Batches::new(excerpt.batches).map(Result::unwrap));
                from = excerpt.offsets.end;
            }
            Ok(None) => return (copied, from, false),
            Err(_) => return (copied, from, true),
        }
    }
}

#[test]
fn a_zeroed_time_index_does_not_make_records_expire() {
    let (disk, _) = closed_log();
    change(&disk, &nth_file(&disk, ".timeindex", 0), |bytes| bytes.fill(0));
    let (mut log, _) = start(&disk).unwrap();

    assert_eq!(log.delete_old_segments(NOW).unwrap(), []);
    let found = log.view().offset_for_timestamp(NOW.0 + 7, LOG_END).unwrap();
    assert_eq!(found.unwrap().offset, Offset(7));
    log.delete_old_segments(WallMs(NOW.0 + 2 * HOUR_MS as i64))
        .unwrap();
    assert_eq!(log.log_start(), LOG_END);
}

/// Returns a disk with checksums and one without, as an older release leaves it. On both, a checkpoint has changed.
fn with_changed_checkpoint(path: &str, old: &str, new: &str) -> [SimDisk; 2] {
    let disks = [closed_log().0, closed_log().0];
    remove_checksums(&disks[1]);
    for disk in &disks {
        replace_text(disk, Path::new(path), old, new);
    }
    disks
}

#[test]
fn a_changed_log_start_offset_gives_way_to_its_second_copy() {
    for disk in with_changed_checkpoint("/logs/log-start-offset-checkpoint", "0 2\n", "0 42\n") {
        assert_eq!(start(&disk).unwrap().0.log_start(), LOG_START);
    }
}

#[test]
fn a_changed_high_watermark_is_no_evidence_of_a_loss() {
    for disk in with_changed_checkpoint("/logs/replication-offset-checkpoint", "60", "70") {
        assert!(start(&disk).unwrap().1.high_watermark <= LOG_END);
    }
}

#[test]
fn checkpoints_that_an_older_release_has_written_since_are_adopted() {
    let (disk, _) = closed_log();
    replace_text(
        &disk,
        Path::new("/logs/log-start-offset-checkpoint"),
        "0 2\n",
        "0 9\n",
    );
    replace_text(
        &disk,
        Path::new("/logs/committed-epoch-checkpoint"),
        ":2\n",
        ":9\n",
    );

    assert_eq!(open_dir(&disk).damaged_checkpoints(), [] as [PathBuf; 0]);
    let (log, _) = start(&disk).unwrap();
    assert_eq!(
        (log.log_start(), log.bounds().high_watermark),
        (Offset(9), LOG_END)
    );
}

#[test]
fn records_that_release_0_2_has_deleted_since_do_not_come_back() {
    let (disk, _) = closed_log();
    replace_text(
        &disk,
        Path::new("/logs/log-start-offset-checkpoint"),
        "0 2\n",
        "0 9\n",
    );
    replace_text(&disk, Path::new("/logs/.kafka_cleanshutdown"), "-1", "7");
    assert_eq!(start(&disk).unwrap().0.log_start(), Offset(9));
}

#[test]
fn a_missing_list_of_untrusted_logs_does_not_pass_for_an_empty_one() {
    let (disk, _) = closed_log();
    let mut log_dir = open_dir(&disk);
    log_dir
        .write_untrusted_logs(&[(orders(), "incomplete".to_owned())].into())
        .unwrap();
    log_dir.write_clean_shutdown(&CleanShutdown::default()).unwrap();
    drop(log_dir);
    assert_eq!(open_dir(&disk).untrusted_logs().unwrap().len(), 1);

    disk.remove_file(Path::new("/logs/untrusted-log-checkpoint"))
        .unwrap();
    assert_eq!(open_dir(&disk).untrusted_logs(), None);
}

#[test]
fn a_swap_file_with_a_changed_offset_replaces_no_segment() {
    let (disk, written) = closed_log();
    let first = nth_file(&disk, ".log", 0);
    let mut bytes = disk.read_file(&first, 1 << 20).unwrap().to_vec();
    let last_batch = bytes.len() - written[0].bytes.len();
    bytes[last_batch + 5] ^= 1;
    let swap = disk
        .open(&first.with_extension("log.swap"), OpenMode::CreateNew)
        .unwrap();
    swap.write_at(&bytes, 0).unwrap();

    assert_eq!(batches(&start(&disk).unwrap().0.view(), LOG_START), written);
}

#[test]
fn missing_first_segments_are_a_gap_until_it_is_accepted_and_do_not_raise_the_log_start_offset() {
    for is_from_older_release in [false, true] {
        let (disk, _) = closed_log();
        if is_from_older_release {
            remove_checksums(&disk);
        }
        let missing = LOG_START..base_of_segment(&disk, 1);
        disk.remove_file(&nth_file(&disk, ".log", 0)).unwrap();
        drop(start(&disk).unwrap());
        let (mut log, _) = start(&disk).unwrap();
        log.delete_old_segments(NOW).unwrap();

        assert_eq!(
            (log.log_start(), log.gaps()),
            (LOG_START, &certain(missing.clone())[..])
        );
        assert_eq!(upload(&log).1, LOG_START);
        let read = |log: &Log| {
            let tail = local_log::EmptyTail::Hidden;
            log.view()
                .read_for_consumer(LOG_START, LOG_END, 1000, FirstBatch::Always, tail)
        };
        assert!(read(&log).unwrap().is_none());
        assert!(batches(&log.view(), LOG_START).is_empty() && log.view().scan_all(1000).is_err());

        log.accept_gaps_below(missing.end).unwrap();
        assert_eq!(read(&log).unwrap().unwrap().base_offset, missing.end);
        drop(log);
        let (log, _) = start(&disk).unwrap();
        assert_eq!((log.log_start(), log.gaps()), (LOG_START, &[][..]));
    }
}

#[test]
fn a_power_loss_after_the_start_does_not_hide_a_gap() {
    for seed in 0..16 {
        let (disk, _) = closed_log();
        let missing = base_of_segment(&disk, 2)..base_of_segment(&disk, 3);
        disk.remove_file(&nth_file(&disk, ".log", 2)).unwrap();
        disk.sync_dir(&dir()).unwrap();
        drop(start(&disk).unwrap());

        disk.crash(seed);

        assert_eq!(start(&disk).unwrap().0.gaps(), certain(missing), "seed {seed}");
    }
}

#[test]
fn another_log_replaces_part_of_a_gap_and_the_object_store_only_whole_segments() {
    let (disk, _) = closed_log();
    let gap = base_of_segment(&disk, 1)..base_of_segment(&disk, 2);
    let within = gap.start.next();
    disk.remove_file(&nth_file(&disk, ".log", 1)).unwrap();
    let (mut log, _) = start(&disk).unwrap();
    assert_eq!(log.first_irreplaceable_offset(Offset::ZERO), Some(gap.start));
    assert_eq!(log.first_irreplaceable_offset(within), Some(within));
    assert_eq!(log.first_irreplaceable_offset(gap.end), None);

    log.accept_gaps_from(within).unwrap();
    for (end, expected) in [(within, Some(gap.start)), (gap.end, None)] {
        let remote = Some(RemoteTier {
            end,
            ..RemoteTier::default()
        });
        log.update_config(LogConfig { remote, ..config() });
        assert_eq!(log.first_irreplaceable_offset(Offset::ZERO), expected);
    }
}

/// The leader would wait for a follower that gets no batch, and so never joins the ISR.
#[test]
fn no_log_replaces_part_of_a_gap_that_no_batch_follows() {
    let (disk, _) = closed_log();
    let gap = base_of_segment(&disk, 1)..base_of_segment(&disk, 2);
    disk.remove_file(&nth_file(&disk, ".log", 1)).unwrap();
    let (mut log, _) = start(&disk).unwrap();
    let _ = log.truncate_to(gap.end).unwrap();

    assert_eq!(log.first_irreplaceable_offset(gap.start.next()), Some(gap.start));
}

#[test]
fn a_segment_that_is_missing_or_cut_short_in_the_middle_is_a_gap() {
    let (disk, _) = closed_log();
    let second = base_of_segment(&disk, 1)..base_of_segment(&disk, 2);
    change(&disk, &nth_file(&disk, ".log", 1), |bytes| {
        bytes.truncate(bytes.len() - 5)
    });
    let (mut log, _) = start(&disk).unwrap();
    let last = Offset(second.end.0 - 1);
    assert_eq!(log.gaps(), certain(last..second.end));
    let _ = log.truncate_to(last).unwrap();
    assert_eq!((log.log_end(), log.gaps()), (last, &[][..]));

    let (disk, _) = closed_log();
    disk.remove_file(&nth_file(&disk, ".log", 1)).unwrap();
    assert_eq!(start(&disk).unwrap().0.gaps(), certain(second));
}

#[test]
fn segments_that_retention_has_deleted_are_no_gap_after_a_crash() {
    let (disk, _) = closed_log();
    open_dir(&disk).clear_clean_shutdown().unwrap();
    let (mut log, _) = start(&disk).unwrap();
    let third = base_of_segment(&disk, 2);
    log.delete_old_segments(WallMs(NOW.0 + HOUR_MS as i64 + third.0))
        .unwrap();
    drop(log);

    let (log, _) = start(&disk).unwrap();
    assert_eq!((log.log_start(), log.gaps()), (third, &[][..]));
}

/// Returns a disk after a crash that has lost the list of segments, and the offsets of the first segment.
fn crashed_log_without_list() -> (SimDisk, Range<Offset>) {
    let (disk, _) = closed_log();
    open_dir(&disk).clear_clean_shutdown().unwrap();
    disk.remove_file(&dir().join("segment-checkpoint.tmp")).unwrap();
    let first = LOG_START..base_of_segment(&disk, 1);
    (disk, first)
}

/// Regression: the log start offset rose to the second segment, and the followers deleted their copies.
#[test]
fn the_indexes_of_an_unlisted_first_segment_show_that_it_is_missing_wherever_a_start_is_killed() {
    for changes in 0.. {
        let (disk, missing) = crashed_log_without_list();
        disk.remove_file(&nth_file(&disk, ".log", 0)).unwrap();
        let options = open_dir(&disk).take_open_options(&orders());
        disk.fail_after(changes);
        drop(Log::open(&host_on(disk.clone()), &dir(), config(), options, NOW));
        let was_killed = disk.resume().is_some();

        let (log, _) = start(&disk).unwrap();
        assert_eq!(log.gaps(), certain(missing), "after {changes} changes");
        assert_eq!(log.log_start(), LOG_START);
        if !was_killed {
            break;
        }
    }
}

#[test]
fn the_indexes_of_a_missing_first_segment_count_if_only_later_ones_are_listed() {
    let (disk, missing) = crashed_log_without_list();
    let names = [".log", ".index", ".timeindex"].map(|suffix| nth_file(&disk, suffix, 0));
    let hidden = names.clone().map(|path| path.with_added_extension("hidden"));
    for (path, hidden) in names.iter().zip(&hidden) {
        disk.rename(path, hidden).unwrap();
    }
    // This start lists the other segments.
    drop(start(&disk).unwrap());
    for (path, hidden) in names.iter().zip(&hidden).skip(1) {
        disk.rename(hidden, path).unwrap();
    }

    assert_eq!(start(&disk).unwrap().0.gaps(), certain(missing));
}

#[test]
fn an_unlisted_first_segment_that_is_set_aside_leaves_a_gap() {
    let (disk, missing) = crashed_log_without_list();
    change(&disk, &nth_file(&disk, ".log", 0), |bytes| bytes.fill(0));
    let options = OpenOptions {
        log_start: LOG_START,
        ..unclean_options(0)
    };

    let (log, report) = reopen(&disk, config(), options);

    assert!(!report.stray_files.is_empty());
    assert_eq!(log.gaps(), certain(missing));
}

#[test]
fn no_step_of_retention_leaves_a_gap_in_a_log_that_has_lost_its_list() {
    for changes in 0.. {
        let (disk, _) = closed_log();
        open_dir(&disk).clear_clean_shutdown().unwrap();
        let (mut log, _) = start(&disk).unwrap();
        let third = base_of_segment(&disk, 2);
        disk.fail_after(changes);
        let deleted = log.delete_old_segments(WallMs(NOW.0 + HOUR_MS as i64 + third.0));
        drop(log);
        if disk.resume().is_none() {
            assert_eq!(deleted.unwrap().len(), 2);
            break;
        }
        disk.remove_file(&dir().join("segment-checkpoint.tmp")).unwrap();

        assert_eq!(start(&disk).unwrap().0.gaps(), [], "after {changes} changes");
    }
}

#[test]
fn leader_epochs_that_disagree_with_the_batches_are_rebuilt() {
    for wrong in ["3 45\n", "3 24\n", "3 26\n", "2 25\n", "3 95\n"] {
        let (disk, _) = closed_log();
        let intact = start(&disk).unwrap().0.view().epochs();
        replace_text(&disk, &dir().join("leader-epoch-checkpoint"), "3 25\n", wrong);
        assert_eq!(start(&disk).unwrap().0.view().epochs(), intact, "{wrong}");
    }
}

#[test]
fn an_upload_and_a_move_stop_at_a_batch_with_a_changed_base_offset() {
    for (index, bit) in [(5, 1), (5, 2), (5, 4), (5, 32), (13, 2)] {
        let (disk, written) = closed_log();
        let size = written[0].bytes.len();
        change(&disk, &nth_file(&disk, ".log", 0), |bytes| {
            bytes[index * size + 7] ^= bit
        });
        let (log, _) = start(&disk).unwrap();

        let (copied, end, has_failed) = upload(&log);
        assert!(has_failed && end.0 <= index as i64, "{index} {bit}: {end}");
        assert_eq!(copied, written[..copied.len()]);
        disk.create_dir_all(Path::new("/other")).unwrap();
        let mut copy = FutureLog::new(&host_on(disk.clone()), Path::new("/other"));
        let moved = copy.advance(&log.view(), 1 << 20);
        assert!(matches!(moved, Err(LogFault::Corrupt { .. })), "{index} {bit}");
    }
}

#[test]
fn a_follower_leaves_a_last_batch_after_a_gap_to_its_next_fetch() {
    let (_, written) = closed_log();
    let (_, mut follower) = new_log(config());
    let fetched = [&written[0].bytes[..], &written[5].bytes].concat();
    follower
        .append_fetched(&fetched.into(), LeaderEpoch(3), NOW)
        .unwrap();
    assert_eq!(follower.log_end(), LOG_START.next());
}

/// Damages one file at random, and returns what it did.
fn damage_any_file(disk: &SimDisk, random: &SeededEntropy) -> String {
    let below = |limit: usize| (random.next_u64() % limit as u64) as usize;
    let mut paths = Vec::new();
    for parent in [PathBuf::from("/logs"), dir()] {
        let entries = disk.list(&parent).unwrap().into_iter();
        let used = entries.filter(|entry| entry.size_bytes > 0 && entry.name != "meta.properties");
        paths.extend(
            used.map(|entry| parent.join(entry.name))
                .filter(|path| *path != dir()),
        );
    }
    let path = &paths[below(paths.len())];
    let kind = below(10);
    let mut at = 0;
    change(disk, path, |bytes| {
        at = below(bytes.len());
        match kind {
            0 => {}
            1 => bytes.truncate(at),
            2 => bytes[at..].fill(0),
            _ => bytes[at] ^= 1 << below(8),
        }
    });
    if kind == 0 {
        disk.remove_file(path).unwrap();
    }
    format!("damage {kind} at byte {at} of {}", path.display())
}

#[test]
fn no_damage_to_one_file_deletes_omits_or_moves_a_record_unnoticed() {
    for seed in 0..4000 {
        let (disk, written) = closed_log();
        let damage = damage_any_file(&disk, &SeededEntropy::new(seed));
        if seed % 2 == 0 {
            drop(disk.remove_file(Path::new("/logs/.kafka_cleanshutdown")));
        }
        let context = format!("seed {seed}: {damage}");
        let (mut log, options) = match start(&disk) {
            Err(LogFault::Corrupt { .. }) => continue,
            opened => opened.expect(&context),
        };
        assert!(options.high_watermark <= LOG_END, "{context}");
        if !log.gaps().is_empty() || log.log_end() < LOG_END {
            assert!(
                damage.ends_with(".log") && log.log_start() <= LOG_START,
                "{context}"
            );
            continue;
        }
        publish_all(&mut log);
        assert_eq!(log.delete_old_segments(NOW).expect(&context), [], "{context}");
        assert_eq!(
            (log.log_start(), log.log_end()),
            (LOG_START, LOG_END),
            "{context}"
        );
        let (copied, end, has_failed) = upload(&log);
        assert!(damage.ends_with(".log") || !has_failed, "{context}");
        let records = |batches: &[Batch]| -> Vec<(i64, u32)> {
            batches
                .iter()
                .map(|batch| (batch.header.base_offset, batch.header.crc))
                .collect()
        };
        assert_eq!(
            records(&copied),
            records(&written[..(end.0 - LOG_START.0) as usize]),
            "{context}"
        );
        let epoch_end = log.view().end_offset_for_epoch(LeaderEpoch(1));
        let is_right =
            matches!(epoch_end, local_log::EpochEnd::At { end, .. } if end.0 == SECOND_EPOCH_START);
        assert!(is_right || damage.ends_with(".log"), "{context}");
    }
}

/// Regression: the abort was missing with its segment, so consumers took the aborted record for committed.
#[test]
fn consumers_wait_at_a_transaction_whose_marker_may_be_in_a_gap() {
    for options in [unclean_options(0), clean_options()] {
        let (disk, mut log) = new_log(LogConfig::default());
        append(&mut log, &values(1));
        append(&mut log, &txn_batch(7, 0));
        roll_and_sync(&mut log);
        append_marker(&mut log, &marker(7, 0));
        roll_and_sync(&mut log);
        append(&mut log, &values(1));
        drop(log);
        disk.remove_file(&nth_file(&disk, ".log", 1)).unwrap();
        let (mut log, _) = reopen(&disk, LogConfig::default(), options);
        publish_all(&mut log);
        let view = log.view();
        let limits = ListLimits {
            offsets_max: 100,
            bytes_max: u32::MAX,
            first: FirstBatch::Always,
        };

        let is_read = [0, 1, 3].map(|from| {
            let (from, end) = (Offset(from), log.log_end());
            let read = view.read_for_consumer(from, end, 1, FirstBatch::Always, EmptyTail::LastBatch);
            read.unwrap().is_some()
        });
        let listed = view.list_batches(Offset(0)..log.log_end(), limits).unwrap();
        let copied = view.read(Offset(1), log.log_end(), 1, FirstBatch::Always);

        assert_eq!(is_read, [true, false, true]);
        assert_eq!(listed.end, Offset(1));
        assert!(copied.unwrap().is_some());
    }
}

/// Regression: the next crash reopened the transaction. It hung, and the advised abort hid its committed record.
#[test]
fn a_transaction_stays_ended_after_its_marker_is_given_up() {
    let (disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &txn_batch(7, 0));
    roll_and_sync(&mut log);
    append_marker(&mut log, &marker(7, 1));
    roll_and_sync(&mut log);
    append(&mut log, &values(1));
    drop(log);
    disk.remove_file(&nth_file(&disk, ".log", 1)).unwrap();
    let (mut log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));
    log.accept_gaps_from(Offset(0)).unwrap();
    drop(log);

    let (log, _) = reopen(&disk, LogConfig::default(), unclean_options(0));

    assert_eq!(log.gaps(), []);
    assert_eq!(log.last_stable_offset(Offset(3)), Offset(3));
}
