//! Tests of the assignors (G-34): examples, and properties over random groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::PartitionId;
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;

use super::Assignor::{self, Range, Uniform};
use super::{AssignmentJob, MemberSpec};
use crate::testing::images::{image, image_with_replicas, partition};
use crate::{Generation, TopicName};

const TOPICS: [&str; 3] = ["a", "b", "c"];

fn member(number: usize, topics: &[&str], rack: Option<i32>) -> MemberSpec {
    MemberSpec {
        id: format!("m{number}").as_str().into(),
        rack: rack.map(|rack| format!("rack-{rack}")),
        topics: vec![Arc::new(topics.iter().map(|name| (*name).into()).collect())],
        target: Arc::default(),
    }
}

fn job(assignor: Assignor, image: metadata::image::Image, members: Vec<MemberSpec>) -> AssignmentJob {
    AssignmentJob {
        id: 1,
        group: "g".into(),
        epoch: Generation(2),
        assignor,
        members,
        image: Arc::new(image),
    }
}

/// Returns a job in which `count` members without a rack subscribe to all topics.
fn homogeneous(assignor: Assignor, topics: &[(&str, i32)], count: usize) -> AssignmentJob {
    job(
        assignor,
        image(topics),
        (0..count).map(|number| member(number, &TOPICS, None)).collect(),
    )
}

/// Returns a job for one topic with these replicas, and one member in each of these racks.
fn in_racks(assignor: Assignor, replicas: Vec<Vec<i32>>, racks: &[Option<i32>]) -> AssignmentJob {
    let members = racks
        .iter()
        .enumerate()
        .map(|(number, rack)| member(number, &["a"], *rack));
    job(
        assignor,
        image_with_replicas(&[("a", replicas)]),
        members.collect(),
    )
}

/// Runs the job and stores the new targets in it. Returns how many partitions a member has gained.
fn assign(job: &mut AssignmentJob) -> usize {
    let mut changed: BTreeMap<_, _> = job.clone().run().changed.into_iter().collect();
    let mut gained = 0;
    for member in &mut job.members {
        if let Some(target) = changed.remove(&member.id) {
            gained += target.difference(&member.target).count();
            member.target = Arc::new(target);
        }
    }
    gained
}

fn indexes(job: &AssignmentJob, topic: u128) -> Vec<Vec<i32>> {
    let of_topic = |member: &MemberSpec| {
        let partitions = member
            .target
            .iter()
            .filter(|assigned| assigned.topic == partition(topic, 0).topic);
        partitions.map(|assigned| assigned.index.0).collect()
    };
    job.members.iter().map(of_topic).collect()
}

fn sorted_loads(job: &AssignmentJob) -> Vec<usize> {
    let mut loads: Vec<_> = job.members.iter().map(|member| member.target.len()).collect();
    loads.sort_unstable();
    loads
}

fn subscribes(job: &AssignmentJob, member: &MemberSpec, partition: PartitionId) -> bool {
    let name = TopicName::from(&*job.image.topics[&partition.topic].name);
    member.topics.iter().any(|names| names.contains(&name))
}

fn all_partitions(job: &AssignmentJob) -> Vec<PartitionId> {
    let topics = job.image.topics.values();
    topics
        .flat_map(|topic| {
            topic.partitions.keys().map(|&index| PartitionId {
                topic: topic.id,
                index,
            })
        })
        .collect()
}

fn is_local(job: &AssignmentJob, member: &MemberSpec, partition: PartitionId) -> bool {
    let replicas = &job.image.partition(partition).unwrap().replicas;
    replicas
        .iter()
        .any(|broker| job.image.brokers[broker].rack.as_deref() == member.rack.as_deref())
}

fn local_count(job: &AssignmentJob) -> usize {
    let count = |member: &MemberSpec| {
        member
            .target
            .iter()
            .filter(|assigned| is_local(job, member, **assigned))
            .count()
    };
    job.members.iter().map(count).sum()
}

