//! `millrace topic delete`.

use serde::Serialize;
use wire::ErrorCode;
use wire::messages::DeleteTopicsRequest;
use wire::messages::delete_topics::DeleteTopicState;

use crate::cluster::ask::CHANGE_TIMEOUT_MS;
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse_change;
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json};

/// What a topic that does not exist means to a deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing {
    /// It is gone, as it should be.
    IsFine,
    /// It was misspelt, perhaps.
    IsRefused,
}

#[derive(Debug, Serialize)]
struct Deleted {
    topic: String,
    deleted: bool,
}

/// Deletes these topics. Those that can be are deleted, also where others are refused.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn run(
    client: &mut Client,
    names: &[String],
    missing: Missing,
    style: Style,
) -> Result<(), Failure> {
    let state = |name: &String| DeleteTopicState {
        name: Some(name.clone()),
        ..Default::default()
    };
    let question = DeleteTopicsRequest {
        topics: names.iter().map(state).collect(),
        topic_names: names.to_vec(),
        timeout_ms: CHANGE_TIMEOUT_MS,
    };
    // Up to version 5 the names stand in one field, from 6 on in the other; what a version lacks is left out.
    let (_, answer) = client.ask(6, &question).await?;
    let mut deleted = Vec::new();
    let mut refused = Vec::new();
    for result in &answer.responses {
        let name = result.name.clone().unwrap_or_default();
        let absent = result.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION && missing == Missing::IsFine;
        match refuse_change(result.error_code, result.error_message.as_deref(), &name) {
            Err(failure) if !absent => refused.push(failure.to_string()),
            _ => deleted.push(Deleted {
                topic: name,
                deleted: !absent,
            }),
        }
    }
    deleted.sort_by(|one, other| one.topic.cmp(&other.topic));
    match style {
        Style::Json => say_json(&deleted),
        Style::Text => deleted.iter().for_each(|one| {
            say(&format!(
                "{} {}",
                if one.deleted { "deleted" } else { "there is no" },
                one.topic
            ));
        }),
    }
    if refused.is_empty() {
        Ok(())
    } else {
        Err(Failure::Refused(refused.join("\n")))
    }
}
