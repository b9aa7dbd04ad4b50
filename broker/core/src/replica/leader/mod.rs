//! A replica in the leader role. It tracks follower progress, advances the high watermark, and proposes ISR changes.
//! Two invariants always hold:
//!
//! 1. The high watermark never passes the log end offset of a member of the maximal ISR (F-34).
//! 2. The high watermark never advances while the ISR is below its minimum size (F-35).

mod high_watermark;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionEpoch};

use super::assignment::{IsrEligibility, ReplicaAssignment};
use super::effect::Effect;
use super::isr::{AlterPartitionResult, Isr, IsrMember, IsrProposal, IsrRefusal, LeaderAndIsr};
use super::progress::{FollowerFetch, FollowerProgress, FollowerRefusal};
use crate::mutants::{self, Mutant};
use crate::offsets::{LogEnd, LogOffsets};
use crate::produce::{Acks, ProduceRefusal, WaitOutcome, WaiterId, Waiters};

/// The state of a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderState {
    assignment: ReplicaAssignment,
    pub(super) log: LogOffsets,
    /// The log end offset when this leader epoch started.
    epoch_start: LogEnd,
    /// The time at which this leader epoch started.
    pub(super) started_at: Moment,
    /// For a diskless partition, the offset up to which the object store has the log.
    wal_end: Option<LogEnd>,
    isr: Isr,
    /// The newest known partition epoch, from the image or from a controller response (R5.54).
    partition_epoch: PartitionEpoch,
    /// All replicas except the leader.
    followers: BTreeMap<BrokerId, FollowerProgress>,
    waiters: Waiters,
    /// DeleteRecords waiters, by the log start offset that every replica must reach. Boxed because they are rare.
    pub(super) delete_records_waiters: Box<Waiters>,
    /// The waiters of a diskless partition that need proof that no newer leader exists.
    pub(super) leadership_waiters: BTreeSet<WaiterId>,
    lag_max: Duration,
    next_shrink_check: Moment,
}

impl LeaderState {
    /// Becomes leader. The new epoch starts at the log end offset, and follower progress from earlier epochs is
    /// discarded (F-37).
    pub(super) fn start(
        assignment: ReplicaAssignment,
        log: LogOffsets,
        lag_max: Duration,
        at: Moment,
    ) -> (Self, Vec<Effect>) {
        let mut leader_state = Self {
            isr: Isr::confirmed(assignment.state.isr.clone()),
            partition_epoch: assignment.state.epoch,
            followers: followers(&assignment, at),
            epoch_start: log.end,
            started_at: at,
            wal_end: assignment.is_diskless().then_some(log.end),
            log,
            waiters: Waiters::default(),
            delete_records_waiters: Box::default(),
            leadership_waiters: BTreeSet::new(),
            lag_max,
            next_shrink_check: at.after(lag_max / 2),
            assignment,
        };
        let mut effects = leader_state.epoch_started();
        effects.extend(leader_state.advance_high_watermark(at));
        (leader_state, effects)
    }

    /// Continues as leader in a newer epoch without having been a follower in between. No other broker has changed the
    /// log, so waiters keep waiting.
    pub(super) fn bump_leader_epoch(&mut self, new: ReplicaAssignment, at: Moment) -> Vec<Effect> {
        self.isr = Isr::confirmed(new.state.isr.clone());
        self.partition_epoch = new.state.epoch;
        self.followers = followers(&new, at);
        self.epoch_start = self.log.end;
        self.assignment = new;
        let mut effects = self.epoch_started();
        effects.extend(self.advance_high_watermark(at));
        effects
    }

    fn epoch_started(&self) -> Vec<Effect> {
        let leader_epoch = self.assignment.state.leader_epoch;
        vec![
            Effect::EpochStarted {
                leader_epoch,
                at: self.epoch_start,
            },
            Effect::RoleChanged,
        ]
    }

    /// Returns true if `new` has the same leader epoch, or is older than the known state (R5.54).
    pub(super) fn is_same_leadership(&self, new: &ReplicaAssignment) -> bool {
        new.state.epoch < self.partition_epoch
            || new.is_local_leader() && new.state.leader_epoch == self.assignment.state.leader_epoch
    }

