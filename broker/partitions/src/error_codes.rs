//! The error codes for writing to and reading from partitions.

use broker_core::fetch::FetchRefusal;
use broker_core::fetch_session::SessionRefusal;
use broker_core::produce::{FirstBatchRefusal, ProduceRefusal, WaitOutcome};
use broker_core::replica::DeleteRecordsRefusal;
use local_log::{AppendError, AppendRefusal, InvalidRecord, LogFault, ReadError, RecordError};
use wire::ErrorCode;

use crate::event::DeletionFailure;
use crate::partition_handle::PartitionUnavailable;

/// Returns the code for a partition that this broker does not serve. The client then looks up the leader again, or
/// waits for this broker's disk.
pub fn code_for_unavailable(reason: PartitionUnavailable) -> ErrorCode {
    match reason {
        PartitionUnavailable::LogOffline => ErrorCode::KAFKA_STORAGE_ERROR,
        PartitionUnavailable::NotHosted => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    }
}

/// Controls whether a Produce error includes the log start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogStartVisibility {
    Included,
    /// The response has −1.
    Omitted,
}

/// A Produce error as the client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProduceError {
    pub code: ErrorCode,
    pub log_start: LogStartVisibility,
    /// The invalid records.
    pub records: Vec<RecordError>,
    /// The error message, if the code alone does not name the cause.
    pub message: Option<String>,
}

impl ProduceError {
    /// Creates an error with only a code.
    pub fn without_log_start(code: ErrorCode) -> ProduceError {
        ProduceError {
            code,
            log_start: LogStartVisibility::Omitted,
            records: Vec::new(),
            message: None,
        }
    }

    /// Creates an error with a code and its cause.
    pub fn with_message(code: ErrorCode, message: String) -> ProduceError {
        ProduceError {
            message: Some(message),
            ..ProduceError::without_log_start(code)
        }
    }

    /// Creates an error that also includes the log start offset.
    pub fn with_log_start(code: ErrorCode) -> ProduceError {
        ProduceError {
            log_start: LogStartVisibility::Included,
            ..ProduceError::without_log_start(code)
        }
    }
}

/// Maps a payload rejected before it reached its partition. The log start offset is never included.
pub fn code_for_payload(refusal: &AppendRefusal) -> ProduceError {
    ProduceError::without_log_start(match refusal {
        AppendRefusal::Corrupt { .. } => ErrorCode::CORRUPT_MESSAGE,
        AppendRefusal::ZstdUnsupported => ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
        _ => ErrorCode::INVALID_RECORD,
    })
}

/// Maps a failed append.
pub fn code_for_append(error: AppendError) -> ProduceError {
    match error {
        AppendError::Fault(_) => ProduceError::without_log_start(ErrorCode::KAFKA_STORAGE_ERROR),
        AppendError::Rejected(refusal) => code_for_append_refusal(refusal),
    }
}

