//! The producer snapshot file, `<offset>.snapshot` (L-21, T-10).
//!
//! ```text
//! version i16 = 1 | crc-32c u32 of what follows | count i32 |
//! per producer: id i64, epoch i16, last sequence i32, last offset i64, offset delta i32, timestamp i64,
//!               coordinator epoch i32, first offset of the open transaction i64          (46 bytes)
//! ```
//! Kafka writes one entry per producer, for its last batch. Millrace writes one entry per recent batch, oldest first,
//! because any of them may be resent after all replicas were stopped at once. A reader that keeps one entry per
//! producer, such as Kafka, uses the last one.
//!
//! The remembered expired producers come first, with timestamp 0 and coordinator epoch -2. Kafka and earlier versions of
//! Millrace take them for ordinary producers, and expire them when they load the file. This module must not touch the disk.

use std::collections::VecDeque;

use super::{BatchMetadata, ExpiredProducer, ProducerStateEntry, ProducerStateTable, decrement_sequence};
use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{Offset, ProducerId};

/// The size limit for reading a snapshot. It is enough for more than two million producers.
pub(crate) const MAX_SNAPSHOT_BYTES: u64 = 512 * 1024 * 1024;

const VERSION: i16 = 1;
const HEADER_BYTES: usize = 6;
const ENTRY_BYTES: usize = 46;
/// The coordinator epoch that marks the entry of an expired producer.
const EXPIRED: CoordinatorEpoch = CoordinatorEpoch(-2);

/// Encodes a snapshot.
pub(crate) fn encode(producers: &ProducerStateTable) -> Vec<u8> {
    let mut body = vec![0; 4];
    let mut count = 0_i32;
    for expired in producers.expired() {
        encode_expired(&mut body, expired);
        count += 1;
    }
    for (id, producer) in producers.iter() {
        let last = producer.batches.back();
        for batch in producer.batches.iter().rev().skip(1).rev() {
            #[cfg(feature = "mutants")]
            if crate::mutants::orderly_stop_keeps_one_batch() {
                break;
            }
            encode_entry(&mut body, id, producer, Some(batch), batch.timestamp, None);
            count += 1;
        }
        encode_entry(
            &mut body,
            id,
            producer,
            last,
            producer.last_timestamp,
            producer.txn_first_offset,
        );
        count += 1;
    }
    body[..4].copy_from_slice(&count.to_be_bytes());
    let mut bytes = Vec::with_capacity(HEADER_BYTES + body.len());
    bytes.extend_from_slice(&VERSION.to_be_bytes());
    bytes.extend_from_slice(&crc32c::crc32c(&body).to_be_bytes());
    bytes.extend_from_slice(&body);
    bytes
}

fn encode_expired(body: &mut Vec<u8>, expired: ExpiredProducer) {
    let batch = BatchMetadata {
        first_sequence: expired.last_sequence,
        last_sequence: expired.last_sequence,
        first_offset: Offset(0),
        last_offset: Offset(0),
        timestamp: 0,
    };
    let producer = ProducerStateEntry {
        coordinator_epoch: Some(EXPIRED),
        ..ProducerStateEntry::new(expired.epoch)
    };
    encode_entry(body, expired.id, &producer, Some(&batch), batch.timestamp, None);
}

fn encode_entry(
    body: &mut Vec<u8>,
    id: ProducerId,
    producer: &ProducerStateEntry,
    batch: Option<&BatchMetadata>,
    timestamp: i64,
    txn_first_offset: Option<Offset>,
) {
    let delta = batch.map_or(0, |batch| {
        i32::try_from(batch.last_offset.0 - batch.first_offset.0).unwrap_or(0)
    });
    let coordinator_epoch = producer.coordinator_epoch.map_or(-1, |epoch| epoch.0);
    body.extend_from_slice(&id.0.to_be_bytes());
    body.extend_from_slice(&producer.epoch.0.to_be_bytes());
    body.extend_from_slice(&batch.map_or(-1, |batch| batch.last_sequence).to_be_bytes());
    body.extend_from_slice(&batch.map_or(-1, |batch| batch.last_offset.0).to_be_bytes());
    body.extend_from_slice(&delta.to_be_bytes());
    body.extend_from_slice(&timestamp.to_be_bytes());
    body.extend_from_slice(&coordinator_epoch.to_be_bytes());
    body.extend_from_slice(&txn_first_offset.map_or(-1, |first| first.0).to_be_bytes());
}

