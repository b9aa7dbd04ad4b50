//! The timeout of a request, which grows with the size of its body.

use std::time::Duration;

use crate::error::{StoreError, StoreErrorKind};

/// Enough to fetch credentials and then delete 1,000 objects on a busy server.
const BASE_SECONDS: u64 = 30;
/// A transfer at this rate still completes, so a slow link makes progress instead of starting again forever.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;
/// Limits reads with an open range, whose size is unknown.
const SECONDS_MAX: u64 = 120;

/// Runs a request that transfers up to `size_bytes`.
pub(crate) async fn with_timeout<T>(
    size_bytes: u64,
    request: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let seconds = (BASE_SECONDS + size_bytes / BYTES_PER_SECOND_MIN).min(SECONDS_MAX);
    let result = tokio::time::timeout(Duration::from_secs(seconds), request).await;
    result.unwrap_or_else(|_| {
        let message =
            format!("the request timed out after {seconds} s; check the store and the network to it");
        Err(StoreError::new(StoreErrorKind::Unavailable, message))
    })
}
