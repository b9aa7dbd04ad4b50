//! The topics that a broker creates: their definitions, and the creations for which it waits.

use std::time::Duration;

use broker_controller_client::forwarding;
use broker_state::Node;
use config::keys;
use grpc::v1;
use metadata::internal_topics::InternalTopic;

use crate::internal_topics;

/// The timeout for a creation that no client waits for.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// Creates a topic with this configuration and the broker's identity. After an error that may pass, it does not exist yet.
///
/// # Errors
/// The reason why the controller will keep rejecting it.
pub async fn create_ordinary(node: &Node, name: &str, configs: &[(&str, &str)]) -> Result<(), String> {
    if InternalTopic::named(name).is_some() {
        return Err(format!("{name} is reserved for an internal topic"));
    }
    create_and_wait(node, with_defaults(node, name, configs), TIMEOUT).await
}

/// Like [`create_ordinary`], for an internal topic that a write needs.
///
/// # Errors
/// The reason why the controller will keep rejecting it.
pub async fn create_internal(node: &Node, topic: InternalTopic, timeout: Duration) -> Result<(), String> {
    let created = create_and_wait(node, internal_topics::new_topic(&node.config, topic), timeout).await;
    created.map_err(|reason| {
        format!(
            "cannot create the topic {}, which needs offsets.topic.replication.factor brokers: {reason}",
            topic.name()
        )
    })
}

async fn create_and_wait(node: &Node, topic: v1::NewTopic, timeout: Duration) -> Result<(), String> {
    use v1::RefusalKind as Kind;
    let reply = forwarding::forward(&node.controllers, command(None, vec![topic]), timeout).await;
    let result = reply.ok().and_then(|mut reply| reply.topics.pop()?.result);
    let Some(v1::new_topic_result::Result::Refused(refusal)) = result else {
        return Ok(());
    };
    match refusal.kind() {
        Kind::InvalidTopicName
        | Kind::InvalidPartitions
        | Kind::InvalidReplicationFactor
        | Kind::InvalidConfig
        | Kind::InvalidRequest
        | Kind::PolicyViolation
        | Kind::TopicAuthorizationFailed => Err(refusal.message),
        _ => Ok(()),
    }
}

pub(crate) fn command(caller: Option<v1::Caller>, topics: Vec<v1::NewTopic>) -> v1::CreateTopicsRequest {
    v1::CreateTopicsRequest {
        strict_quota: false,
        caller,
        topics,
        validate_only: false,
        timeout_ms: i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX),
    }
}

/// Returns the creation parameters of a topic. An internal topic has its own.
pub(crate) fn with_defaults(node: &Node, name: &str, configs: &[(&str, &str)]) -> v1::NewTopic {
    let if_configured = |key: &str, value: i32| node.config.raw_value(key).map(|_| value);
    let topics = &node.settings.topics;
    let entry = |(key, value): &(&str, &str)| v1::ConfigEntry {
        key: (*key).to_owned(),
        value: Some((*value).to_owned()),
    };
    match InternalTopic::named(name) {
        Some(topic) => internal_topics::new_topic(&node.config, topic),
        None => v1::NewTopic {
            configs: configs.iter().map(entry).collect(),
            name: name.to_owned(),
            partitions: if_configured(
                keys::NUM_PARTITIONS.name,
                i32::try_from(topics.partitions).unwrap_or(i32::MAX),
            ),
            replication_factor: if_configured(
                keys::DEFAULT_REPLICATION_FACTOR.name,
                i32::from(topics.replication_factor),
            ),
            ..Default::default()
        },
    }
}
