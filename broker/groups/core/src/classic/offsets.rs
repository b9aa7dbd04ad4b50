//! Checks who may commit offsets to a classic group.

use super::members::ClassicGroup;
use crate::classic_state::GroupState;
use crate::refusal::Refusal;
use crate::request::{OffsetCommit, TxnCommit};

impl ClassicGroup {
    /// Validates a commit (G-45). A transactional commit needs no member ID and does not wait for a rebalance (G-49).
    pub fn validate_offset_commit(
        &self,
        commit: &OffsetCommit,
        txn_commit: Option<TxnCommit>,
    ) -> Result<(), Refusal> {
        let has_generation = commit.generation.0 >= 0;
        if !has_generation && self.state == GroupState::Empty {
            return Ok(());
        }
        if has_generation || !commit.member.is_empty() || commit.instance.is_some() {
            self.validate_member(&commit.member, commit.instance.as_ref())?;
            if commit.generation != self.generation {
                return Err(Refusal::IllegalGeneration);
            }
        } else if txn_commit.is_none() {
            return Err(Refusal::UnknownMember);
        }
        if self.state == GroupState::CompletingRebalance && txn_commit.is_none() {
            return Err(Refusal::RebalanceInProgress);
        }
        Ok(())
    }
}
