//! Synthetic histories of group and transaction coordinators that the invariants must reject.

use std::time::Duration;

use ids::ProducerId;
use transactions_core::{ProducerIdAndEpoch, TxnResult};

use super::transactions::{FIRST, commit_requested, offset_read, record_read};
use super::*;
use crate::observation::{TxnBatch, TxnDecision};

#[test]
fn a_request_without_a_response_is_rejected() {
    let overdue = |ms| Observation::RequestOverdue {
        by: incarnation(1),
        partition: PARTITION,
        overdue_by: Duration::from_millis(ms),
    };
    assert_eq!(
        rejected_by(&[overdue(1_000), overdue(1_001)]),
        ["every request gets a response"]
    );
}

fn txn_batch(offset: i64, epoch: i16, is_marker: bool) -> Observation {
    let offset = Offset(offset);
    let producer = ProducerId(7);
    Observation::CommittedTxnBatches {
        partition: PARTITION,
        batches: vec![TxnBatch {
            offset,
            producer,
            epoch,
            is_marker,
        }],
    }
}

#[test]
fn a_batch_of_a_fenced_producer_is_rejected() {
    let history = |epoch| {
        [
            txn_batch(3, 0, false),
            txn_batch(5, 1, true),
            txn_batch(3, 0, false),
            txn_batch(6, epoch, false),
        ]
    };
    assert_eq!(rejected_by(&history(1)), [""; 0]);
    assert_eq!(rejected_by(&history(0)), ["a fenced producer writes nothing"]);
}

#[test]
fn a_transaction_that_reopens_is_rejected() {
    let open = |first_offset, high_watermark| Observation::TransactionOpen {
        by: incarnation(1),
        partition: PARTITION,
        producer: ProducerId(7),
        first_offset: Offset(first_offset),
        high_watermark: Offset(high_watermark),
    };
    let history = [txn_batch(5, 1, true), open(3, 5), open(6, 9), open(3, 6)];
    assert_eq!(rejected_by(&history), ["a finished transaction stays closed"]);
}

#[test]
fn markers_without_a_committed_decision_are_rejected() {
    let decision = |epoch, txn_result| TxnDecision {
        producer: ProducerIdAndEpoch {
            id: ProducerId(7),
            epoch,
        },
        txn_result,
    };
    let history = |sent| {
        [
            Observation::DecisionCommitted(decision(1, TxnResult::Commit)),
            Observation::MarkersSent {
                by: incarnation(1),
                decision: sent,
            },
        ]
    };
    let name = ["markers follow a committed decision"];
    assert_eq!(rejected_by(&history(decision(1, TxnResult::Commit))), [""; 0]);
    assert_eq!(rejected_by(&history(decision(1, TxnResult::Abort))), name);
    assert_eq!(rejected_by(&history(decision(2, TxnResult::Commit))), name);
    let [_, sent] = history(decision(2, TxnResult::Commit));
    assert_eq!(rejected_by(&[Observation::DecisionsUnreadable, sent]), [""; 0]);
}

fn offset_expired(log_end: i64, cutoff_ms: i64) -> Observation {
    Observation::OffsetExpired {
        epoch: LeaderEpoch(1),
        key: offset_key(),
        log_end: Offset(log_end),
        cutoff_ms,
    }
}

#[test]
fn an_offset_that_expires_early_or_takes_a_later_commit_with_it_is_rejected() {
    let name = ["committed offsets never regress"];
    let commit = |name, at| [offset_appended(name, at), offset_acknowledged(name, 1)];
    assert_eq!(
        rejected_by(&[&commit("a", 4)[..], &[offset_expired(5, 3_999)]].concat()),
        name
    );
    let expiry = [offset_expired(5, 4_000), offset_fetched(None, 1)];
    let history = [
        &commit("a", 4)[..],
        &expiry,
        &commit("b", 6),
        &[offset_fetched(None, 1)],
    ];
    assert_eq!(rejected_by(&history.concat()), name);
}

#[test]
fn retention_excuses_only_the_records_that_it_deleted() {
    let skipping = |end| {
        rejected_by(&[
            commit_requested(),
            Observation::RecordWritten {
                name: FIRST,
                partition: 1,
                offset: Offset(8),
            },
            record_read(0),
            offset_read(Some(FIRST)),
            Observation::RecordsSkipped {
                reader: 400,
                partition: 1,
                offsets: Offset(0)..Offset(end),
            },
            Observation::ReadToEnd { reader: 400 },
        ])
    };
    assert_eq!(skipping(9), [""; 0]);
    assert_eq!(skipping(8), ["atomic across partitions"]);
}
