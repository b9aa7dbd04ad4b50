//! `millrace group delete` and `delete-offsets`. A rejected item does not prevent the others from being deleted.

use clap::Args;
use cli_client::connection_config::ConnectionConfig;
use cli_client::coordinator::CoordinatorKey;
use cli_client::end_offsets::TopicPartition;
use cli_client::errors::{check_error, check_write_error, collect_errors};
use cli_client::group_offsets::CommittedOffset;
use cli_client::groups::GroupDescription;
use cli_client::options::BootstrapArgs;
use cli_client::{Cluster, coordinator, group_offsets, groups, permissions, share_groups};
use cli_io::error::CliError;
use cli_io::terminal::list::join_first;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print, print_dry_run, print_json};
use metadata::security::Operation;
use serde_json::{Value, json};
use wire::ErrorCode;
use wire::messages::offset_delete::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest};

use super::scope::{self, TopicSelector};
use super::{members, reset};
use crate::report::{ChangeReport, Losses};

/// Options of `group delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The groups to delete.
    #[arg(required = true)]
    pub groups: Vec<String>,
    /// Succeed even if a group does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Show the offsets that would be lost, without deleting anything.
    #[arg(long)]
    pub dry_run: bool,
}

/// Options of `group delete-offsets`.
#[derive(Debug, Args)]
pub struct DeleteOffsetsArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The group name.
    group: String,
    /// A topic, or specific partitions as in orders:0,1; may be repeated.
    #[arg(short = 't', long = "topic", value_name = "TOPIC[:N,…]", required = true)]
    scopes: Vec<TopicSelector>,
    /// Show the offsets without deleting them.
    #[arg(long)]
    dry_run: bool,
}

/// Deletes groups.
///
/// # Errors
/// Fails if the change cannot be attempted. The errors of single items are in the report.
pub async fn delete(conn_config: &ConnectionConfig, args: &DeleteArgs) -> Result<ChangeReport, CliError> {
    let mut cluster = Cluster::connect(conn_config).await?;
    let mut items = Vec::new();
    let mut losses = Losses::new();
    for group in &args.groups {
        let found = if args.dry_run {
            preview_group(&mut cluster, group, &mut losses).await
        } else {
            delete_group(&mut cluster, group).await
        };
        items.push(found.and_then(|found| {
            if found.is_none() && !args.if_exists {
                check_error(ErrorCode::GROUP_ID_NOT_FOUND, None, group)?;
            }
            Ok(found.unwrap_or_else(|| {
                (
                    format!("no such group: {group}"),
                    json!({ "group": group, "deleted": false }),
                )
            }))
        }));
    }
    let mut report = ChangeReport::from_items(items);
    report.losses = losses;
    Ok(report)
}

/// Returns `None` if the group does not exist.
async fn preview_group(
    cluster: &mut Cluster,
    group: &str,
    losses: &mut Losses,
) -> Result<Option<(String, Value)>, CliError> {
    permissions::check_group(cluster, group, Operation::Delete).await?;
    let (description, _) = groups::describe(cluster, group).await?;
    if description.state() == groups::DEAD {
        return Ok(None);
    }
    if description.member_count() > 0 {
        check_error(ErrorCode::NON_EMPTY_GROUP, None, group)?;
    }
    let offsets = stored_offsets(cluster, &description).await?;
    for stored in &offsets {
        losses.insert(
            format!("the offset of {group} in {}-{}", stored.topic, stored.partition),
            stored.offset.unsigned_abs(),
        );
    }
    let entry = |stored: &CommittedOffset| json!({ "topic": stored.topic, "partition": stored.partition, "offset": stored.offset });
    let entries: Value = offsets.iter().map(entry).collect();
    let line = format!("would delete {group} with {}", describe_offsets(&offsets));
    Ok(Some((
        line,
        json!({ "group": group, "deleted": false, "offsets": entries }),
    )))
}

async fn stored_offsets(
    cluster: &mut Cluster,
    group: &GroupDescription,
) -> Result<Vec<CommittedOffset>, CliError> {
    group.check(group.name())?;
    if group.kind() == groups::SHARE {
        reset::start_offsets(cluster, group.name()).await
    } else {
        group_offsets::fetch_offsets(cluster, group.name()).await
    }
}

fn describe_offsets(offsets: &[CommittedOffset]) -> String {
    const LISTED_MAX: usize = 20;
    let count = pluralize(offsets.len(), "committed offset");
    if offsets.is_empty() {
        return count;
    }
    let describe =
        |stored: &CommittedOffset| format!("{}-{} at {}", stored.topic, stored.partition, stored.offset);
    format!(
        "{count}: {}",
        join_first(offsets.iter().map(describe), LISTED_MAX)
    )
}

/// Asks the coordinator to delete a group, and returns its error code.
///
/// # Errors
/// No coordinator responds.
pub async fn request_deletion(cluster: &mut Cluster, group: &str) -> Result<ErrorCode, CliError> {
    let request = DeleteGroupsRequest {
        groups_names: vec![group.to_owned()],
    };
    let code = |_, response: &DeleteGroupsResponse| {
        response
            .results
            .first()
            .map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |item| item.error_code)
    };
    let reply = coordinator::call(cluster, CoordinatorKey::Group(group), 2, &request, code).await?;
    Ok(code(reply.version, &reply.response))
}

