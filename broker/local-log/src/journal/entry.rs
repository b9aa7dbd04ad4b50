//! The format of a journal file: a sequence of entries, between which invalid bytes are skipped. Numbers are big-endian.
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
use wire::batch::BatchHeader;

use super::marker::JournalMarker;
use crate::types::TopicPartition;

const CRC_BYTES: usize = 4;
/// The size of the fields before the name.
const FIXED_BYTES: usize = 30;
const NAME_BYTES_MAX: usize = 255;
/// The most batches in a new entry. Writing more a second time gains no throughput over a sync of the segment.
pub(crate) const ENTRY_BYTES_MAX: usize = 32 * 1024;
/// The most batches in an entry that any release has written.
const STORED_ENTRY_BYTES_MAX: usize = 128 * 1024;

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

impl StoredEntry<'_> {
    /// Returns the offset after the last batch.
    pub fn end(&self) -> Offset {
        let mut rest = self.batches;
        let mut end = Offset::ZERO;
        while let Ok(header) = BatchHeader::parse(rest) {
            end = Offset(header.last_offset()).next();
            rest = rest.get(header.size()..).unwrap_or_default();
        }
        end
    }
}

/// Returns the intact entries of a file. A record that only looks like an entry names no marker that exists.
pub(super) fn parse_entries(mut bytes: &[u8]) -> impl Iterator<Item = StoredEntry<'_>> {
    std::iter::from_fn(move || {
        let (entry, rest) = (0..bytes.len()).find_map(|start| parse_entry(&bytes[start..]))?;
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
    let name_size = usize::from(fields.get_u16());
    // These limits keep the search behind damage from checksumming the rest of the file at every byte.
    if batches_size as usize > STORED_ENTRY_BYTES_MAX || name_size > NAME_BYTES_MAX {
        return None;
    }
    let (name, rest) = rest.split_at_checked(name_size)?;
    let (batches, rest) = rest.split_at_checked(batches_size as usize)?;
    let log_name = str::from_utf8(name).ok()?;
    let is_valid = TopicPartition::parse(log_name).is_some()
        && !log_name.contains(['/', '\0'])
        && crc == crc32c::crc32c(&bytes[CRC_BYTES..bytes.len() - rest.len()]);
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

    #[test]
    fn the_largest_entry_of_an_older_release_is_read() {
        assert_eq!(parse_entries(&encode(&[vec![7; 128 * 1024]])).count(), 1);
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
        fn a_flipped_bit_costs_one_entry_and_a_cut_file_gives_a_prefix(
            payloads in vec(vec(any::<u8>(), 0..80), 1..6),
            at in any::<usize>(),
            bit in 0..8_u8,
        ) {
            let file = encode(&payloads);
            let all: Vec<_> = parse_entries(&file).collect();
            let at = at % file.len();
            let mut damaged = file.clone();
            damaged[at] ^= 1_u8 << bit;
            let found: Vec<_> = parse_entries(&damaged).collect();
            assert!(found.len() == all.len() - 1 && found.iter().all(|entry| all.contains(entry)));
            let found: Vec<_> = parse_entries(&file[..at]).collect();
            assert!(found.len() < all.len() && all.starts_with(&found));
        }
    }
}
