//! The format of a journal file: a sequence of entries that ends before the first invalid one. Numbers are big-endian.
//!
//! ```text
//! u32  CRC-32C of the rest of the entry
//! u32  size of the batches
//! u64  marker ID
//! i64  base offset of the segment
//! u32  position of the batches in the segment
//! u16  size of the name
//!      name of the partition's directory
//!      batches
//! ```

use std::sync::Arc;

use bytes::{Buf, BufMut};
use ids::Offset;

use super::marker::JournalMarker;
use crate::types::TopicPartition;

const CRC_BYTES: usize = 4;
/// The size of the fields before the name.
const FIXED_BYTES: usize = 30;

/// Bytes that a log has appended to its active segment. All earlier bytes of the segment are durable.
#[derive(Debug)]
pub struct JournalEntry {
    pub(crate) marker: Arc<JournalMarker>,
    pub(crate) position: u32,
    pub(crate) batches: Vec<u8>,
    /// The offset after the last batch.
    pub(crate) end: Offset,
}

impl JournalEntry {
    /// Returns the bytes that precede the batches in the file.
    pub(super) fn header(&self) -> Vec<u8> {
        let name = self.marker.log_name.as_bytes();
        let mut header = Vec::with_capacity(FIXED_BYTES + name.len());
        header.put_u32(0);
        header.put_u32(u32::try_from(self.batches.len()).expect("the batches must fit into a segment"));
        header.put_u64(self.marker.id);
        header.put_i64(self.marker.base.0);
        header.put_u32(self.position);
        header.put_u16(u16::try_from(name.len()).expect("a file name must be short"));
        header.put_slice(name);
        let crc = crc32c::crc32c_append(crc32c::crc32c(&header[CRC_BYTES..]), &self.batches);
        header[..CRC_BYTES].copy_from_slice(&crc.to_be_bytes());
        header
    }
}

/// The segment that an entry belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SegmentKey<'a> {
    pub log_name: &'a str,
    pub base: Offset,
    pub marker_id: u64,
}

/// An entry as it was read from a file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct StoredEntry<'a> {
    pub segment: SegmentKey<'a>,
    pub position: u32,
    pub batches: &'a [u8],
}

/// Returns the entries of a file.
pub(super) fn parse_entries(mut bytes: &[u8]) -> impl Iterator<Item = StoredEntry<'_>> {
    std::iter::from_fn(move || {
        let (entry, rest) = parse_entry(bytes)?;
        bytes = rest;
        Some(entry)
    })
}

fn parse_entry(bytes: &[u8]) -> Option<(StoredEntry<'_>, &[u8])> {
    let (mut fields, rest) = bytes.split_at_checked(FIXED_BYTES)?;
    let crc = fields.get_u32();
    let batches_size = fields.get_u32();
    let marker_id = fields.get_u64();
    let base = Offset(fields.get_i64());
    let position = fields.get_u32();
    let (name, rest) = rest.split_at_checked(fields.get_u16().into())?;
    let (batches, rest) = rest.split_at_checked(batches_size as usize)?;
    let log_name = str::from_utf8(name).ok()?;
    let is_valid = crc == crc32c::crc32c(&bytes[CRC_BYTES..bytes.len() - rest.len()])
        && TopicPartition::parse(log_name).is_some()
        && !log_name.contains(['/', '\0']);
    let entry = StoredEntry {
        segment: SegmentKey {
            log_name,
            base,
            marker_id,
        },
        position,
        batches,
    };
    is_valid.then_some((entry, rest))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use host::{SeededEntropy, SimDisk};
    use proptest::collection::vec;
    use proptest::prelude::any;

    use super::*;
    use crate::files::LogHost;

    fn encode(payloads: &[Vec<u8>]) -> Vec<u8> {
        let host = LogHost {
            disk: Arc::new(SimDisk::new()),
            entropy: Arc::new(SeededEntropy::new(1)),
        };
        let dir = Path::new("/logs/orders-0");
        host.disk.create_dir_all(dir).unwrap();
        let marker = Arc::new(JournalMarker::create(&host, dir, Offset(7)).unwrap());
        let mut file = Vec::new();
        for (position, batches) in (0..).zip(payloads) {
            let entry = JournalEntry {
                marker: Arc::clone(&marker),
                position,
                batches: batches.clone(),
                end: Offset(8),
            };
            file.extend(entry.header());
            file.extend(batches);
        }
        file
    }

    proptest::proptest! {
        #[test]
        fn entries_round_trip_before_any_other_bytes(
            payloads in vec(vec(any::<u8>(), 0..80), 0..6),
            other in vec(any::<u8>(), 0..200),
        ) {
            let file = [encode(&payloads), other].concat();
            let entries: Vec<_> = parse_entries(&file).collect();
            assert_eq!(entries.len(), payloads.len());
            for ((position, entry), batches) in (0..).zip(&entries).zip(&payloads) {
                assert_eq!((entry.segment.log_name, entry.segment.base), ("orders-0", Offset(7)));
                assert_eq!((entry.position, entry.batches), (position, &batches[..]));
            }
        }

        #[test]
        fn a_damaged_or_cut_file_gives_a_prefix_of_its_entries(
            payloads in vec(vec(any::<u8>(), 0..80), 1..6),
            at in any::<usize>(),
            bit in 0..8_u8,
        ) {
            let file = encode(&payloads);
            let all: Vec<_> = parse_entries(&file).collect();
            let at = at % file.len();
            let mut damaged = file.clone();
            damaged[at] ^= 1_u8 << bit;
            for bytes in [&damaged[..], &file[..at]] {
                let found: Vec<_> = parse_entries(bytes).collect();
                assert!(found.len() < all.len() && all.starts_with(&found));
            }
        }
    }
}
