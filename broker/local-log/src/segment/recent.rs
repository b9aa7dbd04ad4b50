//! What the leader has just appended to a segment. Followers and the consumers at the end of the log read it at once, and
//! would otherwise each need system calls to copy a small batch, or to find out that a large one is in the page cache.
//!
//! The bytes at a position of a `Segment` never change, so the copy cannot become stale.

use std::io::IoSlice;

use bytes::Bytes;

/// For a larger batch, reading it back is a small part of the cost.
const COPIED_BYTES_MAX: usize = 4096;
/// Older appends do not count as recent, so that even a small page cache has all that do.
const RECENT_BYTES_MAX: u32 = 1 << 20;

/// Where the bytes of a slice can be found without the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cached {
    Unknown,
    /// They were written so recently that they are almost certainly in the page cache.
    PageCache,
    /// They are one small batch, and this is a copy.
    Copied(Bytes),
}

/// The appends since the segment last forgot them.
#[derive(Debug)]
pub(super) struct RecentAppends {
    from: u32,
    /// The position and the bytes of the newest batch, if it is small.
    copy: Option<(u32, Bytes)>,
}

impl RecentAppends {
    /// Adds the batch in `parts`, which ends at `end`, to the `earlier` appends.
    pub fn with_batch(earlier: Option<&RecentAppends>, parts: &[IoSlice<'_>], end: u32) -> RecentAppends {
        let size: usize = parts.iter().map(|part| part.len()).sum();
        let position = end - size as u32;
        let from = earlier.map_or(position, |earlier| earlier.from);
        RecentAppends {
            from: from.max(position.saturating_sub(RECENT_BYTES_MAX)),
            copy: (size <= COPIED_BYTES_MAX).then(|| (position, concatenate(parts, size))),
        }
    }

    /// Looks up a range of the file.
    pub fn find(&self, position: u32, size: u32) -> Cached {
        match &self.copy {
            Some((start, bytes)) if *start == position && bytes.len() == size as usize => {
                Cached::Copied(bytes.clone())
            }
            _ if self.from <= position => Cached::PageCache,
            _ => Cached::Unknown,
        }
    }
}

fn concatenate(parts: &[IoSlice<'_>], size: usize) -> Bytes {
    let mut bytes = Vec::with_capacity(size);
    for part in parts {
        bytes.extend_from_slice(part);
    }
    bytes.into()
}
