//! The broker's partitions: executes the effects of [`broker_core::replica`].

use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::WakeReason;
use broker_core::log_ownership::{self, ExistingLog};
use broker_core::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use broker_core::replica::{Effect, IsrProposal, Replica, ReplicaAssignment, Role};
use broker_core::replica_changes;
use ids::{BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use partition_log::{Log, LogConfig, LogDir, LogFault, SyncAction, SyncJob, TopicPartition};
use remote_log::TopicPolicy;

use super::dirs::DirIndex;
use super::partition::{LocalPartition, NewlyCommitted, PartitionTiering};
use super::{Broker, Config, Task};
use crate::coverage::Mark;
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::setup;
use crate::store::TieringEvent;

/// Backoff before retrying a log that failed to open on a full disk.
const OPEN_RETRY_BACKOFF: Duration = Duration::from_secs(1);

impl Broker {
    /// Applies a partition's assignment from the image.
    pub(super) fn apply_assignment(
        &mut self,
        at: SimTime,
        assignment: ReplicaAssignment,
        image: &Arc<Image>,
        out: &mut Vec<Output>,
    ) {
        let (partition, now) = (assignment.partition, self.now(at));
        self.unopened.remove(&partition);
        let Some(local) = self.partitions.get_mut(&partition) else {
            return self.open(at, assignment, image, out);
        };
        if let Role::Leader(_) = local.replica.role()
            && !assignment.is_local_leader()
        {
            local.resigned_epoch = Some(local.replica.assignment().state.leader_epoch);
        }
        self.configure(at, partition, image, out);
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        let assignment = match local.replica.role() {
            Role::Leader(_) if local.replica.view().leader_epoch == assignment.state.leader_epoch => {
                assignment
            }
            _ => local.tiering.admit(assignment, image, &local.log),
        };
        let effects = local.replica.apply_assignment(assignment, now);
        if !matches!(local.replica.role(), Role::Leader(_)) {
            self.alter_partition.cancel(partition);
        }
        self.apply_effects(at, partition, effects, out);
    }

    /// Updates a log's configuration from the image.
    pub(super) fn configure(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        image: &Image,
        out: &mut Vec<Output>,
    ) {
        if let Some(local) = self.partitions.get_mut(&partition) {
            let config = setup::log_config(&self.config, image, partition, &local.name.topic);
            local.tiering.policy = topic_policy(&self.config, image, &local.name);
            if local.log.config() != &config {
                out.push(Output::Mark(Mark::LogConfigured));
                local.log.update_config(config);
                self.align_log_start(at, partition, out);
            }
        }
    }

    fn open(
        &mut self,
        at: SimTime,
        assignment: ReplicaAssignment,
        image: &Arc<Image>,
        out: &mut Vec<Output>,
    ) {
        let partition = assignment.partition;
        self.undeleted.remove(&partition);
        let Some(topic) = image.topics.get(&partition.topic) else {
            return;
        };
        let name = TopicPartition {
            topic: topic.name.clone(),
            partition: partition.index.0,
        };
        let config = setup::log_config(&self.config, image, partition, &name.topic);
        let assigned = assignment.state.directory_on(assignment.me);
        let assigned = assigned.unwrap_or(DirectoryId::UNASSIGNED);
        let existing = self.dirs.dir_of(&name);
        let dir = existing.unwrap_or_else(|| self.dirs.choose(assigned));
        let (mut log, dir) = match self.open_log(at, &name, &assignment, (assigned, config), out) {
            Ok(opened) => opened,
            Err(LogFault::DiskFull { .. }) => {
                out.push(Output::Mark(Mark::DiskFull));
                self.unopened.insert(partition, (assignment, Arc::clone(image)));
                let due = at.elapsed + OPEN_RETRY_BACKOFF;
                return self.tasks.schedule(due, Task::RetryOpen(partition));
            }
            // The directory goes offline with all of its logs.
            Err(fault @ LogFault::Io { .. }) => return self.on_disk_fault(dir, &fault, out),
            Err(fault) => return self.fail(format!("{name} cannot be opened: {fault}"), out),
        };
        if broker_core::coordinator::defines_partition_count(image, partition)
            && let Err(fault) = log.sync_identity()
        {
            self.on_disk_fault(dir, &fault, out);
        }
        self.add_replica(at, assignment, image, (name, log, dir), out);
    }

    fn add_replica(
        &mut self,
        at: SimTime,
        assignment: ReplicaAssignment,
        image: &Image,
        (name, log, dir): (TopicPartition, Log, DirIndex),
        out: &mut Vec<Output>,
    ) {
        let (partition, now) = (assignment.partition, self.now(at));
        let mut tiering = PartitionTiering {
            policy: topic_policy(&self.config, image, &name),
            ..PartitionTiering::default()
        };
        let assignment = tiering.admit(assignment, image, &log);
        let bounds = log.bounds();
        let offsets = LogOffsets::recovered(
            LogStart(bounds.log_start),
            LogEnd(bounds.log_end),
            HighWatermark(bounds.high_watermark),
        );
        let last_isr_size = assignment.state.isr.len();
        let (replica, effects) = Replica::open(assignment, offsets, self.config.lag_max, now);
        let mut local = LocalPartition {
            name,
            replica,
            log,
            dir,
            resigned_epoch: None,
            observed_below: Offset(0),
            last_isr_size,
            tiering,
        };
        local.publish(offsets.high_watermark);
        let committed = local.newly_committed(offsets.high_watermark.0);
        out.push(Output::Observe(Observation::Opened {
            by: self.incarnation,
            registered: self.id,
            partition,
            log_end: offsets.end.0,
        }));
        self.partitions.insert(partition, local);
        self.report_committed(partition, committed, out);
        self.report_compacted_log(partition, out);
        self.apply_effects(at, partition, effects, out);
    }

    /// Renames and keeps logs that the cluster does not assign to this broker (L-22).
    pub(super) fn rename_strays(&mut self, image: &Image, out: &mut Vec<Output>) {
        for name in self.dirs.partitions() {
            if self.discard_diskless_log(image, &name) {
                continue;
            }
            let index = PartitionIndex(name.partition);
            if replica_changes::stray_reason(image, &name.topic, index, self.config.me).is_some() {
                out.push(Output::Mark(Mark::StrayFound));
                let dir_index = self.dirs.dir_of(&name).expect("it was found there");
                if let Err(fault) = self.dirs.rename_log(&name, LogDir::rename_to_stray) {
                    self.on_disk_fault(dir_index, &fault, out);
                }
            }
        }
    }

    fn open_log(
        &mut self,
        at: SimTime,
        name: &TopicPartition,
        assignment: &ReplicaAssignment,
        (assigned, config): (DirectoryId, LogConfig),
        out: &mut Vec<Output>,
    ) -> Result<(Log, DirIndex), LogFault> {
        let topic = assignment.partition.topic;
        let wall = Self::wall(at);
        if self.owners.is_owned_by_other(name, topic) {
            // The next process removes the files.
            self.dirs.rename_log(name, LogDir::delete_partition)?;
        } else if let Some(dir_index) = self.dirs.dir_of(name) {
            let (log, report) = self.dirs.open_log(name, dir_index, config.clone(), wall)?;
            if report.truncated_tail.is_some() {
                out.push(Output::Mark(Mark::TailLost));
            }
            let found = log.topic_id();
            match log_ownership::classify_existing_log(found, log.log_end().0 == 0, topic) {
                ExistingLog::SameTopic if assignment.discards_log(log.latest_epoch()) => {
                    out.push(Output::Mark(Mark::DiscardedLogFound));
                    drop(log);
                    self.dirs.delete(name)?;
                }
                ExistingLog::SameTopic => {
                    // Later appends to a log that lost its tail are not durable yet.
                    self.dirs
                        .lower_recovery_point(name, dir_index, log.recovery_point())?;
                    self.owners.claim(name.clone(), topic);
                    return Ok((log, dir_index));
                }
                ExistingLog::Uninitialized => {
                    drop(log);
                    self.dirs.delete(name)?;
                }
                ExistingLog::OtherTopic => {
                    drop(log);
                    self.dirs.rename_log(name, LogDir::rename_to_stray)?;
                }
            }
        }
        let dir_index = self.dirs.choose(assigned);
        let log = self.dirs.create_log(name, dir_index, config, topic, wall)?;
        self.owners.claim(name.clone(), topic);
        Ok((log, dir_index))
    }

    /// Returns true if the partition still owns its directory name. If a recreated topic took the name, the old files
    /// are gone, and errors on them are not disk failures.
    pub(super) fn owns_log_dir(&self, partition: PartitionId) -> bool {
        let local = self.partitions.get(&partition);
        local.is_some_and(|local| self.owners.is_owned_by(&local.name, partition.topic))
    }

    /// Returns true if background work may change the partition's files.
    pub(super) fn is_usable(&self, partition: PartitionId) -> bool {
        self.owns_log_dir(partition) && self.partitions[&partition].is_served()
    }

    /// Handles a fault in a partition's log.
    pub(super) fn on_log_fault(&mut self, partition: PartitionId, fault: &LogFault, out: &mut Vec<Output>) {
        if self.owns_log_dir(partition) {
            self.on_disk_fault(self.partitions[&partition].dir, fault, out);
        }
    }

    /// Retries opening a log, as disk space may be free now.
    pub(super) fn retry_open(&mut self, at: SimTime, partition: PartitionId, out: &mut Vec<Output>) {
        if let Some((assignment, image)) = self.unopened.remove(&partition) {
            self.open(at, assignment, &image, out);
        }
    }

    /// Removes a replica from this broker and deletes its log.
    pub(super) fn delete(&mut self, at: SimTime, partition: PartitionId, out: &mut Vec<Output>) {
        self.unopened.remove(&partition);
        self.alter_partition.cancel(partition);
        let Some(local) = self.partitions.remove(&partition) else {
            return;
        };
        let effects = local.replica.remove();
        drop(local.log);
        self.apply_effects(at, partition, effects, out);
        self.delete_log(partition, (local.name, local.dir), out);
    }

    fn delete_log(
        &mut self,
        partition: PartitionId,
        (name, dir): (TopicPartition, DirIndex),
        out: &mut Vec<Output>,
    ) {
        if !self.owners.release(&name, partition.topic) {
            return;
        }
        if let Err(fault) = self.dirs.delete(&name) {
            self.on_disk_fault(dir, &fault, out);
            if fault.is_retriable() {
                self.undeleted.insert(partition, (name, dir));
            }
        }
    }

    /// Retries the deletions that a full disk prevented.
    pub(super) fn retry_deletions(&mut self, out: &mut Vec<Output>) {
        for (partition, log) in std::mem::take(&mut self.undeleted) {
            self.delete_log(partition, log, out);
        }
    }

    /// Executes a replica's effects in order.
    pub(super) fn apply_effects(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        effects: Vec<Effect>,
        out: &mut Vec<Output>,
    ) {
        for effect in effects {
            match effect {
                Effect::EpochStarted {
                    leader_epoch,
                    at: end,
                } => {
                    self.on_epoch_started(partition, leader_epoch, end, out);
                }
                Effect::StartFetching {
                    leader, leader_epoch, ..
                } => {
                    self.start_fetching(at, partition, leader, leader_epoch);
                }
                Effect::StopFetching => self.stop_fetching(partition),
                Effect::HighWatermarkMoved { to } => {
                    self.on_high_watermark_moved(partition, to, out);
                    self.wake_fetches(at, partition, WakeReason::HighWatermarkMoved, out);
                    self.check_pending_commits(at, partition, out);
                }
                Effect::LogStartMoved { to } => {
                    if let Some(local) = self.partitions.get_mut(&partition) {
                        // The replica never raises it above the high watermark, so only a disk error can occur.
                        let _ = local.log.increment_log_start(to.0);
                    }
                }
                Effect::ProposeIsr(proposal) => {
                    self.report_isr_expansion(&proposal, out);
                    self.alter_partition.submit(proposal);
                }
                Effect::IsrChanged { isr } => self.on_isr_changed(partition, &isr, out),
                Effect::Completed { waiter, outcome } => self.on_wait_completed(at, waiter, outcome, out),
                Effect::RoleChanged => {
                    self.wake_fetches(at, partition, WakeReason::RoleChanged, out);
                    self.check_pending_commits(at, partition, out);
                }
            }
        }
    }

    fn on_epoch_started(
        &mut self,
        partition: PartitionId,
        epoch: LeaderEpoch,
        end: LogEnd,
        out: &mut Vec<Output>,
    ) {
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        local.log.assign_epoch_start(epoch);
        let by = self.incarnation;
        out.push(Output::Observe(Observation::BecameLeader {
            by,
            partition,
            epoch,
            log_end: end.0,
        }));
    }

    fn on_high_watermark_moved(&mut self, partition: PartitionId, to: HighWatermark, out: &mut Vec<Output>) {
        let by = self.incarnation;
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        local.publish(to);
        let committed = local.newly_committed(to.0);
        let isr = match local.replica.role() {
            Role::Leader(leader) => {
                let min = local.replica.assignment().min_isr.0;
                Some((leader.isr().members().len(), min))
            }
            Role::Follower(_) | Role::Offline(_) => None,
        };
        out.push(Output::Observe(Observation::HighWatermarkMoved {
            by,
            partition,
            to: to.0,
            isr,
        }));
        self.report_committed(partition, committed, out);
    }

    fn report_committed(&self, partition: PartitionId, committed: NewlyCommitted, out: &mut Vec<Output>) {
        let by = self.incarnation;
        let batches = committed.batches;
        let damaged = committed.corrupt.into_iter();
        out.extend(damaged.map(|at| Output::Observe(Observation::CorruptBatch { by, partition, at })));
        out.push(Output::Observe(Observation::CommittedBatches {
            by,
            partition,
            batches,
        }));
        if !committed.tiered.is_empty() {
            out.push(Output::Observe(Observation::Tiering(TieringEvent::Committed(
                partition,
                committed.tiered,
            ))));
        }
        if !committed.keyed.is_empty() {
            let batches = committed.keyed;
            out.push(Output::Observe(Observation::CommittedKeyed {
                by,
                partition,
                batches,
            }));
        }
        let unreadable = committed.unreadable.into_iter();
        out.extend(unreadable.map(|at| Output::Observe(Observation::Unreadable { by, partition, at })));
        if !committed.transactional.is_empty() {
            let batches = committed.transactional;
            out.push(Output::Observe(Observation::CommittedTxnBatches {
                partition,
                batches,
            }));
        }
        self.report_oldest_transaction(partition, out);
    }

    /// Reports each follower proposed for the ISR to the checkers, with the leader's view of its log.
    fn report_isr_expansion(&self, proposal: &IsrProposal, out: &mut Vec<Output>) {
        let (by, partition) = (self.incarnation, proposal.partition);
        let role = self.partitions.get(&partition).map(|role| role.replica.role());
        let Some(Role::Leader(leader)) = role else {
            return;
        };
        let (high_watermark, epoch_start) = (leader.log().high_watermark.0, leader.epoch_start().0);
        for member in proposal.isr.iter().map(|member| member.broker) {
            let Some(progress) = leader.followers().get(&member) else {
                continue;
            };
            if leader.isr().members().contains(&member) {
                continue;
            }
            let log_end = progress.log_end.map(|end| end.0);
            let follower = member;
            out.push(Output::Observe(Observation::IsrExpansion {
                by,
                partition,
                follower,
                log_end,
                high_watermark,
                epoch_start,
            }));
        }
    }

    fn on_isr_changed(&mut self, partition: PartitionId, members: &[BrokerId], out: &mut Vec<Output>) {
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        let before = std::mem::replace(&mut local.last_isr_size, members.len());
        match before.cmp(&members.len()) {
            std::cmp::Ordering::Less => out.push(Output::Mark(Mark::IsrExpanded)),
            std::cmp::Ordering::Greater => out.push(Output::Mark(Mark::IsrShrank)),
            std::cmp::Ordering::Equal => {}
        }
    }

    /// Updates state after a follower's log was truncated.
    pub(super) fn on_truncated(&mut self, partition: PartitionId, out: &mut Vec<Output>) {
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        let high_watermark = local.high_watermark();
        local.publish(high_watermark);
        local.observed_below = local.observed_below.min(high_watermark.0);
        let to = local.log.log_end();
        out.push(Output::Observe(Observation::Truncated {
            by: self.incarnation,
            partition,
            to,
        }));
    }

    pub(super) fn sync_as_needed(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        need: SyncAction,
        out: &mut Vec<Output>,
    ) {
        match need {
            SyncAction::None => {}
            SyncAction::Background => self.sync_soon(at, partition, out),
            SyncAction::BeforeResponse => self.sync_now(at, partition, out),
        }
    }

    pub(super) fn sync_soon(&mut self, at: SimTime, partition: PartitionId, out: &mut Vec<Output>) {
        out.push(Output::Mark(Mark::SegmentRolled));
        let due = self.next_write_at(at);
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        match local.log.sync_job() {
            Ok(Some(job)) => self.tasks.schedule(due, Task::Sync(partition, job)),
            Ok(None) => {}
            Err(fault) => self.on_sync_failed(at, partition, &fault, out),
        }
    }

    /// Syncs immediately, because a response waits for it.
    fn sync_now(&mut self, at: SimTime, partition: PartitionId, out: &mut Vec<Output>) {
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        match local.log.sync_job() {
            Ok(Some(job)) => self.sync(at, partition, &job, out),
            Ok(None) => {}
            Err(fault) => self.on_sync_failed(at, partition, &fault, out),
        }
    }

    pub(super) fn sync(&mut self, at: SimTime, partition: PartitionId, job: &SyncJob, out: &mut Vec<Output>) {
        match job.run() {
            Ok(synced) => {
                if let Some(local) = self.partitions.get_mut(&partition) {
                    local.log.finish_sync(synced);
                }
            }
            Err(fault) => self.on_sync_failed(at, partition, &fault, out),
        }
    }

    /// Takes a log offline after a failed sync, before any more of its contents can be acknowledged.
    fn on_sync_failed(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        fault: &LogFault,
        out: &mut Vec<Output>,
    ) {
        out.push(Output::Mark(Mark::SyncFailed));
        if self.partitions.contains_key(&partition) {
            self.on_log_fault(partition, fault, out);
            self.take_offline(at, partition, out);
        }
    }

    pub(super) fn take_offline(&mut self, at: SimTime, partition: PartitionId, out: &mut Vec<Output>) {
        if let Some(local) = self.partitions.get_mut(&partition) {
            let effects = local.replica.on_log_failed();
            self.alter_partition.cancel(partition);
            self.apply_effects(at, partition, effects, out);
        }
    }
}

fn topic_policy(config: &Config, image: &Image, name: &TopicPartition) -> Option<TopicPolicy> {
    setup::tiered_topic_settings(config, image, &name.topic)
        .as_ref()
        .map(TopicPolicy::from)
}
