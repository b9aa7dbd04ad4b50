//! Streaming decompression, whose memory use depends on the codec's block size and not on the total output.

use super::budget::Budget;
use super::gzip::Members;
use super::kind::{Codec, CodecError};
use super::lz4::Lz4Blocks;
use super::snappy::SnappyBlocks;
use super::zstd::Frames;

/// A streaming decompressor.
#[derive(Debug)]
pub struct Decompressor<'a> {
    budget: Budget,
    source: Source<'a>,
}

#[derive(Debug)]
enum Source<'a> {
    Plain(&'a [u8]),
    Gzip(Box<Members<'a>>),
    Snappy(SnappyBlocks<'a>),
    Lz4(Lz4Blocks<'a>),
    Zstd(Frames<'a>),
}

impl<'a> Decompressor<'a> {
    /// Starts decompressing `stored` to at most `budget` bytes.
    pub fn new(codec: Codec, stored: &'a [u8], budget: usize) -> Decompressor<'a> {
        let source = match codec {
            Codec::None => Source::Plain(stored),
            Codec::Gzip => Source::Gzip(Box::new(Members::new(stored))),
            Codec::Snappy => Source::Snappy(SnappyBlocks::new(stored)),
            Codec::Lz4 => Source::Lz4(Lz4Blocks::new(stored)),
            Codec::Zstd => Source::Zstd(Frames::new(stored)),
        };
        Decompressor {
            budget: Budget::new(codec, budget),
            source,
        }
    }

    /// Appends the next chunk to `plain`. Appends nothing at the end of the input.
    ///
    /// # Errors
    /// The input is corrupt, or the output would exceed the budget. The decompressor is then unusable.
    pub fn append_next(&mut self, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        let budget = &mut self.budget;
        match &mut self.source {
            Source::Plain(stored) => {
                budget.consume(stored.len())?;
                plain.extend_from_slice(std::mem::take(stored));
                Ok(())
            }
            Source::Gzip(members) => members.append_next(budget, plain),
            Source::Snappy(blocks) => blocks.append_next(budget, plain),
            Source::Lz4(blocks) => blocks.append_next(budget, plain),
            Source::Zstd(frames) => frames.append_next(budget, plain),
        }
    }
}
