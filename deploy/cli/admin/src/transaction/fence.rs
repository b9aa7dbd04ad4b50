//! Aborts a transaction through its coordinator, as a new producer with the same transactional id would.

use cli_client::Cluster;
use cli_client::coordinator::{self, COORDINATOR_TIMEOUT, CoordinatorKey};
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::transactions::coordinator_state::{self, TxnDescription, TxnPhase, check_coordinator_error};
use cli_io::error::{CliError, ClientError, MAY_STILL_APPLY};
use cli_io::terminal::escape_control;
use wire::ErrorCode;
use wire::messages::{InitProducerIdRequest, InitProducerIdResponse};

/// Timeouts to try if brokers reject the transaction's own, as for a two-phase commit: the client default, then a
/// minimal one.
const FALLBACK_TIMEOUTS_MS: [i32; 2] = [60_000, 1000];

/// The outcome of fencing a transaction's producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceOutcome {
    /// The transaction is aborted in all partitions.
    Aborted,
    /// The abort is decided, but some markers are not written yet.
    Aborting,
    /// The producer committed first.
    Committed,
    /// The coordinator reports a later transaction.
    Superseded,
}

/// Fences the producer of an open transaction and waits for the markers.
///
/// A client would retry until it gets an epoch. This function retries only while the same transaction is open, because
/// another attempt would fence any producer that has taken over the id since.
///
/// # Errors
/// Fails if the coordinator is unreachable or rejects the request.
pub async fn run(cluster: &mut Cluster, open: &TxnDescription) -> Result<FenceOutcome, CliError> {
    let name = escape_control(&open.id);
    let indeterminate = |error: CliError| CliError::Failed(format!("{error}{MAY_STILL_APPLY}"));
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(COORDINATOR_TIMEOUT);
    let mut seen = None;
    loop {
        if seen.is_none() {
            match fence_producer(cluster, open).await {
                Ok(ErrorCode::CONCURRENT_TRANSACTIONS | ErrorCode::PRODUCER_FENCED) => {}
                Ok(code) if coordinator::is_unavailable(code) => {
                    check_coordinator_error(code, &name).map_err(indeterminate)?;
                }
                Ok(code) => check_coordinator_error(code, &name)?,
                Err(error @ CliError::Client(ClientError::NoResponse { .. })) => {
                    return Err(indeterminate(error));
                }
                Err(error) => return Err(error),
            }
        }
        let (now, _) = coordinator_state::describe(cluster, &open.id)
            .await
            .map_err(indeterminate)?;
        seen = match (seen, outcome(open, &now)) {
            // The next transaction starts only after all markers are written.
            (Some(FenceOutcome::Aborting), Some(FenceOutcome::Superseded)) => Some(FenceOutcome::Aborted),
            (_, outcome) => outcome,
        };
        let reason = match seen {
            None => format!("{name}: the coordinator is still processing the transaction"),
            Some(FenceOutcome::Aborting) => format!("{name}: the transaction markers are being written"),
            Some(done) => return Ok(done),
        };
        if retry.is_exhausted() {
            return seen.ok_or_else(|| indeterminate(CliError::Failed(reason)));
        }
        retry.backoff_with_reason(async || reason).await;
    }
}

async fn fence_producer(cluster: &mut Cluster, open: &TxnDescription) -> Result<ErrorCode, CliError> {
    for transaction_timeout_ms in [open.timeout_ms].into_iter().chain(FALLBACK_TIMEOUTS_MS) {
        // Include the producer id and epoch, so that an id that has moved on since it was described is not affected.
        let request = InitProducerIdRequest {
            transactional_id: Some(open.id.clone()),
            transaction_timeout_ms,
            producer_id: open.producer_id,
            producer_epoch: open.producer_epoch,
            ..Default::default()
        };
        let code = |_, response: &InitProducerIdResponse| response.error_code;
        let reply =
            coordinator::call(cluster, CoordinatorKey::Transaction(&open.id), 5, &request, code).await?;
        if reply.response.error_code != ErrorCode::INVALID_TRANSACTION_TIMEOUT {
            return Ok(reply.response.error_code);
        }
    }
    Ok(ErrorCode::INVALID_TRANSACTION_TIMEOUT)
}

/// Returns the outcome of `open` given the coordinator's current description, or `None` if it is still open.
fn outcome(open: &TxnDescription, now: &TxnDescription) -> Option<FenceOutcome> {
    // The producer id and epoch can change when a transaction ends, but the start time stays until the next one begins.
    if now.started_ms != open.started_ms {
        return Some(FenceOutcome::Superseded);
    }
    match now.phase() {
        TxnPhase::Ongoing => None,
        TxnPhase::Aborting => Some(FenceOutcome::Aborting),
        TxnPhase::Aborted => Some(FenceOutcome::Aborted),
        TxnPhase::Committing | TxnPhase::Committed => Some(FenceOutcome::Committed),
        TxnPhase::Idle => Some(FenceOutcome::Superseded),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_client::transactions::examples::billing;

    #[test]
    fn commit_that_wins_the_race_is_not_reported_as_an_abort() {
        let after = |state| outcome(&billing("Ongoing", &[0]), &billing(state, &[]));
        assert_eq!(after("Ongoing"), None);
        assert_eq!(after("PrepareAbort"), Some(FenceOutcome::Aborting));
        assert_eq!(after("CompleteAbort"), Some(FenceOutcome::Aborted));
        assert_eq!(after("PrepareCommit"), Some(FenceOutcome::Committed));
    }

    #[test]
    fn the_next_transaction_is_not_fenced_too() {
        let next = TxnDescription {
            started_ms: Some(5000),
            ..billing("Ongoing", &[0])
        };
        assert_eq!(
            outcome(&billing("Ongoing", &[0]), &next),
            Some(FenceOutcome::Superseded)
        );
    }
}
