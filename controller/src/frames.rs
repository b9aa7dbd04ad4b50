//! Files of frames, `[length u32][crc32c u32][bytes]`, behind a few bytes that say what they are. Everything here blocks on the
//! disk.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use host::File;

const HEADER_BYTES: usize = 8;
/// Larger than any record: a batch is at most 4 MiB.
const FRAME_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Read and written at once.
const CHUNK_BYTES: usize = 256 * 1024;

/// Adds frames to a file.
#[derive(Debug)]
pub struct Writer {
    file: Arc<dyn File>,
    at: u64,
    open: BytesMut,
}

impl Writer {
    /// Begins a file anew.
    pub fn begin(file: Arc<dyn File>, magic: &[u8]) -> io::Result<Writer> {
        let mut writer = Writer::resume(file, 0)?;
        writer.open.put_slice(magic);
        Ok(writer)
    }

    /// Goes on at a place; what stood behind it is gone.
    pub fn resume(file: Arc<dyn File>, at: u64) -> io::Result<Writer> {
        file.set_len(at)?;
        let open = BytesMut::new();
        Ok(Writer { file, at, open })
    }

    /// One more frame.
    pub fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        self.open.put_u32(length);
        self.open.put_u32(crc32c::crc32c(bytes));
        self.open.put_slice(bytes);
        if CHUNK_BYTES <= self.open.len() {
            self.flush()?;
        }
        Ok(())
    }

    /// Hands what was put to the kernel.
    pub fn flush(&mut self) -> io::Result<()> {
        let bytes = self.open.split();
        self.file.write_at(&bytes, self.at)?;
        self.at += bytes.len() as u64;
        Ok(())
    }

    /// Makes it durable.
    pub fn sync(&mut self) -> io::Result<()> {
        self.flush()?;
        self.file.sync_data()
    }

    /// How much the kernel has.
    pub fn size_bytes(&self) -> u64 {
        self.at
    }
}

/// Reads the frames that a file had when it was opened. What is not as it was written is `InvalidData`.
#[derive(Debug)]
pub struct Reader {
    file: Arc<dyn File>,
    at: u64,
    end: u64,
    held: BytesMut,
}

impl Reader {
    /// Behind the first bytes, which must be these.
    pub fn open(file: Arc<dyn File>, magic: &[u8]) -> io::Result<Reader> {
        let (end, held) = (file.len()?, BytesMut::new());
        let mut reader = Reader {
            file,
            at: 0,
            end,
            held,
        };
        match reader.take(magic.len())? == magic {
            true => Ok(reader),
            false => Err(damaged("a file of another kind, or of a newer release")),
        }
    }

    /// The next frame.
    pub fn frame(&mut self) -> io::Result<Bytes> {
        let mut header = self.take(HEADER_BYTES)?;
        let (length, checksum) = (header.get_u32() as usize, header.get_u32());
        if FRAME_BYTES_MAX < length {
            return Err(damaged("a record is larger than any record"));
        }
        let bytes = self.take(length)?;
        match crc32c::crc32c(&bytes) == checksum {
            true => Ok(bytes),
            false => Err(damaged("a record does not fit its checksum")),
        }
    }

    /// Where the next frame begins.
    pub fn position(&self) -> u64 {
        self.at - self.held.len() as u64
    }

    /// Whether nothing follows.
    pub fn is_at_end(&self) -> bool {
        self.position() == self.end
    }

    fn take(&mut self, count: usize) -> io::Result<Bytes> {
        let held = self.held.len();
        if held < count {
            let left = usize::try_from(self.end - self.at).unwrap_or(usize::MAX);
            let more = (count - held).max(CHUNK_BYTES).min(left);
            if held + more < count {
                return Err(damaged("a file that is cut short"));
            }
            self.held.resize(held + more, 0);
            self.file.read_exact_at(&mut self.held[held..], self.at)?;
            self.at += more as u64;
        }
        Ok(self.held.split_to(count).freeze())
    }
}

fn damaged(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
