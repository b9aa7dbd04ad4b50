//! Keeps the first batch of a producer that the log does not know from overtaking an earlier one.
//!
//! Such a batch may have any sequence, because the producer's state may have expired or been deleted with its records. But
//! the sequence may also follow a batch that was rejected, here or by another broker, or that was lost with its leader.
//! If the later batch were appended, the earlier one could never be, and librdkafka would report both as delivered.
//!
//! Clients retry in sequence order, and only when no earlier batch is in flight. So where a batch may be missing, the leader
//! rejects the first attempt, and from then on expects the lowest sequence that it has rejected. This module must not reject
//! a batch without such a reason, because the error paths of some clients lose records.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{LeaderEpoch, Moment, ProducerId};

use super::ProducerLibrary;
use crate::mutants::{self, Mutant};

/// A producer that has not retried for this long starts over. Clients give up on a batch after two to five minutes.
const RETRY_WAIT_MAX: Duration = Duration::from_secs(300);
/// After a leader change, a client may have a batch in flight to the previous leader for this long: it refreshes its
/// metadata every five minutes, and then needs [`RETRY_WAIT_MAX`] to give up.
const PREVIOUS_LEADER_WINDOW: Duration = Duration::from_secs(600);

/// The producer and the first sequence of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchSequence {
    pub producer: ProducerId,
    pub producer_epoch: i16,
    pub sequence: i32,
}

/// A batch of a producer that has no state in the log.
#[derive(Clone, Copy, Debug)]
pub struct FirstBatch {
    pub batch: BatchSequence,
    pub library: ProducerLibrary,
    /// The sequence with which the producer would continue, if the log remembers it from before its state expired.
    pub expected_sequence: Option<i32>,
    pub leader_epoch: LeaderEpoch,
    /// The time since this leader epoch began.
    pub leader_age: Duration,
}

/// The reason why a producer without state may not start with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstBatchRefusal {
    /// An earlier batch may be missing, and the leader has seen no attempt of this producer yet.
    MustRetry,
    /// The batch follows one that was rejected.
    OutOfOrder,
}

/// The batches that one replica has recently rejected.
#[derive(Clone, Debug, Default)]
pub struct UnknownProducers {
    /// By producer ID and epoch. An entry of a producer with state has no effect.
    rejected: BTreeMap<(ProducerId, i16), Rejected>,
}

#[derive(Clone, Copy, Debug)]
struct Rejected {
    lowest_sequence: i32,
    /// False if the batch before `lowest_sequence` has failed for good, and the one with that sequence has not been seen.
    is_seen: bool,
    /// `None` if the replica was not the leader.
    leader_epoch: Option<LeaderEpoch>,
    at: Moment,
}

impl FirstBatch {
    /// Returns true if another broker may have rejected or lost an earlier batch.
    fn may_follow_missing_batch(&self) -> bool {
        let has_skipped = self.expected_sequence.is_some();
        let is_suspect = match self.library {
            ProducerLibrary::Pipelining => has_skipped || self.leader_age < PREVIOUS_LEADER_WINDOW,
            ProducerLibrary::FranzGo => has_skipped,
            ProducerLibrary::Sarama | ProducerLibrary::KafkaJs | ProducerLibrary::Aiokafka => false,
        };
        self.batch.sequence != 0 && is_suspect
    }
}

impl UnknownProducers {
    /// Decides whether a producer without state in the log may start with this batch.
    ///
    /// # Errors
    /// An earlier batch of the producer may be missing. Call [`Self::on_rejected`] then too.
    pub fn admit(&self, first: FirstBatch) -> Result<(), FirstBatchRefusal> {
        let batch = first.batch;
        if first.expected_sequence == Some(batch.sequence)
            || mutants::is_selected(Mutant::UnknownProducerOvertakes)
        {
            return Ok(());
        }
        // aiokafka skips a sequence for every failed batch, even one that this replica has not seen.
        let rejected = self
            .rejected
            .get(&(batch.producer, batch.producer_epoch))
            .filter(|rejected| rejected.is_seen || first.library == ProducerLibrary::Pipelining);
        let follows_rejected =
            rejected.is_some_and(|rejected| precedes(rejected.lowest_sequence, batch.sequence));
        // Since an attempt in an earlier epoch, the client may have sent any of its batches to another leader.
        let is_retry = rejected.is_some_and(|rejected| rejected.leader_epoch == Some(first.leader_epoch));
        if is_retry && follows_rejected {
            return Err(FirstBatchRefusal::OutOfOrder);
        }
        if !is_retry && (follows_rejected || first.may_follow_missing_batch()) {
            return Err(FirstBatchRefusal::MustRetry);
        }
        Ok(())
    }

