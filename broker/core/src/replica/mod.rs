//! The state machine of one partition replica on this broker, like Kafka's `Partition`.
//!
//! ```text
//!              assigned: local leader             on_log_failed
//!  Follower  ──────────────────────► Leader  ─────────────────► Offline
//!      ▲ ◄────────────────────────────  │  ◄───────────────────    │
//!      │   assigned: other leader       │      on_log_opened       │
//!      └────────────────────────────────┴──────────────────────────┘
//! ```
//!
//! Each call handles one event and returns the effects to execute, in order. This module must not read a log, send
//! messages, or read a clock.

mod assignment;
mod delete_records;
mod diskless;
mod effect;
mod follower;
#[cfg(test)]
mod idle_follower_tests;
mod isr;
mod leader;
mod mirror;
mod missed_marker;
mod progress;
#[cfg(test)]
mod slow_follower_tests;
#[cfg(test)]
mod tests;

use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId};
use metadata::image::Partition;

pub use self::assignment::{
    IsrEligibility, MinIsr, ReplicaAssignment, ReplicaRegistration, min_isr, registration,
};
pub use self::delete_records::DeleteRecordsRefusal;
pub use self::effect::Effect;
pub use self::follower::FollowerState;
pub use self::isr::{AlterPartitionResult, Isr, IsrMember, IsrProposal, IsrRefusal, LeaderAndIsr};
pub use self::leader::LeaderState;
pub use self::missed_marker::AppendedFetch;
pub use self::progress::{FollowerFetch, FollowerProgress, FollowerRefusal};
use crate::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use crate::produce::{Acks, ProduceRefusal, WaitOutcome, WaiterId};

/// The current role of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(
    clippy::large_enum_variant,
    reason = "a box would add an indirection to every append of a leader"
)]
pub enum Role {
    /// There is no usable log.
    Offline(ReplicaAssignment),
    Leader(LeaderState),
    /// Another broker is the leader, or there is none.
    Follower(FollowerState),
}

/// A fetcher's action belongs to another leader epoch, and must not be executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this broker is not a follower in leader epoch {given}; the current leader epoch is {current}")]
pub struct NotFollower {
    pub given: LeaderEpoch,
    pub current: LeaderEpoch,
}

/// The state of a replica that the fetch path needs. It is published on every change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaView {
    pub serving: ServingState,
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
}

/// The reads that a replica can serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServingState {
    Offline,
    /// All reads (L-49).
    Leader {
        log: LogOffsets,
        /// The first offset of the current leader epoch.
        epoch_start: LogEnd,
    },
    /// Reads of consumers that may fetch from a follower (F-4).
    Follower {
        log: LogOffsets,
    },
}

/// One partition replica on this broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "Partition")]
pub struct Replica {
    partition: PartitionId,
    /// `replica.lag.time.max.ms`.
    lag_max: Duration,
    role: Role,
}

impl Replica {
    /// Creates a replica with an open log, and returns the effects of its first role. `lag_max` is
    /// `replica.lag.time.max.ms`.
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

    /// Creates a replica whose log could not be opened.
    #[must_use]
    pub fn offline(assignment: ReplicaAssignment, lag_max: Duration) -> Self {
        Self {
            partition: assignment.partition,
            lag_max,
            role: Role::Offline(assignment),
        }
    }