fn code_for_append_refusal(refusal: AppendRefusal) -> ProduceError {
    use AppendRefusal as R;
    match refusal {
        R::NoBatch | R::MultipleBatches | R::UnsupportedMagic { .. } | R::ZstdUnsupported => {
            code_for_payload(&refusal)
        }
        R::Corrupt { .. } => ProduceError::without_log_start(ErrorCode::CORRUPT_MESSAGE),
        R::BatchTooLarge { .. } => ProduceError::without_log_start(ErrorCode::MESSAGE_TOO_LARGE),
        R::RecordListTooLarge { .. } => ProduceError::without_log_start(ErrorCode::RECORD_LIST_TOO_LARGE),
        R::BaseOffsetNotZero { .. } | R::Malformed { .. } | R::ControlBatch | R::MissingSequence { .. } => {
            ProduceError::with_log_start(ErrorCode::INVALID_RECORD)
        }
        // Kafka returns UNKNOWN_SERVER_ERROR for both, which does not help the producer.
        R::UnknownCodec { .. } => ProduceError::with_log_start(ErrorCode::UNSUPPORTED_COMPRESSION_TYPE),
        R::DecompressionFailed { .. } => ProduceError::with_log_start(ErrorCode::INVALID_RECORD),
        R::InvalidRecords { records } => code_for_records(records),
        R::StaleProducerEpoch { .. } => ProduceError::with_log_start(ErrorCode::INVALID_PRODUCER_EPOCH),
        R::OutOfOrderSequence { .. } => ProduceError::with_log_start(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER),
        // Clients bump their epoch after this error. A sequence error would be fatal for librdkafka, and for franz-go's
        // transactions.
        R::SequenceReused { .. } => ProduceError {
            message: Some(refusal.to_string()),
            ..ProduceError::with_log_start(ErrorCode::UNKNOWN_PRODUCER_ID)
        },
        R::TransactionOpen { .. } | R::TransactionEnded { .. } => {
            ProduceError::with_log_start(ErrorCode::INVALID_TXN_STATE)
        }
        R::StaleGuard | R::RetryAwaited { .. } => {
            ProduceError::without_log_start(ErrorCode::NOT_LEADER_OR_FOLLOWER)
        }
        R::StaleCoordinatorEpoch { .. } => {
            ProduceError::with_log_start(ErrorCode::TRANSACTION_COORDINATOR_FENCED)
        }
        R::NotAtLogEnd { .. } => ProduceError::with_log_start(ErrorCode::UNKNOWN_SERVER_ERROR),
    }
}

fn code_for_records(records: Vec<RecordError>) -> ProduceError {
    let is_timestamp_error = records
        .iter()
        .any(|record| InvalidRecord::is_timestamp_error(&record.reason));
    let code = if is_timestamp_error {
        ErrorCode::INVALID_TIMESTAMP
    } else {
        ErrorCode::INVALID_RECORD
    };
    let message = Some(format!(
        "the batch was rejected: {} of its records failed validation",
        records.len()
    ));
    ProduceError {
        code,
        log_start: LogStartVisibility::Included,
        records,
        message,
    }
}

/// Maps a partition's rejection of a batch before the append.
pub fn code_for_produce_refusal(refusal: ProduceRefusal) -> ProduceError {
    match refusal {
        ProduceRefusal::NotLeader { .. } => {
            ProduceError::without_log_start(ErrorCode::NOT_LEADER_OR_FOLLOWER)
        }
        ProduceRefusal::MirrorTopic | ProduceRefusal::ProducerOfSource => ProduceError {
            message: Some(refusal.to_string()),
            ..ProduceError::with_log_start(ErrorCode::POLICY_VIOLATION)
        },
        // Every client retries this error, and takes it as proof that nothing was written.
        ProduceRefusal::UnknownProducer {
            reason: FirstBatchRefusal::MustRetry,
            ..
        } => ProduceError::with_message(ErrorCode::NOT_LEADER_OR_FOLLOWER, refusal.to_string()),
        ProduceRefusal::UnknownProducer {
            reason: FirstBatchRefusal::OutOfOrder,
            ..
        } => ProduceError::with_log_start(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER),
        ProduceRefusal::LogOffline => ProduceError::without_log_start(ErrorCode::KAFKA_STORAGE_ERROR),
        ProduceRefusal::NotEnoughReplicas { .. } | ProduceRefusal::WalBacklog => {
            ProduceError::with_log_start(ErrorCode::NOT_ENOUGH_REPLICAS)
        }
    }
}

/// Returns the code for the outcome of waiting for the ISR (F-38, F-41).
pub fn code_for_wait(outcome: WaitOutcome) -> ErrorCode {
    match outcome {
        WaitOutcome::Replicated => ErrorCode::NONE,
        WaitOutcome::NotEnoughReplicasAfterAppend => ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        WaitOutcome::NotLeader { .. } => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        WaitOutcome::LogOffline => ErrorCode::KAFKA_STORAGE_ERROR,
        WaitOutcome::PartitionRemoved => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        WaitOutcome::TimedOut => ErrorCode::REQUEST_TIMED_OUT,
    }
}

