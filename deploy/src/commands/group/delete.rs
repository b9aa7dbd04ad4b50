//! `millrace group delete` and `delete-offsets`. What can be deleted is, also where something else is refused.

use clap::Args;
use serde_json::json;
use wire::ErrorCode;
use wire::messages::offset_delete::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest};

use super::scope::{self, Scope};
use crate::cluster::coordinator::Key;
use crate::cluster::refusal::{all_of, refuse_change};
use crate::cluster::{Cluster, coordinator};
use crate::commands::options::Bootstrap;
use crate::outcome::Failure;
use crate::terminal::table::counted;
use crate::terminal::{Style, say, say_json};

/// Options of `group delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    #[command(flatten)]
    at: Bootstrap,
    /// Their names.
    #[arg(required = true)]
    groups: Vec<String>,
    /// Succeed where a group does not exist.
    #[arg(long)]
    if_exists: bool,
}

/// Options of `group delete-offsets`.
#[derive(Debug, Args)]
pub struct DeleteOffsetsArgs {
    #[command(flatten)]
    at: Bootstrap,
    /// Its name.
    group: String,
    /// A topic, or some of its partitions as in orders:0,1; may be repeated.
    #[arg(long = "topic", value_name = "TOPIC[:N,…]", required = true)]
    scopes: Vec<Scope>,
}

/// Deletes groups.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn groups(args: &DeleteArgs, style: Style) -> Result<(), Failure> {
    let mut cluster = Cluster::connect(&args.at.access()?).await?;
    let (mut gone, mut results) = (Vec::new(), Vec::new());
    for group in &args.groups {
        let result = one(&mut cluster, group, args.if_exists).await;
        results.push(result.map(|deleted| match (style, deleted) {
            (Style::Json, _) => gone.push(json!({ "group": group, "deleted": deleted })),
            (Style::Text, true) => say(&format!("deleted {group}")),
            (Style::Text, false) => say(&format!("there is no {group}")),
        }));
    }
    if style == Style::Json {
        say_json(&gone);
    }
    all_of(results)
}

/// Whether it was there.
async fn one(cluster: &mut Cluster, group: &str, if_exists: bool) -> Result<bool, Failure> {
    let question = DeleteGroupsRequest {
        groups_names: vec![group.to_owned()],
    };
    let code = |_, answer: &DeleteGroupsResponse| {
        answer
            .results
            .first()
            .map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |one| one.error_code)
    };
    let asked = coordinator::ask(cluster, Key::Group(group), 2, &question, code).await?;
    match code(asked.version, &asked.answer) {
        ErrorCode::GROUP_ID_NOT_FOUND if if_exists => Ok(false),
        code => refuse_change(code, None, group).map(|()| true),
    }
}

/// Deletes offsets.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn offsets(args: &DeleteOffsetsArgs, style: Style) -> Result<(), Failure> {
    let (group, mut cluster) = (&args.group, Cluster::connect(&args.at.access()?).await?);
    let partition = |partition_index| OffsetDeleteRequestPartition { partition_index };
    let meant = scope::resolve(&mut cluster, &args.scopes).await?.into_iter();
    let topics = meant.map(|(topic, meant)| OffsetDeleteRequestTopic {
        name: topic.name,
        partitions: meant.into_iter().map(partition).collect(),
    });
    let question = OffsetDeleteRequest {
        group_id: group.clone(),
        topics: topics.collect(),
    };
    let answer = coordinator::ask(&mut cluster, Key::Group(group), 0, &question, |_, answer| {
        answer.error_code
    })
    .await?
    .answer;
    refuse_change(answer.error_code, None, group)?;
    let (mut gone, mut results) = (Vec::new(), Vec::new());
    for topic in &answer.topics {
        for one in &topic.partitions {
            let (name, partition) = (&topic.name, one.partition_index);
            let result = refuse_change(one.error_code, None, &format!("{group} in {name}-{partition}"));
            results.push(result.map(|()| gone.push(json!({ "topic": name, "partition": partition }))));
        }
    }
    match style {
        Style::Json => say_json(&json!({ "group": group, "deleted": gone })),
        Style::Text => say(&format!(
            "{group}: offsets deleted in {}",
            counted(gone.len(), "partition")
        )),
    }
    all_of(results)
}
