//! Authorization. Each case of the table runs as a principal with every required ACL, as principals that each lack one,
//! and as a principal with none, which must not learn whether a resource exists.
#![cfg(feature = "ci")]

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use harness::cluster::launch::NodeSettings;
use harness::cluster::{controller, ports};
use harness::process::Process;
use harness::single_broker::{Broker, Connection, TEST_TIMEOUT};
use ids::Uuid;
use metadata::record::Record;
use metadata::security::{Acl, CLUSTER_NAME, Operation, PatternType, ResourceType};
use rustls::ClientConfig;
use wire::ErrorCode;
use wire::messages::metadata::MetadataRequestTopic;
use wire::messages::produce::TopicProduceData;
use wire::messages::{
    ApiVersionsRequest, CreateAclsRequest, DescribeClusterRequest, DescribeGroupsRequest,
    InitProducerIdRequest, MetadataRequest, ProduceRequest,
};

use super::table::{
    AclCase, CASES, RequiredAcl, TRANSACTIONAL_ID, Target, WhenDenied, acl_creation, allow_acl, call_debug,
    find_coordinator_request, offset_commit_request,
};
use super::{share_group_cases, streams_group_cases, transaction_cases};
use crate::protocol::frames::{create_topic, produce_request};
use crate::tls::listeners::{TLS_LISTENER, TestCa};

const EXISTING: Target = Target {
    topic: "orders",
    group: "shop",
};
const MISSING: Target = Target {
    topic: "secrets",
    group: "spies",
};

/// Clients without a certificate are super users.
const SETTINGS: &[&str] = &[
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:CN=broker",
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=1",
];

fn acl_for(user: &str, permission: &RequiredAcl) -> Acl {
    let name = match permission.resource_type {
        ResourceType::Topic => EXISTING.topic,
        ResourceType::Group => EXISTING.group,
        ResourceType::Cluster => CLUSTER_NAME,
        _ => TRANSACTIONAL_ID,
    };
    allow_acl(user, permission.operation, permission.resource_type, name)
}

/// Returns the name of the user that has all ACLs of a case except `missing_permission`.
fn user(case: usize, missing_permission: Option<usize>) -> String {
    match missing_permission {
        None => format!("has-{case}"),
        Some(permission) => format!("lacks-{case}-{permission}"),
    }
}

/// Adds the ACLs and the topic. Both are in effect on return.
fn with_acls(broker: &Broker, acls: impl IntoIterator<Item = Acl>) -> Connection {
    let added: Vec<Record> = acls.into_iter().map(Record::AclAdded).collect();
    // The controller never commits an empty batch, and the broker rejects one.
    if !added.is_empty() {
        broker.controller().append(added);
    }
    let mut admin = broker.connect();
    create_topic(&mut admin, EXISTING.topic);
    admin
}

/// Creates the group and waits until it exists.
fn with_group(admin: &mut Connection) {
    retry_until_ok("the group's coordinator", || {
        call_debug(admin, 4, &find_coordinator_request(0, EXISTING.group))
    });
    retry_until_ok("the first commit", || {
        call_debug(admin, 8, &offset_commit_request(&EXISTING))
    });
}

