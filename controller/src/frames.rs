//! Files of frames, `[length u32][crc32c u32][bytes]`, after a magic number. All functions here block on disk I/O.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use host::File;

const HEADER_BYTES: usize = 8;
/// Larger than any record: a batch is at most 4 MiB.
const FRAME_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The I/O buffer size.
const CHUNK_BYTES: usize = 256 * 1024;

/// Appends frames to a file.
#[derive(Debug)]
pub struct FrameWriter {
    file: Arc<dyn File>,
    offset: u64,
    buffer: BytesMut,
}

impl FrameWriter {
    /// Truncates the file and writes the magic number.
    pub fn create(file: Arc<dyn File>, magic: &[u8]) -> io::Result<FrameWriter> {
        let mut writer = FrameWriter::resume(file, 0)?;
        writer.buffer.put_slice(magic);
        Ok(writer)
    }

    /// Truncates the file at `at` and continues writing there.
    pub fn resume(file: Arc<dyn File>, at: u64) -> io::Result<FrameWriter> {
        file.set_len(at)?;
        let buffer = BytesMut::new();
        Ok(FrameWriter {
            file,
            offset: at,
            buffer,
        })
    }

    /// Appends a frame.
    pub fn write_frame(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        self.buffer.put_u32(length);
        self.buffer.put_u32(crc32c::crc32c(bytes));
        self.buffer.put_slice(bytes);
        if self.buffer.len() >= CHUNK_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Writes the buffered bytes to the file.
    pub fn flush(&mut self) -> io::Result<()> {
        let bytes = self.buffer.split();
        self.file.write_at(&bytes, self.offset)?;
        self.offset += bytes.len() as u64;
        Ok(())
    }

    /// Flushes and fsyncs the file.
    pub fn sync(&mut self) -> io::Result<()> {
        self.flush()?;
        self.file.sync_data()
    }

    /// Returns the number of bytes flushed.
    pub fn size_bytes(&self) -> u64 {
        self.offset
    }
}

/// Reads the frames that a file had when it was opened. Corruption is reported as `InvalidData`.
#[derive(Debug)]
pub struct FrameReader {
    file: Arc<dyn File>,
    offset: u64,
    end: u64,
    buffer: BytesMut,
}

impl FrameReader {
    /// Opens a file and checks its magic number.
    pub fn open(file: Arc<dyn File>, magic: &[u8]) -> io::Result<FrameReader> {
        let end = file.len()?;
        let buffered = BytesMut::new();
        let mut reader = FrameReader {
            file,
            offset: 0,
            end,
            buffer: buffered,
        };
        if reader.read_exact(magic.len())? == magic {
            Ok(reader)
        } else {
            Err(corrupt_data(
                "unknown file format; a newer release may have written the file",
            ))
        }
    }

    /// Reads the next frame.
    pub fn read_frame(&mut self) -> io::Result<Bytes> {
        let mut header = self.read_exact(HEADER_BYTES)?;
        let length = header.get_u32() as usize;
        let checksum = header.get_u32();
        if length > FRAME_BYTES_MAX {
            return Err(corrupt_data("a record exceeds the maximum record size"));
        }
        let bytes = self.read_exact(length)?;
        if crc32c::crc32c(&bytes) == checksum {
            Ok(bytes)
        } else {
            Err(corrupt_data("record checksum mismatch"))
        }
    }

    /// Returns the position of the next frame.
    pub fn position(&self) -> u64 {
        self.offset - self.buffer.len() as u64
    }

    /// Returns true at the end of the file.
    pub fn is_at_end(&self) -> bool {
        self.position() == self.end
    }

    fn read_exact(&mut self, count: usize) -> io::Result<Bytes> {
        let buffered = self.buffer.len();
        if buffered < count {
            let left = usize::try_from(self.end - self.offset).unwrap_or(usize::MAX);
            let more = (count - buffered).max(CHUNK_BYTES).min(left);
            if buffered + more < count {
                return Err(corrupt_data("the file is truncated"));
            }
            self.buffer.resize(buffered + more, 0);
            self.file
                .read_exact_at(&mut self.buffer[buffered..], self.offset)?;
            self.offset += more as u64;
        }
        Ok(self.buffer.split_to(count).freeze())
    }
}

fn corrupt_data(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
