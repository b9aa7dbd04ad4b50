//! Explains why a group does not make progress.

use cli_admin::explain::explain_coordinator;
use cli_admin::explain::group::{add_description, add_share_partitions, finding};
use cli_client::coordinator::OFFSETS_TOPIC;
use cli_client::groups::GroupDescription;
use cli_client::streams_groups;
use cli_io::terminal::times::format_duration;
use metadata::explain::{Explanation, Health};

use super::transactions::is_blocked;
use crate::monitor::groups::{GroupPartition, GroupState};
use crate::request::ClusterView;
use crate::ui::format;

/// Kafka's consumers commit every 5 s by default, so a partition counts as stalled only after several such intervals.
const STALLED_AFTER_MS: i64 = 20_000;
const CAUSES_MAX: usize = 5;

/// Combines `millrace explain group` with what only the samples show.
pub fn explain(view: &ClusterView<'_>, group: &GroupState, partitions: &[&GroupPartition]) -> Explanation {
    let name = group.description.name();
    let coordinator = view
        .state
        .metadata
        .value
        .as_ref()
        .and_then(|metadata| explain_coordinator(&metadata.image, &metadata.events, name).ok());
    let mut explanation = Explanation {
        health: Health::Healthy,
        state: finding(String::new()),
        causes: Vec::new(),
        next_step: None,
    };
    if let Some(mut problem) = coordinator.filter(|explanation| explanation.health != Health::Healthy) {
        if !view.access.sees_topic(OFFSETS_TOPIC) {
            problem.causes = Vec::new();
            problem.next_step = None;
        }
        if Health::Degraded < problem.health {
            return problem;
        }
    }
    if group.coordinator.is_none() {
        let state =
            finding("the coordinator does not respond, so this is the group's last known state".to_owned());
        return Explanation {
            health: Health::Down,
            state,
            ..explanation
        };
    }
    add_description(&mut explanation, name, &group.description);
    explanation.state = explanation.causes.remove(0);
    // The page itself shows the lag.
    explanation.state.text.truncate(
        explanation
            .state
            .text
            .find("; run `millrace group describe")
            .unwrap_or(usize::MAX),
    );
    if let GroupDescription::Share(described) = &group.description {
        let visible = group
            .share_partitions
            .iter()
            .filter(|partition| view.access.sees_topic(&partition.topic));
        add_share_partitions(&mut explanation, described, &Vec::from_iter(visible.cloned()));
    } else if has_hidden_topics(view, group) {
        explanation.causes.clear();
    }
    let has_lag = partitions
        .iter()
        .any(|partition| partition.stalled_since_ms.is_some());
    if group.members.is_empty() && !has_lag {
        explanation.next_step = None;
    }
    add_blocked(&mut explanation, view, partitions);
    if !matches!(group.description, GroupDescription::Share(_)) {
        add_stalled(&mut explanation, view, partitions);
    }
    if explanation.next_step.is_some() {
        explanation.health = Health::Degraded;
    }
    explanation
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

fn add_blocked(explanation: &mut Explanation, view: &ClusterView<'_>, partitions: &[&GroupPartition]) {
    let open = view
        .state
        .status
        .current()
        .and_then(|status| status.transactions.as_ref())
        .into_iter()
        .flat_map(|transactions| &transactions.open);
    let blocking = open.filter(|transaction| {
        partitions
            .iter()
            .any(|partition| is_blocked(partition, &transaction.hold))
    });
    for it in blocking.take(CAUSES_MAX) {
        explanation.causes.push(finding(format!(
            "{}: read_committed consumers cannot pass offset {}, where a transaction is open; it ends {}",
            it.hold.at,
            it.hold.start_offset,
            it.ends.describe(view.now_ms)
        )));
        explanation.next_step.get_or_insert_with(|| {
            "end the transaction; `millrace transaction list` shows its producer".to_owned()
        });
    }
}

fn add_stalled(explanation: &mut Explanation, view: &ClusterView<'_>, partitions: &[&GroupPartition]) {
    let stalled = partitions.iter().filter_map(|partition| {
        let waited = Some(view.now_ms - partition.stalled_since_ms?).filter(|ms| STALLED_AFTER_MS <= *ms)?;
        Some((
            &partition.view,
            partition.view.member.as_ref()?,
            partition.view.lag?,
            waited,
        ))
    });
    for (it, member, lag, waited) in stalled.take(CAUSES_MAX) {
        let (reading, next_step) = match it.position_lag {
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
        let waited = format_duration(waited);
        let text = format!(
            "{}-{}: member {member} has committed nothing for {waited}, and its lag is {lag}{reading}",
            it.topic, it.partition
        );
        explanation.causes.push(finding(text));
        explanation.next_step.get_or_insert_with(|| next_step.to_owned());
    }
}
