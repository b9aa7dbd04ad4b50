//! Remembers, audits and logs the result of an automatic creation, for which nobody waits.

use audit::{Client, Event, Resource};
use broker_state::Node;
use coordinator_core::CoordinatorType;
use grpc::v1;
use tracing::{debug, warn};

use super::attempts::CreationAttempts;

/// Remembers which topics were rejected, and why.
pub fn record(attempts: &CreationAttempts, requested: &[String], reply: &v1::CreateTopicsReply) {
    if let Some(refusal) = &reply.refusal {
        for name in requested {
            attempts.record_failure(name, refusal.kind(), &refusal.message);
        }
        return;
    }
    for topic in &reply.topics {
        match failure(topic) {
            Some(refusal) => attempts.record_failure(&topic.name, refusal.kind(), &refusal.message),
            None => attempts.record_success(&topic.name),
        }
    }
}

/// Remembers the policy violations for the client's next request, and audits the creations that the client has caused.
pub fn record_for_client(
    node: &Node,
    attempts: &CreationAttempts,
    caller: &v1::Caller,
    reply: &v1::CreateTopicsReply,
) {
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
                    attempts.record_policy_violation(&topic.name, &caller.principal, node.now())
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
pub fn log(node: &Node, attempts: &CreationAttempts, requested: &[String], reply: &v1::CreateTopicsReply) {
    let Some((names, reason)) = rejected_topics(requested, reply) else {
        debug!(topics = %summarize_names(requested), "auto-created topics that a client requested");
        return;
    };
    let Some(times) = attempts.log_failure(&reason, node.now()) else {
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
pub fn summarize_names(names: &[String]) -> String {
    match names {
        [first, second, third, _, ..] => format!("{first}, {second}, {third} and {} more", names.len() - 3),
        few => few.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use coordinator_core::GROUP_METADATA_TOPIC;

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
