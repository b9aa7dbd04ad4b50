//! The segment checkpoint: the closed segments that a log must have, by which a start notices missing records.
//!
//! ```text
//! segment BASE END BYTES      a closed segment, and the base offset of the next
//! gap FROM TO                 offsets that the log has lost
//! damaged BASE                a segment that needs a repair
//! epochs CRC                  the CRC-32C of leader-epoch-checkpoint
//! checksum CRC                the CRC-32C of the lines before
//! ```
//! A segment leaves the list before it is deleted, truncated or compacted. A list that is damaged, or lacks a segment,
//! proves nothing: the start then reads the batches. This module must not touch the disk.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;

use ids::Offset;

use crate::checkpoint::{format_epochs, verified_lines, with_checksum};
use crate::leader_epoch_cache::LeaderEpochCache;

/// Releases that do not maintain the file remove it, as they do every `.tmp` file, so they cannot leave it stale.
pub(crate) const SEGMENT_CHECKPOINT: &str = "segment-checkpoint.tmp";

/// Offsets below the log end offset whose records a log lacks, or cannot vouch for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub offsets: Range<Offset>,
    /// False if the log may never have had records there, or may still have them.
    pub is_certain: bool,
    /// The first offset of the oldest transaction that is open before the gap. Its abort may be missing.
    pub open_txn_start: Option<Offset>,
}

impl Gap {
    pub(crate) fn new(offsets: Range<Offset>, is_certain: bool) -> Self {
        Self {
            offsets,
            is_certain,
            open_txn_start: None,
        }
    }

    pub(crate) fn is_filled_by_repair_of(&self, offsets: &Range<Offset>) -> bool {
        self.is_certain && offsets.start <= self.offsets.start && self.offsets.end <= offsets.end
    }
}

/// A closed segment as it was listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListedSegment {
    pub end: Offset,
    pub size_bytes: u32,
}

/// The contents of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SegmentCheckpoint {
    /// By base offset.
    pub segments: BTreeMap<Offset, ListedSegment>,
    pub gaps: Vec<Range<Offset>>,
    /// The base offsets of the damaged segments.
    pub damaged: Vec<Offset>,
    pub epochs_crc: Option<u32>,
}

impl SegmentCheckpoint {
    /// Returns the value for [`Self::epochs_crc`].
    pub fn crc_of(epochs: &LeaderEpochCache) -> u32 {
        crc32c::crc32c(format_epochs(epochs.entries()).as_bytes())
    }

    /// Returns true if a segment with records starts at one of these offsets.
    pub fn has_segment_in(&self, offsets: &Range<Offset>) -> bool {
        let later = self.segments.range(offsets.start..);
        later
            .take_while(|(base, _)| **base < offsets.end)
            .any(|(_, segment)| segment.size_bytes > 0)
    }

    /// Returns the text of the file, which is empty if there is nothing to list.
    pub fn format(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        for (base, ListedSegment { end, size_bytes }) in &self.segments {
            let _ = writeln!(text, "segment {base} {end} {size_bytes}");
        }
        for gap in &self.gaps {
            let _ = writeln!(text, "gap {} {}", gap.start, gap.end);
        }
        for base in &self.damaged {
            let _ = writeln!(text, "damaged {base}");
        }
        if let Some(crc) = self.epochs_crc {
            let _ = writeln!(text, "epochs {crc}");
        }
        if text.is_empty() {
            return text;
        }
        with_checksum(&text)
    }

    /// Reads what [`Self::format`] writes.
    pub fn parse(text: &str) -> Option<SegmentCheckpoint> {
        let offset = |field: &str| field.parse().ok().map(Offset);
        let mut parsed = SegmentCheckpoint::default();
        for line in verified_lines(text)?.lines() {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["segment", base, end, size_bytes] => {
                    let segment = ListedSegment {
                        end: offset(end)?,
                        size_bytes: size_bytes.parse().ok()?,
                    };
                    parsed.segments.insert(offset(base)?, segment);
                }
                ["gap", from, to] => parsed.gaps.push(offset(from)?..offset(to)?),
                ["damaged", base] => parsed.damaged.push(offset(base)?),
                ["epochs", crc] => parsed.epochs_crc = Some(crc.parse().ok()?),
                _ => return None,
            }
        }
        Some(parsed)
    }
}
