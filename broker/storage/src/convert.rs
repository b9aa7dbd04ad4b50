//! Conversions between the types of the broker core, the log and the wire protocol.

use broker_core::lifecycle::CleanShutdownMarker;
use broker_core::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use broker_core::transaction::{TransactionVersion, TxnMarker, TxnResult, VerificationToken};
use ids::BrokerEpoch;
use partition_log::{CleanShutdown, EpochPolicy, LogBounds, TxnAppend};
use wire::batch::Batch;

/// Converts log bounds to the core's log offsets.
pub fn log_offsets(bounds: LogBounds) -> LogOffsets {
    LogOffsets::recovered(
        LogStart(bounds.log_start),
        LogEnd(bounds.log_end),
        HighWatermark(bounds.high_watermark),
    )
}

/// Converts the clean shutdown marker to the core's type. Returns `None` if it has no broker epoch.
pub fn parse_clean_shutdown(mark: &CleanShutdown) -> Option<CleanShutdownMarker> {
    Some(CleanShutdownMarker {
        epoch: BrokerEpoch(mark.broker_epoch?),
        unserved: mark.unserved.clone(),
    })
}

/// Converts the clean shutdown marker to the log's type.
pub fn to_clean_shutdown(stop: &CleanShutdownMarker) -> CleanShutdown {
    CleanShutdown {
        broker_epoch: Some(stop.epoch.0),
        unserved: stop.unserved.clone(),
    }
}

/// Returns the producer epoch policy of a transaction version.
pub fn epoch_policy(version: TransactionVersion) -> EpochPolicy {
    match version {
        TransactionVersion::Zero | TransactionVersion::One => EpochPolicy::Kept,
        TransactionVersion::Two => EpochPolicy::Bumped,
    }
}

/// Converts a verification token to the log's transactional append.
pub fn verified_records(guard: VerificationToken) -> TxnAppend {
    TxnAppend::Records(partition_log::VerificationGuard(guard.0))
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
