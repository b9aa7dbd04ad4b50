//! `millrace topic delete`.

use serde::Serialize;
use wire::ErrorCode;
use wire::messages::DeleteTopicsRequest;
use wire::messages::delete_topics::DeleteTopicState;

use crate::cluster::ask::{self, CHANGE_TIMEOUT_MS};
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse_change;
use crate::cluster::{Cluster, sizes};
use crate::outcome::Failure;
use crate::terminal::table::{counted, numbers, sized};
use crate::terminal::{Style, say, say_json, tell};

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

/// Shows what would go.
///
/// # Errors
/// When the cluster cannot be asked, or a topic that must exist does not.
pub async fn dry_run(
    cluster: &mut Cluster,
    names: &[String],
    if_exists: bool,
    style: Style,
) -> Result<(), Failure> {
    cluster.metadata(&[]).await?;
    let all = match if_exists {
        true => ask::all_topics(cluster.any()).await?,
        false => ask::topics(cluster.any(), names).await?,
    };
    let topics: Vec<_> = all.iter().filter(|topic| names.contains(&topic.name)).collect();
    let sizes = sizes::of(cluster, &topics, None, None).await;
    if !sizes.untold.is_empty() {
        tell(&format!(
            "what brokers {} hold is not counted: they do not say it",
            numbers(&sizes.untold)
        ));
    }
    let each = topics.iter().map(|it| {
        (
            &it.name,
            it.partitions.len(),
            sizes.by_topic.get(&it.name).copied().unwrap_or(0),
        )
    });
    match style {
        Style::Json => say_json(&each.map(|(topic, partitions, bytes)| serde_json::json!({ "topic": topic, "deleted": false, "partitions": partitions, "bytes": bytes })).collect::<Vec<_>>()),
        Style::Text => each.for_each(|(topic, partitions, bytes)| {
            say(&format!("would delete {topic}: {}, {} on all replicas together", counted(partitions, "partition"), sized(bytes)));
        }),
    }
    Ok(())
}
