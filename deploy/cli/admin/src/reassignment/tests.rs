//! Tests of plans for synthetic clusters.

use std::collections::BTreeSet;

use host::{Entropy, SeededEntropy};

use super::cluster_state::{BrokerState, ClusterState, PartitionKey, Placement};
use super::drain_plan::DrainPlan;
use super::executor::bytes_to_copy;
use super::markers::Marker;
use super::plan::{self, PlanScope, TargetAssignments, balance, move_partition, replication_factor};

fn drain(state: &ClusterState, leaving: &[i32]) -> Result<TargetAssignments, String> {
    let (targets, shortage) = plan::drain(state, leaving);
    shortage.map_or(Ok(targets), Err)
}

/// Builds a cluster with broker ids from 0. The first three brokers hold all replicas, and the first leads them.
pub(super) fn cluster(brokers: i32, sizes: impl IntoIterator<Item = u64>) -> ClusterState {
    let broker = BrokerState {
        accepts_replicas: true,
        free_bytes: 1 << 50,
        ..BrokerState::default()
    };
    let placement = |size| Placement {
        target: vec![0, 1, 2],
        leader: Some(0),
        isr: vec![0, 1, 2],
        sizes: (0..3).map(|id| (id, size)).collect(),
        ..Placement::default()
    };
    ClusterState {
        brokers: (0..brokers).map(|id| (id, broker.clone())).collect(),
        partitions: (0..)
            .zip(sizes)
            .map(|(index, size)| (("t".to_owned(), index), placement(size)))
            .collect(),
        ..ClusterState::default()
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
        assert!(targets.len() >= 30);
        for target in targets.values() {
            assert_eq!(target.iter().map(|id| id % 3).collect::<BTreeSet<_>>().len(), 3);
        }
    }
}

#[test]
fn balance_keeps_the_leaders_in_their_preferred_rack() {
    let mut before = cluster(6, [100; 12]);
    for (id, broker) in &mut before.brokers {
        broker.rack = Some((id % 3).to_string());
    }
    before.leader_racks.insert("t".to_owned(), "2".to_owned());
    let state = apply(&before, balance(&before));
    let leaders: BTreeSet<i32> = state
        .partitions
        .values()
        .map(|placement| placement.target[0])
        .collect();
    assert_eq!(leaders, [2, 5].into());
}

#[test]
fn drain_fails_without_enough_brokers_or_disk_space() {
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
}

#[test]
fn a_partition_that_cannot_move_does_not_keep_the_others_from_a_drain() {
    let mut state = cluster(4, [1, 1, 5_000]);
    state.partitions.get_mut(&first()).unwrap().leader = None;
    state.brokers.get_mut(&3).unwrap().free_bytes = 1_000;

    let plan = DrainPlan::new(&state, &[0], &[]);

    assert_eq!(Vec::from_iter(plan.targets.keys().map(|name| name.1)), [1]);
    assert!(plan.require_capacity().is_err());
    let advice = plan.require_leaders().unwrap_err().to_string();
    assert!(advice.contains("recover t-0 --allow-empty"), "{advice}");
}

#[test]
fn empty_replicas_go_to_other_brokers_in_different_racks() {
    let mut state = cluster(7, [0]);
    for (broker, rack) in state
        .brokers
        .values_mut()
        .zip(["a", "b", "c", "a", "a", "a", "b"])
    {
        broker.rack = Some(rack.to_owned());
    }
    assert_eq!(
        plan::empty_replicas(&state, &state.partitions[&first()]),
        [3, 6, 4]
    );
}

fn first() -> PartitionKey {
    ("t".to_owned(), 0)
}

/// Builds a cluster in which the drain of broker 2 is copying the only partition to broker 3.
fn draining_cluster(brokers: i32) -> ClusterState {
    let mut state = cluster(brokers, [100]);
    let placement = state.partitions.get_mut(&first()).unwrap();
    (
        placement.target,
        placement.adding_replicas,
        placement.removing_replicas,
    ) = (vec![0, 1, 3], vec![3], vec![2]);
    state.overrides.insert(Marker::Drain(2).set().0, String::new());
    state
}

#[test]
fn a_second_drain_is_accepted_only_if_both_can_finish() {
    for second in [1, 3] {
        let error = DrainPlan::new(&draining_cluster(4), &[second], &[])
            .require_capacity()
            .unwrap_err();
        assert!(error.to_string().contains("drain 2 --cancel"), "{error}");
        assert!(
            DrainPlan::new(&draining_cluster(5), &[second], &[])
                .require_capacity()
                .is_ok()
        );
    }
}

#[test]
fn a_lost_target_is_replaced_only_if_another_broker_can_take_the_replica() {
    for (brokers, cancellations, target) in [(4, 0, [0, 1, 3]), (5, 1, [0, 1, 4])] {
        let mut state = draining_cluster(brokers);
        state.brokers.get_mut(&3).unwrap().accepts_replicas = false;
        let plan = DrainPlan::new(&state, &[2], &[3]);
        assert_eq!(plan.cancellations.len(), cancellations);
        assert_eq!(plan.targets[&first()], target);
    }
}

