//! The log of a coordinator partition: builds batches from writes, and replays them on load.
//!
//! This module must not append, or decide.

use std::sync::Arc;

use broker_core::coordinator::{self, CoordinatorType, Record, Settings, Shard, WriteEntry};
use broker_core::group::OffsetValue;
use broker_core::offsets::{LogEnd, LogOffsets, LogStart};
use broker_core::shard::{BatchLimit, WriteId};
use broker_core::transaction::{TransactionVersion, TxnMarker, TxnResult};
use bytes::Bytes;
use ids::{PartitionId, PartitionIndex, ProducerId};
use metadata::image::Image;
use partition_log::{EpochPolicy, FullScan, LogFault, TxnAppend, VerificationGuard};
use wire::batch::{Batch, BatchBuilder, ProducerState};
use wire::codec::Codec;

use super::coordinator_state::{LoadedShard, WriteBatch};
use super::partition::LocalPartition;
use super::stored_members::StoredMembers;
use super::tiering::RemoteScan;
use crate::observation::OffsetKey;

/// Far above the size of any decompressed batch in the simulation.
const BODY_BYTES_MAX: usize = 1 << 20;
/// `offsets.load.buffer.size`
const READ_BYTES: u32 = 4096;

pub(super) fn epoch_policy(version: TransactionVersion) -> EpochPolicy {
    match version {
        TransactionVersion::Zero | TransactionVersion::One => EpochPolicy::Kept,
        TransactionVersion::Two => EpochPolicy::Bumped,
    }
}

pub(super) fn marker_batch(marker: TxnMarker, wall_ms: i64) -> (Batch, TxnAppend) {
    let written = wire::batch::EndTxnMarker {
        producer_id: marker.producer.id.0,
        producer_epoch: marker.producer.epoch,
        committed: marker.txn_result == TxnResult::Commit,
        coordinator_epoch: marker.coordinator_epoch.0,
    };
    (
        written.to_batch(wall_ms),
        TxnAppend::Marker(epoch_policy(marker.version)),
    )
}

/// Builds batches from writes. Consecutive plain writes share a batch up to the limit, and each write reaches the log
/// whole or not at all.
pub(super) fn batches(
    outgoing: &[(WriteId, WriteEntry)],
    limit: BatchLimit,
    wall_ms: i64,
) -> Vec<WriteBatch> {
    let mut batches = Vec::new();
    let mut rest = outgoing;
    while !rest.is_empty() {
        let (run, later) = rest.split_at(count_joinable(rest, limit).max(1));
        batches.push(build_batch(run, wall_ms));
        rest = later;
    }
    batches
}

/// Returns how many of the first writes fit into one batch.
fn count_joinable(outgoing: &[(WriteId, WriteEntry)], limit: BatchLimit) -> usize {
    let mut sizes = Vec::new();
    for (count, (_, entry)) in outgoing.iter().enumerate() {
        let WriteEntry::Records(records) = entry else {
            return count;
        };
        for record in records {
            let (key, value) = coordinator_records::encode(record).expect("names here are short");
            sizes.push(key.len() + value.map_or(0, |value| value.len()));
        }
        if !limit.has_room(0, sizes.iter().copied()) {
            return count;
        }
    }
    outgoing.len()
}

fn build_batch(run: &[(WriteId, WriteEntry)], wall_ms: i64) -> WriteBatch {
    let writes = run.iter().map(|(write, _)| *write).collect();
    let (mut builder, mut transaction, mut offsets) = (BatchBuilder::new(Codec::None), None, Vec::new());
    let mut other_records = Vec::new();
    for (_, entry) in run {
        let records = match entry {
            WriteEntry::Records(records) => records,
            WriteEntry::TxnOffsets(txn_commit, records) => {
                builder = builder.transactional().producer(ProducerState {
                    id: txn_commit.producer.id.0,
                    epoch: txn_commit.producer.epoch,
                    base_sequence: 0,
                });
                transaction = txn_commit
                    .guard
                    .map(|guard| TxnAppend::Records(VerificationGuard(guard.0)));
                records
            }
            WriteEntry::Marker(marker) => {
                let (batch, part) = marker_batch(*marker, wall_ms);
                let transaction = Some(part);
                return WriteBatch {
                    batch,
                    transaction,
                    writes,
                    offsets,
                    other_records,
                };
            }
        };
        for record in records {
            let (key, value) = coordinator_records::encode(record).expect("names here are short");
            let index = i64::try_from(builder.count()).expect("few");
            builder.append(wall_ms, Some(&key), value.as_deref(), &[]);
            match committed_offset(record) {
                Some((offset_key, commit)) => offsets.push((index, offset_key, commit)),
                None => other_records.push(record.clone()),
            }
        }
    }
    let batch = Batch::parse(&builder.build()).expect("it was built here");
    WriteBatch {
        batch,
        transaction,
        writes,
        offsets,
        other_records,
    }
}

