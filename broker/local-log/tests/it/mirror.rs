//! Appends of another cluster's batches at their own offsets.

use bytes::Bytes;
use host::{Disk, OpenMode, SimDisk, WallMs};
use ids::{LeaderEpoch, Offset, ProducerId};
use local_log::{AppendError, AppendRefusal, CleanupPolicy, Log, LogConfig};
use wire::batch::{Batch, HEADER_SIZE};

use crate::support::*;

/// Returns the batches as a source in leader epoch 90 serves them, each at its offset.
fn fetched(batches: &[(i64, Batch)]) -> Bytes {
    let parts = batches.iter().flat_map(|(offset, batch)| {
        let mut header = batch.header;
        (header.base_offset, header.partition_leader_epoch) = (*offset, 90);
        [&header.to_bytes()[..], &batch.bytes[HEADER_SIZE..]].concat()
    });
    parts.collect()
}

fn mirror(log: &mut Log, batches: &Bytes) -> Result<Offset, AppendError> {
    Ok(log.append_mirrored(batches, LeaderEpoch(2), WallMs(0))?.log_end)
}

#[test]
fn offsets_and_records_stay_while_epochs_and_producer_ids_become_ours() {
    let config = LogConfig {
        segment_bytes: 300,
        ..LogConfig::default()
    };
    let (disk, mut log) = new_log(config.clone());
    // The gap exceeds what the relative offsets of one segment can hold.
    let far = 1 << 40;
    let source = [
        (5, values(3)),
        (20, txn_batch(1, 7)),
        (far, txn_batch(2, 0)),
        (far + 1, marker(1, 0)),
    ];

    assert_eq!(mirror(&mut log, &fetched(&source)).unwrap(), Offset(far + 2));

    sync(&mut log);
    drop(log);
    let (mut log, _) = reopen(&disk, config, unclean_options(0));
    publish_all(&mut log);
    let stored = batches(&log.view(), Offset::ZERO);
    assert_eq!(stored.len(), source.len());
    for (stored, (offset, batch)) in stored.iter().zip(&source) {
        stored.check().unwrap();
        assert_eq!(
            (stored.header.base_offset, stored.header.partition_leader_epoch),
            (*offset, 2)
        );
        assert_eq!(stored.bytes[HEADER_SIZE..], batch.bytes[HEADER_SIZE..]);
    }
    let aborted = log
        .view()
        .aborted_transactions(Offset::ZERO, Offset(far + 2))
        .unwrap();
    assert_eq!(
        Vec::from_iter(aborted.iter().map(|transaction| transaction.producer)),
        [ProducerId(1).mirrored()]
    );
    let open: Vec<_> = log
        .mirrored_abort_markers()
        .map(|marker| marker.producer_id)
        .collect();
    assert_eq!(open, [ProducerId(2).mirrored().0]);
}

#[test]
fn batches_that_overlap_the_log_or_are_corrupt_change_nothing() {
    let (_, mut log) = new_log(LogConfig::default());
    mirror(&mut log, &fetched(&[(0, values(3))])).unwrap();
    let mut corrupt = fetched(&[(3, idempotent_batch(1, 0, 0, 2))]).to_vec();
    *corrupt.last_mut().unwrap() ^= 1;

    let overlap = mirror(&mut log, &fetched(&[(2, values(3))]));
    assert!(matches!(
        overlap,
        Err(AppendError::Rejected(AppendRefusal::NotAtLogEnd { .. }))
    ));
    assert!(matches!(
        mirror(&mut log, &corrupt.into()),
        Err(AppendError::Rejected(_))
    ));

    assert_eq!(log.log_end(), Offset(3));
}

#[test]
fn the_write_ahead_log_can_read_across_a_gap_and_a_batch_without_records() {
    let (_, mut log) = new_log(LogConfig::default());
    let mut empty = values(1);
    empty.header.record_count = 0;
    empty.header.update_length_and_checksum(&[]);
    empty.bytes.truncate(HEADER_SIZE);
    let far = 1 << 40;
    let end = mirror(&mut log, &fetched(&[(far, empty)])).unwrap();

    let (read, next) = log.view().read_verified(Offset::ZERO..end, 1_000).unwrap();

    assert_eq!((read.len(), next), (HEADER_SIZE, Offset(far + 1)));
}

fn mirrored(segment_bytes: u32) -> LogConfig {
    LogConfig {
        is_mirrored: true,
        segment_bytes,
        ..LogConfig::default()
    }
}

