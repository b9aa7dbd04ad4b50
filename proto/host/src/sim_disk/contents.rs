//! What one file holds: what readers see, what a power loss leaves, and how the one becomes the other.
//!
//! As Linux does it with ext4. What is written lies in the page cache, page by page. When the disk refuses a page, the error
//! is told once to each handle that was open then, or to the first that is opened later if nobody has heard of it; the page
//! counts as clean from then on. Readers go on seeing what was written, also after the process has ended, and no later sync
//! writes it out: only what touches the page again does. A sync that tells of an error makes nothing durable.

use std::collections::BTreeSet;

use crate::WallMs;

/// What the kernel writes out as one.
const PAGE_SIZE: usize = 4096;

#[derive(Clone, Debug, Default)]
pub(super) struct FileContents {
    live: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<PendingWrite>,
    /// Pages that the disk refused, and that nobody has written to since.
    failed_pages: BTreeSet<usize>,
    errors: ErrSeq,
    /// How many handles are open: as long as there is one, a file without a name takes room.
    pub handles: usize,
    pub modified: WallMs,
}

/// Which errors of a file were told, as the kernel's `errseq_t` keeps it.
#[derive(Clone, Copy, Debug, Default)]
struct ErrSeq {
    count: u64,
    is_reported: bool,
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
    pub fn new(modified: WallMs) -> Self {
        Self {
            modified,
            ..Self::default()
        }
    }

    pub fn live(&self) -> &[u8] {
        &self.live
    }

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

    /// Whole pages are to be written out, whoever wrote what in them.
    fn redirty_pages(&mut self, pages: std::ops::Range<usize>) {
        self.failed_pages.retain(|page| !pages.contains(page));
        let at = pages.start * PAGE_SIZE;
        let end = (pages.end * PAGE_SIZE).min(self.live.len());
        let bytes = self.live[at..end].to_vec();
        self.unsynced.push(PendingWrite::Bytes { at, bytes });
    }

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

    /// Everything becomes durable, apart from what counts as clean and never was.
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

    /// The disk refuses every page that is to be written out. How long the file is, and which blocks it has, is written
    /// down elsewhere, and gets there.
    pub fn fail_writeback(&mut self) {
        let unsynced = std::mem::take(&mut self.unsynced);
        if unsynced.is_empty() {
            return;
        }
        let len = self.live.len();
        let pages = unsynced.iter().flat_map(PendingWrite::pages);
        self.failed_pages
            .extend(pages.filter(|page| page * PAGE_SIZE < len));
        // Blocks that were cut off are not the file's any more.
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
        if self.errors.is_reported || self.errors.count == 0 {
            self.errors.count += 1;
            self.errors.is_reported = false;
        }
    }

    /// Which errors a handle that is opened now need not be told of.
    pub fn seen_errors(&self) -> u64 {
        match self.errors.is_reported {
            true => self.errors.count,
            false => 0,
        }
    }

    /// Whether there is an error that a handle does not know of; it does then.
    pub fn report_error(&mut self, seen: &mut u64) -> bool {
        if *seen == self.errors.count {
            return false;
        }
        *seen = self.errors.count;
        self.errors.is_reported = true;
        true
    }

    /// The page cache has no room: what counts as clean is read from the disk again.
    pub fn evict_clean_pages(&mut self) {
        for page in std::mem::take(&mut self.failed_pages) {
            copy_page(page, &self.durable, &mut self.live);
        }
    }

    /// A power loss: `below` chooses how many of the unsynced writes reached the disk, and how much of the next one.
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
            let (at, bytes) = (*at, bytes[..torn].to_vec());
            PendingWrite::Bytes { at, bytes }.apply(&mut self.durable);
        }
        self.live.clone_from(&self.durable);
        self.failed_pages.clear();
        self.errors = ErrSeq::default();
        self.handles = 0;
    }

    /// Flips a bit wherever the byte is; false behind the end.
    pub fn flip_bit(&mut self, at: usize, bit: u8) -> bool {
        let flip = |byte: &mut u8| *byte ^= 1 << (bit % 8);
        let Some(byte) = self.live.get_mut(at) else {
            return false;
        };
        flip(byte);
        self.durable.get_mut(at).into_iter().for_each(flip);
        // What is written out later is what readers see.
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

/// What `from` does not have is zero.
fn copy_page(page: usize, from: &[u8], buf: &mut [u8]) {
    let start = page * PAGE_SIZE;
    for (at, byte) in buf.iter_mut().enumerate().skip(start).take(PAGE_SIZE) {
        *byte = from.get(at).copied().unwrap_or(0);
    }
}
