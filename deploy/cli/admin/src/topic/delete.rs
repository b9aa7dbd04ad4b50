//! `millrace topic delete`.

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, CHANGE_TIMEOUT_MS};
use cli_client::errors::check_write_error;
use cli_client::{Cluster, sizes};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, pluralize};
use cli_io::terminal::{Style, eprint, print, print_json};
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::DeleteTopicsRequest;
use wire::messages::delete_topics::DeleteTopicState;

/// The handling of a topic that does not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfMissing {
    /// Treat it as already deleted.
    Ignore,
    /// Report an error, because the name may be misspelled.
    Fail,
}

#[derive(Debug, Serialize)]
struct DeletedTopic {
    topic: String,
    deleted: bool,
}

/// Deletes the topics. A rejected topic does not prevent the others from being deleted.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects a deletion.
pub async fn run(
    client: &mut Client,
    names: &[String],
    missing: IfMissing,
    style: Style,
) -> Result<(), CliError> {
    for line in deletion_notice(client.conn_config(), names).await {
        eprint(&format!("warning: {line}"));
    }
    let state = |name: &String| DeleteTopicState {
        name: Some(name.clone()),
        ..Default::default()
    };
    let request = DeleteTopicsRequest {
        topics: names.iter().map(state).collect(),
        topic_names: names.to_vec(),
        timeout_ms: CHANGE_TIMEOUT_MS,
    };
    // Versions up to 5 use `topic_names` and later ones use `topics`. The encoder omits the unused field.
    let (_, response) = client.call(6, &request).await?;
    let mut deleted = Vec::new();
    let mut rejected = Vec::new();
    for result in &response.responses {
        let name = result.name.clone().unwrap_or_default();
        let absent =
            result.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION && missing == IfMissing::Ignore;
        match check_write_error(result.error_code, result.error_message.as_deref(), &name) {
            Err(error) if !absent => rejected.push(error.to_string()),
            _ => deleted.push(DeletedTopic {
                topic: name,
                deleted: !absent,
            }),
        }
    }
    deleted.sort_by(|item, other| item.topic.cmp(&other.topic));
    match style {
        Style::Json => print_json(&deleted),
        Style::Text => deleted.iter().for_each(|item| {
            print(&format!(
                "{} {}",
                if item.deleted { "deleted" } else { "no such topic:" },
                item.topic
            ));
        }),
    }
    if rejected.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(rejected.join("\n")))
    }
}

/// Returns one line for each of these topics that has records, or that the amount is unknown.
pub async fn deletion_notice(conn_config: &ConnectionConfig, names: &[String]) -> Vec<String> {
    let measure = async {
        let mut cluster = Cluster::connect(conn_config).await?;
        cluster.metadata(&[]).await?;
        let all = describe::describe_all_topics(cluster.any()).await?;
        let topics: Vec<_> = all.iter().filter(|topic| names.contains(&topic.name)).collect();
        Ok(sizes::query(&mut cluster, &topics, None, None).await)
    };
    let sizes = match sizes::within_timeout(measure).await {
        Ok(sizes) => sizes,
        Err(error) => return vec![format!("the amount of records to delete is unknown: {error}")],
    };
    let has_records = |name: &&String| 0 < sizes.remote_bytes(name) || Some(&0) < sizes.by_topic.get(*name);
    let mut lines: Vec<String> = names
        .iter()
        .filter(has_records)
        .map(|name| {
            format!(
                "deleting topic {name} deletes its records: {}",
                sizes.describe(name)
            )
        })
        .collect();
    if !sizes.unreported_brokers.is_empty() {
        let brokers = format_ids(&sizes.unreported_brokers);
        lines.push(format!(
            "brokers {brokers} did not report how many records they delete"
        ));
    }
    lines
}

/// Prints what would be deleted.
///
/// # Errors
/// Fails if the cluster is unreachable or a required topic does not exist.
pub async fn dry_run(
    cluster: &mut Cluster,
    names: &[String],
    if_exists: bool,
    style: Style,
) -> Result<(), CliError> {
    cluster.metadata(&[]).await?;
    let all = if if_exists {
        describe::describe_all_topics(cluster.any()).await?
    } else {
        describe::describe_topics(cluster.any(), names).await?
    };
    let topics: Vec<_> = all.iter().filter(|topic| names.contains(&topic.name)).collect();
    let sizes = sizes::query(cluster, &topics, None, None).await;
    if !sizes.unreported_brokers.is_empty() {
        eprint(&format!(
            "replicas on brokers {} are not counted: these brokers did not report their sizes",
            format_ids(&sizes.unreported_brokers)
        ));
    }
    let mut json = Vec::new();
    for topic in topics {
        let name = &topic.name;
        let partitions = topic.partitions.len();
        let bytes = sizes.by_topic.get(name).copied().unwrap_or(0);
        let mut entry =
            serde_json::json!({ "topic": name, "deleted": false, "partitions": partitions, "bytes": bytes });
        let line = format!(
            "would delete {name}: {}, {}",
            pluralize(partitions, "partition"),
            sizes.describe(name)
        );
        if let remote_bytes @ 1.. = sizes.remote_bytes(name) {
            entry["remote_bytes"] = remote_bytes.into();
        }
        match style {
            Style::Json => json.push(entry),
            Style::Text => print(&line),
        }
    }
    if style == Style::Json {
        print_json(&json);
    }
    Ok(())
}
