//! Computes the transition for a request from the newest record of its transactional ID (T-13 to T-19, T-24 to T-26,
//! T-30).
//!
//! This module must not know whether that record is committed.

use std::collections::BTreeSet;

use ids::ProducerId;

use super::record::{EpochBump, NEVER_TIMES_OUT, TransactionMetadata, TxnState};
use super::request::{
    AddMode, AddPartitions, EndTxn, InitProducerId, Refusal, Reply, TxnResponse, TxnTimeout,
};
use super::types::{ProducerIdAndEpoch, TransactionVersion, TxnResult};
use crate::mutants::{Mutant, is_selected};

/// The result of a request that is not rejected.
#[derive(Debug)]
pub(super) enum Transition {
    /// Write this state, then send this reply.
    Write(TransactionMetadata, Reply),
    /// Respond without changing the state.
    Respond(TxnResponse),
    /// Handle the request once the previous transaction's markers are written.
    Defer,
}

/// The settings and the spare producer ID that transitions need.
#[derive(Clone, Copy, Debug)]
pub(super) struct TxnStateMachine {
    /// `transaction.max.timeout.ms`
    pub timeout_ms_max: i32,
    /// The cluster's `transaction.version`.
    pub txn_version: TransactionVersion,
    /// An unused producer ID.
    pub spare_producer_id: Option<ProducerId>,
}

impl TxnStateMachine {
    /// Computes the transition for an InitProducerId request.
    pub fn init_producer_id(
        &mut self,
        txn: Option<&TransactionMetadata>,
        init: InitProducerId,
        now_ms: i64,
    ) -> Result<Transition, Refusal> {
        let timeout_ms = match init.timeout {
            TxnTimeout::Never => NEVER_TIMES_OUT,
            TxnTimeout::After(ms) if (1..=self.timeout_ms_max).contains(&ms) => ms,
            TxnTimeout::After(_) => return Err(Refusal::InvalidTimeout),
        };
        let initialize = |producer, previous_producer_id, last_bump| {
            let initialize = TransactionMetadata {
                producer,
                previous_producer_id,
                next_producer_id: None,
                last_bump,
                timeout_ms,
                state: TxnState::Empty,
                partitions: BTreeSet::new(),
                started_ms: None,
                updated_ms: now_ms,
                version: TransactionVersion::Zero,
            };
            Ok(Transition::Write(initialize, Ok(TxnResponse::Producer(producer))))
        };
        let Some(txn) = txn else {
            return initialize(self.new_producer()?, None, EpochBump::Unspecified);
        };
        let (bump, abort_bump) = match init.expected {
            Some(_) => (EpochBump::SameProducer, EpochBump::SameProducer),
            // In the state `Empty`, the previous epoch is fenced in any case.
            None => (EpochBump::Unspecified, EpochBump::NewProducer),
        };
        match (txn.state, init.expected) {
            (TxnState::Prepare(_), _) => Ok(Transition::Defer),
            // Kafka lets any epoch of the producer abort a transaction that a later epoch started.
            (TxnState::Ongoing, Some(given)) if given != txn.producer => Err(Refusal::ProducerFenced),
            (TxnState::Ongoing, _) => {
                let aborted = self.fence_producer(txn, abort_bump, now_ms)?;
                Ok(Transition::Write(aborted, Err(Refusal::ConcurrentTransactions)))
            }
            (_, Some(given)) if given != txn.producer => {
                if is_init_retry(txn, given) {
                    initialize(txn.producer, txn.previous_producer_id, bump)
                } else {
                    Err(Refusal::ProducerFenced)
                }
            }
            _ if txn.producer.is_epoch_exhausted() => {
                initialize(self.new_producer()?, Some(txn.producer.id), bump)
            }
            _ => initialize(txn.producer.bumped(), txn.previous_producer_id, bump),
        }
    }

