//! Recovers a quorum after most controllers have lost their data. At an operator's request, the quorum continues with
//! the best remaining log, and every controller becomes a voter on its current disk.
//!
//! This module must not run automatically: data that only the lost disks had is discarded, and those disks may still
//! come back. Must not run while any controller is unresponsive or a majority remains: that would create two histories.

use std::collections::BTreeMap;

use controller_core::voters::members::{DesiredRole, MemberRole, QuorumMember, QuorumMembers};
use futures::StreamExt;
use grpc::v1;
use ids::{ControllerId, Term};
use metadata::feature::RequiredLevel;
use metadata::rollback::recovery_term;
use openraft::async_runtime::WatchReceiver;
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use openraft::{EntryPayload, Membership};

use super::encoding::{decode_members, encode_membership};
use crate::quorum::raft_node::RaftNode;
use crate::quorum::transport::probe::locate_all;
use crate::quorum::types::{CommittedLeader, Entry, LogId, Peer, Vote, position, raft_id, wire_id};

/// The terms to skip if a controller runs a release that cannot replay the records of a recovery. The step is too small
/// to make the next active controller write them.
const TERMS_SKIPPED_FOR_EARLIER_RELEASES: u64 = 1_000;
/// Stands for the leader of a term that no member has won. No controller has this ID.
const NO_LEADER: u64 = i32::MAX as u64;

/// The probe replies of all current and desired voters.
type ProbeReplies = BTreeMap<u64, v1::ProbeReply>;

impl RaftNode {
    /// Recovers the quorum from this member's log. If `execute` is false, only checks that it could.
    ///
    /// # Errors
    /// A message for the operator.
    pub(crate) async fn recover(&self, execute: bool, wall_time_ms: i64) -> Result<v1::RecoverReply, String> {
        if self.store.is_uninitialized() {
            return Err("it has no metadata log".into());
        }
        let own = self
            .peers
            .address_book()
            .member(self.peers.controller_id())
            .cloned();
        if own.is_some_and(|member| {
            member.desired_role == DesiredRole::Removed && !member.is_or_will_be_voter()
        }) {
            return Err("it was removed from the quorum".into());
        }
        let replies = self.probe_all_voters().await?;
        let known = self.raft.metrics().borrow_watched().membership_config.clone();
        let lost = lost_voters(self.peers.me(), known.membership(), &replies)?;
        if execute {
            let term = next_term(self.status().term, &replies, wall_time_ms);
            self.force_membership(decode_members(known.membership()), &replies, lost[0], term.0)
                .await?;
            tracing::warn!(
                ?lost,
                "recovered the quorum from this controller's log; metadata stored only on the lost \
                 controllers is lost"
            );
        }
        Ok(v1::RecoverReply {
            survivor: self.peers.controller_id().0,
            lost: lost.into_iter().map(wire_id).collect(),
        })
    }

    async fn probe_all_voters(&self) -> Result<ProbeReplies, String> {
        let own = self.handle_probe(&v1::ProbeRequest::default()).await;
        let mut replies = ProbeReplies::new();
        let mut others = self
            .peers
            .address_book()
            .members_matching(QuorumMember::is_or_will_be_voter);
        others.remove(&self.peers.controller_id());
        for (id, probe) in locate_all(&self.peers, others).collect::<BTreeMap<_, _>>().await {
            let probe = probe.ok_or_else(|| {
                let address = self.address_of(id).unwrap_or_default();
                format!(
                    "controller {id} does not respond at {address}; start it, with an empty directory if \
                 its data is lost"
                )
            })?;
            let address = probe.address;
            let reply = v1::ProbeReply {
                address,
                ..probe.reply
            };
            if !reply.cluster_id.is_empty() && reply.cluster_id != own.cluster_id {
                return Err(format!("controller {id} belongs to cluster {}", reply.cluster_id));
            }
            if let Some(difference) = probe.foreign_reason {
                return Err(format!(
                    "controller {id} belongs to another cluster: {difference}"
                ));
            }
            replies.insert(raft_id(id), reply);
        }
        replies.insert(self.peers.me(), own);
        Ok(replies)
    }

