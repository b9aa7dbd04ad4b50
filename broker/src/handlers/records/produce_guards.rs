//! Produce in a transaction: one producer for the whole request, and a guard for each of its batches.
//!
//! Must not: append.

use broker_core::transaction::{ProducerIdAndEpoch, TransactionVersion};
use ids::{PartitionId, ProducerId};
use partition_log::VerificationGuard;
use wire::ErrorCode;
use wire::batch::Batch;

use crate::errors;
use crate::handlers::call::Call;
use crate::transactions::verify::{self, Writer};

/// First version that knows TRANSACTION_ABORTABLE.
const KNOWS_ABORTABLE: i16 = 11;
/// First version for which partitions are added here (T-32).
const ADDS: i16 = 12;

/// For each batch what it is appended with, or why it is not.
pub async fn guards(
    call: &Call,
    id: &str,
    work: &[(PartitionId, Batch)],
) -> Vec<Result<Option<VerificationGuard>, ErrorCode>> {
    let mut guards = vec![Ok(None); work.len()];
    let (mut producer, mut places, mut partitions) = (None, Vec::new(), Vec::new());
    for (place, (partition, Batch { header, .. })) in work.iter().enumerate() {
        if !header.attributes.is_transactional() {
            continue;
        }
        let this = ProducerIdAndEpoch {
            id: ProducerId(header.producer_id),
            epoch: header.producer_epoch,
        };
        if *producer.get_or_insert(this) != this {
            return vec![Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING); work.len()];
        }
        guards[place] = Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        if let Some(hosted) = call.node.partitions.get(*partition) {
            places.push(place);
            partitions.push((hosted, header.base_sequence));
        }
    }
    let Some(producer) = producer else {
        return guards;
    };
    let version = if ADDS <= call.version.0 {
        TransactionVersion::Two
    } else {
        TransactionVersion::Zero
    };
    let given = verify::guards(
        &call.node,
        &call.image,
        Writer {
            id,
            producer,
            version,
        },
        &partitions,
    )
    .await;
    // Every producer sends a batch again that was refused so.
    let later = ErrorCode::NOT_ENOUGH_REPLICAS;
    for (place, guard) in places.into_iter().zip(given) {
        guards[place] = guard
            .map_err(|code| errors::of_verification(code, version, KNOWS_ABORTABLE <= call.version.0, later));
    }
    guards
}
