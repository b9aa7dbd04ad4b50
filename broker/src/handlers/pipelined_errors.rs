//! Remembers a connection's batches that failed with a transient error. Batches pipelined behind one hit a sequence gap
//! that is not the producer's fault, so they get the same transient error.
//!
//! On a sequence gap librdkafka bumps its epoch, and its retries are then no longer deduplicated in any partition.
//!
//! This module must not hide a gap permanently. A retry of the same batch gets the real error.

use std::collections::VecDeque;

use parking_lot::Mutex;
use wire::ErrorCode;
use wire::batch::BatchHeader;

/// The maximum number of entries. A pipelined batch arrives within moments.
const ENTRIES_MAX: usize = 1024;

/// Errors that clear without intervention.
const TRANSIENT_ERRORS: [ErrorCode; 5] = [
    ErrorCode::CONCURRENT_TRANSACTIONS,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
];

/// Partition index, producer ID, epoch and sequence. If two topics collide on all four, a gap is reported one attempt
/// later.
type BatchKey = (i32, i64, i16, i32);

/// The key of the batch that follows each failed batch, with the error code.
#[derive(Debug, Default)]
pub struct PipelinedErrors(Mutex<VecDeque<(BatchKey, ErrorCode)>>);

impl PipelinedErrors {
    /// Returns the code to send for a batch whose result was `code`.
    pub fn resolve_error(&self, partition: i32, batch: &BatchHeader, mut code: ErrorCode) -> ErrorCode {
        let key = |sequence| (partition, batch.producer_id, batch.producer_epoch, sequence);
        if code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER {
            let mut entries = self.0.lock();
            let before = entries
                .iter()
                .rposition(|(next, _)| *next == key(batch.base_sequence));
            code = before.map_or(code, |before| entries[before].1);
            entries.retain(|(next, _)| *next != key(batch.base_sequence));
        }
        if TRANSIENT_ERRORS.contains(&code) && 0 <= batch.producer_id {
            let mut entries = self.0.lock();
            if entries.len() == ENTRIES_MAX {
                entries.pop_front();
            }
            entries.push_back((
                key(batch.base_sequence.wrapping_add(batch.record_count) & i32::MAX),
                code,
            ));
        }
        code
    }
}
