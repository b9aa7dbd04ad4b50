//! Adds the records that coordinators cannot load to an explanation. Only the brokers know them.

use cli_client::coordinator::{OFFSETS_TOPIC, partition_for};
use cli_client::describe::{BrokerView, CoordinatorProblem};
use cli_client::options::parse_partition;
use metadata::image::Image;
use metadata_history::explain::{Explanation, Health};

use super::group::finding;
use super::tiering::Subject;

const LISTED_MAX: usize = 5;

/// Adds the problems of the cluster, a broker or an internal topic.
pub fn add_problems(explanation: &mut Explanation, probed: &[BrokerView], subject: &Subject) {
    add_matching(explanation, probed, |broker, problem| match subject {
        Subject::Cluster => true,
        Subject::Broker(id) => *id == broker,
        Subject::Topic(name, only) => parse_partition(&problem.partition)
            .is_ok_and(|(topic, index)| topic == *name && only.is_none_or(|only| only == index)),
    });
}

/// Adds the problems that stop a group.
pub fn add_group_problems(explanation: &mut Explanation, probed: &[BrokerView], image: &Image, group: &str) {
    let count = image
        .topic_by_name(OFFSETS_TOPIC)
        .and_then(|topic| topic.partitions.len().try_into().ok());
    let partition = count.map(|count| format!("{OFFSETS_TOPIC}-{}", partition_for(group, count)));
    add_matching(explanation, probed, |_, problem| match &problem.owner {
        Some(owner) => owner == group && !problem.partition.starts_with("__transaction_state"),
        None => Some(&problem.partition) == partition.as_ref(),
    });
}

fn add_matching(
    explanation: &mut Explanation,
    probed: &[BrokerView],
    is_relevant: impl Fn(i32, &CoordinatorProblem) -> bool,
) {
    let all = probed.iter().flat_map(|broker| {
        broker
            .coordinator_problems
            .iter()
            .map(|problem| (broker.id, problem))
    });
    let problems: Vec<_> = all
        .filter(|(broker, problem)| is_relevant(*broker, problem))
        .take(LISTED_MAX)
        .collect();
    let Some((_, first)) = problems.first() else {
        return;
    };
    if explanation.health == Health::Healthy {
        explanation.state.text += ", but a coordinator cannot load a record";
    }
    if explanation.health != Health::Down {
        explanation.next_step = Some(first.next.clone());
    }
    explanation.health = Health::Down;
    for (broker, problem) in problems {
        explanation.causes.push(finding(problem.describe(broker)));
    }
}
