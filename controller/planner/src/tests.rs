//! Plans for synthetic clusters: examples, properties of random ones, and a comparison with an exhaustive search.

use std::collections::BTreeSet;

use ids::{BrokerId, DirectoryId, Uuid};
use metadata::balancer::Goal;
use proptest::collection::vec;
use proptest::prelude::*;

use crate::{
    Availability, Broker, Cause, Cluster, Disk, Limits, MoveKind, Partition, Plan, Planner, Restriction,
    Topic,
};

fn limits() -> Limits {
    Limits {
        disk_limit_percent: 80,
        fill_percent: 75,
        repair_fill_percent: 95,
        imbalance_percent: 10,
        is_manual: false,
        ..Limits::manual()
    }
}

/// Each letter is the rack of a broker, and `-` is none. Broker IDs start at 0.
fn cluster(racks: &str, partitions: impl IntoIterator<Item = Partition>) -> Cluster {
    let brokers = (0..).zip(racks.chars()).map(|(id, rack)| Broker {
        id: BrokerId(id),
        rack: (rack != '-').then(|| rack.to_string()),
        availability: Availability::Open,
        disks: Vec::new(),
    });
    Cluster {
        brokers: brokers.collect(),
        topics: vec![Topic::default(); 3],
        partitions: partitions.into_iter().collect(),
    }
}

fn partition(replicas: &[i32], size_bytes: u64, traffic: u64) -> Partition {
    let replicas: Vec<BrokerId> = replicas.iter().copied().map(BrokerId).collect();
    Partition {
        leader: Some(replicas[0]),
        isr: replicas.clone(),
        directories: vec![directory(1); replicas.len()],
        replicas,
        size_bytes,
        traffic,
        ..Partition::default()
    }
}

fn directory(number: u128) -> DirectoryId {
    DirectoryId(Uuid(1000 + number))
}

fn disk(number: u128, used_bytes: u64) -> Disk {
    Disk {
        id: directory(number),
        capacity_bytes: 100,
        used_bytes,
        leaving_bytes: 0,
        is_cordoned: false,
    }
}

fn plan(cluster: &Cluster, last: Goal) -> Plan {
    let mut planner = Planner::new(cluster.clone(), limits());
    planner.pursue_goals(last);
    planner.finish()
}

fn moves(plan: &Plan) -> Vec<(Goal, i32, i32)> {
    plan.moves
        .iter()
        .map(|planned| (planned.goal, planned.from.0, planned.to.0))
        .collect()
}

fn causes(plan: &Plan) -> Vec<Cause> {
    plan.obstacles.iter().map(|obstacle| obstacle.cause).collect()
}

/// Applies plans until one has no move.
fn settle(mut cluster: Cluster, last: Goal) -> Cluster {
    for _ in 0..20 {
        let plan = plan(&cluster, last);
        if plan.moves.is_empty() {
            return cluster;
        }
        cluster.partitions = plan
            .partitions
            .into_iter()
            .map(|partition| Partition {
                restriction: None,
                ..partition
            })
            .collect();
    }
    panic!("the plans do not end: {:?}", plan(&cluster, last).moves)
}

fn traffic(brokers: usize, partitions: &[Partition]) -> Vec<u64> {
    let mut loads = vec![0; brokers];
    for partition in partitions {
        loads[partition.leader.unwrap().0 as usize] += partition.traffic;
    }
    loads
}

#[test]
fn a_repair_copies_each_lost_replica_once_and_keeps_its_rack() {
    let mut cluster = cluster(
        "abcab",
        [partition(&[0, 1, 2], 10, 0), partition(&[3, 1, 2], 10, 0)],
    );
    cluster.brokers[0].availability = Availability::Leaving;
    assert_eq!(moves(&plan(&cluster, Goal::DiskUsage)), [(Goal::Repair, 0, 3)]);
}

#[test]
fn a_repair_that_is_impossible_names_its_cause() {
    let cause = |racks, change: fn(&mut Cluster)| {
        let mut cluster = cluster(racks, [partition(&[1, 0], 10, 0)]);
        cluster.brokers[0].availability = Availability::Leaving;
        change(&mut cluster);
        causes(&plan(&cluster, Goal::Repair))
    };
    assert_eq!(cause("--", |_| {}), [Cause::NoBroker]);
    assert_eq!(cause("abb", |_| {}), [Cause::FewerRacks]);
    assert_eq!(
        cause("---", |cluster| cluster.brokers[2].availability =
            Availability::Ephemeral),
        [Cause::NoBroker]
    );
    assert_eq!(
        cause("---", |cluster| cluster.brokers[2].disks = vec![disk(1, 86)]),
        [Cause::NoSpace]
    );
    assert_eq!(
        cause("---", |cluster| cluster.brokers[2].disks = vec![disk(1, 85)]),
        []
    );
    assert_eq!(
        cause("---", |cluster| cluster.partitions[0].leader = None),
        [Cause::NoLeader]
    );
    assert_eq!(
        cause("---", |cluster| cluster.partitions[0].outruns_throttle = true),
        [Cause::OutrunsThrottle]
    );
    assert_eq!(
        cause("---", |cluster| cluster.partitions[0].restriction =
            Some(Restriction::Cancelled)),
        [Cause::Cancelled]
    );
}

