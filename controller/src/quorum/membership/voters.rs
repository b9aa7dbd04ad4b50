//! The shell for [`controller_core::voters`]: probes the controllers, writes one membership change at a time, and waits
//! for operators' requests to complete.
//!
//! This module must not decide which controllers vote. Must not write a change on top of another membership than the
//! one it was decided on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use controller_core::refusal::Refusal;
use controller_core::voters::members::{
    DesiredRole, MemberRole, MembershipView, ProbedController, QuorumMember, QuorumMembers,
};
use controller_core::voters::reconcile::{self, ReconcileStep};
use controller_core::voters::requests::VoterRequest;
use futures::StreamExt;
use ids::ControllerId;
use openraft::async_runtime::Instant;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::Precondition;
use openraft::type_config::TypeConfigExt;
use openraft::{ChangeMembers, EntryPayload};

use super::encoding::{self, decode_members, encode_membership};
use crate::quorum::raft_node::RaftNode;
use crate::quorum::transport::probe::{ProbeResult, locate_all};
use crate::quorum::types::{LogId, RaftInstant, TypeConfig, raft_id};

const RECONCILE_INTERVAL: Duration = Duration::from_millis(200);
/// A step that takes longer is decided again.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum wait for an operator's request (R5.13). Shorter than a broker's request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const REQUEST_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The probe only selects a log message, and must hardly delay the exit, which starts the election.
const STOP_PROBE_TIMEOUT: Duration = Duration::from_millis(50);

/// The log ID of the membership that a change was decided on.
type MembershipLogId = Option<LogId>;

/// The state that the leader needs to log membership changes.
#[derive(Default)]
struct MembershipLogger {
    /// Former voters that are rejoining with a new disk.
    returning: BTreeSet<ControllerId>,
    /// Excluded controllers that were already logged, with their directories.
    excluded: BTreeMap<ControllerId, String>,
}

/// The time since which each member has not responded to this leader.
#[derive(Default)]
struct Absences(BTreeMap<ControllerId, RaftInstant>);

impl RaftNode {
    /// Moves actual roles toward desired roles whenever this node leads.
    pub(crate) async fn reconcile_voters(&self) {
        let mut logger = MembershipLogger::default();
        let mut absences = Absences::default();
        loop {
            if self.status().leader_term().is_none() {
                absences = Absences::default();
            }
            if self.leads_live_quorum(None) && self.is_joint_config() {
                self.leave_joint_config().await;
            }
            if self.reconcile_once(&mut logger, &mut absences).await.is_none() {
                tokio::time::sleep(RECONCILE_INTERVAL).await;
            }
        }
    }

    /// Applies one step. Returns `None` if no member changed.
    async fn reconcile_once(&self, logger: &mut MembershipLogger, absences: &mut Absences) -> Option<()> {
        let probed = self.probe_members(&self.membership_view()?.0).await;
        // Probing takes time, so refresh the view.
        let (view, membership_log_id) = self.membership_view()?;
        let view = MembershipView {
            probed,
            absent_for: absences.update(&view),
            ..view
        };
        logger.log_excluded(&view);
        let ReconcileStep::SetMember(id, member) = reconcile::next_step(&view)? else {
            self.transfer_leadership(WRITE_TIMEOUT).await;
            return None;
        };
        let written = tokio::time::timeout(
            WRITE_TIMEOUT + self.replication_allowance(),
            self.write_member(&view.members, membership_log_id, id, member.clone()),
        )
        .await;
        written
            .ok()?
            .map_err(|reason| tracing::debug!(why = reason, "cannot update a quorum member"))
            .ok()?;
        logger.log_change(id, view.members.get(&id), member.as_ref());
        Some(())
    }

    /// Returns this node's view, if it leads and no change is in progress (R5.14).
    fn membership_view(&self) -> Option<(MembershipView, MembershipLogId)> {
        let is_free = self.leads_live_quorum(None) && !self.is_joint_config();
        let metrics = self.raft.metrics();
        let current = metrics.borrow_watched();
        let membership_log_id = *current.membership_config.log_id();
        if !is_free || membership_log_id != *current.committed_membership_config.log_id() {
            return None;
        }
        let members = decode_members(current.membership_config.membership());
        let quorum_config = self.peers.quorum_config();
        let view = MembershipView {
            leader: self.peers.controller_id(),
            static_voters: quorum_config.static_voters.keys().copied().collect(),
            is_static_config: quorum_config.bootstrap_servers.is_empty() && !quorum_config.auto_join,
            responsive: members
                .keys()
                .copied()
                .filter(|id| self.is_responsive(&current, raft_id(*id)))
                .collect(),
            caught_up: self
                .learner_catch_up
                .lock()
                .caught_up_members(&current, self.replication_allowance()),
            absent_for: BTreeMap::new(),
            probed: BTreeMap::new(),
            members,
        };
        Some((view, membership_log_id))
    }

