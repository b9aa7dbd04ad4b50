//! Kafka's error codes for the writes of a coordinator.

use wire::ErrorCode;

use crate::WriteError;

/// Returns the code for a failed coordinator write (G-2, T-33).
pub fn code_for_write_error(reason: WriteError) -> ErrorCode {
    match reason {
        WriteError::NotEnoughReplicas => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        WriteError::NotLeader => ErrorCode::NOT_COORDINATOR,
        WriteError::Invalid => ErrorCode::UNKNOWN_SERVER_ERROR,
        WriteError::ProducerFenced => ErrorCode::INVALID_PRODUCER_EPOCH,
        WriteError::CoordinatorFenced => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
        WriteError::InvalidTxnState => ErrorCode::INVALID_TXN_STATE,
    }
}
