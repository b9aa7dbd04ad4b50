//! What the leader has just appended to a segment. Followers and the consumers at the end of the log read it at once, and
//! would otherwise each need system calls to copy a small batch, or to find out that a large one is in the page cache.
//!
//! The bytes at a position of a [`Segment`] never change, so the copy cannot become stale.

use std::io::IoSlice;

use bytes::Bytes;

use super::Segment;

/// For a larger batch, reading it back is a small part of the cost.
const COPIED_BYTES_MAX: usize = 4096;
/// Older appends do not count as recent, so that even a small page cache has all that do.
const RECENT_BYTES_MAX: u32 = 1 << 20;

/// Where the bytes of a slice can be found without the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Cached {
    #[default]
    Unknown,
    /// They were written so recently that they are in the page cache.
    PageCache,
    /// They are one small batch, and this is a copy.
    Copied(Bytes),
}

#[derive(Debug)]
pub(super) struct RecentAppends {
    from: u32,
    /// The position and the bytes of the newest small batch.
    copy: Option<(u32, Bytes)>,
}

impl Segment {
    /// Records that `parts` have just been appended as one batch.
    pub(crate) fn remember_append(&self, parts: &[IoSlice<'_>]) {
        let size: usize = parts.iter().map(|part| part.len()).sum();
        let position = self.size() - size as u32;
        let copy = (size <= COPIED_BYTES_MAX).then(|| (position, concatenate(parts, size)));
        let mut indexes = self.indexes_mut();
        let from = indexes.recent.as_ref().map_or(position, |recent| recent.from);
        let from = from.max(position.saturating_sub(RECENT_BYTES_MAX));
        indexes.recent = Some(RecentAppends { from, copy });
    }

    /// Looks up a range of the file. Never waits.
    pub(crate) fn cached(&self, position: u32, size: u32) -> Cached {
        let Ok(indexes) = self.indexes.try_read() else {
            return Cached::Unknown;
        };
        match &indexes.recent {
            Some(RecentAppends {
                copy: Some((start, bytes)),
                ..
            }) if *start == position && bytes.len() == size as usize => Cached::Copied(bytes.clone()),
            Some(recent) if recent.from <= position => Cached::PageCache,
            _ => Cached::Unknown,
        }
    }

    pub(crate) fn forget_appends(&self) {
        if self.indexes().recent.is_some() {
            self.indexes_mut().recent = None;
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
