//! A pause that may have no end.

use std::time::Duration;

/// Ends after this time, or never.
pub async fn sleep_or_pending(duration: Option<Duration>) {
    match duration {
        Some(duration) => tokio::time::sleep(duration).await,
        None => std::future::pending().await,
    }
}
