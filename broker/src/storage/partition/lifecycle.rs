//! How a partition begins here and how it ends: its log is opened, closed in order, or deleted.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use arc_swap::ArcSwap;
use broker_core::replica::{Replica, ReplicaAssignment};
use ids::{DirectoryId, PartitionId};
use partition_log::{Log, LogFault, SyncJob, SyncReceipt, TopicPartition};
use tracing::{info, warn};

use super::super::delayed_fetch::DelayedFetches;
use super::super::dirs::CheckpointOffsets;
use super::super::event::LaneHandle;
use super::super::partition_handle::{PartitionHandle, ReplicaSnapshot};
use super::super::shared::{LaneContext, LogConfigs, PendingDeletion};
use super::super::waiter::Waiters;
use super::LocalPartition;
use crate::convert;

/// Why a log is not open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenFailure {
    /// Something had run out, such as room on the disk: to be tried again.
    Retriable,
    /// Nothing changes by trying again.
    Permanent,
}

impl LocalPartition {
    /// Opens the log, or creates it, and takes up the role.
    ///
    /// # Errors
    /// Why not. The partition then stays out of service: until there is room, or for good when the disk failed, which
    /// the heartbeat tells the controller.
    pub fn open(
        shared: &LaneContext,
        waiters: &mut Waiters,
        lane: &LaneHandle,
        assignment: ReplicaAssignment,
        configs: &mut LogConfigs<'_>,
    ) -> Result<LocalPartition, OpenFailure> {
        let id = assignment.partition;
        let topic = configs.image.topics.get(&id.topic);
        let topic = topic.ok_or(OpenFailure::Permanent)?.name.clone();
        let name = TopicPartition {
            topic,
            partition: id.index.0,
        };
        let (config, assigned) = (configs.get(shared, id), assigned_directory(&assignment));
        let opened = shared
            .dirs
            .open_log(&name, id.topic, assigned, config, shared.wall());
        let (log, dir, report) =
            opened.map_err(|fault| report_open_failure(shared, id, (&name, assigned), &fault))?;
        let now = shared.now();
        let offsets = convert::log_offsets(log.bounds());
        let (replica, effects) = Replica::open(assignment, offsets, shared.lag_max, now);
        let traffic = shared.metrics.traffic.for_topic(id.topic, &name.topic);
        let handle = Arc::new(PartitionHandle {
            id,
            name,
            lane: lane.clone(),
            log: log.view(),
            dir: dir.0.into(),
            snapshot: ArcSwap::from_pointee(ReplicaSnapshot::new(&replica, None)),
            delayed_fetches: DelayedFetches::default(),
            followers: Default::default(),
            traffic,
            lag: AtomicU64::new(0),
            producers: 0.into(),
            lso_blocked_since_ms: i64::MAX.into(),
        });
        if shared.partitions.insert(Arc::clone(&handle)) {
            info!(partition = %handle.name, "the log is now open; this broker serves the partition again");
        }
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
            unsynced_appends: VecDeque::new(),
            last_used: now,
            files_are_open: true,
            synced_at: now,
            needs_sync: false,
            not_synced_since: None,
            retry_sync_at: None,
            idle_synced_to: ids::Offset::ZERO,
            first_unstable_offset: None,
        };
        local.publish_high_watermark(offsets.high_watermark);
        local.apply_effects(shared, waiters, effects);
        // Thousands may be opened in one go, and few of them are written to at once.
        local.checkpoint_recovery(shared, waiters, &report);
        local.release_files(shared, Log::release_after_open);
        Ok(local)
    }

    /// The replica leaves this broker, or its topic is gone.
    pub fn delete(mut self, shared: &LaneContext, waiters: &mut Waiters) {
        shared.partitions.remove(self.handle.id);
        let offline = Replica::offline(self.replica.assignment().clone(), shared.lag_max);
        let ended = std::mem::replace(&mut self.replica, offline);
        let effects = ended.remove();
        self.apply_effects(shared, waiters, effects);
        let delay = self.log.config().file_delete_delay;
        drop(self.log);
        match shared.dirs.delete(&self.handle.name, self.handle.id.topic) {
            Ok(Some((dir, path))) => {
                info!(partition = %self.handle.name, "log deleted");
                shared.remove_later(delay, PendingDeletion::Partition(dir, path));
            }
            Ok(None) => {}
            Err(fault) => {
                shared
                    .dirs
                    .report_fault(self.dir, "cannot delete a log", &self.handle.name, &fault)
            }
        }
    }

    /// Writes down what the log still has in memory. What must then be made durable, if anything, is done beside that of
    /// other logs; [`LocalPartition::on_closed`] follows.
    ///
    /// # Errors
    /// Faults of the disk: the log is recovered at the next start.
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

    /// Closes it after all, if something had run out: beside it no other log has files open now.
    ///
    /// # Errors
    /// As [`LocalPartition::close`].
    pub fn retry_close(&mut self, shared: &LaneContext) -> Result<Option<SyncReceipt>, LogFault> {
        let job = self.close(shared)?;
        job.map(|job| job.run()).transpose()
    }

    /// The log is closed in order, or could not be. What is written into the checkpoints then.
    pub fn on_closed(
        mut self,
        shared: &LaneContext,
        closed: Result<Option<SyncReceipt>, LogFault>,
    ) -> Option<CheckpointOffsets> {
        match closed {
            Ok(Some(synced)) => self.log.finish_sync(synced),
            Ok(None) => {}
            Err(fault) => {
                self.report_fault(shared, "cannot close a log", &fault);
                shared.dirs.mark_unclean(self.dir);
            }
        }
        // Of a log that could not be closed, too: its recovery point says how much of it is safe.
        self.checkpoint_offsets(shared)
    }
}

/// A log cannot be opened. An operator is told so once, and why, and what to do; clients are told that it is the disk.
fn report_open_failure(
    shared: &LaneContext,
    id: PartitionId,
    (name, assigned): (&TopicPartition, DirectoryId),
    fault: &LogFault,
) -> OpenFailure {
    let dir = shared.dirs.dir_for(name, assigned);
    shared.dirs.report_fault(dir, "cannot open a log", name, fault);
    let is_new = shared.partitions.mark_offline(id);
    let next = match fault {
        LogFault::DiskFull { .. } => {
            Some("free up space on that disk; the broker then opens the log automatically")
        }
        LogFault::Exhausted { .. } => Some(
            "the broker opens the log automatically when enough file descriptors and memory are available",
        ),
        LogFault::Corrupt { .. } => Some(
            "if another replica is in the ISR, stop this broker, move the partition's directory away \
             and restart the broker; it then fetches the log from that replica",
        ),
        // That is told of the whole directory.
        LogFault::Io { .. } => None,
    };
    if let Some(next) = next.filter(|_| is_new) {
        warn!(partition = %name, why = %fault, next, "cannot open a log: this broker does not serve its partition");
    }
    match fault {
        LogFault::DiskFull { .. } | LogFault::Exhausted { .. } => OpenFailure::Retriable,
        LogFault::Io { .. } | LogFault::Corrupt { .. } => OpenFailure::Permanent,
    }
}

/// The directory that the image assigns to this replica.
pub(super) fn assigned_directory(assignment: &ReplicaAssignment) -> DirectoryId {
    let directory = assignment.state.directory_on(assignment.me);
    directory.unwrap_or(DirectoryId::UNASSIGNED)
}
