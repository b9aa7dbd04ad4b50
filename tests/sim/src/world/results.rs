//! The results of a run.

use std::time::Duration;

/// The failure of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub at: Duration,
    /// The property that was violated.
    pub property: String,
    pub details: String,
}

/// Statistics of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunStats {
    pub events: u64,
    pub faults: u64,
    pub acknowledged: usize,
    /// Digest of everything that happened.
    pub hash: u64,
}
