//! Authorization tests: every command that a broker forwards, sent with and without permission.

use controller_core::command::{
    AlterConfigs, Command, ConfigAlteration, ConfigChange, ConfigOperation, CreatePartitions, CreateTopics,
    DeleteTopics, ElectLeaders, ElectionType, NewPartitions, NewTopic, Reply, TopicRef,
};
use controller_core::refusal::Refusal;
use controller_core::requester::Requester;
use ids::BrokerId;
use metadata::feature::bootstrap_records;
use metadata::image::Image;
use metadata::principal::Principal;
use metadata::record::{ConfigResource, Record};
use metadata::security::{Acl, Authorizer, Operation, PatternType, Permission, ResourceType};
use proptest::prelude::*;

use crate::fixture::{Fixture, settings};

const KEYS: &[(&str, &str)] = &[
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("super.users", "User:root"),
];

pub fn user(name: &str) -> Requester {
    Requester {
        principal: Principal::user(name),
        host: [127, 0, 0, 1].into(),
        client_id: String::new(),
        broker_authorizer: None,
        topic_defaults: controller_core::requester::TopicDefaults::NotSent,
    }
}

fn allowed(operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
    Acl {
        resource_type,
        pattern_type: PatternType::Literal,
        name: name.to_owned(),
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation,
        permission: Permission::Allow,
    }
}

/// Returns a cluster with the topics `orders` and `secret`, and the given ACLs.
fn fixture(acls: &[Acl]) -> Fixture {
    let mut image = Image::default();
    image.replay_all(&bootstrap_records(1, &[])).unwrap();
    for acl in acls {
        image.replay(&Record::AclAdded(acl.clone())).unwrap();
    }
    let mut fixture = Fixture::follower(settings(KEYS), image);
    fixture.become_leader();
    fixture.start(&[1]);
    fixture.call(create(&["orders", "secret"])).unwrap();
    fixture
}

fn create(names: &[&str]) -> Command {
    let topics = names.iter().map(|name| NewTopic {
        name: (*name).to_owned(),
        ..NewTopic::default()
    });
    Command::CreateTopics(CreateTopics {
        topics: topics.collect(),
        validate_only: false,
        timeout_ms: 1000,
        strict_quota: true,
        entropy: 5,
    })
}

fn delete(topics: &[TopicRef]) -> Command {
    Command::DeleteTopics(DeleteTopics {
        topics: topics.to_vec(),
        timeout_ms: 1000,
        strict_quota: true,
    })
}

fn named(name: &str) -> TopicRef {
    TopicRef::Name(name.to_owned())
}

fn create_partitions(name: &str) -> Command {
    Command::CreatePartitions(CreatePartitions {
        topics: vec![NewPartitions {
            name: name.to_owned(),
            count: 3,
            assignments: None,
        }],
        validate_only: false,
        timeout_ms: 1000,
        strict_quota: true,
        entropy: 5,
    })
}

fn configure(resource: ConfigResource) -> Command {
    let set = ("retention.ms".to_owned(), ConfigOperation::Set("5000".to_owned()));
    let log = (
        "log.retention.ms".to_owned(),
        ConfigOperation::Set("5000".to_owned()),
    );
    let operation = match resource {
        ConfigResource::Topic(_) => set,
        _ => log,
    };
    Command::AlterConfigs(AlterConfigs {
        controllers: [].into(),
        resources: vec![ConfigAlteration {
            resource,
            change: ConfigChange::Incremental(vec![operation]),
        }],
        validate_only: false,
    })
}

fn elect() -> Command {
    Command::ElectLeaders(ElectLeaders {
        kind: ElectionType::Preferred,
        partitions: None,
        timeout_ms: 1000,
    })
}

