//! A replica that leads: it knows how far its followers are, moves the watermark, and asks for changes of the in-sync
//! set. Two laws stand above everything here:
//! 1. the watermark never passes the log end of anyone who is, or may already be, in sync (F-34);
//! 2. the watermark never moves while the in-sync set is below its minimum (F-35).

mod high_watermark;

use std::collections::BTreeMap;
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
    /// Where the log ended when this leadership began.
    epoch_start: LogEnd,
    isr: Isr,
    /// The newest partition epoch known, from the image or from an answer of the controller (R5.54).
    partition_epoch: PartitionEpoch,
    /// Every replica but this one.
    followers: BTreeMap<BrokerId, FollowerProgress>,
    waiters: Waiters,
    /// Requests to delete records, by the log start that every replica must have reached. Apart, for they are rare.
    pub(super) delete_records_waiters: Box<Waiters>,
    lag_max: Duration,
    next_shrink_check: Moment,
}

impl LeaderState {
    /// Begins to lead: the epoch is written at the log's end, and nothing that an earlier leadership learned of the
    /// followers counts any longer (F-37).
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
            log,
            waiters: Waiters::default(),
            delete_records_waiters: Box::default(),
            lag_max,
            next_shrink_check: at.after(lag_max / 2),
            assignment,
        };
        let mut effects = leader_state.epoch_started();
        effects.extend(leader_state.advance_high_watermark(at));
        (leader_state, effects)
    }

    /// Leads again under a newer epoch without having followed in between: the log was not touched by anyone else, so
    /// those who wait go on waiting.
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

    /// Whether `new` leaves this leadership as it is: the same one, or an older state than is known (R5.54).
    pub(super) fn is_same_leadership(&self, new: &ReplicaAssignment) -> bool {
        new.state.epoch < self.partition_epoch
            || new.is_local_leader() && new.state.leader_epoch == self.assignment.state.leader_epoch
    }

    /// Takes in what the image says of the same leadership. The peers' registrations and the minimum always count; the
    /// partition's own state only if it is newer than what is known. An equal one says nothing new, and a change that
    /// is on its way stays on its way.
    pub(super) fn update_assignment(&mut self, new: ReplicaAssignment, at: Moment) -> Vec<Effect> {
        let mut effects = Vec::new();
        let newer = self.partition_epoch < new.state.epoch;
        self.assignment.registrations.clone_from(&new.registrations);
        self.assignment.min_isr = new.min_isr;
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

    /// Replicas may come and go within one leadership (R3.61).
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

    /// The leadership is over: everyone who waits is told (F-38).
    pub(super) fn resign(mut self, outcome: WaitOutcome) -> Vec<Effect> {
        let completions = self
            .waiters
            .drain()
            .into_iter()
            .chain(self.delete_records_waiters.drain())
            .map(|waiter| Effect::Completed { waiter, outcome });
        std::iter::once(Effect::RoleChanged).chain(completions).collect()
    }

    pub(super) fn on_appended(&mut self, end: LogEnd, at: Moment) -> Vec<Effect> {
        assert!(self.log.end <= end, "an append never shortens a log");
        self.log.end = end;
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

    /// Asks for `follower` to join, if it holds everything that is committed and everything below this leadership, and
    /// its incarnation may be in sync (F-31, R3.57).
    fn maybe_expand_isr(&mut self, follower: BrokerId) -> Vec<Effect> {
        let progress = self.followers[&follower];
        let is_caught_up = progress
            .log_end
            .is_some_and(|end| self.log.high_watermark.0 <= end.0 && self.epoch_start <= end)
            || mutants::is_selected(Mutant::IsrExpandedBelowWatermark);
        let can_join = self.isr.is_committed()
            && !self.isr.maximal_contains(follower)
            && self.is_isr_eligible(follower, &progress);
        if !(is_caught_up && can_join) {
            return Vec::new();
        }
        let proposed_isr = self.isr.expand(vec![follower]);
        vec![self.propose_isr(&proposed_isr)]
    }

    /// Whether this incarnation of a follower may be in sync, as far as is known here (R3.57).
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
        // What the image has said since then is newer than this answer.
        if response.leader_epoch != self.assignment.state.leader_epoch
            || response.partition_epoch != self.partition_epoch
        {
            return Vec::new();
        }
        match response.outcome {
            Ok(state) => self.on_isr_committed(state, at),
            Err(IsrRefusal::Ineligible | IsrRefusal::NotAttempted) => {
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
        // The change may have ended a reassignment, and raised the minimum with it: only the image tells.
        if other_leadership || self.assignment.state.is_reassigning() || state.epoch < self.partition_epoch {
            self.isr.await_metadata();
            return Vec::new();
        }
        let changed = self.isr.members() != state.isr;
        // The image that tells of this change will not be newer than the answer, and is passed over.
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

    /// Asks for members that fell behind to leave (F-30). The set may fall below its minimum by that: the watermark
    /// then stands still, and the controller remembers who still has everything.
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
        let (isr, required) = (self.isr.members().len(), self.assignment.min_isr.0);
        if acks == Acks::All && isr < required && !is_duplicate() {
            return Err(ProduceRefusal::NotEnoughReplicas { isr, required });
        }
        Ok(self.assignment.state.leader_epoch)
    }

    pub(super) fn await_replication(&mut self, waiter: WaiterId, required: Offset) -> Vec<Effect> {
        assert!(
            required <= self.log.end.0,
            "a waiter waits only for appended offsets"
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
    }

    pub(super) fn assignment(&self) -> &ReplicaAssignment {
        &self.assignment
    }

    /// What its own log holds.
    #[must_use]
    pub fn log(&self) -> LogOffsets {
        self.log
    }

    /// Where this leadership began: no follower that ends before it may join (F-31), and no offset below the watermark
    /// that lies before it is final (L-49).
    #[must_use]
    pub fn epoch_start(&self) -> LogEnd {
        self.epoch_start
    }

    /// Who is in sync.
    #[must_use]
    pub fn isr(&self) -> &Isr {
        &self.isr
    }

    /// How far the followers are.
    #[must_use]
    pub fn followers(&self) -> &BTreeMap<BrokerId, FollowerProgress> {
        &self.followers
    }

    /// When it looks for followers that fell behind next.
    #[must_use]
    pub fn next_shrink_check(&self) -> Moment {
        self.next_shrink_check
    }

    /// How many produce waits are open.
    #[must_use]
    pub fn waiter_count(&self) -> usize {
        self.waiters.len()
    }
}

fn followers(assignment: &ReplicaAssignment, at: Moment) -> BTreeMap<BrokerId, FollowerProgress> {
    let state = &assignment.state;
    let others = state.replicas.iter().filter(|broker| **broker != assignment.me);
    others
        .map(|broker| {
            let isr = state.isr.contains(broker);
            (
                *broker,
                if isr {
                    FollowerProgress::for_isr_member(at)
                } else {
                    FollowerProgress::default()
                },
            )
        })
        .collect()
}
