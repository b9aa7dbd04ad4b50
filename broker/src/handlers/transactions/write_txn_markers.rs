//! WriteTxnMarkers (T-28): a coordinator's, or an operator's who ends a transaction that hangs.

use broker_core::transaction::{TransactionVersion, TxnMarker, TxnResult};
use futures::future::join_all;
use ids::LeaderEpoch;
use metadata::access::Operation;
use wire::ErrorCode;
use wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopic,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

use super::transaction;
use crate::convert;
use crate::handlers::call::{Call, Refusable};
use crate::transactions::markers;

/// Answers the request.
pub async fn answer(call: Call, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse {
    if !(call.might_on_cluster(Operation::Alter) || call.may_as_any_broker()) {
        return refusal(&request, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let asked = request.markers.iter().filter(|asked| !asked.topics.is_empty());
    WriteTxnMarkersResponse {
        markers: join_all(asked.map(|asked| one(&call, asked))).await,
    }
}

async fn one(call: &Call, asked: &WritableTxnMarker) -> WritableTxnMarkerResult {
    let marker = TxnMarker {
        producer: transaction::producer(asked.producer_id, asked.producer_epoch),
        txn_result: TxnResult::from_committed(asked.transaction_result),
        coordinator_epoch: LeaderEpoch(asked.coordinator_epoch),
        version: TransactionVersion::from_level(asked.transaction_version.into()),
    };
    let topics = asked.topics.iter();
    let partitions: Vec<_> = topics
        .flat_map(|topic| convert::of_topic(&topic.name, &topic.partition_indexes))
        .collect();
    result(
        asked,
        markers::write_here(&call.node, &call.image, marker, &partitions)
            .await
            .into_iter(),
    )
}

/// The partitions as they were asked for, each with the next code.
fn result(asked: &WritableTxnMarker, mut codes: impl Iterator<Item = ErrorCode>) -> WritableTxnMarkerResult {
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
        producer_id: asked.producer_id,
        topics: asked.topics.iter().map(topic).collect(),
    }
}

fn refusal(request: &WriteTxnMarkersRequest, code: ErrorCode) -> WriteTxnMarkersResponse {
    let refused = |asked| result(asked, std::iter::repeat(code));
    WriteTxnMarkersResponse {
        markers: request.markers.iter().map(refused).collect(),
    }
}

impl Refusable for WriteTxnMarkersRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<WriteTxnMarkersResponse> {
        Some(refusal(self, code))
    }
}
