//! Replays a coordinator's log into a shard, and contains the damage of records that cannot be decoded.
//!
//! If the key of such a record names its owner, which is a group or a transactional ID, the log is read again without any
//! record of that owner. A part of its state would be worse than none: a stale transaction state could abort what was
//! committed. A batch with a wrong checksum may be about anybody, so it fails the whole load.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::panic::{AssertUnwindSafe, catch_unwind};

use broker_core::coordinator::{self, CoordinatorType, Record, Settings, Shard};
use broker_core::shard::BatchLimit;
use broker_core::share;
use broker_core::transaction::TxnResult;
use broker_storage::convert;
use bytes::Bytes;
use ids::{Offset, ProducerId};
use partition_log::{FullScan, LogFault, ReadView};
use tracing::{debug, warn};
use wire::batch::{Batch, BatchError, Batches, EndTxnMarker};

use crate::coordinator::event::RemoteRuns;
use crate::damaged_records::DamagedRecord;

/// The maximum decompressed size of a batch. Only coordinators write to these logs.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// An error while loading a coordinator partition.
#[derive(Debug)]
pub enum LoadError {
    Disk(LogFault),
    /// The remote part of a diskless log cannot be read now.
    Remote(String),
    /// A retry would not help.
    Damaged(DamagedRecord),
}

/// The options for loading a coordinator partition.
#[derive(Clone)]
pub struct LoadOptions {
    pub kind: CoordinatorType,
    pub settings: Settings,
    /// The number of bytes to read at a time.
    pub read_bytes: u32,
    /// The offsets at which damage is skipped.
    pub skipped: Vec<RangeInclusive<Offset>>,
}

/// The state of a log up to `end`, without the owners of the `damaged` records.
pub struct LoadedLog {
    pub shard: Shard,
    pub end: Offset,
    pub damaged: Vec<DamagedRecord>,
}

/// Reads a log. `scan_remote` returns the batches that only the object store has.
pub fn read(
    log: &ReadView,
    options: &LoadOptions,
    scan_remote: impl Fn(Range<Offset>) -> RemoteRuns,
) -> Result<LoadedLog, LoadError> {
    let mut excluded = BTreeSet::new();
    loop {
        let scan = log.scan_all(options.read_bytes).map_err(LoadError::Disk)?;
        let mut replay = Replay {
            options,
            excluded: &excluded,
            start: scan.bounds.log_start,
            shard: Shard::new(options.kind, options.settings.clone()),
            damaged: BTreeMap::new(),
        };
        replay
            .shard
            .set_batch_limit(BatchLimit::for_log(log.batch_bytes_max()));
        let end = coordinator::load_end_offset(convert::log_offsets(scan.bounds));
        replay.remote_log(scan_remote(replay.start..scan.local_start), scan.local_start)?;
        replay.local_log(scan, end)?;
        let Replay { shard, damaged, .. } = replay;
        let mut damaged: Vec<_> = damaged.into_values().collect();
        damaged.sort_by_key(|record| record.offset);
        let owners: BTreeSet<_> = damaged.iter().filter_map(|record| record.owner.clone()).collect();
        if owners == excluded {
            return Ok(LoadedLog { shard, end, damaged });
        }
        excluded = owners;
    }
}

/// One pass over a log.
struct Replay<'a> {
    options: &'a LoadOptions,
    /// The owners whose records are left out.
    excluded: &'a BTreeSet<String>,
    start: Offset,
    shard: Shard,
    /// The undecodable records that no later one has replaced, by [`Replay::identity`].
    damaged: BTreeMap<Bytes, DamagedRecord>,
}

