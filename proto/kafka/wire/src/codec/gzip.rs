//! Gzip, including concatenated members.

use std::io::{Read, Write};

use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::budget::{Budget, CHUNK_SIZE};
use super::kind::{Codec, CodecError};

/// A chunked decoder for all members.
#[derive(Debug)]
pub(super) struct Members<'a>(MultiGzDecoder<&'a [u8]>);

impl<'a> Members<'a> {
    pub(super) fn new(stored: &'a [u8]) -> Members<'a> {
        Members(MultiGzDecoder::new(stored))
    }

    pub(super) fn append_next(&mut self, budget: &mut Budget, plain: &mut Vec<u8>) -> Result<(), CodecError> {
        // Read one extra byte to distinguish an exactly full budget from an exceeded one.
        let most = budget.remaining().saturating_add(1).min(CHUNK_SIZE);
        let given = (&mut self.0)
            .take(most as u64)
            .read_to_end(plain)
            .map_err(|error| Codec::Gzip.corrupt(error))?;
        budget.consume(given)
    }
}

/// An invalid level falls back to gzip's default.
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
