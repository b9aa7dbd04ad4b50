//! Tests of replica changes between metadata images.

use ids::DirectoryId;
use ids::Uuid;
use metadata::record::{ConfigResource, LeaderChange, Record};
use proptest::prelude::*;

use super::*;
use crate::replica::IsrEligibility;
use crate::testing::{
    TOPIC, brokers, changed, cluster, configured, fenced, led_by, partition, replay, with_orders,
};

const ME: BrokerId = BrokerId(1);
const MIN: MinIsr = MinIsr(1);

fn actions(before: &Image, after: &Image) -> Vec<String> {
    let name = |action: ReplicaChange| match action {
        ReplicaChange::Delete(id) => format!("delete {}", id.index),
        ReplicaChange::Stop(id) => format!("stop {}", id.index),
        ReplicaChange::Create(to) => format!(
            "create {} led by {:?}",
            to.partition.index,
            to.state.leader.map(|id| id.0)
        ),
        ReplicaChange::MakeLeader(to) => {
            format!("lead {} in epoch {}", to.partition.index, to.state.leader_epoch)
        }
        ReplicaChange::MakeFollower(to) => format!(
            "follow {} to {:?}",
            to.partition.index,
            to.state.leader.map(|id| id.0)
        ),
        ReplicaChange::Update(to) => format!("refresh {} min {}", to.partition.index, to.min_isr.0),
        ReplicaChange::Reconfigure(id) => format!("configure {}", id.index),
    };
    replica_changes(before, after, ME, MIN)
        .into_iter()
        .map(name)
        .collect()
}

#[test]
fn the_first_image_creates_all_local_replicas_leaders_first() {
    let image = with_orders(cluster(3), &[&[2, 1], &[1, 2], &[2, 3]]);
    assert_eq!(
        actions(&Image::default(), &image),
        ["create 1 led by Some(1)", "create 0 led by Some(2)"]
    );
}

#[test]
fn a_leader_change_makes_the_replica_leader_or_follower() {
    let before = with_orders(cluster(3), &[&[1, 2], &[2, 1]]);
    let after = led_by(&led_by(&before, 0, 2), 1, 1);
    assert_eq!(
        actions(&before, &after),
        ["lead 1 in epoch 1", "follow 0 to Some(2)"]
    );
    let leaderless = changed(&after, 1, |record| record.leader = Some(LeaderChange::Nobody));
    assert_eq!(actions(&after, &leaderless), ["follow 1 to None"]);
}

#[test]
fn a_deleted_topic_is_deleted_and_a_moved_replica_stops() {
    let before = with_orders(cluster(3), &[&[1, 2], &[2, 1]]);
    let mut after = before.clone();
    replay(&mut after, [Record::TopicDeleted { topic: TOPIC }]);
    assert_eq!(actions(&before, &after), ["delete 0", "delete 1"]);

    let moved = changed(&before, 1, |record| {
        record.replicas = Some(brokers(&[2, 3]));
        record.isr = Some(brokers(&[2]));
        record.directories = Some(vec![ids::DirectoryId::UNASSIGNED; 2]);
    });
    assert_eq!(actions(&before, &moved), ["stop 1"]);
}

/// R3.57: ISR eligibility depends on a follower's registration, so leaders get every change of it.
#[test]
fn leaders_are_updated_when_a_peers_registration_changes() {
    let before = with_orders(cluster(3), &[&[1, 2], &[2, 1], &[1, 3]]);
    assert_eq!(actions(&before, &fenced(&before, 2)), ["refresh 0 min 1"]);
}

/// F-35, F-36: the topic's value overrides the broker's, which overrides the cluster default. The minimum never exceeds
/// the number of replicas.
#[test]
fn leaders_are_updated_when_min_isr_changes() {
    let before = with_orders(cluster(3), &[&[1, 2, 3], &[1]]);
    let key = "min.insync.replicas";
    let by_cluster = configured(&before, ConfigResource::ClusterDefault, key, "3");
    assert_eq!(actions(&before, &by_cluster), ["refresh 0 min 3", "configure 1"]);
    let by_topic = configured(&by_cluster, ConfigResource::Topic("orders".to_owned()), key, "2");
    assert_eq!(
        actions(&by_cluster, &by_topic),
        ["refresh 0 min 2", "configure 1"]
    );
    let without_effect = configured(&by_topic, ConfigResource::Broker(ME), key, "1");
    assert_eq!(
        actions(&by_topic, &without_effect),
        ["configure 0", "configure 1"],
        "the minimum is the same"
    );
}

