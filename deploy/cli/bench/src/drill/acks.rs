//! Records when batches were acknowledged, and audits the records afterwards.
//!
//! The records of a partition are numbered from 0, so each record's number must equal its offset.

use std::time::Duration;

use serde::Serialize;

/// The acknowledgement times of each partition, in order, measured from the start of the load. Each entry is one batch.
#[derive(Clone, Debug)]
pub struct AckLog {
    partitions: Vec<Vec<Duration>>,
    batch_records: u32,
}

/// The result of comparing the records read with those acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RecordAudit {
    pub acknowledged: u64,
    /// Records that were acknowledged but are missing.
    pub lost: u64,
    /// Extra copies of records.
    pub doubled: u64,
    /// Records found after a later record.
    pub out_of_order: u64,
    /// Records that were never sent.
    pub foreign: u64,
}

impl AckLog {
    /// Creates an empty log.
    pub fn new(partitions: usize, batch_records: u32) -> Self {
        Self {
            partitions: vec![Vec::new(); partitions],
            batch_records,
        }
    }

    /// Records the acknowledgement of one batch.
    pub fn record(&mut self, partition: usize, at: Duration) {
        self.partitions[partition].push(at);
    }

    /// Returns the time by which every partition had an acknowledgement at or after `from`.
    pub fn all_written_since(&self, from: Duration) -> Option<Duration> {
        let first = |acks: &Vec<Duration>| acks.get(acks.partition_point(|at| *at < from)).copied();
        self.partitions
            .iter()
            .try_fold(from, |latest, acks| Some(latest.max(first(acks)?)))
    }

    /// Returns the longest gap between acknowledgements that overlaps `from..to`, and its partition. An ongoing gap is
    /// counted up to `to`.
    pub fn longest_gap(&self, from: Duration, to: Duration) -> (Duration, usize) {
        let longest = |acks: &Vec<Duration>| {
            let first = acks.partition_point(|at| *at <= from);
            let end = acks.partition_point(|at| *at <= to);
            let mut last = first.checked_sub(1).map_or(Duration::ZERO, |before| acks[before]);
            let gaps = acks[first..end].iter().chain([&to]);
            gaps.map(|at| at.saturating_sub(std::mem::replace(&mut last, *at)))
                .max()
                .unwrap_or_default()
        };
        self.partitions
            .iter()
            .map(longest)
            .zip(0..)
            .max()
            .unwrap_or_default()
    }

    /// Returns the number of records acknowledged in `from..to`.
    pub fn records_between(&self, from: Duration, to: Duration) -> u64 {
        let below = |acks: &[Duration], end| acks.partition_point(|at| *at < end);
        let batches: usize = self
            .partitions
            .iter()
            .map(|acks| below(acks, to) - below(acks, from))
            .sum();
        batches as u64 * u64::from(self.batch_records)
    }

    /// Returns the number of acknowledged records of a partition.
    pub fn acknowledged(&self, partition: usize) -> usize {
        self.partitions[partition].len() * self.batch_records as usize
    }

    /// Adds a partition to `audit`, given the record numbers in the order read. One unacknowledged batch may follow the
    /// acknowledged ones.
    pub fn audit(&self, partition: usize, read: &[Option<u64>], audit: &mut RecordAudit) {
        let acknowledged = self.acknowledged(partition);
        let batch = self.batch_records as usize;
        let mut is_present = vec![false; acknowledged + batch];
        let mut highest = 0;
        for number in read {
            let number = number.and_then(|number| usize::try_from(number).ok());
            let Some(number) = number.filter(|number| *number < is_present.len()) else {
                audit.foreign += 1;
                continue;
            };
            if std::mem::replace(&mut is_present[number], true) {
                audit.doubled += 1;
            } else if number < highest {
                audit.out_of_order += 1;
            }
            highest = highest.max(number);
        }
        audit.acknowledged += acknowledged as u64;
        audit.lost += is_present[..acknowledged]
            .iter()
            .filter(|is_present| !**is_present)
            .count() as u64;
    }
}

impl RecordAudit {
    /// Returns true if every acknowledged record is present exactly once and in order.
    pub fn is_intact(&self) -> bool {
        self.lost + self.doubled + self.out_of_order + self.foreign == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// Two partitions with an acknowledgement every 10 ms for one second. The second has a gap from 200 to 700 ms.
    fn sample_acks() -> AckLog {
        let mut acks = AckLog::new(2, 2);
        for at in (10..=1000).step_by(10) {
            acks.record(0, ms(at));
            if !(201..700).contains(&at) {
                acks.record(1, ms(at));
            }
        }
        acks
    }

    #[test]
    fn longest_gap_is_per_partition_and_measured_from_its_start() {
        let acks = sample_acks();
        assert_eq!(acks.longest_gap(ms(300), ms(900)), (ms(500), 1));
        assert_eq!(acks.longest_gap(ms(450), ms(450)), (ms(250), 1));
        assert_eq!(acks.longest_gap(ms(700), ms(900)).0, ms(10));
        assert_eq!(acks.all_written_since(ms(300)), Some(ms(700)));
        assert_eq!(acks.all_written_since(ms(1001)), None);
        assert_eq!(acks.records_between(ms(300), ms(400)), 20);
    }

    #[test]
    fn audit_finds_lost_duplicate_reordered_and_foreign_records() {
        let mut acks = AckLog::new(1, 2);
        (1..=2).for_each(|at| acks.record(0, ms(at)));
        let found = |read: &[u64]| {
            let mut it = RecordAudit::default();
            acks.audit(0, &read.iter().copied().map(Some).collect::<Vec<_>>(), &mut it);
            assert_eq!(
                (it.acknowledged, it.is_intact()),
                (
                    4,
                    it == RecordAudit {
                        acknowledged: 4,
                        ..RecordAudit::default()
                    }
                )
            );
            [it.lost, it.doubled, it.out_of_order, it.foreign]
        };
        assert_eq!(found(&[0, 1, 2, 3]), [0; 4]);
        assert_eq!(found(&[0, 1, 2, 3, 4, 5]), [0; 4], "the last batch had no answer");
        assert_eq!(found(&[0, 1, 4, 5]), [2, 0, 0, 0]);
        assert_eq!(found(&[0, 1, 0, 1, 2, 3]), [0, 2, 0, 0]);
        assert_eq!(found(&[2, 3, 0, 1]), [0, 0, 2, 0]);
        assert_eq!(found(&[0, 1, 2, 3, 6]), [0, 0, 0, 1]);
    }
}
