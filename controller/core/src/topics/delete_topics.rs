//! Deletes topics by name or by ID (R2.40–R2.43).

use std::collections::BTreeSet;

use ids::TopicId;
use metadata::image::{Image, Topic};
use metadata::internal_topics::{INTERNAL_TOPICS, InternalTopic};
use metadata::record::Record;
use metadata::security::Operation;

use super::request::split_duplicates;
use crate::command::{DeleteTopicResult, DeleteTopics, Reply, TopicRef};
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;
use crate::schema_registry;
use crate::time::check_timeout;

/// Deletes topics.
///
/// # Errors
/// Deletion is disabled (R2.40), or the timeout has already expired (R0.4). Errors for single topics are in the reply.
pub fn delete(context: &DecisionContext<'_>, command: &DeleteTopics) -> Result<Decision, Refusal> {
    if !context.settings.topics.delete_enabled {
        return Err(Refusal::TopicDeletionDisabled);
    }
    check_timeout(command.timeout_ms)?;
    let (unique, repeated) = split_duplicates(&command.topics, |topic| topic);
    let mut results: Vec<DeleteTopicResult> = repeated.into_iter().map(duplicate_result).collect();
    let can_delete_any = context.authorize_cluster(Operation::Delete).is_ok();
    let mut found: Vec<(&TopicRef, Result<&Topic, Box<DeleteTopicResult>>)> = unique
        .into_iter()
        .map(|given| (given, resolve_topic(context, can_delete_any, given)))
        .collect();
    // They depend on the deletions that succeed.
    found.sort_by_key(|(given, _)| coordinator_topic_name(given).is_some());
    let mut deleted_ids = BTreeSet::new();
    let mut usage = context.mutation_quota.start(command.strict_quota);
    let mut records = Vec::new();
    for (given, topic) in &found {
        let topic = match topic {
            Ok(topic) => topic,
            Err(refusal) => {
                results.push(DeleteTopicResult::clone(refusal));
                continue;
            }
        };
        // A topic that appears both by name and by ID is a duplicate, and is not deleted (R2.41).
        let hits = found.iter().filter_map(|(_, other)| other.as_ref().ok());
        let hits = hits.filter(|other| other.id == topic.id);
        let is_repeated = hits.count() > 1;
        if is_repeated && matches!(given, TopicRef::Id(_)) {
            continue;
        }
        let deleted = if is_repeated {
            Err(Refusal::InvalidRequest(format!(
                "topic {} appears twice in the request",
                topic.name
            )))
        } else {
            schema_registry::check_not_protected(context.image, &topic.name)
                .and_then(|()| check_state_unused(context.image, given, &deleted_ids))
                .and_then(|()| usage.acquire(topic.partitions.len()))
        };
        if deleted.is_ok() {
            deleted_ids.insert(topic.id);
            records.push(Record::TopicDeleted { topic: topic.id });
        }
        results.push(DeleteTopicResult {
            name: Some(topic.name.clone()),
            topic: Some(topic.id),
            refusal: deleted.err(),
        });
    }
    let decision = Decision::with_records(records, Reply::TopicsDeleted(results));
    Ok(decision.with_quota_usage(&usage))
}

fn coordinator_topic_name(given: &TopicRef) -> Option<&str> {
    match given {
        TopicRef::Name(name) if INTERNAL_TOPICS.contains(&name.as_str()) => Some(name),
        _ => None,
    }
}

/// Keeps a coordinator's topic while its state can concern a topic that the request leaves. Scripts and patterns that catch
/// such a topic by accident use names, so its ID counts as consent.
fn check_state_unused(image: &Image, given: &TopicRef, deleted: &BTreeSet<TopicId>) -> Result<(), Refusal> {
    let remains = |topic: &Topic| InternalTopic::named(&topic.name).is_none() && !deleted.contains(&topic.id);
    if let Some(name) = coordinator_topic_name(given)
        && image.topics.values().any(|topic| remains(topic))
    {
        return Err(Refusal::PolicyViolation(format!(
            "{name} stores the state of all groups or transactions; leave this topic out, or discard that state with \
             `millrace topic delete {name}`, which deletes the topic by its ID"
        )));
    }
    Ok(())
}

/// Returns the topic if the requester may delete it. The error reveals whether the topic exists only if the requester
/// may describe it (R2.42).
fn resolve_topic<'a>(
    context: &DecisionContext<'a>,
    can_delete_any: bool,
    given: &TopicRef,
) -> Result<&'a Topic, Box<DeleteTopicResult>> {
    let authorize = |operation, name: &str| {
        if can_delete_any {
            Ok(())
        } else {
            context.authorize_topic(operation, name)
        }
    };
    let error = |refusal| Box::new(error_result(given, refusal));
    match given {
        TopicRef::Name(name) => {
            authorize(Operation::Describe, name).map_err(error)?;
            let topic = context
                .image
                .topic_by_name(name)
                .ok_or_else(|| Box::new(unknown_topic_result(given)))?;
            authorize(Operation::Delete, name).map_err(error)?;
            Ok(topic)
        }
        TopicRef::Id(id) => {
            let topic = context
                .image
                .topics
                .get(id)
                .ok_or_else(|| Box::new(unknown_topic_result(given)))?;
            let Err(refusal) = authorize(Operation::Delete, &topic.name) else {
                return Ok(topic);
            };
            if authorize(Operation::Describe, &topic.name).is_ok() {
                return Err(Box::new(DeleteTopicResult {
                    name: Some(topic.name.clone()),
                    ..error_result(given, refusal)
                }));
            }
            // The requester knows only the ID, so the error must not reveal the name.
            let refusal = Refusal::TopicAuthorizationFailed {
                operation: Operation::Delete,
                name: id.to_string(),
            };
            Err(error(refusal))
        }
    }
}

fn duplicate_result(given: &TopicRef) -> DeleteTopicResult {
    error_result(
        given,
        Refusal::InvalidRequest("the topic appears twice in the request".to_owned()),
    )
}

fn unknown_topic_result(given: &TopicRef) -> DeleteTopicResult {
    let refusal = match given {
        TopicRef::Name(name) => Refusal::UnknownTopic { name: name.clone() },
        TopicRef::Id(id) => Refusal::UnknownTopicId(*id),
    };
    // An unknown ID is not echoed; only the error message has it (R2.42).
    error_result(given, refusal)
}

fn error_result(given: &TopicRef, refusal: Refusal) -> DeleteTopicResult {
    let (name, topic) = match given {
        TopicRef::Name(name) => (Some(name.clone()), None),
        TopicRef::Id(id) => (None, Some(*id)),
    };
    DeleteTopicResult {
        name,
        topic,
        refusal: Some(refusal),
    }
}
