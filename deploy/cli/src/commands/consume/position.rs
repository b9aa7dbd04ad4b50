//! How far one partition is read, and what its leader's answers mean for that. Asks nobody.

use wire::batch::{Batch, Batches};
use wire::messages::fetch::PartitionData;

use crate::cluster::offsets::{OffsetSpec, PartitionOffsets};
use crate::terminal::table::pluralize;

/// After so many answers in a row with bytes and no batch, those bytes are damaged. Once it may be a watermark that is told late.
const STALLS_MAX: u8 = 3;

/// One partition.
#[derive(Debug, Default)]
pub struct PartitionPosition {
    /// The offset that is read next, once it is known.
    pub position: Option<i64>,
    /// Its leader has shown that there is such an offset.
    pub is_validated: bool,
    /// Its leader must say what it holds before it is read.
    pub needs_offsets: bool,
    /// Where it ended for this reader when reading began.
    pub end: Option<i64>,
    /// The offset that the options name lies past its end.
    pub is_past_end: bool,
    /// Why its leader gave nothing last time.
    pub last_error: Option<String>,
    /// From where on an open transaction kept records back when its leader last answered.
    pub blocked_from: Option<i64>,
    /// It is not asked for until leaders were looked up again.
    pub awaits_metadata: bool,
    /// It is read no further.
    pub is_corrupt: bool,
    stalls: u8,
}

impl PartitionPosition {
    /// From where a group was, else from `start`.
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

    /// Whether everything is read that was there when reading began.
    pub fn is_at_end(&self) -> bool {
        self.position.zip(self.end).is_some_and(|(at, end)| end <= at)
    }

    /// Its leader gave nothing, which may pass.
    pub fn back_off(&mut self, reason: String) {
        (self.last_error, self.awaits_metadata) = (Some(reason), true);
    }

    /// Takes in what the partition holds. Where that is not the place to go on from, says so.
    pub fn reset_position(&mut self, range: PartitionOffsets, spec: OffsetSpec) -> Option<String> {
        let PartitionOffsets {
            start,
            end,
            readable_end,
            resolved: at,
        } = range;
        let requested = self.position.unwrap_or(at);
        (self.needs_offsets, self.last_error, self.awaits_metadata) = (false, None, false);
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

    /// The batches in an answer to a fetch from `offset`, up to the first that is none. Offsets and lengths are under no checksum.
    /// Only the first partition of an answer that has bytes is sure to get a whole batch.
    pub fn parse_batches(
        &mut self,
        data: &PartitionData,
        offset: i64,
        is_first: bool,
    ) -> Vec<Result<Batch, String>> {
        let bytes = data.records.bytes().cloned().unwrap_or_default();
        let (mut found, mut next) = (Vec::new(), offset);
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
        if STALLS_MAX <= self.stalls {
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

    /// Whoever read everything has committed an offset behind an open transaction.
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

    /// It was asked for again and again, as fast as the broker answered.
    #[test]
    fn corruption_outside_the_checksum_is_detected() {
        let mut sound = BatchBuilder::new(Codec::None);
        sound.append(1, None, Some(b"v"), &[]);
        let sound = sound.build();
        // The sign of the offset, the offset, the length.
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
