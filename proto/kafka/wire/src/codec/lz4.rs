//! LZ4 frames, as Kafka reads and writes them.
//!
//! ```text
//! magic | flags | block size class | [content size, 8 bytes] | header checksum | block* | end mark 0 | [content checksum]
//! block: size, 4 bytes, little endian, top bit set when not compressed | bytes | [block checksum]
//! ```

use std::io::Write;

use lz4_flex::block;
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

use twox_hash::XxHash32;

use super::budget::Budget;
use super::kind::{Codec, CodecError};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
/// The bits of the flag byte: version (two bits), block independence, block checksums, content size, and the bits that
/// must be zero, including the dictionary ID.
const VERSION_MASK: u8 = 0xc0;
const VERSION: u8 = 0x40;
const INDEPENDENT: u8 = 0x20;
const BLOCK_CHECKSUM: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const RESERVED: u8 = 0x03;
/// The size bit that marks an uncompressed block.
const NOT_COMPRESSED: u32 = 1 << 31;
/// LZ4 expands one byte to at most 255.
const EXPANSION_MAX: usize = 255;

/// The fields of a frame header.
#[derive(Clone, Copy, Debug)]
struct Frame {
    block_size_max: usize,
    block_checksums: bool,
}

/// The blocks of one version 1 frame with independent blocks, the only kind that Kafka accepts. As in Kafka, the
/// content size and checksum are not verified, and bytes after the frame are ignored.
#[derive(Debug)]
pub(super) struct Lz4Blocks<'a> {
    /// `None` until the header is read.
    frame: Option<Frame>,
    left: &'a [u8],
}

impl<'a> Lz4Blocks<'a> {
    pub(super) fn new(stored: &'a [u8]) -> Lz4Blocks<'a> {
        Lz4Blocks {
            frame: None,
            left: stored,
        }
    }

    /// Appends the next non-empty block.
    pub(super) fn append_next(&mut self, budget: &mut Budget, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        let frame = match self.frame {
            Some(frame) => frame,
            None => {
                let (frame, blocks) = header(self.left)?;
                self.left = blocks;
                *self.frame.insert(frame)
            }
        };
        let before = plain.len();
        while plain.len() == before {
            let Some((field, stored)) = self.next_block(frame)? else {
                return Ok(());
            };
            if field & NOT_COMPRESSED == 0 {
                decompress_block(stored, frame.block_size_max, budget, plain)?;
            } else {
                budget.consume(stored.len())?;
                plain.extend_from_slice(stored);
            }
        }
        Ok(())
    }

    /// Returns the next block and its size field, or `None` at the end mark.
    fn next_block(&mut self, frame: Frame) -> Result<Option<(u32, &'a [u8])>, CodecError> {
        let (size, rest) = self.left.split_first_chunk::<4>().ok_or_else(truncated)?;
        let field = u32::from_le_bytes(*size);
        if field == 0 {
            // Leave the end mark unconsumed, so that later calls also see the end.
            return Ok(None);
        }
        let size = (field & !NOT_COMPRESSED) as usize;
        if size > frame.block_size_max {
            return Err(Codec::Lz4.corrupt(format!("a block of {size} bytes exceeds the frame's block size")));
        }
        let (stored, mut rest) = rest.split_at_checked(size).ok_or_else(truncated)?;
        if frame.block_checksums {
            let (checksum, behind) = rest.split_first_chunk::<4>().ok_or_else(truncated)?;
            if u32::from_le_bytes(*checksum) != XxHash32::oneshot(0, stored) {
                return Err(Codec::Lz4.corrupt("block checksum mismatch"));
            }
            rest = behind;
        }
        self.left = rest;
        Ok(Some((field, stored)))
    }
}

fn header(stored: &[u8]) -> Result<(Frame, &[u8]), CodecError> {
    let described = stored
        .strip_prefix(&MAGIC)
        .ok_or_else(|| Codec::Lz4.corrupt("not an LZ4 frame"))?;
    let [flags, class, ..] = *described else {
        return Err(truncated());
    };
    if flags & VERSION_MASK != VERSION || flags & INDEPENDENT == 0 || flags & RESERVED != 0 {
        return Err(Codec::Lz4.corrupt(format!("unsupported frame flags {flags:#04x}")));
    }
    let block_size_max = match class {
        0x40 => 64 << 10,
        0x50 => 256 << 10,
        0x60 => 1 << 20,
        0x70 => 4 << 20,
        _ => return Err(Codec::Lz4.corrupt(format!("invalid block size class {class:#04x}"))),
    };
    let size = if flags & CONTENT_SIZE == 0 { 2 } else { 10 };
    let (described, rest) = described.split_at_checked(size).ok_or_else(truncated)?;
    let (checksum, blocks) = rest.split_first().ok_or_else(truncated)?;
    if *checksum != XxHash32::oneshot(0, described).to_le_bytes()[1] {
        return Err(Codec::Lz4.corrupt("header checksum mismatch"));
    }
    let frame = Frame {
        block_size_max,
        block_checksums: flags & BLOCK_CHECKSUM != 0,
    };
    Ok((frame, blocks))
}

/// Decompresses a block and appends it to `plain`.
fn decompress_block(
    stored: &[u8],
    block_size_max: usize,
    budget: &mut Budget,
    plain: &mut Vec<u8>,
) -> Result<(), CodecError> {
    let start = plain.len();
    let possible = block_size_max.min(stored.len().saturating_mul(EXPANSION_MAX));
    plain.resize(start.saturating_add(possible.min(budget.remaining())), 0);
    match block::decompress_into(stored, &mut plain[start..]) {
        Ok(written) => {
            plain.truncate(start.saturating_add(written));
            budget.consume(written)
        }
        Err(block::DecompressError::OutputTooSmall { .. }) if budget.remaining() < possible => {
            Err(budget.exceeded())
        }
        Err(error) => Err(Codec::Lz4.corrupt(error)),
    }
}

fn truncated() -> CodecError {
    Codec::Lz4.corrupt("truncated frame")
}

/// Creates an encoder for independent 64 KiB blocks without checksums.
pub(super) fn encoder<W: Write>(out: W) -> FrameEncoder<W> {
    let info = FrameInfo::new()
        .block_size(BlockSize::Max64KB)
        .block_mode(BlockMode::Independent);
    FrameEncoder::with_frame_info(info, out)
}

pub(super) fn compress(plain: &[u8]) -> Vec<u8> {
    let mut encoder = encoder(Vec::new());
    encoder.write_all(plain).expect("writing to a Vec cannot fail");
    // Otherwise the header of a single block would have the content's size, which Java does not write.
    encoder.flush().expect("writing to a Vec cannot fail");
    encoder.finish().expect("writing to a Vec cannot fail")
}
