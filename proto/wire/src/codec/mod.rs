//! The compression codecs of record batches. Decompression never gives more than a budget that the caller sets, and
//! never reserves more memory than a small multiple of what came in before output is there to fill it. [`Decompressor`]
//! and [`Compressor`] work piece by piece, for what need not be in memory as a whole.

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

/// What a first output buffer holds at most for each byte of input.
const EXPANSION_GUESS: usize = 4;

/// Decompresses into at most `budget` bytes.
///
/// # Errors
/// When the bytes are broken, or when there would be more than `budget`.
pub fn decompress(codec: Codec, stored: &[u8], budget: usize) -> Result<Bytes, CodecError> {
    let guessed = match codec {
        Codec::Gzip | Codec::Zstd => stored.len().saturating_mul(EXPANSION_GUESS),
        // Their blocks say how large they are.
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

/// Compresses in the framing that Kafka's own clients use. `level` is the codec's own scale; none is its default. Snappy has
/// no levels, and LZ4 is written by an encoder with one.
///
/// # Panics
/// Never in practice: compressing into memory has no way to fail.
pub fn compress(codec: Codec, level: Option<i32>, plain: &[u8]) -> Vec<u8> {
    match codec {
        Codec::None => plain.to_vec(),
        Codec::Gzip => gzip::compress(level, plain),
        Codec::Snappy => snappy::compress(plain),
        Codec::Lz4 => lz4::compress(plain),
        Codec::Zstd => zstd::compress(level, plain),
    }
}
