//! Kafka's error codes for an unavailable coordinator.

use wire::ErrorCode;

use crate::context::CoordinatorUnavailable;

/// Returns the code for an unavailable coordinator (G-1).
pub fn code_for_coordinator(reason: CoordinatorUnavailable) -> ErrorCode {
    match reason {
        CoordinatorUnavailable::NotCoordinator => ErrorCode::NOT_COORDINATOR,
        CoordinatorUnavailable::LoadInProgress => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        CoordinatorUnavailable::LoadFailed | CoordinatorUnavailable::Unconfirmed => {
            ErrorCode::COORDINATOR_NOT_AVAILABLE
        }
    }
}
