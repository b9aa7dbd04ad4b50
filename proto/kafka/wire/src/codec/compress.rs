//! Streaming compression that discards output beyond a size limit.

use std::io::{self, Write};

use flate2::write::GzEncoder;
use lz4_flex::frame::FrameEncoder;

use super::kind::Codec;
use super::{compress, gzip, lz4, snappy, zstd};

/// Input up to this size is compressed in one call, which is faster and compresses better.
const ONE_SHOT_MAX: usize = 1 << 20;

/// A streaming compressor.
pub struct Compressor {
    codec: Codec,
    level: Option<i32>,
    limit: usize,
    state: State,
}

enum State {
    /// The uncompressed input so far.
    Buffered(Vec<u8>),
    Plain(LimitedSink),
    Gzip(Box<GzEncoder<LimitedSink>>),
    Snappy(LimitedSink),
    Lz4(Box<FrameEncoder<LimitedSink>>),
    Zstd(Box<::zstd::stream::write::Encoder<'static, LimitedSink>>),
}

/// The result of compression.
#[derive(Debug, PartialEq, Eq)]
pub struct Compressed {
    /// The compressed size.
    pub size: usize,
    /// `None` if the size exceeds the limit.
    pub bytes: Option<Vec<u8>>,
}

impl Compressor {
    /// Creates a compressor. Output beyond `limit` bytes is counted but not kept. `level` is as in [`super::compress`].
    pub fn new(codec: Codec, level: Option<i32>, limit: usize) -> Compressor {
        Compressor {
            codec,
            level,
            limit,
            state: State::Buffered(Vec::new()),
        }
    }

    /// Appends input.
    ///
    /// # Panics
    /// Never in practice, because compressing into memory cannot fail.
    pub fn append(&mut self, plain: &[u8]) {
        if let State::Buffered(text) = &mut self.state {
            if text.len().saturating_add(plain.len()) <= ONE_SHOT_MAX {
                text.extend_from_slice(plain);
                return;
            }
            let text = std::mem::take(text);
            self.state = self.streaming_state();
            self.write(&text);
        }
        self.write(plain);
    }

    fn streaming_state(&self) -> State {
        let mut sink = LimitedSink {
            size: 0,
            limit: self.limit,
            bytes: Vec::new(),
        };
        match self.codec {
            Codec::None => State::Plain(sink),
            Codec::Gzip => State::Gzip(Box::new(gzip::encoder(self.level, sink))),
            Codec::Snappy => {
                sink.put(&snappy::HEADER);
                State::Snappy(sink)
            }
            Codec::Lz4 => State::Lz4(Box::new(lz4::encoder(sink))),
            Codec::Zstd => State::Zstd(Box::new(zstd::encoder(self.level, sink))),
        }
    }

    fn write(&mut self, plain: &[u8]) {
        let written = match &mut self.state {
            State::Buffered(text) => text.write_all(plain),
            State::Plain(sink) => sink.write_all(plain),
            State::Gzip(encoder) => encoder.write_all(plain),
            State::Snappy(sink) => {
                snappy::each_block(plain, |part| sink.put(part));
                Ok(())
            }
            State::Lz4(encoder) => encoder.write_all(plain),
            State::Zstd(encoder) => encoder.write_all(plain),
        };
        written.expect("writing to memory cannot fail");
    }

    /// Finishes the compression.
    ///
    /// # Panics
    /// Never in practice. See [`Compressor::append`].
    pub fn finish(self) -> Compressed {
        let sink = match self.state {
            State::Buffered(text) => {
                let bytes = match self.codec {
                    Codec::None => text,
                    codec => compress(codec, self.level, &text),
                };
                let size = bytes.len();
                let bytes = (size <= self.limit).then_some(bytes);
                return Compressed { size, bytes };
            }
            State::Plain(sink) | State::Snappy(sink) => sink,
            State::Gzip(encoder) => encoder.finish().expect("writing to memory cannot fail"),
            State::Lz4(encoder) => encoder.finish().expect("writing to memory cannot fail"),
            State::Zstd(encoder) => encoder.finish().expect("writing to memory cannot fail"),
        };
        Compressed {
            size: sink.size,
            bytes: (sink.size <= sink.limit).then_some(sink.bytes),
        }
    }
}

/// An output buffer that only counts bytes once they exceed its limit.
struct LimitedSink {
    size: usize,
    limit: usize,
    bytes: Vec<u8>,
}

impl LimitedSink {
    fn put(&mut self, part: &[u8]) {
        self.size = self.size.saturating_add(part.len());
        if self.size <= self.limit {
            self.bytes.extend_from_slice(part);
        } else {
            self.bytes = Vec::new();
        }
    }
}

impl Write for LimitedSink {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        self.put(part);
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
