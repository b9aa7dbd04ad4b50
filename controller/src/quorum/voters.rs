//! Carries out [`controller_core::voters`]: looks at the controllers, writes one seat at a time, and waits with an operator.
//!
//! Must not decide who gets a vote; must not write on another membership than the one that was decided on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use controller_core::refusal::Refusal;
use controller_core::voters::seats::{
    DesiredRole, MemberRole, MembershipView, ProbedController, QuorumMember, QuorumMembers,
};
use controller_core::voters::steps::{self, ReconcileStep};
use controller_core::voters::wishes::VoterRequest;
use futures::StreamExt;
use ids::ControllerId;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::Precondition;
use openraft::{ChangeMembers, EntryPayload};

use super::member::Quorum;
use super::probing::{Found, look_for_all};
use super::seating::{self, membership_of, seats_in};
use super::types::{LogId, raft_id};

const LOOK_INTERVAL: Duration = Duration::from_millis(200);
/// A step that takes longer is looked at anew.
const WRITE_TIME: Duration = Duration::from_secs(1);
/// How long an operator is kept waiting (R5.13); less than a broker waits for one answer.
const WISH_TIME: Duration = Duration::from_secs(2);
const WISH_INTERVAL: Duration = Duration::from_millis(20);

/// The entry of the membership that something was decided on.
type Basis = Option<LogId>;

/// What a leader has told its operator.
#[derive(Default)]
struct Told {
    /// Who had a vote on another disk.
    returning: BTreeSet<ControllerId>,
    /// Who is left out, on which directory.
    left_out: BTreeMap<ControllerId, String>,
}

impl Quorum {
    /// Makes votes follow claims whenever this node leads.
    pub(super) async fn keep_votes(&self) {
        let mut told = Told::default();
        loop {
            if self.leads_live_quorum(None) && self.is_halfway() {
                self.finish_change().await;
            }
            if self.take_step(&mut told).await.is_none() {
                tokio::time::sleep(LOOK_INTERVAL).await;
            }
        }
    }

    /// Nothing, where no seat has changed.
    async fn take_step(&self, told: &mut Told) -> Option<()> {
        let sighted = self.sight(&self.situation()?.0).await;
        // That may have taken its time.
        let (now, basis) = self.situation()?;
        let now = MembershipView {
            probed: sighted,
            ..now
        };
        told.of_those_left_out(&now);
        let ReconcileStep::SetMember(id, seat) = steps::next_step(&now)? else {
            self.hand_over(WRITE_TIME).await;
            return None;
        };
        let written =
            tokio::time::timeout(WRITE_TIME, self.write(&now.members, basis, id, seat.clone())).await;
        written
            .ok()?
            .map_err(|why| tracing::debug!(why, "a seat was not changed"))
            .ok()?;
        told.of_step(id, now.members.get(&id), seat.as_ref());
        Some(())
    }

    /// What this node knows, if it leads and no change is open (R5.14).
    fn situation(&self) -> Option<(MembershipView, Basis)> {
        let is_free = self.leads_live_quorum(None) && !self.is_halfway();
        let metrics = self.raft.metrics();
        let seen = metrics.borrow_watched();
        let basis = *seen.membership_config.log_id();
        if !is_free || basis != *seen.committed_membership_config.log_id() {
            return None;
        }
        let (seats, contacts) = (
            seats_in(seen.membership_config.membership()),
            self.addressing.contacts(),
        );
        let now = MembershipView {
            leader: self.addressing.controller_id(),
            static_voters: contacts.listed.keys().copied().collect(),
            is_static_config: contacts.servers.is_empty() && !contacts.auto_join,
            responsive: seats
                .keys()
                .copied()
                .filter(|id| self.answers(&seen, raft_id(*id)))
                .collect(),
            caught_up: self.trials.lock().steady(&seen),
            probed: BTreeMap::new(),
            members: seats,
        };
        Some((now, basis))
    }

    /// Looks for everybody about whom something may have to be done.
    async fn sight(&self, now: &MembershipView) -> BTreeMap<ControllerId, Option<ProbedController>> {
        let mut open = self.addressing.whereabouts().others();
        open.retain(|id| {
            let Some(seat) = now.members.get(id) else {
                return true;
            };
            let is_waiting = seat.role != MemberRole::Voter && seat.desired_role != DesiredRole::Removed;
            let has_moved = self.addressing.whereabouts().address(*id) != Some(&seat.address);
            is_waiting || has_moved || !now.responsive.contains(id)
        });
        let found = look_for_all(&self.addressing, open);
        let sighted = found.map(|(id, found)| (id, found.and_then(|found| self.sighting(found))));
        let mut sighted: BTreeMap<_, _> = sighted.collect().await;
        let own = ProbedController {
            address: self.addressing.contacts().own.clone(),
            directory: self.addressing.directory().to_owned(),
            ..ProbedController::default()
        };
        sighted.insert(now.leader, Some(own));
        sighted
    }

    fn sighting(&self, Found { address, reply }: Found) -> Option<ProbedController> {
        self.addressing
            .may_belong(&reply.cluster_id)
            .then_some(ProbedController {
                address,
                directory: reply.directory,
                is_static_voter: reply.is_listed,
                auto_join: reply.auto_join,
                claims_to_be_voter: !reply.pristine && !reply.is_learning,
            })
    }

