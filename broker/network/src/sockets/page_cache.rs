//! Finds out whether file bytes are in the page cache, so that a network thread sends them without waiting for the disk.
//!
//! This module must not send.

use std::os::fd::BorrowedFd;

use rustix::fs::{Advice, fadvise};

use super::response::FileSlice;

/// `sendfile` has no option not to wait, so a slice is probed at both ends and at this distance. Readahead and
/// eviction both work through a log in order, and rarely leave holes.
const PROBE_INTERVAL: usize = 512 * 1024;

/// Returns true if the slice, which is not empty, seems to be in the page cache.
pub fn is_cached(slice: &FileSlice) -> bool {
    let mut probes = (0..slice.size).step_by(PROBE_INTERVAL).chain([slice.size - 1]);
    let is_readable = |at: usize| slice.file.read_at(&mut [0], slice.position + at as u64).is_ok();
    host::without_waiting(|| probes.all(is_readable)) == Some(true)
}

/// Doubles the readahead of a file. A consumer of a backlog then often finds its next slice in the page cache.
pub fn increase_readahead(file: BorrowedFd<'_>) {
    // The advice only affects speed.
    let _ = fadvise(file, 0, None, Advice::Sequential);
}

/// Fills `into` with the slice if all of it is in the page cache. Returns true on success.
pub fn read_if_cached(slice: &FileSlice, into: &mut [u8]) -> bool {
    host::without_waiting(|| slice.file.read_exact_at(into, slice.position).is_ok()) == Some(true)
}
