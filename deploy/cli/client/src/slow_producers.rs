//! The producers that their own settings slow down on a diskless topic.

use findings::snapshot::SlowProducer;

/// Keeps one entry for each producer and topic, of those that its connections to several brokers have.
pub fn deduplicate(producers: &mut Vec<SlowProducer>) {
    producers.sort();
    producers.dedup_by(|one, other| {
        (&one.client_id, &one.host, &one.topic) == (&other.client_id, &other.host, &other.topic)
    });
}
