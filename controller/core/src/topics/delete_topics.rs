//! Deleting topics (R2.40–R2.43), by name or by id.

use metadata::access::Operation;
use metadata::image::Topic;
use metadata::record::Record;

use super::request::named_once;
use crate::command::{DeleteTopics, Reply, TopicDeletion, TopicRef};
use crate::decision::{Decision, View};
use crate::refusal::Refusal;
use crate::time::in_time;

/// Deletes topics.
///
/// # Errors
/// When deletion is disabled (R2.40), or the time was over before it began (R0.4). Refusals of single topics are in
/// the reply.
pub fn delete(view: &View<'_>, command: &DeleteTopics) -> Result<Decision, Refusal> {
    if !view.settings.topics.delete_enabled {
        return Err(Refusal::TopicDeletionDisabled);
    }
    in_time(command.timeout_ms)?;
    let (once, repeated) = named_once(&command.topics, |topic| topic);
    let mut results: Vec<TopicDeletion> = repeated.into_iter().map(given_twice).collect();
    let deletes_all = view.expect_on_cluster(Operation::Delete).is_ok();
    let found: Vec<(&TopicRef, Result<&Topic, Box<TopicDeletion>>)> = once
        .into_iter()
        .map(|given| (given, find(view, deletes_all, given)))
        .collect();
    let mut budget = view.allowance.begin(command.strict_quota);
    let mut records = Vec::new();
    for (given, topic) in &found {
        let topic = match topic {
            Ok(topic) => topic,
            Err(refused) => {
                results.push(TopicDeletion::clone(refused));
                continue;
            }
        };
        // By name and by id: the same topic again, so neither is carried out (R2.41).
        let hits = found.iter().filter_map(|(_, other)| other.as_ref().ok());
        let hits = hits.filter(|other| other.id == topic.id);
        let is_repeated = hits.count() > 1;
        if is_repeated && matches!(given, TopicRef::Id(_)) {
            continue;
        }
        let deleted = match is_repeated {
            true => Err(Refusal::InvalidRequest(format!(
                "topic {} is given twice",
                topic.name
            ))),
            false => budget.take(topic.partitions.len()),
        };
        if deleted.is_ok() {
            records.push(Record::TopicDeleted { topic: topic.id });
        }
        results.push(TopicDeletion {
            name: Some(topic.name.clone()),
            topic: Some(topic.id),
            refused: deleted.err(),
        });
    }
    let decision = Decision {
        records,
        ..Decision::of(Reply::TopicsDeleted(results))
    };
    Ok(decision.paid_by(&budget))
}

/// The topic, if whoever asks may delete it. Whether there is one he only learns where he may know about it (R2.42).
fn find<'a>(view: &View<'a>, deletes_all: bool, given: &TopicRef) -> Result<&'a Topic, Box<TopicDeletion>> {
    let expect = |operation, name: &str| match deletes_all {
        true => Ok(()),
        false => view.expect_on_topic(operation, name),
    };
    let refused = |refusal| Box::new(deletion_of(given, refusal));
    match given {
        TopicRef::Name(name) => {
            expect(Operation::Describe, name).map_err(refused)?;
            let topic = view
                .image
                .topic_by_name(name)
                .ok_or_else(|| Box::new(unknown(given)))?;
            expect(Operation::Delete, name).map_err(refused)?;
            Ok(topic)
        }
        TopicRef::Id(id) => {
            let topic = view
                .image
                .topics
                .get(id)
                .ok_or_else(|| Box::new(unknown(given)))?;
            let Err(refusal) = expect(Operation::Delete, &topic.name) else {
                return Ok(topic);
            };
            if expect(Operation::Describe, &topic.name).is_ok() {
                return Err(Box::new(TopicDeletion {
                    name: Some(topic.name.clone()),
                    ..deletion_of(given, refusal)
                }));
            }
            // He knows the id and nothing else: the name stays out of the words as well.
            let refusal = Refusal::TopicAuthorizationFailed {
                operation: Operation::Delete,
                name: id.to_string(),
            };
            Err(refused(refusal))
        }
    }
}

fn given_twice(given: &TopicRef) -> TopicDeletion {
    deletion_of(
        given,
        Refusal::InvalidRequest("the topic is given twice".to_owned()),
    )
}

fn unknown(given: &TopicRef) -> TopicDeletion {
    let refusal = match given {
        TopicRef::Name(name) => Refusal::UnknownTopic { name: name.clone() },
        TopicRef::Id(id) => Refusal::UnknownTopicId(*id),
    };
    // An id that names nothing is not echoed: only the refusal says it (R2.42).
    deletion_of(given, refusal)
}

fn deletion_of(given: &TopicRef, refusal: Refusal) -> TopicDeletion {
    let (name, topic) = match given {
        TopicRef::Name(name) => (Some(name.clone()), None),
        TopicRef::Id(id) => (None, Some(*id)),
    };
    TopicDeletion {
        name,
        topic,
        refused: Some(refusal),
    }
}