/// Returns the most local partitions that any balanced assignment has, by trying all of them.
fn best_local_count(job: &AssignmentJob) -> usize {
    let mut best = BTreeMap::from([(vec![0; job.members.len()], 0)]);
    for partition in all_partitions(job) {
        for (loads, count) in std::mem::take(&mut best) {
            for (at, member) in job.members.iter().enumerate() {
                let mut loads = loads.clone();
                loads[at] += 1;
                let known = best.entry(loads).or_default();
                *known = (count + usize::from(is_local(job, member, partition))).max(*known);
            }
        }
    }
    best.retain(|loads, _| loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1);
    best.into_values().max().unwrap()
}

fn any_assignor() -> impl Strategy<Value = Assignor> {
    prop_oneof![Just(Uniform), Just(Range)]
}

fn any_replicas() -> impl Strategy<Value = Vec<Vec<i32>>> {
    vec(btree_set(1..=3, 1..3).prop_map(Vec::from_iter), 1..10)
}

/// Rack 4 has no broker.
fn any_rack() -> impl Strategy<Value = Option<i32>> {
    prop::option::weighted(0.8, 1..=4)
}

/// Returns a job with any subscriptions, racks and previous targets. The targets may overlap, as they do when a
/// coordinator has loaded only part of an assignment, and may name partitions that do not exist.
fn any_job(assignor: impl Strategy<Value = Assignor>) -> impl Strategy<Value = AssignmentJob> {
    let topics = prop::sample::subsequence(vec!["a", "b", "c", "unknown"], 0..=4);
    let members = vec((topics, any_rack(), btree_set((1..5_u128, 0..10), 0..12)), 1..8);
    (assignor, vec(any_replicas(), 3), members).prop_map(|(assignor, replicas, members)| {
        let members = members
            .into_iter()
            .enumerate()
            .map(|(number, (topics, rack, target))| MemberSpec {
                target: Arc::new(
                    target
                        .into_iter()
                        .map(|(topic, index)| partition(topic, index))
                        .collect(),
                ),
                ..member(number, &topics, rack)
            });
        let topics: Vec<_> = TOPICS.into_iter().zip(replicas).collect();
        job(assignor, image_with_replicas(&topics), members.collect())
    })
}

#[test]
fn uniform_spreads_small_topics_that_range_gives_to_the_first_member() {
    let topics = [("a", 1), ("b", 1), ("c", 1)];
    let (mut uniform, mut range) = (homogeneous(Uniform, &topics, 3), homogeneous(Range, &topics, 3));

    assign(&mut uniform);
    assign(&mut range);

    assert_eq!(
        (sorted_loads(&uniform), sorted_loads(&range)),
        (vec![1, 1, 1], vec![0, 0, 3])
    );
}

#[test]
fn a_topic_that_matches_by_name_and_by_regex_counts_once() {
    let mut job = homogeneous(Range, &[("a", 4)], 2);
    job.members[0].topics.push(Arc::new(["a".into()].into()));

    assign(&mut job);

    assert_eq!(indexes(&job, 1), [[0, 1], [2, 3]]);
}

#[test]
fn the_spare_partition_goes_to_the_member_in_its_rack() {
    let mut job = in_racks(Uniform, vec![vec![2]], &[Some(1), Some(2)]);

    assign(&mut job);

    assert_eq!(indexes(&job, 1), [vec![], vec![0]]);
}