/// L-22.
#[test]
fn a_config_change_reconfigures_leaders_and_followers() {
    let before = with_orders(cluster(3), &[&[1, 2], &[2, 1], &[2, 3]]);
    let key = "max.message.bytes";
    let of_topic = configured(&before, ConfigResource::Topic("orders".to_owned()), key, "5");
    assert_eq!(actions(&before, &of_topic), ["configure 0", "configure 1"]);
    let of_another = configured(
        &before,
        ConfigResource::Broker(BrokerId(2)),
        "message.max.bytes",
        "5",
    );
    assert_eq!(actions(&before, &of_another), Vec::<String>::new());
    let of_all = configured(&before, ConfigResource::ClusterDefault, "message.max.bytes", "5");
    assert_eq!(actions(&before, &of_all), ["configure 0", "configure 1"]);
}

#[test]
fn a_log_not_assigned_to_this_broker_is_a_stray() {
    let image = with_orders(cluster(3), &[&[1, 2], &[2, 3]]);
    let stray = |topic: &str, index| stray_reason(&image, topic, PartitionIndex(index), ME);
    assert_eq!(
        [stray("orders", 0), stray("orders", 1)],
        [None, Some(StrayReason::NotAssigned)]
    );
    assert_eq!(
        [stray("orders", 9), stray("payments", 0)],
        [Some(StrayReason::UnknownPartition); 2]
    );
}

/// A replica in a failed log directory is not eligible for the ISR (R3.12).
#[test]
fn isr_eligibility_depends_on_the_replicas_directory() {
    let before = with_orders(cluster(3), &[&[1, 2], &[1, 2]]);
    let lost = vec![DirectoryId::UNASSIGNED, DirectoryId(Uuid(900))];
    let after = changed(&before, 1, |record| record.directories = Some(lost));
    let eligibility = |index| {
        let assignment = ReplicaAssignment::from_image(&after, partition(index), ME, MIN).unwrap();
        assignment.registrations[&BrokerId(2)].eligibility
    };
    assert_eq!(
        [eligibility(0), eligibility(1)],
        [IsrEligibility::Active, IsrEligibility::DirectoryFailed]
    );
}

#[test]
fn partitions_of_a_topic_spread_evenly() {
    let lanes = NonZeroUsize::new(4).unwrap();
    let mut count = [0; 4];
    (0..12).for_each(|index| count[lane_for(partition(index), lanes)] += 1);
    assert_eq!(count, [3, 3, 3, 3]);
}

proptest! {
    /// Applying batches one by one or all at once gives the same assignments.
    #[test]
    fn batch_boundaries_do_not_matter(moves in prop::collection::vec((0..2i32, 1..4i32), 1..8)) {
        let first = with_orders(cluster(3), &[&[1, 2, 3], &[2, 1, 3]]);
        let mut assignments = std::collections::BTreeMap::new();
        let mut apply = |before: &Image, after: &Image| {
            for action in replica_changes(before, after, ME, MIN) {
                if let ReplicaChange::Create(to) | ReplicaChange::MakeLeader(to) | ReplicaChange::MakeFollower(to) | ReplicaChange::Update(to) = action {
                    assignments.insert(to.partition, to);
                }
            }
        };
        apply(&Image::default(), &first);
        let mut image = first;
        for (index, leader) in moves {
            let next = led_by(&image, index, leader);
            apply(&image, &next);
            image = next;
        }
        for (partition, assignment) in assignments {
            prop_assert_eq!(Some(assignment), ReplicaAssignment::from_image(&image, partition, ME, MIN));
        }
    }
}
