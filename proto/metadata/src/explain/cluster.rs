//! A whole cluster by its worst partitions and the brokers that are away.

use super::broker::broker;
use super::explanation::{Explanation, Finding, Health, counted};
use super::topic::worst_of;
use super::trail::Trail;
use crate::image::Image;

/// Explains what is worst.
#[must_use]
pub fn cluster(image: &Image, trail: &Trail) -> Explanation {
    let (summary, worst) = worst_of(image, trail, image.topics.values().map(AsRef::as_ref));
    let text = format!(
        "the cluster has {} and {summary}",
        counted(image.brokers.len(), "broker")
    );
    let mut told = Explanation::of(Health::Well, Finding::of(text, None));
    worst.into_iter().for_each(|one| told.take_in(one));
    for (id, _) in image.brokers.iter().filter(|(_, broker)| !broker.is_active()) {
        let Explanation { state, next, .. } = broker(image, trail, *id);
        let next = next.map(|next| format!("broker {id}: {next}"));
        told.take_in(Explanation {
            next,
            ..Explanation::of(Health::Degraded, state)
        });
    }
    told
}
