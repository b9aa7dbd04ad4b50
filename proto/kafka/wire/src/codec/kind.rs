//! The compression codecs and their errors.

use std::fmt;

/// A compression codec, as named in the attributes of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
#[doc(alias = "CompressionType")]
pub enum Codec {
    None = 0,
    Gzip = 1,
    /// Snappy, raw or in xerial's framing.
    Snappy = 2,
    /// LZ4 frames.
    Lz4 = 3,
    /// Zstandard frames.
    Zstd = 4,
}

impl Codec {
    /// All codecs.
    pub const ALL: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

    /// Returns the codec with this number, if there is one.
    pub fn from_id(id: u8) -> Option<Codec> {
        Codec::ALL.get(usize::from(id)).copied()
    }

    /// Returns the codec's number in the batch attributes.
    pub fn id(self) -> u8 {
        self as u8
    }

    /// Returns the codec's name in `compression.type`.
    pub fn name(self) -> &'static str {
        match self {
            Codec::None => "none",
            Codec::Gzip => "gzip",
            Codec::Snappy => "snappy",
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }

    /// Builds the error for corrupt input.
    pub(super) fn corrupt(self, what: impl fmt::Display) -> CodecError {
        CodecError::Corrupt {
            codec: self,
            what: what.to_string(),
        }
    }
}

impl fmt::Display for Codec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The reason why decompression failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The output would exceed the budget.
    #[error("{codec}: more than {budget} bytes when decompressed")]
    OverBudget {
        codec: Codec,
        /// The limit, in bytes.
        budget: usize,
    },
    /// The input is not valid for the codec.
    #[error("{codec}: {what}")]
    Corrupt {
        codec: Codec,
        /// The decoder's message.
        what: String,
    },
}