    /// Records a rejected batch that the client will send again, so that the batches behind it wait for it. `leader_epoch` is
    /// `None` if this replica does not lead.
    pub fn on_rejected(&mut self, batch: BatchSequence, leader_epoch: Option<LeaderEpoch>, now: Moment) {
        let own = Rejected {
            lowest_sequence: batch.sequence,
            is_seen: true,
            leader_epoch,
            at: now,
        };
        let rejected = self
            .rejected
            .entry((batch.producer, batch.producer_epoch))
            .or_insert(own);
        if rejected.leader_epoch != leader_epoch || !precedes(rejected.lowest_sequence, batch.sequence) {
            *rejected = own;
        }
    }

    /// Records a batch that the client will give up. If no earlier one is missing, the batch behind it may start.
    pub fn on_failed(
        &mut self,
        batch: BatchSequence,
        record_count: i32,
        leader_epoch: Option<LeaderEpoch>,
        now: Moment,
    ) {
        let key = (batch.producer, batch.producer_epoch);
        let lowest_sequence = self
            .rejected
            .get(&key)
            .map_or(0, |rejected| rejected.lowest_sequence);
        if batch.sequence == 0 || batch.sequence == lowest_sequence {
            let next = Rejected {
                lowest_sequence: batch.sequence.wrapping_add(record_count) & i32::MAX,
                is_seen: false,
                leader_epoch,
                at: now,
            };
            self.rejected.insert(key, next);
        }
    }

