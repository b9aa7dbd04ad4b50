//! Ensures that file bytes are in the page cache before they are sent, so that a network thread never waits for the
//! disk.
//!
//! This module must not send.

use std::io;
use std::sync::Arc;

use super::response::FileSlice;

/// Returns true if the slice's first or last byte is not in the page cache.
pub fn is_cold(slice: &FileSlice) -> bool {
    let Some(file) = slice.file.as_fd() else {
        return false;
    };
    let last = slice.position + slice.size as u64 - 1;
    [slice.position, last].into_iter().any(|at| {
        let mut byte = [0_u8];
        let mut into = [io::IoSliceMut::new(&mut byte)];
        let read = rustix::io::preadv2(file, &mut into, at, rustix::io::ReadWriteFlags::NOWAIT);
        matches!(read, Err(rustix::io::Errno::AGAIN))
    })
}

/// Fills `into` with the slice if all of it is in the page cache. Returns true on success.
pub fn read_if_cached(slice: &FileSlice, into: &mut [u8]) -> bool {
    slice.file.as_fd().is_some_and(|file| {
        let into = &mut [io::IoSliceMut::new(into)];
        rustix::io::preadv2(file, into, slice.position, rustix::io::ReadWriteFlags::NOWAIT) == Ok(slice.size)
    })
}

/// Reads the slice into the page cache on a blocking thread.
pub async fn prefetch(slice: &FileSlice) -> io::Result<()> {
    const STEP: usize = 128 * 1024;
    let file = Arc::clone(&slice.file);
    let (at, size) = (slice.position, slice.size);
    let read = tokio::task::spawn_blocking(move || {
        let mut scratch = vec![0; STEP.min(size)];
        let mut done = 0;
        while done < size {
            let step = scratch.len().min(size - done);
            file.read_exact_at(&mut scratch[..step], at + done as u64)?;
            done += step;
        }
        io::Result::Ok(())
    });
    read.await.map_err(io::Error::other)?
}