/// Returns the error of a single-item request, if any.
fn refusal(result: Result<Reply, Refusal>) -> Option<Refusal> {
    match result {
        Err(refusal) => Some(refusal),
        Ok(Reply::TopicsCreated(mut topics)) => topics.remove(0).result.err(),
        Ok(Reply::TopicsDeleted(mut topics)) => topics.remove(0).refusal,
        Ok(Reply::PartitionsCreated(mut topics)) => topics.remove(0).refusal,
        Ok(Reply::ConfigsAltered(mut refusals)) => refusals.remove(0),
        Ok(Reply::LeadersElected(_)) => None,
        Ok(other) => panic!("{other:?}"),
    }
}

#[test]
fn a_controller_without_an_authorizer_applies_that_of_the_broker() {
    let mut fixture = Fixture::follower(settings(&[]), fixture(&[]).image().clone());
    fixture.become_leader();
    let mut delete_as = |super_users: &[Principal]| {
        let authorizer = Authorizer {
            super_users: super_users.to_vec(),
            allow_if_no_acl_found: false,
        };
        let alice = Requester {
            broker_authorizer: Some(authorizer),
            ..user("alice")
        };
        refusal(fixture.call_as(&alice, delete(&[named("orders")])))
    };

    assert!(delete_as(&[]).is_some_and(|refusal| is_denied(&refusal)));
    assert_eq!(delete_as(&[Principal::user("alice")]), None);
}

fn is_denied(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::ClusterAuthorizationFailed(_)
            | Refusal::TopicAuthorizationFailed { .. }
            | Refusal::GroupAuthorizationFailed { .. }
    )
}

/// Returns each command with the ACLs that authorize it. Any one of them is enough.
fn commands() -> Vec<(Command, Vec<Acl>)> {
    use Operation::{Alter, AlterConfigs, Create, Delete};
    let on_cluster = |operation| allowed(operation, ResourceType::Cluster, "kafka-cluster");
    let on_topic = |operation, name| allowed(operation, ResourceType::Topic, name);
    let topic = || ConfigResource::Topic("orders".to_owned());
    vec![
        (
            create(&["new"]),
            vec![on_cluster(Create), on_topic(Create, "new")],
        ),
        (
            delete(&[named("orders")]),
            vec![on_cluster(Delete), on_topic(Delete, "orders")],
        ),
        (create_partitions("orders"), vec![on_topic(Alter, "orders")]),
        (configure(topic()), vec![on_topic(AlterConfigs, "orders")]),
        (
            configure(ConfigResource::Broker(BrokerId(1))),
            vec![on_cluster(AlterConfigs)],
        ),
        (
            configure(ConfigResource::ClusterDefault),
            vec![on_cluster(AlterConfigs)],
        ),
        (elect(), vec![on_cluster(Alter)]),
    ]
}

#[test]
fn every_command_runs_only_for_authorized_principals() {
    for (command, acls) in commands() {
        for acl in &acls {
            let mut world = fixture(std::slice::from_ref(acl));
            let denied = refusal(world.call_as(&user("bob"), command.clone())).expect("Bob has no right");
            assert!(is_denied(&denied), "{command:?}: {denied}");
            assert_eq!(
                refusal(world.call_as(&user("alice"), command.clone())),
                None,
                "{acl:?}"
            );
        }
        let mut world = fixture(&[]);
        assert_eq!(
            refusal(world.call_as(&user("root"), command.clone())),
            None,
            "{command:?}"
        );
    }
}

#[test]
fn authorization_is_skipped_for_nodes_and_without_an_authorizer() {
    for (command, _) in commands() {
        let mut guarded = fixture(&[]);
        assert_eq!(refusal(guarded.call(command.clone())), None, "{command:?}");

        let mut open = Fixture::new(settings(&[]));
        open.start(&[1]);
        open.call(create(&["orders"])).unwrap();
        assert_eq!(refusal(open.call_as(&user("bob"), command)), None);
    }
}

