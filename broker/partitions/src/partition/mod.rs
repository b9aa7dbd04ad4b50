//! One partition as owned by its lane: the log, the replica that makes decisions, and the code that applies them.
//! Kafka's equivalent is `Partition`.
//!
//! Each submodule handles one kind of event.
//!
//! This module must not decide what an event means, or be used outside its lane.

mod append_cost;
mod appending;
mod awaited_sync;
mod cleaning;
mod completeness;
mod diskless;
mod dispatch;
mod flushing;
mod following;
mod gaps;
mod lifecycle;
mod losses;
mod mirror;
mod moving;
mod repairing;
mod retention;
mod role;
mod sequences;
mod syncing;
mod tiering;
mod transactions;
mod unsynced;

use std::sync::Arc;

use broker_core::fetch::WakeReason;
use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::produce::ReusedSequences;
use broker_core::replica::{Effect, Replica, ReplicaAssignment, Role};
use broker_core::replica_fetcher::LocalLog;
use broker_core::short_log::ShortLog;
use ids::Moment;
use local_log::{Log, LogFault, ReadError};
use tracing::{debug, error};

pub use self::append_cost::AppendCost;
pub use self::lifecycle::OpenFailure;
use self::unsynced::{AwaitedSync, Unsynced};
use crate::dirs::DirIndex;
use crate::fetcher_command::FetcherCommand;
use crate::observer::Change;
use crate::partition_handle::{PartitionHandle, ReplicaSnapshot};
use crate::shared::LaneContext;
use crate::waiter::Waiters;

/// One partition and its log.
#[doc(alias = "Partition")]
pub struct LocalPartition {
    replica: Replica,
    log: Log,
    dir: DirIndex,
    /// An upper bound on the recovery point that is checkpointed or about to be.
    checkpointed_point: ids::Offset,
    handle: Arc<PartitionHandle>,
    unsynced: Unsynced,
    waiters: Waiters,
    last_used: Moment,
    files_are_open: bool,
    /// The last time at which all data was durable or submitted for a sync.
    synced_at: Moment,
    /// True if the log must be synced before anything else is written or acknowledged.
    needs_sync: bool,
    /// The time since which syncs have been failing.
    not_synced_since: Option<Moment>,
    /// The time to retry a sync that ran out of a resource.
    retry_sync_at: Option<Moment>,
    /// The offset up to which an idle sync was submitted.
    idle_synced_to: ids::Offset,
    /// The first offset of the oldest open transaction at the last check.
    first_unstable_offset: Option<ids::Offset>,
    /// The log end offset at startup, until a leader has sent the high watermark. The checkpointed one may be old.
    end_at_startup: Option<ids::Offset>,
    /// Set until the records that the log lacked at startup are copied again or reported as lost.
    short_log: Option<Box<ShortLog>>,
    awaited_sync: AwaitedSync,
    /// The assignment that makes this replica the leader, while its log does not continue the remote log.
    deferred_leadership: Option<Box<ReplicaAssignment>>,
    reused_sequences: ReusedSequences,
}

impl LocalPartition {
    /// Returns the replica, which makes the decisions.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Returns the log.
    pub fn log(&self) -> &Log {
        &self.log
    }

    fn observe(&self, shared: &LaneContext, change: Change<'_>) {
        if let Some(observer) = &shared.observer {
            observer.observe(&self.replica, &self.log, change);
        }
    }

    fn touch(&mut self, shared: &LaneContext) {
        self.last_used = shared.now();
        self.files_are_open = true;
    }

    /// Closes the log's files.
    fn release_files(&mut self, shared: &LaneContext, release: fn(&mut Log) -> Result<(), LogFault>) {
        if let Err(fault) = release(&mut self.log) {
            self.report_fault(shared, "cannot close the files of an idle log", &fault);
        }
        self.files_are_open = false;
    }

    /// Returns the log state that a fetcher needs. For it, a log ends at its first gap.
    fn local_log(&self) -> LocalLog {
        let bounds = self.log.bounds();
        let (end, last_epoch) = match self.log.gaps().first() {
            Some(gap) => {
                let last = ids::Offset(gap.offsets.start.0 - 1);
                (gap.offsets.start, self.handle.log.epochs().epoch_for_offset(last))
            }
            None => (bounds.log_end, self.log.latest_epoch()),
        };
        LocalLog {
            start: LogStart(bounds.log_start),
            end: LogEnd(end),
            last_epoch,
        }
    }

    fn high_watermark(&self) -> HighWatermark {
        match self.replica.role() {
            Role::Offline(_) => HighWatermark(self.log.bounds().high_watermark),
            Role::Leader(leading) => leading.log().high_watermark,
            Role::Follower(following) => following.log().high_watermark,
        }
    }

    fn apply_effects(&mut self, shared: &LaneContext, effects: Vec<Effect>) {
        for effect in effects {
            self.apply_effect(shared, &effect);
            self.observe(shared, Change::Applied(&effect));
        }
    }

