//! Share groups while brokers fail and topics go.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::broker;
use harness::raw::NewTopic;
use harness::{queries, wait};
use wire::ErrorCode;

use super::fixture::{builder, join, produce, run, start, wait_for};
use super::member::{ACCEPT, RELEASE};

const TIMEOUT: Duration = Duration::from_secs(30);

const STATE_TOPIC: &str = "__share_group_state";

#[test]
fn confirmed_acknowledgements_survive_the_loss_of_the_leader_and_of_the_share_coordinator() {
    let fast = builder(3)
        .set("broker.session.timeout.ms", 3_000)
        .set("broker.heartbeat.interval.ms", 500);
    let mut cluster = start(fast, "");
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();
    member.request.max_records = 0;
    member
        .fetch(&[(0..2, ACCEPT), (2..4, RELEASE), (4..9, ACCEPT)])
        .unwrap();

    for topic in [STATE_TOPIC, "jobs"] {
        let leader = broker(
            queries::partitions(&cluster.bootstrap(), topic).unwrap()[0]
                .leader
                .try_into()
                .unwrap(),
        );
        cluster.kill(leader).unwrap();
        cluster.start(leader).unwrap();
        cluster.wait_until_serving().unwrap();
        [STATE_TOPIC, "jobs"]
            .iter()
            .for_each(|topic| queries::wait_for_full_isr(&cluster.bootstrap(), topic, TIMEOUT).unwrap());
    }

    assert_eq!(
        join(&cluster, "b").wait_for_records().unwrap(),
        [(2..4, 2), (9..10, 1)]
    );
}

#[test]
fn the_state_survives_pruning_and_a_restart() {
    let pruning = builder(1)
        .set("share.coordinator.state.topic.prune.interval.ms", 100)
        .set("share.coordinator.state.topic.compression.codec", 4);
    let mut cluster = start(pruning, "");
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();
    member.fetch(&[(1..10, ACCEPT)]).unwrap();
    let mut state = queries::leader(&cluster.bootstrap(), STATE_TOPIC, 0).unwrap();
    let mut records =
        || Ok(state.list_offset(STATE_TOPIC, 0, -1)?.2 - state.list_offset(STATE_TOPIC, 0, -2)?.2);
    wait::until_equal("one snapshot is left", TIMEOUT, 1, &mut records).unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();

    assert_eq!(join(&cluster, "b").wait_for_records().unwrap(), [(0..1, 1)]);
}

/// BC-130.
#[test]
fn a_waiting_fetch_ends_when_its_topic_is_deleted() {
    let cluster = start(builder(1), "");
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();
    member.request.max_wait_ms = 600_000;

    let fetch = std::thread::spawn(move || (member.exchange(&[(0..10, ACCEPT)]).unwrap().error_code, member));
    wait_for(&cluster, "group describe g", "lag 0");
    run(&cluster, "topic delete jobs");

    // The replica may stop before the broker publishes the metadata without the topic.
    let (code, mut member) = fetch.join().unwrap();
    assert!(
        [ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::UNKNOWN_TOPIC_ID].contains(&code),
        "{code}"
    );
    let next_code = || Ok(member.exchange(&[])?.error_code);
    wait::until_equal(
        "the topic is unknown",
        TIMEOUT,
        ErrorCode::UNKNOWN_TOPIC_ID,
        next_code,
    )
    .unwrap();
}

#[test]
fn jobs_that_reuse_finished_offsets_after_an_unclean_election_are_delivered() {
    let one_copy = builder(3)
        .set("min.insync.replicas", 1)
        .set("share.coordinator.state.topic.min.isr", 1);
    let mut cluster = one_copy.start().unwrap();
    let topic = NewTopic::new("jobs", 1, 1).assigned(&[(0, &[2, 3])]);
    queries::create_topic(
        &cluster.bootstrap(),
        topic.with("unclean.leader.election.enable", "true"),
    )
    .unwrap();
    run(&cluster, "config set group:g share.auto.offset.reset=earliest");
    produce(&cluster, b"01".chunks(1));
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();
    member.fetch(&[(0..2, ACCEPT)]).unwrap();
    cluster.terminate(broker(3)).unwrap();
    produce(&cluster, b"234".chunks(1));
    assert_eq!(member.wait_for_records().unwrap(), [(2..5, 1)]);
    member.fetch(&[(2..5, ACCEPT)]).unwrap();

    cluster.terminate(broker(2)).unwrap();
    cluster.start(broker(3)).unwrap();
    let leader = || Ok(queries::partitions(&cluster.address(broker(3))?, "jobs")?[0].leader);
    wait::until_equal("the unclean election", TIMEOUT, 3, leader).unwrap();
    produce(&cluster, b"abcdef".chunks(1));

    assert_eq!(join(&cluster, "b").wait_for_records().unwrap(), [(2..8, 1)]);
}
