//! Known production failures of brokers, numbered as in the list of bug cases. Each function reproduces one on a
//! cluster and returns a summary of what it observed. A violation is an error that states what was expected.
//!
//! The end-to-end tests and `cargo acceptance` share these functions, so both run the same cases.

pub mod acls;
pub mod admin;
pub mod compaction;
pub mod configs;
pub mod deletions;
pub mod dns;
pub mod drills;
pub mod elections;
pub mod fetch;
pub mod frames;
pub mod groups;
pub mod offset_expiry;
pub mod offsets;
pub mod produce;
pub mod quorum;
pub mod racks;
pub mod reassignment;
pub mod replicas;
pub mod roll;
pub mod rolling_restart;
pub mod transactions;
pub mod versions;
pub mod voters;

use anyhow::{Result, ensure};

/// Fails unless `actual` is one of `allowed`.
pub fn expect(what: &str, actual: i16, allowed: &[i16]) -> Result<()> {
    ensure!(
        allowed.contains(&actual),
        "{what}: error {actual} instead of {allowed:?}"
    );
    Ok(())
}

/// Fails unless `outcome` is an error that contains `message`.
pub fn expect_failure(outcome: Result<String>, message: &str) -> Result<()> {
    let output = format!("{outcome:?}");
    ensure!(
        outcome.is_err() && output.contains(message),
        "not rejected with {message:?}: {output}"
    );
    Ok(())
}
