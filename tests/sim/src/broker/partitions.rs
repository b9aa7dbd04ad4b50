//! The partitions of this broker: carries out what [`broker_core::replica`] wants.

use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::WakeReason;
use broker_core::lanes;
use broker_core::names::{self, ExistingLog};
use broker_core::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use broker_core::replica::{Effect, IsrProposal, Replica, ReplicaAssignment, Role};
use ids::{BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use partition_log::{Log, LogConfig, LogDir, LogFault, SyncAction, SyncJob, TopicPartition};

use super::dirs::Place;
use super::hosted::{Hosted, News};
use super::{Broker, Later};
use crate::fact::Fact;
use crate::marks::Mark;
use crate::node::{At, Output};
use crate::setup;

/// A log that found no room is tried again after this.
const OPEN_AGAIN: Duration = Duration::from_secs(1);

impl Broker {
    /// The image says this of a partition.
    pub(super) fn assigned(
        &mut self,
        at: At,
        assignment: ReplicaAssignment,
        image: &Arc<Image>,
        out: &mut Vec<Output>,
    ) {
        let (partition, now) = (assignment.partition, self.now(at));
        self.unopened.remove(&partition);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return self.open(at, assignment, image, out);
        };
        if let Role::Leader(_) = hosted.replica.role()
            && !assignment.is_local_leader()
        {
            hosted.deposed = Some(hosted.replica.assignment().state.leader_epoch);
        }
        self.configure(partition, image, out);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        let effects = hosted.replica.apply_assignment(assignment, now);
        if !matches!(hosted.replica.role(), Role::Leader(_)) {
            self.proposals.cancel(partition);
        }
        self.carry_out(at, partition, effects, out);
    }

    /// What is configured for a log may be something else now.
    pub(super) fn configure(&mut self, partition: PartitionId, image: &Image, out: &mut Vec<Output>) {
        if let Some(hosted) = self.hosted.get_mut(&partition) {
            let config = setup::log_config(&self.config, image, &hosted.name.topic);
            if hosted.log.config() != &config {
                out.push(Output::Mark(Mark::LogConfigured));
                hosted.log.update_config(config);
            }
        }
    }

    fn open(&mut self, at: At, assignment: ReplicaAssignment, image: &Arc<Image>, out: &mut Vec<Output>) {
        let (partition, now) = (assignment.partition, self.now(at));
        let Some(topic) = image.topics.get(&partition.topic) else {
            return;
        };
        let name = TopicPartition {
            topic: topic.name.clone(),
            partition: partition.index.0,
        };
        let config = setup::log_config(&self.config, image, &name.topic);
        let assigned = assignment.state.directory_on(assignment.me);
        let assigned = assigned.unwrap_or(DirectoryId::UNASSIGNED);
        let held = self.dirs.holding(&name);
        let dir = held.unwrap_or_else(|| self.dirs.choose(assigned));
        let (log, dir) = match self.open_log(at, &name, partition, (assigned, config), out) {
            Ok(opened) => opened,
            Err(LogFault::DiskFull { .. }) => {
                out.push(Output::Mark(Mark::DiskFull));
                self.unopened.insert(partition, (assignment, Arc::clone(image)));
                let due = at.world + OPEN_AGAIN;
                return self.later.put(due, Later::OpenAgain(partition));
            }
            // It is out of service with all that lies there.
            Err(fault @ LogFault::Io { .. }) => return self.disk_failed(dir, &fault, out),
            Err(fault) => return self.fail(format!("{name} cannot be opened: {fault}"), out),
        };
        let bounds = log.bounds();
        let facts = LogOffsets::recovered(
            LogStart(bounds.log_start),
            LogEnd(bounds.log_end),
            HighWatermark(bounds.high_watermark),
        );
        let in_sync_seen = assignment.state.isr.len();
        let (replica, effects) = Replica::open(assignment, facts, self.config.lag_max, now);
        let mut hosted = Hosted {
            name,
            replica,
            log,
            dir,
            deposed: None,
            told_below: Offset(0),
            in_sync_seen,
        };
        hosted.publish(facts.high_watermark);
        let news = hosted.news_below(facts.high_watermark.0);
        out.push(Output::Fact(Fact::Opened {
            by: self.incarnation,
            registered: self.id,
            partition,
            log_end: facts.end.0,
        }));
        self.hosted.insert(partition, hosted);
        self.tell_below(partition, news, out);
        self.tell_what_is_kept(partition, out);
        self.carry_out(at, partition, effects, out);
    }

    /// Logs that the cluster gives to others are renamed and kept (L-22).
    pub(super) fn set_strays_aside(&mut self, image: &Image, out: &mut Vec<Output>) {
        for name in self.dirs.partitions() {
            let index = PartitionIndex(name.partition);
            if lanes::stray_reason(image, &name.topic, index, self.config.me).is_some() {
                out.push(Output::Mark(Mark::StrayFound));
                let place = self.dirs.holding(&name).expect("it was found there");
                if let Err(fault) = self.dirs.take_name(&name, LogDir::rename_to_stray) {
                    self.disk_failed(place, &fault, out);
                }
            }
        }
    }

    fn open_log(
        &mut self,
        at: At,
        name: &TopicPartition,
        partition: PartitionId,
        (assigned, config): (DirectoryId, LogConfig),
        out: &mut Vec<Output>,
    ) -> Result<(Log, Place), LogFault> {
        let (topic, wall) = (partition.topic, Self::wall(at));
        if self.owners.is_owned_by_other(name, topic) {
            // The next process removes the files.
            self.dirs.take_name(name, LogDir::delete_partition)?;
        } else if let Some(place) = self.dirs.holding(name) {
            let (log, report) = self.dirs.open_log(name, place, config.clone(), wall)?;
            if report.truncated_tail.is_some() {
                out.push(Output::Mark(Mark::TailLost));
            }
            let found = log.topic_id();
            match names::classify_existing_log(found, log.log_end().0 == 0, topic) {
                ExistingLog::SameTopic => {
                    // What is appended to a log that lost its tail is not durable yet.
                    self.dirs
                        .lower_recovery_point(name, place, log.recovery_point())?;
                    self.owners.claim(name.clone(), topic);
                    return Ok((log, place));
                }
                ExistingLog::Uninitialized => {
                    drop(log);
                    self.dirs.delete(name)?;
                }
                ExistingLog::OtherTopic => {
                    drop(log);
                    self.dirs.take_name(name, LogDir::rename_to_stray)?;
                }
            }
        }
        let place = self.dirs.choose(assigned);
        let log = self.dirs.create_log(name, place, config, topic, wall)?;
        self.owners.claim(name.clone(), topic);
        Ok((log, place))
    }

    /// Whether the name of a partition's log is still its own: where the next topic of this name has taken it, the files
    /// went with the name, and the disk is well.
    pub(super) fn has_name(&self, partition: PartitionId) -> bool {
        let hosted = self.hosted.get(&partition);
        hosted.is_some_and(|hosted| self.owners.is_owned_by(&hosted.name, partition.topic))
    }

    /// The log of a partition failed.
    pub(super) fn log_failed(&mut self, partition: PartitionId, fault: &LogFault, out: &mut Vec<Output>) {
        if self.has_name(partition) {
            self.disk_failed(self.hosted[&partition].dir, fault, out);
        }
    }

    /// There may be room now.
    pub(super) fn open_again(&mut self, at: At, partition: PartitionId, out: &mut Vec<Output>) {
        if let Some((assignment, image)) = self.unopened.remove(&partition) {
            self.open(at, assignment, &image, out);
        }
    }

    /// The replica leaves this broker.
    pub(super) fn delete(&mut self, at: At, partition: PartitionId, out: &mut Vec<Output>) {
        self.unopened.remove(&partition);
        self.proposals.cancel(partition);
        let Some(hosted) = self.hosted.remove(&partition) else {
            return;
        };
        let effects = hosted.replica.remove();
        drop(hosted.log);
        self.carry_out(at, partition, effects, out);
        if !self.owners.release(&hosted.name, partition.topic) {
            return;
        }
        if let Err(fault) = self.dirs.delete(&hosted.name) {
            self.disk_failed(hosted.dir, &fault, out);
        }
    }

    /// Carries out what a replica wants, in order.
    pub(super) fn carry_out(
        &mut self,
        at: At,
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
                    self.epoch_started(partition, leader_epoch, end, out);
                }
                Effect::StartFetching {
                    leader, leader_epoch, ..
                } => {
                    self.start_fetching(at, partition, leader, leader_epoch);
                }
                Effect::StopFetching => self.stop_fetching(partition),
                Effect::HighWatermarkMoved { to } => {
                    self.watermark_moved(partition, to, out);
                    self.wake(at, partition, WakeReason::HighWatermarkMoved, out);
                    self.look_at_posts(at, partition, out);
                }
                Effect::LogStartMoved { to } => {
                    if let Some(hosted) = self.hosted.get_mut(&partition) {
                        // The replica raises it at most to the watermark; then only the disk can object.
                        let _ = hosted.log.increment_log_start(to.0);
                    }
                }
                Effect::ProposeIsr(proposal) => {
                    self.tell_joining(&proposal, out);
                    self.proposals.submit(proposal);
                }
                Effect::IsrChanged { isr: in_sync } => self.in_sync_changed(partition, &in_sync, out),
                Effect::Completed { waiter, outcome } => self.completed(at, waiter, outcome, out),
                Effect::RoleChanged => {
                    self.wake(at, partition, WakeReason::RoleChanged, out);
                    self.look_at_posts(at, partition, out);
                }
            }
        }
    }

    fn epoch_started(
        &mut self,
        partition: PartitionId,
        epoch: LeaderEpoch,
        end: LogEnd,
        out: &mut Vec<Output>,
    ) {
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        hosted.log.assign_epoch_start(epoch);
        let by = self.incarnation;
        out.push(Output::Fact(Fact::LeadershipBegan {
            by,
            partition,
            epoch,
            log_end: end.0,
        }));
    }

    fn watermark_moved(&mut self, partition: PartitionId, to: HighWatermark, out: &mut Vec<Output>) {
        let by = self.incarnation;
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        hosted.publish(to);
        let news = hosted.news_below(to.0);
        let in_sync = match hosted.replica.role() {
            Role::Leader(leading) => {
                let min = hosted.replica.assignment().min_isr.0;
                Some((leading.isr().members().len(), min))
            }
            Role::Follower(_) | Role::Offline(_) => None,
        };
        out.push(Output::Fact(Fact::WatermarkMoved {
            by,
            partition,
            to: to.0,
            in_sync,
        }));
        self.tell_below(partition, news, out);
    }

    fn tell_below(&self, partition: PartitionId, news: News, out: &mut Vec<Output>) {
        let by = self.incarnation;
        let batches = news.batches;
        let damaged = news.damaged.into_iter();
        out.extend(damaged.map(|at| Output::Fact(Fact::Damaged { by, partition, at })));
        out.push(Output::Fact(Fact::Below {
            by,
            partition,
            batches,
        }));
        if !news.keyed.is_empty() {
            let batches = news.keyed;
            out.push(Output::Fact(Fact::Keyed {
                by,
                partition,
                batches,
            }));
        }
        let unreadable = news.unreadable.into_iter();
        out.extend(unreadable.map(|at| Output::Fact(Fact::Unreadable { by, partition, at })));
    }

    /// Tells the judges who is to join an in-sync set, and what the leader knows of its log.
    fn tell_joining(&self, proposal: &IsrProposal, out: &mut Vec<Output>) {
        let (by, partition) = (self.incarnation, proposal.partition);
        let hosted = self.hosted.get(&partition).map(|hosted| hosted.replica.role());
        let Some(Role::Leader(leading)) = hosted else {
            return;
        };
        let (watermark, epoch_start) = (leading.log().high_watermark.0, leading.epoch_start().0);
        for member in proposal.isr.iter().map(|member| member.broker) {
            let Some(progress) = leading.followers().get(&member) else {
                continue;
            };
            if leading.isr().members().contains(&member) {
                continue;
            }
            let log_end = progress.log_end.map(|end| end.0);
            let follower = member;
            out.push(Output::Fact(Fact::Joining {
                by,
                partition,
                follower,
                log_end,
                watermark,
                epoch_start,
            }));
        }
    }

    fn in_sync_changed(&mut self, partition: PartitionId, members: &[BrokerId], out: &mut Vec<Output>) {
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        let before = std::mem::replace(&mut hosted.in_sync_seen, members.len());
        match before.cmp(&members.len()) {
            std::cmp::Ordering::Less => out.push(Output::Mark(Mark::IsrExpanded)),
            std::cmp::Ordering::Greater => out.push(Output::Mark(Mark::IsrShrank)),
            std::cmp::Ordering::Equal => {}
        }
    }

    /// A follower's log was cut.
    pub(super) fn cut_off(&mut self, partition: PartitionId, out: &mut Vec<Output>) {
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        let watermark = hosted.watermark();
        hosted.publish(watermark);
        hosted.told_below = hosted.told_below.min(watermark.0);
        let to = hosted.log.log_end();
        out.push(Output::Fact(Fact::Truncated {
            by: self.incarnation,
            partition,
            to,
        }));
    }

    pub(super) fn sync_as_needed(
        &mut self,
        at: At,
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

    pub(super) fn sync_soon(&mut self, at: At, partition: PartitionId, out: &mut Vec<Output>) {
        out.push(Output::Mark(Mark::SegmentRolled));
        let due = self.write_at(at);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        match hosted.log.sync_job() {
            Ok(Some(job)) => self.later.put(due, Later::Sync(partition, job)),
            Ok(None) => {}
            Err(fault) => self.not_synced(at, partition, &fault, out),
        }
    }

    /// Syncs at once: something waits for it.
    fn sync_now(&mut self, at: At, partition: PartitionId, out: &mut Vec<Output>) {
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        match hosted.log.sync_job() {
            Ok(Some(job)) => self.sync(at, partition, &job, out),
            Ok(None) => {}
            Err(fault) => self.not_synced(at, partition, &fault, out),
        }
    }

    pub(super) fn sync(&mut self, at: At, partition: PartitionId, job: &SyncJob, out: &mut Vec<Output>) {
        match job.run() {
            Ok(synced) => {
                if let Some(hosted) = self.hosted.get_mut(&partition) {
                    hosted.log.finish_sync(synced);
                }
            }
            Err(fault) => self.not_synced(at, partition, &fault, out),
        }
    }

    /// Nobody can answer for what is in this log: it leaves service at once, before anybody is told that it has something.
    fn not_synced(&mut self, at: At, partition: PartitionId, fault: &LogFault, out: &mut Vec<Output>) {
        out.push(Output::Mark(Mark::SyncFailed));
        if self.hosted.contains_key(&partition) {
            self.log_failed(partition, fault, out);
            self.leave_service(at, partition, out);
        }
    }

    pub(super) fn leave_service(&mut self, at: At, partition: PartitionId, out: &mut Vec<Output>) {
        if let Some(hosted) = self.hosted.get_mut(&partition) {
            let effects = hosted.replica.on_log_failed();
            self.proposals.cancel(partition);
            self.carry_out(at, partition, effects, out);
        }
    }
}
