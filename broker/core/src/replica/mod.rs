//! One partition on this broker: which role it has, and what follows from what happened to it.
//!
//! ```text
//!              assigned: led by me                 log_failed
//!  Following ──────────────────────► Leading ─────────────────► Offline
//!      ▲ ◄────────────────────────────  │  ◄───────────────────    │
//!      │   assigned: led by another     │        reopened          │
//!      └────────────────────────────────┴──────────────────────────┘
//! ```
//!
//! Each call takes in one event and returns what must be done, in order. Must not read a log, send, or know the time.

mod assignment;
mod delete_records;
mod effect;
mod follower;
mod isr;
mod leader;
mod progress;
#[cfg(test)]
mod tests;

use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId};

pub use self::assignment::{
    IsrEligibility, MinIsr, ReplicaAssignment, ReplicaRegistration, min_isr, registration,
};
pub use self::delete_records::DeleteRecordsRefusal;
pub use self::effect::Effect;
pub use self::follower::FollowerState;
pub use self::isr::{AlterPartitionResult, Isr, IsrMember, IsrProposal, IsrRefusal, LeaderAndIsr};
pub use self::leader::LeaderState;
pub use self::progress::{FollowerFetch, FollowerProgress, FollowerRefusal};
use crate::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use crate::produce::{Acks, ProduceRefusal, WaitOutcome, WaiterId};

/// What a replica is at the moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// There is no usable log.
    Offline(ReplicaAssignment),
    /// This broker leads.
    Leader(LeaderState),
    /// Another broker leads, or nobody.
    Follower(FollowerState),
}

/// What a fetcher decided under one leadership must not be carried out under another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this broker is not a follower in leader epoch {given}; the current leader epoch is {current}")]
pub struct NotFollower {
    /// Under which it was decided.
    pub given: LeaderEpoch,
    /// Known now.
    pub current: LeaderEpoch,
}

/// What readers must see of a replica; published whenever it changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaView {
    /// What it may serve.
    pub serving: ServingState,
    /// Who leads.
    pub leader: Option<BrokerId>,
    /// Under which epoch.
    pub leader_epoch: LeaderEpoch,
}

/// What a replica can give to readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServingState {
    /// Nothing.
    Offline,
    /// Everything; `epoch_start` is where the present leadership began (L-49).
    Leader {
        /// The log.
        log: LogOffsets,
        /// First offset of this leadership.
        epoch_start: LogEnd,
    },
    /// What consumers may read at a follower (F-4).
    Follower {
        /// The log.
        log: LogOffsets,
    },
}

/// One partition on this broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "Partition")]
pub struct Replica {
    partition: PartitionId,
    /// `replica.lag.time.max.ms`.
    lag_max: Duration,
    role: Role,
}

impl Replica {
    /// A replica whose log was opened, and what its first role asks for. `lag_max` is `replica.lag.time.max.ms`.
    #[must_use]
    pub fn open(
        assignment: ReplicaAssignment,
        log: LogOffsets,
        lag_max: Duration,
        at: Moment,
    ) -> (Self, Vec<Effect>) {
        let mut replica = Self {
            partition: assignment.partition,
            lag_max,
            role: Role::Offline(assignment),
        };
        let effects = replica.on_log_opened(log, at);
        (replica, effects)
    }

    /// A replica whose log could not be opened.
    #[must_use]
    pub fn offline(assignment: ReplicaAssignment, lag_max: Duration) -> Self {
        Self {
            partition: assignment.partition,
            lag_max,
            role: Role::Offline(assignment),
        }
    }

    /// The log of an offline replica can be used (again). Nothing happens to one that is not offline.
    #[must_use]
    pub fn on_log_opened(&mut self, log: LogOffsets, at: Moment) -> Vec<Effect> {
        let Role::Offline(assignment) = &self.role else {
            return Vec::new();
        };
        let assignment = assignment.clone();
        if assignment.is_local_leader() {
            let (leader_state, effects) = LeaderState::start(assignment, log, self.lag_max, at);
            self.role = Role::Leader(leader_state);
            return effects;
        }
        let follower_state = FollowerState { assignment, log };
        let mut effects = follower_state.fetch_effects();
        effects.push(Effect::RoleChanged);
        self.role = Role::Follower(follower_state);
        effects
    }