    /// Returns true if enough other voters respond now to elect a leader without this controller.
    pub async fn can_elect_another(&self) -> bool {
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let mut targets = self.peers.address_book().others();
        targets.retain(|id| voters.contains(&raft_id(*id)));
        let majority = voters.len() / 2 + 1;
        let responses =
            locate_all(&self.peers, targets).filter(|(_, found)| std::future::ready(found.is_some()));
        let counted = tokio::time::timeout(STOP_PROBE_TIMEOUT, responses.take(majority).count());
        counted.await == Ok(majority)
    }

    /// Probes every controller that may need a change.
    async fn probe_members(&self, view: &MembershipView) -> BTreeMap<ControllerId, Option<ProbedController>> {
        let mut targets = self.peers.address_book().others();
        targets.retain(|id| {
            let Some(member) = view.members.get(id) else {
                return true;
            };
            let is_waiting = member.role != MemberRole::Voter && member.desired_role != DesiredRole::Removed;
            let has_moved = self.peers.address_book().address(*id) != Some(&member.address);
            is_waiting || has_moved || !view.responsive.contains(id)
        });
        let results = locate_all(&self.peers, targets);
        let probed =
            results.map(|(id, results)| (id, results.and_then(|results| self.to_probed_controller(results))));
        let mut probed: BTreeMap<_, _> = probed.collect().await;
        let own = ProbedController {
            address: self.peers.quorum_config().advertised_address.clone(),
            directory: self.peers.directory().to_owned(),
            ..ProbedController::default()
        };
        probed.insert(view.leader, Some(own));
        probed
    }

    fn to_probed_controller(&self, probe: ProbeResult) -> Option<ProbedController> {
        let reply = probe.reply;
        probe.foreign_reason.is_none().then_some(ProbedController {
            address: probe.address,
            is_at_known_address: probe.is_at_known_address,
            is_duplicate: self.peers.conflicts().is_duplicate(&reply.directory),
            directory: reply.directory,
            is_static_voter: reply.is_listed,
            auto_join: reply.auto_join,
            claims_to_be_voter: !reply.pristine && !reply.is_learning,
        })
    }

    /// Commits a change to one member, as one log entry.
    async fn write_member(
        &self,
        before: &QuorumMembers,
        membership_log_id: MembershipLogId,
        id: ControllerId,
        member: Option<QuorumMember>,
    ) -> Result<(), String> {
        let unchanged = [Precondition::LastMembershipLogId {
            last_membership_log_id: membership_log_id,
        }];
        let written = match (before.get(&id), member) {
            (Some(current), Some(member)) if *current == member => return Ok(()),
            (Some(current), Some(member)) if current.role == member.role => {
                let change = ChangeMembers::SetNodes([encoding::encode_member((&id, &member))].into());
                self.raft.change_membership_if(change, true, unchanged).await
            }
            #[cfg(feature = "mutants")]
            (_, Some(member))
                if member.role == MemberRole::Voter && crate::mutants::two_changes_at_once() =>
            {
                let all = before
                    .iter()
                    .filter(|(_, member)| member.role == MemberRole::Learner && member.is_or_will_be_voter());
                let change = ChangeMembers::AddVoterIds(all.map(|(id, _)| raft_id(*id)).collect());
                self.raft.change_membership(change, true).await
            }
            (_, member) => {
                let mut after = before.clone();
                after.remove(&id);
                after.extend(member.map(|member| (id, member)));
                self.raft
                    .append_membership(encode_membership(&after)?, EntryPayload::Blank, unchanged)
                    .await
            }
        };
        written.map(drop).map_err(|error| error.to_string())
    }

