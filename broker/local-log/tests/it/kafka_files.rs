//! Recovery from the files that Apache Kafka leaves when it crashes mid-operation.

use std::collections::BTreeSet;

use bytes::Bytes;
use host::{Disk, OpenMode, SimDisk};
use ids::Offset;
use local_log::{CleanupPolicy, Log, LogConfig, OpenOptions, OpenReport};
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use crate::support::*;

const SUFFIXES: [&str; 4] = [".log", ".index", ".timeindex", ".txnindex"];

fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 1_000,
        index_interval_bytes: 200,
        ..LogConfig::default()
    }
}

/// Returns a closed log of 30 batches of 3 records, its bytes, and its segment base offsets.
fn closed_log() -> (SimDisk, Bytes, Vec<i64>) {
    let (disk, mut log) = new_log(small_segments());
    for _ in 0..30 {
        append(&mut log, &sized_batch(3, 30));
    }
    let synced = log.close().unwrap().unwrap().run().unwrap();
    log.finish_sync(synced);
    let bytes = read_all(&log.view(), Offset::ZERO);
    let bases = files(&disk, ".log")
        .iter()
        .map(|name| name[..20].parse().unwrap())
        .collect();
    (disk, bytes, bases)
}

fn name(base: i64, suffix: &str) -> String {
    format!("{base:020}{suffix}")
}

fn rename(disk: &SimDisk, from: &str, to: &str) {
    disk.rename(&dir().join(from), &dir().join(to)).unwrap();
}

fn write(disk: &SimDisk, name: &str, bytes: &[u8]) {
    let file = disk.open(&dir().join(name), OpenMode::CreateOrWrite).unwrap();
    file.set_len(0).unwrap();
    file.write_at(bytes, 0).unwrap();
}

fn read(disk: &SimDisk, name: &str) -> Vec<u8> {
    disk.read_file(&dir().join(name), 1 << 20).unwrap()
}

fn exists(disk: &SimDisk, name: &str) -> bool {
    disk.exists(&dir().join(name)).unwrap()
}

/// Appends `ending` to the name of each file of a segment.
fn add_suffix(disk: &SimDisk, base: i64, ending: &str) {
    for suffix in SUFFIXES {
        let name = name(base, suffix);
        if exists(disk, &name) {
            rename(disk, &name, &format!("{name}{ending}"));
        }
    }
}

fn leftovers(disk: &SimDisk) -> Vec<String> {
    let names = disk.list(&dir()).unwrap().into_iter().map(|entry| entry.name);
    let known = |name: &String| {
        name.ends_with(".snapshot")
            || SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
            || !name.contains("000")
    };
    names.filter(|name| !known(name)).collect()
}

/// Opens the log after clean and unclean shutdowns and expects these bytes.
fn assert_recovers(disk: &SimDisk, expected: &Bytes, label: &str) -> (Log, OpenReport) {
    let mut last = None;
    for options in [unclean_options(0), unclean_options(40), clean_options()] {
        let (log, report) = reopen(disk, small_segments(), options);
        assert!(
            read_all(&log.view(), Offset::ZERO) == *expected,
            "{label} {options:?}: {report:?}"
        );
        assert_eq!(leftovers(disk), Vec::<String>::new(), "{label}");
        last = Some((log, report));
    }
    last.unwrap()
}

#[test]
fn swap_segment_replaces_an_already_deleted_segment() {
    let (disk, expected, bases) = closed_log();
    for (index, base) in bases.iter().enumerate() {
        add_suffix(&disk, *base, ".swap");
        write(&disk, &name(*base, ".log.deleted"), b"old");
        assert_recovers(&disk, &expected, &format!("segment {index}"));
    }
}

/// The new files are renamed one at a time.
#[test]
fn swap_interrupted_at_any_file_is_completed() {
    for names in 1..8_u8 {
        let (disk, expected, bases) = closed_log();
        for (bit, suffix) in [".log", ".index", ".timeindex"].iter().enumerate() {
            if names & (1 << bit) != 0 {
                let name = name(bases[1], suffix);
                rename(&disk, &name, &format!("{name}.swap"));
            }
        }
        assert_recovers(&disk, &expected, &format!("{names:03b}"));
    }
}

