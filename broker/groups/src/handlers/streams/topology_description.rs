//! StreamsGroupTopologyDescriptionUpdate (Z-7). The coordinator keeps the encoded request, and StreamsGroupDescribe
//! decodes it again.

use broker_requests::context::RequestContext;
use bytes::Bytes;
use groups_core::TopologyDescriptionUpdate;
use metadata::security::Operation;
use server::ErrorResponse;
use wire::messages::streams_group_describe as described;
use wire::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as UpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse as UpdateResponse, TopologyDescriptionNode,
};
use wire::{ApiVersion, ErrorCode, Message as _, Reader, Writer};

use crate::handlers::api_error::ApiError;
use crate::handlers::group;
use crate::handlers::local::Local;
use crate::handlers::rebalance_protocol::STREAMS;

const KEPT_VERSION: ApiVersion = ApiVersion(0);

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: UpdateRequest) -> UpdateResponse {
    match store(&ctx, request).await {
        Ok(()) => response(ErrorCode::NONE.into()),
        Err(error) => response(error),
    }
}

async fn store(ctx: &RequestContext, request: UpdateRequest) -> Result<(), ApiError> {
    STREAMS.check_group(ctx, Operation::Read, &request.group_id)?;
    let mut writer = Writer::new();
    request.encode(KEPT_VERSION, &mut writer);
    let has_ids = !request.group_id.trim().is_empty() && !request.member_id.trim().is_empty();
    let encoded = if has_ids { writer.finish().ok() } else { None };
    let Some(encoded) = encoded else {
        let message = "the group ID or the member ID is empty";
        return Err(ApiError::new(ErrorCode::INVALID_REQUEST, message));
    };
    let update = TopologyDescriptionUpdate {
        group: request.group_id.as_str().into(),
        member: request.member_id.into(),
        topology_epoch: request.topology_epoch,
        description: encoded.into_bytes(),
    };
    Ok(group::call_coordinator(ctx, &request.group_id, update).await??)
}

/// Converts a description that the coordinator has kept.
pub fn to_described(kept: Bytes) -> Option<described::TopologyDescription> {
    let description = UpdateRequest::decode(KEPT_VERSION, &mut Reader::new(kept))
        .ok()?
        .topology_description;
    let subtopologies =
        description
            .subtopologies
            .into_iter()
            .map(|subtopology| described::TopologyDescriptionSubtopology {
                subtopology_id: subtopology.subtopology_id,
                nodes: subtopology.nodes.into_iter().map(to_node).collect(),
            });
    let global_stores =
        description
            .global_stores
            .into_iter()
            .map(|store| described::TopologyDescriptionGlobalStore {
                source: to_node(store.source),
                processor: to_node(store.processor),
            });
    Some(described::TopologyDescription {
        subtopologies: subtopologies.collect(),
        global_stores: global_stores.collect(),
    })
}

/// Returns the topics that a description names, among them the sinks and the topics of global stores.
pub fn topics(description: &described::TopologyDescription) -> impl Iterator<Item = &str> {
    let global = description
        .global_stores
        .iter()
        .flat_map(|store| [&store.source, &store.processor]);
    let nodes = description
        .subtopologies
        .iter()
        .flat_map(|subtopology| &subtopology.nodes)
        .chain(global);
    nodes
        .flat_map(|node| node.source_topics.iter().chain(&node.sink_topic))
        .map(String::as_str)
}

fn to_node(node: TopologyDescriptionNode) -> described::TopologyDescriptionNode {
    described::TopologyDescriptionNode {
        name: node.name,
        node_type: node.node_type,
        source_topics: node.source_topics,
        sink_topic: node.sink_topic,
        stores: node.stores,
        successors: node.successors,
    }
}

fn response(error: ApiError) -> UpdateResponse {
    UpdateResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for UpdateRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<UpdateResponse> {
        Some(response(code.into()))
    }
}
