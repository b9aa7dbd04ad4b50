//! The tasks of a streams group, and the roles in which members run them.

use std::collections::BTreeMap;

use coordinator_shard::name;

name!(
    /// The ID of a subtopology, which the application chooses.
    SubtopologyId
);

/// A task: one partition of all source topics of a subtopology.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TaskId {
    pub subtopology: SubtopologyId,
    pub partition: i32,
}

/// How a member runs a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaskRole {
    /// The member processes the task's records. At most one member does.
    Active,
    /// The member keeps a copy of the task's state, in case the active member fails.
    Standby,
    /// The member restores the task's state, and becomes the active member once it has caught up.
    Warmup,
}

/// The tasks of one member.
pub type Tasks = BTreeMap<TaskId, TaskRole>;

/// For each task, the sum of offsets over its changelog partitions.
pub type TaskOffsets = BTreeMap<TaskId, i64>;

/// The address at which an application instance serves interactive queries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UserEndpoint {
    pub host: String,
    pub port: u16,
}

/// Groups the partitions of tasks by subtopology, as Kafka's messages and records list them. `tasks` must be sorted.
pub fn group_by_subtopology<'a>(tasks: impl IntoIterator<Item = &'a TaskId>) -> Vec<(String, Vec<i32>)> {
    let mut grouped: Vec<(String, Vec<i32>)> = Vec::new();
    for task in tasks {
        match grouped.last_mut() {
            Some((id, partitions)) if id == task.subtopology.as_str() => partitions.push(task.partition),
            _ => grouped.push((task.subtopology.to_string(), vec![task.partition])),
        }
    }
    grouped
}

/// Returns the tasks of one subtopology with these partitions.
pub fn task_ids<'a>(subtopology: &str, partitions: &'a [i32]) -> impl Iterator<Item = TaskId> + use<'a> {
    let subtopology = SubtopologyId::from(subtopology);
    partitions.iter().map(move |partition| TaskId {
        subtopology: subtopology.clone(),
        partition: *partition,
    })
}

/// Returns the tasks that have this role, in order.
pub fn tasks_in_role(tasks: &Tasks, role: TaskRole) -> impl Iterator<Item = &TaskId> {
    tasks
        .iter()
        .filter(move |(_, held)| **held == role)
        .map(|(task, _)| task)
}