/// Returns the code for a failed DeleteRecords (L-27).
pub fn code_for_deletion(failure: &DeletionFailure) -> ErrorCode {
    match failure {
        DeletionFailure::Refused(DeleteRecordsRefusal::NotLeader { .. }) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        DeletionFailure::Refused(DeleteRecordsRefusal::OutOfRange { .. }) => ErrorCode::OFFSET_OUT_OF_RANGE,
        DeletionFailure::Refused(DeleteRecordsRefusal::LogOffline) | DeletionFailure::Fault => {
            ErrorCode::KAFKA_STORAGE_ERROR
        }
        DeletionFailure::PolicyViolation => ErrorCode::POLICY_VIOLATION,
    }
}

/// Returns the code for a failed read.
pub fn code_for_read(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::OffsetOutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
        ReadError::MovedToTieredStorage { .. } => ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE,
        ReadError::Fault(fault) => code_for_fault(fault),
    }
}

/// Remote records are missing or damaged, or this broker has no object store.
pub const REMOTE_UNREADABLE: ErrorCode = ErrorCode::KAFKA_STORAGE_ERROR;

/// A segment file is shorter than the log knows, or its disk fails.
pub const UNREADABLE_FILE: ErrorCode = ErrorCode::KAFKA_STORAGE_ERROR;

/// Returns the code for an I/O or resource failure, or for damage. Clients retry it, and so reach the
/// next leader or the repaired log. CORRUPT_MESSAGE would reach the application.
pub fn code_for_fault(fault: &LogFault) -> ErrorCode {
    match fault {
        LogFault::Corrupt { .. }
        | LogFault::DiskFull { .. }
        | LogFault::Exhausted { .. }
        | LogFault::Io { .. } => ErrorCode::KAFKA_STORAGE_ERROR,
    }
}

/// The code for a negative fetch size (F-10). Kafka returns UNKNOWN_SERVER_ERROR, which does not help the client.
pub const NEGATIVE_FETCH_SIZE: ErrorCode = ErrorCode::INVALID_FETCH_SIZE;
/// The code for an unknown isolation level. Kafka returns UNKNOWN_SERVER_ERROR.
pub const UNKNOWN_ISOLATION: ErrorCode = ErrorCode::INVALID_REQUEST;

/// Returns the code for a rejected partition fetch (F-2 to F-7, F-22).
pub fn code_for_fetch(refusal: &FetchRefusal) -> ErrorCode {
    match refusal {
        FetchRefusal::InconsistentTopicId { .. } => ErrorCode::INCONSISTENT_TOPIC_ID,
        FetchRefusal::LogOffline => ErrorCode::KAFKA_STORAGE_ERROR,
        FetchRefusal::FencedLeaderEpoch { .. } => ErrorCode::FENCED_LEADER_EPOCH,
        FetchRefusal::UnknownLeaderEpoch { .. } => ErrorCode::UNKNOWN_LEADER_EPOCH,
        FetchRefusal::NotAReplica { given: Some(_), .. } => ErrorCode::UNKNOWN_LEADER_EPOCH,
        FetchRefusal::NotLeader { .. }
        | FetchRefusal::NotAReplica { given: None, .. }
        | FetchRefusal::StaleBrokerEpoch { .. } => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        FetchRefusal::OffsetOutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
    }
}

/// Returns the code for a fetch session that cannot continue (F-18).
pub fn code_for_session(refusal: &SessionRefusal) -> ErrorCode {
    match refusal {
        SessionRefusal::NotFound(_) => ErrorCode::FETCH_SESSION_ID_NOT_FOUND,
        SessionRefusal::InvalidEpoch { .. } => ErrorCode::INVALID_FETCH_SESSION_EPOCH,
        SessionRefusal::TopicIdError { .. } => ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR,
    }
}
