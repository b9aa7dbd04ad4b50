//! WriteTxnMarkers (T-28): sent by a coordinator, or by an operator to end a hanging transaction.

use broker_requests::context::RequestContext;
use futures::future::join_all;
use ids::LeaderEpoch;
use metadata::security::Operation;
use server::{Authorize as _, ErrorResponse};
use transactions_core::{TransactionVersion, TxnMarker, TxnResult};
use wire::ErrorCode;
use wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopic,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

use super::local::Local;
use super::transaction;
use crate::markers;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse {
    if !(ctx.authorize_cluster_quietly(Operation::Alter) || ctx.authorize_inter_broker()) {
        return error_response(&request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let requested = request
        .markers
        .iter()
        .filter(|requested| !requested.topics.is_empty());
    WriteTxnMarkersResponse {
        markers: join_all(requested.map(|requested| handle_one(&ctx, requested))).await,
    }
}

async fn handle_one(ctx: &RequestContext, requested: &WritableTxnMarker) -> WritableTxnMarkerResult {
    let marker = TxnMarker {
        producer: transaction::producer(requested.producer_id, requested.producer_epoch),
        txn_result: TxnResult::from_committed(requested.transaction_result),
        coordinator_epoch: LeaderEpoch(requested.coordinator_epoch),
        version: TransactionVersion::from_level(requested.transaction_version.into()),
    };
    let topics = requested.topics.iter();
    let partitions: Vec<_> = topics
        .flat_map(|topic| {
            coordinator_shard::encoding::topic_partitions(&topic.name, &topic.partition_indexes)
        })
        .collect();
    to_result(
        requested,
        markers::write_local(&ctx.node, &ctx.image, marker, &partitions)
            .await
            .into_iter(),
    )
}

/// Pairs the requested partitions, in order, with `codes`.
fn to_result(
    requested: &WritableTxnMarker,
    mut codes: impl Iterator<Item = ErrorCode>,
) -> WritableTxnMarkerResult {
    let partition = |(index, error_code): (&i32, ErrorCode)| WritableTxnMarkerPartitionResult {
        partition_index: *index,
        error_code,
    };
    let topic = |topic: &WritableTxnMarkerTopic| WritableTxnMarkerTopicResult {
        name: topic.name.clone(),
        partitions: topic
            .partition_indexes
            .iter()
            .zip(&mut codes)
            .map(partition)
            .collect(),
    };
    WritableTxnMarkerResult {
        producer_id: requested.producer_id,
        topics: requested.topics.iter().map(topic).collect(),
    }
}

fn error_response(request: &WriteTxnMarkersRequest, code: ErrorCode) -> WriteTxnMarkersResponse {
    let rejected = |requested| to_result(requested, std::iter::repeat(code));
    WriteTxnMarkersResponse {
        markers: request.markers.iter().map(rejected).collect(),
    }
}

impl ErrorResponse<RequestContext, Local> for WriteTxnMarkersRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<WriteTxnMarkersResponse> {
        Some(error_response(self, code))
    }
}
