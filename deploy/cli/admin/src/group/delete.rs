//! `millrace group delete` and `delete-offsets`. A rejected item does not prevent the others from being deleted.

use clap::Args;
use cli_client::coordinator::CoordinatorKey;
use cli_client::errors::{check_write_error, collect_errors};
use cli_client::options::BootstrapArgs;
use cli_client::{Cluster, coordinator, groups, share_groups};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print, print_json};
use serde_json::json;
use wire::ErrorCode;
use wire::messages::offset_delete::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest};

use super::scope::{self, TopicSelector};

/// Options of `group delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The groups to delete.
    #[arg(required = true)]
    groups: Vec<String>,
    /// Succeed even if a group does not exist.
    #[arg(long)]
    if_exists: bool,
}

/// Options of `group delete-offsets`.
#[derive(Debug, Args)]
pub struct DeleteOffsetsArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The group name.
    group: String,
    /// A topic, or specific partitions as in orders:0,1; may be repeated.
    #[arg(long = "topic", value_name = "TOPIC[:N,…]", required = true)]
    scopes: Vec<TopicSelector>,
}

/// Deletes groups.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn delete_groups(args: &DeleteArgs, style: Style) -> Result<(), CliError> {
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    let mut gone = Vec::new();
    let mut results = Vec::new();
    for group in &args.groups {
        let result = delete_group(&mut cluster, group, args.if_exists).await;
        results.push(result.map(|deleted| match (style, deleted) {
            (Style::Json, _) => gone.push(json!({ "group": group, "deleted": deleted })),
            (Style::Text, true) => print(&format!("deleted {group}")),
            (Style::Text, false) => print(&format!("no such group: {group}")),
        }));
    }
    if style == Style::Json {
        print_json(&gone);
    }
    collect_errors(results)
}

/// Returns true if the group existed.
async fn delete_group(cluster: &mut Cluster, group: &str, if_exists: bool) -> Result<bool, CliError> {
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
    match code(reply.version, &reply.response) {
        ErrorCode::GROUP_ID_NOT_FOUND if if_exists => Ok(false),
        code => check_write_error(code, None, group).map(|()| true),
    }
}

/// Deletes committed offsets.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn delete_offsets(args: &DeleteOffsetsArgs, style: Style) -> Result<(), CliError> {
    let group = &args.group;
    let mut cluster = Cluster::connect(&args.at.conn_config()?).await?;
    if groups::describe(&mut cluster, group).await?.0.kind() == groups::SHARE {
        return delete_share_offsets(&mut cluster, args, style).await;
    }
    let partition = |partition_index| OffsetDeleteRequestPartition { partition_index };
    let selected = scope::resolve(&mut cluster, &args.scopes).await?.into_iter();
    let topics = selected.map(|(topic, selected)| OffsetDeleteRequestTopic {
        name: topic.name,
        partitions: selected.into_iter().map(partition).collect(),
    });
    let request = OffsetDeleteRequest {
        group_id: group.clone(),
        topics: topics.collect(),
    };
    let response = coordinator::call(
        &mut cluster,
        CoordinatorKey::Group(group),
        0,
        &request,
        |_, response| response.error_code,
    )
    .await?
    .response;
    check_write_error(response.error_code, None, group)?;
    let mut deleted = Vec::new();
    let mut results = Vec::new();
    for topic in &response.topics {
        for item in &topic.partitions {
            let name = &topic.name;
            let partition = item.partition_index;
            let result = check_write_error(item.error_code, None, &format!("{group} in {name}-{partition}"));
            results.push(result.map(|()| deleted.push(json!({ "topic": name, "partition": partition }))));
        }
    }
    print_deleted(group, &deleted, style);
    collect_errors(results)
}

async fn delete_share_offsets(
    cluster: &mut Cluster,
    args: &DeleteOffsetsArgs,
    style: Style,
) -> Result<(), CliError> {
    let group = &args.group;
    if args.scopes.iter().any(|scope| scope.partitions.is_some()) {
        let message =
            format!("{group} is a share group, whose offsets are deleted by topic; leave out the partitions");
        return Err(CliError::Usage(vec![message]));
    }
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

fn print_deleted(group: &str, deleted: &[serde_json::Value], style: Style) {
    match style {
        Style::Json => print_json(&json!({ "group": group, "deleted": deleted })),
        Style::Text => print(&format!(
            "{group}: offsets deleted in {}",
            pluralize(deleted.len(), "partition")
        )),
    }
}
