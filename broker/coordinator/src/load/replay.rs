//! Replays a coordinator's log into a shard, and contains the damage of records that cannot be decoded.
//!
//! If the key of such a record names its owner, which is a group or a transactional ID, the log is read again without any
//! record of that owner. A part of its state would be worse than none: a stale transaction state could abort what was
//! committed. A batch with a wrong checksum may be about anybody, so it fails the whole load.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use broker_metrics::damaged_records::DamagedRecord;
use broker_partitions::convert;
use bytes::Bytes;
use coordinator_core::{CoordinatorType, Record, Settings, Shard};
use coordinator_shard::BatchLimit;
use futures::StreamExt as _;
use ids::{Offset, ProducerId};
use local_log::{FullScan, LogFault, ReadView};
use tracing::{debug, warn};
use transactions_core::TxnResult;
use wire::batch::{Batch, BatchError, Batches, EndTxnMarker};

use crate::event::RemoteRuns;

/// The maximum decompressed size of a batch. Only coordinators write to these logs.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// An error while loading a coordinator partition.
#[derive(Debug)]
pub enum LoadError {
    Disk(LogFault),
    /// The remote part of a diskless log cannot be read now.
    Remote(String),
    /// The disk has damaged a batch, so the log is being repaired.
    Corrupt(DamagedRecord),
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

/// Is called with `None` before each pass over the log, and then with each record that the shard gets.
pub type ReplayWatch = Arc<dyn Fn(Option<&Record>) + Send + Sync>;

/// Reads a log, on blocking threads. `scan_remote` returns the batches that only the object store has.
pub async fn read(
    log: &ReadView,
    options: &LoadOptions,
    scan_remote: impl Fn(Range<Offset>) -> RemoteRuns,
    watch: &ReplayWatch,
) -> Result<LoadedLog, LoadError> {
    let mut excluded = BTreeSet::new();
    loop {
        let view = log.clone();
        let read_bytes = options.read_bytes;
        let scan = task::run_blocking(move || view.scan_all(read_bytes))
            .await
            .map_err(LoadError::Disk)?;
        watch(None);
        let mut replay = Replay {
            options: options.clone(),
            excluded: excluded.clone(),
            watch: Arc::clone(watch),
            start: scan.bounds.log_start,
            shard: Shard::new(options.kind, options.settings.clone()),
            damaged: BTreeMap::new(),
        };
        replay
            .shard
            .set_batch_limit(BatchLimit::for_log(log.batch_bytes_max()));
        let end = coordinator_core::load_end_offset(convert::log_offsets(scan.bounds));
        let local_start = scan.local_start;
        let mut runs = scan_remote(replay.start..local_start);
        while let Some(run) = runs.next().await {
            let run = run.map_err(LoadError::Remote)?;
            replay = task::run_blocking(move || replay.remote_run(run, local_start).map(|()| replay)).await?;
        }
        let Replay { shard, damaged, .. } =
            task::run_blocking(move || replay.local_log(scan, end).map(|()| replay)).await?;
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
struct Replay {
    options: LoadOptions,
    watch: ReplayWatch,
    /// The owners whose records are left out.
    excluded: BTreeSet<String>,
    start: Offset,
    shard: Shard,
    /// The undecodable records that no later one has replaced, by [`Replay::identity`].
    damaged: BTreeMap<Bytes, DamagedRecord>,
}

impl Replay {
    fn remote_run(&mut self, run: Bytes, end: Offset) -> Result<(), LoadError> {
        for batch in Batches::new(run) {
            let batch = batch.map_err(|error| LoadError::Remote(error.to_string()))?;
            // Remote reads do not verify checksums, and a corrupt record must not become a committed offset.
            match batch.check() {
                _ if end.0 <= batch.header.base_offset => {}
                Ok(()) => self.batch(&batch)?,
                Err(error) => self.fail_unless_skipped(
                    Offset(batch.header.base_offset),
                    error.to_string(),
                    LoadError::Damaged,
                )?,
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
                    self.fail_unless_skipped(next, fault.to_string(), LoadError::Corrupt)?;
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
        self.fail_unless_skipped(Offset(batch.header.base_offset), reason, LoadError::Damaged)
    }

    fn fail_unless_skipped(
        &self,
        offset: Offset,
        reason: String,
        kind: fn(DamagedRecord) -> LoadError,
    ) -> Result<(), LoadError> {
        if self.skips(offset, &reason) {
            return Ok(());
        }
        Err(kind(DamagedRecord {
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
        let record = match coordinator_core::encoding::decode(self.options.kind, key, value) {
            Ok(Some(record)) => record,
            Ok(None) => {
                debug!(at = offset.0, "skipping a record of an unknown type");
                return Ok(());
            }
            Err(error) => return self.undecodable(offset, key, error.to_string()),
        };
        // A transaction may be aborted, and an update has only a part of the state.
        let replaces_earlier =
            producer.is_none() && !matches!(record, Record::Share(share_groups_core::Record::Update(..)));
        if replaces_earlier && !self.damaged.is_empty() {
            self.damaged.remove(&self.identity(key));
        }
        let is_excluded = !self.excluded.is_empty()
            && coordinator_core::encoding::owner_of(key).is_some_and(|owner| self.excluded.contains(&owner));
        if !is_excluded {
            (self.watch)(Some(&record));
            self.shard.replay(record, producer);
        }
        Ok(())
    }

    fn undecodable(&mut self, offset: Offset, key: &Bytes, reason: String) -> Result<(), String> {
        if self.skips(offset, &reason) {
            self.damaged.remove(&self.identity(key));
            return Ok(());
        }
        let Some(owner) = coordinator_core::encoding::owner_of(key) else {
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