    /// Applies a new assignment within the same leader epoch. Registrations and the minimum ISR size always apply. The
    /// partition state applies only if it is newer than the known one, so an equal partition epoch leaves a pending ISR
    /// change in place.
    pub(super) fn update_assignment(&mut self, new: ReplicaAssignment, at: Moment) -> Vec<Effect> {
        let mut effects = Vec::new();
        let newer = self.partition_epoch < new.state.epoch;
        self.assignment.registrations.clone_from(&new.registrations);
        self.assignment.min_isr = new.min_isr;
        self.assignment.is_mirror = new.is_mirror;
        self.assignment.is_promoted = new.is_promoted;
        let becomes_diskless = new.is_diskless() && !self.assignment.is_diskless();
        if becomes_diskless || self.assignment.stored_log_start < new.stored_log_start {
            self.assignment.storage_mode = new.storage_mode;
            self.assignment.stored_log_start = new.stored_log_start;
            effects.extend(self.complete_delete_records());
        }
        if newer {
            let before = self.isr.members().to_vec();
            self.isr = Isr::confirmed(new.state.isr.clone());
            self.partition_epoch = new.state.epoch;
            self.update_followers(&new);
            for broker in before.iter().filter(|id| !new.state.isr.contains(id)) {
                if let Some(progress) = self.followers.get_mut(broker) {
                    progress.reset_caught_up();
                }
            }
            self.assignment = new;
            if self.isr.members() != before {
                effects.push(Effect::IsrChanged {
                    isr: self.isr.members().to_vec(),
                });
            }
        }
        effects.extend(self.advance_high_watermark(at));
        effects
    }

    /// Adds and removes followers, because replicas may change within one leader epoch (R3.61).
    fn update_followers(&mut self, new: &ReplicaAssignment) {
        let others = || {
            new.state
                .replicas
                .iter()
                .copied()
                .filter(|broker| *broker != new.me)
        };
        self.followers
            .retain(|broker, _| others().any(|other| other == *broker));
        for broker in others() {
            self.followers.entry(broker).or_default();
        }
    }

    /// Ends the leadership and completes all waiters with `outcome` (F-38).
    pub(super) fn resign(mut self, outcome: WaitOutcome) -> Vec<Effect> {
        let completions = self
            .waiters
            .drain()
            .into_iter()
            .chain(self.delete_records_waiters.drain())
            .chain(self.leadership_waiters)
            .map(|waiter| Effect::Completed { waiter, outcome });
        std::iter::once(Effect::RoleChanged).chain(completions).collect()
    }

    pub(super) fn on_appended(&mut self, end: LogEnd, at: Moment) -> Vec<Effect> {
        assert!(self.log.end <= end, "an append must not shorten a log");
        self.log.end = end;
        self.advance_high_watermark(at)
    }

    pub(super) fn on_wal_confirmed(&mut self, end: LogEnd, at: Moment) -> Vec<Effect> {
        self.wal_end = self.wal_end.map(|known| known.max(end));
        self.advance_high_watermark(at)
    }

    pub(super) fn on_follower_fetch(
        &mut self,
        follower: BrokerId,
        fetch: FollowerFetch,
    ) -> Result<Vec<Effect>, FollowerRefusal> {
        let current = self.assignment.state.leader_epoch;
        if fetch.leader_epoch != current {
            return Err(FollowerRefusal::LeaderEpochMismatch {
                current,
                given: fetch.leader_epoch,
            });
        }
        let registered = self.assignment.registrations.get(&follower);
        let progress = self
            .followers
            .get_mut(&follower)
            .ok_or(FollowerRefusal::NotAReplica(follower))?;
        if let (Some(registered), Some(given)) = (registered, fetch.broker_epoch)
            && given < registered.epoch
        {
            return Err(FollowerRefusal::StaleBrokerEpoch {
                current: registered.epoch,
                given,
            });
        }
        progress.update_fetch_state(fetch);
        let mut effects = self.maybe_expand_isr(follower);
        effects.extend(self.advance_high_watermark(fetch.at));
        effects.extend(self.complete_delete_records());
        Ok(effects)
    }

    pub(super) fn on_idle_fetch(&mut self, follower: BrokerId, at: Moment) {
        if let Some(progress) = self.followers.get_mut(&follower) {
            progress.on_idle_fetch(self.log.end, at);
        }
    }