/// Reads what [`encode`] writes; `None` if the version, the checksum or the length is wrong.
pub(crate) fn decode(bytes: &[u8]) -> Option<ProducerStateTable> {
    let (header, body) = bytes.split_at_checked(HEADER_BYTES)?;
    if header[..2] != VERSION.to_be_bytes() || header[2..] != crc32c::crc32c(body).to_be_bytes() {
        return None;
    }
    let (count, entries) = body.split_first_chunk::<4>()?;
    let count = usize::try_from(i32::from_be_bytes(*count)).ok()?;
    if entries.len() != count.checked_mul(ENTRY_BYTES)? {
        return None;
    }
    let mut producers = ProducerStateTable::default();
    for entry in entries.as_chunks::<ENTRY_BYTES>().0 {
        let (id, producer) = decode_producer(entry)?;
        // An operator's marker can have any coordinator epoch, but not that timestamp.
        let is_expired = producer.coordinator_epoch == Some(EXPIRED) && producer.last_timestamp == 0;
        if is_expired
            && producer.txn_first_offset.is_none()
            && let Some(last) = producer.batches.back()
        {
            producers.expired.push(ExpiredProducer {
                id,
                epoch: producer.epoch,
                last_sequence: last.last_sequence,
            });
        } else {
            producers.load_entry(id, producer);
        }
    }
    Some(producers)
}

fn decode_producer(entry: &[u8]) -> Option<(ProducerId, ProducerStateEntry)> {
    let i64_at = |at: usize| entry[at..].first_chunk().map(|bytes| i64::from_be_bytes(*bytes));
    let i32_at = |at: usize| entry[at..].first_chunk().map(|bytes| i32::from_be_bytes(*bytes));
    let last_sequence = i32_at(10)?;
    let last = i64_at(14)?;
    let delta = i32_at(22)?;
    let timestamp = i64_at(26)?;
    let mut batches = VecDeque::new();
    if last >= 0 {
        batches.push_back(BatchMetadata {
            first_sequence: decrement_sequence(last_sequence, delta),
            last_sequence,
            first_offset: Offset(last.checked_sub(i64::from(delta))?),
            last_offset: Offset(last),
            timestamp,
        });
    }
    let producer = ProducerStateEntry {
        epoch: ProducerEpoch(i16::from_be_bytes(*entry[8..].first_chunk()?)),
        batches,
        coordinator_epoch: Some(i32_at(34)?)
            .filter(|epoch| *epoch >= 0 || *epoch == EXPIRED.0)
            .map(CoordinatorEpoch),
        last_timestamp: timestamp,
        txn_first_offset: Some(i64_at(38)?).filter(|first| *first >= 0).map(Offset),
    };
    Some((ProducerId(i64_at(0)?), producer))
}

#[cfg(test)]
mod tests {

    use super::*;

    fn sample() -> ProducerStateTable {
        let mut producers = ProducerStateTable::default();
        let batch = BatchMetadata {
            first_sequence: 4,
            last_sequence: 6,
            first_offset: Offset(100),
            last_offset: Offset(102),
            timestamp: 1_000,
        };
        producers.load_entry(
            ProducerId(0x1122),
            ProducerStateEntry {
                epoch: ProducerEpoch(3),
                batches: VecDeque::from([batch]),
                coordinator_epoch: None,
                last_timestamp: 1_000,
                txn_first_offset: Some(Offset(100)),
            },
        );
        producers
    }

