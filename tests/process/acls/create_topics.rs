//! The details that CreateTopics returns, depending on the caller's permissions.
#![cfg(feature = "ci")]

use metadata::record::Record;
use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType};
use wire::ErrorCode;
use wire::messages::CreateTopicsRequest;
use wire::messages::create_topics::CreatableTopic;

use crate::protocol::frames::create_topic;
use crate::tls::listeners::{TLS_LISTENER, TestCa};

fn allow_acl(user: &str, operation: Operation) -> Record {
    Record::AclAdded(Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        name: "new".into(),
        principal: format!("User:CN={user}"),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    })
}

#[test]
fn create_topics_omits_configs_without_describe_configs_permission() {
    let keys = TestCa::new();
    let broker = keys.broker(&[
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
    ]);
    broker.controller().append(vec![
        allow_acl("maker", Operation::Create),
        allow_acl("owner", Operation::Create),
        allow_acl("owner", Operation::DescribeConfigs),
    ]);
    // Once this returns, the broker has also applied the ACLs committed before it.
    create_topic(&mut broker.connect(), "first");
    let created = |user: &str| {
        let topic = CreatableTopic {
            name: format!("new-{user}"),
            num_partitions: 2,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 10_000,
            validate_only: false,
        };
        let mut peer = broker.connect_to(TLS_LISTENER).with_tls(&keys.client(Some(user)));
        let topic = peer.call(7, &request).topics.remove(0);
        assert_eq!(topic.error_code, ErrorCode::NONE);
        assert!(!topic.topic_id.is_zero());
        let configs = topic.configs.unwrap_or_default();
        (
            topic.topic_config_error_code,
            topic.num_partitions,
            configs.is_empty(),
        )
    };

    assert_eq!(created("owner"), (ErrorCode::NONE, 2, false));
    assert_eq!(
        created("maker"),
        (ErrorCode::TOPIC_AUTHORIZATION_FAILED, -1, true)
    );
}
