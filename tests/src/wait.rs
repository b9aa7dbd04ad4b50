//! Waiting by asking: the only place in the tests where time may pass. It must never be used to hope that
//! something has happened; every wait names what it waits for and fails with the last answer.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// How long between two questions.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Asks until `question` gives an answer, at most for `limit`; then fails with the last complaint.
pub fn until<T>(
    what: &str,
    timeout: Duration,
    mut poll: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let started = Instant::now();
    loop {
        match poll() {
            Ok(value) => return Ok(value),
            Err(error) if started.elapsed() >= timeout => {
                anyhow::bail!("{what}: not within {:.1} s: {error:#}", timeout.as_secs_f64());
            }
            Err(_) => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Asks until `question` is answered with `wanted`.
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

/// Lets time pass because time is what is asked for: the pace of a load, the length of a quiet phase.
pub fn sleep(time: Duration) {
    std::thread::sleep(time);
}