    /// Proposes `follower` for the ISR if it is eligible and has reached both the high watermark and the start of this
    /// leader epoch (F-31, R3.57).
    fn maybe_expand_isr(&mut self, follower: BrokerId) -> Vec<Effect> {
        let progress = self.followers[&follower];
        let is_caught_up = progress
            .log_end
            .is_some_and(|end| self.log.high_watermark.0 <= end.0 && self.epoch_start <= end)
            || mutants::is_selected(Mutant::IsrExpandedBelowWatermark);
        // Below the log start offset, no leader epoch shows whether its records differ from those that were committed.
        let has_only_deleted_records = progress.log_end.is_some_and(|end| end.0 <= self.log.start.0)
            && progress.log_start.is_some_and(|start| start < self.log.start);
        let can_join = self.isr.is_committed()
            && !has_only_deleted_records
            && !self.isr.maximal_contains(follower)
            && self.is_isr_eligible(follower, &progress);
        if !(is_caught_up && can_join) {
            return Vec::new();
        }
        let proposed_isr = self.isr.expand(vec![follower]);
        vec![self.propose_isr(&proposed_isr)]
    }

    /// Returns true if this incarnation of a follower is eligible for the ISR according to the local metadata (R3.57).
    fn is_isr_eligible(&self, follower: BrokerId, progress: &FollowerProgress) -> bool {
        self.assignment
            .registrations
            .get(&follower)
            .is_some_and(|registered| {
                registered.eligibility == IsrEligibility::Active
                    && progress
                        .broker_epoch
                        .is_none_or(|fetched| fetched == registered.epoch)
            })
    }

    fn propose_isr(&self, proposed_isr: &[BrokerId]) -> Effect {
        let epoch_of = |broker: BrokerId| {
            if broker == self.assignment.me {
                return self
                    .assignment
                    .registrations
                    .get(&broker)
                    .map(|registered| registered.epoch);
            }
            self.followers
                .get(&broker)
                .and_then(|progress| progress.broker_epoch)
        };
        let member = |broker: &BrokerId| IsrMember {
            broker: *broker,
            epoch: epoch_of(*broker),
        };
        Effect::ProposeIsr(IsrProposal {
            partition: self.assignment.partition,
            leader_epoch: self.assignment.state.leader_epoch,
            partition_epoch: self.partition_epoch,
            isr: proposed_isr.iter().map(member).collect(),
        })
    }

    pub(super) fn on_alter_partition_response(
        &mut self,
        response: AlterPartitionResult,
        at: Moment,
    ) -> Vec<Effect> {
        let Some(in_flight) = self.isr.in_flight() else {
            return Vec::new();
        };
        // The image has changed since the proposal, so this response is stale.
        if response.leader_epoch != self.assignment.state.leader_epoch
            || response.partition_epoch != self.partition_epoch
        {
            return Vec::new();
        }
        match response.outcome {
            Ok(state) => self.on_isr_committed(state, at),
            Err(IsrRefusal::Ineligible) => {
                self.isr.revert();
                self.advance_high_watermark(at)
            }
            Err(
                IsrRefusal::UnknownTopic
                | IsrRefusal::UnknownPartition
                | IsrRefusal::FencedLeaderEpoch
                | IsrRefusal::StalePartitionEpoch
                | IsrRefusal::Invalid
                | IsrRefusal::NewLeaderElected,
            ) => {
                self.isr.await_metadata();
                Vec::new()
            }
            Err(IsrRefusal::Unexpected) => vec![self.propose_isr(&in_flight)],
        }
    }

    fn on_isr_committed(&mut self, state: LeaderAndIsr, at: Moment) -> Vec<Effect> {
        let other_leadership = state.leader_epoch != self.assignment.state.leader_epoch
            || state.leader != Some(self.assignment.me);
        // The change may have completed a reassignment and so raised the minimum ISR size. Only the image shows that.
        if other_leadership || self.assignment.state.is_reassigning() || state.epoch < self.partition_epoch {
            self.isr.await_metadata();
            return Vec::new();
        }
        let changed = self.isr.members() != state.isr;
        // The image with this change will not be newer than the response, so it will be ignored.
        Arc::make_mut(&mut self.assignment.state)
            .isr
            .clone_from(&state.isr);
        self.isr = Isr::confirmed(state.isr);
        self.partition_epoch = state.epoch;
        let mut effects = Vec::new();
        if changed {
            effects.push(Effect::IsrChanged {
                isr: self.isr.members().to_vec(),
            });
        }
        effects.extend(self.advance_high_watermark(at));
        effects
    }

    pub(super) fn tick(&mut self, now: Moment) -> Vec<Effect> {
        if now < self.next_shrink_check {
            return Vec::new();
        }
        self.next_shrink_check = now.after(self.lag_max / 2);
        let mut effects = self.maybe_shrink_isr(now);
        effects.extend(self.advance_high_watermark(now));
        effects
    }

