//! Conditions that a broker survives: connection floods, all brokers fenced, and signals that operators send out of
//! habit.
#![cfg(feature = "ci")]

use harness::single_broker::{Broker, Connection, cli_request, if_served};
use rustix::process::Signal;
use wire::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeTopicPartitionsRequest, FindCoordinatorRequest,
    MetadataRequest,
};

use super::frames::create_topic;
use crate::authentication::brokers::SECRET;

fn gets_response(mut peer: Connection) -> bool {
    peer.try_call(3, &ApiVersionsRequest::default()).is_some()
}

/// Regression: clients took the last broker's empty list for the cluster state and forgot every address that they knew.
#[test]
fn broker_closes_the_connection_when_all_brokers_are_fenced() {
    let broker = Broker::start(&[]);
    let request = MetadataRequest::default();
    assert!(!broker.connect().call(12, &request).brokers.is_empty());

    broker.controller().stop_responding();
    broker.controller().fence_all();
    while let Some(response) = broker.connect().try_call(12, &request) {
        assert!(!response.brokers.is_empty(), "{response:?}");
    }
    let peer = || broker.connect();
    assert!(
        peer()
            .try_call(
                1,
                &DescribeClusterRequest {
                    endpoint_type: 1,
                    ..Default::default()
                }
            )
            .is_none()
    );
    assert!(
        peer()
            .try_call(0, &DescribeTopicPartitionsRequest::default())
            .is_none()
    );
    let of_group = FindCoordinatorRequest {
        coordinator_keys: vec!["readers".into()],
        ..Default::default()
    };
    assert!(peer().try_call(4, &of_group).is_none());
    // An operator who looks for fenced brokers sees them.
    let with_fenced = DescribeClusterRequest {
        endpoint_type: 1,
        include_fenced_brokers: true,
        ..Default::default()
    };
    assert_eq!(peer().call(2, &with_fenced).brokers.len(), 1);
}

/// Regression: leaked client connections used up the file descriptors that logs need, and the broker exited.
#[test]
fn connection_flood_leaves_descriptors_for_brokers_and_probes() {
    let broker = Broker::start_with_shell(
        "ulimit -n 160; exec \"$0\" \"$@\"",
        &["metrics.listener=127.0.0.1:0"],
    );
    broker.controller().register_peer(SECRET.1);
    create_topic(&mut broker.connect(), "orders");
    let held: Vec<Connection> = (0..250).map(|_| broker.connect()).collect();
    while gets_response(broker.connect()) {}
    while if_served(broker.connect(), &cli_request()).is_none() {}
    let as_follower = || {
        let mut peer = broker.connect();
        peer.broker_secret = Some(SECRET.0);
        peer
    };
    while !gets_response(as_follower()) {}
    assert_eq!(broker.http_get("/readyz").0, 200);
    drop(held);
    while !gets_response(broker.connect()) {}
    let exited = broker.terminate();
    assert_eq!(exited.status.code(), Some(0));
}

/// Regression: the broker served no more clients than the soft limit allowed, although it may raise that limit.
#[test]
fn broker_raises_its_soft_descriptor_limit() {
    let broker = Broker::start_with_shell("ulimit -S -n 100; exec \"$0\" \"$@\"", &[]);
    let held: Vec<Connection> = (0..200).map(|_| broker.connect()).collect();
    assert!(gets_response(broker.connect()));
    drop(held);
}

/// Regression: `kill -3` for a thread dump, and SIGUSR1 after log rotation, killed the broker uncleanly.
#[test]
fn sigquit_and_sigusr_are_ignored_and_sighup_shuts_down_gracefully() {
    // The tests may run under `nohup`, which is inherited.
    let mut broker = Broker::start_with_shell("exec env --default-signal=HUP \"$0\" \"$@\"", &[]);
    for habit in [Signal::QUIT, Signal::USR1, Signal::USR2] {
        broker.signal(habit);
    }
    assert!(gets_response(broker.connect()));
    broker.signal(Signal::HUP);
    let (status, output_text) = broker.wait_for_exit();
    assert_eq!(status.code(), Some(0), "{output_text}");
    assert!(output_text.contains("cause=Released"), "{output_text}");
    assert!(output_text.contains("ignoring this signal"), "{output_text}");
}

/// A broker started with `nohup` is meant to outlive the terminal.
#[test]
fn broker_started_with_nohup_ignores_sighup() {
    let broker = Broker::start_with_shell("trap '' HUP; exec \"$0\" \"$@\"", &[]);
    broker.signal(Signal::HUP);
    assert!(gets_response(broker.connect()));
    let ignored = broker.proc_file("status");
    let ignored = ignored
        .lines()
        .find_map(|line| line.strip_prefix("SigIgn:\t"))
        .unwrap();
    assert_eq!(u64::from_str_radix(ignored, 16).unwrap() & 1, 1, "{ignored}");
}
