//! The validation of topologies, and the partition counts of their internal topics.

use proptest::prelude::*;

use crate::testing::images::{image, partition_created, topic_created};
use crate::testing::streams_fixture::*;
use crate::topology::{configure, validate};
use crate::{CopartitionGroup, StreamsHeartbeat, StreamsStatus, Subtopology, Topology, TopologyProblem};

/// Returns a topology that repartitions `small`, joins the result with `large`, and repartitions that again.
fn join_topology(fixed_partitions: i32) -> Topology {
    let subtopologies = vec![
        Subtopology {
            id: "0".into(),
            source_topics: vec!["small".into()],
            repartition_sink_topics: vec!["first".into()],
            ..Subtopology::default()
        },
        Subtopology {
            id: "1".into(),
            source_topics: vec!["large".into()],
            repartition_source_topics: vec![internal("first", fixed_partitions)],
            repartition_sink_topics: vec!["second".into()],
            changelog_topics: vec![internal("store", 0)],
            copartition_groups: vec![CopartitionGroup {
                source_topics: vec![0],
                repartition_source_topics: vec![0],
            }],
        },
        Subtopology {
            id: "2".into(),
            repartition_source_topics: vec![internal("second", 0)],
            ..Subtopology::default()
        },
    ];
    Topology {
        epoch: 0,
        subtopologies,
    }
}

#[test]
fn internal_topics_get_the_counts_of_their_sources_and_join_partners() {
    let problem =
        |fixed, topics: &[(&str, i32)]| configure(&join_topology(fixed), &image(topics)).unwrap_err();
    let sources = [("small", 2), ("large", 6)];
    let missing = vec![internal("first", 6), internal("second", 6), internal("store", 6)];
    assert_eq!(
        problem(0, &sources),
        TopologyProblem::MissingInternalTopics(missing)
    );
    assert_eq!(
        problem(0, &sources[..1]).to_string(),
        "source topics do not exist: large"
    );
    assert!(
        problem(4, &sources)
            .to_string()
            .ends_with("large has 6 and first has 4")
    );
    let wrong = problem(0, &[sources[0], sources[1], ("store", 3)]);
    assert_eq!(
        wrong.to_string(),
        "the internal topic store has 3 partitions, but the topology needs 6"
    );
    let complete = image(&[sources[0], sources[1], ("first", 6), ("second", 6), ("store", 6)]);
    let layout = configure(&join_topology(0), &complete).unwrap();
    assert_eq!(
        (
            layout.tasks().count(),
            layout.tasks().filter(|(_, is_stateful)| *is_stateful).count()
        ),
        (14, 6)
    );
}

#[test]
fn invalid_topologies_are_rejected_with_their_fault() {
    type Change = fn(&mut Vec<Subtopology>);
    let cases: [(Change, &str); 7] = [
        (|subtopologies| subtopologies[1].id = "0".into(), "same ID"),
        (
            |subtopologies| subtopologies[0].source_topics.clear(),
            "no source topic",
        ),
        (
            |subtopologies| subtopologies[2].source_topics.push("small".into()),
            "more than once",
        ),
        (
            |subtopologies| subtopologies[1].repartition_sink_topics.clear(),
            "gets no records",
        ),
        (
            |subtopologies| subtopologies[1].changelog_topics[0].partitions = 1,
            "changelog topic",
        ),
        (
            |subtopologies| subtopologies[1].repartition_source_topics[0].partitions = -1,
            "negative",
        ),
        (
            |subtopologies| subtopologies[1].copartition_groups[0].source_topics = vec![1],
            "copartition group",
        ),
    ];
    assert_eq!(validate(&join_topology(0)), Ok(()));
    for (change, fault) in cases {
        let mut topology = join_topology(0);
        change(&mut topology.subtopologies);
        assert!(validate(&topology).unwrap_err().contains(fault), "{fault}");
    }
}

