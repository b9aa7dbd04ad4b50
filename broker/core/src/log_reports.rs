//! Selects the logs that a broker reports in each heartbeat, so that an unclean election can pick the best log and
//! count the records it loses.

use std::collections::BTreeSet;

use ids::{BrokerId, PartitionId};
use metadata::image::Image;

/// A limit that fits comfortably into a heartbeat.
const LEADERLESS_MAX: usize = 100_000;
/// A lower limit: these reports only improve a count, and a rolling restart produces many of them for topics with two
/// replicas.
const SOLE_ISR_MAX: usize = 10_000;

/// Returns the broker's leaderless partitions, those that it leads as the only ISR member, and those of its `incomplete` logs
/// that the controller still trusts.
pub fn partitions_to_report(
    image: &Image,
    me: BrokerId,
    incomplete: impl Iterator<Item = PartitionId>,
) -> BTreeSet<PartitionId> {
    let is_trusted = |id: &PartitionId| {
        image
            .partition(*id)
            .is_some_and(|state| state.is_in_isr_or_elr(me))
    };
    leaderless(image, me)
        .chain(incomplete.filter(is_trusted))
        .take(LEADERLESS_MAX)
        .chain(sole_isr_partitions(image, me).take(SOLE_ISR_MAX))
        .collect()
}

/// Returns true if `after` requires a report that the controller may be waiting for, or that would be lost if this
/// broker failed next.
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
        .is_some_and(|partition| partition.isr.len() == 1 && partition.replicas.len() > 1)
}

fn leaderless(image: &Image, me: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
    let is_local = move |id: &PartitionId| {
        image
            .partition(*id)
            .is_some_and(|partition| partition.replicas.contains(&me))
    };
    image.lookup().leaderless().filter(is_local)
}