#[test]
fn a_follower_in_a_shared_rack_moves_to_an_unused_one() {
    let cluster = cluster("aabc", [partition(&[0, 1, 2], 10, 0)]);
    assert_eq!(moves(&plan(&cluster, Goal::Storage)), [(Goal::RackSpread, 1, 3)]);
}

#[test]
fn a_disk_is_relieved_locally_first_and_no_target_is_overfilled() {
    let mut cluster = cluster("--", vec![partition(&[0], 10, 0); 9]);
    cluster.brokers[0].disks = vec![disk(1, 90), disk(2, 60)];
    cluster.brokers[1].disks = vec![disk(3, 0)];
    let kinds: Vec<MoveKind> = plan(&cluster, Goal::DiskUsage)
        .moves
        .iter()
        .map(|planned| planned.kind)
        .collect();
    assert_eq!(
        kinds,
        [MoveKind::Directory(directory(2)), MoveKind::Replica(directory(3))]
    );

    cluster.brokers[0].disks[1].is_cordoned = true;
    cluster.brokers[1].disks[0].used_bytes = 66;
    assert_eq!(
        causes(&plan(&cluster, Goal::DiskUsage)),
        [Cause::DiskOverLimit(BrokerId(0))]
    );
}

#[test]
fn a_new_broker_gets_its_share_of_each_topic_and_nothing_else_moves() {
    let partitions = (0..24).map(|index| Partition {
        topic: index % 2,
        ..partition(&[0, 1, 2], [1000, 0][index % 2], 0)
    });
    let plan = plan(&cluster("----", partitions), Goal::Storage);
    assert!(
        moves(&plan)
            .iter()
            .all(|(goal, _, to)| (*goal, *to) == (Goal::NewBroker, 3))
    );
    let moved = |topic| {
        plan.moves
            .iter()
            .filter(|planned| planned.partition % 2 == topic)
            .count()
    };
    assert!(
        [moved(0), moved(1)].iter().all(|count| (8..=9).contains(count)),
        "{:?}",
        plan.moves
    );
}

#[test]
fn leaders_go_to_their_preferred_rack_and_stay_there_despite_the_traffic() {
    let mut cluster = cluster(
        "abc",
        [[0, 1], [1, 2], [2, 0]].map(|replicas| partition(&replicas, 0, 100)),
    );
    cluster.topics[0] = Topic::classic(Some(" c "));
    assert_eq!(
        traffic(3, &settle(cluster, Goal::Storage).partitions),
        [0, 0, 300]
    );
}

#[test]
fn a_partition_that_outweighs_a_brokers_share_is_reported_and_stays() {
    let cluster = cluster("--", [partition(&[0, 1], 0, 1000), partition(&[1, 0], 0, 10)]);
    let plan = plan(&cluster, Goal::Storage);
    assert_eq!((moves(&plan), causes(&plan)), (vec![], vec![Cause::TooHeavy]));
}

#[test]
fn nearly_idle_partitions_do_not_gather_on_the_quietest_broker() {
    let cluster = cluster(
        "--",
        [1000, 5, 5, 5].map(|traffic| partition(&[0, 1], 0, traffic)),
    );
    assert_eq!(moves(&plan(&cluster, Goal::Traffic)), []);
}

#[test]
fn an_overload_is_not_reported_while_its_partitions_only_wait() {
    let waiting = Partition {
        restriction: Some(Restriction::Cancelled),
        ..partition(&[0], 10, 0)
    };
    assert_eq!(causes(&plan(&cluster("--", vec![waiting; 4]), Goal::Storage)), []);
}

#[test]
fn traffic_passes_through_a_broker_that_is_already_even() {
    let partitions =
        [[0, 1], [0, 1], [0, 1], [1, 2], [1, 2], [2, 1]].map(|replicas| partition(&replicas, 0, 100));
    assert_eq!(
        traffic(3, &plan(&cluster("---", partitions), Goal::Traffic).partitions),
        [200; 3]
    );
}

#[test]
fn a_diskless_partition_moves_only_to_a_suitable_broker() {
    let mut cluster = cluster("---", vec![partition(&[0], 0, 100); 4]);
    cluster.brokers[2].availability = Availability::Ephemeral;
    cluster.topics[0].diskless_leaders = Some(vec![BrokerId(0), BrokerId(2)]);
    assert_eq!(
        traffic(3, &plan(&cluster, Goal::Storage).partitions),
        [200, 0, 200]
    );
}