    /// Applies or only validates an operator's request. If the change is not possible yet, waits briefly.
    ///
    /// # Errors
    /// The reason why the change is not complete. A change that is already recorded still takes effect, and the error
    /// says so.
    pub async fn change_voter(&self, request: &VoterRequest, validate_only: bool) -> Result<(), Refusal> {
        let mut cause = "another voter change is in progress".to_owned();
        let trying = async {
            loop {
                match self.try_change_voter(request, validate_only).await {
                    Ok(true) => break,
                    Ok(false) => {}
                    Err(Refusal::VotersNotYet(reason)) => cause = reason,
                    Err(refusal) => return Err(refusal),
                }
                tokio::time::sleep(REQUEST_POLL_INTERVAL).await;
            }
            cause =
                "the voter change is recorded and takes effect as soon as the controllers respond".to_owned();
            while !validate_only && !request.is_complete(&self.committed_members()) {
                tokio::time::sleep(REQUEST_POLL_INTERVAL).await;
            }
            Ok(())
        };
        let done = tokio::time::timeout(REQUEST_TIMEOUT, trying).await;
        done.unwrap_or(Err(Refusal::VotersNotYet(cause)))
    }

    /// Tries to record the change. Returns false while another change is in progress.
    async fn try_change_voter(&self, request: &VoterRequest, validate_only: bool) -> Result<bool, Refusal> {
        if !self.leads_live_quorum(None) {
            return Err(Refusal::NotActive);
        }
        let Some((view, membership_log_id)) = self.membership_view() else {
            return Ok(false);
        };
        if !validate_only && request.is_complete(&view.members) {
            return Ok(true);
        }
        let member = request.validate(&view)?;
        Ok(validate_only
            || self
                .write_member(&view.members, membership_log_id, request.controller, member)
                .await
                .is_ok())
    }

    /// Returns true in a joint configuration. Releases with static voters make a change in two entries. If leadership
    /// is lost in between, no node writes the second, and both the old and the new voters need a majority: neither of
    /// two old voters could fail.
    fn is_joint_config(&self) -> bool {
        let known = self.raft.metrics().borrow_watched().membership_config.clone();
        known.membership().get_joint_config().len() > 1
    }

    /// Leaves the joint configuration. A demoted voter stays a learner, or it would never learn of the change.
    async fn leave_joint_config(&self) {
        let second = self
            .raft
            .change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), true);
        // On failure, the next iteration retries.
        if let Ok(Ok(_)) = tokio::time::timeout(WRITE_TIMEOUT, second).await {
            tracing::info!("completed an interrupted voter change");
        }
    }
}

impl Absences {
    /// Returns how long each unresponsive member has been so.
    fn update(&mut self, view: &MembershipView) -> BTreeMap<ControllerId, Duration> {
        let absent = view.members.keys().filter(|id| !view.responsive.contains(id));
        self.0 = absent
            .map(|id| (*id, self.0.get(id).copied().unwrap_or_else(TypeConfig::now)))
            .collect();
        self.0.iter().map(|(id, since)| (*id, since.elapsed())).collect()
    }
}

impl MembershipLogger {
    fn log_change(&mut self, id: ControllerId, before: Option<&QuorumMember>, after: Option<&QuorumMember>) {
        let Some(member) = after else {
            return tracing::info!(controller = id.0, "removed an unresponsive observer");
        };
        let is_replaced = before.is_some_and(|before| before.directory != member.directory);
        let what = match (before.map(|before| before.role), member.role) {
            _ if is_replaced && member.desired_role == DesiredRole::Vote => {
                self.returning.insert(id);
                "taking a controller back into the quorum with a new data directory"
            }
            (Some(MemberRole::Learner), MemberRole::Voter) if self.returning.remove(&id) => {
                "the rejoined controller has caught up and has its vote again"
            }
            (Some(MemberRole::Learner), MemberRole::Voter) => "controller became a voter",
            (Some(MemberRole::Voter), MemberRole::Learner) => "controller is no longer a voter",
            (None | Some(MemberRole::Vacant), MemberRole::Learner) => {
                "started replicating the log to controller"
            }
            (_, MemberRole::Vacant) => "no longer replicating the log to controller",
            _ => "updated the membership entry of controller",
        };
        tracing::info!(controller = id.0, member.address, member.directory, "{what}");
    }

    fn log_excluded(&mut self, view: &MembershipView) {
        for (id, probed) in &view.probed {
            let Some(probed) = probed.as_ref().filter(|probed| probed.claims_to_be_voter) else {
                continue;
            };
            if view
                .members
                .get(id)
                .is_none_or(|member| member.directory != probed.directory)
                && self.excluded.insert(*id, probed.directory.clone()).as_ref() != Some(&probed.directory)
            {
                tracing::warn!(
                    controller = id.0,
                    directory = probed.directory,
                    "a controller is left out of the quorum: its directory lists it as a voter, but \
                     this quorum does not. Restart it with an empty directory"
                );
            }
        }
    }
}
