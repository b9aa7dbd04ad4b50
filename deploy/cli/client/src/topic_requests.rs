//! Builds the requests that create, extend and delete topics.

use wire::messages::create_partitions::CreatePartitionsTopic;
use wire::messages::create_topics::CreatableTopic;
use wire::messages::delete_topics::DeleteTopicState;
use wire::messages::{CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest};

use super::describe::CHANGE_TIMEOUT_MS;

/// Builds a request that creates one topic.
pub fn create(topic: CreatableTopic, validate_only: bool) -> CreateTopicsRequest {
    CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: CHANGE_TIMEOUT_MS,
        validate_only,
    }
}

/// Builds a request that raises a topic's number of partitions to `count`.
pub fn add_partitions(name: &str, count: i32, validate_only: bool) -> CreatePartitionsRequest {
    let topic = CreatePartitionsTopic {
        name: name.to_owned(),
        count,
        assignments: None,
    };
    CreatePartitionsRequest {
        topics: vec![topic],
        timeout_ms: CHANGE_TIMEOUT_MS,
        validate_only,
    }
}

/// Builds a request that deletes topics.
pub fn delete(names: Vec<String>) -> DeleteTopicsRequest {
    let state = |name: &String| DeleteTopicState {
        name: Some(name.clone()),
        ..Default::default()
    };
    // Versions up to 5 use `topic_names` and later ones use `topics`. The encoder omits the unused field.
    DeleteTopicsRequest {
        topics: names.iter().map(state).collect(),
        topic_names: names,
        timeout_ms: CHANGE_TIMEOUT_MS,
    }
}
