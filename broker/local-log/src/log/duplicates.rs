//! Tells the retry of a batch from another batch with the same sequences (T-2).
//!
//! Kafka compares only the sequences. But librdkafka uses sequences again after an abort, and KafkaJS after any failed
//! request, so that their new records would be acknowledged and never stored. Only a batch that repeats sequences reads the log.

use ids::{Offset, ProducerId};
use wire::batch::{Batch, BatchError};

use super::Log;
use crate::errors::{AppendError, AppendRefusal, LogFault, SequenceReuse};
use crate::producer_state::BatchMetadata;
use crate::segment::{ReadAhead, ScanError};

impl Log {
    /// Returns true if a recent batch has the same sequences, so that an append would write nothing.
    #[must_use]
    pub fn repeats_sequences(&self, batch: &Batch) -> bool {
        self.producers.find_duplicate(&batch.header).is_some()
    }

    /// Returns the stored batch of which this valid batch is a retry.
    ///
    /// # Errors
    /// `SequenceReused` if its sequences belong to other records, or an I/O error.
    pub(super) fn find_original(&self, batch: &Batch) -> Result<Option<BatchMetadata>, AppendError> {
        let header = &batch.header;
        let producer = ProducerId(header.producer_id);
        let original = self.producers.find_duplicate(header);
        let reuse = if self.producers.starts_in_ended_transaction(header) {
            if let Some(original) = &original
                && self.has_same_records(original, batch)? == Some(true)
                && !self.is_aborted(producer, original.first_offset)?
            {
                return Ok(Some(*original));
            }
            SequenceReuse::AfterTransaction
        } else if let Some(original) = &original
            && self.has_same_records(original, batch)? == Some(false)
        {
            SequenceReuse::OtherRecords
        } else {
            // Without the original, a retry is far more likely than reuse, and an error would make the client duplicate it.
            return Ok(original);
        };
        Err(AppendError::Rejected(AppendRefusal::SequenceReused {
            producer,
            sequence: header.base_sequence,
            reuse,
        }))
    }

    /// Returns `None` if the original is no longer in a local segment, or is damaged.
    fn has_same_records(&self, original: &BatchMetadata, batch: &Batch) -> Result<Option<bool>, LogFault> {
        let stored = match self.read_batch(original.first_offset) {
            Ok(Some(stored)) if stored.header.base_offset == original.first_offset.0 => stored,
            Ok(_) | Err(ScanError::Corrupt { .. }) => return Ok(None),
            Err(ScanError::Fault(fault)) => return Err(fault),
        };
        let budget = self.config.max_decompressed_bytes as usize;
        let compared = stored.check().and_then(|()| contains_all(batch, &stored, budget));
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
fn contains_all(batch: &Batch, stored: &Batch, budget: usize) -> Result<bool, BatchError> {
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
            if record.key != kept.key || record.value != kept.value || !record.headers.eq(kept.headers) {
                return Ok(false);
            }
            break;
        }
    }
    Ok(true)
}
