//! How far one partition is read, and what its leader's answers mean for that. Asks nobody.

use wire::batch::{Batch, Batches};
use wire::messages::fetch::PartitionData;

use crate::cluster::offsets::{Place, Span};
use crate::terminal::table::counted;

/// After so many answers in a row with bytes and no batch, those bytes are damaged. Once it may be a watermark that is told late.
const STALLS_MAX: u8 = 3;

/// One partition.
#[derive(Debug, Default)]
pub struct Track {
    /// The offset that is read next, once it is known.
    pub position: Option<i64>,
    /// Its leader has shown that there is such an offset.
    pub is_confirmed: bool,
    /// Its leader must say what it holds before it is read.
    pub needs_span: bool,
    /// Where it ended for this reader when reading began.
    pub end: Option<i64>,
    /// The offset that the options name lies past its end.
    pub is_too_short: bool,
    /// Why its leader gave nothing last time.
    pub trouble: Option<String>,
    /// From where on an open transaction kept records back when its leader last answered.
    pub held_from: Option<i64>,
    /// It is not asked for until leaders were looked up again.
    pub rests: bool,
    /// It is read no further.
    pub is_damaged: bool,
    stalls: u8,
}

impl Track {
    /// From where a group was, else from `start`.
    pub fn new(committed: Option<i64>, start: Place, stops_at_end: bool) -> Self {
        let position = committed.or(match start {
            Place::At(offset) => Some(offset),
            _ => None,
        });
        Self {
            position,
            needs_span: position.is_none() || stops_at_end,
            ..Self::default()
        }
    }

    /// Whether everything is read that was there when reading began.
    pub fn is_at_end(&self) -> bool {
        self.position.zip(self.end).is_some_and(|(at, end)| end <= at)
    }

    /// Its leader gave nothing, which may pass.
    pub fn put_off(&mut self, why: String) {
        (self.trouble, self.rests) = (Some(why), true);
    }

    /// Takes in what the partition holds. Where that is not the place to go on from, says so.
    pub fn locate(&mut self, span: Span, options: Place) -> Option<String> {
        let Span {
            start,
            end,
            readable_end,
            at,
        } = span;
        let wanted = self.position.unwrap_or(at);
        (self.needs_span, self.trouble, self.rests) = (false, None, false);
        self.is_too_short = end < wanted && options == Place::At(wanted);
        self.is_confirmed = !self.is_too_short;
        self.end = Some(self.end.map_or(readable_end, |before| before.min(readable_end)));
        self.position = Some(wanted.max(start));
        if wanted < start {
            let lost = counted(start - wanted, "record");
            return Some(format!(
                "{lost} skipped: offsets {wanted} to {} are deleted; going on at {start}",
                start - 1
            ));
        }
        if wanted <= end {
            return None;
        }
        let instead = at.clamp(start.min(end), end);
        self.position = Some(instead);
        Some(format!(
            "there is no offset {wanted}, the partition ends at {end}; going on at {instead}"
        ))
    }

    /// The batches in an answer to a fetch from `offset`, up to the first that is none. Offsets and lengths are under no checksum.
    /// Only the first partition of an answer that has bytes is sure to get a whole batch.
    pub fn batches(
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
                    Err("the offsets of a batch go back".to_owned())
                }
                Ok(batch) => {
                    next = batch.header.last_offset().saturating_add(1);
                    Ok(batch)
                }
                Err(error) => Err(error.to_string()),
            });
        }
        self.is_confirmed |= !self.is_too_short || !found.is_empty();
        self.stalls = if found.is_empty() {
            self.stalls + u8::from(is_first)
        } else {
            0
        };
        if STALLS_MAX <= self.stalls {
            found.push(Err(
                "the length or the offset of a batch reaches past the end".to_owned()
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
    fn a_group_that_is_past_the_end_begins_as_a_new_one_would() {
        for (options, at) in [(Place::End, 9), (Place::Beginning, 2)] {
            let mut track = Track::new(Some(50), options, false);
            assert!(
                track
                    .locate(
                        Span {
                            start: 2,
                            end: 9,
                            readable_end: 9,
                            at
                        },
                        options
                    )
                    .is_some()
            );
            assert_eq!((track.position, track.is_too_short), (Some(at), false));
        }
    }

    /// Whoever read everything has committed an offset behind an open transaction.
    #[test]
    fn a_group_behind_an_open_transaction_keeps_its_place() {
        let mut track = Track::new(Some(7), Place::Beginning, true);
        let span = Span {
            start: 0,
            end: 9,
            readable_end: 4,
            at: 0,
        };
        assert_eq!(track.locate(span, Place::Beginning), None);
        assert_eq!((track.position, track.is_at_end()), (Some(7), true));
    }

    /// It was asked for again and again, as fast as the broker answered.
    #[test]
    fn damage_that_no_checksum_covers_is_found() {
        let mut sound = BatchBuilder::new(Codec::None);
        sound.append(1, None, Some(b"v"), &[]);
        let sound = sound.build();
        // The sign of the offset, the offset, the length.
        for place in [0, 5, 10] {
            let mut bytes = sound.to_vec();
            bytes[place] ^= 0x80;
            let data = PartitionData {
                high_watermark: 1,
                records: Records::Bytes(Bytes::from(bytes)),
                ..Default::default()
            };
            let mut track = Track::default();
            let first = (0..STALLS_MAX).flat_map(|_| track.batches(&data, 0, true)).next();
            assert!(matches!(first, Some(Err(_))), "{place}");
        }
    }
}