    /// The log failed: nothing can be served until [`Self::on_log_opened`].
    #[must_use]
    pub fn on_log_failed(&mut self) -> Vec<Effect> {
        let assignment = self.assignment().clone();
        match std::mem::replace(&mut self.role, Role::Offline(assignment)) {
            Role::Offline(_) => Vec::new(),
            Role::Leader(leader_state) => leader_state.resign(WaitOutcome::LogOffline),
            Role::Follower(_) => vec![Effect::StopFetching, Effect::RoleChanged],
        }
    }

    /// The replica leaves this broker.
    #[must_use]
    pub fn remove(self) -> Vec<Effect> {
        match self.role {
            Role::Offline(_) => Vec::new(),
            Role::Leader(leader_state) => leader_state.resign(WaitOutcome::PartitionRemoved),
            Role::Follower(_) => vec![Effect::StopFetching, Effect::RoleChanged],
        }
    }

    /// The image says this now. An older state of the partition than is known already is ignored, except for the
    /// peers' registrations that came with it (R5.54, F-37).
    #[must_use]
    pub fn apply_assignment(&mut self, new: ReplicaAssignment, at: Moment) -> Vec<Effect> {
        assert!(
            new.partition == self.partition,
            "the assignment belongs to this partition"
        );
        match &mut self.role {
            Role::Offline(current) => {
                if current.state.epoch <= new.state.epoch {
                    *current = new;
                }
                Vec::new()
            }
            Role::Leader(leader_state) if leader_state.is_same_leadership(&new) => {
                leader_state.update_assignment(new, at)
            }
            Role::Leader(leader_state) if new.is_local_leader() => leader_state.bump_leader_epoch(new, at),
            Role::Leader(leader_state) => {
                let log = leader_state.log();
                let outcome = WaitOutcome::NotLeader {
                    leader: new.state.leader,
                    epoch: new.state.leader_epoch,
                };
                let follower_state = FollowerState { assignment: new, log };
                let fetch = follower_state.fetch_effects();
                let Role::Leader(old_leader) =
                    std::mem::replace(&mut self.role, Role::Follower(follower_state))
                else {
                    unreachable!("the role was matched just above")
                };
                let mut effects = old_leader.resign(outcome);
                effects.extend(fetch);
                effects
            }
            Role::Follower(current) if new.state.epoch < current.assignment.state.epoch => Vec::new(),
            Role::Follower(current) if new.is_local_leader() => {
                let (leader_state, started) = LeaderState::start(new, current.log, self.lag_max, at);
                self.role = Role::Leader(leader_state);
                std::iter::once(Effect::StopFetching).chain(started).collect()
            }
            Role::Follower(current) => current.apply_assignment(new),
        }
    }

