//! Decompresses piece by piece, so that memory follows the blocks of the codec and not what comes out in all.

use super::budget::Budget;
use super::gzip::Members;
use super::kind::{Codec, CodecError};
use super::lz4::Lz4Blocks;
use super::snappy::SnappyBlocks;
use super::zstd::Frames;

/// Compressed bytes that are being decompressed.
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
    /// Begins with `stored`, which may give at most `budget` bytes.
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

    /// Appends the next piece to `plain`. Nothing is appended when everything was given.
    ///
    /// # Errors
    /// When the bytes are broken, or more than the budget would come out. Nothing more can be had then.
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
