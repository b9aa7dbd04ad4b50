//! Black-box tests of the mirror's decisions. The simulator runs them against a source that fails.

mod following;
mod gaps;
mod partition;
