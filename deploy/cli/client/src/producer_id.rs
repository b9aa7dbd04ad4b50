//! Obtains the id of an idempotent producer.

use std::time::Duration;

use cli_io::error::CliError;
use wire::ErrorCode;
use wire::messages::InitProducerIdRequest;

use super::Cluster;
use super::errors::check_error;
use super::retry::{RETRY_BACKOFF, Retry};

/// Maximum wait for a new cluster to have producer ids available.
const INIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The meaning of `COORDINATOR_LOAD_IN_PROGRESS` for an idempotent producer, which has no coordinator.
const NO_ID_BLOCK_HINT: &str = "the broker has run out of producer ids and cannot get more; run `millrace status` to check that \
     the controllers have a quorum";

/// Returns a new producer id and its epoch.
///
/// # Errors
/// Fails if no broker responds, or on a non-retriable error.
pub async fn init(cluster: &mut Cluster) -> Result<(i64, i16), CliError> {
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        ..Default::default()
    };
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(INIT_TIMEOUT);
    loop {
        let (_, response) = cluster.call_any(4, &request).await?;
        if response.error_code.is_retriable() && !retry.is_exhausted() {
            let reason = async || {
                format!(
                    "cannot get a producer id: {}: {NO_ID_BLOCK_HINT}",
                    response.error_code
                )
            };
            retry.backoff_with_reason(reason).await;
            continue;
        }
        let reason =
            (response.error_code == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS).then_some(NO_ID_BLOCK_HINT);
        check_error(response.error_code, reason, "cannot get a producer id")?;
        return Ok((response.producer_id, response.producer_epoch));
    }
}
