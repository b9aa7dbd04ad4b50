//! Reads the log file of a node.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::process::Process;
use crate::wait;

/// Lines of a log that are shown when a test fails.
const TAIL_LINES: usize = 25;

/// Returns the log so far, which is empty before the node's first start.
pub fn read(log: &Path) -> Result<String> {
    if !log.exists() {
        return Ok(String::new());
    }
    Ok(String::from_utf8_lossy(&std::fs::read(log)?).into_owned())
}

/// Waits for the first complete line that contains `part`. Fails at once if the process exits without it.
pub fn wait_for_line(process: &mut Process, log: &Path, part: &str) -> Result<String> {
    let line = wait::until(part, Duration::from_secs(60), || {
        let has_exited = process.exit_status().is_some();
        let text = read(log)?;
        let mut lines = text.split_inclusive('\n');
        let line = lines.find(|line| line.contains(part) && line.ends_with('\n'));
        ensure!(line.is_some() || has_exited, "not in the log:\n{text}");
        Ok(line.map(str::to_owned))
    })?;
    let text = read(log)?;
    line.with_context(|| format!("the node exited before it logged `{part}`:\n{text}"))
}

/// Returns the loopback ports in a line. A node that is configured with port 0 logs the port that it got.
pub fn ports_in(line: &str) -> Vec<u16> {
    let port = |rest: &str| {
        rest.split(|next: char| !next.is_ascii_digit())
            .next()?
            .parse()
            .ok()
    };
    line.split("127.0.0.1:").skip(1).filter_map(port).collect()
}

/// Returns the last lines of the log, below its path.
pub fn tail(log: &Path) -> String {
    let text = read(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let last = lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n");
    format!("--- {}, last of {} lines\n{last}", log.display(), lines.len())
}

/// Prints the last lines of the log.
#[allow(clippy::print_stderr, reason = "it reports to a terminal")]
pub fn print_tail(log: &Path) {
    eprintln!("{}", tail(log));
}
