//! What clients may do: each row of the table by somebody who has every right that it needs, by those who lack one of them, and by
//! somebody who has none and must not learn what there is.

use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Instant;

use ids::Uuid;
use metadata::access::{Acl, CLUSTER_NAME, Operation, PatternType, ResourceType};
use metadata::record::Record;
use rustls::ClientConfig;
use tempfile::TempDir;
use wire::ErrorCode;
use wire::messages::metadata::MetadataRequestTopic;
use wire::messages::produce::TopicProduceData;
use wire::messages::{
    ApiVersionsRequest, CreateAclsRequest, DescribeClusterRequest, DescribeGroupsRequest,
    InitProducerIdRequest, MetadataRequest, ProduceRequest,
};

use crate::frames::{create, produced};
use crate::harness::{Broker, PATIENCE, Peer};
use crate::metrics::ask;
use crate::protected::{Keys, SAFE};
use crate::rights_table::{
    Need, ROWS, Row, TRANSACTION, Target, Without, commit, coordinator, creation, rule, say,
};
use crate::rights_transactions;

const HERE: Target = Target {
    topic: "orders",
    group: "shop",
};
const NOWHERE: Target = Target {
    topic: "secrets",
    group: "spies",
};

/// Whoever shows no certificate may do everything.
const SETTINGS: &[&str] = &[
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:CN=broker",
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=1",
];

fn needed(user: &str, need: &Need) -> Acl {
    let name = match need.resource_type {
        ResourceType::Topic => HERE.topic,
        ResourceType::Group => HERE.group,
        ResourceType::Cluster => CLUSTER_NAME,
        _ => TRANSACTION,
    };
    rule(user, need.operation, need.resource_type, name)
}

/// Who has every right that a row needs, but perhaps one.
fn user(row: usize, lacks: Option<usize>) -> String {
    match lacks {
        None => format!("has-{row}"),
        Some(need) => format!("lacks-{row}-{need}"),
    }
}

/// The rules hold, and the topic is there, when this returns.
fn with_rules(broker: &Broker, rules: impl IntoIterator<Item = Acl>) -> Peer {
    let added: Vec<Record> = rules.into_iter().map(Record::AclAdded).collect();
    // No controller commits a batch without records, and no broker takes one.
    if !added.is_empty() {
        broker.controller().append(added);
    }
    let mut admin = broker.connect();
    create(&mut admin, HERE.topic);
    admin
}

/// The group exists when this returns.
fn with_group(admin: &mut Peer) {
    until_accepted("the group's coordinator", || {
        say(admin, 4, &coordinator(0, HERE.group))
    });
    until_accepted("the first commit", || say(admin, 8, &commit(&HERE)));
}

