//! Tells the retry of a batch from another batch with the same sequences (T-2).
//!
//! Kafka compares only the sequences. But librdkafka uses sequences again after an abort, and KafkaJS after any failed
//! request, so that their new records would be acknowledged and never stored. Only a batch that repeats sequences reads the log.

use ids::{Offset, ProducerId};
use wire::batch::{Batch, BatchError};

use super::Log;
use crate::errors::{AppendError, AppendRefusal, LogFault};
use crate::producer_state::BatchMetadata;
use crate::segment::{ReadAhead, ScanError};

/// The treatment of a batch that repeats sequences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryRules {
    /// A retry has the same keys, values and headers. Any other batch is rejected.
    Strict,
    /// A retry may have other headers.
    IgnoreHeaders,
    /// The client gives the first sequence of its last batch to other records too. Those must be retried later.
    DelayReused,
    /// Like `DelayReused`, but those records are appended.
    AppendReused,
}

/// The relation of a batch to its producer's recent ones.
pub(super) enum Repetition {
    None,
    RetryOf(BatchMetadata),
    /// It is to be appended, although it has the first sequence of the last one.
    Reuse,
}

impl Log {
    /// Returns true if a recent batch has the same sequences. An append then writes nothing, except with
    /// [`RetryRules::AppendReused`].
    #[must_use]
    pub fn repeats_sequences(&self, batch: &Batch) -> bool {
        self.producers.find_duplicate(&batch.header).is_some()
    }

    /// Compares a valid batch with the recent ones of its producer.
    ///
    /// # Errors
    /// `SequenceReused` or `RetryAwaited` if its sequences belong to other records, or an I/O error.
    pub(super) fn check_repetition(
        &self,
        batch: &Batch,
        rules: RetryRules,
    ) -> Result<Repetition, AppendError> {
        let header = &batch.header;
        let original = self.producers.find_duplicate(header);
        if let Some(original) = original
            && self.is_retry(&original, batch, rules)?
        {
            return Ok(Repetition::RetryOf(original));
        }
        let producer = ProducerId(header.producer_id);
        let sequence = header.base_sequence;
        match rules {
            RetryRules::AppendReused if self.producers.starts_like_last_batch(header) => {
                Ok(Repetition::Reuse)
            }
            RetryRules::DelayReused if self.producers.starts_like_last_batch(header) => {
                Err(AppendRefusal::RetryAwaited { producer, sequence }.into())
            }
            _ if original.is_some() || self.producers.starts_in_ended_transaction(header) => {
                Err(AppendRefusal::SequenceReused { producer, sequence }.into())
            }
            _ => Ok(Repetition::None),
        }
    }

    fn is_retry(&self, original: &BatchMetadata, batch: &Batch, rules: RetryRules) -> Result<bool, LogFault> {
        let header = &batch.header;
        let is_same = self.has_same_records(original, batch, rules)?;
        if self.producers.starts_in_ended_transaction(header) {
            let producer = ProducerId(header.producer_id);
            return Ok(is_same == Some(true) && !self.is_aborted(producer, original.first_offset)?);
        }
        // Without the original, a wrong guess either doubles a retry or loses new records.
        let is_likely = match rules {
            RetryRules::Strict | RetryRules::IgnoreHeaders => true,
            RetryRules::DelayReused | RetryRules::AppendReused => header.max_timestamp == original.timestamp,
        };
        Ok(is_same.unwrap_or(is_likely))
    }

    /// Returns `None` if no record of the original is in a local segment, or if it is damaged.
    fn has_same_records(
        &self,
        original: &BatchMetadata,
        batch: &Batch,
        rules: RetryRules,
    ) -> Result<Option<bool>, LogFault> {
        let stored = match self.read_batch(original.first_offset) {
            Ok(Some(stored))
                if stored.header.base_offset == original.first_offset.0 && stored.header.record_count > 0 =>
            {
                stored
            }
            Ok(_) | Err(ScanError::Corrupt { .. }) => return Ok(None),
            Err(ScanError::Fault(fault)) => return Err(fault),
        };
        let budget = self.config.max_decompressed_bytes as usize;
        let compared = stored
            .check()
            .and_then(|()| contains_all(batch, &stored, budget, rules));
        Ok(compared.ok())
    }

    fn read_batch(&self, offset: Offset) -> Result<Option<Batch>, ScanError> {
        let Some(segment) = self.segments.iter().rfind(|segment| segment.base <= offset) else {
            return Ok(None);
        };
        let Some(location) = segment.find(offset, segment.size())? else {
            return Ok(None);
        };
        let scanner = segment.scan(location.position, segment.size(), ReadAhead::Small);
        let found = scanner.map_err(ScanError::Fault)?.next_batch()?;
        Ok(found.map(|(_, batch)| batch))
    }

    fn is_aborted(&self, producer: ProducerId, offset: Offset) -> Result<bool, LogFault> {
        let aborted = self.view().aborted_transactions(offset, offset.next())?;
        Ok(aborted.iter().any(|transaction| transaction.producer == producer))
    }
}

/// Returns true if `batch` has every record of `stored`, of which compaction may have removed some. Timestamps and codecs are
/// ignored, because KafkaJS sets them anew for each attempt, and the leader may have rewritten them.
fn contains_all(batch: &Batch, stored: &Batch, budget: usize, rules: RetryRules) -> Result<bool, BatchError> {
    if batch.header.attributes.is_transactional() != stored.header.attributes.is_transactional() {
        return Ok(false);
    }
    let mut records = batch.stream(budget)?;
    let mut stored_records = stored.stream(budget)?;
    while let Some(kept) = stored_records.next_record().transpose()? {
        loop {
            let Some(record) = records.next_record().transpose()? else {
                return Ok(false);
            };
            if record.offset_delta != kept.offset_delta {
                continue;
            }
            let has_same_headers = rules == RetryRules::IgnoreHeaders || record.headers.eq(kept.headers);
            if record.key != kept.key || record.value != kept.value || !has_same_headers {
                return Ok(false);
            }
            break;
        }
    }
    Ok(true)
}
