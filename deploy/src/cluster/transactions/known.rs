//! What coordinators know of transactions.

use std::collections::BTreeSet;

use wire::ErrorCode;
use wire::messages::describe_transactions::TransactionState;
use wire::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest};

use super::holds::Partition;
use crate::cluster::Cluster;
use crate::cluster::again::Again;
use crate::cluster::client::Client;
use crate::cluster::coordinator::{self, Key, TRANSACTIONS};
use crate::cluster::refusal::refuse;
use crate::outcome::Failure;
use crate::terminal::printable;

/// So many ids are asked about at once, so that no answer is very large.
const IDS_AT_ONCE: usize = 1000;

/// A transactional id, and its last transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// The id.
    pub id: String,
    /// As Kafka calls it; a later one may know more than [`Stage`].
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
    pub partitions: BTreeSet<Partition>,
}

/// What a state means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Nothing is decided.
    Open,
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

impl Transaction {
    /// How far it is.
    pub fn stage(&self) -> Stage {
        match self.state.as_str() {
            "Ongoing" => Stage::Open,
            "PrepareCommit" => Stage::Committing,
            "PrepareAbort" | "PrepareEpochFence" => Stage::Aborting,
            "CompleteCommit" => Stage::Committed,
            "CompleteAbort" => Stage::Aborted,
            _ => Stage::Idle,
        }
    }

    /// When it began, as long as it has not ended.
    pub fn open_since_ms(&self) -> Option<i64> {
        let is_open = matches!(self.stage(), Stage::Open | Stage::Committing | Stage::Aborting);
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
pub async fn of_broker(
    client: &mut Client,
    question: &ListTransactionsRequest,
    mut again: Again,
) -> Result<Vec<Transaction>, Failure> {
    let listed = loop {
        let (_, listed) = client.ask(2, question).await?;
        let code = listed.error_code;
        if !coordinator::is_moving(code) || again.is_over() {
            break listed;
        }
        again
            .after(async || format!("{}: {code}", client.address()))
            .await;
    };
    refuse_of_coordinator(listed.error_code, "ListTransactions")?;
    let ids = listed
        .transaction_states
        .into_iter()
        .map(|one| one.transactional_id);
    let mut found = Vec::new();
    for state in states(client, &Vec::from_iter(ids)).await? {
        // It has expired since it was listed.
        if state.error_code != ErrorCode::TRANSACTIONAL_ID_NOT_FOUND {
            found.push(transaction(state)?);
        }
    }
    Ok(found)
}

/// What one broker says of these ids, refusals too.
pub(super) async fn states(client: &mut Client, ids: &[String]) -> Result<Vec<TransactionState>, Failure> {
    let mut states = Vec::new();
    for some in ids.chunks(IDS_AT_ONCE) {
        let question = DescribeTransactionsRequest {
            transactional_ids: some.to_vec(),
        };
        states.extend(client.ask(0, &question).await?.1.transaction_states);
    }
    Ok(states)
}

/// What its coordinator says of an id, and where that is.
///
/// # Errors
/// When there is no such id, or its coordinator cannot be asked or refuses.
pub async fn by_id(cluster: &mut Cluster, id: &str) -> Result<(Transaction, String), Failure> {
    // Asking for a coordinator would make the topic.
    let topics = cluster.metadata(&[TRANSACTIONS]).await?.topics;
    if (topics.iter()).any(|topic| topic.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        refuse(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND, None, &printable(id))?;
    }
    let question = DescribeTransactionsRequest {
        transactional_ids: vec![id.to_owned()],
    };
    let code = |_, answer: &DescribeTransactionsResponse| {
        let state = answer.transaction_states.first();
        state.map_or(ErrorCode::NONE, |state| state.error_code)
    };
    let asked = coordinator::ask(cluster, Key::Transaction(id), 0, &question, code).await?;
    let state = asked.answer.transaction_states.into_iter().next();
    let state = state.ok_or_else(|| Failure::Refused(format!("{}: the answer is empty", printable(id))))?;
    Ok((transaction(state)?, asked.coordinator.to_string()))
}

/// As [`refuse`], whose advice on coordinators is for those of groups.
///
/// # Errors
/// When `code` is an error.
pub fn refuse_of_coordinator(code: ErrorCode, what: &str) -> Result<(), Failure> {
    match coordinator::is_moving(code) {
        true => Err(Failure::Refused(format!(
            "{what}: {code}: a coordinator of transactions is moving or missing; try again, and if it stays so \
             `millrace status` shows whether partitions of {TRANSACTIONS} lack brokers"
        ))),
        false => refuse(code, None, what),
    }
}

fn transaction(state: TransactionState) -> Result<Transaction, Failure> {
    refuse_of_coordinator(state.error_code, &printable(&state.transactional_id))?;
    let partitions = state.topics.iter().flat_map(|topic| {
        let numbers = topic.partitions.iter();
        numbers.map(|number| Partition::new(&topic.topic, *number))
    });
    Ok(Transaction {
        partitions: partitions.collect(),
        id: state.transactional_id,
        state: state.transaction_state,
        producer_id: state.producer_id,
        producer_epoch: state.producer_epoch,
        timeout_ms: state.transaction_timeout_ms,
        started_ms: Some(state.transaction_start_time_ms).filter(|time| 0 <= *time),
    })
}
