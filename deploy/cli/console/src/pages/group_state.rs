//! Explains why a group does not make progress.

use cli_admin::explain::group::{add_description, add_share_partitions};
use cli_admin::group::members::MemberView;
use cli_client::coordinator::{OFFSETS_TOPIC, partition_for};
use cli_client::end_offsets::TopicPartition;
use cli_client::groups::GroupDescription;
use cli_client::streams_groups;
use cli_io::terminal::times::format_duration;
use findings::explain::{Explanation, Health};
use findings::{Fact, Finding, Focus};

use super::lag::{reported_problem, visible_partitions};
use super::transactions;
use crate::monitor::groups::GroupState;
use crate::monitor::progress::{GroupPartition, PartitionProblem};
use crate::request::ClusterView;
use crate::ui::format;

const CAUSES_MAX: usize = 5;

/// Returns true if a group should be consuming and is not. A group without members may be stopped on purpose, and one
/// that has never committed may keep its offsets elsewhere.
pub fn is_stuck(view: &ClusterView<'_>, group: &GroupState) -> bool {
    let is_partition_stuck = |partition: &GroupPartition| match partition.problem {
        None | Some(PartitionProblem::NeverCommitted) => false,
        Some(PartitionProblem::Stalled) => true,
        Some(PartitionProblem::Blocked) => !group.members.is_empty(),
        Some(PartitionProblem::BeforeLogStart | PartitionProblem::BeyondLogEnd) => {
            partition.view.member.is_some() && partition.is_overdue(view.now_ms)
        }
    };
    group.has_problem && (group.is_rebalance_stuck || visible_partitions(view, group).any(is_partition_stuck))
}

/// Returns the findings that concern a group, such as those of its coordinator.
pub fn group_findings(view: &ClusterView<'_>, name: &str) -> Vec<Finding> {
    let offsets = view
        .state
        .image()
        .and_then(|image| image.topic_by_name(OFFSETS_TOPIC));
    match offsets.and_then(|topic| topic.partitions.len().try_into().ok()) {
        Some(count) => super::findings::current(view, Focus::Group(name, partition_for(name, count))),
        None => Vec::new(),
    }
}

/// Describes a group as `millrace explain group` does, and adds what only the samples show.
pub fn explain(view: &ClusterView<'_>, group: &GroupState, partitions: &[&GroupPartition]) -> Explanation {
    if group.coordinator.is_none() {
        let state = Fact::new("the coordinator does not respond, so this is the group's last known state");
        return Explanation::new(Health::Down, state);
    }
    let mut explanation = Explanation::new(Health::Healthy, Fact::new(""));
    add_description(&mut explanation, &group.description);
    explanation.state = explanation.facts.remove(0);

    if let GroupDescription::Share(described) = &group.description {
        let visible = group
            .share_partitions
            .iter()
            .filter(|partition| view.access.sees_topic(&partition.topic));
        add_share_partitions(&mut explanation, described, &Vec::from_iter(visible.cloned()));
    } else if has_hidden_topics(view, group) {
        explanation.facts.clear();
    }
    let has_lag = partitions.iter().any(|partition| partition.has_lag());
    if group.members.is_empty() && !has_lag {
        explanation.hint = None;
    }
    let problems = partitions
        .iter()
        .filter_map(|partition| describe_problem(view, partition));
    for (cause, next_step) in problems.take(CAUSES_MAX) {
        explanation.facts.push(Fact::new(cause));
        explanation.hint.get_or_insert_with(|| next_step.to_owned());
    }
    let name = group.description.name();
    let topics = view
        .state
        .activities
        .get(name)
        .into_iter()
        .flat_map(|activity| &activity.topics);
    let visible =
        topics.filter(|topic| view.access.sees_topic(&topic.topic) && topic.produced_per_second.is_some());
    let trends = visible
        .take(CAUSES_MAX)
        .map(|topic| format!("in {}: {}", topic.topic, topic.sentence()));
    explanation.facts.extend(trends.map(Fact::new));
    if explanation.hint.is_some() {
        explanation.health = Health::Degraded;
    }
    if reported_problem(view, name).is_some() {
        // The finding has the next step.
        explanation.hint = None;
        explanation.health = Health::Degraded;
    }
    let facts = explanation.facts.iter_mut().map(|fact| &mut fact.text);
    for text in facts.chain(&mut explanation.hint) {
        name_clients(text, &group.members);
    }
    explanation
}

