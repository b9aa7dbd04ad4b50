//! Explains a cluster by its least healthy partitions and its unavailable brokers.

use super::broker::broker;
use super::event_index::EventIndex;
use super::explanation::{Explanation, Finding, Health, pluralize};
use super::topic::worst_partitions;
use crate::image::Image;

/// Explains the worst problems of the cluster.
#[must_use]
pub fn cluster(image: &Image, events: &EventIndex) -> Explanation {
    let (summary, worst) = worst_partitions(image, events, image.topics.values().map(AsRef::as_ref));
    let text = format!(
        "the cluster has {} and {summary}",
        pluralize(image.brokers.len(), "broker")
    );
    let mut explanation = Explanation::new(Health::Healthy, Finding::new(text, None));
    worst.into_iter().for_each(|one| explanation.merge(one));
    for (id, _) in image.brokers.iter().filter(|(_, broker)| !broker.is_active()) {
        let Explanation {
            state,
            next_step: next,
            ..
        } = broker(image, events, *id);
        let next = next.map(|next| format!("broker {id}: {next}"));
        explanation.merge(Explanation {
            next_step: next,
            ..Explanation::new(Health::Degraded, state)
        });
    }
    explanation
}
