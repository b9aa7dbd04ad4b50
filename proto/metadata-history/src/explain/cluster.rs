//! Explains a cluster by its least healthy partitions and its unavailable brokers.

use metadata::image::Image;

use super::broker::broker;
use super::event_index::EventIndex;
use super::explanation::{Explanation, Health, pluralize};
use super::topic::partitions;

/// Explains the worst problems of the cluster.
#[must_use]
pub fn cluster(image: &Image, events: &EventIndex) -> Explanation {
    let mut explanation = partitions(image, events, image.topics.values().map(AsRef::as_ref));
    explanation.state.text = format!(
        "the cluster has {} and {}",
        pluralize(image.brokers.len(), "broker"),
        explanation.state.text
    );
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
