//! Moves a member towards its target assignment (Z-6).
//!
//! A member first revokes what it must release, in its old epoch. Then it moves to the target epoch. It gets an active
//! task once no other member runs that task as active, and any task once no other member of its process has it. A task
//! that only changes its role stays with its member, which keeps its state open.

use super::group::StreamsGroup;
use super::member::Member;
use crate::consumer_record::MemberState;
use crate::context::GroupContext;
use crate::mutants::{self, Mutant};
use crate::streams_record::{OwnedTask, OwnedTasks, StreamsAssignment};
use crate::tasks::{TaskId, TaskRole, Tasks};
use crate::types::{Epoch, MemberId};

impl StreamsGroup {
    /// Takes a member one step further. `reported` is what it says that it owns, or `None` if that has not changed.
    /// Returns true if its assigned tasks changed.
    pub(super) fn reconcile(
        &mut self,
        ctx: &mut GroupContext<'_>,
        id: &MemberId,
        reported: Option<&Tasks>,
    ) -> bool {
        let member = &self.members[id];
        if member.is_reconciled_to(self.target.epoch)
            || still_owns(&member.current.pending_revocation, reported)
        {
            return false;
        }
        let next = self.next_assignment(id, member, reported);
        if next == member.current {
            return false;
        }
        let has_changed = next.assigned != member.current.assigned;
        self.set_current(id, next);
        self.reset_rebalance_timeout(ctx, id);
        if has_changed && let Some(member) = self.members.get_mut(id) {
            member.changed_at = ctx.at.now;
        }
        has_changed
    }

    /// Takes the tasks from a joining member that another member of its process has. It runs none yet, and may have had
    /// them in another process.
    pub(super) fn withhold_tasks_in_use(&mut self, id: &MemberId) {
        let mut current = self.members[id].current.clone();
        let count = current.assigned.len();
        current
            .assigned
            .retain(|task, owned| self.is_free(task, owned.role, id));
        if current.assigned.len() < count {
            current.state = MemberState::UnreleasedPartitions;
            self.set_current(id, current);
        }
    }

    /// Returns the next assignment of a member that has revoked everything that it was instructed to.
    fn next_assignment(&self, id: &MemberId, member: &Member, reported: Option<&Tasks>) -> StreamsAssignment {
        let current = &member.current;
        let (mut assigned, to_revoke) = split(member);
        if still_owns(&to_revoke, reported) {
            return StreamsAssignment {
                epoch: current.epoch,
                previous_epoch: current.previous_epoch,
                state: MemberState::UnrevokedPartitions,
                assigned,
                pending_revocation: to_revoke,
            };
        }
        let epoch = self.target.epoch;
        let mut state = MemberState::Stable;
        for (task, &role) in member.target.iter() {
            if assigned.get(task).is_some_and(|owned| owned.role == role) {
                continue;
            }
            if self.is_free(task, role, id) {
                let assigned_at = if role == TaskRole::Active {
                    epoch
                } else {
                    Epoch::JOIN
                };
                assigned.insert(task.clone(), OwnedTask { role, assigned_at });
            } else {
                state = MemberState::UnreleasedPartitions;
            }
        }
        StreamsAssignment {
            epoch,
            previous_epoch: if epoch == current.epoch {
                current.previous_epoch
            } else {
                current.epoch
            },
            state,
            assigned,
            pending_revocation: OwnedTasks::new(),
        }
    }

    fn is_free(&self, task: &TaskId, role: TaskRole, id: &MemberId) -> bool {
        let process = &self.members[id].metadata.process;
        let is_in_the_way = |other: &Member| {
            other.metadata.process == *process
                || (role == TaskRole::Active
                    && other.current.active_since(task).is_some()
                    && !mutants::is_selected(Mutant::TaskAssignedBeforeRelease))
        };
        let mut others = self
            .owners
            .get(task)
            .into_iter()
            .flatten()
            .filter(|other| *other != id);
        !others.any(|other| is_in_the_way(&self.members[other]))
    }
}

/// Splits a member's tasks into those that it keeps, perhaps in another role, and those that it must revoke.
fn split(member: &Member) -> (OwnedTasks, OwnedTasks) {
    let mut kept = OwnedTasks::new();
    let mut to_revoke = OwnedTasks::new();
    for (task, &owned) in &member.current.assigned {
        let target = member.target.get(task).copied();
        if target.is_none() || (owned.role == TaskRole::Active && target != Some(TaskRole::Active)) {
            to_revoke.insert(task.clone(), owned);
        }
        // A task that is to become active keeps its role until its active member has released it.
        let next = target.map(|role| match role {
            TaskRole::Active => owned,
            TaskRole::Standby | TaskRole::Warmup => OwnedTask {
                role,
                assigned_at: Epoch::JOIN,
            },
        });
        kept.extend(next.map(|next| (task.clone(), next)));
    }
    (kept, to_revoke)
}

/// Returns true if the member reports the end of a revocation.
pub(super) fn has_revoked(pending: &OwnedTasks, reported: Option<&Tasks>) -> bool {
    !pending.is_empty() && !still_owns(pending, reported)
}

/// Returns true unless the member has reported that it has revoked all of these tasks.
fn still_owns(tasks: &OwnedTasks, reported: Option<&Tasks>) -> bool {
    let is_owned = |(task, owned): (&TaskId, &OwnedTask)| match reported.map(|reported| reported.get(task)) {
        None => true,
        Some(None) => false,
        Some(Some(role)) => owned.role != TaskRole::Active || *role == TaskRole::Active,
    };
    tasks.iter().any(is_owned) && !mutants::is_selected(Mutant::TaskRevocationNotAwaited)
}
