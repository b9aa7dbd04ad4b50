//! The control batch that ends a transaction in one partition.
//!
//! ```text
//! key: version i16 = 0 | type i16 (0 abort, 1 commit)      value: version i16 = 0 | coordinator epoch i32
//! ```

use super::Batch;
use super::builder::{BatchBuilder, ProducerState};
use crate::codec::Codec;

/// A control record has a 4-byte key and a 6-byte value, but later versions may be larger.
const MARKER_BYTES_MAX: usize = 64 * 1024;

/// The contents of a transaction marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias = "EndTransactionMarker")]
pub struct EndTxnMarker {
    pub producer_id: i64,
    /// The producer's epoch, or the one after it.
    pub producer_epoch: i16,
    /// True for a commit, false for an abort.
    pub committed: bool,
    /// The leader epoch of the coordinator that decided it.
    pub coordinator_epoch: i32,
}

impl EndTxnMarker {
    /// Parses a marker. Returns `None` for a data batch, another type of control record, or a batch that compaction has
    /// emptied.
    pub fn from_batch(batch: &Batch) -> Option<EndTxnMarker> {
        if !batch.header.attributes.is_control() {
            return None;
        }
        let body = batch.body(MARKER_BYTES_MAX).ok()?;
        let record = batch.records(&body).next()?.ok()?;
        let committed = match i16::from_be_bytes(*record.key?.get(2..)?.first_chunk()?) {
            0 => false,
            1 => true,
            _ => return None,
        };
        Some(EndTxnMarker {
            producer_id: batch.header.producer_id,
            producer_epoch: batch.header.producer_epoch,
            committed,
            coordinator_epoch: i32::from_be_bytes(*record.value?.get(2..)?.first_chunk()?),
        })
    }

    /// Builds the marker's batch. `timestamp` is in ms since 1970.
    pub fn to_batch(self, timestamp: i64) -> Batch {
        let producer = ProducerState {
            id: self.producer_id,
            epoch: self.producer_epoch,
            base_sequence: -1,
        };
        let mut builder = BatchBuilder::new(Codec::None)
            .producer(producer)
            .transactional()
            .control();
        let mut value = [0; 6];
        value[2..].copy_from_slice(&self.coordinator_epoch.to_be_bytes());
        builder.append(
            timestamp,
            Some(&[0, 0, 0, u8::from(self.committed)]),
            Some(&value),
            &[],
        );
        Batch::parse(&builder.build()).expect("a batch that was just built must be valid")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marker_has_kafkas_encoding_and_round_trips() {
        for committed in [false, true] {
            let marker = EndTxnMarker {
                producer_id: 7,
                producer_epoch: 3,
                committed,
                coordinator_epoch: 0x0102,
            };
            let batch = marker.to_batch(1_000);
            assert_eq!((batch.header.attributes.0, batch.bytes.len()), (48, 78));
            assert_eq!(
                batch.bytes[66..],
                [0, 0, 0, u8::from(committed), 12, 0, 0, 0, 0, 1, 2, 0]
            );
            assert_eq!(EndTxnMarker::from_batch(&batch), Some(marker));
        }
    }
}
