//! A sleep with an optional duration.

use std::time::Duration;

/// Sleeps for `duration`, or forever if it is `None`.
pub async fn sleep_or_pending(duration: Option<Duration>) {
    match duration {
        Some(duration) => tokio::time::sleep(duration).await,
        None => std::future::pending().await,
    }
}
