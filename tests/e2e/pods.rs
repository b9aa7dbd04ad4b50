//! Pods simulated with processes: nodes that restart at once.

use std::time::Duration;

use tests::cluster::{Cluster, broker};
use tests::raw::Connection;
use tests::raw::batch::Batch;
use tests::raw::requests::{NewTopic, code};
use tests::scenarios::rolling_restart;
use tests::{queries, wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// BC-002. The old session would outlast the test.
#[test]
fn broker_rejoins_before_its_old_session_expires() {
    let long = Cluster::builder().set("broker.session.timeout.ms", 600_000);
    rolling_restart::quick_restart(&mut long.brokers(2).start().unwrap(), broker(1), TIMEOUT).unwrap();
}

/// BC-055.
#[test]
fn client_sent_to_the_wrong_broker_gets_not_leader() {
    let mut cluster = Cluster::builder().brokers(2).start().unwrap();
    let first = cluster.address(broker(1)).unwrap();
    queries::create_topic(&first, NewTopic::new("orders", 1, 1).assigned(&[(0, &[2])])).unwrap();
    cluster.terminate(broker(2)).unwrap();
    let same = format!("MILLRACE_CONF_ADVERTISED_LISTENERS=PLAINTEXT://{first}");
    cluster.set_launcher(broker(2), &["env", &same]).unwrap();
    cluster.start(broker(2)).unwrap();
    wait::until_equal("the leader's address", TIMEOUT, first.clone(), || {
        queries::leader_address(&first, "orders", 0)
    })
    .unwrap();

    let produced = Connection::open(&first)
        .unwrap()
        .produce("orders", 0, -1, &Batch::new(&[b"one"]).bytes());
    assert_eq!(produced.unwrap().error, code::NOT_LEADER_OR_FOLLOWER);
}
