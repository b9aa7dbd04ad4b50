//! Makes a mirror's topics, their configs and its ACLs follow the source.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_node::controller_client::forwarding;
use broker_node::node::Node;
use grpc::v1;
use metadata::image::Image;
use metadata::mirror::{MirrorAction, MirrorCommand};
use mirror::changes::{self, DescribedTopic, SourceAcls};

use super::queries;
use super::source::{SourceMetadata, check, topic_id};
use super::state::RunningMirror;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// Compares the source with the image, and sends the differences to the controller. Returns the problems of single topics.
pub(super) async fn follow(node: &Node, mirror: &RunningMirror) -> Result<Vec<String>, String> {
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
    let topics = describe(mirror, &metadata, &names, &mut problems)
        .await
        .map_err(unreadable)?;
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
    Ok(problems)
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
        let count = |length: usize| i32::try_from(length).unwrap_or(i32::MAX);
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
