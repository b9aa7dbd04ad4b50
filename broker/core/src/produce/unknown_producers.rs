//! Keeps the first batch of a producer that the log does not know from overtaking an earlier one.
//!
//! Such a batch may have any sequence, because the producer's state may have expired or been deleted with its records. But
//! the sequence may also follow a batch that was rejected, here or by another broker, or that was lost with its leader.
//! If the later batch were appended, the earlier one could never be, and librdkafka would report both as delivered.
//!
//! Clients retry in sequence order, and only when no earlier batch is in flight. So the leader rejects the first attempt,
//! and from then on expects the lowest sequence that it has rejected. A producer that the leader has recently expired
//! itself needs no retry.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ids::{LeaderEpoch, Moment, ProducerId};

use crate::mutants::{self, Mutant};

/// A producer that has not retried for this long starts over. Clients give up on a batch after two to five minutes.
const RETRY_WAIT_MAX: Duration = Duration::from_secs(300);
/// The number of expired producers that a partition remembers. Most of them never return.
const EXPIRED_MAX: usize = 64;

/// The producer and the first sequence of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchSequence {
    pub producer: ProducerId,
    pub producer_epoch: i16,
    pub sequence: i32,
}

/// The reason why a producer without state may not start with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstBatchRefusal {
    /// The leader has seen no attempt of this producer yet.
    MustRetry,
    /// The batch follows one that was rejected.
    OutOfOrder,
}

/// What the leader of one partition knows of the producers that have no state in its log.
#[derive(Clone, Debug, Default)]
pub struct UnknownProducers {
    /// A client may have sent its earlier batches to another leader since an earlier epoch.
    leader_epoch: LeaderEpoch,
    /// By producer ID and epoch. An entry of a producer with state has no effect, and ends with that state.
    rejected: BTreeMap<(ProducerId, i16), Rejected>,
    /// The next batch of each recently expired producer, oldest first.
    expired: VecDeque<BatchSequence>,
}

#[derive(Clone, Copy, Debug)]
struct Rejected {
    lowest_sequence: i32,
    at: Moment,
}

impl UnknownProducers {
    /// Decides whether a producer without state in the log may start with this batch.
    ///
    /// # Errors
    /// An earlier batch of the producer may be missing. Call [`Self::on_rejected`] then too.
    pub fn admit(
        &mut self,
        batch: BatchSequence,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), FirstBatchRefusal> {
        self.enter_epoch(leader_epoch);
        if mutants::is_selected(Mutant::UnknownProducerOvertakes) {
            return Ok(());
        }
        match self.rejected.get(&(batch.producer, batch.producer_epoch)) {
            Some(rejected) if precedes(rejected.lowest_sequence, batch.sequence) => {
                Err(FirstBatchRefusal::OutOfOrder)
            }
            None if batch.sequence != 0 && !self.expired.contains(&batch) => {
                Err(FirstBatchRefusal::MustRetry)
            }
            _ => Ok(()),
        }
    }

    /// Records a batch that the leader has rejected for any reason, so that the batches behind it wait for it.
    pub fn on_rejected(&mut self, batch: BatchSequence, leader_epoch: LeaderEpoch, now: Moment) {
        self.enter_epoch(leader_epoch);
        let own = Rejected {
            lowest_sequence: batch.sequence,
            at: now,
        };
        let rejected = self
            .rejected
            .entry((batch.producer, batch.producer_epoch))
            .or_insert(own);
        if !precedes(rejected.lowest_sequence, batch.sequence) {
            *rejected = own;
        }
    }

    /// Records the batch with which an expired producer would continue.
    pub fn on_expired(&mut self, next: BatchSequence, leader_epoch: LeaderEpoch) {
        self.enter_epoch(leader_epoch);
        self.rejected.remove(&(next.producer, next.producer_epoch));
        self.expired.retain(|other| other.producer != next.producer);
        if self.expired.len() == EXPIRED_MAX {
            self.expired.pop_front();
        }
        self.expired.push_back(next);
    }

