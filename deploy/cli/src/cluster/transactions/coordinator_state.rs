//! What coordinators know of transactions.

use std::collections::BTreeSet;

use wire::ErrorCode;
use wire::messages::describe_transactions::TransactionState;
use wire::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest};

use super::open::TopicPartition;
use crate::cluster::Cluster;
use crate::cluster::client::Client;
use crate::cluster::coordinator::{self, CoordinatorKey, TXN_STATE_TOPIC};
use crate::cluster::errors::check_error;
use crate::cluster::retry::Retry;
use crate::error::CliError;
use crate::terminal::escape_control;

/// So many ids are asked about at once, so that no answer is very large.
const IDS_PER_REQUEST: usize = 1000;

/// A transactional id, and its last transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "TransactionDescription")]
pub struct TxnDescription {
    /// The id.
    pub id: String,
    /// As Kafka calls it; a later one may know more than [`TxnPhase`].
    pub state: String,
    /// Of the producer that has the id now.
    pub producer_id: i64,
    /// Whoever has an older one is fenced.
    pub producer_epoch: i16,
    /// After how long its coordinator aborts it.
    pub timeout_ms: i32,
    /// When it began, in ms since 1970; it stays when it has ended.
    pub started_ms: Option<i64>,
    /// Those that will get a marker, as far as whoever asks may know of them.
    pub partitions: BTreeSet<TopicPartition>,
}

/// What a state means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TxnPhase {
    /// Nothing is decided.
    Ongoing,
    /// Decided; markers are being written.
    Committing,
    /// Decided; markers are being written.
    Aborting,
    /// All markers are written.
    Committed,
    /// All markers are written.
    Aborted,
    /// There is no transaction.
    Idle,
}

impl TxnDescription {
    /// How far it is.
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

    /// When it began, as long as it has not ended.
    pub fn open_since_ms(&self) -> Option<i64> {
        let is_open = matches!(
            self.phase(),
            TxnPhase::Ongoing | TxnPhase::Committing | TxnPhase::Aborting
        );
        self.started_ms.filter(|_| is_open)
    }

    /// Whether a coordinator outside of the cluster decides it. The protocol says so by a timeout that never comes.
    pub const fn is_two_phase(&self) -> bool {
        self.timeout_ms == i32::MAX
    }
}

/// Those of one broker that fit the question. While it reads its log it is asked `again`.
///
/// # Errors
/// When it does not answer or refuses.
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
        // It has expired since it was listed.
        if state.error_code != ErrorCode::TRANSACTIONAL_ID_NOT_FOUND {
            found.push(parse_description(state)?);
        }
    }
    Ok(found)
}

/// What one broker says of these ids, refusals too.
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

/// What its coordinator says of an id, and where that is.
///
/// # Errors
/// When there is no such id, or its coordinator cannot be asked or refuses.
pub async fn describe(cluster: &mut Cluster, id: &str) -> Result<(TxnDescription, String), CliError> {
    // Asking for a coordinator would make the topic.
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
    let state = reply.response.transaction_states.into_iter().next();
    let state = state.ok_or_else(|| {
        CliError::Failed(format!(
            "{}: the broker returned an empty response",
            escape_control(id)
        ))
    })?;
    Ok((parse_description(state)?, reply.coordinator.to_string()))
}

/// As [`check_error`], whose advice on coordinators is for those of groups.
///
/// # Errors
/// When `code` is an error.
pub fn check_coordinator_error(code: ErrorCode, what: &str) -> Result<(), CliError> {
    match coordinator::is_unavailable(code) {
        true => Err(CliError::Failed(format!(
            "{what}: {code}: a transaction coordinator is moving or unavailable; retry, and if the \
             error persists, run `millrace status` to check for unavailable partitions of \
             {TXN_STATE_TOPIC}"
        ))),
        false => check_error(code, None, what),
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
        started_ms: Some(state.transaction_start_time_ms).filter(|time| 0 <= *time),
    })
}
