//! `millrace topic delete`.

use clap::Args;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, TopicView};
use cli_client::errors::{check_write_error, only_entry};
use cli_client::options::BootstrapArgs;
use cli_client::{Cluster, permissions, sizes, topic_requests};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, pluralize};
use metadata::internal_topics::INTERNAL_TOPICS;
use metadata::schema_registry::{PROTECTED, SCHEMAS_TOPIC, protection_message};
use serde_json::{Value, json};
use wire::ErrorCode;
use wire::messages::DeleteTopicsRequest;

use super::extents::Extents;
use super::unread;
use crate::report::ChangeReport;

/// Options of `topic delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topics to delete.
    #[arg(required = true)]
    pub names: Vec<String>,
    /// Succeed even if a topic does not exist.
    #[arg(long)]
    pub if_exists: bool,
    /// Show what would be deleted, without deleting it.
    #[arg(long)]
    pub dry_run: bool,
}

/// Deletes topics. A rejected topic does not prevent the others from being deleted. Passes each warning to `warn`.
///
/// # Errors
/// Fails if the change cannot be attempted. The errors of single items are in the report.
pub async fn delete(
    conn_config: &ConnectionConfig,
    args: &DeleteArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<ChangeReport, CliError> {
    let mut names = args.names.clone();
    names.sort();
    names.dedup();
    let client = &mut Client::connect(conn_config).await?;
    if args.dry_run {
        return dry_run(client, &names, args, warn).await;
    }
    for line in deletion_notice(conn_config, &names).await {
        warn(&format!("warning: {line}"));
    }
    let request = delete_request(client, names, warn).await?;
    let (_, mut response) = client.call(6, &request).await?;
    response
        .responses
        .sort_by(|result, other| result.name.cmp(&other.name));
    Ok(ChangeReport::from_items(response.responses.into_iter().map(
        |result| {
            let name = result.name.unwrap_or_default();
            if result.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION && args.if_exists {
                return Ok((
                    format!("no such topic: {name}"),
                    json!({ "topic": name, "deleted": false }),
                ));
            }
            check_write_error(result.error_code, result.error_message.as_deref(), &name)?;
            Ok((
                format!("deleted {name}"),
                json!({ "topic": name, "deleted": true }),
            ))
        },
    )))
}

/// Refers to the coordinators' topics by ID, because the controller does not delete them by name.
async fn delete_request(
    client: &mut Client,
    names: Vec<String>,
    warn: &mut dyn FnMut(&str),
) -> Result<DeleteTopicsRequest, CliError> {
    let mut request = topic_requests::delete(names);
    for (name, entry) in request.topic_names.iter().zip(&mut request.topics) {
        if !INTERNAL_TOPICS.contains(&name.as_str()) {
            continue;
        }
        let (_, response) = client.call(12, &describe::metadata_request(&[name])).await?;
        let id = only_entry(&response.topics, name)?.topic_id;
        if !id.is_zero() {
            warn(&internal_warning(name));
            entry.name = None;
            entry.topic_id = id;
        }
    }
    Ok(request)
}

fn internal_warning(name: &str) -> String {
    format!(
        "warning: {name} is internal; without it, all groups or transactions lose the state that it stores"
    )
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
    let has_records = |name: &&String| sizes.remote_bytes(name) > 0 || Some(&0) < sizes.by_topic.get(*name);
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

async fn dry_run(
    client: &mut Client,
    names: &[String],
    args: &DeleteArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<ChangeReport, CliError> {
    let mut cluster = Cluster::connect(client.conn_config()).await?;
    let requested: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut topics = Vec::new();
    let mut failures = Vec::new();
    for topic in cluster.metadata(&requested).await?.topics {
        let name = topic.name.unwrap_or_default();
        if topic.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION && args.if_exists {
            warn(&format!("no such topic: {name}"));
            continue;
        }
        match check_deletable(client, name).await {
            Ok(described) => topics.extend(described),
            Err(error) => failures.push(error.to_string()),
        }
    }
    let extents = Extents::query(client.conn_config(), &topics, warn).await;
    for topic in topics.iter().filter(|topic| topic.internal) {
        warn(&internal_warning(&topic.name));
    }
    let items = topics.iter().map(|topic| Ok(describe_loss(topic, &extents)));
    let mut report = ChangeReport::from_items(items).with_failures(failures);
    report.losses = unread::warn_of_groups(client.conn_config(), &extents.ranges(), warn).await;
    for topic in &topics {
        for partition in &topic.partitions {
            // An unknown end is shown as such, so any end is within it.
            let end = extents
                .get(&topic.name, partition.partition)
                .log_end
                .map_or(u64::MAX, i64::unsigned_abs);
            report.losses.insert(
                format!("the records of {}-{}", topic.name, partition.partition),
                end,
            );
        }
    }
    Ok(report)
}

async fn check_deletable(client: &mut Client, name: String) -> Result<Vec<TopicView>, CliError> {
    let names = std::slice::from_ref(&name);
    let described = describe::describe_topics(client, names).await?;
    permissions::check_topic_deletion(client, &name).await?;
    if name == SCHEMAS_TOPIC
        && let Ok(configs) = describe::topic_configs(client, names, Some(&[PROTECTED])).await
        && configs
            .values()
            .flat_map(|keys| keys.values())
            .any(|config| config.value.as_deref() == Some("true"))
    {
        return Err(CliError::Failed(protection_message()));
    }
    Ok(described)
}

fn describe_loss(topic: &TopicView, extents: &Extents) -> (String, Value) {
    let name = &topic.name;
    let partitions = topic.partitions.len();
    let records: Option<i64> = topic
        .partitions
        .iter()
        .map(|partition| extents.get(name, partition.partition).records())
        .sum();
    let bytes = extents.sizes.by_topic.get(name);
    let mut entry = json!({ "topic": name, "deleted": false, "partitions": partitions, "records": records, "bytes": bytes });
    if let remote_bytes @ 1.. = extents.sizes.remote_bytes(name) {
        entry["remote_bytes"] = remote_bytes.into();
    }
    let records = records.map_or_else(
        || "an unknown number of records".to_owned(),
        |count| pluralize(count, "record"),
    );
    let size = if bytes.is_some() {
        extents.sizes.describe(name)
    } else {
        "size unknown".to_owned()
    };
    (
        format!(
            "would delete {name}: {}, {records}, {size}",
            pluralize(partitions, "partition")
        ),
        entry,
    )
}
