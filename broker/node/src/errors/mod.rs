//! The only place that maps the broker's typed errors to Kafka error codes.
//!
//! This module must not decide anything else. A handler gets its codes here, or cites the rule that fixes the code.

mod coordinators;
mod partitions;

pub use server::errors::{HANDLER_PANICKED, TIMED_OUT};
use wire::ErrorCode;

pub use self::coordinators::{
    TRANSACTION_TIMED_OUT, UNREACHABLE, code_for_acknowledge, code_for_coordinator, code_for_group,
    code_for_group_marker, code_for_share_session, code_for_share_state, code_for_transaction,
    code_for_verification, is_coordinator_failure,
};
pub use self::partitions::{
    LogStartVisibility, NEGATIVE_FETCH_SIZE, ProduceError, REMOTE_UNREADABLE, UNKNOWN_ISOLATION,
    UNREADABLE_FILE, code_for_append, code_for_deletion, code_for_fault, code_for_fetch, code_for_payload,
    code_for_produce_refusal, code_for_read, code_for_session, code_for_unavailable, code_for_wait,
};
use crate::telemetry::TelemetryError;

/// Returns the code for a rejected telemetry request (D-7).
pub fn code_for_telemetry(error: TelemetryError) -> ErrorCode {
    match error {
        TelemetryError::InvalidRequest => ErrorCode::INVALID_REQUEST,
        TelemetryError::Throttled => ErrorCode::THROTTLING_QUOTA_EXCEEDED,
        TelemetryError::UnknownSubscription => ErrorCode::UNKNOWN_SUBSCRIPTION_ID,
        TelemetryError::UnsupportedCompression => ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
        TelemetryError::TooLarge => ErrorCode::TELEMETRY_TOO_LARGE,
        TelemetryError::Malformed => ErrorCode::INVALID_RECORD,
    }
}