/// The id is known to its coordinator when this returns.
fn with_transactional_id(admin: &mut Peer) {
    until_accepted("the id's coordinator", || {
        say(admin, 4, &coordinator(1, TRANSACTION))
    });
    let request = InitProducerIdRequest {
        transactional_id: Some(TRANSACTION.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    until_accepted("its producer", || say(admin, 4, &request));
}

/// Asks again while there is no coordinator yet.
fn until_accepted(what: &str, mut ask: impl FnMut() -> String) {
    let begun = Instant::now();
    loop {
        let answer = ask();
        if !answer.contains("COORDINATOR") {
            assert!(answer.contains("error_code: NONE"), "{what}: {answer}");
            return;
        }
        assert!(begun.elapsed() < PATIENCE, "{what}: {answer}");
    }
}

fn as_user(broker: &Broker, config: &Arc<ClientConfig>) -> Peer {
    broker.connect_to(SAFE).by_tls(config)
}

/// A controller that decides, in place of the one that stands in for it.
struct Controller {
    process: Child,
    port: u16,
    _dir: TempDir,
}

impl Controller {
    fn start() -> Controller {
        let free = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = free.local_addr().unwrap().port();
        drop(free);
        let dir = tempfile::tempdir().unwrap();
        let sets = [
            "process.roles=controller".to_owned(),
            "node.id=101".to_owned(),
            format!("controller.quorum.voters=101@127.0.0.1:{port}"),
            "controller.listener.names=CONTROLLER".to_owned(),
            format!("listeners=CONTROLLER://127.0.0.1:{port}"),
            format!("log.dirs={}", dir.path().join("data").display()),
        ];
        let mut command = Command::new(env!("CARGO_BIN_EXE_millrace-controller"));
        for set in sets
            .iter()
            .map(String::as_str)
            .chain(SETTINGS[..2].iter().copied())
        {
            command.args(["--set", set]);
        }
        Controller {
            process: command.stderr(Stdio::null()).spawn().unwrap(),
            port,
            _dir: dir,
        }
    }
}

impl Drop for Controller {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn each_api_asks_for_the_rights_in_its_row_and_shows_nobody_what_is_hidden() {
    let (keys, controller) = (Keys::new(), Controller::start());
    let voters = format!("controller.quorum.voters=101@127.0.0.1:{}", controller.port);
    let mut sets = SETTINGS.to_vec();
    sets.extend([
        voters.as_str(),
        "transaction.state.log.num.partitions=1",
        "transaction.state.log.replication.factor=1",
        "transaction.state.log.min.isr=1",
    ]);
    let broker = keys.broker(&sets);
    let mut admin = broker.connect();
    let rows: Vec<&Row> = rights_transactions::ROWS.iter().chain(ROWS).collect();
    let rules = rows.iter().enumerate().flat_map(|(at, row)| {
        let lacking = (0..row.needs.len()).map(Some);
        let users = std::iter::once(None).chain(lacking);
        users.flat_map(move |lacks| {
            let needs = row.needs.iter().enumerate();
            let had = needs.filter(move |(need, _)| Some(*need) != lacks);
            had.map(move |(_, need)| creation(&needed(&user(at, lacks), need)))
        })
    });
    let creations = rules.collect();
    let made = admin.ask(2, &CreateAclsRequest { creations });
    assert!(made.results.iter().all(|rule| rule.error_code == ErrorCode::NONE));
    create(&mut admin, HERE.topic);
    with_group(&mut admin);
    with_transactional_id(&mut admin);
    let answer = admin.ask(0, &ApiVersionsRequest::default());
    for api in answer.api_keys {
        let has_row = rows.iter().any(|row| row.api.code() == api.api_key);
        assert!(
            has_row,
            "API {} is served and has no row in rights_table.rs",
            api.api_key
        );
    }
    let wrong = rows.iter().enumerate().flat_map(|(at, row)| {
        let ask = |name: &str, target: &Target| {
            let mut peer = as_user(&broker, &keys.client(Some(name)));
            (row.ask)(&mut peer, target)
        };
        wrong(at, row, ask)
    });
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// What does not hold of a row.
fn wrong(at: usize, row: &Row, ask: impl Fn(&str, &Target) -> String) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut expect = |holds: bool, what: String| {
        if !holds {
            wrong.push(format!("{} (row {at}), {what}", row.api));
        }
    };
    let allowed = ask(&user(at, None), &HERE);
    expect(
        !allowed.contains("AUTHORIZATION_FAILED"),
        format!("allowed: {allowed}"),
    );
    for (lacked, need) in row.needs.iter().enumerate() {
        let denied = ask(&user(at, Some(lacked)), &HERE);
        let told = match &need.without {
            Without::Code(code) => denied.contains(&code.to_string()),
            Without::LeftOut => {
                let name = needed("", need).name;
                expect(allowed.contains(&name), format!("allowed to see: {allowed}"));
                denied.contains(&name) || denied.contains("AUTHORIZATION_FAILED")
            }
        };
        let is_right = told == matches!(need.without, Without::Code(_));
        expect(is_right, format!("without {}: {denied}", need.operation));
    }
    let unnamed = |target: &Target| {
        let answer = ask("nobody", target);
        answer.replace(target.topic, "-").replace(target.group, "-")
    };
    let (here, nowhere) = (unnamed(&HERE), unnamed(&NOWHERE));
    expect(
        here == nowhere,
        format!("what is hidden shows: {here}, but {nowhere}"),
    );
    wrong
}

/// BC-146.
#[test]
fn one_rule_is_enough_where_it_says_enough() {
    use ResourceType::{Cluster, Topic};
    let keys = Keys::new();
    let broker = keys.broker(SETTINGS);
    let prefixed = Acl {
        pattern_type: PatternType::Prefixed,
        ..rule("prefix", Operation::Describe, Topic, "o")
    };
    let elsewhere = Acl {
        host: "10.0.0.0/8".into(),
        ..rule("elsewhere", Operation::Describe, Topic, HERE.topic)
    };
    let near = Acl {
        host: "127.0.0.1".into(),
        ..rule("near", Operation::Describe, Topic, HERE.topic)
    };
    with_rules(
        &broker,
        [
            prefixed,
            elsewhere,
            near,
            rule("all", Operation::All, Topic, HERE.topic),
            rule("writer", Operation::Write, Topic, HERE.topic),
            rule("creator", Operation::Create, Cluster, CLUSTER_NAME),
        ],
    );
    let code = |name: &str| {
        let mut peer = as_user(&broker, &keys.client(Some(name)));
        peer.ask(9, &about(HERE.topic)).topics[0].error_code
    };
    let denied = ErrorCode::TOPIC_AUTHORIZATION_FAILED;
    let codes = ["prefix", "near", "all", "writer", "elsewhere", "creator"].map(code);
    let none = ErrorCode::NONE;
    assert_eq!(codes, [none, none, none, none, denied, denied]);

    // Whoever may write somewhere may do so idempotently.
    let producer = |name: &str| {
        let mut peer = as_user(&broker, &keys.client(Some(name)));
        let request = InitProducerIdRequest {
            transactional_id: None,
            ..Default::default()
        };
        peer.ask(4, &request).error_code
    };
    assert_ne!(producer("writer"), ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    assert_eq!(producer("prefix"), ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
}

fn about(topic: &str) -> MetadataRequest {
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
fn a_topic_is_made_for_whoever_may_make_it() {
    use ResourceType::{Cluster, Topic};
    let keys = Keys::new();
    let broker = keys.broker(SETTINGS);
    let mut admin = with_rules(
        &broker,
        [
            rule("reader", Operation::Describe, Topic, "new"),
            rule("maker", Operation::Describe, Topic, "new"),
            rule("maker", Operation::Create, Topic, "new"),
            rule("founder", Operation::Describe, Topic, "newer"),
            rule("founder", Operation::Create, Cluster, CLUSTER_NAME),
        ],
    );
    let ask = |name: &str, topic: &str| {
        let request = MetadataRequest {
            allow_auto_topic_creation: true,
            ..about(topic)
        };
        let mut peer = as_user(&broker, &keys.client(Some(name)));
        peer.ask(9, &request).topics[0].error_code
    };
    assert_eq!(ask("reader", "new"), ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    for (name, topic) in [("maker", "new"), ("founder", "newer")] {
        assert_eq!(ask(name, topic), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        let begun = Instant::now();
        while admin.ask(9, &about(topic)).topics[0].error_code != ErrorCode::NONE {
            assert!(begun.elapsed() < PATIENCE, "{topic} was not made");
        }
    }
}

#[test]
fn the_id_of_a_hidden_topic_does_not_give_its_name_away() {
    let keys = Keys::new();
    let broker = keys.broker(SETTINGS);
    let mut admin = with_rules(&broker, []);
    let known = MetadataRequest {
        include_cluster_authorized_operations: false,
        ..about(HERE.topic)
    };
    let id = admin.ask(12, &known).topics[0].topic_id;
    let mut nobody = as_user(&broker, &keys.client(Some("nobody")));
    for (topic_id, code) in [
        (id, ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        (Uuid::from_bytes([7; 16]), ErrorCode::UNKNOWN_TOPIC_ID),
    ] {
        let asked = MetadataRequestTopic { topic_id, name: None };
        let request = MetadataRequest {
            topics: Some(vec![asked]),
            ..Default::default()
        };
        let told = &nobody.ask(12, &request).topics[0];
        assert_eq!((told.error_code, told.name.as_deref()), (code, None));

        let mut request: ProduceRequest = produced("", b"a");
        request.topic_data = vec![TopicProduceData {
            topic_id,
            ..request.topic_data.remove(0)
        }];
        let told = nobody.ask(13, &request);
        assert_eq!(told.responses[0].partition_responses[0].error_code, code);
    }
}

#[test]
fn a_client_is_told_what_it_may_do() {
    use ResourceType::{Cluster, Group, Topic};
    let keys = Keys::new();
    let broker = keys.broker(SETTINGS);
    let mut admin = with_rules(
        &broker,
        [
            rule("some", Operation::Read, Topic, HERE.topic),
            rule("some", Operation::Read, Group, HERE.group),
            rule("some", Operation::Alter, Cluster, CLUSTER_NAME),
        ],
    );
    with_group(&mut admin);
    let some = as_user(&broker, &keys.client(Some("some")));
    let nobody = as_user(&broker, &keys.client(Some("nobody")));
    let operations = |mut peer: Peer| {
        let metadata = peer.ask(9, &about(HERE.topic));
        let groups = DescribeGroupsRequest {
            groups: vec![HERE.group.into()],
            include_authorized_operations: true,
        };
        let cluster = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            endpoint_type: 1,
            ..Default::default()
        };
        [
            metadata.topics[0].topic_authorized_operations,
            peer.ask(5, &groups).groups[0].authorized_operations,
            metadata.cluster_authorized_operations,
            peer.ask(0, &cluster).cluster_authorized_operations,
        ]
    };
    // Read is bit 3, alter 7, describe 8.
    assert_eq!(operations(admin), [3576, 3400, 8096, 8096]);
    assert_eq!(operations(some), [264, 264, 384, 384]);
    assert_eq!(operations(nobody), [i32::MIN, i32::MIN, 0, 0]);
}

#[test]
fn what_is_denied_is_told_once_and_counted_each_time() {
    let keys = Keys::new();
    let mut sets = SETTINGS.to_vec();
    sets.push("metrics.listener=127.0.0.1:0");
    let mut broker = keys.broker(&sets);
    with_rules(&broker, []);
    let mut nobody = as_user(&broker, &keys.client(Some("nobody")));
    for _ in 0..5 {
        nobody.ask(9, &about(HERE.topic));
        nobody.ask(9, &produced(HERE.topic, b"a"));
    }
    let metrics = ask(broker.metrics.unwrap(), "/metrics").1;
    let count = "millrace_requests_denied_total{operation=\"WRITE\",resource_type=\"TOPIC\"} 5";
    assert!(metrics.contains(count), "{metrics}");
    broker.ask_to_stop();
    let (_, said) = broker.ends();
    let told: Vec<&str> = said.lines().filter(|line| line.contains("not allowed")).collect();
    // Of the topic, and of the cluster, whose operations were asked for.
    assert_eq!(told.len(), 3, "{said}");
    let write = told.iter().find(|line| line.contains("WRITE")).unwrap();
    for part in ["User:CN=nobody", "127.0.0.1", "TOPIC", HERE.topic, "times=1"] {
        assert!(write.contains(part), "{write}");
    }
}
