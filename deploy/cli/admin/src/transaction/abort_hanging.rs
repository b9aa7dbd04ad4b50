//! Aborts a hanging transaction by writing the marker that no coordinator will write. It must never touch any other
//! transaction: aborting one in a single partition while it commits in the others breaks atomicity.

use std::collections::BTreeSet;

use cli_client::errors::check_write_error;
use cli_client::fan_out::BrokerFanOut;
use cli_client::transactions::hanging::{self, HangingStatus};
use cli_client::transactions::open::{self, OpenTransaction, TopicPartition};
use cli_io::error::{CliError, MAY_STILL_APPLY};
use cli_io::terminal::escape_control;
use cli_io::terminal::shell_operand;
use wire::ErrorCode;
use wire::messages::WriteTxnMarkersRequest;
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};

const LIST_HINT: &str = "run `millrace transaction list --hanging` to list the hanging transactions";

/// Selects one of the open transactions in a partition.
#[derive(Debug, Clone, Copy)]
pub enum TxnSelector {
    /// The transaction that starts at this offset.
    StartOffset(i64),
    /// The transaction of this producer.
    Producer(i64),
}

/// Returns the selected transaction if it is hanging.
///
/// # Errors
/// Fails if there is no such transaction, or it is not certain to be hanging.
pub async fn find(
    brokers: &mut BrokerFanOut,
    at: &TopicPartition,
    selector: TxnSelector,
) -> Result<OpenTransaction, CliError> {
    brokers
        .cluster
        .topic(&at.topic)
        .await?
        .check_partition(at.partition)?;
    let mut open_txns = open::find_in_partitions(brokers, &BTreeSet::from([at.clone()])).await;
    if let Some(failure) = open_txns.failures.get(at) {
        return Err(CliError::Failed(format!("{at}: {}", failure.reason)));
    }
    open_txns.found.retain(|txn| match selector {
        TxnSelector::StartOffset(offset) => txn.start_offset == offset,
        TxnSelector::Producer(id) => txn.producer_id == id,
    });
    let reason = match (hanging::classify(brokers, open_txns.found).await.pop(), selector) {
        (Some((txn, HangingStatus::Hanging(_))), _) => return Ok(txn),
        (Some((_, HangingStatus::Tracked(description))), _) => format!(
            "this transaction is not hanging: the coordinator of {} will complete it, and a marker in \
             only one partition would break its atomicity; use `millrace transaction abort {}` to abort \
             it in all partitions",
            escape_control(&description.id),
            shell_operand(&description.id)
        ),
        (Some((_, HangingStatus::Undetermined(reason))), _) => {
            format!(
                "this transaction was not aborted, because a coordinator may still be tracking it: {reason}"
            )
        }
        (None, TxnSelector::StartOffset(offset)) => {
            format!("no open transaction begins at offset {offset}; {LIST_HINT}")
        }
        (None, TxnSelector::Producer(id)) => {
            format!("producer {id} has no open transaction in this partition; {LIST_HINT}")
        }
    };
    Err(CliError::Failed(format!("{at}: {reason}")))
}

/// Makes the leader write an abort marker. All in-sync replicas have it when this returns.
///
/// # Errors
/// Fails if the leader is unreachable or rejects the request.
pub async fn write_marker(brokers: &mut BrokerFanOut, txn: &OpenTransaction) -> Result<(), CliError> {
    let at = &txn.at;
    let invalid_epoch = |_| {
        CliError::Failed(format!(
            "{at}: the leader reported an invalid producer epoch, {}",
            txn.producer_epoch
        ))
    };
    // Use the epochs that the partition knows. Higher ones would fence a live producer or coordinator.
    let marker = WritableTxnMarker {
        producer_id: txn.producer_id,
        producer_epoch: txn.producer_epoch.try_into().map_err(invalid_epoch)?,
        coordinator_epoch: txn.coordinator_epoch.unwrap_or(0),
        transaction_result: false,
        topics: vec![WritableTxnMarkerTopic {
            name: at.topic.clone(),
            partition_indexes: vec![at.partition],
        }],
        ..Default::default()
    };
    let request = WriteTxnMarkersRequest {
        markers: vec![marker],
    };
    let (_, response) = brokers
        .cluster
        .checkout(txn.leader)
        .await?
        .call(1, &request)
        .await?;
    let topics = response.markers.iter().flat_map(|marker| &marker.topics);
    let code = topics
        .flat_map(|topic| &topic.partitions)
        .next()
        .map(|item| item.error_code);
    match code.ok_or_else(|| {
        CliError::Failed(format!(
            "{at}: the broker returned an empty response{MAY_STILL_APPLY}"
        ))
    })? {
        code @ (ErrorCode::INVALID_PRODUCER_EPOCH
        | ErrorCode::TRANSACTION_COORDINATOR_FENCED
        | ErrorCode::NOT_LEADER_OR_FOLLOWER) => Err(CliError::Failed(format!(
            "{at}: {code}: the partition's state changed after it was checked; {LIST_HINT} again"
        ))),
        code => check_write_error(code, None, &at.to_string()),
    }
}
