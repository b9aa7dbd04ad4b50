//! A local partition's lifecycle: opening, cleanly closing and deleting its log.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use arc_swap::ArcSwap;
use broker_core::fetch::WakeReason;
use broker_core::log_trust::Distrust;
use broker_core::replica::{Replica, ReplicaAssignment};
use ids::{DirectoryId, PartitionId};
use local_log::{Log, LogConfig, LogFault, OpenReport, SyncJob, SyncReceipt, TopicPartition};
use metadata::image::Image;
use metadata::internal_topics::INTERNAL_TOPICS;
use tracing::{info, warn};

use super::LocalPartition;
use super::awaited_sync::awaited_epoch;
use super::tiering::defer_leadership;
use super::unsynced::AwaitedSync;
use crate::convert;
use crate::delayed_fetch::DelayedFetches;
use crate::deleted_logs::RemovedLog;
use crate::dirs::{CheckpointOffsets, DirIndex};
use crate::event::LaneHandle;
use crate::observer::Change;
use crate::outbox::PendingDeletion;
use crate::partition_handle::{PartitionHandle, ReplicaSnapshot};
use crate::shared::{LaneContext, LogConfigs};

/// The reason that a log could not be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenFailure {
    /// A resource, such as disk space, ran out.
    Retriable,
    /// Retrying does not help.
    Permanent,
}

impl LocalPartition {
    /// Opens or creates the log and assumes the assigned role.
    ///
    /// # Errors
    /// The partition stays offline until the resource is available, or permanently if the disk failed, which the
    /// heartbeat reports to the controller.
    pub fn open(
        shared: &LaneContext,
        lane: &LaneHandle,
        mut assignment: ReplicaAssignment,
        configs: &mut LogConfigs<'_>,
    ) -> Result<LocalPartition, OpenFailure> {
        let id = assignment.partition;
        let topic = configs.image.topics.get(&id.topic);
        let topic = topic.ok_or(OpenFailure::Permanent)?.name.clone();
        let name = TopicPartition {
            topic,
            partition: id.index.0,
        };
        let assigned = assigned_directory(&assignment);
        let opened = open_log(shared, &name, &assignment, configs.get(shared, id));
        if opened.is_err() && shared.dirs.is_name_reused(&name, id.topic) {
            // The topic's deletion is already in this lane's queue.
            return Err(OpenFailure::Permanent);
        }
        let (log, dir, report) =
            opened.map_err(|fault| report_open_failure(shared, id, (&name, assigned), &fault))?;
        let now = shared.now();
        let offsets = convert::log_offsets(log.bounds());
        let awaited_epoch = awaited_epoch(&assignment);
        let deferred_leadership = defer_leadership(&mut assignment, &log, configs.image);
        let (replica, effects) = Replica::open(assignment, offsets, shared.lag_max, now);
        let handle = new_handle(shared, lane, name, &replica, (&log, dir));
        let checkpointed_point = shared
            .dirs
            .checkpointed_recovery_point(&handle.name, dir)
            .max(log.first_dirty_offset());
        let mut local = LocalPartition {
            replica,
            log,
            dir,
            checkpointed_point,
            handle,
            unsynced: Default::default(),
            waiters: Default::default(),
            reused_sequences: Default::default(),
            last_used: now,
            files_are_open: true,
            synced_at: now,
            needs_sync: false,
            not_synced_since: None,
            retry_sync_at: None,
            idle_synced_to: ids::Offset::ZERO,
            first_unstable_offset: None,
            end_at_startup: Some(offsets.end.0),
            short_log: None,
            awaited_sync: AwaitedSync::None,
            deferred_leadership,
        };
        local.register(shared);
        local.publish_high_watermark(offsets.high_watermark);
        local.observe(shared, Change::Opened(&report));
        local.apply_effects(shared, effects);
        local.resolve_missing_records(shared);
        local.sync_if_it_defines_partition_count(shared, configs.image);
        // Release the files: thousands of logs may be opened together, and few are written soon.
        local.checkpoint_recovery(shared, &report);
        local.release_files(shared, Log::release_after_open);
        local.set_awaited_sync(shared, awaited_epoch);
        Ok(local)
    }

