//! Limits on decompressed output, in total and per chunk.

use super::kind::{Codec, CodecError};

/// The approximate chunk size in bytes, for codecs without their own blocks.
pub(super) const CHUNK_SIZE: usize = 64 * 1024;

/// The total and the remaining allowance of decompressed bytes.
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

    /// Charges `size` decompressed bytes to the budget.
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