#[test]
fn only_the_authorized_part_of_a_request_is_applied() {
    let mut world = fixture(&[allowed(Operation::Create, ResourceType::Topic, "mine")]);

    let Ok(Reply::TopicsCreated(topics)) =
        world.call_as(&user("alice"), create(&["mine", "other", "secret"]))
    else {
        panic!("each topic has its own result");
    };

    let created: Vec<bool> = topics.iter().map(|topic| topic.result.is_ok()).collect();
    assert_eq!(created, [true, false, false]);
    let denied = topics[1..]
        .iter()
        .all(|topic| is_denied(topic.result.as_ref().unwrap_err()));
    assert!(denied, "whether it exists is not said");
    assert!(world.image().topic_by_name("mine").is_some());
}

#[test]
fn errors_do_not_reveal_topics_without_describe_permission() {
    let mut world = fixture(&[allowed(Operation::Describe, ResourceType::Topic, "orders")]);
    let alice = user("alice");
    let id = world.image().topic_by_name("secret").unwrap().id;
    let orders = world.image().topic_by_name("orders").unwrap().id;

    for ask in [
        |name: &str| delete(&[named(name)]),
        |name: &str| create_partitions(name),
        |name: &str| configure(ConfigResource::Topic(name.to_owned())),
        |name: &str| create(&[name]),
    ] {
        let hidden = refusal(world.call_as(&alice, ask("secret"))).unwrap().to_string();
        let missing = refusal(world.call_as(&alice, ask("nothing")))
            .unwrap()
            .to_string();
        assert_eq!(hidden.replace("secret", "nothing"), missing);
    }

    // As in Kafka, a client that knows the ID learns that the topic exists, but not its name.
    let Ok(Reply::TopicsDeleted(deletions)) = world.call_as(
        &alice,
        delete(&[TopicRef::Id(id), TopicRef::Id(orders), named("secret")]),
    ) else {
        panic!("each topic has its own result");
    };
    assert_eq!(
        deletions.len(),
        3,
        "the reply does not reveal that the ID and the name belong to one topic"
    );
    for deletion in &deletions {
        assert!(is_denied(deletion.refusal.as_ref().unwrap()));
        let name = (deletion.topic == Some(orders)).then(|| "orders".to_owned());
        if deletion.topic.is_some() {
            assert_eq!(deletion.name, name);
            assert!(!deletion.refusal.as_ref().unwrap().to_string().contains("secret"));
        }
    }
}

#[test]
fn unauthorized_topics_do_not_count_toward_the_partition_limit() {
    let mut world = fixture(&[allowed(Operation::Create, ResourceType::Topic, "mine")]);
    let topic = |name: &str, partitions| NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        ..NewTopic::default()
    };
    let command = Command::CreateTopics(CreateTopics {
        topics: vec![topic("mine", 1), topic("other", 10_000)],
        validate_only: false,
        timeout_ms: 1000,
        strict_quota: true,
        entropy: 5,
    });

    let result = world.call_as(&user("alice"), command);

    assert_eq!(refusal(result), None);
}

fn some_acl() -> impl Strategy<Value = Acl> {
    let names = prop_oneof![
        Just("orders"),
        Just("secret"),
        Just("new"),
        Just("*"),
        Just("kafka-cluster")
    ];
    let types = prop_oneof![Just(ResourceType::Topic), Just(ResourceType::Cluster)];
    let operations = proptest::sample::select(Operation::ALL);
    let permissions = proptest::sample::select(Permission::ALL);
    (names, types, operations, permissions).prop_map(|(name, resource_type, operation, permission)| Acl {
        permission,
        ..allowed(operation, resource_type, name)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn an_unauthorized_command_changes_nothing(
        acls in proptest::collection::btree_set(some_acl(), 0..6),
        which in 0_usize..7,
    ) {
        let mut world = fixture(&acls.into_iter().collect::<Vec<_>>());
        world.take_committed();
        let before = world.image().clone();

        let result = world.call_as(&user("alice"), commands().remove(which).0);

        if refusal(result).is_some_and(|refusal| is_denied(&refusal)) {
            prop_assert_eq!(world.take_committed(), vec![]);
            prop_assert_eq!(world.image(), &before);
        }
    }
}
