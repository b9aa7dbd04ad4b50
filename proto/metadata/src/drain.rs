//! Checks whether `millrace broker drain` can move a broker's replicas, so that no message advises a drain that would
//! be rejected. Free disk space is not in the metadata, and is not checked.

use ids::BrokerId;

use crate::image::{Image, Partition};

/// Returns true if every partition on the broker has a leader to copy from, and another broker to copy to.
#[must_use]
pub fn can_drain(image: &Image, id: BrokerId) -> bool {
    let brokers = image.brokers.iter();
    let targets: Vec<BrokerId> = brokers
        .filter(|(other, broker)| **other != id && broker.is_active() && !image.is_cordoned(**other))
        .map(|(other, _)| *other)
        .collect();
    let can_move = |partition: &Partition| {
        // A drain cancels a reassignment to the broker, and waits for one away from it.
        let needs_target =
            !partition.adding_replicas.contains(&id) && !partition.removing_replicas.contains(&id);
        let has_target = targets
            .iter()
            .any(|target| !partition.replicas.contains(target) && !image.brokers[target].is_ephemeral);
        partition.leader.is_some_and(|leader| leader != id) && (has_target || !needs_target)
    };
    let mut hosted = image
        .lookup()
        .assigned_to(id)
        .filter_map(|partition| image.partition(partition));
    !targets.is_empty() && hosted.all(|partition| can_move(partition))
}
