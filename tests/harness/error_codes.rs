//! Checks of error codes and error messages.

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
