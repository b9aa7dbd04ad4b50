//! Recovery from a rollback of the metadata.

mod counters;

pub use counters::recovery_term;
