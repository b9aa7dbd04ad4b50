//! Orders the segments that were found in the store into one log.
//!
//! Segments can overlap: a retry copies the same records again, and a merge or a compaction writes its result before its
//! input is deleted. The segment that was written last wins.

use std::collections::BTreeMap;
use std::ops::Range;

use ids::Offset;

use crate::format::FoundSegment;

/// A segment of the log.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    /// The end of the previous link.
    pub start: Offset,
    pub segment: FoundSegment,
}

impl Link {
    /// Returns true if the segment also has offsets of the previous link.
    pub(crate) fn overlaps(&self) -> bool {
        self.segment.offsets.start < self.start
    }

    /// Returns the offsets before the segment that no segment has.
    pub(crate) fn gap(&self) -> Option<Range<Offset>> {
        let gap = self.start..self.segment.offsets.start;
        (!gap.is_empty()).then_some(gap)
    }
}

/// Returns the longest log from `start` on.
pub(crate) fn chain(start: Offset, mut found: Vec<FoundSegment>) -> Vec<Link> {
    found.retain(|segment| !segment.offsets.is_empty() && start < segment.offsets.end);
    found.sort_by_key(|segment| segment.offsets.start);
    let mut unseen = found.into_iter().peekable();
    let mut begun = BTreeMap::new();
    let mut links = Vec::new();
    let mut end = start;
    let mut position = start;
    loop {
        while let Some(segment) = unseen.next_if(|segment| segment.offsets.start <= position) {
            begun.insert(segment.id, segment);
        }
        match (begun.pop_last(), unseen.peek()) {
            (Some((_, segment)), _) if segment.offsets.end <= position => {}
            (Some((_, segment)), _) => {
                position = segment.offsets.end;
                links.push(Link { start: end, segment });
                end = position;
            }
            (None, Some(next)) => position = next.offsets.start,
            (None, None) => return links,
        }
    }
}