#[test]
fn a_move_that_cannot_be_cancelled_gets_a_target_without_the_lost_broker() {
    let mut state = cluster(7, [100]);
    for down in [1, 2, 4] {
        state.brokers.get_mut(&down).unwrap().accepts_replicas = false;
    }
    let placement = state.partitions.get_mut(&first()).unwrap();
    placement.target = vec![0, 3, 4];
    placement.adding_replicas = vec![3, 4];
    placement.removing_replicas = vec![1, 2];
    placement.isr = vec![0, 3];

    let plan = DrainPlan::new(&state, &[3], &[4]);

    assert!(plan.cancellations.is_empty());
    assert_eq!(BTreeSet::from_iter(&plan.targets[&first()]), [&0, &5, &6].into());
}

#[test]
fn tiered_replicas_go_only_to_brokers_with_an_object_store() {
    let mut state = cluster(5, [100]);
    state.brokers.get_mut(&3).unwrap().lacks_store = true;
    state.partitions.get_mut(&first()).unwrap().needs_store = true;

    assert_eq!(drain(&state, &[2]).unwrap()[&first()], [0, 1, 4]);
    assert_eq!(
        replication_factor(&state, "t", 4).unwrap()[&first()],
        [0, 1, 2, 4]
    );
    assert!(replication_factor(&state, "t", 5).is_err());
    assert_eq!(plan::empty_replicas(&state, &state.partitions[&first()]), [4]);
    let error = plan::move_partition(&state, &first(), &[0, 1, 3]).unwrap_err();
    assert!(error.contains("object store"), "{error}");
}

#[test]
fn a_new_replication_factor_keeps_leaders_and_spreads_over_racks_and_brokers() {
    let mut state = cluster(6, [100; 2]);
    for (broker, rack) in state.brokers.values_mut().zip(["a", "b", "a", "b", "c", "c"]) {
        broker.rack = Some(rack.to_owned());
    }
    let planned = |factor| Vec::from_iter(replication_factor(&state, "t", factor).unwrap().into_values());
    assert_eq!(planned(4), [[0, 1, 2, 4], [0, 1, 2, 5]]);
    assert_eq!(planned(2), [[0, 1], [0, 1]]);
    assert!(planned(3).is_empty());
}

#[test]
fn a_lower_replication_factor_keeps_the_isr() {
    let mut state = cluster(3, [100]);
    let placement = state.partitions.get_mut(&first()).unwrap();
    (placement.leader, placement.isr) = (Some(2), vec![2]);
    assert_eq!(replication_factor(&state, "t", 1).unwrap()[&first()], [2]);
}

#[test]
fn a_move_that_cannot_complete_is_rejected() {
    let mut state = cluster(5, [100]);
    state.brokers.get_mut(&3).unwrap().free_bytes = 100;
    state.brokers.get_mut(&4).unwrap().accepts_replicas = false;
    for (last, words) in [
        (1, "twice"),
        (3, "disk space"),
        (4, "not responding"),
        (9, "not registered"),
    ] {
        let reason = move_partition(&state, &first(), &[0, 1, last]).unwrap_err();
        assert!(reason.contains(words), "{reason}");
    }
}

#[test]
fn a_move_predicts_no_election_for_the_other_partitions() {
    let mut state = cluster(4, [1, 1]);
    state.partitions.get_mut(&("t".to_owned(), 1)).unwrap().leader = Some(2);
    let targets = TargetAssignments::from([(first(), vec![3, 1, 2])]);
    let leaders_of_2 = |scope| {
        super::proposal::json(&state, &targets, scope, false)["brokers"][2]["after"]["leaders"].clone()
    };
    assert_eq!(leaders_of_2(PlanScope::Targets), 1);
    assert_eq!(leaders_of_2(PlanScope::Cluster), 0);
}

fn with_ephemeral_brokers(mut state: ClusterState, first: i32) -> ClusterState {
    for (_, broker) in state.brokers.range_mut(first..) {
        broker.is_ephemeral = true;
    }
    state
}

#[test]
fn an_ephemeral_broker_gets_no_classic_replica() {
    let state = with_ephemeral_brokers(cluster(4, [100; 12]), 3);
    assert!(balance(&state).values().all(|target| !target.contains(&3)));
    assert!(drain(&state, &[0]).is_err());
    assert!(replication_factor(&state, "t", 4).is_err());
    let moved = move_partition(&state, &("t".to_owned(), 0), &[0, 1, 3]);
    assert!(moved.unwrap_err().contains("ephemeral"));
}

#[test]
fn only_an_explicit_move_reassigns_a_diskless_partition() {
    let mut state = cluster(3, [0; 12]);
    for placement in state.partitions.values_mut() {
        (placement.is_diskless, placement.target) = (true, vec![0]);
    }
    assert!(balance(&state).is_empty());
    let state = with_ephemeral_brokers(state, 0);
    assert!(drain(&state, &[0]).unwrap().is_empty());
    assert!(drain(&state, &[0, 1, 2]).is_err());
    assert!(
        replication_factor(&state, "t", 2)
            .unwrap_err()
            .contains("diskless")
    );
    assert!(move_partition(&state, &("t".to_owned(), 0), &[2]).is_ok());
}
