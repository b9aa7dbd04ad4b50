//! Tests of plans for synthetic clusters.

use std::collections::BTreeSet;

use host::{Entropy, SeededEntropy};

use super::cluster_state::{BrokerState, ClusterState, Placement};
use super::executor::bytes_to_copy;
use super::plan::{TargetAssignments, balance, drain};

/// Builds a cluster with broker ids from 0. The first three brokers hold all replicas, and the first leads them.
fn cluster(brokers: i32, sizes: impl IntoIterator<Item = u64>) -> ClusterState {
    let broker = BrokerState {
        accepts_replicas: true,
        free_bytes: 1 << 50,
        ..BrokerState::default()
    };
    let placement = |size| Placement {
        target: vec![0, 1, 2],
        leader: Some(0),
        sizes: (0..3).map(|id| (id, size)).collect(),
        ..Placement::default()
    };
    ClusterState {
        brokers: (0..brokers).map(|id| (id, broker.clone())).collect(),
        partitions: (0..)
            .zip(sizes)
            .map(|(index, size)| (("t".to_owned(), index), placement(size)))
            .collect(),
        hidden_topic: None,
    }
}

fn apply(state: &ClusterState, targets: TargetAssignments) -> ClusterState {
    let mut state = state.clone();
    for (name, target) in targets {
        assert_eq!((target.len(), BTreeSet::from_iter(&target).len()), (3, 3));
        let placement = state.partitions.get_mut(&name).unwrap();
        placement.sizes = target.iter().map(|id| (*id, placement.size())).collect();
        placement.target = target;
    }
    state
}

/// Returns the minimum and maximum of a measure across the brokers.
fn min_max(state: &ClusterState, measure: impl Fn(&Placement, i32) -> u64) -> (u64, u64) {
    let sum = |id: &i32| {
        state
            .partitions
            .values()
            .map(|placement| measure(placement, *id))
            .sum::<u64>()
    };
    let sums = || state.brokers.keys().map(sum);
    (sums().min().unwrap(), sums().max().unwrap())
}

#[test]
fn balance_evens_out_load_copies_little_and_is_idempotent() {
    for seed in 0..50 {
        let chance = SeededEntropy::new(seed);
        let brokers = 4 + seed % 5;
        let sizes = (0..300).map(|_| chance.below(2) * chance.below(1 << 30));
        let before = cluster(brokers.try_into().unwrap(), sizes);
        let targets = balance(&before);
        let copied = bytes_to_copy(&before, &targets);
        let state = apply(&before, targets);
        let (least, most) = min_max(&state, |placement, id| {
            placement.size() - placement.bytes_to_copy(id)
        });
        assert!(most - least <= most / 10, "seed {seed}: {least} to {most} bytes");
        assert!(copied <= most * (brokers - 3), "seed {seed}");
        let (least, most) = min_max(&state, |placement, id| (placement.target[0] == id).into());
        assert!(most - least <= 2, "seed {seed}: {least} to {most} leaders");
        assert_eq!(balance(&state), TargetAssignments::new(), "seed {seed}");

        let drained = apply(&state, drain(&state, &[1]).unwrap());
        assert!(
            !drained
                .partitions
                .values()
                .any(|placement| placement.has_replica_on(&[1]))
        );
    }
}

#[test]
fn empty_partitions_are_spread_by_count_and_skip_cordoned_brokers() {
    let mut before = cluster(6, [0; 10]);
    before.brokers.get_mut(&5).unwrap().accepts_replicas = false;
    let state = apply(&before, balance(&before));
    assert_eq!(
        min_max(&state, |placement, id| placement.has_replica_on(&[id]).into()),
        (0, 6)
    );
}

#[test]
fn plans_preserve_rack_diversity() {
    let mut before = cluster(5, [100; 60]);
    for (id, broker) in &mut before.brokers {
        broker.rack = Some((id % 3).to_string());
    }
    for targets in [balance(&before), drain(&before, &[1]).unwrap()] {
        assert!(30 <= targets.len());
        for target in targets.values() {
            assert_eq!(target.iter().map(|id| id % 3).collect::<BTreeSet<_>>().len(), 3);
        }
    }
}

#[test]
fn drain_fails_without_enough_brokers_disk_space_or_a_leader() {
    let rejected = |state: &ClusterState, leaving: &[i32], words: &str| {
        let reason = drain(state, leaving).unwrap_err();
        assert!(reason.contains(words), "{reason}");
    };
    let mut state = cluster(4, [600, 400]);
    rejected(&state, &[0, 1, 2, 3], "no other broker accepts");
    rejected(
        &state,
        &[0, 1],
        "t-0 has 3 replicas, but the only remaining brokers are 2,3",
    );
    state.brokers.get_mut(&3).unwrap().free_bytes = 1_050;
    rejected(&state, &[0], "t-1 needs 400 B");
    state
        .partitions
        .values_mut()
        .for_each(|placement| placement.leader = None);
    rejected(&state, &[0], "t-0 has no leader");
}