    /// Computes the transition for an EndTxn request.
    pub fn end_txn(
        &mut self,
        txn: Option<&TransactionMetadata>,
        end: EndTxn,
        now_ms: i64,
    ) -> Result<Transition, Refusal> {
        let txn = txn.ok_or(Refusal::InvalidProducerIdMapping)?;
        let given = end.producer;
        let bumps_epoch = end.version == TransactionVersion::Two;
        let is_retry = if bumps_epoch {
            has_missed_end(txn, given)
        } else {
            given == txn.producer
        };
        let aborts = end.txn_result == TxnResult::Abort;
        if has_timed_out(txn, given) && !(aborts && bumps_epoch) {
            return Err(Refusal::TransactionTimedOut);
        }
        match txn.state {
            TxnState::Prepare(previous_result) | TxnState::Complete(previous_result)
                if is_retry && previous_result != end.txn_result =>
            {
                return Err(Refusal::InvalidState);
            }
            // Do not defer it: by then the next transaction could have started in the same epoch.
            TxnState::Prepare(_) if is_retry => return Err(Refusal::ConcurrentTransactions),
            TxnState::Complete(_) if is_retry && bumps_epoch => {
                return Ok(Transition::Respond(TxnResponse::Producer(txn.producer)));
            }
            // A newer coordinator may have the next transaction of this epoch. The write shows that there is none.
            TxnState::Complete(_) if is_retry => {
                return Ok(Transition::Write(
                    txn.clone(),
                    Ok(TxnResponse::Producer(txn.producer)),
                ));
            }
            TxnState::Prepare(_) if bumps_epoch && given == txn.next_producer() => {
                return Ok(Transition::Defer);
            }
            _ if is_retry && bumps_epoch => return Err(Refusal::ProducerFenced),
            _ => validate_producer(txn, given)?,
        }
        // A version 2 producer cannot know whether a partition leader has started a transaction for it.
        let aborts_nothing = bumps_epoch && aborts;
        match txn.state {
            TxnState::Ongoing => {}
            TxnState::Empty | TxnState::Complete(_) if aborts_nothing => {}
            TxnState::Prepare(_) => return Err(Refusal::ProducerFenced),
            TxnState::Empty | TxnState::Complete(_) => return Err(Refusal::InvalidState),
        }
        let mut prepared = prepare_abort_or_commit(txn, end.txn_result, end.version, now_ms);
        if bumps_epoch {
            self.bump_epoch(&mut prepared)?;
        }
        let next = prepared.next_producer();
        Ok(Transition::Write(prepared, Ok(TxnResponse::Producer(next))))
    }

    /// Returns the state that aborts the transaction and fences its writes by bumping the epoch.
    pub fn fence_producer(
        &mut self,
        txn: &TransactionMetadata,
        bump: EpochBump,
        now_ms: i64,
    ) -> Result<TransactionMetadata, Refusal> {
        let mut aborted = prepare_abort_or_commit(txn, TxnResult::Abort, self.txn_version, now_ms);
        if is_selected(Mutant::FenceKeepsEpoch) {
            aborted.version = TransactionVersion::Zero;
            return Ok(aborted);
        }
        self.bump_epoch(&mut aborted)?;
        aborted.last_bump = bump;
        Ok(aborted)
    }

    /// Bumps the epoch. A new producer ID goes into the Prepare record, so that any coordinator that completes it uses
    /// the ID that the producer was given.
    fn bump_epoch(&mut self, prepared: &mut TransactionMetadata) -> Result<(), Refusal> {
        if prepared.producer.is_epoch_exhausted() {
            prepared.next_producer_id = Some(self.new_producer()?.id);
        }
        prepared.producer = prepared.producer.bumped();
        Ok(())
    }

    fn new_producer(&mut self) -> Result<ProducerIdAndEpoch, Refusal> {
        let id = self.spare_producer_id.take().ok_or(Refusal::NoProducerId)?;
        Ok(ProducerIdAndEpoch { id, epoch: 0 })
    }
}

pub(super) fn add_partitions(
    txn: Option<&TransactionMetadata>,
    add: &AddPartitions,
    now_ms: i64,
) -> Result<Transition, Refusal> {
    let txn = txn.ok_or(Refusal::InvalidProducerIdMapping)?;
    let is_preparing = matches!(txn.state, TxnState::Prepare(_));
    if is_preparing && add.mode != AddMode::VerifyOnly && add.producer == txn.next_producer() {
        return Ok(Transition::Defer);
    }
    if has_timed_out(txn, add.producer) {
        return Err(Refusal::TransactionTimedOut);
    }
    validate_producer(txn, add.producer)?;
    if is_preparing {
        return Err(Refusal::ConcurrentTransactions);
    }
    let missing = add
        .partitions
        .iter()
        .filter(|partition| !txn.partitions.contains(partition));
    let missing: Vec<_> = missing.cloned().collect();
    let is_ongoing = txn.state == TxnState::Ongoing;
    let is_unchanged = is_ongoing && missing.is_empty();
    match add.mode {
        // Before version 2, a newer coordinator may have the next transaction of this epoch. The write rules that out.
        AddMode::Add(version) if !is_unchanged || version != TransactionVersion::Two => {
            let mut ongoing = TransactionMetadata {
                state: TxnState::Ongoing,
                started_ms: if is_ongoing {
                    txn.started_ms.or(Some(now_ms))
                } else {
                    Some(now_ms)
                },
                updated_ms: now_ms,
                version,
                last_bump: EpochBump::Unspecified,
                ..txn.clone()
            };
            ongoing.partitions.extend(missing);
            Ok(Transition::Write(
                ongoing,
                Ok(TxnResponse::MissingPartitions(Vec::new())),
            ))
        }
        _ => Ok(Transition::Respond(TxnResponse::MissingPartitions(missing))),
    }
}

