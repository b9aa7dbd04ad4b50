//! Known failures of brokers in the field, by their number in the list of bug cases: each a function that does
//! to a cluster what hurt somebody, and says what it saw. A breach is an error that names what was expected.
//!
//! Shared by the end-to-end tests and by `cargo show`, so that both mean the same by a case.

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
pub mod rolling_restart;
pub mod transactions;
pub mod versions;
pub mod voters;

use anyhow::{Result, ensure};

/// Fails unless `got` is one of `allowed`.
fn expect(what: &str, actual: i16, allowed: &[i16]) -> Result<()> {
    ensure!(
        allowed.contains(&actual),
        "{what}: error {actual} instead of {allowed:?}"
    );
    Ok(())
}

/// Fails unless something has failed with these words.
fn expect_failure(outcome: Result<String>, message: &str) -> Result<()> {
    let output = format!("{outcome:?}");
    ensure!(
        outcome.is_err() && output.contains(message),
        "not refused with {message:?}: {output}"
    );
    Ok(())
}
