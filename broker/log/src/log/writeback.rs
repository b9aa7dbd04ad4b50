//! Paced writeback: what was appended goes to the disk piece by piece, and not in the bursts in which the kernel would write
//! gigabytes and hold every writer up.
//!
//! Must not: promise anything. Only a sync moves the recovery point.

use std::sync::Arc;

use host::File;

use super::Log;

/// No page of Linux is larger, and all lie at multiples of their size: none that is being written to the disk is appended to.
const CHUNK_BYTES: u32 = 2 << 20;

/// Whole pieces of a segment that nobody has begun to write to the disk.
#[derive(Debug)]
pub struct Writeback {
    file: Arc<dyn File>,
    from: u32,
    upto: u32,
}

impl Writeback {
    /// Has the system begin with it. Blocks while the disk has too much to do.
    pub fn start(&self) {
        self.file
            .start_writeback(self.from.into(), (self.upto - self.from).into());
    }
}

impl Log {
    /// What has become due since this was asked last; to be asked after an append.
    pub fn next_writeback(&mut self) -> Option<Writeback> {
        let segment = self.active_segment();
        let (from, upto) = (
            self.active.written_back,
            segment.size() / CHUNK_BYTES * CHUNK_BYTES,
        );
        if upto <= from {
            return None;
        }
        let file = segment.log.get().ok()?;
        self.active.written_back = upto;
        Some(Writeback { file, from, upto })
    }
}
