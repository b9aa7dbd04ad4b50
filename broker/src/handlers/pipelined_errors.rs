//! Batches of a connection that were refused for the moment. Those that were sent behind one find a gap in their sequences,
//! which is not their producer's fault: they are refused as it was.
//!
//! Told of the gap, librdkafka takes a new epoch, and nothing recognises what it then repeats, in any partition.
//!
//! Must not: hide a gap for good. The same batch is told the truth when it comes again.

use std::collections::VecDeque;

use parking_lot::Mutex;
use wire::ErrorCode;
use wire::batch::BatchHeader;

/// How many are remembered; the batch behind one comes within moments.
const ENTRIES_MAX: usize = 1024;

/// Refusals that end by themselves.
const TRANSIENT_ERRORS: [ErrorCode; 5] = [
    ErrorCode::CONCURRENT_TRANSACTIONS,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
];

/// Partition, producer, epoch, sequence. Where two topics agree in all of them, a gap is told one attempt later.
type BatchKey = (i32, i64, i16, i32);

/// Where the batch behind each begins, and the code.
#[derive(Debug, Default)]
pub struct PipelinedErrors(Mutex<VecDeque<(BatchKey, ErrorCode)>>);

impl PipelinedErrors {
    /// The code to answer for a batch that came to `code`.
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