    /// Appends the new membership as if `lost` had sent it as the leader of a later term. An ordinary election follows,
    /// which this log wins because no other has an entry of that term.
    async fn force_membership(
        &self,
        mut members: QuorumMembers,
        replies: &ProbeReplies,
        lost: u64,
        term: u64,
    ) -> Result<(), String> {
        for reply in replies.values() {
            let member = QuorumMember {
                address: reply.address.clone(),
                directory: reply.directory.clone(),
                role: MemberRole::Voter,
                desired_role: DesiredRole::Vote,
            };
            members.insert(ControllerId(reply.id), member);
        }
        let membership = encode_membership(&members)?;
        let last = self.last_log_id().await;
        let id = LogId::new(CommittedLeader::new(term), position(last));
        let request = AppendEntriesRequest {
            vote: Vote::new_committed(term, lost),
            prev_log_id: last,
            entries: vec![Entry::new(id, EntryPayload::Membership(membership))],
            leader_commit: None,
        };
        match self.raft.append_entries(request).await {
            Ok(Ok(_)) => Ok(()),
            Ok(_) => Err("its log changed during the recovery; try again".into()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Makes this leader step down as if it had a message from a leader of `term`. The next election is in a higher term.
    pub async fn raise_term(&self, term: Term) {
        if term <= self.status().term {
            return;
        }
        tracing::info!(%term, "raising the term above those of the lost metadata history");
        let request = AppendEntriesRequest {
            vote: Vote::new_committed(term.0, NO_LEADER),
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        if let Err(error) = self.raft.append_entries(request).await {
            tracing::warn!(%error, "cannot raise the term");
        }
    }
}

/// Returns the term in which the recovered quorum continues.
fn next_term(current: Term, replies: &ProbeReplies, wall_time_ms: i64) -> Term {
    let required = RequiredLevel::FOR_ROLLBACKS;
    let is_enough =
        |range: &v1::FeatureRange| range.name == required.feature && i32::from(required.level) <= range.max;
    if replies.values().all(|reply| reply.features.iter().any(is_enough)) {
        recovery_term(current, wall_time_ms)
    } else {
        Term(current.0 + TERMS_SKIPPED_FOR_EARLIER_RELEASES)
    }
}

/// Returns the other voters whose directories are lost, provided that no majority remains and `me` has the best
/// remaining log. The list is never empty.
fn lost_voters(me: u64, known: &Membership<u64, Peer>, replies: &ProbeReplies) -> Result<Vec<u64>, String> {
    let has_same_directory = |id: &u64| {
        let both = known.get_node(id).zip(replies.get(id));
        both.is_some_and(|(peer, reply)| peer.directory == reply.directory)
    };
    let lost: Vec<u64> = known
        .voter_ids()
        .filter(|id| *id != me && !has_same_directory(id))
        .collect();
    let mut configs = known.get_joint_config().iter();
    if lost.is_empty()
        || configs.all(|voters| voters.len() < 2 * voters.iter().filter(|id| has_same_directory(id)).count())
    {
        return Err(
            "a majority of the voters still has its data and restores the others automatically".into(),
        );
    }
    let best = replies
        .iter()
        .max_by_key(|(_, reply)| (reply.last.map(|last| (last.term, last.index)), !reply.pristine));
    match best {
        Some((best, _)) if *best != me => Err(format!(
            "the quorum must be recovered from controller {best}, which has the newest log"
        )),
        _ => Ok(lost),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the nodes of five that could recover the quorum, given each node's log end or `None` for a new disk.
    fn recoverable_nodes(ends: [Option<(u64, u64)>; 5]) -> Vec<(u64, Vec<u64>)> {
        let peer = || Peer {
            address: String::new(),
            directory: "old".into(),
        };
        let nodes: BTreeMap<u64, Peer> = (0..5).map(|id| (id, peer())).collect();
        let known = Membership::new(vec![(0..5).collect()], nodes).unwrap();
        let reply = |end: Option<(u64, u64)>| v1::ProbeReply {
            directory: end.map_or("new", |_| "old").into(),
            pristine: end.is_none(),
            last: end.map(|(term, index)| v1::LogPosition { term, index }),
            ..v1::ProbeReply::default()
        };
        let replies: ProbeReplies = (0..).zip(ends.map(reply)).collect();
        (0..5)
            .filter_map(|id| Some((id, lost_voters(id, &known, &replies).ok()?)))
            .collect()
    }

    #[test]
    fn recovery_uses_the_newest_log_and_is_rejected_while_a_majority_remains() {
        let (newer, longer) = (Some((4, 10)), Some((3, 99)));
        assert_eq!(
            recoverable_nodes([None, newer, None, longer, None]),
            [(1, vec![0, 2, 4])]
        );
        assert_eq!(recoverable_nodes([newer, newer, None, None, None]).len(), 1);
        assert_eq!(recoverable_nodes([newer, newer, longer, None, None]), []);
    }
}