/// Returns `None` if the group does not exist.
async fn delete_group(cluster: &mut Cluster, group: &str) -> Result<Option<(String, Value)>, CliError> {
    match request_deletion(cluster, group).await? {
        ErrorCode::GROUP_ID_NOT_FOUND => return Ok(None),
        code => check_write_error(code, None, group)?,
    }
    Ok(Some((
        format!("deleted {group}"),
        json!({ "group": group, "deleted": true }),
    )))
}

/// Deletes committed offsets.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn delete_offsets(args: &DeleteOffsetsArgs, style: Style) -> Result<(), CliError> {
    let group = &args.group;
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    let (description, _) = groups::describe(&mut cluster, group).await?;
    let is_share = description.kind() == groups::SHARE;
    if is_share && args.scopes.iter().any(|scope| scope.partitions.is_some()) {
        let message =
            format!("{group} is a share group, whose offsets are deleted by topic; leave out the partitions");
        return Err(CliError::usage(message));
    }
    if args.dry_run {
        return preview_offsets(&mut cluster, args, &description, style).await;
    }
    if is_share {
        return delete_share_offsets(&mut cluster, args, style).await;
    }
    let mut deleted = Vec::new();
    let mut results = Vec::new();
    for (name, code) in request_offset_deletion(&mut cluster, group, &args.scopes).await? {
        let result = check_write_error(
            code,
            None,
            &format!("{group} in {}-{}", name.topic, name.partition),
        );
        results
            .push(result.map(|()| deleted.push(json!({ "topic": name.topic, "partition": name.partition }))));
    }
    print_deleted(group, &deleted, style);
    collect_errors(results)
}

/// Asks the coordinator to delete committed offsets, and returns the error code of each partition.
///
/// # Errors
/// A partition does not exist, or the whole request fails.
pub async fn request_offset_deletion(
    cluster: &mut Cluster,
    group: &str,
    scopes: &[TopicSelector],
) -> Result<Vec<(TopicPartition, ErrorCode)>, CliError> {
    let partition = |partition_index| OffsetDeleteRequestPartition { partition_index };
    let selected = scope::resolve(cluster, scopes).await?.into_iter();
    let topics = selected.map(|(topic, selected)| OffsetDeleteRequestTopic {
        name: topic.name,
        partitions: selected.into_iter().map(partition).collect(),
    });
    let request = OffsetDeleteRequest {
        group_id: group.to_owned(),
        topics: topics.collect(),
    };
    let key = CoordinatorKey::Group(group);
    let reply = coordinator::call(cluster, key, 0, &request, |_, response| response.error_code).await?;
    check_write_error(reply.response.error_code, None, group)?;
    let mut codes = Vec::new();
    for topic in &reply.response.topics {
        for result in &topic.partitions {
            codes.push((
                TopicPartition::new(&topic.name, result.partition_index),
                result.error_code,
            ));
        }
    }
    Ok(codes)
}

async fn preview_offsets(
    cluster: &mut Cluster,
    args: &DeleteOffsetsArgs,
    description: &GroupDescription,
    style: Style,
) -> Result<(), CliError> {
    let group = &args.group;
    permissions::check_group(cluster, group, Operation::Delete).await?;
    let mut offsets = stored_offsets(cluster, description).await?;
    let selected = scope::resolve(cluster, &args.scopes).await?;
    let members = members::views(description);
    if description.kind() == groups::SHARE && !members.is_empty() {
        check_error(ErrorCode::NON_EMPTY_GROUP, None, group)?;
    }
    for (topic, _) in &selected {
        permissions::check_topic(cluster.any(), &topic.name, Operation::Read).await?;
        if members
            .iter()
            .any(|member| member.partitions.contains_key(&topic.name))
        {
            check_error(ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC, None, group)?;
        }
    }
    offsets.retain(|stored| {
        selected
            .iter()
            .any(|(topic, partitions)| topic.name == stored.topic && partitions.contains(&stored.partition))
    });
    print_dry_run(
        &format!("delete from {group} {}", describe_offsets(&offsets)),
        style,
    );
    Ok(())
}

async fn delete_share_offsets(
    cluster: &mut Cluster,
    args: &DeleteOffsetsArgs,
    style: Style,
) -> Result<(), CliError> {
    let group = &args.group;
    let selected = scope::resolve(cluster, &args.scopes).await?;
    let results = share_groups::delete_offsets(
        cluster,
        group,
        selected.iter().map(|(topic, _)| topic.name.clone()),
    )
    .await?;
    let is_deleted = |name: &String| results.iter().flatten().any(|deleted| deleted == name);
    let topics = selected.iter().filter(|(topic, _)| is_deleted(&topic.name));
    let deleted = topics.flat_map(|(topic, all)| {
        all.iter()
            .map(|partition| json!({ "topic": topic.name, "partition": partition }))
    });
    print_deleted(group, &deleted.collect::<Vec<_>>(), style);
    collect_errors(results.into_iter().map(|result| result.map(drop)))
}

fn print_deleted(group: &str, deleted: &[Value], style: Style) {
    match style {
        Style::Json => print_json(&json!({ "group": group, "deleted": deleted })),
        Style::Text => print(&format!(
            "{group}: offsets deleted in {}",
            pluralize(deleted.len(), "partition")
        )),
    }
}
