//! No name that a client chooses can add a line to a log, or steer the terminal that shows it.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, Role, broker, controller};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::admin::ConfigOp;
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Batch, Connection, NewTopic};
use harness::{TIMEOUT, queries, wait};
use serde_json::{Value, json};
use wire::messages::{self, alter_client_quotas, alter_user_scram_credentials, create_acls, join_group};

use crate::audit::fixture::{search, wait_for_event};
use crate::authentication::fixture::{addresses, authenticate, builder, connect, properties};
use crate::schema_registry::fixture::RegistryCluster;
use crate::share_groups;
use crate::share_groups::member::ShareMember;
use crate::streams_groups::member::StreamsMember;

const FORGED: &str = "forged";
const GROUP_CONFIGS: i8 = 32;
const REJECT: i8 = 3;

/// Returns a name with an audit event within its line, and another on a line of its own.
fn name(purpose: &str) -> String {
    let event = json!({ "metadata": { "event_code": "admin" }, "actor": { "user": { "name": FORGED } } });
    format!("{event} {purpose}\r\u{1b}[2J\u{9b}\u{85}\u{2028}\u{202e}\n{event}\n{event}")
}

fn admin(cluster: &Cluster) -> Connection {
    Connection::open(&cluster.bootstrap())
        .unwrap()
        .with_client_id(&name("client"))
}

/// Most of these requests are rejected, which is when a node logs.
fn name_topics_and_configs(mut client: Connection) {
    let text = name("text");
    client
        .create_topics(&[
            NewTopic::new(&text, 1, 1),
            NewTopic::new("other", 1, 1).with(&text, &text),
        ])
        .unwrap();
    client.auto_create_topic(&text).unwrap();
    client.produce(&text, 0, 1, &Batch::new(&[b"a"]).bytes()).unwrap();
    client.delete_topics(&[&text]).unwrap();
    for (kind, resource, key) in [
        (2, "jobs", "retention.ms"),
        (4, "", &text),
        (8, "1", &text),
        (16, &text, "metrics"),
    ] {
        client
            .alter_config(kind, resource, &[(key, ConfigOp::Set(&text))])
            .unwrap();
    }
    let software = messages::ApiVersionsRequest {
        client_software_name: text.clone(),
        client_software_version: text.clone(),
        ..Default::default()
    };
    client.call(3, &software).unwrap();
    let policy = messages::AlterPolicyRequest {
        name: text.clone(),
        ..Default::default()
    };
    client.call(0, &policy).unwrap();
    let feature = messages::update_features::FeatureUpdateKey {
        feature: text,
        ..Default::default()
    };
    let features = messages::UpdateFeaturesRequest {
        feature_updates: vec![feature],
        ..Default::default()
    };
    client.call(1, &features).unwrap();
}

fn name_principals(cluster: &Cluster) {
    let mut client = admin(cluster);
    let user = name("user");
    let acl = create_acls::AclCreation {
        resource_type: 3,
        resource_name: name("resource"),
        principal: format!("User:{user}"),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
        ..Default::default()
    };
    client
        .call(3, &messages::CreateAclsRequest { creations: vec![acl] })
        .unwrap();
    let credential = alter_user_scram_credentials::ScramCredentialUpsertion {
        name: user.clone(),
        mechanism: 2,
        iterations: 4096,
        salt: "salt".into(),
        salted_password: vec![7; 64].into(),
    };
    let users = messages::AlterUserScramCredentialsRequest {
        upsertions: vec![credential],
        ..Default::default()
    };
    client.call(0, &users).unwrap();
    let quota = alter_client_quotas::RequestEntryData {
        entity: vec![alter_client_quotas::EntityData {
            entity_type: "user".to_owned(),
            entity_name: Some(user.clone()),
        }],
        ops: vec![alter_client_quotas::OpData {
            key: "producer_byte_rate".to_owned(),
            value: 1000.0,
            remove: false,
        }],
    };
    let quotas = messages::AlterClientQuotasRequest {
        entries: vec![quota],
        ..Default::default()
    };
    client.call(1, &quotas).unwrap();
    for mechanism in ["PLAIN", &user] {
        let mut client = Connection::open(&addresses(cluster)[0]).unwrap();
        let handshake = messages::SaslHandshakeRequest {
            mechanism: mechanism.to_owned(),
        };
        client.call(1, &handshake).unwrap();
        let auth_bytes = format!("\0{user}\0wrong").into();
        // The broker closes the connection after an unknown mechanism.
        let _ = client.call(2, &messages::SaslAuthenticateRequest { auth_bytes });
    }
}

