//! Of which logs a broker tells the controller with each heartbeat, so that an unclean election takes the best one and knows its
//! price.

use ids::{BrokerId, PartitionId};
use metadata::image::Image;

/// As many as fit into a heartbeat with room to spare.
const LEADERLESS_MAX: usize = 100_000;
/// These only make a count better, and there are many of them whenever a topic of two replicas is rolled.
const SOLE_ISR_MAX: usize = 10_000;

/// Its replicas without a leader, and those that it leads with nobody else in sync.
pub fn partitions_to_report(image: &Image, me: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
    leaderless(image, me)
        .take(LEADERLESS_MAX)
        .chain(sole_isr_partitions(image, me).take(SOLE_ISR_MAX))
}

/// Whether the controller may be waiting for what `after` makes it say, or would not hear it if this broker died next.
#[must_use]
pub fn needs_immediate_report(before: &Image, after: &Image, me: BrokerId) -> bool {
    let is_awaited =
        !before.lookup().shares_leaderless(after.lookup()) && leaderless(after, me).next().is_some();
    is_awaited
        || (!before.topics.ptr_eq(&after.topics)
            && sole_isr_partitions(after, me).any(|id| !has_sole_isr_member(before, id)))
}

fn sole_isr_partitions(image: &Image, me: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
    image
        .lookup()
        .led_by(me)
        .filter(|id| has_sole_isr_member(image, *id))
}

fn has_sole_isr_member(image: &Image, id: PartitionId) -> bool {
    image
        .partition(id)
        .is_some_and(|it| it.isr.len() == 1 && 1 < it.replicas.len())
}

fn leaderless(image: &Image, me: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
    let is_local = move |id: &PartitionId| image.partition(*id).is_some_and(|it| it.replicas.contains(&me));
    image.lookup().leaderless().filter(is_local)
}
