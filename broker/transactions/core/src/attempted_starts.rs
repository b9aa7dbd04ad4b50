//! Remembers which producers have tried to start a transaction since their last commit.
//!
//! Before transaction version 2, all transactions of a producer share one epoch. An abort that finds a committed transaction
//! may therefore mean that one, whose outcome the producer has missed, or the next, which the coordinator could not start. Only
//! the second may succeed, and the producer's attempt to add a partition tells them apart. A new coordinator knows of no
//! attempts, so it rejects both, as Kafka does.

use std::collections::BTreeMap;

use super::record::{TransactionMetadata, TxnState};
use super::request::{AddMode, EndTxn, Request};
use super::types::{ProducerIdAndEpoch, TransactionVersion, TransactionalId, TxnResult};

/// The producers that have tried to start a transaction, by transactional ID.
#[derive(Clone, Debug, Default)]
pub(super) struct AttemptedStarts(BTreeMap<TransactionalId, ProducerIdAndEpoch>);

impl AttemptedStarts {
    /// Notes a request, whatever its outcome. `txn` is the newest state of its ID.
    pub fn on_request(&mut self, request: &Request, txn: &TransactionMetadata) {
        match request {
            Request::Add(id, add)
                if matches!(add.mode, AddMode::Add(version) if version != TransactionVersion::Two)
                    && add.producer == txn.producer
                    && txn.state != TxnState::Ongoing =>
            {
                self.0.insert(id.clone(), add.producer);
            }
            Request::End(id, end) if end.txn_result == TxnResult::Commit => self.forget(id),
            _ => {}
        }
    }

    /// Returns true if `end` aborts a transaction that its producer has tried to start, and that `txn` does not show.
    pub fn is_aborted_by(&self, id: &TransactionalId, end: EndTxn, txn: &TransactionMetadata) -> bool {
        let is_unstarted = matches!(
            txn.state,
            TxnState::Empty | TxnState::Prepare(TxnResult::Commit) | TxnState::Complete(TxnResult::Commit)
        );
        is_unstarted
            && end.txn_result == TxnResult::Abort
            && end.version != TransactionVersion::Two
            && end.producer == txn.producer
            && self.0.get(id) == Some(&end.producer)
    }

    /// Forgets the attempt of an ID.
    pub fn forget(&mut self, id: &TransactionalId) {
        self.0.remove(id);
    }
}
