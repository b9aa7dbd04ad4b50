//! Counts of the error codes in a message, for the `ErrorsPerSec` metric.

use smallvec::SmallVec;

use crate::error::ErrorCode;

/// The error codes of one message with their counts, including `NONE`. Most messages have one or two.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErrorCounts(SmallVec<(ErrorCode, u32), 2>);

impl ErrorCounts {
    pub(crate) fn add(&mut self, code: ErrorCode) {
        match self.0.iter_mut().find(|(counted, _)| *counted == code) {
            Some((_, count)) => *count = count.saturating_add(1),
            None => self.0.push((code, 1)),
        }
    }

    /// Returns each code with its count, in order of first occurrence.
    pub fn iter(&self) -> impl Iterator<Item = (ErrorCode, u32)> + '_ {
        self.0.iter().copied()
    }
}
