//! A log's journal marker, and the copy of the appended bytes that becomes its next journal entry.

use std::io::IoSlice;
use std::sync::Arc;

use ids::Offset;

use crate::journal::{ENTRY_BYTES_MAX, JournalEntry, JournalMarker};

/// A log's use of the journal. `journaling` has the rule and the transitions.
#[derive(Debug)]
pub(super) enum JournalState {
    /// The log has no marker, and none of its records depend on the journal.
    Unmarked,
    /// Earlier records may depend on the journal, but appends are not copied, so the next sync goes to the segment.
    Marked(Arc<JournalMarker>),
    /// Every append since the last sync job for records is copied, so the next sync may go to the journal.
    Buffering(Arc<JournalMarker>, AppendBuffer),
}

/// A copy of consecutive appends, with the offset and the position in the segment at which they start.
#[derive(Debug)]
pub(super) struct AppendBuffer {
    pub start_offset: Offset,
    pub position: u32,
    pub batches: Vec<u8>,
}

impl JournalState {
    /// Returns the log's marker, which may belong to a segment that has since been rolled.
    pub fn marker(&self) -> Option<&Arc<JournalMarker>> {
        match self {
            Self::Unmarked => None,
            Self::Marked(marker) | Self::Buffering(marker, _) => Some(marker),
        }
    }

    /// Copies an append. Reading it back later would not do: after a failed writeback, the file may return other bytes.
    pub fn on_appended(&mut self, position: u32, parts: &[IoSlice<'_>]) {
        let Self::Buffering(marker, buffer) = self else {
            return;
        };
        let size: usize = parts.iter().map(|part| part.len()).sum();
        let is_contiguous = position as usize == buffer.position as usize + buffer.batches.len();
        if !is_contiguous || buffer.batches.len() + size > ENTRY_BYTES_MAX {
            *self = Self::Marked(Arc::clone(marker));
            return;
        }
        buffer.batches.reserve(size);
        for part in parts {
            buffer.batches.extend_from_slice(part);
        }
    }

    /// Stops buffering, and returns the buffered appends as an entry that ends at `end`.
    pub fn take_entry(&mut self, end: Offset) -> Option<JournalEntry> {
        let Self::Buffering(marker, buffer) = self else {
            return None;
        };
        let entry = JournalEntry {
            marker: Arc::clone(marker),
            position: buffer.position,
            batches: std::mem::take(&mut buffer.batches),
            end,
        };
        *self = Self::Marked(Arc::clone(marker));
        Some(entry)
    }
}
