//! What keeps a transaction from being begun in a partition that no coordinator will ever end it in (T-5, T-20, T-23, T-27).
//!
//! ```text
//!  guard ─► the coordinator says that the partition is in the transaction ─► append with that guard
//!    └──────────── a marker in between takes the guard away: the answer is no longer true ───┘
//! ```
//! Only a leader knows of guards, and only under the leadership that gave them. Must not: ask a coordinator.

use std::collections::BTreeMap;

use host::WallMs;
use wire::batch::{BatchHeader, EndTxnMarker};

use super::Producers;
use crate::errors::AppendRefusal;
use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{LeaderEpoch, ProducerId};

/// What becomes of a producer's epoch at the end of a transaction (T-32).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Epochs {
    /// It stays: transaction versions 0 and 1.
    Kept,
    /// Each transaction has its own, whose sequences begin at 0: version 2.
    Bumped,
}

/// A producer that is about to write in a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entrant {
    /// Who.
    pub producer: ProducerId,
    /// In which epoch.
    pub epoch: ProducerEpoch,
    /// The first sequence of what it brings.
    pub sequence: i32,
    /// By the version of its request.
    pub epochs: Epochs,
}

/// Shows at an append that no marker has come since a coordinator was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guard(pub u64);

impl Guard {
    /// One of no leadership: it begins no transaction.
    pub const NONE: Guard = Guard(u64::MAX);

    fn new(under: LeaderEpoch, number: u32) -> Guard {
        Guard(u64::from(under.0.cast_unsigned()) << 32 | u64::from(number))
    }

    fn is_of(self, leadership: LeaderEpoch) -> bool {
        self.0 >> 32 == u64::from(leadership.0.cast_unsigned())
    }
}

/// Whether a coordinator must be asked before a producer writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarded {
    /// No: its transaction is open here, or the append will refuse it anyway.
    Settled(Guard),
    /// Yes.
    Unverified(Guard),
}

/// What a batch is to a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InTransaction {
    /// Some of its records.
    Records(Guard),
    /// Its end.
    Marker(Epochs),
}

#[derive(Clone, Copy, Debug)]
struct Given {
    guard: Guard,
    /// Of the batches that came while nobody had answered yet.
    lowest_sequence: i32,
    epochs: Epochs,
    at: WallMs,
}

/// The guards that are out.
#[derive(Debug, Default)]
pub(crate) struct Guards {
    given: BTreeMap<(ProducerId, ProducerEpoch), Given>,
    count: u32,
}

impl Guards {
    pub(crate) fn give(
        &mut self,
        producers: &Producers,
        entrant: Entrant,
        under: LeaderEpoch,
        now: WallMs,
    ) -> Guarded {
        let (producer, epoch) = (entrant.producer, entrant.epoch);
        if producers.is_open(producer, epoch) || producers.check_epoch(producer, epoch).is_err() {
            return Guarded::Settled(Guard::new(under, 0));
        }
        self.count = self.count.checked_add(1).unwrap_or(1);
        let new = Given {
            guard: Guard::new(under, self.count),
            lowest_sequence: entrant.sequence,
            epochs: entrant.epochs,
            at: now,
        };
        let given = self.given.entry((producer, epoch)).or_insert(new);
        if !given.guard.is_of(under) {
            *given = new;
        }
        given.lowest_sequence = given.lowest_sequence.min(entrant.sequence);
        (given.epochs, given.at) = (entrant.epochs, now);
        Guarded::Unverified(given.guard)
    }

    /// Whether records may be appended with this guard.
    pub(crate) fn check(
        &self,
        producers: &Producers,
        header: &BatchHeader,
        guard: Guard,
        under: LeaderEpoch,
    ) -> Result<(), AppendRefusal> {
        let (producer, epoch) = (
            ProducerId(header.producer_id),
            ProducerEpoch(header.producer_epoch),
        );
        producers.check_epoch(producer, epoch)?;
        if producers.is_open(producer, epoch) {
            return Ok(());
        }
        if !guard.is_of(under) {
            return Err(AppendRefusal::GuardOutdated);
        }
        let given = self
            .given
            .get(&(producer, epoch))
            .filter(|given| given.guard == guard);
        let given = given.ok_or(AppendRefusal::TransactionOver { producer })?;
        // Of a producer that is known the sequences tell by themselves what is missing.
        let expected = match given.epochs {
            Epochs::Kept => given.lowest_sequence,
            Epochs::Bumped => 0,
        };
        if !producers.by_id.contains_key(&producer) && header.base_sequence != expected {
            return Err(AppendRefusal::OutOfOrderSequence {
                producer,
                held: None,
                given: header.base_sequence,
            });
        }
        Ok(())
    }

    /// A batch was appended. Records need no guard any more; a marker takes away those of the transaction that it ends, but not
    /// those of the next, which may have been asked for already.
    pub(crate) fn appended(&mut self, header: &BatchHeader, part: InTransaction) {
        let (producer, epoch) = (
            ProducerId(header.producer_id),
            ProducerEpoch(header.producer_epoch),
        );
        let last = match part {
            InTransaction::Marker(Epochs::Bumped) => ProducerEpoch(epoch.0.saturating_sub(1)),
            InTransaction::Marker(Epochs::Kept) | InTransaction::Records(_) => epoch,
        };
        let over = (producer, ProducerEpoch(i16::MIN))..=(producer, last);
        while let Some((&key, _)) = self.given.range(over.clone()).next() {
            self.given.remove(&key);
        }
    }

    /// Forgets those that nobody has come back with (T-9).
    pub(crate) fn expire(&mut self, now: WallMs, silent_ms: u64) {
        let silent_ms = i64::try_from(silent_ms).unwrap_or(i64::MAX);
        self.given
            .retain(|_, given| now.0.saturating_sub(given.at.0) < silent_ms);
    }
}

impl Producers {
    fn is_open(&self, id: ProducerId, epoch: ProducerEpoch) -> bool {
        let producer = self.by_id.get(&id);
        producer.is_some_and(|producer| producer.epoch == epoch && producer.open_from.is_some())
    }

    /// Whether a marker may follow what the producer wrote (T-27).
    pub(crate) fn check_marker(&self, marker: EndTxnMarker, epochs: Epochs) -> Result<(), AppendRefusal> {
        let (id, given) = (
            ProducerId(marker.producer_id),
            ProducerEpoch(marker.producer_epoch),
        );
        self.check_epoch(id, given)?;
        // In its own epoch it is the marker of the transaction before, come late, and would end the one that is open.
        if epochs == Epochs::Bumped && self.is_open(id, given) && given.0 != i16::MAX {
            return Err(AppendRefusal::StaleProducerEpoch {
                producer: id,
                held: given,
                given,
            });
        }
        let held = self
            .by_id
            .get(&id)
            .and_then(|producer| producer.coordinator_epoch);
        match (held, CoordinatorEpoch(marker.coordinator_epoch)) {
            (Some(held), given) if given < held => Err(AppendRefusal::StaleCoordinator { held, given }),
            _ => Ok(()),
        }
    }
}
