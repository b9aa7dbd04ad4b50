//! Replaces the error for a sequence gap with a retriable one if a retry is likely to close the gap.
//!
//! On a sequence gap librdkafka bumps its epoch, and its retries are then no longer deduplicated in any partition. Two
//! kinds of gap close by themselves:
//!
//! - A batch was pipelined behind one that failed with a transient error. It gets the same error.
//! - After a leader change, librdkafka's thread for the new leader can send a batch before the thread for the old
//!   leader has put the previous batch back into the queue. The new leader never saw that batch, so it has librdkafka
//!   retry after every gap that it sees for the first time.
//!
//! This module must not hide a gap permanently. A retry of the same batch gets the real error.

use std::collections::VecDeque;

use parking_lot::Mutex;
use wire::ErrorCode;
use wire::batch::BatchHeader;

use super::session::ClientSession;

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

/// The recent errors of one connection.
#[derive(Debug, Default)]
pub struct PipelinedErrors(Mutex<RecentErrors>);

#[derive(Debug, Default)]
struct RecentErrors {
    /// The key of the batch that follows each failed batch, with the error code.
    successors: VecDeque<(BatchKey, ErrorCode)>,
    /// The batches whose gap has already caused a retriable error.
    retried_gaps: VecDeque<BatchKey>,
}

impl PipelinedErrors {
    /// Returns the code to send for a batch whose result was `code`.
    pub fn resolve_error(
        &self,
        client: &ClientSession,
        partition: i32,
        batch: &BatchHeader,
        mut code: ErrorCode,
    ) -> ErrorCode {
        let key = |sequence| (partition, batch.producer_id, batch.producer_epoch, sequence);
        if code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER {
            code = self.0.lock().code_for_gap(client, key(batch.base_sequence));
        }
        if TRANSIENT_ERRORS.contains(&code) && batch.producer_id >= 0 {
            let next = key(batch.base_sequence.wrapping_add(batch.record_count) & i32::MAX);
            push_bounded(&mut self.0.lock().successors, (next, code));
        }
        code
    }
}

impl RecentErrors {
    fn code_for_gap(&mut self, client: &ClientSession, batch: BatchKey) -> ErrorCode {
        if let Some(&(_, code)) = self.successors.iter().rfind(|(next, _)| *next == batch) {
            self.successors.retain(|(next, _)| *next != batch);
            return code;
        }
        if client.is_librdkafka() && !self.retried_gaps.contains(&batch) {
            push_bounded(&mut self.retried_gaps, batch);
            return ErrorCode::NOT_LEADER_OR_FOLLOWER;
        }
        ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
    }
}

fn push_bounded<T>(entries: &mut VecDeque<T>, entry: T) {
    if entries.len() == ENTRIES_MAX {
        entries.pop_front();
    }
    entries.push_back(entry);
}