    /// The log of this broker was written to and ends at `end` now.
    #[must_use]
    pub fn on_appended(&mut self, end: LogEnd, at: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Offline(_) => Vec::new(),
            Role::Leader(leader_state) => leader_state.on_appended(end, at),
            Role::Follower(follower_state) => {
                assert!(follower_state.log.end <= end, "an append never shortens a log");
                follower_state.log.end = end;
                Vec::new()
            }
        }
    }

    /// A follower cut its log back to `end`, as its leader's history asks for (F-23). The watermark goes with it: only
    /// here may it move back. A leader never truncates.
    pub fn on_truncated(&mut self, end: LogEnd) {
        let Role::Follower(follower_state) = &mut self.role else {
            assert!(
                !matches!(self.role, Role::Leader(_)),
                "a leader never truncates its log"
            );
            return;
        };
        assert!(end <= follower_state.log.end, "truncation never lengthens a log");
        let log = &mut follower_state.log;
        *log = LogOffsets {
            start: LogStart(log.start.0.min(end.0)),
            end,
            high_watermark: HighWatermark(log.high_watermark.0.min(end.0)),
        };
    }

    /// A follower dropped its whole log and begins anew where its leader's starts (F-24).
    pub fn on_truncated_fully(&mut self, start: LogStart) {
        let Role::Follower(follower_state) = &mut self.role else {
            assert!(
                !matches!(self.role, Role::Leader(_)),
                "a leader never fully truncates its log"
            );
            return;
        };
        follower_state.log = LogOffsets {
            start,
            end: LogEnd(start.0),
            high_watermark: HighWatermark(start.0),
        };
    }

    /// Old records were dropped here: retention, or a request to delete them. Never beyond the watermark.
    #[must_use]
    pub fn on_log_start_moved(&mut self, start: LogStart) -> Vec<Effect> {
        let (Role::Leader(LeaderState { log, .. }) | Role::Follower(FollowerState { log, .. })) =
            &mut self.role
        else {
            return Vec::new();
        };
        assert!(
            start.0 <= log.high_watermark.0,
            "the log start offset never exceeds the high watermark"
        );
        log.start = log.start.max(start);
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.complete_delete_records(),
            Role::Follower(_) | Role::Offline(_) => Vec::new(),
        }
    }

    /// Whether what a leader of this epoch sent may change the log: to be asked before every append, truncation or
    /// restart that a fetcher wants, for the role may have changed since it decided.
    ///
    /// # Errors
    /// [`NotFollower`] when the log is no longer that leader's to change.
    pub fn check_follower_epoch(&self, leader_epoch: LeaderEpoch) -> Result<(), NotFollower> {
        match &self.role {
            Role::Follower(follower_state)
                if follower_state.assignment.state.leader_epoch == leader_epoch =>
            {
                Ok(())
            }
            _ => Err(NotFollower {
                given: leader_epoch,
                current: self.assignment().state.leader_epoch,
            }),
        }
    }

    /// After an append of what the leader sent: what it said of its own log (F-25).
    #[must_use]
    pub fn apply_leader_offsets(
        &mut self,
        high_watermark: HighWatermark,
        log_start: LogStart,
    ) -> Vec<Effect> {
        match &mut self.role {
            Role::Follower(follower_state) => follower_state.apply_leader_offsets(high_watermark, log_start),
            Role::Offline(_) | Role::Leader(_) => Vec::new(),
        }
    }

    /// A follower fetched, and its fetch was read without an error and without divergence (F-22, F-29).
    ///
    /// # Errors
    /// A [`FollowerRefusal`]; the replica is then unchanged.
    pub fn on_follower_fetch(
        &mut self,
        follower: BrokerId,
        fetch: FollowerFetch,
    ) -> Result<Vec<Effect>, FollowerRefusal> {
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.on_follower_fetch(follower, fetch),
            Role::Offline(_) | Role::Follower(_) => Err(FollowerRefusal::NotLeader),
        }
    }

    /// The controller answered a proposal (F-33).
    #[must_use]
    pub fn on_alter_partition_response(&mut self, response: AlterPartitionResult, at: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.on_alter_partition_response(response, at),
            Role::Offline(_) | Role::Follower(_) => Vec::new(),
        }
    }

    /// Time has passed: a leader looks for followers that fell behind (F-30).
    #[must_use]
    pub fn tick(&mut self, now: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.tick(now),
            Role::Offline(_) | Role::Follower(_) => Vec::new(),
        }
    }

    /// When [`Self::tick`] is due next.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        match &self.role {
            Role::Leader(leader_state) => Some(leader_state.next_shrink_check()),
            Role::Offline(_) | Role::Follower(_) => None,
        }
    }

    /// Whether a batch may be appended here, and under which leader epoch (R-11, R-12, R-13).
    ///
    /// One that the log holds already, as `is_repeated` says, is not refused for want of replicas: it waits for them. The
    /// refusal tells a producer that its batch is in no log, and librdkafka then sends the records again in batches of
    /// another shape, which nothing recognises as repeated.
    ///
    /// # Errors
    /// A [`ProduceRefusal`] with what is known here.
    pub fn validate_append(
        &self,
        acks: Acks,
        is_duplicate: impl FnOnce() -> bool,
    ) -> Result<LeaderEpoch, ProduceRefusal> {
        match &self.role {
            Role::Offline(_) => Err(ProduceRefusal::LogOffline),
            Role::Leader(leader_state) => leader_state.validate_append(acks, is_duplicate),
            Role::Follower(follower_state) => Err(ProduceRefusal::NotLeader {
                leader: follower_state.assignment.state.leader,
                epoch: follower_state.assignment.state.leader_epoch,
            }),
        }
    }

    /// The same for a batch that was decided under a leadership, as a coordinator's are: it means nothing under another one.
    ///
    /// # Errors
    /// A [`ProduceRefusal`] with what is known here.
    pub fn validate_append_in_epoch(
        &self,
        leader_epoch: LeaderEpoch,
        acks: Acks,
        is_duplicate: impl FnOnce() -> bool,
    ) -> Result<LeaderEpoch, ProduceRefusal> {
        let epoch = self.validate_append(acks, is_duplicate)?;
        if epoch == leader_epoch {
            return Ok(epoch);
        }
        Err(ProduceRefusal::NotLeader {
            leader: self.assignment().state.leader,
            epoch,
        })
    }

    /// Waits until every in-sync replica holds everything before `required`; completes at once if so already (F-41).
    #[must_use]
    pub fn await_replication(&mut self, waiter: WaiterId, required: Offset) -> Vec<Effect> {
        let outcome = match &mut self.role {
            Role::Leader(leader_state) => return leader_state.await_replication(waiter, required),
            Role::Offline(_) => WaitOutcome::LogOffline,
            Role::Follower(follower_state) => WaitOutcome::NotLeader {
                leader: follower_state.assignment.state.leader,
                epoch: follower_state.assignment.state.leader_epoch,
            },
        };
        vec![Effect::Completed { waiter, outcome }]
    }

    /// The same for what the log held already. What the watermark has passed was on enough replicas then, whoever is in sync
    /// by now: all may have been stopped at once, and a producer asks for what it never heard of.
    #[must_use]
    pub fn await_duplicate_replication(&mut self, waiter: WaiterId, required: Offset) -> Vec<Effect> {
        if let Role::Leader(leader_state) = &self.role
            && required <= leader_state.log.high_watermark.0
        {
            let outcome = WaitOutcome::Replicated;
            return vec![Effect::Completed { waiter, outcome }];
        }
        self.await_replication(waiter, required)
    }

    /// A waiter's request was answered already: its time was over.
    pub fn cancel_waiter(&mut self, waiter: WaiterId) {
        if let Role::Leader(leader_state) = &mut self.role {
            leader_state.cancel_waiter(waiter);
        }
    }

    /// Which partition this is.
    #[must_use]
    pub fn partition(&self) -> PartitionId {
        self.partition
    }

    /// What it is at the moment.
    #[must_use]
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// The newest assignment that counts.
    #[must_use]
    pub fn assignment(&self) -> &ReplicaAssignment {
        match &self.role {
            Role::Offline(assignment) => assignment,
            Role::Leader(leader_state) => leader_state.assignment(),
            Role::Follower(follower_state) => &follower_state.assignment,
        }
    }

    /// What readers must see.
    #[must_use]
    pub fn view(&self) -> ReplicaView {
        let state = &self.assignment().state;
        ReplicaView {
            serving: match &self.role {
                Role::Offline(_) => ServingState::Offline,
                Role::Leader(leader_state) => ServingState::Leader {
                    log: leader_state.log(),
                    epoch_start: leader_state.epoch_start(),
                },
                Role::Follower(follower_state) => ServingState::Follower {
                    log: follower_state.log,
                },
            },
            leader: state.leader,
            leader_epoch: state.leader_epoch,
        }
    }
}
