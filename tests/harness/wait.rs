//! Polling helpers: the only place where tests may sleep. Never sleep in the hope that something has happened. Every
//! wait names its condition and fails with the last error.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// How long a test waits for something that must happen, unless its subject calls for another time.
pub const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);

/// Calls `poll` until it succeeds. Fails with the last error after `timeout`.
pub fn until<T>(
    what: &str,
    timeout: Duration,
    mut poll: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let started = Instant::now();
    loop {
        let polled_at = Instant::now();
        match poll() {
            Ok(value) => return Ok(value),
            Err(error) if started.elapsed() >= timeout => {
                anyhow::bail!("{what}: not within {:.1} s: {error:#}", timeout.as_secs_f64());
            }
            // A poll that starts a program must not take the processor from the nodes that it waits for.
            Err(_) => std::thread::sleep((4 * polled_at.elapsed()).clamp(POLL_INTERVAL, POLL_INTERVAL_MAX)),
        }
    }
}

/// Calls `poll` until it returns `expected`.
pub fn until_equal<T: PartialEq + Debug>(
    what: &str,
    timeout: Duration,
    expected: T,
    mut poll: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<()> {
    until(what, timeout, || {
        let actual = poll()?;
        anyhow::ensure!(actual == expected, "{actual:?} instead of {expected:?}");
        Ok(())
    })
}

/// Sleeps. Use only where elapsed time is the point, such as pacing a load or a quiet phase.
pub fn sleep(time: Duration) {
    std::thread::sleep(time);
}
