//! Which codecs there are, and why one cannot decompress.

use std::fmt;

/// A codec, as the attributes of a batch name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
#[doc(alias = "CompressionType")]
pub enum Codec {
    /// Not compressed.
    None = 0,
    /// Gzip.
    Gzip = 1,
    /// Snappy, raw or in xerial's framing.
    Snappy = 2,
    /// LZ4 frames.
    Lz4 = 3,
    /// Zstandard frames.
    Zstd = 4,
}

impl Codec {
    /// All of them.
    pub const ALL: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

    /// The codec of a number.
    pub fn from_id(id: u8) -> Option<Codec> {
        Codec::ALL.get(usize::from(id)).copied()
    }

    /// The number in a batch's attributes.
    pub fn id(self) -> u8 {
        self as u8
    }

    /// The name in `compression.type`.
    pub fn name(self) -> &'static str {
        match self {
            Codec::None => "none",
            Codec::Gzip => "gzip",
            Codec::Snappy => "snappy",
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }

    /// Says that the bytes are not what this codec makes.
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

/// Why bytes could not be decompressed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// They would take more than the budget.
    #[error("{codec}: more than {budget} bytes when decompressed")]
    OverBudget {
        /// The codec.
        codec: Codec,
        /// What was allowed, in bytes.
        budget: usize,
    },
    /// They are not what the codec makes.
    #[error("{codec}: {what}")]
    Corrupt {
        /// The codec.
        codec: Codec,
        /// What the decoder said.
        what: String,
    },
}
