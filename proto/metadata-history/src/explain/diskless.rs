//! Explains a diskless partition that has no leader, or whose leader cannot write to the object store.

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};

use super::explanation::{Explanation, Finding, Health, format_list};

/// Returns true if the partition is diskless and its leader has reported a failing object store.
pub(super) fn has_failing_store(image: &Image, topic: ids::TopicId, state: &Partition) -> bool {
    let report = state.leader.and_then(|leader| image.wal.reports.get(&leader));
    report.is_some_and(|report| !report.is_working) && image.is_diskless(topic)
}

/// Returns `None` unless the partition is diskless and has one of these problems.
pub(super) fn explain(image: &Image, id: PartitionId, name: &str, state: &Partition) -> Option<Explanation> {
    let (health, text, next_step) = match state.leader {
        Some(leader) if has_failing_store(image, id.topic, state) => (
            Health::ReadOnly,
            format!(
                "{name} is diskless and acknowledges no writes, because broker {leader} cannot write to the object store"
            ),
            format!("run `millrace store check` with the configuration of broker {leader}"),
        ),
        None if image.is_diskless(id.topic) => {
            let (cause, next_step) = leaderless_cause(image, id);
            (
                Health::Down,
                format!("{name} is diskless and has no leader, because {cause}"),
                next_step,
            )
        }
        _ => return None,
    };
    let mut explanation = Explanation::new(health, Finding::new(text, None));
    explanation.next_step = Some(next_step);
    Some(explanation)
}

fn leaderless_cause(image: &Image, id: PartitionId) -> (&'static str, String) {
    let awaited: Vec<BrokerId> = image.brokers_yet_to_rejoin().collect();
    if awaited.is_empty() || !image.has_lost_wals(id) {
        return (
            "no broker with an object store is available",
            "start any broker with object.store.url; its disks may be empty".to_owned(),
        );
    }
    (
        "the metadata was rolled back, and a broker from before that may still acknowledge writes",
        format!(
            "restart brokers {}, or unregister those that are permanently gone",
            format_list(&awaited)
        ),
    )
}
