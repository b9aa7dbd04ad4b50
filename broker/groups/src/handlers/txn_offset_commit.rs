//! TxnOffsetCommit (T-22, G-49): an OffsetCommit whose partition of `__consumer_offsets` must be in the producer's transaction.
//!
//! This module must not have rules of its own for topics and partitions.

use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_transactions::handlers::transaction;
use broker_transactions::txn_timeout::{self, TxnRequest};
use broker_transactions::verify::{TxnWriter, Verifier};
use coordinator_core::{CoordinatorType, TxnOffsetCommit};
use groups_core::{CommittedOffset, OffsetCommit, TxnCommit};
use metadata::security::Operation;
use server::ErrorResponse;
use transactions_core::error_codes::code_for_verification;
use transactions_core::{TransactionVersion, VerificationToken};
use wire::ErrorCode;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};

use super::local::Local;
use super::offset_commit;

/// First version whose clients retry on COORDINATOR_LOAD_IN_PROGRESS.
const LOAD_IN_PROGRESS_MIN_VERSION: i16 = 2;
/// First version that knows TRANSACTION_ABORTABLE.
const TXN_ABORTABLE_MIN_VERSION: i16 = 4;
/// First version for which the broker adds the partition to the transaction (T-32).
const TXN_V2_MIN_VERSION: i16 = 5;
/// First version with topic IDs and GROUP_ID_NOT_FOUND.
const TOPIC_IDS_MIN_VERSION: i16 = 6;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    verifier: Arc<Verifier>,
    request: TxnOffsetCommitRequest,
) -> TxnOffsetCommitResponse {
    let base = to_offset_commit(&request);
    if let Err(code) = transaction::authorize(&ctx, Operation::Write, &request.transactional_id) {
        return to_response(&ctx, offset_commit::error_response(&base, code));
    }
    let has_ids = ctx.version.0 >= TOPIC_IDS_MIN_VERSION;
    // Both were added in the same version.
    let supports_member_epoch = has_ids;
    let stage = |offsets: Vec<CommittedOffset>| {
        commit_pending(
            &ctx,
            &verifier,
            &request,
            offset_commit::to_commit(&base, supports_member_epoch, offsets),
        )
    };
    to_response(
        &ctx,
        offset_commit::handle_with(&ctx, &base, has_ids, stage).await,
    )
}

/// Verifies the transaction and stores the pending offsets. Returns one code per offset.
async fn commit_pending(
    ctx: &RequestContext,
    verifier: &Verifier,
    request: &TxnOffsetCommitRequest,
    commit: OffsetCommit,
) -> Vec<ErrorCode> {
    let count = commit.offsets.len();
    match verify_transaction(ctx, verifier, request).await {
        Ok(txn_commit) => {
            offset_commit::commit_offsets(
                ctx,
                &request.group_id,
                request.group_instance_id.as_deref(),
                count,
                TxnOffsetCommit(txn_commit, commit),
            )
            .await
        }
        Err(code) => vec![code; count],
    }
}

async fn verify_transaction(
    ctx: &RequestContext,
    verifier: &Verifier,
    request: &TxnOffsetCommitRequest,
) -> Result<TxnCommit, ErrorCode> {
    let partition = coordinator_core::local_coordinator_partition(
        &ctx.image,
        ctx.node.id,
        CoordinatorType::Groups,
        &request.group_id,
    );
    let handle = partition
        .and_then(|partition| ctx.node.partitions.get(partition))
        .ok_or(ErrorCode::NOT_COORDINATOR)?;
    let writer = TxnWriter {
        id: &request.transactional_id,
        producer: transaction::producer(request.producer_id, request.producer_epoch),
        version: if ctx.version.0 >= TXN_V2_MIN_VERSION {
            TransactionVersion::Two
        } else {
            TransactionVersion::Zero
        },
    };
    let guard = verifier
        .verify_partitions(&ctx.image, writer, &[(handle, 0)])
        .await
        .swap_remove(0);
    let retriable = ErrorCode::COORDINATOR_LOAD_IN_PROGRESS;
    let guard = guard.map_err(|code| {
        code_for_verification(
            txn_timeout::translate(ctx, TxnRequest::CommitOffsets, code),
            writer.version,
            ctx.version.0 >= TXN_ABORTABLE_MIN_VERSION,
            retriable,
        )
    })?;
    Ok(TxnCommit {
        producer: writer.producer,
        guard: guard.map(|guard| VerificationToken(guard.0)),
    })
}

fn to_offset_commit(request: &TxnOffsetCommitRequest) -> OffsetCommitRequest {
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

fn to_response(ctx: &RequestContext, base: OffsetCommitResponse) -> TxnOffsetCommitResponse {
    let partition = |partition: OffsetCommitResponsePartition| TxnOffsetCommitResponsePartition {
        partition_index: partition.partition_index,
        error_code: match partition.error_code {
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS if ctx.version.0 < LOAD_IN_PROGRESS_MIN_VERSION => {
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
        topics: base.topics.into_iter().map(topic).collect(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for TxnOffsetCommitRequest {
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<TxnOffsetCommitResponse> {
        Some(to_response(
            ctx,
            offset_commit::error_response(&to_offset_commit(self), code),
        ))
    }
}
