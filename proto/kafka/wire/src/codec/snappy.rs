//! Snappy: xerial's framing, which Java's clients write, and the raw block, which others may write (R-36).
//!
//! ```text
//! 82 "SNAPPY" 00 | version i32 | oldest compatible version i32 | (size i32, raw block)*
//! ```

use super::budget::Budget;
use super::kind::{Codec, CodecError};
use super::snappy_large::LargeBlock;
use crate::varint;

const MAGIC: [u8; 8] = *b"\x82SNAPPY\0";
/// The magic and two versions.
const HEADER_SIZE: usize = 16;
/// The uncompressed block size of Java's encoder, in bytes.
const BLOCK_SIZE: usize = 32 * 1024;
/// A three-byte copy gives at most 64 bytes, so a valid block never expands by more than this factor.
const EXPANSION_MAX: usize = 32;
/// A block with a larger decompressed size is decoded in chunks.
const ONE_SHOT_MAX: usize = 4 << 20;

/// A reader for the blocks of a snappy stream.
#[derive(Debug)]
pub(super) struct SnappyBlocks<'a> {
    framing: Framing,
    left: &'a [u8],
    /// A partly decoded block that is too large to decompress at once.
    large: Option<LargeBlock<'a>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Framing {
    /// Nothing has been read yet.
    Unknown,
    /// Blocks, each prefixed with its size.
    Xerial,
    /// A single raw block, which has been started.
    Raw,
}

impl<'a> SnappyBlocks<'a> {
    pub(super) fn new(stored: &'a [u8]) -> SnappyBlocks<'a> {
        SnappyBlocks {
            framing: Framing::Unknown,
            left: stored,
            large: None,
        }
    }

    /// Appends the next non-empty block, or a chunk of it if it is large.
    pub(super) fn append_next(&mut self, budget: &mut Budget, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        let before = plain.len();
        while plain.len() == before {
            if let Some(large) = &mut self.large {
                large.append_next(plain)?;
                budget.consume(plain[before..].len())?;
                if plain.len() == before {
                    self.large = None;
                }
            } else if let Some(stored) = self.next_block()? {
                self.begin(stored, budget, plain)?;
            } else {
                break;
            }
        }
        Ok(())
    }

    fn next_block(&mut self) -> Result<Option<&'a [u8]>, CodecError> {
        if self.framing == Framing::Unknown {
            if !self.left.starts_with(&MAGIC) {
                self.framing = Framing::Raw;
                return Ok(Some(std::mem::take(&mut self.left)));
            }
            self.framing = Framing::Xerial;
            self.left = self
                .left
                .get(HEADER_SIZE..)
                .ok_or_else(|| Codec::Snappy.corrupt("truncated header"))?;
        }
        if self.left.is_empty() {
            return Ok(None);
        }
        let (size, rest) = self.left.split_first_chunk::<4>().ok_or_else(truncated)?;
        let size = usize::try_from(i32::from_be_bytes(*size)).map_err(|_| truncated())?;
        let (block, rest) = rest.split_at_checked(size).ok_or_else(truncated)?;
        self.left = rest;
        Ok(Some(block))
    }

    /// Decompresses a raw block, or starts decoding it in chunks if it is large.
    fn begin(
        &mut self,
        stored: &'a [u8],
        budget: &mut Budget,
        plain: &mut Vec<u8>,
    ) -> Result<(), CodecError> {
        let codec = Codec::Snappy;
        let size = snap::raw::decompress_len(stored).map_err(|error| codec.corrupt(error))?;
        if size > stored.len().saturating_mul(EXPANSION_MAX) {
            return Err(codec.corrupt(format!(
                "a block of {} bytes declares an impossible decompressed size of {size}",
                stored.len()
            )));
        }
        if size > budget.remaining() {
            return Err(budget.exceeded());
        }
        if size > ONE_SHOT_MAX {
            self.large = Some(LargeBlock::new(varint::skip(stored), size));
            return Ok(());
        }
        let start = plain.len();
        plain.resize(start.saturating_add(size), 0);
        let written = snap::raw::Decoder::new()
            .decompress(stored, &mut plain[start..])
            .map_err(|error| codec.corrupt(error))?;
        plain.truncate(start.saturating_add(written));
        budget.consume(written)
    }
}

fn truncated() -> CodecError {
    Codec::Snappy.corrupt("truncated block")
}

/// The stream header: the magic, then the version and the oldest compatible version, both 1.
pub(super) const HEADER: [u8; HEADER_SIZE] = *b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";

/// Compresses `plain` in blocks, and calls `put` with each size prefix and each block.
pub(super) fn each_block(plain: &[u8], mut put: impl FnMut(&[u8])) {
    let mut encoder = snap::raw::Encoder::new();
    for block in plain.chunks(BLOCK_SIZE) {
        let block = encoder
            .compress_vec(block)
            .expect("a block of 32 KiB must be within snappy's limits");
        let size = u32::try_from(block.len()).expect("a block of 32 KiB cannot grow to 4 GiB");
        put(&size.to_be_bytes());
        put(&block);
    }
}

pub(super) fn compress(plain: &[u8]) -> Vec<u8> {
    let mut stored = Vec::with_capacity(HEADER_SIZE.saturating_add(plain.len() / 2));
    stored.extend_from_slice(&HEADER);
    each_block(plain, |part| stored.extend_from_slice(part));
    stored
}
