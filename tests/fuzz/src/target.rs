//! A fuzz target, and the checks that apply to all of them.

use crate::counting_allocator;

/// The memory that any input may take, which covers the tables of a decompressor.
const MEMORY_BASE: usize = 16 << 20;
/// The additional memory for each byte of the input.
const MEMORY_PER_BYTE: usize = 512;

/// A parser, and valid inputs to start from.
pub struct Target {
    pub name: &'static str,
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Returns true if the parser accepts the input.
    pub(crate) parse: fn(&[u8]) -> bool,
}

impl Target {
    /// Parses an input, and returns true if it was accepted.
    ///
    /// # Panics
    /// If the input is a finding.
    pub fn check(&self, input: &[u8]) -> bool {
        let (is_accepted, peak) = counting_allocator::measure_peak(|| (self.parse)(input));
        let limit = MEMORY_BASE + MEMORY_PER_BYTE * input.len();
        assert!(peak <= limit, "{} bytes took {peak} bytes of memory", input.len());
        is_accepted
    }
}
