//! Creates the internal topics of a streams group with the permissions of a member, and reports why that fails (Z-2).

use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_topics::auto_create::TopicCreator;
use groups_core::{InternalTopic, StreamsStatus, TopologyProblem};
use grpc::v1;
use metadata::security::{Operation, ResourceType};
use server::{AdminContext as _, Authorize as _};

/// Starts to create the topics that a status reports as missing.
pub fn create_missing(ctx: &RequestContext, creator: &Arc<TopicCreator>, status: &StreamsStatus) {
    let is_authorized = |topic: &&InternalTopic| {
        ctx.authorize_cluster_quietly(Operation::Create)
            || ctx.authorize(Operation::Create, ResourceType::Topic, topic.name.as_str())
    };
    let (allowed, denied): (Vec<_>, Vec<_>) = missing_topics(status).iter().partition(is_authorized);
    for topic in denied {
        let reason = "the application is not authorized; grant it Create on the topic, or create the topic";
        creator.attempts.record_failure(
            topic.name.as_str(),
            v1::RefusalKind::TopicAuthorizationFailed,
            reason,
        );
    }
    creator.request(ctx.caller(), allowed.into_iter().map(new_topic).collect());
}

/// Returns the text of a status, with the reason why the last creation of a missing topic failed.
pub fn status_detail(creator: &TopicCreator, status: &StreamsStatus) -> String {
    let failure = |topic: &InternalTopic| {
        let reason = creator.attempts.last_failure(topic.name.as_str())?;
        Some(format!("{status}; cannot create {}: {reason}", topic.name))
    };
    missing_topics(status)
        .iter()
        .find_map(failure)
        .unwrap_or_else(|| status.to_string())
}

fn missing_topics(status: &StreamsStatus) -> &[InternalTopic] {
    match status {
        StreamsStatus::NotReady(problem)
            if let TopologyProblem::MissingInternalTopics(topics) = &**problem =>
        {
            topics
        }
        _ => &[],
    }
}

fn new_topic(topic: &InternalTopic) -> v1::NewTopic {
    let entry = |(key, value): (&String, &String)| v1::ConfigEntry {
        key: key.clone(),
        value: Some(value.clone()),
    };
    v1::NewTopic {
        name: topic.name.to_string(),
        partitions: Some(topic.partitions),
        replication_factor: Some(topic.replication_factor.into()).filter(|factor| *factor > 0),
        configs: topic.configs.iter().map(entry).collect(),
        ..Default::default()
    }
}
