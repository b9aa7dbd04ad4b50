//! Transactional Produce: requires a single producer for the whole request and a verification guard for each
//! batch.
//!
//! This module must not append.

use broker_requests::context::RequestContext;
use broker_transactions::txn_timeout::{self, TxnRequest};
use broker_transactions::verify::{TxnWriter, Verifier};
use ids::{PartitionId, ProducerId};
use local_log::VerificationGuard;
use transactions_core::error_codes::code_for_verification;
use transactions_core::{ProducerIdAndEpoch, TransactionVersion};
use wire::ErrorCode;
use wire::batch::Batch;

/// First version that knows TRANSACTION_ABORTABLE.
const TXN_ABORTABLE_MIN_VERSION: i16 = 11;
/// First version for which the broker adds partitions to the transaction (T-32).
const TXN_V2_MIN_VERSION: i16 = 12;

/// Returns each batch's verification guard, or the error that rejects it.
pub async fn verify_batches(
    ctx: &RequestContext,
    verifier: &Verifier,
    id: &str,
    batches: &[(PartitionId, Batch)],
) -> Vec<Result<Option<VerificationGuard>, ErrorCode>> {
    let mut guards = vec![Ok(None); batches.len()];
    let mut producer = None;
    let mut indexes = Vec::new();
    let mut partitions = Vec::new();
    for (index, (partition, Batch { header, .. })) in batches.iter().enumerate() {
        if !header.attributes.is_transactional() {
            continue;
        }
        let current = ProducerIdAndEpoch {
            id: ProducerId(header.producer_id),
            epoch: header.producer_epoch,
        };
        if *producer.get_or_insert(current) != current {
            return vec![Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING); batches.len()];
        }
        guards[index] = Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        if let Some(handle) = ctx.node.partitions.get(*partition) {
            indexes.push(index);
            partitions.push((handle, header.base_sequence));
        }
    }
    let Some(producer) = producer else {
        return guards;
    };
    let version = if ctx.version.0 >= TXN_V2_MIN_VERSION {
        TransactionVersion::Two
    } else {
        TransactionVersion::Zero
    };
    let verified = verifier
        .verify_partitions(
            &ctx.image,
            TxnWriter {
                id,
                producer,
                version,
            },
            &partitions,
        )
        .await;
    // Every producer retries a batch on this error.
    let retriable = ErrorCode::NOT_ENOUGH_REPLICAS;
    for (index, guard) in indexes.into_iter().zip(verified) {
        guards[index] = guard.map_err(|code| {
            code_for_verification(
                txn_timeout::translate(ctx, TxnRequest::Produce, code),
                version,
                ctx.version.0 >= TXN_ABORTABLE_MIN_VERSION,
                retriable,
            )
        });
    }
    guards
}
