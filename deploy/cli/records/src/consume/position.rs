//! The read position of one partition, and how the leader's responses change it. Does no I/O.

use cli_client::offsets::{OffsetSpec, PartitionOffsets};
use cli_io::terminal::table::pluralize;
use wire::batch::{Batch, Batches};
use wire::messages::fetch::PartitionData;

/// After this many consecutive responses with bytes but no batch, the bytes are corrupt. A single one can be caused by
/// a stale high watermark.
const STALLS_MAX: u8 = 3;

/// The read state of one partition.
#[derive(Debug, Default)]
pub struct PartitionPosition {
    /// The next offset to read, once it is known.
    pub position: Option<i64>,
    /// True once the leader has confirmed that the offset exists.
    pub is_validated: bool,
    /// True if the offset range must be fetched before reading.
    pub needs_offsets: bool,
    /// The readable end offset when reading started, or the offset of `--until` if that is lower.
    pub end: Option<i64>,
    /// True if the offset from the command line is past the end.
    pub is_past_end: bool,
    /// The reason why the last fetch failed.
    pub last_error: Option<String>,
    /// The offset from which an open transaction blocked reads in the last response.
    pub blocked_from: Option<i64>,
    /// True if fetching is paused until the metadata is refreshed.
    pub awaits_metadata: bool,
    /// True if reading has stopped because of corruption.
    pub is_corrupt: bool,
    stalls: u8,
}

impl PartitionPosition {
    /// Starts at the committed offset if there is one, otherwise at `start`.
    pub fn new(committed: Option<i64>, start: OffsetSpec, stops_at_end: bool) -> Self {
        let position = committed.or(match start {
            OffsetSpec::Offset(offset) => Some(offset),
            _ => None,
        });
        Self {
            position,
            needs_offsets: position.is_none() || stops_at_end,
            ..Self::default()
        }
    }

    /// Returns true if all records that existed when reading started have been read.
    pub fn is_at_end(&self) -> bool {
        self.position.zip(self.end).is_some_and(|(at, end)| end <= at)
    }

    /// Records a transient fetch failure.
    pub fn back_off(&mut self, reason: String) {
        self.last_error = Some(reason);
        self.awaits_metadata = true;
    }

    /// Validates the position against the partition's offset range. Returns a warning if the position had to move.
    pub fn reset_position(&mut self, range: PartitionOffsets, spec: OffsetSpec) -> Option<String> {
        let PartitionOffsets {
            start,
            end,
            readable_end,
            resolved: at,
        } = range;
        let requested = self.position.unwrap_or(at);
        self.needs_offsets = false;
        self.last_error = None;
        self.awaits_metadata = false;
        self.is_past_end = end < requested && spec == OffsetSpec::Offset(requested);
        self.is_validated = !self.is_past_end;
        self.end = Some(self.end.map_or(readable_end, |before| before.min(readable_end)));
        self.position = Some(requested.max(start));
        if requested < start {
            let lost = pluralize(start - requested, "record");
            return Some(format!(
                "{lost} skipped: offsets {requested} to {} have been deleted; continuing at offset {start}",
                start - 1
            ));
        }
        if requested <= end {
            return None;
        }
        let fallback = at.clamp(start.min(end), end);
        self.position = Some(fallback);
        Some(format!(
            "offset {requested} is out of range (the log end offset is {end}); continuing at offset {fallback}"
        ))
    }

    /// Returns the batches of a fetch from `offset`, up to the first invalid one. The checksum does not cover offsets
    /// and lengths. Only the first non-empty partition of a response is guaranteed a whole batch.
    pub fn parse_batches(
        &mut self,
        data: &PartitionData,
        offset: i64,
        is_first: bool,
    ) -> Vec<Result<Batch, String>> {
        let bytes = data.records.bytes().cloned().unwrap_or_default();
        let mut found = Vec::new();
        let mut next = offset;
        for batch in Batches::new(bytes) {
            found.push(match batch {
                Ok(batch) if data.high_watermark <= batch.header.base_offset => break,
                Ok(batch) if batch.header.last_offset() < next => {
                    Err("the offsets of a batch go backwards".to_owned())
                }
                Ok(batch) => {
                    next = batch.header.last_offset().saturating_add(1);
                    Ok(batch)
                }
                Err(error) => Err(error.to_string()),
            });
        }
        self.is_validated |= !self.is_past_end || !found.is_empty();
        self.stalls = if found.is_empty() {
            self.stalls + u8::from(is_first)
        } else {
            0
        };
        if self.stalls >= STALLS_MAX {
            found.push(Err(
                "the length or offset of a batch extends past the end of the log".to_owned(),
            ));
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use wire::Records;
    use wire::batch::BatchBuilder;
    use wire::codec::Codec;

    use super::*;

    #[test]
    fn committed_offset_past_the_end_resets_like_a_new_group() {
        for (spec, at) in [(OffsetSpec::Latest, 9), (OffsetSpec::Earliest, 2)] {
            let mut state = PartitionPosition::new(Some(50), spec, false);
            assert!(
                state
                    .reset_position(
                        PartitionOffsets {
                            start: 2,
                            end: 9,
                            readable_end: 9,
                            resolved: at
                        },
                        spec
                    )
                    .is_some()
            );
            assert_eq!((state.position, state.is_past_end), (Some(at), false));
        }
    }

    /// A `read_uncommitted` consumer can commit an offset past an open transaction.
    #[test]
    fn committed_offset_past_the_last_stable_offset_is_kept() {
        let mut state = PartitionPosition::new(Some(7), OffsetSpec::Earliest, true);
        let range = PartitionOffsets {
            start: 0,
            end: 9,
            readable_end: 4,
            resolved: 0,
        };
        assert_eq!(state.reset_position(range, OffsetSpec::Earliest), None);
        assert_eq!((state.position, state.is_at_end()), (Some(7), true));
    }

    /// Undetected corruption would make the consumer refetch in a tight loop.
    #[test]
    fn corruption_outside_the_checksum_is_detected() {
        let mut sound = BatchBuilder::new(Codec::None);
        sound.append(1, None, Some(b"v"), &[]);
        let sound = sound.build();
        // Corrupt the offset's sign, the offset and the length.
        for index in [0, 5, 10] {
            let mut bytes = sound.to_vec();
            bytes[index] ^= 0x80;
            let data = PartitionData {
                high_watermark: 1,
                records: Records::Bytes(Bytes::from(bytes)),
                ..Default::default()
            };
            let mut state = PartitionPosition::default();
            let first = (0..STALLS_MAX)
                .flat_map(|_| state.parse_batches(&data, 0, true))
                .next();
            assert!(matches!(first, Some(Err(_))), "{index}");
        }
    }
}
