//! Zstandard frames. Each thread caches a context, because creating one costs as much as a small batch.
//!
//! A decoder keeps as much output as the frame's window size, so a few bytes of input could demand a lot of memory.
//! Encoders normally choose windows up to [`WINDOW_UNRESTRICTED_MAX`]. The highest levels choose larger ones regardless
//! of the input size, and those are accepted only for small content.

use std::cell::RefCell;
use std::fmt;
use std::io::Write;

use ::zstd::stream::raw::{Decoder, InBuffer, Operation, OutBuffer};
use ::zstd::stream::write::Encoder;
use ::zstd::{DEFAULT_COMPRESSION_LEVEL, bulk};

use super::budget::{Budget, CHUNK_SIZE};
use super::kind::{Codec, CodecError};

/// The largest window for a frame of any length, in bytes. Levels up to 19 never exceed it.
const WINDOW_UNRESTRICTED_MAX: u64 = 8 << 20;
/// The largest accepted window, which is that of level 22.
const WINDOW_MAX: u64 = 128 << 20;
/// The maximum content of a frame with a window above [`WINDOW_UNRESTRICTED_MAX`], in bytes.
const LARGE_WINDOW_CONTENT_MAX: u64 = 32 << 20;
/// A decoder that filled a larger window is not cached.
const CACHED_DECODER_WINDOW_MAX: u64 = 2 << 20;

const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// The frame descriptor flag that means that the content size is the window size.
const SINGLE_SEGMENT: u8 = 0x20;

thread_local! {
    static DECODER: RefCell<Option<Decoder<'static>>> = const { RefCell::new(None) };
}

/// A decoder for a sequence of frames.
pub(super) struct Frames<'a> {
    /// `None` before the first chunk and after the last.
    decoder: Option<Decoder<'static>>,
    stored: &'a [u8],
    /// The current frame. The input may end between frames, so empty input gives empty output, as in Java.
    frame: Option<Frame>,
    /// The most window memory that any frame has used so far, in bytes.
    filled: u64,
}

#[derive(Debug)]
struct Frame {
    window: u64,
    decompressed: u64,
}

impl<'a> Frames<'a> {
    pub(super) fn new(stored: &'a [u8]) -> Frames<'a> {
        Frames {
            decoder: None,
            stored,
            frame: None,
            filled: 0,
        }
    }

    pub(super) fn append_next(&mut self, budget: &mut Budget, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        if self.frame.is_none() && self.stored.is_empty() {
            self.release_decoder();
            return Ok(());
        }
        let mut decoder = match self.decoder.take().or_else(|| DECODER.take()) {
            Some(decoder) => decoder,
            None => Decoder::new().map_err(|error| Codec::Zstd.corrupt(error))?,
        };
        // A decoder that fails in the middle of a frame is dropped.
        self.run(&mut decoder, budget, plain)?;
        self.decoder = Some(decoder);
        Ok(())
    }

    /// Appends at least one byte, unless the input has ended.
    fn run(
        &mut self,
        decoder: &mut Decoder<'static>,
        budget: &mut Budget,
        plain: &mut Vec<u8>,
    ) -> Result<(), CodecError> {
        let corrupt = |error| Codec::Zstd.corrupt(error);
        while self.frame.is_some() || !self.stored.is_empty() {
            let frame = match &mut self.frame {
                Some(frame) => frame,
                none => none.insert(Frame::begin(self.stored)?),
            };
            if plain.len() == plain.capacity() {
                plain.reserve(budget.remaining().saturating_add(1).min(CHUNK_SIZE));
            }
            let before = plain.len();
            let mut input = InBuffer::around(self.stored);
            let mut output = OutBuffer::around_pos(plain, before);
            let hint = decoder.run(&mut input, &mut output).map_err(corrupt)?;
            let read = input.pos();
            self.stored = &self.stored[read..];
            let given = plain[before..].len();
            budget.consume(given)?;
            frame.record_output(given)?;
            if hint == 0 {
                self.filled = self.filled.max(frame.window.min(frame.decompressed));
                self.frame = None;
                decoder.reinit().map_err(corrupt)?;
            } else if (read, given) == (0, 0) {
                return Err(Codec::Zstd.corrupt("truncated frame"));
            }
            if given > 0 {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Returns the decoder to this thread's cache.
    fn release_decoder(&mut self) {
        let decoder = self.decoder.take();
        if self.filled <= CACHED_DECODER_WINDOW_MAX && decoder.is_some() {
            DECODER.set(decoder);
        }
    }
}

impl fmt::Debug for Frames<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Frames").field("frame", &self.frame).finish()
    }
}

impl Frame {
    fn begin(stored: &[u8]) -> Result<Frame, CodecError> {
        // The decoder reports a corrupt or truncated header itself.
        let window = window(stored).unwrap_or(0);
        if window > WINDOW_MAX {
            return Err(Codec::Zstd.corrupt(format!(
                "a window of {window} bytes exceeds the limit of {WINDOW_MAX}; compression level 19 and \
                 below use smaller windows"
            )));
        }
        Ok(Frame {
            window,
            decompressed: 0,
        })
    }

    fn record_output(&mut self, size: usize) -> Result<(), CodecError> {
        self.decompressed = self.decompressed.saturating_add(size as u64);
        if self.window > WINDOW_UNRESTRICTED_MAX && self.decompressed > LARGE_WINDOW_CONTENT_MAX {
            return Err(Codec::Zstd.corrupt(format!(
                "a frame with a window of {} bytes decompresses to more than {LARGE_WINDOW_CONTENT_MAX} \
                 bytes; compression level 19 and below use smaller windows",
                self.window
            )));
        }
        Ok(())
    }
}

/// Returns the window size from a frame header.
fn window(frame: &[u8]) -> Option<u64> {
    let (descriptor, rest) = frame.strip_prefix(&MAGIC)?.split_first()?;
    if descriptor & SINGLE_SEGMENT == 0 {
        let byte = rest.first()?;
        // The window is a power of two from 1 KiB, plus some eighths of it.
        let eighth = 128_u64 << (byte >> 3);
        return eighth.checked_mul(u64::from(8 | (byte & 7)));
    }
    let dictionary_id = [0, 1, 2, 4][usize::from(descriptor & 3)];
    let size = 1 << (descriptor >> 6);
    let mut bytes = [0; 8];
    bytes[..size].copy_from_slice(rest.get(dictionary_id..)?.get(..size)?);
    let content = u64::from_le_bytes(bytes);
    // A two-byte content size has an offset of 256.
    content.checked_add(if size == 2 { 256 } else { 0 })
}

/// Creates an encoder for one frame of unknown length.
pub(super) fn encoder<W: Write>(level: Option<i32>, out: W) -> Encoder<'static, W> {
    let level = level.unwrap_or(DEFAULT_COMPRESSION_LEVEL);
    Encoder::new(out, level).expect("creating a context without a dictionary cannot fail")
}

pub(super) fn compress(level: Option<i32>, plain: &[u8]) -> Vec<u8> {
    let level = level.unwrap_or(DEFAULT_COMPRESSION_LEVEL);
    bulk::compress(plain, level)
        .expect("zstd compression must succeed, because the output buffer is sized for the worst case")
}