    /// Makes the partition visible, once its report for an election has what the checkpoints know.
    fn register(&mut self, shared: &LaneContext) {
        self.watch_for_damage();
        self.notice_short_log(shared);
        self.notice_gaps(shared);
        if shared.partitions.insert(Arc::clone(&self.handle)) {
            info!(partition = %self.handle.name, "the log is now open; this broker serves the partition again");
        }
    }

    fn sync_if_it_defines_partition_count(&mut self, shared: &LaneContext, image: &Image) {
        if defines_partition_count(image, self.handle.id)
            && let Err(fault) = self
                .ensure_directory(shared)
                .and_then(|()| self.log.sync_identity())
        {
            self.handle_fault(shared, "cannot sync a new log", &fault);
        }
    }

    /// Creates the directory of an empty log that has none. Call it before the log writes anything.
    pub(super) fn ensure_directory(&mut self, shared: &LaneContext) -> Result<(), LogFault> {
        if self.log.has_directory() {
            return Ok(());
        }
        let handle = &self.handle;
        shared
            .dirs
            .create_log_directory(&mut self.log, &handle.name, handle.id.topic, self.dir)
    }

    /// Stops a replica that was reassigned away or whose topic was deleted, and returns the log to delete.
    pub fn remove(mut self, shared: &LaneContext, image: &Image) -> RemovedLog {
        shared.partitions.remove(self.handle.id);
        let last_epoch = self.before_truncation(shared).last_epoch;
        let is_kept = image.partition(self.handle.id).is_some_and(|current| {
            self.replica
                .assignment()
                .may_hold_lost_records(current, last_epoch)
        });
        let offline = Replica::offline(self.replica.assignment().clone(), shared.lag_max);
        let ended = std::mem::replace(&mut self.replica, offline);
        let effects = ended.remove(image.partition(self.handle.id).map(AsRef::as_ref));
        self.apply_effects(shared, effects);
        self.fail_unsynced(shared);
        self.log.release_journal();
        self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
        RemovedLog {
            name: self.handle.name.clone(),
            dir: self.dir,
            delay: self.log.config().file_delete_delay,
            is_diskless: self.log.config().is_diskless(),
            is_kept,
        }
    }

    /// Flushes the log and returns any remaining sync job, which runs concurrently with those of other logs. Call
    /// [`LocalPartition::on_closed`] afterwards.
    ///
    /// # Errors
    /// Disk errors. The log is then recovered at the next start.
    pub fn close(&mut self, shared: &LaneContext) -> Result<Option<SyncJob>, LogFault> {
        shared.partitions.remove(self.handle.id);
        if shared.dirs.is_offline(self.dir) {
            return Ok(None);
        }
        if self.log.needs_rewrite() {
            self.log.rewrite_unsynced()?;
        }
        self.log.close()
    }

    /// Retries a close that ran out of a resource, now that no other log has open files.
    ///
    /// # Errors
    /// See [`LocalPartition::close`].
    pub fn retry_close(&mut self, shared: &LaneContext) -> Result<Option<SyncReceipt>, LogFault> {
        let job = self.close(shared)?;
        job.map(|job| job.run()).transpose()
    }

    /// Finishes a successful or failed close and returns the offsets to checkpoint.
    pub fn on_closed(
        mut self,
        shared: &LaneContext,
        closed: Result<Option<SyncReceipt>, LogFault>,
    ) -> Option<CheckpointOffsets> {
        let closed = closed.and_then(|synced| {
            if let Some(synced) = synced {
                self.log.finish_sync(synced);
            }
            self.log.finish_close()
        });
        if let Err(fault) = closed {
            self.report_fault(shared, "cannot close a log", &fault);
            shared.dirs.mark_unclean(self.dir);
        }
        // Also after a failed close: the recovery point records how much of the log is durable.
        self.checkpoint_offsets(shared)
    }
}

