//! Securing a running cluster delays writes no more than an ordinary rolling restart does.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Result, ensure};

use super::securing::{Waits, run_page};

/// Two equal restarts differ by about one retry of the client, and its TLS and SASL handshakes take time too.
const TOLERANCE: Duration = Duration::from_millis(250);

pub fn compare_waits() -> Result<String> {
    let Waits { ordinary, of_page } = run_page(4)?;
    let longest = |waits: &[Duration]| waits.iter().max().copied().unwrap_or_default();
    let summary = format!("the longest waits are {of_page:.0?}, and in ordinary restarts {ordinary:.0?}");
    ensure!(longest(&of_page) <= longest(&ordinary) + TOLERANCE, "{summary}");
    Ok(summary)
}
