//! Has the controller auto-create topics that clients request and that do not exist (A-24, R2.60).
//!
//! This module must not make a client wait for the creation.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use audit::{Client, Event, Resource};
use broker_node::controller_client::forwarding;
use broker_node::node::Node;
use config::keys;
use coordinators::coordinator::CoordinatorType;
use futures::future::{self, BoxFuture};
use grpc::v1;
use metadata::internal_topics::InternalTopic;
use tracing::{debug, warn};

use crate::internal_topics;

/// The timeout for an auto-creation, which no client waits for.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns those of the names that must not be created automatically.
pub type FindReserved = Box<dyn FnOnce(Vec<String>) -> BoxFuture<'static, BTreeSet<String>> + Send>;

/// Creates the topics that are not already being created, in one command with the client's identity.
pub fn create_topics<'a>(
    node: &Arc<Node>,
    caller: v1::Caller,
    names: impl IntoIterator<Item = &'a str>,
    find_reserved: FindReserved,
) {
    let mut ordinary = Vec::new();
    for name in names {
        match CoordinatorType::ALL.into_iter().find(|kind| kind.topic() == name) {
            Some(kind) => create_internal_topic(node, kind),
            None if InternalTopic::named(name).is_none() => ordinary.push(name),
            // The other internal topics are created by their first write.
            None => {}
        }
    }
    send_create(node, Some(caller), ordinary, find_reserved);
}

/// Creates a coordinator's internal topic with the broker's identity, regardless of the client's permissions.
pub fn create_internal_topic(node: &Arc<Node>, kind: CoordinatorType) {
    send_create(
        node,
        None,
        [kind.topic()],
        Box::new(|_| Box::pin(future::ready(BTreeSet::new()))),
    );
}

/// Creates a topic with this configuration and the broker's identity. After an error that may pass, it does not exist yet.
///
/// # Errors
/// The reason why the controller will keep rejecting it.
pub async fn create_configured_topic(
    node: &Node,
    name: &str,
    configs: &[(&str, &str)],
) -> Result<(), String> {
    if InternalTopic::named(name).is_some() {
        return Err(format!("{name} is reserved for an internal topic"));
    }
    create_topic(node, new_topic(node, name, configs), TIMEOUT).await
}

/// Like [`create_configured_topic`], for an internal topic that a write needs.
///
/// # Errors
/// The reason why the controller will keep rejecting it.
pub async fn create_for_write(node: &Node, topic: InternalTopic, timeout: Duration) -> Result<(), String> {
    let created = create_topic(node, internal_topics::new_topic(&node.config, topic), timeout).await;
    created.map_err(|reason| {
        format!(
            "cannot create the topic {}, which needs offsets.topic.replication.factor brokers: {reason}",
            topic.name()
        )
    })
}

async fn create_topic(node: &Node, topic: v1::NewTopic, timeout: Duration) -> Result<(), String> {
    use v1::RefusalKind as Kind;
    let reply = forwarding::forward(&node.controllers, create_command(None, vec![topic]), timeout).await;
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

/// Creates the topics that are not already being created, as they are defined and with the client's identity.
pub fn create_defined_topics(
    node: &Arc<Node>,
    caller: v1::Caller,
    mut topics: Vec<v1::NewTopic>,
    find_reserved: FindReserved,
) {
    let requested = BTreeSet::from_iter(
        node.auto_creations
            .begin(topics.iter().map(|topic| topic.name.as_str())),
    );
    topics.retain(|topic| requested.contains(&topic.name));
    send_command(node, Some(caller), topics, find_reserved);
}

fn send_create<'a>(
    node: &Arc<Node>,
    caller: Option<v1::Caller>,
    names: impl IntoIterator<Item = &'a str>,
    find_reserved: FindReserved,
) {
    let requested = node.auto_creations.begin(names);
    send_command(
        node,
        caller,
        requested.iter().map(|name| new_topic(node, name, &[])).collect(),
        find_reserved,
    );
}

/// Sends the creation of topics that are marked as in flight.
fn send_command(
    node: &Arc<Node>,
    caller: Option<v1::Caller>,
    mut topics: Vec<v1::NewTopic>,
    find_reserved: FindReserved,
) {
    if topics.is_empty() {
        return;
    }
    let requested: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let node = Arc::clone(node);
    task::detach(async move {
        let reserved = find_reserved(requested.clone()).await;
        topics.retain(|topic| !reserved.contains(&topic.name));
        if !topics.is_empty() {
            forward_creation(&node, create_command(caller, topics)).await;
        }
        node.auto_creations.finish(&requested);
    });
}

async fn forward_creation(node: &Node, command: v1::CreateTopicsRequest) {
    let names: Vec<String> = command.topics.iter().map(|topic| topic.name.clone()).collect();
    let caller = command.caller.clone();
    match forwarding::forward(&node.controllers, command, TIMEOUT).await {
        Ok(reply) => {
            record_results(node, &names, &reply);
            if let Some(caller) = &caller {
                record_for_client(node, caller, &reply);
            }
            log_result(node, &names, &reply);
        }
        Err(error) => warn!(topics = %summarize_names(&names), %error, "cannot auto-create topics"),
    }
}

fn create_command(caller: Option<v1::Caller>, topics: Vec<v1::NewTopic>) -> v1::CreateTopicsRequest {
    v1::CreateTopicsRequest {
        strict_quota: false,
        caller,
        topics,
        validate_only: false,
        timeout_ms: i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX),
    }
}