#[test]
fn local_partitions_make_room_for_one_that_has_a_single_rack() {
    let mut job = in_racks(
        Uniform,
        vec![vec![2], vec![2, 3], vec![3, 1]],
        &[Some(1), Some(2), Some(3)],
    );

    assign(&mut job);

    assert_eq!(indexes(&job, 1), [[2], [0], [1]]);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn each_subscribed_partition_has_one_owner_that_subscribes_to_it(mut job in any_job(any_assignor())) {
        assign(&mut job);

        let mut subscribed = all_partitions(&job);
        subscribed.retain(|subscription| job.members.iter().any(|member| subscribes(&job, member, *subscription)));
        let mut assigned: Vec<_> = job.members.iter().flat_map(|member| member.target.iter().copied()).collect();
        subscribed.sort_unstable();
        assigned.sort_unstable();
        prop_assert_eq!(assigned, subscribed);
        prop_assert!(job.members.iter().all(|member| member.target.iter().all(|assigned| subscribes(&job, member, *assigned))));
    }

    #[test]
    fn uniform_leaves_no_partition_that_a_subscriber_with_two_fewer_could_take(mut job in any_job(Just(Uniform))) {
        assign(&mut job);

        for owner in &job.members {
            for other in job.members.iter().filter(|other| other.target.len() + 1 < owner.target.len()) {
                prop_assert!(!owner.target.iter().any(|assigned| subscribes(&job, other, *assigned)));
            }
        }
    }

    /// Kafka's RangeAssignor guarantees both, and no more for topics that differ in subscribers or size.
    #[test]
    fn range_balances_each_topic_and_keeps_equal_topics_copartitioned(mut job in any_job(Just(Range))) {
        assign(&mut job);

        let mut by_shape = BTreeMap::new();
        for topic in 1..=3 {
            let owned = indexes(&job, topic);
            let mut subscribers: Vec<_> = (0..owned.len()).collect();
            subscribers.retain(|at| subscribes(&job, &job.members[*at], partition(topic, 0)));
            let loads: BTreeSet<_> = subscribers.iter().map(|at| owned[*at].len()).collect();
            prop_assert!(loads.last().unwrap_or(&0) - loads.first().unwrap_or(&0) <= 1);
            let first = by_shape.entry((subscribers, owned.concat().len())).or_insert(owned.clone());
            prop_assert_eq!(&*first, &owned);
        }
    }

    /// Kafka's RangeAssignor gives consecutive partitions in member order, and one more to each of the first members.
    #[test]
    fn the_first_range_assignment_equals_kafkas(partitions in 1..30_i32, members in 1..9_usize) {
        let mut job = homogeneous(Range, &[("a", partitions), ("b", partitions)], members);

        assign(&mut job);

        let (mut rest, count) = (0..partitions, partitions as usize);
        let quota = |at| count / members + usize::from(at < count % members);
        let expected: Vec<Vec<_>> = (0..members).map(|at| rest.by_ref().take(quota(at)).collect()).collect();
        prop_assert_eq!((indexes(&job, 1), indexes(&job, 2)), (expected.clone(), expected));
    }

    #[test]
    fn a_second_run_changes_nothing(mut job in any_job(any_assignor())) {
        assign(&mut job);

        prop_assert_eq!(job.run().changed, []);
    }

    #[test]
    fn a_join_moves_only_the_smallest_fair_share(
        assignor in any_assignor(), partitions in 1..40_i32, members in 1..9_usize, at in 0..9_usize,
    ) {
        let mut job = homogeneous(assignor, &[("a", partitions)], members);
        assign(&mut job);

        job.members.insert(at.min(members), member(9, &TOPICS, None));

        prop_assert_eq!(assign(&mut job), partitions as usize / (members + 1));
    }

    #[test]
    fn a_leave_moves_only_the_partitions_of_the_member_that_left(
        assignor in any_assignor(), sizes in (1..20_i32, 1..20_i32), members in 2..9_usize, at in 0..9_usize,
    ) {
        let mut job = homogeneous(assignor, &[("a", sizes.0), ("b", sizes.1)], members);
        assign(&mut job);

        let left = job.members.remove(at % members);

        prop_assert_eq!(assign(&mut job), left.target.len());
    }

    #[test]
    fn racks_never_cost_balance(assignor in any_assignor(), replicas in any_replicas(), racks in vec(any_rack(), 1..6)) {
        let mut without = in_racks(assignor, replicas.clone(), &vec![None; racks.len()]);
        let mut with = in_racks(assignor, replicas, &racks);

        assign(&mut with);
        assign(&mut without);

        prop_assert_eq!(sorted_loads(&with), sorted_loads(&without));
    }

    #[test]
    fn no_balanced_assignment_has_more_local_partitions(
        assignor in any_assignor(), replicas in any_replicas(), racks in vec(any_rack(), 2..6),
    ) {
        let mut job = in_racks(assignor, replicas, &racks);
        assign(&mut job);
        prop_assert_eq!(local_count(&job), best_local_count(&job));

        job.members.remove(0);
        assign(&mut job);
        prop_assert_eq!(local_count(&job), best_local_count(&job));
    }
}
