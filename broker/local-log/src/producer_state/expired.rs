//! The last sequences of the producers whose state has expired. With them, a leader can tell a producer that returns from one
//! whose earlier batch is missing.

use std::collections::VecDeque;

use ids::ProducerId;

use crate::types::ProducerEpoch;

/// The number of expired producers that a log remembers, in 16 bytes each. Most of them never return.
const EXPIRED_MAX: usize = 1024;

/// A producer whose state has been removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ExpiredProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    pub last_sequence: i32,
}

/// The most recently expired producers, oldest first. An entry is obsolete while its producer has state again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExpiredProducers(VecDeque<ExpiredProducer>);

impl ExpiredProducers {
    pub(super) fn iter(&self) -> impl Iterator<Item = ExpiredProducer> {
        self.0.iter().copied()
    }

    pub(super) fn push(&mut self, producer: ExpiredProducer) {
        if self.0.len() == EXPIRED_MAX {
            self.0.pop_front();
        }
        self.0.push_back(producer);
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(ProducerId) -> bool) {
        self.0.retain(|producer| is_kept(producer.id));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_producer_that_expired_first_is_forgotten_first() {
        let mut expired = ExpiredProducers::default();

        for id in (0..=EXPIRED_MAX as i64).rev() {
            expired.push(ExpiredProducer {
                id: ProducerId(id),
                epoch: ProducerEpoch(0),
                last_sequence: 0,
            });
        }

        let ids: Vec<i64> = expired.iter().map(|producer| producer.id.0).collect();
        assert_eq!(ids, (0..EXPIRED_MAX as i64).rev().collect::<Vec<_>>());
    }
}
