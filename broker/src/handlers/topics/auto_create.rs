//! Topics that a client named and that do not exist are asked of the controller (A-24, R2.60).
//!
//! Must not: let anybody wait for one.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{CoordinatorType, GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC};
use millrace_proto::v1;
use tracing::{debug, warn};

use crate::controllers::admin;
use crate::coordinator;
use crate::handlers::call::Call;
use crate::node::Node;

/// How long the controller may take for a topic that nobody waits for.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Asks in the client's name for those of these topics that are not being made yet, all in one command.
pub fn ask_for<'a>(call: &Call, names: impl IntoIterator<Item = &'a str>) {
    ask(call, Some(call.caller()), names);
}

/// Asks for the topic of a kind of coordinators. It is this broker that needs it, whatever the client may do.
pub fn ask_for_internal(call: &Call, kind: CoordinatorType) {
    ask(call, None, [kind.topic()]);
}

fn ask<'a>(call: &Call, caller: Option<v1::Caller>, names: impl IntoIterator<Item = &'a str>) {
    let asked = call.node.creations.begin(names);
    if asked.is_empty() {
        return;
    }
    let command = v1::CreateTopicsRequest {
        strict_quota: false,
        caller,
        topics: asked.iter().map(|name| as_it_is_made(&call.node, name)).collect(),
        validate_only: false,
        timeout_ms: i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX),
    };
    let node = Arc::clone(&call.node);
    tokio::spawn(async move {
        match admin::forward(&node.controllers, command, TIMEOUT).await {
            Ok(reply) => tell(&node, &asked, &reply),
            Err(error) => warn!(topics = %few(&asked), %error, "topics that a client named were not created"),
        }
        node.creations.end(&asked);
    });
}

/// A topic that is made because it was named. An internal one is made as its coordinator needs it.
fn as_it_is_made(node: &Node, name: &str) -> v1::NewTopic {
    let explicitly = |key: &str, value: i32| node.config.raw_value(key).map(|_| value);
    let topics = &node.settings.topics;
    match name {
        GROUP_METADATA_TOPIC => coordinator::internal_topic(&node.config, CoordinatorType::Groups),
        TRANSACTION_STATE_TOPIC => coordinator::internal_topic(&node.config, CoordinatorType::Transactions),
        name => v1::NewTopic {
            name: name.to_owned(),
            partitions: explicitly(
                "num.partitions",
                i32::try_from(topics.partitions).unwrap_or(i32::MAX),
            ),
            replication_factor: explicitly(
                "default.replication.factor",
                i32::from(topics.replication_factor),
            ),
            ..Default::default()
        },
    }
}

/// A client that needs a topic asks for it again at once, so a reason is told once, and then once a minute.
fn tell(node: &Node, asked: &[String], reply: &v1::CreateTopicsReply) {
    let Some((names, why)) = refused_of(asked, reply) else {
        debug!(topics = %few(asked), "topics created because a client named them");
        return;
    };
    let Some(times) = node.creations.refused(&why, node.now()) else {
        return;
    };
    let topics = few(&names);
    match CoordinatorType::ALL
        .into_iter()
        .find(|kind| names.iter().any(|name| name == kind.topic()))
    {
        Some(CoordinatorType::Transactions) => warn!(%topics, %why, times,
            "transactions are not served: the topic of their states cannot be made. Start as many brokers as \
             transaction.state.log.replication.factor says, or set it and transaction.state.log.min.isr to how many there are \
             and restart the brokers"),
        Some(CoordinatorType::Groups) => warn!(%topics, %why, times,
            "consumer groups are not served: the topic of their offsets cannot be made. Start as many brokers as \
             offsets.topic.replication.factor says, or set it to how many there are and restart the brokers"),
        None => warn!(%topics, %why, times, "topics that a client named were refused"),
    }
}

/// The names that were refused, and why the first was; nothing where none was.
fn refused_of(asked: &[String], reply: &v1::CreateTopicsReply) -> Option<(Vec<String>, String)> {
    use v1::new_topic_result::Result as Outcome;
    if let Some(refusal) = &reply.refusal {
        return Some((asked.to_vec(), refusal.message.clone()));
    }
    let refused = |topic: &v1::NewTopicResult| match &topic.result {
        // Another broker was asked at the same time.
        Some(Outcome::Refused(refusal)) if refusal.kind() == v1::RefusalKind::TopicExists => None,
        Some(Outcome::Refused(refusal)) => Some((topic.name.clone(), refusal.message.clone())),
        Some(Outcome::Made(_)) | None => None,
    };
    let (names, reasons): (Vec<String>, Vec<String>) = reply.topics.iter().filter_map(refused).unzip();
    Some((names, reasons.into_iter().next()?))
}

/// Names for a line of a log.
fn few(names: &[String]) -> String {
    match names {
        [first, second, third, _, ..] => format!("{first}, {second}, {third} and {} more", names.len() - 3),
        few => few.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_that_somebody_else_has_just_made_is_not_refused() {
        let refused = |kind: v1::RefusalKind| {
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
            refused_of(&[GROUP_METADATA_TOPIC.to_owned()], &reply).is_some()
        };
        assert!(!refused(v1::RefusalKind::TopicExists));
        assert!(refused(v1::RefusalKind::InvalidReplicationFactor));
    }
}
