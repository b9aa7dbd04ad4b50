//! The contents of one simulated file: what readers see, what survives a power loss, and how data moves between the
//! two.
//!
//! It models Linux with ext4. Writes go to the page cache, page by page. If writing a page back fails, the error is
//! reported once to each handle that was open at the time, or to the first handle opened later if none has seen it. The
//! page is then marked clean. Readers still see the written data, even after the process exits, but no later sync
//! writes it out unless the page is modified again. A sync that reports an error makes nothing durable.

use std::collections::BTreeSet;

use crate::WallMs;

/// The unit of writeback.
const PAGE_SIZE: usize = 4096;

#[derive(Clone, Debug, Default)]
pub(super) struct FileContents {
    live: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<PendingWrite>,
    /// Pages whose writeback failed and that have not been modified since.
    failed_pages: BTreeSet<usize>,
    errors: ErrSeq,
    /// The number of open handles. An unlinked file uses disk space while any is open.
    pub handles: usize,
    pub modified: WallMs,
}

/// Tracks which write errors were reported, like the kernel's `errseq_t`.
#[derive(Clone, Copy, Debug, Default)]
struct ErrSeq {
    count: u64,
    is_reported: bool,
    /// The last error was ENOSPC and not EIO.
    is_no_space: bool,
}

#[derive(Clone, Debug)]
enum PendingWrite {
    Bytes { at: usize, bytes: Vec<u8> },
    SetLen(usize),
}

impl PendingWrite {
    fn apply(&self, to: &mut Vec<u8>) {
        match self {
            PendingWrite::SetLen(len) => to.resize(*len, 0),
            PendingWrite::Bytes { at, bytes } => {
                let end = at + bytes.len();
                if to.len() < end {
                    to.resize(end, 0);
                }
                to[*at..end].copy_from_slice(bytes);
            }
        }
    }

    fn pages(&self) -> std::ops::Range<usize> {
        match self {
            PendingWrite::SetLen(_) => 0..0,
            PendingWrite::Bytes { at, bytes } => at / PAGE_SIZE..(at + bytes.len()).div_ceil(PAGE_SIZE),
        }
    }
}

impl FileContents {
    /// Creates an empty file.
    pub fn new(modified: WallMs) -> Self {
        Self {
            modified,
            ..Self::default()
        }
    }

    /// Returns the contents as readers see them.
    pub fn live(&self) -> &[u8] {
        &self.live
    }

    /// Writes to the page cache. The data is not durable until it is synced.
    pub fn write(&mut self, at: usize, bytes: Vec<u8>) {
        let write = PendingWrite::Bytes { at, bytes };
        write.apply(&mut self.live);
        let pages = write.pages();
        let has_failed_page = self.failed_pages.range(pages.clone()).next().is_some();
        self.unsynced.push(write);
        if has_failed_page {
            self.redirty_pages(pages);
        }
    }

    /// Marks whole pages dirty again, including bytes from earlier writes.
    fn redirty_pages(&mut self, pages: std::ops::Range<usize>) {
        self.failed_pages.retain(|page| !pages.contains(page));
        let at = pages.start * PAGE_SIZE;
        let end = (pages.end * PAGE_SIZE).min(self.live.len());
        let bytes = self.live[at..end].to_vec();
        self.unsynced.push(PendingWrite::Bytes { at, bytes });
    }

    /// Truncates the file or extends it with zeros.
    pub fn set_len(&mut self, to: usize) {
        let shorter = to < self.live.len();
        self.live.resize(to, 0);
        self.unsynced.push(PendingWrite::SetLen(to));
        // The rest of the last page is filled with zeros, and written out with it.
        let boundary = to / PAGE_SIZE;
        if shorter && !to.is_multiple_of(PAGE_SIZE) && self.failed_pages.contains(&boundary) {
            self.redirty_pages(boundary..boundary + 1);
        }
        self.failed_pages.retain(|page| page * PAGE_SIZE < to);
    }

    /// Makes everything durable, except the pages that are marked clean after a failed writeback.
    pub fn sync(&mut self) {
        self.unsynced.clear();
        if self.failed_pages.is_empty() {
            return self.durable.clone_from(&self.live);
        }
        let before = std::mem::replace(&mut self.durable, self.live.clone());
        for page in &self.failed_pages {
            copy_page(*page, &before, &mut self.durable);
        }
    }

