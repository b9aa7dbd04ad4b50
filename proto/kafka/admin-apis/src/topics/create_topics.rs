//! CreateTopics: rejects what this node can check locally and forwards the rest (R2.1 to R2.10).
//!
//! This module must not decide on a topic. The controller makes that decision.

use std::collections::BTreeMap;

use config::{ConfigLayer, ConfigLayers, describe_topic};
use grpc::v1;
use ids::Uuid;
use metadata::record::ConfigResource;
use metadata::security::{Operation, ResourceType};
use wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use wire::{ApiVersion, ErrorCode};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// A syntactically valid name that is reserved for the metadata log.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: CreateTopicsRequest) -> CreateTopicsResponse {
    let (rejected, forwarded) = validate_topics(&request.topics);
    let mut response = if forwarded.is_empty() {
        CreateTopicsResponse::default()
    } else {
        forward(&ctx, &request, &forwarded).await
    };
    response.topics.splice(..0, rejected);
    response
}

/// R2.1: a repeated name gets a single error, however often it is listed.
fn validate_topics(topics: &[CreatableTopic]) -> (Vec<CreatableTopicResult>, Vec<&CreatableTopic>) {
    let mut by_name: BTreeMap<&str, Vec<&CreatableTopic>> = BTreeMap::new();
    for topic in topics {
        by_name.entry(&topic.name).or_default().push(topic);
    }
    let mut rejected = Vec::new();
    let mut forwarded = Vec::new();
    for (name, provided) in by_name {
        match provided.as_slice() {
            [_] if name == METADATA_TOPIC => {
                rejected.push(error_result(
                    name,
                    ErrorCode::INVALID_REQUEST,
                    "the metadata log is not a topic",
                ));
            }
            [entry] => forwarded.push(*entry),
            _ => rejected.push(error_result(
                name,
                ErrorCode::INVALID_REQUEST,
                "the request lists the topic more than once",
            )),
        }
    }
    (rejected, forwarded)
}

async fn forward(
    ctx: &impl AdminContext,
    request: &CreateTopicsRequest,
    topics: &[&CreatableTopic],
) -> CreateTopicsResponse {
    let command = v1::CreateTopicsRequest {
        strict_quota: ctx.version() >= ApiVersion(6),
        caller: Some(ctx.caller()),
        topics: topics.iter().map(|topic| new_topic(topic)).collect(),
        validate_only: request.validate_only,
        timeout_ms: request.timeout_ms,
    };
    let all = |code: ErrorCode, reason: &str| CreateTopicsResponse {
        topics: topics
            .iter()
            .map(|topic| error_result(&topic.name, code, reason))
            .collect(),
        ..Default::default()
    };
    let reply = ctx.forward(command, request.timeout_ms).await;
    let reply = match errors::check_reply::<v1::CreateTopicsRequest>(reply) {
        Ok(reply) => reply,
        Err((code, message)) => return all(code, &message),
    };
    if !request.validate_only {
        ctx.wait_until_visible(reply.visible_at, request.timeout_ms).await;
    }
    let provided: BTreeMap<&str, &CreatableTopic> =
        topics.iter().map(|topic| (topic.name.as_str(), *topic)).collect();
    let topics = reply.topics.into_iter();
    CreateTopicsResponse {
        throttle_time_ms: reply.throttle_ms,
        topics: topics.map(|result| to_result(ctx, &provided, result)).collect(),
    }
}

fn new_topic(topic: &CreatableTopic) -> v1::NewTopic {
    // −1 selects the default; the controller validates all other values.
    let unless_default = |number: i32| (number != -1).then_some(number);
    v1::NewTopic {
        name: topic.name.clone(),
        partitions: unless_default(topic.num_partitions),
        replication_factor: unless_default(i32::from(topic.replication_factor)),
        assignments: topic
            .assignments
            .iter()
            .map(|assignment| v1::ReplicaAssignment {
                partition: assignment.partition_index,
                replicas: assignment.broker_ids.clone(),
            })
            .collect(),
        configs: topic
            .configs
            .iter()
            .map(|config| v1::ConfigEntry {
                key: config.name.clone(),
                value: config.value.clone(),
            })
            .collect(),
    }
}

