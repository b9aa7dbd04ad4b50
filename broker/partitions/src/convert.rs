//! Conversions between the types of the broker core and the log.

use broker_core::lifecycle::CleanShutdownMarker;
use broker_core::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use broker_core::produce::BatchSequence;
use ids::BrokerEpoch;
use ids::ProducerId;
use local_log::{CleanShutdown, LogBounds};
use wire::batch::BatchHeader;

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

/// Returns the producer and the first sequence of a batch.
pub(crate) fn batch_sequence(header: &BatchHeader) -> BatchSequence {
    BatchSequence {
        producer: ProducerId(header.producer_id),
        producer_epoch: header.producer_epoch,
        sequence: header.base_sequence,
    }
}
