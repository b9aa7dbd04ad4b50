//! Aborts a transaction that hangs, by the marker that no coordinator will write. It must never touch another one: a
//! transaction that is aborted in one partition and committed in the rest is torn.

use std::collections::BTreeSet;

use wire::ErrorCode;
use wire::messages::WriteTxnMarkersRequest;
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic};

use super::ending::as_argument;
use crate::cluster::refusal::refuse_change;
use crate::cluster::transactions::Brokers;
use crate::cluster::transactions::holds::{self, Hold, Partition};
use crate::cluster::transactions::verdict::{self, Verdict};
use crate::outcome::{Failure, STILL_OPEN};
use crate::terminal::printable;

const LIST: &str = "`millrace transaction list --hanging` shows what hangs";

/// Which of the transactions in a partition is meant.
#[derive(Debug, Clone, Copy)]
pub enum Which {
    /// The one that begins here.
    StartOffset(i64),
    /// That of this producer.
    Producer(i64),
}

/// That transaction, where it hangs.
///
/// # Errors
/// When there is none, or it is not sure that it hangs.
pub async fn find(brokers: &mut Brokers, at: &Partition, which: Which) -> Result<Hold, Failure> {
    brokers
        .cluster
        .topic(&at.topic)
        .await?
        .expect_partition(at.partition)?;
    let mut holds = holds::of(brokers, &BTreeSet::from([at.clone()])).await;
    if let Some(gap) = holds.gaps.get(at) {
        return Err(Failure::Refused(format!("{at}: {}", gap.why)));
    }
    holds.found.retain(|hold| match which {
        Which::StartOffset(offset) => hold.start_offset == offset,
        Which::Producer(id) => hold.producer_id == id,
    });
    let why = match (verdict::on(brokers, holds.found).await.pop(), which) {
        (Some((hold, Verdict::Hanging(_))), _) => return Ok(hold),
        (Some((_, Verdict::Known(known))), _) => format!(
            "this transaction does not hang: the coordinator of {} will end it, and a marker in one partition would tear \
             it; `millrace transaction abort {}` aborts all of it",
            printable(&known.id),
            as_argument(&known.id)
        ),
        (Some((_, Verdict::Unsure(why))), _) => {
            format!("this transaction is left alone, for a coordinator may still know it: {why}")
        }
        (None, Which::StartOffset(offset)) => {
            format!("no open transaction begins at offset {offset}; {LIST}")
        }
        (None, Which::Producer(id)) => format!("producer {id} has no open transaction there; {LIST}"),
    };
    Err(Failure::Refused(format!("{at}: {why}")))
}

/// Has its leader write the marker, which all in-sync replicas have when this returns.
///
/// # Errors
/// When the leader refuses or cannot be asked.
pub async fn write_marker(brokers: &mut Brokers, hold: &Hold) -> Result<(), Failure> {
    let at = &hold.at;
    let odd = |_| {
        Failure::Refused(format!(
            "{at}: its leader tells of an epoch {}",
            hold.producer_epoch
        ))
    };
    // The epochs that the partition knows: higher ones would fence a producer or a coordinator that lives.
    let marker = WritableTxnMarker {
        producer_id: hold.producer_id,
        producer_epoch: hold.producer_epoch.try_into().map_err(odd)?,
        coordinator_epoch: hold.coordinator_epoch.unwrap_or(0),
        transaction_result: false,
        topics: vec![WritableTxnMarkerTopic {
            name: at.topic.clone(),
            partition_indexes: vec![at.partition],
        }],
        ..Default::default()
    };
    let question = WriteTxnMarkersRequest {
        markers: vec![marker],
    };
    let (_, answer) = brokers.cluster.take(hold.leader).await?.ask(1, &question).await?;
    let topics = answer.markers.iter().flat_map(|marker| &marker.topics);
    let code = topics
        .flat_map(|topic| &topic.partitions)
        .next()
        .map(|one| one.error_code);
    match code.ok_or_else(|| Failure::Refused(format!("{at}: the answer is empty{STILL_OPEN}")))? {
        code @ (ErrorCode::INVALID_PRODUCER_EPOCH
        | ErrorCode::TRANSACTION_COORDINATOR_FENCED
        | ErrorCode::NOT_LEADER_OR_FOLLOWER) => Err(Failure::Refused(format!(
            "{at}: {code}: the partition has changed since it was looked at; {LIST} now"
        ))),
        code => refuse_change(code, None, &at.to_string()),
    }
}