fn to_result(
    ctx: &impl AdminContext,
    provided: &BTreeMap<&str, &CreatableTopic>,
    result: v1::NewTopicResult,
) -> CreatableTopicResult {
    use v1::new_topic_result::Result as Outcome;
    match result.result {
        // Create permission does not imply permission to describe the topic's config (R2.8).
        Some(Outcome::Made(created))
            if !ctx.authorize(Operation::DescribeConfigs, ResourceType::Topic, &result.name) =>
        {
            CreatableTopicResult {
                name: result.name,
                error_message: None,
                topic_id: created.topic_id.parse().unwrap_or(Uuid::ZERO),
                topic_config_error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                configs: Some(Vec::new()),
                ..Default::default()
            }
        }
        Some(Outcome::Made(created)) => CreatableTopicResult {
            topic_id: created.topic_id.parse().unwrap_or(Uuid::ZERO),
            num_partitions: created.partitions,
            replication_factor: i16::try_from(created.replication_factor).unwrap_or(i16::MAX),
            configs: Some(configs(ctx, provided.get(result.name.as_str()).copied())),
            name: result.name,
            error_message: None,
            ..Default::default()
        },
        Some(Outcome::Refused(refusal)) => {
            error_result(&result.name, errors::code_for_refusal(&refusal), &refusal.message)
        }
        None => error_result(
            &result.name,
            errors::HANDLER_PANICKED,
            "the controller sent no result",
        ),
    }
}

/// Returns the new topic's effective config (R2.8). It is built from the request because the image may not have the
/// topic yet.
fn configs(ctx: &impl AdminContext, topic: Option<&CreatableTopic>) -> Vec<CreatableTopicConfigs> {
    let provided = topic.into_iter().flat_map(|topic| &topic.configs);
    let mut overrides: BTreeMap<String, String> = provided
        .filter_map(|config| Some((config.name.clone(), config.value.clone()?)))
        .collect();
    let image = ctx.latest_image();
    let created = topic.and_then(|topic| image.topic_by_name(&topic.name));
    if created.is_some_and(|topic| image.is_diskless(topic.id)) {
        // The controller may have applied its default.
        overrides
            .entry(metadata::diskless::DISKLESS_ENABLE.to_owned())
            .or_insert_with(|| true.to_string());
    }
    let dynamic = |resource| ctx.image().configs.get(&resource).map(AsRef::as_ref);
    let node_dynamic = dynamic(ConfigResource::Broker(ctx.node().id));
    let cluster = dynamic(ConfigResource::ClusterDefault);
    let layers = ConfigLayers {
        topic: &overrides as &dyn ConfigLayer,
        node_dynamic: &node_dynamic,
        cluster: &cluster,
        node: ctx.node().config,
    };
    describe_topic(&layers)
        .into_iter()
        .map(|config| CreatableTopicConfigs {
            name: config.name,
            value: config.raw_value,
            read_only: config.read_only,
            config_source: config.source.code(),
            is_sensitive: config.sensitive,
        })
        .collect()
}

fn error_result(name: &str, code: ErrorCode, message: &str) -> CreatableTopicResult {
    CreatableTopicResult {
        name: name.to_owned(),
        error_code: code,
        error_message: errors::error_message(code, message),
        configs: Some(Vec::new()),
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for CreateTopicsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<CreateTopicsResponse> {
        let topics = self
            .topics
            .iter()
            .map(|topic| error_result(&topic.name, code, "the request failed"))
            .collect();
        Some(CreateTopicsResponse {
            topics,
            ..Default::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_name_is_rejected_once() {
        let topic = |name: &str| CreatableTopic {
            name: name.into(),
            ..Default::default()
        };
        let topics = [
            topic("thrice"),
            topic("once"),
            topic("thrice"),
            topic("thrice"),
            topic(METADATA_TOPIC),
        ];

        let (rejected, forwarded) = validate_topics(&topics);

        let rejected: Vec<_> = rejected.iter().map(|t| (t.name.as_str(), t.error_code)).collect();
        assert_eq!(
            rejected,
            [
                (METADATA_TOPIC, ErrorCode::INVALID_REQUEST),
                ("thrice", ErrorCode::INVALID_REQUEST)
            ]
        );
        assert_eq!(forwarded.len(), 1);
        assert_eq!(forwarded[0].name, "once");
    }
}