impl Replay<'_> {
    fn remote_log(&mut self, runs: RemoteRuns, end: Offset) -> Result<(), LoadError> {
        for run in runs {
            for batch in Batches::new(run.map_err(LoadError::Remote)?) {
                let batch = batch.map_err(|error| LoadError::Remote(error.to_string()))?;
                // Remote reads do not verify checksums, and a corrupt record must not become a committed offset.
                match batch.check() {
                    _ if end.0 <= batch.header.base_offset => {}
                    Ok(()) => self.batch(&batch)?,
                    Err(error) => {
                        self.fail_unless_skipped(Offset(batch.header.base_offset), error.to_string())?
                    }
                }
            }
        }
        Ok(())
    }

    fn local_log(&mut self, mut scan: FullScan, end: Offset) -> Result<(), LoadError> {
        let mut next = scan.local_start;
        while let Some(read) = scan.next() {
            match read {
                Ok(batch) if end.0 <= batch.header.base_offset => break,
                Ok(batch) => {
                    self.batch(&batch)?;
                    next = Offset(batch.header.last_offset().saturating_add(1));
                }
                Err(fault @ LogFault::Corrupt { .. }) => {
                    self.fail_unless_skipped(next, fault.to_string())?;
                    scan.skip_damage().map_err(LoadError::Disk)?;
                }
                Err(fault) => return Err(LoadError::Disk(fault)),
            }
        }
        Ok(())
    }

    fn batch(&mut self, batch: &Batch) -> Result<(), LoadError> {
        // A panic would otherwise abort every broker that becomes the leader.
        let reason = match catch_unwind(AssertUnwindSafe(|| self.records(batch))) {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(reason)) => reason,
            Err(_) => "replaying the batch panicked".to_owned(),
        };
        self.fail_unless_skipped(Offset(batch.header.base_offset), reason)
    }

    fn fail_unless_skipped(&self, offset: Offset, reason: String) -> Result<(), LoadError> {
        if self.skips(offset, &reason) {
            return Ok(());
        }
        Err(LoadError::Damaged(DamagedRecord {
            offset,
            owner: None,
            reason,
        }))
    }

    fn skips(&self, offset: Offset, reason: &str) -> bool {
        let is_skipped = self
            .options
            .skipped
            .iter()
            .any(|offsets| offsets.contains(&offset));
        if is_skipped {
            warn!(
                topic = self.options.kind.topic(),
                offset = offset.0,
                why = reason,
                "skipping damage that coordinator.load.skip.offsets lists"
            );
        }
        is_skipped
    }

    fn records(&mut self, batch: &Batch) -> Result<(), String> {
        let describe = |error: BatchError| error.to_string();
        let attributes = batch.header.attributes;
        let producer = ProducerId(batch.header.producer_id);
        if let Some(marker) = EndTxnMarker::from_batch(batch) {
            self.shard
                .replay_marker(producer, TxnResult::from_committed(marker.committed));
        }
        // Compaction may leave an empty batch whose header still names a codec.
        if batch.header.record_count == 0 || attributes.is_control() {
            return Ok(());
        }
        let producer = attributes.is_transactional().then_some(producer);
        let mut records = batch.stream(BATCH_BYTES_MAX).map_err(describe)?;
        while let Some(record) = records.next_record() {
            let record = record.map_err(describe)?;
            let offset = Offset(batch.header.base_offset + i64::from(record.offset_delta));
            if let Some(key) = record.key
                && self.start <= offset
            {
                let value = record.value.map(Bytes::copy_from_slice);
                self.record(offset, &Bytes::copy_from_slice(key), value, producer)?;
            }
        }
        Ok(())
    }

    fn record(
        &mut self,
        offset: Offset,
        key: &Bytes,
        value: Option<Bytes>,
        producer: Option<ProducerId>,
    ) -> Result<(), String> {
        let record = match coordinator_records::decode(self.options.kind, key, value) {
            Ok(Some(record)) => record,
            Ok(None) => {
                debug!(at = offset.0, "skipping a record of an unknown type");
                return Ok(());
            }
            Err(error) => return self.undecodable(offset, key, error.to_string()),
        };
        // A transaction may be aborted, and an update has only a part of the state.
        let replaces_earlier =
            producer.is_none() && !matches!(record, Record::Share(share::Record::Update(..)));
        if replaces_earlier && !self.damaged.is_empty() {
            self.damaged.remove(&self.identity(key));
        }
        let is_excluded = !self.excluded.is_empty()
            && coordinator_records::owner_of(key).is_some_and(|owner| self.excluded.contains(&owner));
        if !is_excluded {
            self.shard.replay(record, producer);
        }
        Ok(())
    }

    fn undecodable(&mut self, offset: Offset, key: &Bytes, reason: String) -> Result<(), String> {
        if self.skips(offset, &reason) {
            self.damaged.remove(&self.identity(key));
            return Ok(());
        }
        let Some(owner) = coordinator_records::owner_of(key) else {
            return Err(reason);
        };
        let record = DamagedRecord {
            offset,
            owner: Some(owner),
            reason,
        };
        self.damaged.insert(self.identity(key), record);
        Ok(())
    }

    /// Returns the part of a key that all records about the same state share.
    fn identity(&self, key: &Bytes) -> Bytes {
        match self.options.kind {
            // Snapshots and updates differ only in the kind with which the key starts.
            CoordinatorType::Share => key.slice(2..),
            CoordinatorType::Groups | CoordinatorType::Transactions => key.clone(),
        }
    }
}
