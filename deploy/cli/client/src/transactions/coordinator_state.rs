//! Queries transaction coordinators for the state of transactions.

use std::collections::BTreeSet;

use cli_io::error::CliError;
use cli_io::terminal::escape_control;
use wire::ErrorCode;
use wire::messages::describe_transactions::TransactionState;
use wire::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest};

use super::open::TopicPartition;
use crate::Cluster;
use crate::client::Client;
use crate::coordinator::{self, CoordinatorKey, TXN_STATE_TOPIC};
use crate::errors::{check_error, only_entry};
use crate::retry::Retry;

/// Limits the transactional ids per request, to keep responses small.
const IDS_PER_REQUEST: usize = 1000;

/// A transactional id and its most recent transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "TransactionDescription")]
pub struct TxnDescription {
    pub id: String,
    /// Kafka's name for the state. Later versions may have states that [`TxnPhase`] lacks.
    pub state: String,
    /// The producer that currently owns the transactional id.
    pub producer_id: i64,
    /// Producers with an older epoch are fenced.
    pub producer_epoch: i16,
    /// Time after which the coordinator aborts the transaction.
    pub timeout_ms: i32,
    /// Start time in ms since 1970. It remains set after the transaction ends.
    pub started_ms: Option<i64>,
    /// The partitions that will get a marker, limited to those the caller may describe.
    pub partitions: BTreeSet<TopicPartition>,
}

/// The phase of a transaction. `Committing` and `Aborting` mean that the outcome is decided and markers are still being
/// written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TxnPhase {
    Ongoing,
    Committing,
    Aborting,
    Committed,
    Aborted,
    Idle,
}

impl TxnDescription {
    /// Maps the state name to a phase.
    pub fn phase(&self) -> TxnPhase {
        match self.state.as_str() {
            "Ongoing" => TxnPhase::Ongoing,
            "PrepareCommit" => TxnPhase::Committing,
            "PrepareAbort" | "PrepareEpochFence" => TxnPhase::Aborting,
            "CompleteCommit" => TxnPhase::Committed,
            "CompleteAbort" => TxnPhase::Aborted,
            _ => TxnPhase::Idle,
        }
    }

    /// Returns the start time if the transaction has not ended.
    pub fn open_since_ms(&self) -> Option<i64> {
        let is_open = matches!(
            self.phase(),
            TxnPhase::Ongoing | TxnPhase::Committing | TxnPhase::Aborting
        );
        if is_open { self.started_ms } else { None }
    }

    /// Returns true if a coordinator outside the cluster decides the outcome. The protocol signals this with an
    /// infinite timeout.
    pub const fn is_two_phase(&self) -> bool {
        self.timeout_ms == i32::MAX
    }
}

/// Returns one broker's transactions that match `request`. Retries while the coordinator is loading its log.
///
/// # Errors
/// Fails if the broker does not respond or rejects the request.
pub async fn list_on_broker(
    client: &mut Client,
    request: &ListTransactionsRequest,
    mut retry: Retry,
) -> Result<Vec<TxnDescription>, CliError> {
    let listed = loop {
        let (_, listed) = client.call(2, request).await?;
        let code = listed.error_code;
        if !coordinator::is_unavailable(code) || retry.is_exhausted() {
            break listed;
        }
        retry
            .backoff_with_reason(async || format!("{}: {code}", client.address()))
            .await;
    };
    check_coordinator_error(listed.error_code, "ListTransactions")?;
    let ids = listed
        .transaction_states
        .into_iter()
        .map(|item| item.transactional_id);
    let mut found = Vec::new();
    for state in describe_states(client, &Vec::from_iter(ids)).await? {
        // The id has expired since it was listed.
        if state.error_code != ErrorCode::TRANSACTIONAL_ID_NOT_FOUND {
            found.push(parse_description(state)?);
        }
    }
    Ok(found)
}

/// Returns one broker's states for these ids, including per-id errors.
pub(super) async fn describe_states(
    client: &mut Client,
    ids: &[String],
) -> Result<Vec<TransactionState>, CliError> {
    let mut states = Vec::new();
    for chunk in ids.chunks(IDS_PER_REQUEST) {
        let request = DescribeTransactionsRequest {
            transactional_ids: chunk.to_vec(),
        };
        states.extend(client.call(0, &request).await?.1.transaction_states);
    }
    Ok(states)
}

/// Returns the coordinator's description of a transactional id, and the coordinator's address.
///
/// # Errors
/// Fails if the id does not exist, or the coordinator is unreachable or rejects the request.
pub async fn describe(cluster: &mut Cluster, id: &str) -> Result<(TxnDescription, String), CliError> {
    // FindCoordinator would create the topic, so check first that it exists.
    let topics = cluster.metadata(&[TXN_STATE_TOPIC]).await?.topics;
    if (topics.iter()).any(|topic| topic.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        check_error(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND, None, &escape_control(id))?;
    }
    let request = DescribeTransactionsRequest {
        transactional_ids: vec![id.to_owned()],
    };
    let code = |_, response: &DescribeTransactionsResponse| {
        let state = response.transaction_states.first();
        state.map_or(ErrorCode::NONE, |state| state.error_code)
    };
    let reply = coordinator::call(cluster, CoordinatorKey::Transaction(id), 0, &request, code).await?;
    let state = only_entry(reply.response.transaction_states, &escape_control(id))?;
    Ok((parse_description(state)?, reply.coordinator.to_string()))
}

/// Like [`check_error`], but with advice for transaction coordinators instead of group coordinators.
///
/// # Errors
/// Fails if `code` is an error.
pub fn check_coordinator_error(code: ErrorCode, what: &str) -> Result<(), CliError> {
    if coordinator::is_unavailable(code) {
        Err(CliError::Failed(format!(
            "{what}: {code}: a transaction coordinator is moving or unavailable; retry, and if the \
             error persists, run `millrace status` to check for unavailable partitions of \
             {TXN_STATE_TOPIC}"
        )))
    } else {
        check_error(code, None, what)
    }
}

fn parse_description(state: TransactionState) -> Result<TxnDescription, CliError> {
    check_coordinator_error(state.error_code, &escape_control(&state.transactional_id))?;
    let partitions = state.topics.iter().flat_map(|topic| {
        let numbers = topic.partitions.iter();
        numbers.map(|number| TopicPartition::new(&topic.topic, *number))
    });
    Ok(TxnDescription {
        partitions: partitions.collect(),
        id: state.transactional_id,
        state: state.transaction_state,
        producer_id: state.producer_id,
        producer_epoch: state.producer_epoch,
        timeout_ms: state.transaction_timeout_ms,
        started_ms: Some(state.transaction_start_time_ms).filter(|time| *time >= 0),
    })
}