/// Opens a log. Replaces it if it is too damaged to open, or the metadata has the record with which an operator discarded it.
fn open_log(
    shared: &LaneContext,
    name: &TopicPartition,
    assignment: &ReplicaAssignment,
    config: LogConfig,
) -> Result<(Log, DirIndex, OpenReport), LogFault> {
    let topic = assignment.partition.topic;
    let assigned = assigned_directory(assignment);
    let open = |config| shared.dirs.open_log(name, topic, assigned, config, shared.wall());
    let (log, dir, report) = match open(config.clone()) {
        Err(fault) if fault.is_damage() && assignment.is_replaceable() => {
            shared.dirs.set_aside_damaged(name, topic, &fault)?;
            open(config)?
        }
        opened => opened?,
    };
    if !assignment.discards_log(log.latest_epoch()) {
        return Ok((log, dir, report));
    }
    let config = log.config().clone();
    drop(log);
    if let Some((dir, path)) = shared.dirs.delete(name, topic)? {
        shared.dirs.sync(dir)?;
        shared
            .outbox
            .remove_later(config.file_delete_delay, PendingDeletion::Partition(dir, path));
        info!(partition = %name, "log deleted, because its mirror copies it again");
    }
    open(config)
}

fn new_handle(
    shared: &LaneContext,
    lane: &LaneHandle,
    name: TopicPartition,
    replica: &Replica,
    (log, dir): (&Log, DirIndex),
) -> Arc<PartitionHandle> {
    let id = replica.partition();
    Arc::new(PartitionHandle {
        id,
        traffic: shared.metrics.traffic.for_topic(id.topic, &name.topic),
        name,
        lane: lane.clone(),
        log: log.view(),
        dir: dir.0.into(),
        snapshot: ArcSwap::from_pointee(ReplicaSnapshot::new(replica, None)),
        delayed_fetches: DelayedFetches::default(),
        followers: Default::default(),
        lag: AtomicU64::new(0),
        copy_failure: Default::default(),
        missing_end: Default::default(),
        unknown_producers: Default::default(),
        producers: 0.into(),
        lso_blocked_since_ms: i64::MAX.into(),
        produced_bytes: 0.into(),
        consumed_bytes: 0.into(),
        produced_records: 0.into(),
        remote: Default::default(),
        stalled: Default::default(),
    })
}

/// Reports a log that cannot be opened. The operator gets the cause and the fix once; clients get a storage error.
fn report_open_failure(
    shared: &LaneContext,
    id: PartitionId,
    (name, assigned): (&TopicPartition, DirectoryId),
    fault: &LogFault,
) -> OpenFailure {
    let dir = shared.dirs.dir_for(name, assigned);
    shared.dirs.report_fault(dir, "cannot open a log", name, fault);
    if matches!(fault, LogFault::Corrupt { .. }) {
        shared.dirs.distrust(name, Distrust::Incomplete);
    }
    let is_new = shared.partitions.mark_offline(id);
    let next = match fault {
        LogFault::DiskFull { .. } => {
            Some("free up space on that disk; the broker then opens the log automatically")
        }
        LogFault::Exhausted { .. } => Some(
            "the broker opens the log automatically when enough file descriptors and memory are available",
        ),
        LogFault::Corrupt { .. } => Some(
            "start the partition's other brokers; once one of them leads, this broker keeps its log as a stray and \
             copies a new one",
        ),
        // This is reported for the whole directory.
        LogFault::Io { .. } => None,
    };
    if let Some(next) = next
        && is_new
    {
        warn!(partition = %name, why = %fault, next, "cannot open a log: this broker does not serve its partition");
    }
    match fault {
        LogFault::DiskFull { .. } | LogFault::Exhausted { .. } => OpenFailure::Retriable,
        LogFault::Io { .. } | LogFault::Corrupt { .. } => OpenFailure::Permanent,
    }
}

/// Returns the directory that the image assigns to this replica.
pub(super) fn assigned_directory(assignment: &ReplicaAssignment) -> DirectoryId {
    let directory = assignment.state.directory_on(assignment.me);
    directory.unwrap_or(DirectoryId::UNASSIGNED)
}

/// Returns true for the last partition of an internal topic. Its log must be durable even while it is empty: after a
/// loss of the metadata, only the logs show the partition count, which decides where each ID is stored.
fn defines_partition_count(image: &Image, partition: PartitionId) -> bool {
    image.topics.get(&partition.topic).is_some_and(|topic| {
        INTERNAL_TOPICS.contains(&topic.name.as_str())
            && topic
                .partitions
                .get_max()
                .is_some_and(|(last, _)| *last == partition.index)
    })
}