/// Two segments were merged. Both old segments remain, or only the second, or neither.
#[test]
fn merged_swap_segment_replaces_its_source_segments() {
    for left in 0..=2_usize {
        let (disk, expected, bases) = closed_log();
        let old = &bases[1..3];
        let both: Vec<u8> = old
            .iter()
            .flat_map(|base| read(&disk, &name(*base, ".log")))
            .collect();
        write(&disk, &name(old[0], ".log.swap"), &both);
        for deleted in &old[..2 - left] {
            add_suffix(&disk, *deleted, ".deleted");
        }
        assert_recovers(&disk, &expected, &format!("{left} left"));
        assert!(exists(&disk, &name(old[0], ".log")) && !exists(&disk, &name(old[1], ".log")));
    }
}

/// One segment was split in two, the higher part first. Nothing is replaced while a `.cleaned` file remains.
#[test]
fn split_segment_is_kept_until_both_parts_are_complete() {
    let (template, expected, bases) = closed_log();
    let old = read(&template, &name(bases[1], ".log"));
    // All batches have three records and one size.
    let count = (bases[2] - bases[1]) / 3;
    let middle = bases[1] + 3;
    let (low, high) = old.split_at(old.len() / usize::try_from(count).unwrap());
    for (stop, suffixes) in [
        (".cleaned", ".cleaned"),
        (".cleaned", ".swap"),
        (".swap", ".swap"),
        ("", ".swap"),
    ]
    .iter()
    .enumerate()
    {
        let (disk, _, _) = closed_log();
        if suffixes.0.is_empty() {
            add_suffix(&disk, bases[1], ".deleted");
        }
        write(&disk, &format!("{}{}", name(bases[1], ".log"), suffixes.0), low);
        write(&disk, &format!("{}{}", name(middle, ".log"), suffixes.1), high);
        assert_recovers(&disk, &expected, &format!("stop {stop}"));
        assert_eq!(exists(&disk, &name(middle, ".log")), stop >= 2, "stop {stop}");
    }
}

/// A swap file that cannot be read to its end does not replace existing segments.
#[test]
fn incomplete_swap_file_loses_no_records() {
    let (disk, expected, bases) = closed_log();
    let old = read(&disk, &name(bases[1], ".log"));
    for bytes in [&b""[..], b"junk", &old[..old.len() - 1]] {
        write(&disk, &name(bases[1], ".log.swap"), bytes);
        write(&disk, &name(bases[1], ".index.swap"), b"12345678");
        let (log, report) = reopen(&disk, small_segments(), unclean_options(0));
        assert!(read_all(&log.view(), Offset::ZERO) == expected);
        assert_eq!(report.stray_files.len(), 2);
        for stray in report.stray_files {
            disk.remove_file(&stray).unwrap();
        }
    }
}

/// Power is lost while startup completes a swap.
#[test]
fn swap_recovery_survives_a_power_loss() {
    for seed in 0..60 {
        let (disk, expected, bases) = closed_log();
        let old = &bases[1..4];
        let all: Vec<u8> = old
            .iter()
            .flat_map(|base| read(&disk, &name(*base, ".log")))
            .collect();
        write(&disk, &name(old[0], ".log.swap"), &all);
        write(&disk, &name(old[0], ".index.swap"), b"");
        write(&disk, &name(old[0], ".timeindex.swap"), b"");
        for entry in disk.list(&dir()).unwrap() {
            disk.open(&dir().join(entry.name), OpenMode::Write)
                .unwrap()
                .sync_data()
                .unwrap();
        }
        disk.sync_dir(&dir()).unwrap();
        drop(reopen(&disk, small_segments(), unclean_options(90)));
        disk.crash(seed);
        assert_recovers(&disk, &expected, &format!("seed {seed}"));
    }
}

