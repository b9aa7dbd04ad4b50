//! Conversions between the types of the broker core and the log.

use broker_core::lifecycle::CleanShutdownMarker;
use broker_core::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use ids::BrokerEpoch;
use local_log::{CleanShutdown, LogBounds};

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
