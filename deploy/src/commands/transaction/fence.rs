//! Aborts a transaction through its coordinator, as a new producer with its id would.

use wire::ErrorCode;
use wire::messages::{InitProducerIdRequest, InitProducerIdResponse};

use crate::cluster::Cluster;
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::coordinator::{self, Key, LIMIT};
use crate::cluster::transactions::known::{self, Stage, Transaction, refuse_of_coordinator};
use crate::outcome::{ClientError, Failure, STILL_OPEN};
use crate::terminal::printable;

/// Timeouts to name where brokers refuse its own, as that of a two-phase commit: the default of clients, and next to none.
const OTHER_TIMEOUTS_MS: [i32; 2] = [60_000, 1000];

/// What became of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// In all of its partitions.
    Aborted,
    /// It is decided, and markers are missing.
    Aborting,
    /// Its producer was quicker.
    Committed,
    /// Its coordinator tells of a later one.
    Superseded,
}

/// Fences the producer of an open transaction, and waits for the markers.
///
/// A client would ask until it is given an epoch. This asks only while that very transaction is open: once more would fence
/// whoever has taken the id over since.
///
/// # Errors
/// When the coordinator refuses or cannot be asked.
pub async fn run(cluster: &mut Cluster, open: &Transaction) -> Result<Outcome, Failure> {
    let name = printable(&open.id);
    let unsettled = |failure: Failure| Failure::Refused(format!("{failure}{STILL_OPEN}"));
    let mut again = Again::every(PAUSE).within(LIMIT);
    let mut seen = None;
    loop {
        if seen.is_none() {
            match ask(cluster, open).await {
                Ok(ErrorCode::CONCURRENT_TRANSACTIONS | ErrorCode::PRODUCER_FENCED) => {}
                Ok(code) if coordinator::is_moving(code) => {
                    refuse_of_coordinator(code, &name).map_err(unsettled)?;
                }
                Ok(code) => refuse_of_coordinator(code, &name)?,
                Err(failure @ Failure::Client(ClientError::NoAnswer { .. })) => {
                    return Err(unsettled(failure));
                }
                Err(failure) => return Err(failure),
            }
        }
        let (now, _) = known::by_id(cluster, &open.id).await.map_err(unsettled)?;
        seen = match (seen, outcome(open, &now)) {
            // The next one begins only when all markers are written.
            (Some(Outcome::Aborting), Some(Outcome::Superseded)) => Some(Outcome::Aborted),
            (_, outcome) => outcome,
        };
        let why = match seen {
            None => format!("{name}: its coordinator is busy with it"),
            Some(Outcome::Aborting) => format!("{name}: its markers are being written"),
            Some(settled) => return Ok(settled),
        };
        if again.is_over() {
            return seen.ok_or_else(|| unsettled(Failure::Refused(why)));
        }
        again.after(async || why).await;
    }
}

async fn ask(cluster: &mut Cluster, open: &Transaction) -> Result<ErrorCode, Failure> {
    for transaction_timeout_ms in [open.timeout_ms].into_iter().chain(OTHER_TIMEOUTS_MS) {
        // With the producer and its epoch, so that an id that has moved on since it was looked at is left alone.
        let question = InitProducerIdRequest {
            transactional_id: Some(open.id.clone()),
            transaction_timeout_ms,
            producer_id: open.producer_id,
            producer_epoch: open.producer_epoch,
            ..Default::default()
        };
        let code = |_, answer: &InitProducerIdResponse| answer.error_code;
        let asked = coordinator::ask(cluster, Key::Transaction(&open.id), 5, &question, code).await?;
        if asked.answer.error_code != ErrorCode::INVALID_TRANSACTION_TIMEOUT {
            return Ok(asked.answer.error_code);
        }
    }
    Ok(ErrorCode::INVALID_TRANSACTION_TIMEOUT)
}

/// What became of `open` by what its coordinator says `now`; nothing while it is still open.
fn outcome(open: &Transaction, now: &Transaction) -> Option<Outcome> {
    // Producer id and epoch may change with the end of a transaction; its start stays until the next begins.
    if now.started_ms != open.started_ms {
        return Some(Outcome::Superseded);
    }
    match now.stage() {
        Stage::Open => None,
        Stage::Aborting => Some(Outcome::Aborting),
        Stage::Aborted => Some(Outcome::Aborted),
        Stage::Committing | Stage::Committed => Some(Outcome::Committed),
        Stage::Idle => Some(Outcome::Superseded),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::transactions::verdict::examples::billing;

    #[test]
    fn a_commit_that_came_first_is_not_called_an_abort() {
        let after = |state| outcome(&billing("Ongoing", &[0]), &billing(state, &[]));
        assert_eq!(after("Ongoing"), None);
        assert_eq!(after("PrepareAbort"), Some(Outcome::Aborting));
        assert_eq!(after("CompleteAbort"), Some(Outcome::Aborted));
        assert_eq!(after("PrepareCommit"), Some(Outcome::Committed));
    }

    #[test]
    fn the_next_transaction_is_not_fenced_too() {
        let next = Transaction {
            started_ms: Some(5000),
            ..billing("Ongoing", &[0])
        };
        assert_eq!(
            outcome(&billing("Ongoing", &[0]), &next),
            Some(Outcome::Superseded)
        );
    }
}
