//! The compression codecs of record batches. Decompression never exceeds the caller's budget, and never reserves more
//! than a small multiple of the input size before there is output to fill it. [`Decompressor`] and [`Compressor`] work
//! in chunks, for data that need not be in memory at once.

mod budget;
mod compress;
mod decompress;
mod gzip;
mod kind;
mod lz4;
mod snappy;
mod snappy_large;
mod zstd;

use bytes::Bytes;

pub use compress::{Compressed, Compressor};
pub use decompress::Decompressor;
pub use kind::{Codec, CodecError};

/// The initial output capacity per byte of input.
const EXPANSION_GUESS: usize = 4;

/// Decompresses to at most `budget` bytes.
///
/// # Errors
/// The input is corrupt, or the output would exceed `budget`.
pub fn decompress(codec: Codec, stored: &[u8], budget: usize) -> Result<Bytes, CodecError> {
    let guessed = match codec {
        Codec::Gzip | Codec::Zstd => stored.len().saturating_mul(EXPANSION_GUESS),
        // Their blocks declare their sizes.
        Codec::None | Codec::Snappy | Codec::Lz4 => 0,
    };
    let mut plain = Vec::with_capacity(guessed.min(budget));
    let mut decompressor = Decompressor::new(codec, stored, budget);
    loop {
        let before = plain.len();
        decompressor.append_next(&mut plain)?;
        if plain.len() == before {
            return Ok(Bytes::from(plain));
        }
    }
}

/// Compresses with the framing of Kafka's own clients. `level` is on the codec's own scale, and `None` is its default.
/// Snappy has no levels, and the LZ4 encoder has only one.
///
/// # Panics
/// Never in practice, because compressing into memory cannot fail.
pub fn compress(codec: Codec, level: Option<i32>, plain: &[u8]) -> Vec<u8> {
    match codec {
        Codec::None => plain.to_vec(),
        Codec::Gzip => gzip::compress(level, plain),
        Codec::Snappy => snappy::compress(plain),
        Codec::Lz4 => lz4::compress(plain),
        Codec::Zstd => zstd::compress(level, plain),
    }
}