    /// Fails the writeback of every dirty page. The file's length and block map are stored separately and still reach
    /// the disk.
    pub fn fail_writeback(&mut self, is_no_space: bool) {
        let unsynced = std::mem::take(&mut self.unsynced);
        if unsynced.is_empty() {
            return;
        }
        let len = self.live.len();
        let pages = unsynced.iter().flat_map(PendingWrite::pages);
        self.failed_pages
            .extend(pages.filter(|page| page * PAGE_SIZE < len));
        // Truncated blocks no longer belong to the file.
        let truncations = unsynced.iter().filter_map(|write| match write {
            PendingWrite::SetLen(to) => Some(to.next_multiple_of(PAGE_SIZE)),
            PendingWrite::Bytes { .. } => None,
        });
        if let Some(boundary) = truncations.min() {
            self.durable.truncate(boundary);
        }
        if self.durable.len() != len {
            self.unsynced.push(PendingWrite::SetLen(len));
        }
        self.errors.is_no_space = is_no_space;
        if self.errors.is_reported || self.errors.count == 0 {
            self.errors.count += 1;
            self.errors.is_reported = false;
        }
    }

    /// Returns the error count that a newly opened handle treats as already seen.
    pub fn seen_errors(&self) -> u64 {
        if self.errors.is_reported {
            self.errors.count
        } else {
            0
        }
    }

    /// Returns true if there is an error that the handle has not seen, and marks it as seen.
    pub fn report_error(&mut self, seen: &mut u64) -> bool {
        if *seen == self.errors.count {
            return false;
        }
        *seen = self.errors.count;
        self.errors.is_reported = true;
        true
    }

    /// Returns true if the last writeback failed for lack of space.
    pub fn lacked_space(&self) -> bool {
        self.errors.is_no_space
    }

    /// Returns true if these bytes would survive a power loss.
    pub fn has_durable(&self, bytes: &[u8]) -> bool {
        self.durable
            .windows(bytes.len())
            .rev()
            .any(|window| window == bytes)
    }

    /// Simulates memory pressure: clean pages are evicted and read from the disk again.
    pub fn evict_clean_pages(&mut self) {
        for page in std::mem::take(&mut self.failed_pages) {
            copy_page(page, &self.durable, &mut self.live);
        }
    }

    /// Simulates a power loss. `random_below` chooses how many unsynced writes reached the disk, and how much of the
    /// next one.
    pub fn crash(&mut self, random_below: impl Fn(u64) -> u64) {
        let unsynced = std::mem::take(&mut self.unsynced);
        let kept = random_below(unsynced.len() as u64 + 1) as usize;
        for write in &unsynced[..kept] {
            write.apply(&mut self.durable);
        }
        if let Some(PendingWrite::Bytes { at, bytes }) = unsynced.get(kept)
            && random_below(2) == 0
        {
            let torn = random_below(bytes.len() as u64 + 1) as usize;
            let at = *at;
            let bytes = bytes[..torn].to_vec();
            PendingWrite::Bytes { at, bytes }.apply(&mut self.durable);
        }
        self.live.clone_from(&self.durable);
        self.failed_pages.clear();
        self.errors = ErrSeq::default();
        self.handles = 0;
    }

    /// Flips a bit in every copy of a byte. Returns false if `at` is past the end.
    pub fn flip_bit(&mut self, at: usize, bit: u8) -> bool {
        let flip = |byte: &mut u8| *byte ^= 1 << (bit % 8);
        let Some(byte) = self.live.get_mut(at) else {
            return false;
        };
        flip(byte);
        self.durable.get_mut(at).into_iter().for_each(flip);
        // Pending writes must match what readers see.
        for write in &mut self.unsynced {
            if let PendingWrite::Bytes { at: start, bytes } = write
                && let Some(byte) = at.checked_sub(*start).and_then(|at| bytes.get_mut(at))
            {
                flip(byte);
            }
        }
        true
    }
}

/// Bytes past the end of `from` are zero.
fn copy_page(page: usize, from: &[u8], buf: &mut [u8]) {
    let start = page * PAGE_SIZE;
    for (at, byte) in buf.iter_mut().enumerate().skip(start).take(PAGE_SIZE) {
        *byte = from.get(at).copied().unwrap_or(0);
    }
}
