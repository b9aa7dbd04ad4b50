//! Gzip, one member after another.

use std::io::{Read, Write};

use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::budget::{Budget, CHUNK_SIZE};
use super::kind::{Codec, CodecError};

/// Everything that the decoder gives, a piece at a time.
#[derive(Debug)]
pub(super) struct Members<'a>(MultiGzDecoder<&'a [u8]>);

impl<'a> Members<'a> {
    pub(super) fn new(stored: &'a [u8]) -> Members<'a> {
        Members(MultiGzDecoder::new(stored))
    }

    pub(super) fn append_next(&mut self, budget: &mut Budget, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        // One byte more tells a full budget from one that does not suffice.
        let most = budget.remaining().saturating_add(1).min(CHUNK_SIZE);
        let given = (&mut self.0)
            .take(most as u64)
            .read_to_end(plain)
            .map_err(|error| Codec::Gzip.corrupt(error))?;
        budget.consume(given)
    }
}

/// A level that gzip does not have is its default.
pub(super) fn encoder<W: Write>(level: Option<i32>, out: W) -> GzEncoder<W> {
    let level = level
        .and_then(|level| u32::try_from(level).ok())
        .filter(|level| *level <= 9);
    GzEncoder::new(out, level.map_or_else(Compression::default, Compression::new))
}

pub(super) fn compress(level: Option<i32>, plain: &[u8]) -> Vec<u8> {
    let mut encoder = encoder(level, Vec::new());
    encoder.write_all(plain).expect("writing to a Vec cannot fail");
    encoder.finish().expect("writing to a Vec cannot fail")
}
