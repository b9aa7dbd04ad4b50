//! Starts an empty store from a snapshot and a voter set, for a restore. Every voter gets the same snapshot with the
//! same log ID, so the logs agree and an ordinary election follows.

use std::io;

use bytes::Bytes;
use controller_core::voters::members::{DesiredRole, MemberRole, QuorumMember};
use grpc::v1;
use ids::ControllerId;
use openraft::EntryPayload;
use openraft::storage::RaftLogStorage;

use super::encoding::encode_membership;
use crate::quorum::raft_node::RaftNode;
use crate::quorum::storage::open::RaftStorage;
use crate::quorum::storage::snapshots::SnapshotContents;
use crate::quorum::types::{CommittedLeader, LogId, SnapshotMeta, StoredMembership, Vote, raft_id};

impl RaftStorage {
    /// Durably installs a snapshot as the whole log of an uninitialized store.
    ///
    /// # Errors
    /// I/O errors. The store must not be used in that case.
    pub async fn install_seed(
        &mut self,
        me: ControllerId,
        header: &v1::SeedHeader,
        contents: SnapshotContents,
    ) -> io::Result<()> {
        assert!(self.is_uninitialized(), "a seed must not be installed over a log");
        let member = |voter: &v1::SeedVoter| {
            let member = QuorumMember {
                address: voter.address.clone(),
                directory: voter.directory.clone(),
                role: MemberRole::Voter,
                desired_role: DesiredRole::Vote,
            };
            (ControllerId(voter.id), member)
        };
        let membership = encode_membership(&header.voters.iter().map(member).collect());
        let last = LogId::new(CommittedLeader::new(header.term), header.index);
        let meta = SnapshotMeta {
            last_log_id: Some(last),
            last_membership: StoredMembership::new(Some(last), membership.map_err(io::Error::other)?),
        };
        let file = self.snapshots.write(&meta, &contents)?;
        self.store.purge(last).await?;
        // The snapshot's term had no leader, and must never get one. Saving the vote also syncs the purge.
        self.store
            .save_vote(&Vote::new(header.term + 1, raft_id(me)))
            .await?;
        self.latest_snapshot = Some((meta, file, contents));
        Ok(())
    }
}

impl RaftNode {
    /// Returns the batches in this member's log, committed or not.
    pub fn stored_batches(&self) -> Vec<Bytes> {
        let entries = self.store.entries().into_iter();
        let batches = entries.filter_map(|entry| match entry.payload {
            EntryPayload::Normal(proposal) => Some(proposal.0),
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
        });
        batches.collect()
    }
}
