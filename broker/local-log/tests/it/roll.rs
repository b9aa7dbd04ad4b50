//! Segment rolling, and the file contents after a roll (L-6 to L-15).

use host::{Disk, WallMs};
use ids::{LeaderEpoch, Offset};
use local_log::{LeaderAppendParams, LogConfig, SyncAction};
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use crate::support::*;

fn bases(disk: &host::SimDisk) -> Vec<i64> {
    files(disk, ".log")
        .iter()
        .map(|name| name.trim_end_matches(".log").parse().unwrap())
        .collect()
}

/// No start checks a closed segment below the recovery point, so readers and the cleaner met half a batch at its end.
#[test]
fn a_power_loss_brings_no_failed_append_back_into_a_closed_segment() {
    for seed in 0..20 {
        let (disk, mut log) = new_log(LogConfig::default());
        append(&mut log, &values(3));
        sync(&mut log);
        let before = read_all(&log.view(), Offset::ZERO);
        disk.set_capacity(Some(disk.used_bytes() + 100));
        log.append_as_leader(None, &sized_batch(10, 100), leader_params(0))
            .unwrap_err();
        disk.set_capacity(None);
        log.roll_for_flush(NOW).unwrap();
        sync(&mut log);

        disk.crash(seed);

        let closed = disk.read_file(&dir().join("00000000000000000000.log"), 1 << 20);
        assert_eq!(closed.unwrap(), before, "seed {seed}");
    }
}

#[test]
fn l11_segment_rolls_before_it_exceeds_segment_bytes() {
    let size = values(1).bytes.len() as u32;
    let (disk, mut log) = new_log(LogConfig {
        segment_bytes: size * 3,
        ..LogConfig::default()
    });
    let rolled: Vec<_> = (0..7)
        .map(|_| append(&mut log, &values(1)).sync == SyncAction::Background)
        .collect();

    assert_eq!(rolled, [false, false, false, true, false, false, true]);
    assert_eq!(bases(&disk), [0, 3, 6]);
    assert_eq!(
        files(&disk, ".snapshot"),
        ["00000000000000000003.snapshot", "00000000000000000006.snapshot"]
    );
    assert_eq!(offset_ranges(&log.view()).len(), 7);
}

#[test]
fn l12_segment_age_uses_record_timestamps() {
    let (disk, mut log) = new_log(LogConfig {
        segment_ms: 1_000,
        ..LogConfig::default()
    });
    append(&mut log, &batch_at(NOW.0));
    append(&mut log, &batch_at(NOW.0 + 1_000));
    assert_eq!(bases(&disk), [0]);
    append(&mut log, &batch_at(NOW.0 + 1_001));
    assert_eq!(bases(&disk), [0, 2]);
    append(&mut log, &batch_at(NOW.0));
    assert_eq!(bases(&disk), [0, 2]);
}

#[test]
fn l12_segment_age_uses_the_clock_without_timestamps() {
    let (disk, mut log) = new_log(LogConfig {
        segment_ms: 1_000,
        ..LogConfig::default()
    });
    append(&mut log, &batch_at(-1));
    let at = |ms| LeaderAppendParams {
        now: WallMs(NOW.0 + ms),
        ..leader_params(0)
    };
    log.append_as_leader(None, &batch_at(-1), at(1_000)).unwrap();
    assert_eq!(bases(&disk), [0]);
    log.append_as_leader(None, &batch_at(-1), at(1_001)).unwrap();
    assert_eq!(bases(&disk), [0, 2]);
}

#[test]
fn l12_age_survives_a_restart() {
    let config = LogConfig {
        segment_ms: 1_000,
        ..LogConfig::default()
    };
    let (disk, mut log) = new_log(config.clone());
    append(&mut log, &batch_at(NOW.0));
    drop(log);
    let (mut log, _) = reopen(&disk, config, unclean_options(0));
    append(&mut log, &batch_at(NOW.0 + 1_001));
    assert_eq!(bases(&disk), [0, 1]);
}

