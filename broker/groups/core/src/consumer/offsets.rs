//! Checks the member epoch of offset requests (G-46, G-49, G-52), and tells which offsets are in use (G-53, G-55).

use std::collections::BTreeSet;

use ids::{PartitionId, PartitionIndex};

use super::group::{ConsumerGroup, Member};
use crate::refusal::Refusal;
use crate::request::{CommittedOffset, OffsetCommit, TxnCommit};
use crate::types::{Epoch, MemberId};

impl ConsumerGroup {
    /// Validates a commit. An older member epoch is valid for partitions that the member has owned ever since
    /// (KIP-1251), so a rebalance of other partitions does not fail a commit or abort a transaction.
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
        let member = self.validate_member(&commit.member, None)?;
        if member.metadata.classic.is_none() && txn_commit.is_none() && !commit.supports_member_epoch {
            return Err(Refusal::MemberEpochUnsupported);
        }
        let is_still_owned = |offset: &CommittedOffset| {
            let index = PartitionIndex(offset.partition);
            let assigned_at = offset
                .topic_id
                .and_then(|topic| member.current.assigned_at(PartitionId { topic, index }));
            assigned_at.is_some_and(|assigned_at| assigned_at <= epoch)
        };
        if epoch == member.current.epoch
            || (epoch < member.current.epoch && commit.offsets.iter().all(is_still_owned))
        {
            Ok(())
        } else if commit.supports_member_epoch {
            Err(wrong_epoch(member))
        } else {
            Err(Refusal::IllegalGeneration)
        }
    }

    /// Validates a member's OffsetFetch.
    pub fn validate_offset_fetch(&self, id: &MemberId, epoch: Epoch) -> Result<(), Refusal> {
        let member = self.validate_member(id, None)?;
        if epoch == member.current.epoch {
            Ok(())
        } else {
            Err(wrong_epoch(member))
        }
    }

    /// Returns the subscribed topic names, or `None` while a regular expression is not resolved.
    pub fn topics_in_use(&self) -> Option<BTreeSet<&[u8]>> {
        let names = self
            .subscribed_topics()
            .into_iter()
            .map(|name| name.as_str().as_bytes());
        (!self.has_unresolved_regex()).then(|| names.collect())
    }

    /// Returns when the last member left, in ms since 1970. That is when the empty target assignment was computed.
    pub fn empty_since_ms(&self) -> Option<i64> {
        self.is_empty().then_some(self.target.timestamp_ms)
    }
}

fn wrong_epoch(member: &Member) -> Refusal {
    match member.metadata.classic {
        Some(_) => Refusal::IllegalGeneration,
        None => Refusal::StaleMemberEpoch,
    }
}