    /// Returns true if the ISR has the whole log and all of it is committed.
    pub(super) fn is_settled(&self) -> bool {
        let has_all = |member| {
            self.followers
                .get(&member)
                .is_none_or(|follower| follower.log_end == Some(self.log.end))
        };
        self.log.high_watermark.0 == self.log.end.0 && self.isr.maximal().all(has_all)
    }

    /// Proposes to remove lagging followers from the ISR (F-30). The ISR may fall below its minimum size as a result.
    /// The high watermark then stops, and the controller tracks which replicas still have all committed records.
    fn maybe_shrink_isr(&mut self, now: Moment) -> Vec<Effect> {
        if !self.isr.is_committed() {
            return Vec::new();
        }
        let is_out_of_sync = |broker: &BrokerId| {
            self.followers
                .get(broker)
                .is_some_and(|progress| !progress.is_caught_up(self.log.end, self.lag_max, now))
        };
        let leaving: Vec<BrokerId> = self
            .isr
            .members()
            .iter()
            .copied()
            .filter(is_out_of_sync)
            .collect();
        if leaving.is_empty() {
            return Vec::new();
        }
        let proposed_isr = self.isr.shrink(leaving);
        vec![self.propose_isr(&proposed_isr)]
    }

    fn is_under_min_isr(&self) -> bool {
        self.isr.members().len() < self.assignment.min_isr.0
    }

    fn replicated_outcome(&self) -> WaitOutcome {
        if self.isr.maximal().count() < self.assignment.min_isr.0 {
            WaitOutcome::NotEnoughReplicasAfterAppend
        } else {
            WaitOutcome::Replicated
        }
    }

    pub(super) fn validate_append(
        &self,
        acks: Acks,
        is_duplicate: impl FnOnce() -> bool,
    ) -> Result<LeaderEpoch, ProduceRefusal> {
        let isr = self.isr.members().len();
        let required = self.assignment.min_isr.0;
        if acks == Acks::All && isr < required && !is_duplicate() {
            return Err(ProduceRefusal::NotEnoughReplicas { isr, required });
        }
        Ok(self.assignment.state.leader_epoch)
    }

    pub(super) fn await_replication(&mut self, waiter: WaiterId, required: Offset) -> Vec<Effect> {
        assert!(
            required <= self.log.end.0,
            "a waiter must wait only for appended offsets"
        );
        let waits = !mutants::is_selected(Mutant::AcknowledgedBeforeReplicated);
        if required <= self.log.high_watermark.0 || !waits {
            return vec![Effect::Completed {
                waiter,
                outcome: self.replicated_outcome(),
            }];
        }
        self.waiters.add(waiter, required);
        Vec::new()
    }

    pub(super) fn cancel_waiter(&mut self, waiter: WaiterId) {
        self.waiters.remove(waiter);
        self.delete_records_waiters.remove(waiter);
        self.leadership_waiters.remove(&waiter);
    }

    pub(super) fn assignment(&self) -> &ReplicaAssignment {
        &self.assignment
    }

    /// Returns the offsets of the local log.
    #[must_use]
    pub fn log(&self) -> LogOffsets {
        self.log
    }

    /// Returns the start offset of this leader epoch. A follower must reach it to join the ISR (F-31), and a high
    /// watermark below it is not final (L-49).
    #[must_use]
    pub fn epoch_start(&self) -> LogEnd {
        self.epoch_start
    }

    /// Returns the ISR.
    #[must_use]
    pub fn isr(&self) -> &Isr {
        &self.isr
    }

    /// Returns the progress of each follower.
    #[must_use]
    pub fn followers(&self) -> &BTreeMap<BrokerId, FollowerProgress> {
        &self.followers
    }

    /// Returns the time of the next check for lagging followers.
    #[must_use]
    pub fn next_shrink_check(&self) -> Moment {
        self.next_shrink_check
    }
}

fn followers(assignment: &ReplicaAssignment, at: Moment) -> BTreeMap<BrokerId, FollowerProgress> {
    let state = &assignment.state;
    let others = state.replicas.iter().filter(|broker| **broker != assignment.me);
    others
        .map(|broker| {
            let is_in_isr = state.isr.contains(broker);
            (
                *broker,
                if is_in_isr {
                    FollowerProgress::for_isr_member(at)
                } else {
                    FollowerProgress::default()
                },
            )
        })
        .collect()
}