#[test]
fn a_small_imbalance_starts_no_move_but_a_begun_goal_continues() {
    let cluster = cluster(
        "--",
        (0..100).map(|index| partition(if index < 54 { &[0, 1] } else { &[1, 0] }, 0, 100)),
    );
    assert_eq!(moves(&plan(&cluster, Goal::Traffic)), []);

    let mut planner = Planner::new(
        cluster,
        Limits {
            unfinished: [Goal::Traffic].into(),
            ..limits()
        },
    );
    planner.pursue_goals(Goal::Traffic);
    assert_eq!(traffic(2, &planner.finish().partitions), [5100, 4900]);
}

/// Returns the traffic of the busiest of three brokers, relative to that in the best placement.
fn percent_of_best(weights: &[u64]) -> u64 {
    let highest = |mut choices: usize| {
        let mut loads = [0; 3];
        for weight in weights {
            loads[choices % 3] += weight;
            choices /= 3;
        }
        loads.into_iter().max().unwrap()
    };
    let best = (0..3_usize.pow(weights.len() as u32)).map(highest).min().unwrap();
    let partitions = weights.iter().map(|weight| partition(&[0, 1, 2], 0, *weight));
    let settled = settle(cluster("---", partitions), Goal::Traffic);
    100 * traffic(3, &settled.partitions).into_iter().max().unwrap() / best
}

fn random_cluster() -> impl Strategy<Value = Cluster> {
    let replicas = prop::sample::subsequence(vec![0, 1, 2, 3, 4], 1..=3).prop_shuffle();
    let weight = || prop_oneof![Just(0_u64), 0..100_u64, 0..10_000_u64];
    let partition =
        (replicas, weight(), weight(), 0..3_usize).prop_map(|(replicas, size, traffic, topic)| Partition {
            topic,
            ..partition(&replicas, size, traffic)
        });
    ("[abc]{5,7}|-{5,7}|[ab-]{6}", vec(partition, 1..60))
        .prop_map(|(racks, partitions)| cluster(&racks, partitions))
}

proptest! {
    #[test]
    fn a_plan_moves_a_partition_once_and_keeps_its_replicas_and_racks(mut cluster in random_cluster(), leaving in 0..10_usize) {
        cluster.brokers[1].availability = Availability::Closed;
        if let Some(broker) = cluster.brokers.get_mut(leaving) {
            broker.availability = Availability::Leaving;
        }
        let broker = |id: &BrokerId| &cluster.brokers[id.0 as usize];
        let racks = |partition: &Partition| BTreeSet::from_iter(partition.replicas.iter().filter_map(|id| broker(id).rack.clone()));
        let plan = plan(&cluster, Goal::Storage);
        prop_assert!(plan.moves.is_sorted_by_key(|planned| planned.goal));
        prop_assert!(plan.moves.iter().all(|planned| broker(&planned.to).availability == Availability::Open));
        prop_assert_eq!(BTreeSet::from_iter(plan.moves.iter().map(|planned| planned.partition)).len(), plan.moves.len());
        for (before, after) in cluster.partitions.iter().zip(&plan.partitions) {
            prop_assert_eq!(BTreeSet::from_iter(&after.replicas).len(), before.replicas.len());
            prop_assert!(racks(before).len() <= racks(after).len());
        }
    }

    #[test]
    fn a_steady_load_ends_in_no_moves(cluster in random_cluster()) {
        prop_assert_eq!(moves(&plan(&settle(cluster, Goal::Storage), Goal::Storage)), []);
    }

    #[test]
    fn leader_moves_lower_the_sum_of_squares(cluster in random_cluster()) {
        let cluster = settle(cluster, Goal::LeaderRack);
        let cost = |partitions| traffic(7, partitions).iter().map(|load| load * load).sum::<u64>();
        let plan = plan(&cluster, Goal::Traffic);
        prop_assert!(plan.moves.is_empty() || cost(&plan.partitions) < cost(&cluster.partitions));
    }

    /// A plan exchanges at most one partition for another, so with few partitions it can miss the best placement.
    #[test]
    fn the_busiest_broker_is_on_average_within_a_tenth_of_an_exhaustive_search(cases in vec(vec(100..1000_u64, 3..8), 10)) {
        let percents: Vec<u64> = cases.iter().map(|weights| percent_of_best(weights)).collect();
        prop_assert!(percents.iter().all(|percent| *percent <= 150), "{percents:?}");
        prop_assert!(percents.iter().sum::<u64>() <= 10 * 110, "{percents:?}");
    }
}

#[test]
fn a_log_that_cannot_change_its_directory_moves_to_another_broker() {
    let pinned = Partition {
        keeps_directory: true,
        ..partition(&[0], 30, 0)
    };
    let mut cluster = cluster("--", [pinned]);
    cluster.brokers[0].disks = vec![disk(1, 90), disk(2, 0)];
    assert_eq!(moves(&plan(&cluster, Goal::DiskUsage)), [(Goal::DiskUsage, 0, 1)]);
}