    /// Forgets the rejected batches that no client is retrying, and those of the producers that have state in the log.
    pub fn expire(&mut self, now: Moment, has_state: impl Fn(ProducerId) -> bool) {
        self.rejected
            .retain(|(id, _), rejected| now.since(rejected.at) < RETRY_WAIT_MAX && !has_state(*id));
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

    /// A batch of a pipelining client at a leader that has just been elected.
    fn at_new_leader(sequence: i32) -> FirstBatch {
        FirstBatch {
            batch: batch(sequence),
            library: ProducerLibrary::Pipelining,
            expected_sequence: None,
            leader_epoch: EPOCH,
            leader_age: Duration::ZERO,
        }
    }

    fn at_old_leader(sequence: i32) -> FirstBatch {
        FirstBatch {
            leader_age: PREVIOUS_LEADER_WINDOW,
            ..at_new_leader(sequence)
        }
    }

    /// Sends a batch to a leader that has no other reason to reject it.
    fn send(producers: &mut UnknownProducers, first: FirstBatch) -> Result<(), FirstBatchRefusal> {
        let admitted = producers.admit(first);
        admitted.inspect_err(|_| producers.on_rejected(first.batch, Some(EPOCH), Moment::START))
    }

    #[test]
    fn a_new_producer_starts_at_once_at_sequence_zero() {
        assert_eq!(UnknownProducers::default().admit(at_new_leader(0)), Ok(()));
    }

    #[test]
    fn a_new_leader_waits_for_the_retry_of_the_first_batch() {
        let mut producers = UnknownProducers::default();

        assert_eq!(send(&mut producers, at_new_leader(70)), Err(MustRetry));
        assert_eq!(send(&mut producers, at_new_leader(80)), Err(OutOfOrder));
        assert_eq!(send(&mut producers, at_new_leader(80)), Err(OutOfOrder));
        assert_eq!(send(&mut producers, at_new_leader(70)), Ok(()));
    }

    #[test]
    fn a_forgotten_producer_continues_at_once_long_after_a_leader_change() {
        assert_eq!(UnknownProducers::default().admit(at_old_leader(70)), Ok(()));
    }

    #[test]
    fn a_client_that_does_not_pipeline_continues_at_once_at_a_new_leader() {
        let first = FirstBatch {
            library: ProducerLibrary::Aiokafka,
            ..at_new_leader(70)
        };

        assert_eq!(UnknownProducers::default().admit(first), Ok(()));
    }

    #[test]
    fn an_expired_producer_continues_at_once_with_its_next_batch() {
        let mut producers = UnknownProducers::default();
        producers.on_rejected(batch(5), Some(EPOCH), Moment::START);
        let first = FirstBatch {
            expected_sequence: Some(70),
            ..at_new_leader(70)
        };

        assert_eq!(producers.admit(first), Ok(()));
    }

    #[test]
    fn an_expired_producer_that_skips_a_batch_retries_at_any_leader() {
        let first = FirstBatch {
            expected_sequence: Some(70),
            ..at_old_leader(80)
        };

        assert_eq!(UnknownProducers::default().admit(first), Err(MustRetry));
    }

    #[test]
    fn a_retry_waits_behind_an_earlier_batch_that_is_rejected_for_another_reason() {
        let mut producers = UnknownProducers::default();
        assert_eq!(send(&mut producers, at_new_leader(80)), Err(MustRetry));

        producers.on_rejected(batch(70), Some(EPOCH), Moment::START);

        assert_eq!(send(&mut producers, at_new_leader(80)), Err(OutOfOrder));
        assert_eq!(send(&mut producers, at_new_leader(70)), Ok(()));
    }

    #[test]
    fn a_batch_that_a_follower_rejected_causes_one_retry_once_it_leads() {
        let mut producers = UnknownProducers::default();
        producers.on_rejected(batch(70), None, Moment::START);

        assert_eq!(send(&mut producers, at_old_leader(80)), Err(MustRetry));
        assert_eq!(send(&mut producers, at_old_leader(80)), Ok(()));
    }

    #[test]
    fn a_batch_that_failed_for_good_does_not_hold_up_the_next_one() {
        let mut producers = UnknownProducers::default();
        producers.on_failed(batch(0), 3, Some(EPOCH), Moment::START);
        assert_eq!(producers.admit(at_new_leader(3)), Ok(()));

        producers.on_failed(batch(3), 1, Some(EPOCH), Moment::START);

        assert_eq!(producers.admit(at_new_leader(4)), Ok(()));
        assert_eq!(producers.admit(at_new_leader(5)), Err(OutOfOrder));
    }

    #[test]
    fn aiokafka_may_skip_further_batches_after_one_that_failed_for_good() {
        let mut producers = UnknownProducers::default();
        producers.on_failed(batch(0), 1, Some(EPOCH), Moment::START);
        let first = FirstBatch {
            library: ProducerLibrary::Aiokafka,
            ..at_new_leader(2)
        };

        assert_eq!(producers.admit(first), Ok(()));
    }

    #[test]
    fn franz_go_retries_only_if_it_skips_the_remembered_sequence() {
        let forgotten = FirstBatch {
            library: ProducerLibrary::FranzGo,
            ..at_new_leader(80)
        };
        let remembered = FirstBatch {
            expected_sequence: Some(70),
            ..forgotten
        };

        assert_eq!(UnknownProducers::default().admit(forgotten), Ok(()));
        assert_eq!(UnknownProducers::default().admit(remembered), Err(MustRetry));
    }

    #[test]
    fn a_batch_that_failed_for_good_does_not_vouch_for_the_one_before_it() {
        let mut producers = UnknownProducers::default();

        producers.on_failed(batch(10), 10, Some(EPOCH), Moment::START);

        assert_eq!(producers.admit(at_new_leader(20)), Err(MustRetry));
    }

    #[test]
    fn a_batch_does_not_overtake_where_the_sequence_wraps() {
        let mut producers = UnknownProducers::default();

        assert_eq!(send(&mut producers, at_new_leader(i32::MAX)), Err(MustRetry));
        assert_eq!(send(&mut producers, at_new_leader(0)), Err(OutOfOrder));
        assert_eq!(send(&mut producers, at_new_leader(i32::MAX)), Ok(()));
    }

    #[test]
    fn an_attempt_in_an_earlier_leader_epoch_does_not_count() {
        let mut producers = UnknownProducers::default();
        assert_eq!(send(&mut producers, at_new_leader(80)), Err(MustRetry));
        let first = FirstBatch {
            leader_epoch: LeaderEpoch(3),
            ..at_new_leader(80)
        };

        assert_eq!(producers.admit(first), Err(MustRetry));
    }

    #[test]
    fn a_batch_that_is_never_retried_is_forgotten() {
        let mut producers = UnknownProducers::default();
        producers.on_rejected(batch(70), Some(EPOCH), Moment::START);

        producers.expire(Moment::START.after(RETRY_WAIT_MAX), |_| false);

        assert_eq!(producers.admit(at_old_leader(80)), Ok(()));
    }

    #[test]
    fn a_rejection_does_not_outlive_the_state_of_its_producer() {
        let mut producers = UnknownProducers::default();
        producers.on_rejected(batch(70), Some(EPOCH), Moment::START);

        producers.expire(Moment::START, |_| true);

        assert_eq!(producers.admit(at_old_leader(80)), Ok(()));
    }
}
