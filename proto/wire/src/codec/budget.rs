//! How much may come out when something is decompressed, in all and at a time.

use super::kind::{Codec, CodecError};

/// About the size of a piece in bytes, where the codec has no blocks of its own.
pub(super) const CHUNK_SIZE: usize = 64 * 1024;

/// What was allowed, and what is left of it, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    codec: Codec,
    total: usize,
    remaining: usize,
}

impl Budget {
    pub(super) fn new(codec: Codec, total: usize) -> Budget {
        Budget {
            codec,
            total,
            remaining: total,
        }
    }

    pub(super) fn remaining(&self) -> usize {
        self.remaining
    }

    /// So much came out.
    pub(super) fn consume(&mut self, size: usize) -> Result<(), CodecError> {
        self.remaining = self.remaining.checked_sub(size).ok_or_else(|| self.exceeded())?;
        Ok(())
    }

    pub(super) fn exceeded(&self) -> CodecError {
        CodecError::OverBudget {
            codec: self.codec,
            budget: self.total,
        }
    }
}