/// Registers the transactional ID with its coordinator.
fn with_transactional_id(admin: &mut Connection) {
    retry_until_ok("the id's coordinator", || {
        call_debug(admin, 4, &find_coordinator_request(1, TRANSACTIONAL_ID))
    });
    let request = InitProducerIdRequest {
        transactional_id: Some(TRANSACTIONAL_ID.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    retry_until_ok("its producer", || call_debug(admin, 4, &request));
}

/// Retries while the coordinator is unavailable.
fn retry_until_ok(what: &str, mut send: impl FnMut() -> String) {
    let started = Instant::now();
    loop {
        let response = send();
        if !response.contains("COORDINATOR") {
            assert!(response.contains("error_code: NONE"), "{what}: {response}");
            return;
        }
        assert!(started.elapsed() < TEST_TIMEOUT, "{what}: {response}");
    }
}

fn connect_as_user(broker: &Broker, config: &Arc<ClientConfig>) -> Connection {
    broker.connect_to(TLS_LISTENER).with_tls(config)
}

/// Starts a real controller. Returns it with the setting that makes a broker use it in place of the fake one.
fn start_controller(dir: &Path) -> (Process, String) {
    let port = ports::free().unwrap();
    let voters = format!("101@127.0.0.1:{port}");
    let settings = NodeSettings::new(controller(1), &voters, port, &[dir.join("data")]).with(&SETTINGS[..2]);
    let process = Process::start(settings.command(&[]).unwrap(), &dir.join("controller.log")).unwrap();
    (process, format!("controller.quorum.voters={voters}"))
}

#[test]
fn every_api_requires_its_acls_and_does_not_leak_resource_existence() {
    let keys = TestCa::new();
    let dir = tempfile::tempdir().unwrap();
    let (_controller, voters) = start_controller(dir.path());
    let mut overrides = SETTINGS.to_vec();
    overrides.extend([
        voters.as_str(),
        "transaction.state.log.num.partitions=1",
        "transaction.state.log.replication.factor=1",
        "transaction.state.log.min.isr=1",
    ]);
    let broker = keys.broker(&overrides);
    let mut admin = broker.connect();
    let cases: Vec<&AclCase> = transaction_cases::CASES
        .iter()
        .chain(share_group_cases::CASES)
        .chain(streams_group_cases::CASES)
        .chain(CASES)
        .collect();
    let acls = cases.iter().enumerate().flat_map(|(index, case)| {
        let lacking = (0..case.required.len()).map(Some);
        let users = std::iter::once(None).chain(lacking);
        users.flat_map(move |missing_permission| {
            let needs = case.required.iter().enumerate();
            let had = needs.filter(move |(permission, _)| Some(*permission) != missing_permission);
            had.map(move |(_, permission)| {
                acl_creation(&acl_for(&user(index, missing_permission), permission))
            })
        })
    });
    let creations = acls.collect();
    let created = admin.call(2, &CreateAclsRequest { creations });
    assert!(
        created
            .results
            .iter()
            .all(|acl| acl.error_code == ErrorCode::NONE)
    );
    create_topic(&mut admin, EXISTING.topic);
    with_group(&mut admin);
    with_transactional_id(&mut admin);
    let response = admin.call(0, &ApiVersionsRequest::default());
    for api in response.api_keys {
        let has_case = cases.iter().any(|case| case.api.code() == api.api_key);
        assert!(
            has_case,
            "API {} is served and has no row in acls_table.rs",
            api.api_key
        );
    }
    let failures = cases.iter().enumerate().flat_map(|(index, case)| {
        let send = |name: &str, target: &Target| {
            let mut peer = connect_as_user(&broker, &keys.client(Some(name)));
            (case.send)(&mut peer, target)
        };
        check_case(index, case, send)
    });
    let failures: Vec<String> = failures.collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Returns the failed expectations of a case.
fn check_case(index: usize, case: &AclCase, send: impl Fn(&str, &Target) -> String) -> Vec<String> {
    let mut failures = Vec::new();
    let mut expect = |holds: bool, what: String| {
        if !holds {
            failures.push(format!("{} (row {index}), {what}", case.api));
        }
    };
    let allowed = send(&user(index, None), &EXISTING);
    expect(
        !allowed.contains("AUTHORIZATION_FAILED"),
        format!("allowed: {allowed}"),
    );
    for (missing_index, permission) in case.required.iter().enumerate() {
        let denied = send(&user(index, Some(missing_index)), &EXISTING);
        let is_visible = match &permission.when_denied {
            WhenDenied::Code(code) => denied.contains(&code.to_string()),
            WhenDenied::Omitted => {
                let name = acl_for("", permission).name;
                expect(allowed.contains(&name), format!("allowed to see: {allowed}"));
                denied.contains(&name) || denied.contains("AUTHORIZATION_FAILED")
            }
        };
        let is_expected = is_visible == matches!(permission.when_denied, WhenDenied::Code(_));
        expect(is_expected, format!("without {}: {denied}", permission.operation));
    }
    let unnamed = |target: &Target| {
        let response = send("nobody", target);
        response.replace(target.topic, "-").replace(target.group, "-")
    };
    let (existing, missing) = (unnamed(&EXISTING), unnamed(&MISSING));
    expect(
        existing == missing,
        format!("what is hidden shows: {existing}, but {missing}"),
    );
    failures
}

/// BC-146.
#[test]
fn a_single_matching_acl_grants_access() {
    use ResourceType::{Cluster, Topic};
    let keys = TestCa::new();
    let broker = keys.broker(SETTINGS);
    let prefixed = Acl {
        pattern_type: PatternType::Prefixed,
        ..allow_acl("prefix", Operation::Describe, Topic, "o")
    };
    let elsewhere = Acl {
        host: "10.0.0.0/8".into(),
        ..allow_acl("elsewhere", Operation::Describe, Topic, EXISTING.topic)
    };
    let near = Acl {
        host: "127.0.0.1".into(),
        ..allow_acl("near", Operation::Describe, Topic, EXISTING.topic)
    };
    with_acls(
        &broker,
        [
            prefixed,
            elsewhere,
            near,
            allow_acl("all", Operation::All, Topic, EXISTING.topic),
            allow_acl("writer", Operation::Write, Topic, EXISTING.topic),
            allow_acl("creator", Operation::Create, Cluster, CLUSTER_NAME),
        ],
    );
    let code = |name: &str| {
        let mut peer = connect_as_user(&broker, &keys.client(Some(name)));
        peer.call(9, &metadata_request(EXISTING.topic)).topics[0].error_code
    };
    let denied = ErrorCode::TOPIC_AUTHORIZATION_FAILED;
    let codes = ["prefix", "near", "all", "writer", "elsewhere", "creator"].map(code);
    let none = ErrorCode::NONE;
    assert_eq!(codes, [none, none, none, none, denied, denied]);

    // Write permission on any topic allows idempotent writes.
    let producer = |name: &str| {
        let mut peer = connect_as_user(&broker, &keys.client(Some(name)));
        let request = InitProducerIdRequest {
            transactional_id: None,
            ..Default::default()
        };
        peer.call(4, &request).error_code
    };
    assert_ne!(producer("writer"), ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    assert_eq!(producer("prefix"), ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
}

fn metadata_request(topic: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic {
        name: Some(topic.into()),
        ..Default::default()
    };
    MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        include_cluster_authorized_operations: true,
    }
}

#[test]
fn auto_topic_creation_requires_create_permission() {
    use ResourceType::{Cluster, Topic};
    let keys = TestCa::new();
    let broker = keys.broker(SETTINGS);
    let mut admin = with_acls(
        &broker,
        [
            allow_acl("reader", Operation::Describe, Topic, "new"),
            allow_acl("maker", Operation::Describe, Topic, "new"),
            allow_acl("maker", Operation::Create, Topic, "new"),
            allow_acl("founder", Operation::Describe, Topic, "newer"),
            allow_acl("founder", Operation::Create, Cluster, CLUSTER_NAME),
        ],
    );
    let send = |name: &str, topic: &str| {
        let request = MetadataRequest {
            allow_auto_topic_creation: true,
            ..metadata_request(topic)
        };
        let mut peer = connect_as_user(&broker, &keys.client(Some(name)));
        peer.call(9, &request).topics[0].error_code
    };
    assert_eq!(send("reader", "new"), ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    for (name, topic) in [("maker", "new"), ("founder", "newer")] {
        assert_eq!(send(name, topic), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        let started = Instant::now();
        while admin.call(9, &metadata_request(topic)).topics[0].error_code != ErrorCode::NONE {
            assert!(started.elapsed() < TEST_TIMEOUT, "{topic} was not made");
        }
    }
}

#[test]
fn topic_id_lookup_does_not_leak_an_unauthorized_topic_name() {
    let keys = TestCa::new();
    let broker = keys.broker(SETTINGS);
    let mut admin = with_acls(&broker, []);
    let known = MetadataRequest {
        include_cluster_authorized_operations: false,
        ..metadata_request(EXISTING.topic)
    };
    let id = admin.call(12, &known).topics[0].topic_id;
    let mut nobody = connect_as_user(&broker, &keys.client(Some("nobody")));
    for (topic_id, code) in [
        (id, ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        (Uuid::from_bytes([7; 16]), ErrorCode::UNKNOWN_TOPIC_ID),
    ] {
        let requested = MetadataRequestTopic { topic_id, name: None };
        let request = MetadataRequest {
            topics: Some(vec![requested]),
            ..Default::default()
        };
        let topic_entry = &nobody.call(12, &request).topics[0];
        assert_eq!(
            (topic_entry.error_code, topic_entry.name.as_deref()),
            (code, None)
        );

        let mut request: ProduceRequest = produce_request("", b"a");
        request.topic_data = vec![TopicProduceData {
            topic_id,
            ..request.topic_data.remove(0)
        }];
        let topic_entry = nobody.call(13, &request);
        assert_eq!(topic_entry.responses[0].partition_responses[0].error_code, code);
    }
}

#[test]
fn responses_report_authorized_operations() {
    use ResourceType::{Cluster, Group, Topic};
    let keys = TestCa::new();
    let broker = keys.broker(SETTINGS);
    let mut admin = with_acls(
        &broker,
        [
            allow_acl("some", Operation::Read, Topic, EXISTING.topic),
            allow_acl("some", Operation::Read, Group, EXISTING.group),
            allow_acl("some", Operation::Alter, Cluster, CLUSTER_NAME),
        ],
    );
    with_group(&mut admin);
    let some = connect_as_user(&broker, &keys.client(Some("some")));
    let nobody = connect_as_user(&broker, &keys.client(Some("nobody")));
    let operations = |mut peer: Connection| {
        let metadata = peer.call(9, &metadata_request(EXISTING.topic));
        let groups = DescribeGroupsRequest {
            groups: vec![EXISTING.group.into()],
            include_authorized_operations: true,
            ..Default::default()
        };
        let cluster = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            endpoint_type: 1,
            ..Default::default()
        };
        [
            metadata.topics[0].topic_authorized_operations,
            peer.call(5, &groups).groups[0].authorized_operations,
            metadata.cluster_authorized_operations,
            peer.call(0, &cluster).cluster_authorized_operations,
        ]
    };
    // Read is bit 3, alter 7, describe 8.
    assert_eq!(operations(admin), [3576, 3400, 8096, 8096]);
    assert_eq!(operations(some), [264, 264, 384, 384]);
    assert_eq!(operations(nobody), [i32::MIN, i32::MIN, 0, 0]);
}

#[test]
fn denials_are_logged_once_and_counted_every_time() {
    let keys = TestCa::new();
    let mut overrides = SETTINGS.to_vec();
    overrides.push("metrics.listener=127.0.0.1:0");
    let mut broker = keys.broker(&overrides);
    with_acls(&broker, []);
    let mut nobody = connect_as_user(&broker, &keys.client(Some("nobody")));
    for _ in 0..5 {
        nobody.call(9, &metadata_request(EXISTING.topic));
        nobody.call(9, &produce_request(EXISTING.topic, b"a"));
    }
    let metrics = broker.http_get("/metrics").1;
    let count = "millrace_requests_denied_total{operation=\"WRITE\",resource_type=\"TOPIC\"} 5";
    assert!(metrics.contains(count), "{metrics}");
    broker.send_sigterm();
    let (_, output_text) = broker.wait_for_exit();
    let denials: Vec<&str> = output_text
        .lines()
        .filter(|line| line.contains("authorization denied"))
        .collect();
    // The denials cover the topic and the cluster, whose authorized operations were requested.
    assert_eq!(denials.len(), 3, "{output_text}");
    let write = denials.iter().find(|line| line.contains("WRITE")).unwrap();
    for part in ["User:CN=nobody", "127.0.0.1", "TOPIC", EXISTING.topic, "times=1"] {
        assert!(write.contains(part), "{write}");
    }
}
