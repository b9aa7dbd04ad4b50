//! The connections that a broker serves beyond its limits.
#![cfg(feature = "ci")]

use harness::single_broker::{Broker, Connection, TEST_TIMEOUT, application_request, cli_request, if_served};
use harness::wait;
use metadata::record::Record;
use metadata::security::{CLUSTER_NAME, Operation, ResourceType};

use super::frames::{create_topic, produce_request};
use crate::acls::table::allow_acl;
use crate::authentication::brokers::{EARLIER_INCARNATION, SECRET, TWO_LISTENERS};
use crate::tls::listeners::{TLS_LISTENER, TestCa};

/// More than the reserve, and than the connections that may wait to be examined.
const FLOOD: usize = 300;

/// Starts a broker that knows another, and returns it with the connection that has taken its only slot.
fn full_broker(peer_incarnation: &str) -> (Broker, Connection) {
    let broker = Broker::start(&["max.connections=1"]);
    broker.controller().register_peer(peer_incarnation);
    let mut held = broker.connect();
    create_topic(&mut held, "orders");
    (broker, held)
}

fn as_follower(broker: &Broker) -> Connection {
    let mut peer = broker.connect();
    peer.broker_secret = Some(SECRET.0);
    peer
}

#[test]
fn names_and_made_up_secrets_get_no_reserved_connection() {
    let (broker, _held) = full_broker(SECRET.1);
    for name in ["millrace", "millrace-replica", "millrace-mirror"] {
        assert!(
            if_served(broker.connect_as(name), &application_request()).is_none(),
            "{name}"
        );
    }
    let mut forger = broker.connect();
    forger.broker_secret = Some(wire::BrokerSecret([1; 16]));
    assert!(if_served(forger, &application_request()).is_none());
}

#[test]
fn broker_of_an_earlier_release_gets_a_reserved_connection() {
    let (broker, _held) = full_broker(EARLIER_INCARNATION);
    let mut peer = broker.connect_as("millrace-replica");
    assert!(peer.try_call(9, &produce_request("orders", b"a")).is_some());
}

#[test]
fn reserved_connection_of_an_operator_carries_no_records() {
    let (broker, _held) = full_broker(SECRET.1);
    let mut operator = if_served(broker.connect_as("millrace"), &cli_request()).unwrap();
    create_topic(&mut operator, "payments");
    assert_eq!(operator.try_call(9, &produce_request("orders", b"a")), None);
}

#[test]
fn clients_that_imitate_the_cli_keep_out_neither_a_broker_nor_the_cli() {
    let (broker, _held) = full_broker(SECRET.1);
    let mut earlier_follower = if_served(as_follower(&broker), &application_request()).unwrap();
    let imitate = |_| if_served(broker.connect_as("millrace"), &cli_request());
    let mut imitators: Vec<Connection> = (0..FLOOD).filter_map(imitate).collect();

    assert!(if_served(broker.connect_as("millrace"), &cli_request()).is_some());
    let write = produce_request("orders", b"a");
    assert!(as_follower(&broker).try_call(9, &write).is_some());
    assert!(earlier_follower.try_call(9, &write).is_some());
    assert!(imitators[0].is_closed());
}

#[test]
fn silent_connections_do_not_keep_a_broker_out() {
    let (broker, _held) = full_broker(SECRET.1);
    let _silent: Vec<Connection> = (0..FLOOD).map(|_| broker.connect()).collect();
    assert!(if_served(as_follower(&broker), &application_request()).is_some());
}

#[test]
fn clients_that_imitate_the_cli_do_not_keep_a_broker_from_the_reserved_descriptors() {
    let broker = Broker::start_with_shell("ulimit -n 160; exec \"$0\" \"$@\"", &[]);
    broker.controller().register_peer(SECRET.1);
    let mut held = broker.connect();
    create_topic(&mut held, "orders");
    let imitate = |_| if_served(broker.connect_as("millrace"), &cli_request());
    let _imitators: Vec<Connection> = (0..FLOOD).filter_map(imitate).collect();

    // A file may take the descriptor that was freed for one attempt.
    let connect = || Ok(if_served(as_follower(&broker), &application_request()).is_some());
    wait::until_equal("the follower", TEST_TIMEOUT, true, connect).unwrap();
    // A new log needs descriptors too.
    create_topic(&mut held, "payments");
    let written = held.call(9, &produce_request("payments", b"a"));
    assert!(!written.responses[0].partition_responses[0].error_code.is_error());
}

#[test]
fn full_listener_of_applications_has_no_anonymous_reserve_and_leaves_the_inter_broker_listener_open() {
    let broker = Broker::start(&[&TWO_LISTENERS[..], &["max.connections=1"]].concat());
    let _held = if_served(broker.connect_to(1), &application_request()).unwrap();

    assert!(if_served(broker.connect_to(1).with_client_id("millrace"), &cli_request()).is_none());
    assert!(if_served(broker.connect(), &application_request()).is_some());
}

#[test]
fn reserve_is_for_principals_that_may_raise_the_limit() {
    let ca = TestCa::new();
    let broker = ca.broker(&[
        "listener.name.safe.max.connections=1",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS;User:CN=broker;User:CN=root",
    ]);
    let acl =
        |user, operation| Record::AclAdded(allow_acl(user, operation, ResourceType::Cluster, CLUSTER_NAME));
    let acls = vec![
        acl("admin", Operation::AlterConfigs),
        acl("shop", Operation::Describe),
    ];
    broker.controller().append(acls);
    create_topic(&mut broker.connect(), "orders");
    let connect = |user| {
        let peer = broker.connect_to(TLS_LISTENER).with_client_id("millrace");
        peer.with_tls(&ca.client(user))
    };
    let _held = if_served(connect(Some("shop")), &application_request()).unwrap();

    assert!(if_served(connect(Some("root")), &application_request()).is_some());
    assert!(if_served(connect(Some("admin")), &application_request()).is_some());
    assert!(if_served(connect(Some("shop")), &cli_request()).is_none());
    assert!(if_served(connect(None), &application_request()).is_none());
}
