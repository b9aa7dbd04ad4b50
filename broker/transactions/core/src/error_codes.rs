//! Kafka's error codes for the requests of transactions.

use coordinator_shard::error_codes::code_for_write_error;
use wire::ErrorCode;

use crate::request::Refusal;
use crate::types::TransactionVersion;

/// The coordinator's code for a transaction that has timed out (KIP-588). Only other brokers get it as it is.
pub const TRANSACTION_TIMED_OUT: ErrorCode = ErrorCode::INVALID_PRODUCER_EPOCH;

/// Another broker did not respond.
pub const UNREACHABLE: ErrorCode = ErrorCode::NETWORK_EXCEPTION;

/// Returns the code for a rejected transaction request (T-13 to T-33).
pub fn code_for_transaction(refusal: Refusal) -> ErrorCode {
    match refusal {
        Refusal::InvalidTimeout => ErrorCode::INVALID_TRANSACTION_TIMEOUT,
        Refusal::InvalidProducerIdMapping => ErrorCode::INVALID_PRODUCER_ID_MAPPING,
        Refusal::ProducerFenced => ErrorCode::PRODUCER_FENCED,
        Refusal::TransactionTimedOut => TRANSACTION_TIMED_OUT,
        Refusal::ConcurrentTransactions => ErrorCode::CONCURRENT_TRANSACTIONS,
        Refusal::InvalidState => ErrorCode::INVALID_TXN_STATE,
        Refusal::NotFound => ErrorCode::TRANSACTIONAL_ID_NOT_FOUND,
        Refusal::NoProducerId => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        Refusal::WriteFailed(reason) => code_for_write_error(reason),
    }
}

/// Returns true if another broker's coordinator could not be asked.
pub fn is_coordinator_failure(code: ErrorCode) -> bool {
    matches!(
        code,
        UNREACHABLE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
            | ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::NOT_COORDINATOR
    )
}

/// Translates the coordinator's verification result for the producer (T-21, T-22). `retriable` is a code on which
/// clients retry this API. They would fail on a coordinator error, or on an error about a partition that they did not
/// name (BC-110).
pub fn code_for_verification(
    code: ErrorCode,
    version: TransactionVersion,
    supports_abortable: bool,
    retriable: ErrorCode,
) -> ErrorCode {
    match code {
        ErrorCode::PRODUCER_FENCED => ErrorCode::INVALID_PRODUCER_EPOCH,
        ErrorCode::TRANSACTION_ABORTABLE if !supports_abortable => ErrorCode::INVALID_TXN_STATE,
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED => ErrorCode::INVALID_TXN_STATE,
        ErrorCode::CONCURRENT_TRANSACTIONS if version != TransactionVersion::Two => retriable,
        code if is_coordinator_failure(code) => retriable,
        // The coordinator's metadata does not have the new topic yet.
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::OPERATION_NOT_ATTEMPTED => retriable,
        code => code,
    }
}
