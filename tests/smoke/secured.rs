//! Tests that share a broker with TLS, SASL, ACLs, the audit log and the schema registry. Each has its own topics, and none stops a
//! node.

use std::fs;

use anyhow::ensure;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use tests::certificates::CertificateAuthority;
use tests::client_config::{ConnectionConfig, SaslCredentials};
use tests::cluster::{Cluster, broker};
use tests::fixtures::audit::wait_for_event;
use tests::fixtures::session::{CommandOutput, RunningCommand, run, run_with_input};
use tests::fixtures::users::{self, addresses, authenticate, connect, token_properties};
use tests::raw::Connection;
use tests::raw::batch::Batch;
use tests::raw::requests::NewTopic;
use tests::scenarios::transactions::TIMEOUT;
use tests::schemas::RegistryCluster;
use tests::{queries, wait};
use wire::ErrorCode;
use wire::messages::CreateDelegationTokenRequest;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use crate::shared::Shared;

static NODES: Shared<RegistryCluster> = Shared::new(|| {
    let protocols = "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT";
    let builder = users::builder(1)
        .tls()
        .set("listener.security.protocol.map", protocols)
        .set("audit.log.topic.enable", true);
    RegistryCluster::start(builder, "PLAINTEXT").unwrap()
});

#[test]
fn a_tls_client_is_served_only_if_it_trusts_the_brokers_certificate() {
    let cluster = &NODES.get().cluster;
    create_topic(cluster, "encrypted");
    let other_ca = cluster.dir().join("other-ca.pem");
    fs::write(&other_ca, CertificateAuthority::new("Other").unwrap().certificate).unwrap();
    let config = cluster.tls_config();

    run_with_config(&config, "produce encrypted --value hello").success();

    let line = "consume encrypted --from-beginning --exit-at-end";
    assert_eq!(run_with_config(&config, line).success(), "hello\n");
    run_with_config(&config.with_truststore(&other_ca), line).expect_exit(1, "certificate");
}

#[test]
fn a_new_scram_user_authenticates_only_with_its_password() {
    let cluster = &NODES.get().cluster;
    let log_in = |password: &str| {
        let credentials = SaslCredentials::Password {
            mechanism: "SCRAM-SHA-512",
            user: "carl".to_owned(),
            password: password.to_owned(),
        };
        let config = ConnectionConfig::from(&addresses(cluster)[0]).with_sasl(&credentials);
        authenticate(&config.bootstrap, &config.properties())?.metadata(None)
    };

    run_with_input(cluster, "user set carl --password-file /dev/stdin", "correct").success();

    wait::until("the broker knows the user", TIMEOUT, || log_in("correct")).unwrap();
    assert_eq!(
        log_in("wrong").unwrap_err().to_string(),
        "SASL_AUTHENTICATION_FAILED"
    );
}

#[test]
fn an_acl_admits_only_its_principal() {
    let cluster = &NODES.get().cluster;
    create_topic(cluster, "private");
    let mut ann = connect(cluster, "ann");
    assert_eq!(write(&mut ann, "private"), ErrorCode::TOPIC_AUTHORIZATION_FAILED);

    run(cluster, "acl add --allow User:ann --producer --topic private").success();

    wait::until_equal("ann may write", TIMEOUT, ErrorCode::NONE, || {
        Ok(write(&mut ann, "private"))
    })
    .unwrap();
    assert_eq!(
        write(&mut connect(cluster, "eve"), "private"),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
}

#[test]
fn a_delegation_token_has_the_permissions_of_its_owner() {
    let cluster = &NODES.get().cluster;
    create_topic(cluster, "delegated");
    run(cluster, "acl add --allow User:bob --producer --topic delegated").success();
    let request = CreateDelegationTokenRequest {
        owner_principal_type: None,
        owner_principal_name: None,
        renewers: Vec::new(),
        max_lifetime_ms: -1,
    };

    let token = connect(cluster, "bob").call(3, &request).unwrap();

    assert_eq!(token.error_code, ErrorCode::NONE);
    let properties = token_properties(&token.token_id, &STANDARD.encode(&token.hmac));
    let log_in = || authenticate(&addresses(cluster)[0], &properties);
    let mut holder = wait::until("the broker knows the token", TIMEOUT, log_in).unwrap();
    assert_eq!(write(&mut holder, "delegated"), ErrorCode::NONE);
    assert_eq!(
        write(&mut holder, "not-delegated"),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
}

#[test]
fn a_quota_throttles_only_its_client() {
    let cluster = &NODES.get().cluster;
    create_topic(cluster, "metered");

    run(cluster, "quota set producer_byte_rate=1000 --client-id greedy").success();

    wait::until("the quota applies", TIMEOUT, || {
        ensure!(
            throttle_time_ms(cluster, "metered", "greedy") > 0,
            "not throttled"
        );
        Ok(())
    })
    .unwrap();
    assert_eq!(throttle_time_ms(cluster, "metered", "other"), 0);
}

#[test]
fn the_audit_log_has_a_denied_deletion() {
    let cluster = &NODES.get().cluster;
    create_topic(cluster, "audited");

    connect(cluster, "eve").delete_topics(&["audited"]).unwrap();

    let event = wait_for_event(cluster, "--kind admin --principal eve --resource audited");
    assert_eq!(event["status_detail"], "TOPIC_AUTHORIZATION_FAILED");
}

#[test]
fn a_registered_schema_encodes_validates_and_decodes_records() {
    let nodes = NODES.get();
    let cluster = &nodes.cluster;
    let topic = NewTopic::new("typed", 1, 1).with("confluent.value.schema.validation", "true");
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    nodes
        .connect(broker(1))
        .unwrap()
        .register("typed-value", "Order")
        .unwrap();
    let record = "{\"id\":7}\n";

    run_with_input(cluster, "produce typed --encode", record).success();

    let mut leader = queries::leader(&cluster.bootstrap(), "typed", 0).unwrap();
    assert_eq!(write(&mut leader, "typed"), ErrorCode::INVALID_RECORD);
    let line = "consume typed --from-beginning --exit-at-end --decode";
    assert_eq!(run(cluster, line).success(), record);
}

/// Creates a topic with one partition, and waits until the broker leads it.
fn create_topic(cluster: &Cluster, name: &str) {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(name, 1, 1)).unwrap();
    queries::leader(&cluster.bootstrap(), name, 0).unwrap();
}

fn write(connection: &mut Connection, topic: &str) -> ErrorCode {
    let batch = Batch::new(&[b"text"]).bytes();
    ErrorCode(connection.produce(topic, 0, -1, &batch).unwrap().error)
}

fn run_with_config(config: &ConnectionConfig, line: &str) -> CommandOutput {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, config.properties()).unwrap();
    let line = format!("{line} --command-config {}", file.path().display());
    RunningCommand::spawn(&config.bootstrap, &line).finish()
}

/// Writes 20 kB on a new connection, and returns the throttle time of the response.
fn throttle_time_ms(cluster: &Cluster, topic: &str, client_id: &str) -> i32 {
    let records = Bytes::from(Batch::new(&[&[b'x'; 20_000]]).bytes()).into();
    let request = ProduceRequest {
        transactional_id: None,
        acks: 1,
        timeout_ms: 60_000,
        topic_data: vec![TopicProduceData {
            name: topic.to_owned(),
            partition_data: vec![PartitionProduceData { index: 0, records }],
            ..Default::default()
        }],
    };
    let mut connection = Connection::open(&cluster.bootstrap())
        .unwrap()
        .with_client_id(client_id);
    connection.call(9, &request).unwrap().throttle_time_ms
}
