//! Waits for a mirror to catch up with its source.

use std::time::Duration;

use anyhow::Result;

use crate::clients::millrace;

pub const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// Waits until a mirror has the records, topics, configs and committed offsets of a source that nothing writes to.
pub fn wait_until_caught_up(bootstrap: &str, mirror: &str) -> Result<()> {
    millrace(
        bootstrap,
        &format!("mirror promote {mirror} --dry-run --quiet-period 0s --timeout 90s"),
    )
    .map(drop)
}
