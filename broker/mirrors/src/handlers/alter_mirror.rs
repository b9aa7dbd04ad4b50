//! AlterMirror: creates, changes or deletes a mirror.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_state::Node;
use grpc::v1;
use metadata::mirror::{MirrorAction, MirrorCommand, MirrorSettings};
use metadata::security::Operation;
use server::errors::{code_for_forward_error, code_for_refusal};
use server::{AdminContext as _, Authorize as _};
use wire::ErrorCode;
use wire::messages::{AlterMirrorRequest, AlterMirrorResponse};

use crate::source::Source;
use crate::state::RunningMirrors;

const TIMEOUT_MS: i32 = 20_000;
/// More than a source can lose at once and still serve.
const KNOWN_BROKERS_MAX: usize = 8;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    mirrors: Arc<RunningMirrors>,
    request: AlterMirrorRequest,
) -> AlterMirrorResponse {
    let (error_code, error_message) = match alter(&ctx, &mirrors, &request.command).await {
        Ok(()) => (ErrorCode::NONE, None),
        Err((code, message)) => (code, Some(message)),
    };
    AlterMirrorResponse {
        error_code,
        error_message,
        ..Default::default()
    }
}

async fn alter(
    ctx: &RequestContext,
    mirrors: &RunningMirrors,
    encoded: &[u8],
) -> Result<(), (ErrorCode, String)> {
    // The controller checks this too, but only an authorized client may make this broker connect to an address.
    if !ctx.authorize_cluster(Operation::Alter) {
        return Err((
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            "changing a mirror needs Alter on the cluster".to_owned(),
        ));
    }
    let mut command =
        MirrorCommand::decode(encoded).map_err(|error| (ErrorCode::INVALID_REQUEST, error.to_string()))?;
    if let MirrorAction::Create(settings) | MirrorAction::Update(settings) = &mut command.action
        && !settings.client.is_empty()
    {
        config::validate_mirror(settings).map_err(|reason| (ErrorCode::INVALID_CONFIG, reason))?;
        command.source_cluster_id = identify_source(&ctx.node, settings)
            .await
            .map_err(|reason| (ErrorCode::INVALID_REQUEST, reason))?;
    }
    if let MirrorAction::Recopy(partitions) = &command.action {
        check_source_has(&ctx.node, mirrors, &command.mirror, partitions)
            .await
            .map_err(|reason| {
                (
                    ErrorCode::INVALID_REQUEST,
                    format!("nothing was deleted: {reason}"),
                )
            })?;
    }
    let request = v1::AlterMirrorRequest {
        caller: Some(ctx.caller()),
        command: command.encode(),
    };
    let reply = ctx.forward(request, TIMEOUT_MS).await;
    let reply = reply.map_err(|error| (code_for_forward_error(error), error.to_string()))?;
    if let Some(refusal) = reply.refusal {
        return Err((code_for_refusal(&refusal), refusal.message));
    }
    ctx.wait_until_visible(reply.visible_at, TIMEOUT_MS).await;
    Ok(())
}

/// The local records may be the only ones left, so they are deleted only if the source serves the same partitions.
async fn check_source_has(
    node: &Node,
    mirrors: &RunningMirrors,
    mirror: &str,
    partitions: &[(String, i32)],
) -> Result<(), String> {
    let running = mirrors.lock().get(mirror).cloned();
    let running = running.ok_or_else(|| format!("mirror {mirror} is not running"))?;
    let topics: BTreeSet<String> = partitions.iter().map(|(topic, _)| topic.clone()).collect();
    let metadata = running.source.metadata(Some(topics.into_iter().collect())).await;
    let metadata = metadata.map_err(|reason| format!("cannot describe the source: {reason}"))?;
    let image = node.published.load().image.clone();
    for (topic, index) in partitions {
        let found = metadata
            .partition(topic, *index)
            .filter(|found| found.leader.is_some());
        let found = found.ok_or_else(|| format!("the source does not serve {topic}-{index}"))?;
        let origin = image
            .topic_by_name(topic)
            .and_then(|local| image.mirrors.topics.get(&local.id));
        if origin.is_some_and(|origin| origin.source_id.is_some() && origin.source_id != found.topic_id) {
            return Err(format!(
                "the source has created topic {topic} again; `millrace topic delete {topic}` copies the new one"
            ));
        }
    }
    Ok(())
}

/// Returns the source's cluster ID, and adds its brokers to the settings.
async fn identify_source(node: &Node, settings: &mut MirrorSettings) -> Result<String, String> {
    settings.known_brokers.clear();
    let source = Source::new(settings, None, Arc::clone(&node.connector));
    let metadata = source.metadata(Some(Vec::new())).await;
    let cluster_id = metadata
        .map_err(|reason| format!("broker {} cannot use the source: {reason}", node.id))?
        .cluster_id;
    let addresses = source.addresses();
    // A cluster that was restored from the source's backup has its ID, but other addresses.
    let image = Arc::clone(&node.published.load().image);
    let mut endpoints = image
        .brokers
        .get(&node.id)
        .into_iter()
        .flat_map(|broker| &broker.endpoints);
    if *cluster_id == *node.published.load().cluster_id
        && endpoints.any(|endpoint| addresses.contains(&(endpoint.host.clone(), endpoint.port)))
    {
        return Err(
            "the source is this cluster; --bootstrap must name the cluster that gets the copies".to_owned(),
        );
    }
    settings.known_brokers = addresses.into_iter().take(KNOWN_BROKERS_MAX).collect();
    Ok(cluster_id)
}
