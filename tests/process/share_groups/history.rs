//! Checks what the workers of a share group have seen.
//!
//! A worker writes lines of the form `KIND PARTITION OFFSET MILLISECONDS`. The kinds are `received`, `accept`, `release`,
//! `reject`, and `confirmed` for an accept that has succeeded. A client buffers records between polls, so `received` has
//! a second time, before which the broker cannot have given the worker that record.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};

/// A partition and an offset.
pub type RecordId = (i32, i64);

/// One delivery of a record to a worker.
#[derive(Clone, Copy, Debug)]
struct Delivery {
    worker: usize,
    acquired_after: i64,
    received_at: i64,
    /// When the worker acknowledged the record or was killed.
    ended_at: i64,
}

/// The events of all workers.
#[derive(Default)]
pub struct History {
    deliveries: BTreeMap<RecordId, Vec<Delivery>>,
    accepted: BTreeSet<RecordId>,
    confirmed_at: BTreeMap<RecordId, i64>,
    pub counts: BTreeMap<String, usize>,
    workers: usize,
}

impl History {
    /// Adds the events of a worker that was killed at this time.
    pub fn add_worker(&mut self, text: &str, killed_at: i64) -> Result<()> {
        self.workers += 1;
        // A kill may cut the last line short.
        for line in text.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
            let (kind, numbers) = line
                .split_once(' ')
                .with_context(|| format!("malformed: {line}"))?;
            let numbers = numbers
                .split_whitespace()
                .map(str::parse)
                .collect::<Result<Vec<i64>, _>>()?;
            let [partition, offset, at, ref rest @ ..] = numbers[..] else {
                bail!("malformed: {line}")
            };
            let id = (partition.try_into()?, offset);
            *self.counts.entry(kind.to_owned()).or_default() += 1;
            let deliveries = self.deliveries.entry(id).or_default();
            match (kind, rest) {
                ("received", &[acquired_after]) => {
                    deliveries.push(Delivery {
                        worker: self.workers,
                        acquired_after,
                        received_at: at,
                        ended_at: killed_at,
                    });
                }
                ("confirmed", []) => {
                    self.confirmed_at
                        .entry(id)
                        .and_modify(|known| *known = at.min(*known))
                        .or_insert(at);
                }
                _ => {
                    let own = deliveries
                        .iter_mut()
                        .filter(|delivery| delivery.worker == self.workers);
                    own.for_each(|delivery| delivery.ended_at = delivery.ended_at.min(at));
                    self.accepted.extend((kind == "accept").then_some(id));
                }
            }
        }
        Ok(())
    }

    /// Checks that no record is acquired after its accept was confirmed.
    pub fn check_no_redelivery(&self) -> Result<()> {
        for (id, confirmed_at) in &self.confirmed_at {
            let late = self.deliveries[id]
                .iter()
                .find(|delivery| *confirmed_at < delivery.acquired_after);
            ensure!(
                late.is_none(),
                "{id:?} was confirmed at {confirmed_at} and delivered again: {late:?}"
            );
        }
        Ok(())
    }

    /// Checks that no two workers hold a record at once. A lock ends after `lock_ms`, or when a broker is killed.
    pub fn check_one_holder(&self, lock_ms: i64, broker_kills: &[i64]) -> Result<()> {
        let held_until = |delivery: &Delivery| delivery.ended_at.min(delivery.acquired_after + lock_ms);
        for (id, deliveries) in &self.deliveries {
            let pairs = deliveries
                .iter()
                .flat_map(|one| deliveries.iter().map(move |other| (one, other)));
            for (one, other) in pairs.filter(|(one, other)| one.worker < other.worker) {
                let span =
                    one.acquired_after.min(other.acquired_after)..=one.received_at.max(other.received_at);
                let overlaps = *span.end() < held_until(one).min(held_until(other));
                ensure!(
                    !overlaps || broker_kills.iter().any(|at| span.contains(at)),
                    "{id:?} has two holders: {one:?} and {other:?}"
                );
            }
        }
        Ok(())
    }

    /// Checks that a worker accepted each record, or that it is in the dead-letter topic.
    pub fn check_all_handled(&self, produced: &[RecordId], dead_letters: &BTreeSet<RecordId>) -> Result<()> {
        let lost: Vec<_> = produced
            .iter()
            .filter(|id| !self.accepted.contains(id) && !dead_letters.contains(id))
            .collect();
        ensure!(
            lost.is_empty(),
            "{} records were skipped, such as {:?}",
            lost.len(),
            lost[0]
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: &str = "received 0 7 100 90\naccept 0 7 200\nconfirmed 0 7 210\n";

    fn with_second(text: &str) -> History {
        let mut history = History::default();
        [FIRST, text]
            .into_iter()
            .for_each(|text| history.add_worker(text, 9_000).unwrap());
        history
    }

    #[test]
    fn made_up_histories_are_rejected() {
        assert!(
            with_second("received 0 7 300 220\n")
                .check_no_redelivery()
                .is_err()
        );
        assert!(
            with_second("received 0 7 300 150\n")
                .check_no_redelivery()
                .is_ok()
        );
        assert!(
            with_second("received 0 7 150 140\n")
                .check_one_holder(3_000, &[])
                .is_err()
        );
        assert!(
            with_second("received 0 7 150 140\n")
                .check_one_holder(3_000, &[120])
                .is_ok()
        );
        assert!(
            with_second("")
                .check_all_handled(&[(0, 7), (0, 8)], &[].into())
                .is_err()
        );
        assert!(
            with_second("")
                .check_all_handled(&[(0, 7), (0, 8)], &[(0, 8)].into())
                .is_ok()
        );
    }
}
