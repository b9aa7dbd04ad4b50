//! Adds the problems of tiered storage to an explanation. Only the brokers know them.

use cli_client::describe::{BrokerView, TieringProblem};
use cli_client::options::parse_partition;
use ids::BrokerId;
use metadata::image::Image;
use metadata_history::explain::{Explanation, Health};

use super::group::finding;

const LISTED_MAX: usize = 5;

/// The resource that is being explained.
pub enum Subject {
    Cluster,
    Broker(i32),
    /// A topic, or one of its partitions.
    Topic(String, Option<i32>),
}

impl Subject {
    fn is_affected(&self, image: &Image, broker: i32, problem: &TieringProblem) -> bool {
        let (name, only) = match self {
            Self::Cluster => return true,
            Self::Broker(id) => return *id == broker,
            Self::Topic(name, only) => (name, only),
        };
        let is_explained = |index: i32| only.is_none_or(|only| only == index);
        if let Some(partition) = &problem.partition {
            return parse_partition(partition)
                .is_ok_and(|(topic, index)| topic == *name && is_explained(index));
        }
        let tiered = image
            .topic_by_name(name)
            .filter(|topic| image.is_tiered(topic.id));
        let mut partitions = tiered.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|(index, state)| is_explained(index.0) && state.replicas.contains(&BrokerId(broker)))
    }
}

/// Adds the problems that affect the subject. A failing store is the next step unless something is down, because
/// replicas cannot catch up without it.
pub fn add_problems(explanation: &mut Explanation, probed: &[BrokerView], image: &Image, subject: &Subject) {
    let all = probed
        .iter()
        .flat_map(|broker| broker.tiering_problems.iter().map(|problem| (broker.id, problem)));
    let problems: Vec<_> = all
        .filter(|(broker, problem)| subject.is_affected(image, *broker, problem))
        .take(LISTED_MAX)
        .collect();
    let Some((_, first)) = problems.first() else {
        return;
    };
    if explanation.health == Health::Healthy {
        let state = explanation.state.text.replacen(" is healthy; ", " has ", 1);
        explanation.state.text = format!("{state}, but there is a problem with the object store");
    }
    if explanation.health != Health::Down {
        explanation.next_step = Some(first.next.clone());
    }
    explanation.health = explanation.health.max(Health::Degraded);
    for (broker, problem) in problems {
        explanation.causes.push(finding(problem.describe(broker)));
    }
}
