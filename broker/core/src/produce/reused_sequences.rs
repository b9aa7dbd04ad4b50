//! Lets KafkaJS continue after it has given the sequences of its last batch to other records.
//!
//! KafkaJS takes back the sequences of a request that fails, even if its batch was written, and numbers each attempt anew. So
//! if the leader rejects the other records for a moment, the written batch's retry usually comes first and is a duplicate, and
//! the other records get the next sequences. But that retry may never come, and KafkaJS cannot bump its epoch. The leader then
//! appends the other records under the same sequences, which can double the written batch but loses nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Moment, ProducerId};

use super::BatchSequence;

/// By default, KafkaJS makes its fourth retry after about 4.5 s, and gives up after its fifth.
const ORIGINAL_WAIT: Duration = Duration::from_secs(3);

/// For each producer, the last sequence that it has reused, and the time of the first rejection.
#[derive(Clone, Debug, Default)]
pub struct ReusedSequences(BTreeMap<ProducerId, (BatchSequence, Moment)>);

impl ReusedSequences {
    /// Records that a batch was rejected because it has the sequences of its producer's last one.
    pub fn on_rejected(&mut self, batch: BatchSequence, now: Moment) {
        if self.first_rejection(batch).is_none() {
            self.0.insert(batch.producer, (batch, now));
        }
    }

    /// Returns true if the leader no longer waits for a retry of the batch that has these sequences.
    #[must_use]
    pub fn is_overdue(&self, batch: BatchSequence, now: Moment) -> bool {
        self.first_rejection(batch)
            .is_some_and(|at| now.since(at) >= ORIGINAL_WAIT)
    }

    /// Forgets the producers that have no state in the log.
    pub fn expire(&mut self, has_state: impl Fn(ProducerId) -> bool) {
        self.0.retain(|id, _| has_state(*id));
    }

    fn first_rejection(&self, batch: BatchSequence) -> Option<Moment> {
        let (reused, at) = self.0.get(&batch.producer)?;
        (*reused == batch).then_some(*at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(sequence: i32) -> BatchSequence {
        BatchSequence {
            producer: ProducerId(9),
            producer_epoch: 0,
            sequence,
        }
    }

    #[test]
    fn the_wait_starts_with_the_first_rejection_of_each_sequence() {
        let mut reused = ReusedSequences::default();
        let halfway = Moment::START.after(ORIGINAL_WAIT / 2);
        let end = Moment::START.after(ORIGINAL_WAIT);
        reused.on_rejected(batch(5), Moment::START);
        reused.on_rejected(batch(5), halfway);

        assert!(!reused.is_overdue(batch(5), halfway));
        assert!(reused.is_overdue(batch(5), end));
        assert!(!reused.is_overdue(batch(6), end));

        reused.on_rejected(batch(6), end);
        assert!(!reused.is_overdue(batch(6), end));
    }
}