    #[test]
    fn a_snapshot_has_kafkas_bytes() {
        let bytes = encode(&sample());
        let body = [
            &[0, 0, 0, 1][..],
            &[0, 0, 0, 0, 0, 0, 0x11, 0x22],
            &[0, 3],
            &[0, 0, 0, 6],
            &[0, 0, 0, 0, 0, 0, 0, 102],
            &[0, 0, 0, 2],
            &[0, 0, 0, 0, 0, 0, 3, 0xe8],
            &[0xff, 0xff, 0xff, 0xff],
            &[0, 0, 0, 0, 0, 0, 0, 100],
        ]
        .concat();
        assert_eq!(bytes[..2], [0, 1]);
        assert_eq!(bytes[2..6], crc32c::crc32c(&body).to_be_bytes());
        assert_eq!(bytes[6..], body);
        assert_eq!(decode(&bytes), Some(sample()));
    }

    /// Kafka and earlier versions of Millrace keep only the last entry of each producer.
    #[test]
    fn each_batch_has_an_entry_and_the_last_entry_matches_kafkas() {
        let batch = |at: i32| BatchMetadata {
            first_sequence: 3 * at,
            last_sequence: 3 * at + 2,
            first_offset: Offset(i64::from(10 * at)),
            last_offset: Offset(i64::from(10 * at + 2)),
            timestamp: i64::from(at),
        };
        let producer = |from: i32| ProducerStateEntry {
            epoch: ProducerEpoch(1),
            batches: (from..7).map(batch).collect(),
            coordinator_epoch: Some(CoordinatorEpoch(4)),
            last_timestamp: 6,
            txn_first_offset: Some(Offset(20)),
        };
        let (mut all, mut last) = (ProducerStateTable::default(), ProducerStateTable::default());
        for id in [5, 6] {
            all.load_entry(ProducerId(id), producer(2));
            last.load_entry(ProducerId(id), producer(6));
        }
        let bytes = encode(&all);

        assert_eq!(decode(&bytes), Some(all));
        let entries = &bytes[HEADER_BYTES + 4..];
        assert_eq!(entries.len(), 2 * 5 * ENTRY_BYTES);
        let lasts: Vec<u8> = entries
            .chunks(ENTRY_BYTES)
            .skip(4)
            .step_by(5)
            .flatten()
            .copied()
            .collect();
        assert_eq!(lasts, encode(&last)[HEADER_BYTES + 4..]);
    }

    #[test]
    fn an_expired_producer_has_an_ordinary_entry_with_the_oldest_timestamp() {
        let mut producers = sample();
        producers.close_txn(ProducerId(0x1122));
        producers.expire(host::WallMs(2_000), 1_000);

        let bytes = encode(&producers);

        let (id, entry) = decode_producer(&bytes[HEADER_BYTES + 4..]).unwrap();
        assert_eq!((id, entry.epoch), (ProducerId(0x1122), ProducerEpoch(3)));
        assert_eq!((entry.batches[0].last_sequence, entry.last_timestamp), (6, 0));
        assert_eq!(decode(&bytes), Some(producers));
    }

    #[test]
    fn a_marker_with_the_coordinator_epoch_of_expired_entries_expires_nobody() {
        let mut producers = ProducerStateTable::default();
        let producer = ProducerStateEntry {
            coordinator_epoch: Some(EXPIRED),
            last_timestamp: 1_000,
            ..ProducerStateEntry::new(ProducerEpoch(3))
        };
        producers.load_entry(ProducerId(7), producer);

        assert_eq!(decode(&encode(&producers)), Some(producers));
    }

    #[test]
    fn a_damaged_snapshot_is_none() {
        let whole = encode(&sample());
        for cut in 0..whole.len() {
            assert_eq!(decode(&whole[..cut]), None);
        }
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            assert_eq!(decode(&flipped), None, "byte {at}");
        }
        assert_eq!(
            decode(&encode(&ProducerStateTable::default())),
            Some(ProducerStateTable::default())
        );
    }
}