/// Replaces member IDs, which are mostly UUIDs, with the clients' names. The table of members has both.
fn name_clients(text: &mut String, members: &[MemberView]) {
    for member in members {
        let id = format!("member {}", member.id);
        let Some(start) = text.find(&id) else {
            continue;
        };
        let mut end = start + id.len();
        let details = format!("client {} at {})", member.client, member.host);
        if text[end..].starts_with(" (")
            && let Some(position) = text[end..].find(&details)
        {
            end += position + details.len();
        }
        // A client chooses its names, so a backtick in them must not start a command.
        let name = member
            .instance
            .as_ref()
            .unwrap_or(&member.client)
            .replace('`', "'");
        text.replace_range(
            start..end,
            &format!("client {name} at {}", member.host.trim_start_matches('/')),
        );
    }
}

/// The causes of a rebalance name the partitions that members own or are about to get.
fn has_hidden_topics(view: &ClusterView<'_>, group: &GroupState) -> bool {
    let described = match &group.description {
        GroupDescription::Consumer(described) => described,
        GroupDescription::Streams(it) => {
            return streams_groups::topics(it).any(|topic| !view.access.sees_topic(topic));
        }
        GroupDescription::Classic(_) | GroupDescription::Share(_) => return false,
    };
    let sets = described.members.iter().flat_map(|member| {
        [
            &member.assignment.topic_partitions,
            &member.target_assignment.topic_partitions,
            &member.pending_revocation,
        ]
    });
    sets.flatten()
        .any(|topic| !view.access.sees_topic(&topic.topic_name))
}

/// Returns the problem of a partition in words, and the next step.
fn describe_problem(view: &ClusterView<'_>, partition: &GroupPartition) -> Option<(String, &'static str)> {
    const RESET: &str =
        "reset the offsets to choose where the group continues; otherwise its auto.offset.reset decides";
    let problem = partition.problem?;
    let at = TopicPartition::new(&partition.view.topic, partition.view.partition);
    let committed = partition.view.committed.unwrap_or_default();
    Some(match problem {
        PartitionProblem::Blocked => {
            let transaction = view.state.open_transactions().iter().find(|transaction| {
                transaction.hold.at == at && partition.waits_at(transaction.hold.start_offset)
            })?;
            (
                transactions::blocking_sentence(transaction, view.now_ms),
                transactions::NEXT_STEP,
            )
        }
        PartitionProblem::NeverCommitted => (
            format!("{at}: the group has never committed an offset, so its lag is unknown"),
            "check whether the consumers read and commit; until then, auto.offset.reset applies",
        ),
        PartitionProblem::BeforeLogStart => (
            format!("{at}: offset {committed} is before the log start, so unread records may be deleted"),
            RESET,
        ),
        PartitionProblem::BeyondLogEnd => (
            format!("{at}: offset {committed} is beyond the log end, so new records may be skipped"),
            RESET,
        ),
        PartitionProblem::Stalled => describe_stall(&at, partition, view.now_ms)?,
    })
}

fn describe_stall(
    at: &TopicPartition,
    partition: &GroupPartition,
    now_ms: i64,
) -> Option<(String, &'static str)> {
    let lag = partition.view.lag?;
    let waited = format_duration(now_ms - partition.waiting_since_ms?);
    let Some(member) = &partition.view.member else {
        return Some((
            format!("{at}: the start offset has not advanced for {waited}"),
            "check whether the members fetch and acknowledge records",
        ));
    };
    let (reading, next_step) = match partition.view.position_lag {
        Some(own) if own < lag => (
            format!(", but only {} from its position", format::count(own)),
            "check why that consumer does not commit what it has read",
        ),
        Some(_) => (
            " from its position too".to_owned(),
            "check whether that consumer hangs on a record",
        ),
        None => (
            String::new(),
            "check whether that consumer hangs on a record, or fails to commit",
        ),
    };
    let lag = format::count(lag);
    Some((
        format!(
            "member {member} has committed nothing for {waited} in {at}, where its lag is {lag}{reading}"
        ),
        next_step,
    ))
}
