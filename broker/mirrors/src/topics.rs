//! Makes a mirror's topics, their configs and its ACLs follow the source.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::forwarding;
use broker_state::Node;
use grpc::v1;
use metadata::image::Image;
use metadata::mirror::{MirrorAction, MirrorCommand};
use metadata::security::Acl;
use mirror::changes::{self, DescribedTopic, SourceAcls};

use super::queries;
use super::source::{SourceMetadata, check, topic_id};
use super::state::RunningMirror;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// Keeps the broker's report small.
const LOCAL_ACLS_MAX: usize = 100;

/// What did not follow in one round.
#[derive(Default)]
pub(super) struct Followed {
    /// The problems of single topics.
    pub problems: Vec<String>,
    pub local_acls: Vec<String>,
}

/// Compares the source with the image, and sends the differences to the controller.
pub(super) async fn follow(node: &Node, mirror: &RunningMirror) -> Result<Followed, String> {
    let settings = &mirror.mirror.settings;
    let mut problems = Vec::new();
    let unreadable = |reason| format!("cannot describe the source: {reason}");
    let metadata = mirror.source.metadata(None).await.map_err(unreadable)?;
    let missing = settings
        .topics
        .iter()
        .filter(|name| !metadata.topics.contains_key(*name));
    problems.extend(
        missing.map(|name| format!("the source has no topic {name}, or does not let the mirror describe it")),
    );
    let names = selected_topics(&Arc::clone(&node.published.load().image), mirror, &metadata)?;
    let mut topics = describe(mirror, &metadata, &names, &mut problems)
        .await
        .map_err(unreadable)?;
    discount_reassignments(node, mirror, &mut topics).await;
    let mut acls = None;
    if settings.copies_acls {
        acls = Some(SourceAcls {
            acls: queries::acls(&mirror.source).await.map_err(unreadable)?,
            topics: metadata.topics.keys().cloned().collect(),
        });
    }
    let differences = changes::compare(&node.published.load().image, &mirror.name, &topics, acls.as_ref());
    problems.extend(differences.conflicts.iter().map(|name| {
        format!(
            "this cluster has another topic {name}; delete it, or leave it out with `millrace mirror update`"
        )
    }));
    for command in differences.commands {
        problems.extend(send(node, mirror, MirrorAction::Follow(command)).await?);
    }
    let local_acls = differences.local_acls.iter().take(LOCAL_ACLS_MAX);
    Ok(Followed {
        problems,
        local_acls: local_acls.map(describe_acl).collect(),
    })
}

fn describe_acl(acl: &Acl) -> String {
    format!(
        "{} {} from {} to {} {} {} {:?}",
        acl.permission.name(),
        acl.principal,
        acl.host,
        acl.operation.name(),
        acl.pattern_type.name(),
        acl.resource_type.name(),
        acl.name
    )
}

/// Gives each new topic the replication factor that it has at the source after its reassignments. That needs Describe on
/// the source cluster; without it, the partition with the fewest replicas decides.
async fn discount_reassignments(node: &Node, mirror: &RunningMirror, topics: &mut [DescribedTopic]) {
    let image = Arc::clone(&node.published.load().image);
    let is_new = |topic: &&mut DescribedTopic| {
        topic.replication_factor > 1 && !image.topic_names.contains_key(&topic.name)
    };
    let new: Vec<&mut DescribedTopic> = topics.iter_mut().filter(is_new).collect();
    if new.is_empty() || mirror.mirror.settings.replication_factor.is_some() {
        return;
    }
    let Ok(targets) = queries::reassignment_sizes(&mirror.source).await else {
        return;
    };
    // A reassignment may have completed since the topics were described.
    let names = new.iter().map(|topic| topic.name.clone()).collect();
    let latest = mirror.source.metadata(Some(names)).await.ok();
    for topic in new {
        let described = latest.as_ref().and_then(|latest| latest.topics.get(&topic.name));
        let partitions = described.into_iter().flat_map(|found| &found.partitions);
        let sizes = partitions.map(|partition| partition.replica_nodes.len());
        let sizes = sizes.chain(targets.get(&topic.name).copied());
        topic.replication_factor = sizes.map(count).fold(topic.replication_factor, i32::min);
    }
}

fn count(length: usize) -> i32 {
    i32::try_from(length).unwrap_or(i32::MAX)
}

/// Sends a command as this broker, and waits until it has applied the result. Returns the failures of single topics.
pub(super) async fn send(
    node: &Node,
    mirror: &RunningMirror,
    action: MirrorAction,
) -> Result<Vec<String>, String> {
    let command = MirrorCommand {
        mirror: mirror.name.clone(),
        source_cluster_id: mirror.mirror.source_cluster_id.clone(),
        action,
    };
    let request = v1::AlterMirrorRequest {
        caller: None,
        command: command.encode(),
    };
    let reply = forwarding::forward(&node.controllers, request, COMMAND_TIMEOUT).await;
    let reply = reply.map_err(|error| error.to_string())?;
    if let Some(refusal) = reply.refusal {
        return Err(refusal.message);
    }
    server::wait_until_applied(node.applied_offset(), reply.visible_at, COMMAND_TIMEOUT).await;
    Ok(reply.failures)
}

/// A topic that the mirror has created follows until it is deleted, even if the settings no longer select it.
fn selected_topics<'a>(
    image: &Image,
    mirror: &RunningMirror,
    metadata: &'a SourceMetadata,
) -> Result<Vec<&'a String>, String> {
    let selection = mirror.mirror.settings.selection()?;
    let owned: BTreeSet<&String> = image
        .mirrors
        .topics_of(&mirror.name)
        .map(|id| &image.topics[&id].name)
        .collect();
    Ok(metadata
        .topics
        .keys()
        .filter(|name| selection.has_topic(name) || owned.contains(name))
        .collect())
}

/// A topic whose configs are unknown is left out, because this cluster's retention could delete its records.
async fn describe(
    mirror: &RunningMirror,
    metadata: &SourceMetadata,
    names: &[&String],
    problems: &mut Vec<String>,
) -> Result<Vec<DescribedTopic>, String> {
    let mut configs = queries::topic_configs(&mirror.source, names).await?;
    let mut topics = Vec::new();
    for name in names {
        let topic = &metadata.topics[*name];
        // A reassignment adds replicas for a while.
        let replicas = topic
            .partitions
            .iter()
            .map(|partition| partition.replica_nodes.len())
            .min();
        let described = configs
            .remove(*name)
            .unwrap_or_else(|| Err("the response has no configs".to_owned()));
        match check(topic.error_code).and(described) {
            Ok(configs) => topics.push(DescribedTopic {
                name: (*name).clone(),
                id: topic_id(topic),
                partitions: count(topic.partitions.len()),
                replication_factor: count(replicas.unwrap_or(1)),
                configs,
            }),
            Err(reason) => problems.push(format!("cannot describe topic {name} at the source: {reason}")),
        }
    }
    Ok(topics)
}