fn name_groups(cluster: &Cluster) {
    let bootstrap = cluster.bootstrap();
    let mut client = queries::loaded_coordinator(&bootstrap, "any")
        .unwrap()
        .with_client_id(&name("client"));
    let join = messages::JoinGroupRequest {
        group_id: name("classic"),
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 30_000,
        group_instance_id: Some("instance".to_owned()),
        protocol_type: name("type"),
        protocols: vec![join_group::JoinGroupRequestProtocol {
            name: name("protocol"),
            ..Default::default()
        }],
        reason: Some(name("reason")),
        ..Default::default()
    };
    client.call(9, &join).unwrap();
    let mut member = ConsumerMember::new(&name("consumer"), &name("member"), &["jobs", &name("topic")])
        .with_instance_id(&name("instance"));
    member.wait_for_partitions(&mut client, 1).unwrap();
    member.commit(&mut client, "jobs", 0).unwrap();
    member.leave(&mut client).unwrap();
    ConsumerMember::new("regex", "a", &[])
        .with_regex(&name("regex"))
        .try_heartbeat(&mut client)
        .unwrap();
    StreamsMember::new(&bootstrap, &name("streams"), &name("member"))
        .heartbeat()
        .unwrap();

    let mut producer =
        TxnProducer::with_timeout(&bootstrap, &name("transaction"), TxnVersion::Second, 1).unwrap();
    // The transaction times out, perhaps before the write.
    producer.send(("jobs", 0), &["a"]).unwrap();
    wait_for_log(cluster, " transaction\\r");
}

/// A rejected record without a usable dead-letter topic is logged with its group.
fn name_share_group(cluster: &Cluster) {
    let group = name("share");
    let configs = [
        ("share.auto.offset.reset", ConfigOp::Set("earliest")),
        ("errors.deadletterqueue.topic.name", ConfigOp::Set("dlq.missing")),
    ];
    assert_eq!(
        admin(cluster)
            .alter_config(GROUP_CONFIGS, &group, &configs)
            .unwrap(),
        0
    );
    let mut member = ShareMember::join(&cluster.bootstrap(), &group, "member", "jobs").unwrap();
    member.wait_for_records().unwrap();
    member.exchange(&[(0..1, REJECT)]).unwrap();
    wait_for_log(cluster, "dead letter");
}

fn wait_for_log(cluster: &Cluster, part: &str) {
    wait::until_equal(part, TIMEOUT, true, || Ok(cluster.log(broker(1))?.contains(part))).unwrap();
}

/// Returns the lines of both nodes' logs, after clients have used every kind of name.
fn log_lines(format: &str) -> Vec<String> {
    let settings = builder(1)
        .set("logging.format", format)
        .set("audit.log.file", "audit.log")
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0)
        .set("transaction.state.log.num.partitions", 1)
        .set("transaction.state.log.replication.factor", 1)
        .set("transaction.state.log.min.isr", 1)
        .set("transaction.abort.timed.out.transaction.cleanup.interval.ms", 100)
        .environment(Role::Broker, "RUST_LOG", "debug,h2=off")
        .environment(Role::Controller, "RUST_LOG", "debug,h2=off,openraft=off,sled=off");
    let registry = RegistryCluster::start(settings, "PLAINTEXT").unwrap();
    let cluster = &registry.cluster;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("jobs", 1, 1)).unwrap();
    share_groups::fixture::produce(cluster, [&b"job"[..]]);
    name_topics_and_configs(admin(cluster));
    name_topics_and_configs(connect(cluster, "eve").with_client_id(&name("client")));
    name_principals(cluster);
    name_share_group(cluster);
    name_groups(cluster);
    let subject = String::from_iter(name("subject").bytes().map(|byte| format!("%{byte:02X}")));
    let schema = json!({ "schema": name("schema") });
    registry
        .connect(broker(1))
        .unwrap()
        .send(&format!("POST /subjects/{subject}/versions"), &schema)
        .unwrap();
    assert!(authenticate(&addresses(cluster)[0], &properties("last", "wrong")).is_err());

    let dir = cluster.dir().display();
    wait_for_event(cluster, &format!("{dir}/audit.log --principal last"));
    let files = format!("{dir}/audit.log {dir}/node-1.log {dir}/node-101.log");
    assert_eq!(
        search(cluster, &format!("{files} --principal {FORGED}")).unwrap(),
        [] as [Value; 0]
    );
    let logs = [
        cluster.log(broker(1)).unwrap(),
        cluster.log(controller(1)).unwrap(),
    ];
    let audit_log = std::fs::read_to_string(cluster.dir().join("audit.log")).unwrap();
    for text in logs.iter().chain([&audit_log]) {
        assert!(text.contains(FORGED), "no name has reached this log:\n{text}");
        let is_special = |ch: char| ch.is_control() || "\u{2028}\u{202e}".contains(ch);
        assert_eq!(text.split('\n').find(|line| line.contains(is_special)), None);
    }
    // The nodes still run, so the last line may be incomplete.
    let lines = logs
        .iter()
        .flat_map(|log| log.split_inclusive('\n').filter(|line| line.ends_with('\n')));
    lines.map(str::to_owned).collect()
}

#[test]
fn each_text_line_starts_with_its_time() {
    for line in log_lines("text") {
        let time = line.split(' ').next().unwrap();
        assert!(time.starts_with("20") && time.ends_with('Z'), "{line}");
    }
}

#[test]
fn each_json_line_is_one_event_with_the_exact_values() {
    let events = Vec::from_iter(
        log_lines("json")
            .iter()
            .map(|line| line.parse::<Value>().expect(line)),
    );
    for event in &events {
        assert!(
            ["timestamp", "level", "target"]
                .iter()
                .all(|key| event[key].is_string()),
            "{event}"
        );
    }
    assert!(
        events
            .iter()
            .any(|event| event["fields"]["group"] == name("share"))
    );
    assert!(
        events
            .iter()
            .any(|event| event["message"] == "ready" && event["fields"]["epoch"].is_i64())
    );
}