#[test]
fn l12_jitter_shortens_the_age_and_stays_below_its_limit() {
    let config = LogConfig {
        segment_ms: 1_000,
        segment_jitter_ms: 500,
        ..LogConfig::default()
    };
    let (_disk, mut log) = new_log(config);
    let mut started = 0;
    let mut spans = std::collections::BTreeSet::new();
    for time in (0..20_000).step_by(25) {
        if append(&mut log, &batch_at(NOW.0 + time)).sync == SyncAction::Background {
            spans.insert(time - started);
            started = time;
        }
    }
    assert!(spans.len() > 5, "{spans:?}");
    assert!(spans.iter().all(|ms| (500..=1_025).contains(ms)), "{spans:?}");
}

#[test]
fn l13_full_index_rolls_the_segment() {
    // Seven offset entries fit, or five time entries of which the last is kept free.
    let config = LogConfig {
        index_interval_bytes: 0,
        segment_index_bytes: 60,
        ..LogConfig::default()
    };
    for (direction, second) in [(-1, 8), (1, 5)] {
        let (disk, mut log) = new_log(config.clone());
        for n in 0..10 {
            append(&mut log, &batch_at(NOW.0 + n * direction));
        }
        assert_eq!(bases(&disk), [0, second]);
    }
}

#[test]
fn l14_offsets_of_a_segment_span_31_bits() {
    let (disk, mut log) = new_log(LogConfig::default());
    append(&mut log, &values(1));
    let fetched = |base: i64| {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(base).leader_epoch(0);
        builder.append(NOW.0, None, Some(b"v"), &[]);
        builder.build()
    };
    log.append_as_follower(&fetched(i64::from(i32::MAX)), LeaderEpoch(0), NOW)
        .unwrap();
    assert_eq!(bases(&disk), [0]);
    log.append_as_follower(&fetched(i64::from(i32::MAX) + 1), LeaderEpoch(0), NOW)
        .unwrap();
    assert_eq!(bases(&disk), [0, i64::from(i32::MAX) + 1]);
    assert_eq!(
        batches(&log.view(), Offset(5))[0].header.base_offset,
        i64::from(i32::MAX)
    );
}

#[test]
fn l6_l7_the_index_files_have_kafkas_entries() {
    let (disk, mut log) = new_log(LogConfig {
        index_interval_bytes: 150,
        ..LogConfig::default()
    });
    // Batches have 69 bytes. An entry is added after more than 150 bytes since the last one.
    let size = batch_at(NOW.0).bytes.len() as u32;
    assert_eq!(size, 69);
    for ms in [10, 20, 5, 40, 7, 7, 7, 30] {
        append(&mut log, &batch_at(NOW.0 + ms));
    }
    sync(&mut log);
    let read = |suffix: &str| {
        disk.read_file(&dir().join(&files(&disk, suffix)[0]), 1_000)
            .unwrap()
    };
    let offsets: Vec<_> = read(".index")
        .chunks(8)
        .map(|e| {
            (
                u32::from_be_bytes(e[..4].try_into().unwrap()),
                u32::from_be_bytes(e[4..].try_into().unwrap()),
            )
        })
        .collect();
    let times: Vec<_> = read(".timeindex")
        .chunks(12)
        .map(|e| {
            (
                i64::from_be_bytes(e[..8].try_into().unwrap()) - NOW.0,
                u32::from_be_bytes(e[8..].try_into().unwrap()),
            )
        })
        .collect();

    assert_eq!(offsets, [(3, 207), (6, 414)]);
    assert_eq!(times, [(40, 3)]);
}

#[test]
fn time_index_of_a_rolled_segment_ends_with_the_max_timestamp() {
    let (disk, mut log) = new_log(LogConfig {
        segment_bytes: 200,
        ..LogConfig::default()
    });
    for ms in [10, 30, 20] {
        append(&mut log, &batch_at(NOW.0 + ms));
    }
    let bytes = disk
        .read_file(&dir().join("00000000000000000000.timeindex"), 1_000)
        .unwrap();
    assert_eq!(
        bytes,
        [&(NOW.0 + 30).to_be_bytes()[..], &1_u32.to_be_bytes()].concat()
    );
    assert_eq!(
        disk.read_file(&dir().join("00000000000000000000.index"), 1_000)
            .unwrap(),
        []
    );
}
