//! Kafka's error codes for the requests of share groups.

use coordinator_shard::error_codes::code_for_write_error;
use wire::ErrorCode;

use crate::partition::AcknowledgeRefusal;
use crate::request::Refusal;
use crate::session::SessionRefusal;

/// Returns the code for a request that a share coordinator rejected (H-12, H-13).
pub fn code_for_share_state(refusal: Refusal) -> ErrorCode {
    match refusal {
        Refusal::NegativeNumber | Refusal::Uninitialized => ErrorCode::INVALID_REQUEST,
        Refusal::UnknownPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        Refusal::FencedLeaderEpoch => ErrorCode::FENCED_LEADER_EPOCH,
        Refusal::FencedStateEpoch => ErrorCode::FENCED_STATE_EPOCH,
        Refusal::WriteFailed(reason) => code_for_write_error(reason),
    }
}

/// Returns the code for a request that does not fit its share session (H-1).
pub fn code_for_share_session(refusal: SessionRefusal) -> ErrorCode {
    match refusal {
        SessionRefusal::NotFound => ErrorCode::SHARE_SESSION_NOT_FOUND,
        SessionRefusal::InvalidEpoch => ErrorCode::INVALID_SHARE_SESSION_EPOCH,
        SessionRefusal::LimitReached => ErrorCode::SHARE_SESSION_LIMIT_REACHED,
    }
}

/// Returns the code for rejected acknowledgements (H-9).
pub fn code_for_acknowledge(refusal: AcknowledgeRefusal) -> ErrorCode {
    match refusal {
        AcknowledgeRefusal::NotAcquired | AcknowledgeRefusal::RenewDisabled => {
            ErrorCode::INVALID_RECORD_STATE
        }
        AcknowledgeRefusal::BeyondEnd => ErrorCode::INVALID_REQUEST,
    }
}