    /// Forgets the rejected batches that no client is retrying.
    pub fn expire_rejected(&mut self, now: Moment) {
        self.rejected
            .retain(|_, rejected| now.since(rejected.at) < RETRY_WAIT_MAX);
    }

    fn enter_epoch(&mut self, leader_epoch: LeaderEpoch) {
        if self.leader_epoch != leader_epoch {
            *self = Self {
                leader_epoch,
                ..Self::default()
            };
        }
    }
}

/// Compares two sequences, which wrap from `i32::MAX` to 0.
fn precedes(earlier: i32, later: i32) -> bool {
    let distance = later.wrapping_sub(earlier) & i32::MAX;
    (1..=i32::MAX / 2).contains(&distance)
}

#[cfg(test)]
mod tests {
    use super::FirstBatchRefusal::{MustRetry, OutOfOrder};
    use super::*;

    const EPOCH: LeaderEpoch = LeaderEpoch(1);

    fn batch(sequence: i32) -> BatchSequence {
        BatchSequence {
            producer: ProducerId(9),
            producer_epoch: 0,
            sequence,
        }
    }

    /// Sends a batch to a leader that has no other reason to reject it.
    fn send(producers: &mut UnknownProducers, sequence: i32) -> Result<(), FirstBatchRefusal> {
        let admitted = producers.admit(batch(sequence), EPOCH);
        admitted.inspect_err(|_| producers.on_rejected(batch(sequence), EPOCH, Moment::START))
    }

    #[test]
    fn a_new_producer_starts_at_once_at_sequence_zero() {
        assert_eq!(send(&mut UnknownProducers::default(), 0), Ok(()));
    }

    #[test]
    fn a_forgotten_producer_continues_with_the_retry_of_its_first_batch() {
        let mut producers = UnknownProducers::default();

        assert_eq!(send(&mut producers, 70), Err(MustRetry));
        assert_eq!(send(&mut producers, 80), Err(OutOfOrder));
        assert_eq!(send(&mut producers, 80), Err(OutOfOrder));
        assert_eq!(send(&mut producers, 70), Ok(()));
    }

    #[test]
    fn a_recently_expired_producer_continues_at_once_with_its_next_batch() {
        let mut producers = UnknownProducers::default();
        producers.on_rejected(batch(5), EPOCH, Moment::START);
        producers.on_expired(batch(70), EPOCH);

        assert_eq!(send(&mut producers.clone(), 70), Ok(()));
        assert_eq!(send(&mut producers, 80), Err(MustRetry));
    }

    #[test]
    fn a_retry_waits_behind_an_earlier_batch_that_is_rejected_for_another_reason() {
        let mut producers = UnknownProducers::default();
        assert_eq!(send(&mut producers, 80), Err(MustRetry));

        producers.on_rejected(batch(70), EPOCH, Moment::START);

        assert_eq!(send(&mut producers, 80), Err(OutOfOrder));
        assert_eq!(send(&mut producers, 70), Ok(()));
    }

    #[test]
    fn a_batch_does_not_overtake_where_the_sequence_wraps() {
        let mut producers = UnknownProducers::default();

        assert_eq!(send(&mut producers, i32::MAX), Err(MustRetry));
        assert_eq!(send(&mut producers, 0), Err(OutOfOrder));
        assert_eq!(send(&mut producers, i32::MAX), Ok(()));
    }

    #[test]
    fn an_attempt_in_an_earlier_leader_epoch_does_not_count() {
        let mut producers = UnknownProducers::default();
        assert_eq!(send(&mut producers, 80), Err(MustRetry));

        assert_eq!(producers.admit(batch(80), LeaderEpoch(3)), Err(MustRetry));
    }

    #[test]
    fn a_batch_that_is_never_retried_is_forgotten() {
        let mut producers = UnknownProducers::default();
        assert_eq!(send(&mut producers, 70), Err(MustRetry));

        producers.expire_rejected(Moment::START.after(RETRY_WAIT_MAX));

        assert_eq!(send(&mut producers, 80), Err(MustRetry));
    }
}