    fn apply_effect(&mut self, shared: &LaneContext, effect: &Effect) {
        match effect {
            Effect::EpochStarted { leader_epoch, at } => {
                debug!(partition = %self.handle.name, %leader_epoch, log_end = at.0.0, "leading");
                self.log.assign_epoch_start(*leader_epoch);
            }
            Effect::StartFetching {
                leader, leader_epoch, ..
            } => shared.outbox.send_to_fetcher(FetcherCommand::Start {
                partition: self.handle.id,
                name: self.handle.name.clone(),
                leader: *leader,
                leader_epoch: *leader_epoch,
                log: self.local_log(),
                high_watermark: self.high_watermark(),
            }),
            Effect::StopFetching => shared
                .outbox
                .send_to_fetcher(FetcherCommand::Stop(self.handle.id)),
            Effect::HighWatermarkMoved { to } => {
                self.publish_high_watermark(*to);
                self.handle.delayed_fetches.wake(WakeReason::HighWatermarkMoved);
                if matches!(self.replica.role(), Role::Leader(_)) {
                    self.checkpoint_commit_of_earlier_epoch(shared);
                }
            }
            Effect::LogStartMoved { to } => {
                if let Err(error) = self.log.increment_log_start(to.0) {
                    self.on_log_start_error(shared, &error);
                }
                self.handle.delayed_fetches.wake(WakeReason::StateChanged);
            }
            Effect::ProposeIsr(proposal) => shared.outbox.propose_isr(proposal.clone()),
            Effect::IsrChanged { isr } => {
                self.record_isr_change(shared, isr.len());
                self.publish_role();
                let members: Vec<i32> = isr.iter().map(|broker| broker.0).collect();
                debug!(partition = %self.handle.name, ?members, "ISR changed");
            }
            Effect::Completed { waiter, outcome } => {
                if let Some(pending) = self.waiters.remove(waiter) {
                    pending.complete(*outcome);
                }
            }
            Effect::RoleChanged => {
                self.publish_role();
                self.handle.delayed_fetches.wake(WakeReason::RoleChanged);
            }
        }
    }

    /// Counts an ISR change. The published snapshot still has the previous ISR.
    fn record_isr_change(&self, shared: &LaneContext, members: usize) {
        let before = self.handle.snapshot.load().assignment.state.isr.len();
        let counts = &shared.metrics.isr;
        match members.cmp(&before) {
            std::cmp::Ordering::Less => counts.shrinks.inc(),
            std::cmp::Ordering::Greater => counts.expands.inc(),
            std::cmp::Ordering::Equal => {}
        }
    }

    fn publish_role(&self) {
        let led = self.handle.snapshot.load().last_leader_epoch;
        self.handle
            .snapshot
            .store(Arc::new(ReplicaSnapshot::new(&self.replica, led)));
        self.handle.delayed_fetches.wake(WakeReason::StateChanged);
    }

    fn publish_high_watermark(&mut self, to: HighWatermark) {
        let high_watermark = to.0;
        let last_stable = self.log.last_stable_offset(high_watermark);
        self.log.publish(high_watermark, last_stable);
    }

    /// Reports a disk error. If it fails the directory, the replica goes offline and the heartbeat reports that to the
    /// controller. A segment that cannot be read is repaired instead.
    fn handle_fault(&mut self, shared: &LaneContext, operation: &'static str, fault: &LogFault) {
        if self.handle.log.suspect(fault) {
            debug!(partition = %self.handle.name, what = operation, %fault, "an operation waits for a repair");
            return;
        }
        self.report_fault(shared, operation, fault);
        if fault.is_log_dir_failure() {
            self.go_offline(shared);
        }
    }

    fn report_fault(&self, shared: &LaneContext, operation: &'static str, fault: &LogFault) {
        // If a recreated topic now owns the name, the files were renamed away and the disk is healthy.
        if shared.dirs.owns_name(&self.handle.name, self.handle.id.topic) {
            shared
                .dirs
                .report_fault(self.dir, operation, &self.handle.name, fault);
        }
    }

    fn on_log_start_error(&mut self, shared: &LaneContext, error: &ReadError) {
        let operation = "cannot advance the log start offset";
        match error {
            ReadError::Fault(fault) => self.handle_fault(shared, operation, fault),
            ReadError::OffsetOutOfRange { .. } | ReadError::MovedToTieredStorage { .. } => {
                error!(partition = %self.handle.name, %error, what = operation)
            }
        }
    }

    fn go_offline(&mut self, shared: &LaneContext) {
        let effects = self.replica.on_log_failed();
        self.apply_effects(shared, effects);
        // A replica that is still the leader would commit the batches whose sync has failed.
        self.fail_unsynced(shared);
        self.publish_role();
        self.publish_damage(shared);
    }

    fn is_offline(&self) -> bool {
        matches!(self.replica.role(), Role::Offline(_))
    }
}
