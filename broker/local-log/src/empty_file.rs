//! The segment file that readers see while a log has no directory.

use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;

use host::{File, WallMs};

/// A read-only file without contents.
#[derive(Debug)]
pub(crate) struct EmptyFile;

fn read_only() -> io::Result<()> {
    Err(io::Error::other("the log has no directory yet"))
}

impl File for EmptyFile {
    fn read_at(&self, _buf: &mut [u8], _at: u64) -> io::Result<usize> {
        Ok(0)
    }

    fn write_at(&self, _bytes: &[u8], _at: u64) -> io::Result<()> {
        read_only()
    }

    fn write_vectored_at(&self, _parts: &[IoSlice<'_>], _at: u64) -> io::Result<()> {
        read_only()
    }

    fn len(&self) -> io::Result<u64> {
        Ok(0)
    }

    fn set_len(&self, _len: u64) -> io::Result<()> {
        read_only()
    }

    fn allocate(&self, _at: u64, _size_bytes: u64) -> io::Result<()> {
        read_only()
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        Ok(())
    }

    fn modified(&self) -> io::Result<WallMs> {
        Ok(WallMs::default())
    }

    fn set_modified(&self, _time: WallMs) -> io::Result<()> {
        read_only()
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}