    /// Commits one seat, in one entry.
    async fn write(
        &self,
        before: &QuorumMembers,
        basis: Basis,
        id: ControllerId,
        seat: Option<QuorumMember>,
    ) -> Result<(), String> {
        let unchanged = [Precondition::LastMembershipLogId {
            last_membership_log_id: basis,
        }];
        let written = match (before.get(&id), seat) {
            (Some(held), Some(seat)) if *held == seat => return Ok(()),
            (Some(held), Some(seat)) if held.role == seat.role => {
                let change = ChangeMembers::SetNodes([seating::node((&id, &seat))].into());
                self.raft.change_membership_if(change, true, unchanged).await
            }
            #[cfg(feature = "mutants")]
            (_, Some(seat)) if seat.role == MemberRole::Voter && crate::mutants::two_changes_at_once() => {
                let all = before
                    .iter()
                    .filter(|(_, seat)| seat.role == MemberRole::Learner && seat.is_or_will_be_voter());
                let change = ChangeMembers::AddVoterIds(all.map(|(id, _)| raft_id(*id)).collect());
                self.raft.change_membership(change, true).await
            }
            (_, seat) => {
                let mut after = before.clone();
                after.remove(&id);
                after.extend(seat.map(|seat| (id, seat)));
                self.raft
                    .append_membership(membership_of(&after)?, EntryPayload::Blank, unchanged)
                    .await
            }
        };
        written.map(drop).map_err(|error| error.to_string())
    }

    /// Carries an operator's wish out, or only judges it. What is not possible yet is waited for a moment.
    ///
    /// # Errors
    /// Why it does not hold. Once it is written down it is carried out all the same, and the refusal says so.
    pub async fn change_voter(&self, wish: &VoterRequest, validate_only: bool) -> Result<(), Refusal> {
        let mut why = "another change of the voters is open".to_owned();
        let trying = async {
            loop {
                match self.write_down(wish, validate_only).await {
                    Ok(true) => break,
                    Ok(false) => {}
                    Err(Refusal::VotersNotYet(reason)) => why = reason,
                    Err(refusal) => return Err(refusal),
                }
                tokio::time::sleep(WISH_INTERVAL).await;
            }
            why = "the change is written down, and is made as soon as the controllers answer".to_owned();
            while !validate_only && !wish.is_complete(&self.seats()) {
                tokio::time::sleep(WISH_INTERVAL).await;
            }
            Ok(())
        };
        let done = tokio::time::timeout(WISH_TIME, trying).await;
        done.unwrap_or(Err(Refusal::VotersNotYet(why)))
    }

    /// False while another change is in the way.
    async fn write_down(&self, wish: &VoterRequest, validate_only: bool) -> Result<bool, Refusal> {
        if !self.leads_live_quorum(None) {
            return Err(Refusal::NotActive);
        }
        let Some((now, basis)) = self.situation() else {
            return Ok(false);
        };
        if !validate_only && wish.is_complete(&now.members) {
            return Ok(true);
        }
        let seat = wish.validate(&now)?;
        Ok(validate_only
            || self
                .write(&now.members, basis, wish.controller, seat)
                .await
                .is_ok())
    }

    /// Releases with static voters make a change in two entries. Where the lead was lost between them nobody writes the second, and until then
    /// the old voters need a majority as well as the new ones: of two old ones neither could go.
    fn is_halfway(&self) -> bool {
        let known = self.raft.metrics().borrow_watched().membership_config.clone();
        1 < known.membership().get_joint_config().len()
    }

    /// Who loses his vote by it stays a learner, or he would never hear of it.
    async fn finish_change(&self) {
        let second = self
            .raft
            .change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), true);
        // Otherwise the next look finds it open again.
        if let Ok(Ok(_)) = tokio::time::timeout(WRITE_TIME, second).await {
            tracing::info!("a change of the voters that was left halfway is finished");
        }
    }
}

impl Told {
    fn of_step(&mut self, id: ControllerId, before: Option<&QuorumMember>, after: Option<&QuorumMember>) {
        let Some(seat) = after else {
            return tracing::info!(controller = id.0, "an observer is gone");
        };
        let is_replaced = before.is_some_and(|before| before.directory != seat.directory);
        let what = match (before.map(|before| before.role), seat.role) {
            _ if is_replaced && seat.desired_role == DesiredRole::Vote => {
                self.returning.insert(id);
                "taking a controller back, on another data directory"
            }
            (Some(MemberRole::Learner), MemberRole::Voter) if self.returning.remove(&id) => {
                "controller has its vote again"
            }
            (Some(MemberRole::Learner), MemberRole::Voter) => "controller has got a vote",
            (Some(MemberRole::Voter), MemberRole::Learner) => "controller has no vote any more",
            (None | Some(MemberRole::Vacant), MemberRole::Learner) => "controller is sent the log",
            (_, MemberRole::Vacant) => "controller is not sent the log",
            _ => "controller's entry is updated",
        };
        tracing::info!(controller = id.0, seat.address, seat.directory, "{what}");
    }

    fn of_those_left_out(&mut self, now: &MembershipView) {
        for (id, seen) in &now.probed {
            let Some(seen) = seen.as_ref().filter(|seen| seen.claims_to_be_voter) else {
                continue;
            };
            if now
                .members
                .get(id)
                .is_none_or(|seat| seat.directory != seen.directory)
                && self.left_out.insert(*id, seen.directory.clone()).as_ref() != Some(&seen.directory)
            {
                tracing::warn!(
                    controller = id.0,
                    directory = seen.directory,
                    "a controller is left out: its directory believes in a vote that this quorum does not give it. Start it on \
                     an empty one"
                );
            }
        }
    }
}
