//! The `simple` assignor. Every partition gets the same number of members: the lowest that leaves no member idle.

use std::collections::BTreeSet;

use ids::PartitionId;

use crate::types::Partitions;

/// Assigns sorted partitions to members that all subscribe to them. `previous` has the last target of each member, which
/// keeps as much of it as the balance allows.
pub(super) fn assign(partitions: &[PartitionId], previous: &[&Partitions]) -> Vec<Partitions> {
    let mut targets = vec![Partitions::new(); previous.len()];
    if partitions.is_empty() || previous.is_empty() {
        return targets;
    }
    let sharing = previous.len().div_ceil(partitions.len());
    let mut vacancies = vec![sharing; partitions.len()];
    let places = sharing * partitions.len();
    let quota = places / previous.len();
    let mut extras = places % previous.len();
    for (target, previous) in targets.iter_mut().zip(previous) {
        let limit = quota + usize::from(extras > 0);
        for position in previous
            .iter()
            .filter_map(|partition| partitions.binary_search(partition).ok())
        {
            if target.len() < limit && vacancies[position] > 0 {
                vacancies[position] -= 1;
                target.insert(partitions[position]);
            }
        }
        extras -= usize::from(quota < target.len());
    }
    let mut by_load: BTreeSet<(usize, usize)> = targets.iter().map(Partitions::len).zip(0..).collect();
    for (partition, count) in partitions.iter().zip(vacancies) {
        let candidates = by_load
            .iter()
            .filter(|(_, member)| !targets[*member].contains(partition));
        for (load, member) in candidates.take(count).copied().collect::<Vec<_>>() {
            targets[member].insert(*partition);
            by_load.remove(&(load, member));
            by_load.insert((load + 1, member));
        }
    }
    targets
}

#[cfg(test)]
mod tests {
    use ids::{PartitionIndex, TopicId, Uuid};
    use proptest::prelude::*;

    use super::*;

    fn partitions(count: i32) -> Vec<PartitionId> {
        let partition = |index| PartitionId {
            topic: TopicId(Uuid(1)),
            index: PartitionIndex(index),
        };
        (0..count).map(partition).collect()
    }

    proptest! {
        #[test]
        fn every_step_is_balanced_and_stable(steps in prop::collection::vec((1..20i32, 1..30usize), 1..6)) {
            let mut targets: Vec<Partitions> = Vec::new();
            for (partition_count, member_count) in steps {
                let all = partitions(partition_count);
                targets.resize(member_count, Partitions::new());
                targets = assign(&all, &targets.iter().collect::<Vec<_>>());

                for partition in &all {
                    let members = targets.iter().filter(|target| target.contains(partition));
                    assert_eq!(members.count(), member_count.div_ceil(all.len()));
                }
                let loads: BTreeSet<usize> = targets.iter().map(Partitions::len).collect();
                let (lowest, highest) = (loads.first().unwrap(), loads.last().unwrap());
                assert!(*lowest > 0 && highest - lowest <= 1, "{loads:?}");
                assert_eq!(assign(&all, &targets.iter().collect::<Vec<_>>()), targets);
            }
        }
    }
}