/// Appends one record at each offset, in its leader epoch.
fn follow(log: &mut Log, records: &[(i64, i32)]) {
    for (offset, epoch) in records {
        let mut batch = values(1).bytes.to_vec();
        wire::batch::set_base_offset(&mut batch, *offset);
        wire::batch::set_leader_epoch(&mut batch, *epoch);
        log.append_as_follower(&batch.into(), LeaderEpoch(1), NOW)
            .unwrap();
    }
}

fn follow_across_gap(log: &mut Log) {
    follow(log, &[(0, 0), (13, 1), (14, 1)]);
}

fn epoch_starts(log: &Log) -> Vec<i64> {
    let epochs = log.view().epochs();
    epochs.entries().iter().map(|entry| entry.start.0).collect()
}

/// Regression: a follower started the epoch at its first batch. As the next leader, it let another replica keep the records of the
/// earlier epoch that were in the gap.
#[test]
fn a_follower_starts_an_epoch_before_the_gap_as_its_leader_did() {
    let (_, mut log) = new_log(mirrored(1_000));
    follow_across_gap(&mut log);
    assert_eq!(epoch_starts(&log), [0, 1]);
}

#[test]
fn a_gap_that_compaction_or_damage_may_have_left_stays_in_the_earlier_epoch() {
    let compacted = LogConfig {
        cleanup: CleanupPolicy::Compact,
        ..mirrored(1_000)
    };
    for config in [LogConfig::default(), compacted] {
        let (_, mut log) = new_log(config);
        follow_across_gap(&mut log);
        assert_eq!(epoch_starts(&log), [0, 13]);
    }
}

#[test]
fn an_epoch_that_is_rebuilt_from_its_batches_starts_before_the_gap() {
    // The file is missing, outdated, or wrong.
    let checkpoints = [None, Some("0\n1\n0 0\n"), Some("0\n2\n0 0\n1 14\n")];
    for segment_bytes in [100, 1_000] {
        for checkpoint in checkpoints {
            for recovery_point in [0, 15] {
                let (disk, mut log) = new_log(mirrored(segment_bytes));
                follow_across_gap(&mut log);
                sync(&mut log);
                drop(log);
                let path = dir().join("leader-epoch-checkpoint");
                disk.remove_file(&path).unwrap();
                if let Some(text) = checkpoint {
                    let file = disk.open(&path, OpenMode::CreateNew).unwrap();
                    file.write_at(text.as_bytes(), 0).unwrap();
                }

                let (log, _) = reopen(&disk, mirrored(segment_bytes), unclean_options(recovery_point));

                assert_eq!(
                    epoch_starts(&log),
                    [0, 1],
                    "{segment_bytes} {checkpoint:?} {recovery_point}"
                );
            }
        }
    }
}

/// Returns the log after a crash that has lost its epochs, with `damage` done to the disk.
fn without_checkpoint(
    config: LogConfig,
    records: &[(i64, i32)],
    recovery_point: i64,
    damage: fn(&SimDisk),
) -> Log {
    let (disk, mut log) = new_log(config.clone());
    follow(&mut log, records);
    sync(&mut log);
    drop(log);
    disk.remove_file(&dir().join("leader-epoch-checkpoint")).unwrap();
    damage(&disk);
    reopen(&disk, config, unclean_options(recovery_point)).0
}

#[test]
fn an_epoch_whose_only_batch_is_the_last_is_rebuilt_before_the_gap() {
    let log = without_checkpoint(mirrored(1_000), &[(0, 0), (13, 1)], 0, |_| {});
    assert_eq!(epoch_starts(&log), [0, 1]);
}

#[test]
fn a_rebuilt_epoch_does_not_take_the_offsets_of_a_damaged_batch() {
    let size = values(1).bytes.len() as u32;
    let raise_second_base_offset = |disk: &SimDisk| {
        let file = disk
            .open(&dir().join("00000000000000000000.log"), OpenMode::Write)
            .unwrap();
        file.write_at(&9_i64.to_be_bytes(), values(1).bytes.len() as u64)
            .unwrap();
    };
    let log = without_checkpoint(
        mirrored(2 * size),
        &[(0, 0), (1, 0), (2, 1)],
        3,
        raise_second_base_offset,
    );
    assert_eq!(epoch_starts(&log), [0, 2]);
}
