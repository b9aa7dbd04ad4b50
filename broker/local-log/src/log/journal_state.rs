//! A log's journal marker, and the copy of the appended bytes that becomes its next journal entry.

use std::io::IoSlice;
use std::sync::Arc;

use ids::Offset;

use crate::journal::JournalMarker;

/// Writing more than this a second time costs more than a sync of the segment.
const ENTRY_BYTES_MAX: usize = 128 * 1024;

#[derive(Debug, Default)]
pub(super) struct JournalState {
    pub marker: Option<Arc<JournalMarker>>,
    /// `None` if the next sync cannot use the journal.
    pub tail: Option<Tail>,
    /// True if a power loss may bring back a removed marker.
    pub has_unsynced_removal: bool,
}

/// The bytes appended to the marker's segment since the last job for its records.
#[derive(Debug)]
pub(super) struct Tail {
    pub start: Offset,
    pub position: u32,
    pub batches: Vec<u8>,
}

impl JournalState {
    /// Copies an append. Reading it back later would not do: after a failed writeback, the file may return other bytes.
    pub fn on_appended(&mut self, position: u32, parts: &[IoSlice<'_>]) {
        let Some(tail) = &mut self.tail else { return };
        let size: usize = parts.iter().map(|part| part.len()).sum();
        let is_contiguous = tail.position as usize + tail.batches.len() == position as usize;
        if !is_contiguous || tail.batches.len() + size > ENTRY_BYTES_MAX {
            self.tail = None;
            return;
        }
        tail.batches.reserve(size);
        for part in parts {
            tail.batches.extend_from_slice(part);
        }
    }
}
