//! The target assignment and the current assignment of a member of a streams group.

use coordinator_shard::encoding::RecordDecodeError;
use wire::internal_topics::{
    StreamsGroupCurrentMemberAssignmentValue as CurrentValue,
    StreamsGroupTargetAssignmentMemberValue as TargetValue,
    streams_group_current_member_assignment as current, streams_group_target_assignment_member as target,
};

use crate::{
    Generation, MemberState, OwnedTask, OwnedTasks, StreamsAssignment, TaskRole, Tasks, group_by_subtopology,
    task_ids, tasks_in_role,
};

/// The order of the three lists of tasks in a record.
const ROLES: [TaskRole; 3] = [TaskRole::Active, TaskRole::Standby, TaskRole::Warmup];

/// Converts a target assignment to its record.
pub fn target_to_wire(tasks: &Tasks) -> TargetValue {
    let [active_tasks, standby_tasks, warmup_tasks] = ROLES.map(|role| {
        let grouped = group_by_subtopology(tasks_in_role(tasks, role)).into_iter();
        grouped
            .map(|(subtopology_id, partitions)| target::TaskIds {
                subtopology_id,
                partitions,
            })
            .collect()
    });
    TargetValue {
        active_tasks,
        standby_tasks,
        warmup_tasks,
    }
}

/// Converts a record to a target assignment.
pub fn target_from_wire(value: &TargetValue) -> Tasks {
    let lists = [&value.active_tasks, &value.standby_tasks, &value.warmup_tasks]
        .into_iter()
        .zip(ROLES);
    let tasks = lists.flat_map(|(list, role)| {
        let tasks = list
            .iter()
            .flat_map(|entry| task_ids(&entry.subtopology_id, &entry.partitions));
        tasks.map(move |task| (task, role))
    });
    tasks.collect()
}

/// Converts a current assignment to its record.
pub fn current_to_wire(current: &StreamsAssignment) -> CurrentValue {
    let [active_tasks, standby_tasks, warmup_tasks] = owned_to_wire(&current.assigned);
    let [active, standby, warmup] = owned_to_wire(&current.pending_revocation);
    CurrentValue {
        member_epoch: current.epoch.0,
        previous_member_epoch: current.previous_epoch.0,
        // The states of a consumer group's members begin at 0 instead.
        state: match current.state {
            MemberState::Stable => 1,
            MemberState::UnrevokedPartitions => 2,
            MemberState::UnreleasedPartitions => 3,
        },
        active_tasks,
        standby_tasks,
        warmup_tasks,
        active_tasks_pending_revocation: active,
        standby_tasks_pending_revocation: standby,
        warmup_tasks_pending_revocation: warmup,
    }
}

/// Converts a record to a current assignment.
pub fn current_from_wire(value: &CurrentValue) -> Result<StreamsAssignment, RecordDecodeError> {
    let pending = [
        &value.active_tasks_pending_revocation,
        &value.standby_tasks_pending_revocation,
        &value.warmup_tasks_pending_revocation,
    ];
    Ok(StreamsAssignment {
        epoch: Generation(value.member_epoch),
        previous_epoch: Generation(value.previous_member_epoch),
        state: match value.state {
            1 => MemberState::Stable,
            2 => MemberState::UnrevokedPartitions,
            3 => MemberState::UnreleasedPartitions,
            other => return Err(RecordDecodeError::UnknownMemberState(other)),
        },
        assigned: owned_from_wire([&value.active_tasks, &value.standby_tasks, &value.warmup_tasks]),
        pending_revocation: owned_from_wire(pending),
    })
}

fn owned_to_wire(owned: &OwnedTasks) -> [Vec<current::TaskIds>; 3] {
    ROLES.map(|role| {
        let in_role = || owned.iter().filter(|(_, owned)| owned.role == role);
        let mut epochs = in_role()
            .filter(|(_, owned)| owned.role == TaskRole::Active)
            .map(|(_, owned)| owned.assigned_at.0);
        let grouped = group_by_subtopology(in_role().map(|(task, _)| task)).into_iter();
        let lists = grouped.map(|(subtopology_id, partitions)| current::TaskIds {
            subtopology_id,
            assignment_epochs: Some(epochs.by_ref().take(partitions.len()).collect()),
            partitions,
        });
        lists.collect()
    })
}

fn owned_from_wire(lists: [&Vec<current::TaskIds>; 3]) -> OwnedTasks {
    let mut owned = OwnedTasks::new();
    for (list, role) in lists.into_iter().zip(ROLES) {
        for entry in list {
            let mut epochs = entry.assignment_epochs.iter().flatten().copied();
            for task in task_ids(&entry.subtopology_id, &entry.partitions) {
                let assigned_at = Generation(epochs.next().unwrap_or(0));
                owned.insert(task, OwnedTask { role, assigned_at });
            }
        }
    }
    owned
}