    /// Brings an offline replica online. Does nothing if the replica is not offline.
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
        let follower_state = FollowerState::new(assignment, log);
        let mut effects = follower_state.fetch_effects();
        effects.push(Effect::RoleChanged);
        self.role = Role::Follower(follower_state);
        effects
    }

    /// Takes the replica offline until [`Self::on_log_opened`].
    #[must_use]
    pub fn on_log_failed(&mut self) -> Vec<Effect> {
        let assignment = self.assignment().clone();
        match std::mem::replace(&mut self.role, Role::Offline(assignment)) {
            Role::Offline(_) => Vec::new(),
            Role::Leader(leader_state) => leader_state.resign(WaitOutcome::LogOffline),
            Role::Follower(_) => vec![Effect::StopFetching, Effect::RoleChanged],
        }
    }

    /// Removes the replica from this broker. `current` is the partition's state without it, unless the topic was deleted.
    #[must_use]
    pub fn remove(self, current: Option<&Partition>) -> Vec<Effect> {
        match self.role {
            Role::Offline(_) => Vec::new(),
            // A diskless replica is removed at every change of its leader.
            Role::Leader(leader_state) if leader_state.assignment().is_diskless() => {
                let leader = current.and_then(|state| state.leader);
                let epoch = current.unwrap_or(&leader_state.assignment().state).leader_epoch;
                leader_state.resign(WaitOutcome::NotLeader { leader, epoch })
            }
            Role::Leader(leader_state) => leader_state.resign(WaitOutcome::PartitionRemoved),
            Role::Follower(_) => vec![Effect::StopFetching, Effect::RoleChanged],
        }
    }

    /// Applies an assignment from the metadata image. If its partition state is older than the known one, only its
    /// broker registrations apply (R5.54, F-37).
    #[must_use]
    pub fn apply_assignment(&mut self, new: ReplicaAssignment, at: Moment) -> Vec<Effect> {
        assert!(
            new.partition == self.partition,
            "the assignment must belong to this partition"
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
                let follower_state = FollowerState::new(new, log);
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

    /// Records an append after which the local log ends at `end`.
    #[must_use]
    pub fn on_appended(&mut self, end: LogEnd, at: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Offline(_) => Vec::new(),
            Role::Leader(leader_state) => leader_state.on_appended(end, at),
            Role::Follower(follower_state) => {
                assert!(follower_state.log.end <= end, "an append must not shorten a log");
                follower_state.log.end = end;
                Vec::new()
            }
        }
    }

    /// Records that a follower truncated its log to `end` after diverging (F-23). This is the only case in which the
    /// high watermark may decrease. A leader never truncates.
    pub fn on_truncated(&mut self, end: LogEnd) {
        let Role::Follower(follower_state) = &mut self.role else {
            assert!(
                !matches!(self.role, Role::Leader(_)),
                "a leader must not truncate its log"
            );
            return;
        };
        assert!(
            end <= follower_state.log.end,
            "truncation must not lengthen a log"
        );
        let log = &mut follower_state.log;
        *log = LogOffsets {
            start: LogStart(log.start.0.min(end.0)),
            end,
            high_watermark: HighWatermark(log.high_watermark.0.min(end.0)),
        };
    }

    /// Records that a follower deleted its whole log and restarts at the leader's log start offset (F-24).
    pub fn on_truncated_fully(&mut self, start: LogStart) {
        self.on_log_replaced(LogOffsets {
            start,
            end: LogEnd(start.0),
            high_watermark: HighWatermark(start.0),
        });
    }

    /// Records that a follower deleted its local log and continues with these offsets.
    pub fn on_log_replaced(&mut self, log: LogOffsets) {
        let Role::Follower(follower_state) = &mut self.role else {
            assert!(
                !matches!(self.role, Role::Leader(_)),
                "a leader must not fully truncate its log"
            );
            return;
        };
        follower_state.log = log;
    }

    /// Records that retention or DeleteRecords raised the log start offset. It never passes the high watermark.
    #[must_use]
    pub fn on_log_start_moved(&mut self, start: LogStart) -> Vec<Effect> {
        let (Role::Leader(LeaderState { log, .. }) | Role::Follower(FollowerState { log, .. })) =
            &mut self.role
        else {
            return Vec::new();
        };
        assert!(
            start.0 <= log.high_watermark.0,
            "the log start offset must not exceed the high watermark"
        );
        log.start = log.start.max(start);
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.complete_delete_records(),
            Role::Follower(_) | Role::Offline(_) => Vec::new(),
        }
    }

    /// Checks that data from a leader of this epoch may change the log. Call it before every append or truncation by a
    /// fetcher, because the role may have changed since the fetcher decided.
    ///
    /// # Errors
    /// [`NotFollower`] if the replica is not a follower in that epoch.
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

    /// Returns true if the follower must discard its log and copy it again, because it missed a transaction marker.
    #[must_use]
    pub fn must_copy_log_again(&mut self, fetch: &AppendedFetch) -> bool {
        match &mut self.role {
            Role::Follower(follower_state) => follower_state.must_copy_log_again(fetch),
            Role::Offline(_) | Role::Leader(_) => false,
        }
    }

    /// Applies the leader's high watermark and log start offset after its records were appended (F-25).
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

    /// Records a follower fetch that was read without error or divergence (F-22, F-29).
    ///
    /// # Errors
    /// A [`FollowerRefusal`]. The replica is then unchanged.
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

    /// Credits a follower with the last request of its fetch session, which skips idle partitions. Call it before
    /// [`Self::on_appended`]: until then, a follower at the log end offset is in sync however long ago it fetched (F-30).
    pub fn on_idle_fetch(&mut self, follower: BrokerId, at: Moment) {
        if let Role::Leader(leader_state) = &mut self.role {
            leader_state.on_idle_fetch(follower, at);
        }
    }

    /// Handles the controller's response to an ISR proposal (F-33).
    #[must_use]
    pub fn on_alter_partition_response(&mut self, response: AlterPartitionResult, at: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.on_alter_partition_response(response, at),
            Role::Offline(_) | Role::Follower(_) => Vec::new(),
        }
    }

    /// Runs the leader's periodic check for lagging followers (F-30).
    #[must_use]
    pub fn tick(&mut self, now: Moment) -> Vec<Effect> {
        match &mut self.role {
            Role::Leader(leader_state) => leader_state.tick(now),
            Role::Offline(_) | Role::Follower(_) => Vec::new(),
        }
    }

    /// Returns when [`Self::tick`] is due next.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        match &self.role {
            Role::Leader(leader_state) => Some(leader_state.next_shrink_check()),
            Role::Offline(_) | Role::Follower(_) => None,
        }
    }

    /// Returns true if [`Self::tick`] can have no effect before the next event.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        match &self.role {
            Role::Leader(leader_state) => leader_state.is_settled(),
            Role::Offline(_) | Role::Follower(_) => true,
        }
    }

    /// Checks that a batch may be appended, and returns the leader epoch for it (R-11, R-12, R-13).
    ///
    /// A batch that is already in the log (`is_duplicate`) is not rejected for a small ISR; it waits for replication
    /// instead. That error tells the producer that the batch was not written. librdkafka then resends the records in
    /// differently formed batches, which cannot be recognized as duplicates.
    ///
    /// # Errors
    /// A [`ProduceRefusal`].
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

    /// Returns the time for which this replica has led in the current leader epoch.
    #[must_use]
    pub fn leader_age(&self, now: Moment) -> Duration {
        match &self.role {
            Role::Leader(leader_state) => now.since(leader_state.started_at),
            Role::Follower(_) | Role::Offline(_) => Duration::ZERO,
        }
    }

    /// Like [`Self::validate_append`], for a batch that is valid only in one leader epoch, such as a coordinator's.
    ///
    /// # Errors
    /// A [`ProduceRefusal`].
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

    /// Waits until every in-sync replica has all records before `required`, and completes immediately if that is
    /// already true (F-41).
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

    /// Like [`Self::await_replication`], for a duplicate batch. A batch below the high watermark was replicated then,
    /// whatever the ISR is now. All brokers may have stopped at once before the producer got its response.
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

    /// Removes a waiter whose request has timed out.
    pub fn cancel_waiter(&mut self, waiter: WaiterId) {
        if let Role::Leader(leader_state) = &mut self.role {
            leader_state.cancel_waiter(waiter);
        }
    }

    /// Returns the partition's ID.
    #[must_use]
    pub fn partition(&self) -> PartitionId {
        self.partition
    }

    /// Returns the current role.
    #[must_use]
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// Returns the current assignment.
    #[must_use]
    pub fn assignment(&self) -> &ReplicaAssignment {
        match &self.role {
            Role::Offline(assignment) => assignment,
            Role::Leader(leader_state) => leader_state.assignment(),
            Role::Follower(follower_state) => &follower_state.assignment,
        }
    }

    /// Returns the state that the fetch path needs.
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