/// Returns the key and the value of the offset commit in a record, if it holds one.
fn committed_offset(record: &Record) -> Option<(OffsetKey, OffsetValue)> {
    let Record::Group(broker_core::group::Record::Offset {
        group,
        partition,
        value: Some(value),
        ..
    }) = record
    else {
        return None;
    };
    let partition = PartitionId {
        topic: value.topic?,
        index: PartitionIndex(*partition),
    };
    let group = group.as_str().to_owned();
    Some((OffsetKey { group, partition }, value.clone()))
}

/// The reason that a log could not be read to its end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LoadError {
    /// A read failed.
    Disk,
    /// The log differs from what was written.
    Corrupt,
}

impl From<LogFault> for LoadError {
    fn from(fault: LogFault) -> Self {
        match fault {
            LogFault::Corrupt { .. } => Self::Corrupt,
            _ => Self::Disk,
        }
    }
}

/// Starts to read both parts of a log. Only a diskless log has a remote part.
pub(super) fn start_scan(
    local: &LocalPartition,
    image: &Arc<Image>,
) -> Result<(RemoteScan, FullScan), LoadError> {
    let scan = local.log.view().scan_all(READ_BYTES)?;
    let remote = RemoteScan {
        image: Arc::clone(image),
        offsets: scan.bounds.log_start..scan.local_start,
        batches: Vec::new(),
    };
    Ok((remote, scan))
}

/// Replays a coordinator partition up to the offset that must be committed before it serves.
pub(super) fn load(
    local: &LocalPartition,
    kind: CoordinatorType,
    settings: Settings,
    (remote, scan): (RemoteScan, FullScan),
) -> Result<LoadedShard, LoadError> {
    let bounds = scan.bounds;
    let end = coordinator::load_end_offset(LogOffsets {
        start: LogStart(bounds.log_start),
        end: LogEnd(bounds.log_end),
        high_watermark: local.high_watermark(),
    });
    let mut loaded = LoadedShard {
        shard: Shard::new(kind, settings),
        stored_members: StoredMembers::default(),
        end,
    };
    for batch in remote.batches.into_iter().map(Ok).chain(scan) {
        let batch = batch?;
        if end.0 <= batch.header.base_offset {
            break;
        }
        replay(&batch, kind, &mut loaded).ok_or(LoadError::Corrupt)?;
    }
    Ok(loaded)
}

/// Replays one batch. Returns `None` if it is corrupt.
fn replay(batch: &Batch, kind: CoordinatorType, loaded: &mut LoadedShard) -> Option<()> {
    let shard = &mut loaded.shard;
    batch.check().ok()?;
    let (attributes, producer) = (batch.header.attributes, ProducerId(batch.header.producer_id));
    if let Some(marker) = wire::batch::EndTxnMarker::from_batch(batch) {
        shard.replay_marker(producer, TxnResult::from_committed(marker.committed));
    }
    if batch.header.record_count == 0 || attributes.is_control() {
        return Some(());
    }
    let body = batch.body(BODY_BYTES_MAX).ok()?;
    for record in batch.records(&body) {
        let record = record.ok()?;
        let (key, value) = (
            Bytes::copy_from_slice(record.key?),
            record.value.map(Bytes::copy_from_slice),
        );
        let record = coordinator_records::decode(kind, &key, value).ok()??;
        loaded.stored_members.replay(&record);
        shard.replay(record, attributes.is_transactional().then_some(producer));
    }
    Some(())
}
