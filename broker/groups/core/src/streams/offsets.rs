//! Checks the member epoch of a streams group's offset requests (Z-4), and tells which offsets are in use.

use std::collections::BTreeSet;

use super::group::StreamsGroup;
use crate::refusal::Refusal;
use crate::request::{CommittedOffset, OffsetCommit, TxnCommit};
use crate::topology::Subtopology;
use crate::types::{Epoch, MemberId};

impl StreamsGroup {
    /// Validates a commit. An older member epoch is valid for the active tasks that the member has had ever since, so
    /// the move of another task does not abort its transaction.
    pub fn validate_offset_commit(
        &self,
        commit: &OffsetCommit,
        txn_commit: Option<TxnCommit>,
    ) -> Result<(), Refusal> {
        let epoch = commit.generation;
        let is_anonymous_txn = txn_commit.is_some() && commit.member.is_empty() && commit.instance.is_none();
        if epoch < Epoch::JOIN && (self.is_empty() || is_anonymous_txn) {
            return Ok(());
        }
        let current = &self.validate_member(&commit.member, None)?.current;
        if txn_commit.is_none() && !commit.supports_member_epoch {
            return Err(Refusal::MemberEpochUnsupported);
        }
        let is_still_active = |offset: &CommittedOffset| {
            let task = self
                .layout
                .as_ref()
                .ok()
                .and_then(|layout| layout.task_of(&offset.topic, offset.partition));
            task.and_then(|task| current.active_since(&task))
                .is_some_and(|since| since <= epoch)
        };
        if epoch == current.epoch || (epoch < current.epoch && commit.offsets.iter().all(is_still_active)) {
            Ok(())
        } else if commit.supports_member_epoch {
            Err(Refusal::StaleMemberEpoch)
        } else {
            Err(Refusal::IllegalGeneration)
        }
    }

    /// Validates a member's OffsetFetch.
    pub fn validate_offset_fetch(&self, id: &MemberId, epoch: Epoch) -> Result<(), Refusal> {
        let current = &self.validate_member(id, None)?.current;
        if epoch == current.epoch {
            Ok(())
        } else {
            Err(Refusal::StaleMemberEpoch)
        }
    }

    /// Returns the input topics while the group has members.
    pub fn topics_in_use(&self) -> BTreeSet<&[u8]> {
        if self.is_empty() {
            return BTreeSet::new();
        }
        let topics = self
            .topology
            .iter()
            .flat_map(|topology| &topology.subtopologies)
            .flat_map(Subtopology::input_topics);
        topics.map(|name| name.as_str().as_bytes()).collect()
    }

    /// Returns when the last member left, in ms since 1970. That is when the empty target assignment was computed.
    pub fn empty_since_ms(&self) -> Option<i64> {
        self.is_empty().then_some(self.target.timestamp_ms)
    }
}