/// Returns the creation parameters of a topic. An internal topic has its own.
fn new_topic(node: &Node, name: &str, configs: &[(&str, &str)]) -> v1::NewTopic {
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

fn record_results(node: &Node, requested: &[String], reply: &v1::CreateTopicsReply) {
    if let Some(refusal) = &reply.refusal {
        return requested.iter().for_each(|name| {
            node.auto_creations
                .record_failure(name, refusal.kind(), &refusal.message)
        });
    }
    for topic in &reply.topics {
        match failure(topic) {
            Some(refusal) => {
                node.auto_creations
                    .record_failure(&topic.name, refusal.kind(), &refusal.message)
            }
            None => node.auto_creations.record_success(&topic.name),
        }
    }
}

/// Remembers the policy violations for the client's next request, and audits the creations that the client has caused.
fn record_for_client(node: &Node, caller: &v1::Caller, reply: &v1::CreateTopicsReply) {
    let (Ok(principal), Ok(host)) = (caller.principal.parse(), caller.client_host.parse()) else {
        return;
    };
    let client = Client {
        principal: &principal,
        host,
        client_id: &caller.client_id,
        service: "broker",
    };
    for topic in &reply.topics {
        if let Some(v1::new_topic_result::Result::Refused(refusal)) = &topic.result {
            match refusal.kind() {
                v1::RefusalKind::TopicExists => continue,
                v1::RefusalKind::PolicyViolation => {
                    node.auto_creations
                        .record_policy_violation(&topic.name, &caller.principal, node.now())
                }
                _ => {}
            }
        }
        node.audit.record(|| {
            let resources = vec![Resource::new("TOPIC", &topic.name)];
            Event::new(audit::Kind::Admin, client, "CreateTopics (automatic)", resources)
                .with_failure(failure(topic).map(|refusal| refusal.message.as_str()))
        });
    }
}

/// Returns why a topic was not created, unless another broker created it concurrently.
fn failure(topic: &v1::NewTopicResult) -> Option<&v1::Refusal> {
    match topic.result.as_ref()? {
        v1::new_topic_result::Result::Refused(refusal) if refusal.kind() != v1::RefusalKind::TopicExists => {
            Some(refusal)
        }
        _ => None,
    }
}

/// Logs the result. Clients retry immediately, so each failure reason is logged at most once a minute.
fn log_result(node: &Node, requested: &[String], reply: &v1::CreateTopicsReply) {
    let Some((names, reason)) = rejected_topics(requested, reply) else {
        debug!(topics = %summarize_names(requested), "auto-created topics that a client requested");
        return;
    };
    let Some(times) = node.auto_creations.log_failure(&reason, node.now()) else {
        return;
    };
    let topics = summarize_names(&names);
    match CoordinatorType::ALL
        .into_iter()
        .find(|kind| names.iter().any(|name| name == kind.topic()))
    {
        Some(CoordinatorType::Transactions) => warn!(%topics, why = %reason, times,
            "transactions are unavailable: cannot create the transaction state topic. Start at least \
             transaction.state.log.replication.factor brokers, or set that key and \
             transaction.state.log.min.isr to the number of brokers and restart the brokers"),
        Some(CoordinatorType::Groups) => warn!(%topics, why = %reason, times,
            "consumer groups are unavailable: cannot create the offsets topic. Start at least \
             offsets.topic.replication.factor brokers, or set that key to the number of brokers and \
             restart the brokers"),
        Some(CoordinatorType::Share) => warn!(%topics, why = %reason, times,
            "share groups are unavailable: cannot create the share state topic. Start at least \
             share.coordinator.state.topic.replication.factor brokers, or set that key to the number \
             of brokers and restart the brokers"),
        None => warn!(%topics, why = %reason, times, "the controller rejected the auto-creation of topics"),
    }
}

/// Returns the rejected names and the first reason, or `None` if none was rejected.
fn rejected_topics(requested: &[String], reply: &v1::CreateTopicsReply) -> Option<(Vec<String>, String)> {
    if let Some(refusal) = &reply.refusal {
        return Some((requested.to_vec(), refusal.message.clone()));
    }
    let rejected = |topic: &v1::NewTopicResult| Some((topic.name.clone(), failure(topic)?.message.clone()));
    let (names, reasons): (Vec<String>, Vec<String>) = reply.topics.iter().filter_map(rejected).unzip();
    Some((names, reasons.into_iter().next()?))
}

/// Shortens a list of names for a log line.
fn summarize_names(names: &[String]) -> String {
    match names {
        [first, second, third, _, ..] => format!("{first}, {second}, {third} and {} more", names.len() - 3),
        few => few.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use coordinators::coordinator::GROUP_METADATA_TOPIC;

    use super::*;

    #[test]
    fn topic_created_concurrently_is_not_a_failure() {
        let rejected = |kind: v1::RefusalKind| {
            let refusal = v1::Refusal {
                kind: kind.into(),
                ..Default::default()
            };
            let topic = v1::NewTopicResult {
                name: GROUP_METADATA_TOPIC.to_owned(),
                result: Some(v1::new_topic_result::Result::Refused(refusal)),
            };
            let reply = v1::CreateTopicsReply {
                topics: vec![topic],
                ..Default::default()
            };
            rejected_topics(&[GROUP_METADATA_TOPIC.to_owned()], &reply).is_some()
        };
        assert!(!rejected(v1::RefusalKind::TopicExists));
        assert!(rejected(v1::RefusalKind::InvalidReplicationFactor));
    }
}
