//! Converts the transaction coordinator's types to those of the log.

use local_log::{EpochPolicy, TxnAppend};
use transactions_core::{TransactionVersion, TxnMarker, TxnResult, VerificationToken};
use wire::batch::Batch;

/// Returns the producer epoch policy of a transaction version.
pub fn epoch_policy(version: TransactionVersion) -> EpochPolicy {
    match version {
        TransactionVersion::Zero | TransactionVersion::One => EpochPolicy::Kept,
        TransactionVersion::Two => EpochPolicy::Bumped,
    }
}

/// Converts a verification token to the log's transactional append.
pub fn verified_records(guard: VerificationToken) -> TxnAppend {
    TxnAppend::Records(local_log::VerificationGuard(guard.0))
}

/// Builds the batch for a transaction marker, with `wall_ms` (Unix time) as its timestamp.
pub fn marker_batch(marker: TxnMarker, wall_ms: i64) -> (Batch, TxnAppend) {
    let written = wire::batch::EndTxnMarker {
        producer_id: marker.producer.id.0,
        producer_epoch: marker.producer.epoch,
        committed: marker.txn_result == TxnResult::Commit,
        coordinator_epoch: marker.coordinator_epoch.0,
    };
    (
        written.to_batch(wall_ms),
        TxnAppend::Marker(epoch_policy(marker.version)),
    )
}
