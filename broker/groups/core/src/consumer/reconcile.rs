//! Moves a member towards its target assignment (G-35).
//!
//! A member first revokes what it must release, in its old epoch. Then it moves to the target epoch, and gets each new
//! partition once no other member owns it.

use super::group::{ConsumerGroup, Member};
use crate::consumer_record::{AssignedPartitions, CurrentAssignment, MemberState};
use crate::context::GroupContext;
use crate::mutants::{self, Mutant};
use crate::types::{MemberId, Partitions};

impl Member {
    /// Returns true if the member reports the end of a revocation.
    pub(super) fn has_revoked(&self, reported: Option<&Partitions>) -> bool {
        let pending = &self.current.pending_revocation;
        !pending.is_empty() && !still_owns(reported, pending)
    }
}

impl ConsumerGroup {
    /// Takes a member one step further. `reported` is what it says that it owns, or `None` if that has not changed.
    /// Returns true if its assigned partitions changed.
    pub(super) fn reconcile(
        &mut self,
        ctx: &mut GroupContext<'_>,
        id: &MemberId,
        reported: Option<&Partitions>,
    ) -> bool {
        let member = &self.members[id];
        if member.is_reconciled_to(self.target.epoch)
            || still_owns(reported, &member.current.pending_revocation)
        {
            return false;
        }
        let next = self.next_assignment(member, reported);
        if next == member.current {
            return false;
        }
        let has_changed = !next.assigned.keys().eq(member.current.assigned.keys());
        let must_revoke = next.state == MemberState::UnrevokedPartitions;
        self.set_current(id, next);
        self.cancel_rebalance_timeout(ctx, id);
        if must_revoke {
            self.start_revocation(ctx, id);
        }
        has_changed
    }

    /// Starts the time that a member has to revoke partitions (G-37).
    pub(super) fn start_revocation(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        self.start_rebalance_timeout(ctx, id);
        if let Some(member) = self.members.get_mut(id) {
            member.revoking_since = Some(ctx.at.now);
        }
    }

    /// Returns the next assignment of a member that has revoked everything that it was instructed to.
    fn next_assignment(&self, member: &Member, reported: Option<&Partitions>) -> CurrentAssignment {
        let current = &member.current;
        let (mut assigned, to_revoke): (AssignedPartitions, AssignedPartitions) = current
            .assigned
            .iter()
            .partition(|(partition, _)| member.target.contains(partition));
        if still_owns(reported, &to_revoke) {
            return CurrentAssignment {
                epoch: current.epoch,
                previous_epoch: current.previous_epoch,
                state: MemberState::UnrevokedPartitions,
                assigned,
                pending_revocation: to_revoke,
            };
        }
        let epoch = self.target.epoch;
        for &partition in member.target.iter() {
            let is_free =
                !self.owned.contains(&partition) || current.pending_revocation.contains_key(&partition);
            if is_free || mutants::is_selected(Mutant::PartitionAssignedBeforeRelease) {
                assigned.entry(partition).or_insert(epoch);
            }
        }
        CurrentAssignment {
            epoch,
            previous_epoch: if epoch == current.epoch {
                current.previous_epoch
            } else {
                current.epoch
            },
            state: if assigned.len() == member.target.len() {
                MemberState::Stable
            } else {
                MemberState::UnreleasedPartitions
            },
            assigned,
            pending_revocation: AssignedPartitions::new(),
        }
    }
}

/// Returns true unless the member has reported that it owns none of these partitions.
fn still_owns(reported: Option<&Partitions>, partitions: &AssignedPartitions) -> bool {
    let is_owned = |partition| reported.is_none_or(|reported| reported.contains(partition));
    partitions.keys().any(is_owned) && !mutants::is_selected(Mutant::RevocationNotAwaited)
}