/// Aborts a transaction that the coordinator could not start.
pub(super) fn abort_unstarted(
    txn: &TransactionMetadata,
    version: TransactionVersion,
    now_ms: i64,
) -> Result<Transition, Refusal> {
    if matches!(txn.state, TxnState::Prepare(_)) {
        return Err(Refusal::ConcurrentTransactions);
    }
    // The write shows that no newer coordinator has started it.
    let prepared = prepare_abort_or_commit(txn, TxnResult::Abort, version, now_ms);
    Ok(Transition::Write(
        prepared,
        Ok(TxnResponse::Producer(txn.producer)),
    ))
}

/// Returns the state of a transaction whose markers are all written.
pub(super) fn prepare_complete(
    txn: &TransactionMetadata,
    txn_result: TxnResult,
    now_ms: i64,
) -> TransactionMetadata {
    TransactionMetadata {
        producer: txn.next_producer(),
        previous_producer_id: txn
            .next_producer_id
            .map_or(txn.previous_producer_id, |_| Some(txn.producer.id)),
        next_producer_id: None,
        state: TxnState::Complete(txn_result),
        partitions: BTreeSet::new(),
        updated_ms: now_ms,
        ..*txn
    }
}

fn prepare_abort_or_commit(
    txn: &TransactionMetadata,
    txn_result: TxnResult,
    version: TransactionVersion,
    now_ms: i64,
) -> TransactionMetadata {
    TransactionMetadata {
        last_bump: EpochBump::Unspecified,
        state: TxnState::Prepare(txn_result),
        started_ms: if txn.state == TxnState::Ongoing {
            txn.started_ms.or(Some(now_ms))
        } else {
            Some(now_ms)
        },
        updated_ms: now_ms,
        version,
        ..txn.clone()
    }
}

fn validate_producer(txn: &TransactionMetadata, given: ProducerIdAndEpoch) -> Result<(), Refusal> {
    match txn.producer {
        ProducerIdAndEpoch { id, .. } if id != given.id => Err(Refusal::InvalidProducerIdMapping),
        ProducerIdAndEpoch { epoch, .. } if epoch != given.epoch => Err(Refusal::ProducerFenced),
        _ => Ok(()),
    }
}

/// Returns true if the coordinator has aborted the transaction of `given`, whose producer may continue.
fn has_timed_out(txn: &TransactionMetadata, given: ProducerIdAndEpoch) -> bool {
    txn.state != TxnState::Empty && txn.last_bump == EpochBump::SameProducer && txn.is_previous_epoch(given)
}

/// Returns true if the end of the last transaction has bumped the epoch of `given`, and no other producer has taken over.
fn has_missed_end(txn: &TransactionMetadata, given: ProducerIdAndEpoch) -> bool {
    let was_own_bump = match txn.last_bump {
        // Of the EndTxn requests, only those of version 2 bump the epoch.
        EpochBump::Unspecified => txn.version == TransactionVersion::Two,
        EpochBump::SameProducer => txn.state != TxnState::Empty,
        EpochBump::NewProducer => false,
    };
    was_own_bump && txn.is_previous_epoch(given)
}

/// Returns true if an InitProducerId request comes from a producer that missed only its own last epoch bump: the
/// response to the same request, or the end of its transaction. Returns false once another producer has initialized.
fn is_init_retry(txn: &TransactionMetadata, given: ProducerIdAndEpoch) -> bool {
    has_missed_end(txn, given) || (txn.last_bump == EpochBump::SameProducer && txn.is_previous_epoch(given))
}
