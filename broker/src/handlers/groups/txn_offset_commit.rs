//! TxnOffsetCommit (T-22, G-49): an OffsetCommit whose partition of `__consumer_offsets` must be in the producer's transaction.
//!
//! Must not: have rules of its own for topics and partitions.

use broker_core::coordinator::{self, CoordinatorType};
use broker_core::group::{CommittedOffset, OffsetCommit, Refusal, Request, TxnCommit};
use broker_core::transaction::{ProducerIdAndEpoch, TransactionVersion, VerificationToken};
use ids::ProducerId;
use metadata::access::{Operation, ResourceType};
use wire::ErrorCode;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};

use super::offset_commit;
use crate::errors;
use crate::handlers::call::{Call, Refusable};
use crate::transactions::verify::{self, Writer};

/// First version whose clients ask again after COORDINATOR_LOAD_IN_PROGRESS.
const KNOWS_LOADING: i16 = 2;
/// First version that knows TRANSACTION_ABORTABLE.
const KNOWS_ABORTABLE: i16 = 4;
/// First version for which the partition is added here (T-32).
const ADDS: i16 = 5;
/// First version that names topics by id, and says that a group is not there.
const WITH_IDS: i16 = 6;

/// Answers the request.
pub async fn answer(call: Call, request: TxnOffsetCommitRequest) -> TxnOffsetCommitResponse {
    let plain = as_plain(&request);
    if !call.may(
        Operation::Write,
        ResourceType::TransactionalId,
        &request.transactional_id,
    ) {
        return shown(
            &call,
            offset_commit::refused(&plain, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        );
    }
    let has_ids = WITH_IDS <= call.version.0;
    let stranger = if has_ids {
        Refusal::GroupNotFound
    } else {
        Refusal::IllegalGeneration
    };
    let stage =
        |offsets: Vec<CommittedOffset>| stage(&call, &request, offset_commit::of(&plain, stranger, offsets));
    shown(
        &call,
        offset_commit::answer_with(&call, &plain, has_ids, stage).await,
    )
}

/// One code for each offset.
async fn stage(call: &Call, request: &TxnOffsetCommitRequest, commit: OffsetCommit) -> Vec<ErrorCode> {
    let count = commit.offsets.len();
    match staging(call, request).await {
        Ok(staging) => {
            offset_commit::ask(
                call,
                &request.group_id,
                count,
                Request::TxnCommit(staging, commit),
            )
            .await
        }
        Err(code) => vec![code; count],
    }
}

async fn staging(call: &Call, request: &TxnOffsetCommitRequest) -> Result<TxnCommit, ErrorCode> {
    let place = coordinator::local_coordinator_partition(
        &call.image,
        call.node.id,
        CoordinatorType::Groups,
        &request.group_id,
    );
    let hosted = place
        .and_then(|place| call.node.partitions.get(place))
        .ok_or(ErrorCode::NOT_COORDINATOR)?;
    let writer = Writer {
        id: &request.transactional_id,
        producer: ProducerIdAndEpoch {
            id: ProducerId(request.producer_id),
            epoch: request.producer_epoch,
        },
        version: if ADDS <= call.version.0 {
            TransactionVersion::Two
        } else {
            TransactionVersion::Zero
        },
    };
    let guard = verify::guards(&call.node, &call.image, writer, &[(hosted, 0)])
        .await
        .swap_remove(0);
    let later = ErrorCode::COORDINATOR_LOAD_IN_PROGRESS;
    let guard = guard.map_err(|code| {
        errors::of_verification(code, writer.version, KNOWS_ABORTABLE <= call.version.0, later)
    })?;
    Ok(TxnCommit {
        producer: writer.producer,
        guard: guard.map(|guard| VerificationToken(guard.0)),
    })
}

fn as_plain(request: &TxnOffsetCommitRequest) -> OffsetCommitRequest {
    let partition = |partition: &TxnOffsetCommitRequestPartition| OffsetCommitRequestPartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        committed_metadata: partition.committed_metadata.clone(),
    };
    let topic = |topic: &TxnOffsetCommitRequestTopic| OffsetCommitRequestTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(partition).collect(),
    };
    OffsetCommitRequest {
        group_id: request.group_id.clone(),
        generation_id_or_member_epoch: request.generation_id_or_member_epoch,
        member_id: request.member_id.clone(),
        group_instance_id: request.group_instance_id.clone(),
        topics: request.topics.iter().map(topic).collect(),
        ..Default::default()
    }
}

fn shown(call: &Call, plain: OffsetCommitResponse) -> TxnOffsetCommitResponse {
    let partition = |partition: OffsetCommitResponsePartition| TxnOffsetCommitResponsePartition {
        partition_index: partition.partition_index,
        error_code: match partition.error_code {
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS if call.version.0 < KNOWS_LOADING => {
                ErrorCode::COORDINATOR_NOT_AVAILABLE
            }
            code => code,
        },
    };
    let topic = |topic: OffsetCommitResponseTopic| TxnOffsetCommitResponseTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    };
    TxnOffsetCommitResponse {
        topics: plain.topics.into_iter().map(topic).collect(),
        ..Default::default()
    }
}

impl Refusable for TxnOffsetCommitRequest {
    fn refused(&self, call: &Call, code: ErrorCode) -> Option<TxnOffsetCommitResponse> {
        Some(shown(call, offset_commit::refused(&as_plain(self), code)))
    }
}
