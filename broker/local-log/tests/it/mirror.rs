//! Appends of another cluster's batches at their own offsets.

use bytes::Bytes;
use host::WallMs;
use ids::{LeaderEpoch, Offset, ProducerId};
use local_log::{AppendError, AppendRefusal, Log, LogConfig};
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
