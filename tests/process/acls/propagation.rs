//! ACLs apply from startup (BC-141) and are the same on every broker (BC-148).
#![cfg(feature = "ci")]

use std::process::Command;

use anyhow::{Context as _, Result};
use harness::binaries::binary;
use harness::cluster::{Cluster, NodeId, broker};
use harness::raw::bytes::{Reader, Writer};
use harness::raw::{Batch, Connection, NewTopic};
use harness::{TIMEOUT, clients, queries, wait};

use super::storage::count_acls;

const NONE: i16 = 0;
const TOPIC_AUTHORIZATION_FAILED: i16 = 29;

/// Creates a topic as the anonymous principal and returns the error code.
fn try_create_topic(address: &str, topic: &str) -> Result<i16> {
    let mut connection = Connection::open(address)?;
    let responses = connection.create_topics(&[NewTopic::new(topic, 1, 1)])?;
    let (_, code, _) = responses.first().context("an answer for the topic")?;
    Ok(*code)
}

/// All nodes restart together, as after a rack power failure. They must reach each other before any has loaded the
/// ACLs, and no client may gain access meanwhile.
#[test]
fn acls_are_enforced_from_the_start_after_a_full_restart() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .tls()
        .authorizer()
        .set("super.users", "User:CN=node")
        .start()
        .unwrap();
    let address = cluster.address(broker(1)).unwrap();
    assert_eq!(
        try_create_topic(&address, "intruder").unwrap(),
        TOPIC_AUTHORIZATION_FAILED
    );
    let all: Vec<NodeId> = cluster
        .controllers()
        .into_iter()
        .chain(cluster.brokers())
        .collect();

    cluster.kill_all(&all).unwrap();
    all.iter().for_each(|id| cluster.start(*id).unwrap());

    let rejected = wait::until("clients get responses", TIMEOUT, || {
        try_create_topic(&address, "intruder")
    });
    assert_eq!(rejected.unwrap(), TOPIC_AUTHORIZATION_FAILED);

    // A principal in `super.users` is authorized.
    let own = cluster.dir().join("keystore.pem");
    let client_config = cluster.tls_config().with_keystore(&own);
    let properties = cluster.dir().join("client.properties");
    std::fs::write(&properties, client_config.properties()).unwrap();
    let mut millrace = Command::new(binary("millrace").unwrap());
    millrace.args([
        "topic",
        "create",
        "orders",
        "--bootstrap",
        &client_config.bootstrap,
    ]);
    let output = millrace
        .arg("--command-config")
        .arg(&properties)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Brokers that use plaintext between them are anonymous. They recognise each other all the same, and nobody else.
#[test]
fn brokers_replicate_without_a_permission_for_their_principal() {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .authorizer()
        .set("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    let address = cluster.address(broker(1)).unwrap();
    let mut connection = Connection::open(&address).unwrap();
    let responses = connection
        .create_topics(&[NewTopic::new("orders", 1, 2).with("min.insync.replicas", "2")])
        .unwrap();
    assert_eq!(responses[0].1, NONE, "{responses:?}");
    clients::millrace(
        &address,
        "acl create --allow User:ANONYMOUS --producer --topic orders",
    )
    .unwrap();
    let brokers = cluster.brokers();
    cluster.kill_all(&brokers).unwrap();
    for id in &brokers {
        let file = cluster.dir().join(format!("node-{id}.properties"));
        let text = std::fs::read_to_string(&file).unwrap();
        let other = text.replace("super.users=User:ANONYMOUS", "super.users=User:admin");
        assert_ne!(text, other);
        std::fs::write(&file, other).unwrap();
    }

    cluster.start_all().unwrap();

    let batch = Batch::new(&[b"a"]).bytes();
    let leader = || queries::leader(&address, "orders", 0);
    wait::until_equal("a write to both replicas", TIMEOUT, NONE, || {
        Ok(leader()?.produce("orders", 0, -1, &batch)?.error)
    })
    .unwrap();
    let as_follower = wire::messages::FetchRequest {
        replica_id: 2,
        ..Default::default()
    };
    let response = leader()
        .unwrap()
        .with_client_id("millrace-replica")
        .call(12, &as_follower);
    assert_eq!(
        response.unwrap().error_code,
        wire::ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    );
}

/// Allows `User:bob` to read the topic `orders`, using CreateAcls v1.
fn create_acl(address: &str) -> Result<i16> {
    let mut body = Writer::new();
    body.count(1).i8(2).string("orders").i8(3);
    body.string("User:bob").string("*").i8(3).i8(3);
    let response = Connection::open(address)?.request(30, 1, body.bytes())?;
    let mut reader = Reader::new(&response);
    reader.i32()?;
    let codes = reader.list(|reader| Ok((reader.i16()?, reader.nullable_string()?)))?;
    Ok(codes.first().context("an answer for the rule")?.0)
}

/// Number of repeat queries after a broker first returns the ACL.
const REPEAT_QUERIES: usize = 100;

#[test]
fn new_acl_reaches_every_broker_and_stays_visible() {
    let cluster = Cluster::builder()
        .brokers(3)
        .authorizer()
        .set("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();

    assert_eq!(create_acl(&cluster.address(broker(1)).unwrap()).unwrap(), NONE);

    for id in cluster.brokers() {
        let mut connection = Connection::open(&cluster.address(id).unwrap()).unwrap();
        wait::until_equal("the rule", TIMEOUT, 1, || count_acls(&mut connection)).unwrap();
        for _ in 0..REPEAT_QUERIES {
            assert_eq!(
                count_acls(&mut connection).unwrap(),
                1,
                "broker {id} had it before"
            );
        }
    }
}