#[test]
fn a_group_is_not_ready_until_its_topics_exist() {
    let mut topology = topology();
    topology.subtopologies[0].changelog_topics = vec![internal("new", 0)];
    let mut fixture = shard();
    let joined = fixture
        .streams(StreamsHeartbeat {
            topology: Some(topology),
            ..joining("a")
        })
        .unwrap();
    let missing = TopologyProblem::MissingInternalTopics(vec![internal("new", 2)]);
    assert_eq!(joined.statuses, [StreamsStatus::NotReady(missing.into())]);
    assert_eq!(
        (joined.tasks, fixture.streams_state()),
        (Some(tasks("")), "NotReady")
    );
    fixture.change_image([
        topic_created(9, "new"),
        partition_created(9, 0, &[1]),
        partition_created(9, 1, &[1]),
    ]);
    fixture.expect_tasks(beat("a", 2), 3, "A0 A1");
    // The changelog no longer matches its source.
    fixture.change_image([partition_created(1, 2, &[1])]);
    fixture.expect_tasks(beat("a", 3), 3, "");
    assert_eq!(fixture.streams_state(), "NotReady");
}

fn any_subtopology() -> impl Strategy<Value = Subtopology> {
    let names = || prop::collection::vec("[a-h]", 0..2);
    let indexes = || prop::collection::vec(0..2_i16, 0..2);
    let group = prop::option::weighted(0.3, (indexes(), indexes()));
    ("[0-9]", names(), names(), 0..3, names(), group).prop_map(
        |(id, sources, repartitioned, fixed, sinks, group)| Subtopology {
            id: id.into(),
            source_topics: sources.into_iter().map(Into::into).collect(),
            repartition_source_topics: repartitioned.iter().map(|name| internal(name, fixed)).collect(),
            repartition_sink_topics: sinks.into_iter().map(Into::into).collect(),
            changelog_topics: Vec::new(),
            copartition_groups: Vec::from_iter(group.map(|(source_topics, repartition_source_topics)| {
                CopartitionGroup {
                    source_topics,
                    repartition_source_topics,
                }
            })),
        },
    )
}

proptest! {
    #[test]
    fn a_valid_topology_never_requests_a_topic_without_partitions(
        mut subtopologies in prop::collection::vec(any_subtopology(), 1..4),
    ) {
        subtopologies.sort_by(|one, other| one.id.cmp(&other.id));
        let topology = Topology { epoch: 0, subtopologies };
        if validate(&topology).is_ok() {
            match configure(&topology, &image(&[("a", 1), ("b", 2), ("c", 2), ("d", 3), ("e", 2)])) {
                Ok(layout) => prop_assert!(layout.tasks().count() <= 10),
                Err(TopologyProblem::MissingInternalTopics(topics)) => prop_assert!(topics.iter().all(|topic| topic.partitions > 0)),
                Err(_) => {}
            }
        }
    }
}

#[test]
fn a_member_may_list_the_topics_of_the_topology_in_any_order() {
    let joining_with = |member, sources: [&str; 3], copartitioned: [i16; 2]| {
        let mut topology = topology();
        let subtopology = &mut topology.subtopologies[0];
        subtopology.source_topics = sources.map(Into::into).to_vec();
        subtopology.copartition_groups = vec![CopartitionGroup {
            source_topics: copartitioned.to_vec(),
            ..CopartitionGroup::default()
        }];
        StreamsHeartbeat {
            topology: Some(topology),
            ..joining(member)
        }
    };
    let mut fixture = shard();
    fixture
        .streams(joining_with("a", ["x", "y", "z"], [0, 1]))
        .unwrap();

    assert!(
        fixture
            .streams(joining_with("b", ["x", "y", "z"], [1, 0]))
            .is_ok()
    );
    assert!(
        fixture
            .streams(joining_with("c", ["z", "y", "x"], [1, 2]))
            .is_ok()
    );
    assert!(
        fixture
            .streams(joining_with("d", ["z", "y", "x"], [0, 1]))
            .is_err()
    );
}
