//! What only a streams group waits for: its topics, its warm-up tasks, and a shutdown. Does no I/O.

use cli_client::streams_groups::{task_lags, task_names};
use serde::Serialize;
use wire::messages::streams_group_describe::DescribedGroup;

/// The status codes of a heartbeat response with which Millrace reports why a group is not ready.
const MISSING_SOURCE_TOPICS: i8 = 1;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;

/// A condition of a streams group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum StreamsCause {
    MissingSourceTopics {
        reason: String,
    },
    IncorrectlyPartitionedTopics {
        reason: String,
    },
    MissingInternalTopics {
        reason: String,
    },
    ShutdownRequested {
        member: String,
    },
    /// `lag` is `None` until the member has reported it.
    WarmingUp {
        member: String,
        task: String,
        lag: Option<i64>,
    },
}

/// Returns the conditions, the most serious first.
pub fn causes(group: &DescribedGroup) -> Vec<StreamsCause> {
    let reason = group.not_ready_reason.clone();
    let not_ready = (!reason.is_empty() && !group.members.is_empty()).then_some(match group.not_ready_code {
        MISSING_SOURCE_TOPICS => StreamsCause::MissingSourceTopics { reason },
        INCORRECTLY_PARTITIONED_TOPICS => StreamsCause::IncorrectlyPartitionedTopics { reason },
        _ => StreamsCause::MissingInternalTopics { reason },
    });
    let member = group.shutdown_requested_by.clone();
    let shutdown = (!member.is_empty()).then_some(StreamsCause::ShutdownRequested { member });
    let warming_up = group.members.iter().flat_map(|member| {
        let lags = task_lags(member);
        task_names(&member.assignment.warmup_tasks)
            .into_iter()
            .map(move |task| StreamsCause::WarmingUp {
                member: member.member_id.clone(),
                lag: lags.get(&task).copied(),
                task,
            })
    });
    not_ready.into_iter().chain(shutdown).chain(warming_up).collect()
}

impl StreamsCause {
    /// Puts the condition into words.
    pub fn sentence(&self) -> String {
        match self {
            Self::MissingSourceTopics { reason }
            | Self::IncorrectlyPartitionedTopics { reason }
            | Self::MissingInternalTopics { reason } => reason.clone(),
            Self::ShutdownRequested { member } => {
                format!("member {member} has asked the application to shut down")
            }
            Self::WarmingUp { member, task, lag } => {
                let lag = lag.map_or(String::new(), |lag| {
                    format!("; it last reported a changelog lag of {lag}")
                });
                format!(
                    "member {member} restores the state of task {task}, and takes the task over when it has caught up{lag}"
                )
            }
        }
    }

    /// Returns the next step, unless the condition passes by itself.
    pub fn next_step(&self) -> Option<&'static str> {
        match self {
            Self::MissingSourceTopics { .. } => Some("create the source topics with `millrace topic create`"),
            Self::IncorrectlyPartitionedTopics { .. } => Some(
                "give joined topics the same partition count; if an internal topic has the wrong count, stop the application and \
                 reset it with kafka-streams-application-reset",
            ),
            Self::MissingInternalTopics { .. } => Some(
                "wait: each heartbeat tries to create the topics again; if that fails, remove the cause above",
            ),
            Self::ShutdownRequested { .. } => {
                Some("read that member's log; the request ends when all members have left the group")
            }
            Self::WarmingUp { .. } => None,
        }
    }
}