/// Compaction removed the last records of a segment, or an operator removed a whole segment, and the topic may no
/// longer be compacted.
#[test]
fn gap_between_segments_causes_no_truncation() {
    for cleanup in [CleanupPolicy::Delete, CleanupPolicy::Compact] {
        let config = LogConfig {
            cleanup,
            ..small_segments()
        };
        for options in [unclean_options(0), unclean_options(40), clean_options()] {
            let (disk, _, bases) = closed_log();
            add_suffix(&disk, bases[2], ".deleted");
            let (mut log, report) = reopen(&disk, config.clone(), options);

            assert_eq!(report.truncated_tail, None);
            assert_eq!(log.log_end(), Offset(90));
            log.accept_gaps_below(Offset(90)).unwrap();
            let found: BTreeSet<i64> = offset_ranges(&log.view()).iter().map(|span| span.0).collect();
            let expected = (0..90).step_by(3).filter(|at| !(bases[2]..bases[3]).contains(at));
            assert_eq!(found, expected.collect());
            assert_eq!(
                log.append_as_leader(None, &values(1), leader_params(9)).is_ok(),
                cleanup == CleanupPolicy::Delete
            );
        }
    }
}

/// After a power loss every segment file exists, but each may be incomplete. The apparent gap is lost data, which the
/// leader still has.
#[test]
fn segments_after_one_that_lost_its_tail_are_truncated() {
    let mut cut = 0;
    for seed in 0..100 {
        let (disk, mut log) = new_log(small_segments());
        for batch in 0..30 {
            append(&mut log, &sized_batch(3, 30));
            if batch == 9 {
                sync(&mut log);
            }
        }
        disk.sync_dir(&dir()).unwrap();
        let point = log.recovery_point().0;
        drop(log);
        disk.crash(seed);
        let config = LogConfig {
            cleanup: CleanupPolicy::Compact,
            ..small_segments()
        };
        let (log, report) = reopen(&disk, config, unclean_options(point));

        let found = offset_ranges(&log.view());
        assert!(point <= log.log_end().0 && (0..).step_by(3).zip(&found).all(|(at, span)| span.0 == at));
        let reason = report.truncated_tail.map(|cut| cut.reason).unwrap_or_default();
        cut += i32::from(reason.contains("was expected"));
    }
    assert!(cut > 10, "only {cut} of them had a gap");
}

/// Compaction removes batches from a segment. Before Kafka 2.0 it could also merge segments whose offsets then spanned
/// more than half the range of an index entry.
#[test]
fn offsets_may_jump_within_a_segment() {
    for options in [unclean_options(0), unclean_options(60), clean_options()] {
        let (disk, mut log) = new_log(small_segments());
        let synced = log.close().unwrap().unwrap().run().unwrap();
        log.finish_sync(synced);
        drop(log);
        let offsets = [0, 50, 51, 3_000_000_000, 3_000_000_007];
        let batches = offsets.map(|at| {
            let mut builder = BatchBuilder::new(Codec::None).base_offset(at);
            builder.append(NOW.0, None, Some(b"v"), &[]);
            builder.build()
        });
        write(&disk, &name(0, ".log"), &batches.concat());
        let (mut log, report) = reopen(&disk, small_segments(), options);

        assert_eq!(report.truncated_tail, None);
        // After a crash, the last jump may be damage, so another replica is asked first. Nothing is listed as lost.
        assert!(log.gaps().iter().all(|gap| !gap.is_certain));
        log.accept_gaps_below(log.log_end()).unwrap();
        assert_eq!(offset_ranges(&log.view()).len(), offsets.len(), "{options:?}");
        assert_eq!(append(&mut log, &values(1)).first_offset, Offset(3_000_000_008));
        assert_eq!(offset_ranges(&log.view())[3].0, 3_000_000_000);
    }
}

/// Kafka rolled a segment, and compaction then removed the end of the previous one. The next record must not reuse an
/// offset.
#[test]
fn empty_segment_after_a_gap_preserves_the_log_end() {
    for options in [unclean_options(0), unclean_options(200), clean_options()] {
        let (disk, _, _) = closed_log();
        write(&disk, &name(200, ".log"), b"");
        write(&disk, &name(200, ".index"), &[0; 80]);
        write(&disk, &name(200, ".timeindex"), &[0; 120]);
        for _ in 0..2 {
            let (mut log, _) = reopen(&disk, small_segments(), OpenOptions { ..options });
            assert_eq!(log.log_end(), Offset(200), "{options:?}");
            if let Some(job) = log.close().unwrap() {
                let synced = job.run().unwrap();
                log.finish_sync(synced);
            }
        }
    }
}
