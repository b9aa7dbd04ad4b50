//! An open-loop schedule of record due times and ready batches. Late records keep their original due time, so a stalled
//! cluster is charged for every record that waited. Pure logic: it reads no clock.

use super::batch::DueTimes;

/// The schedule of the records for one broker.
#[derive(Debug, Clone)]
pub struct Schedule {
    started: u64,
    /// Interval between records, in ns.
    step: f64,
    /// How long a record waits for its batch to fill, in ns.
    linger: u64,
    batch_records: u64,
    next: u64,
}

impl Schedule {
    /// Schedules `rate` records per second from `started`, in ns on the generator's clock.
    pub fn new(started: u64, rate: f64, linger: u64, batch_records: usize) -> Self {
        assert!(rate > 0.0, "the rate must be positive");
        Self {
            started,
            step: 1e9 / rate,
            linger,
            batch_records: batch_records as u64,
            next: 0,
        }
    }

    fn due(&self, record: u64) -> u64 {
        self.started + (record as f64 * self.step) as u64
    }

    /// Takes the next batch, if it is full or has waited long enough.
    pub fn take_batch(&mut self, now: u64) -> Option<(usize, DueTimes)> {
        let first = self.due(self.next);
        if now < first {
            return None;
        }
        let arrived = ((now - self.started) as f64 / self.step) as u64 + 1;
        let waiting = arrived.saturating_sub(self.next).max(1);
        if waiting < self.batch_records && now < first + self.linger {
            return None;
        }
        let count = waiting.min(self.batch_records);
        self.next += count;
        Some((
            count as usize,
            DueTimes {
                first_ns: first,
                step_ns: self.step as u64,
            },
        ))
    }

    /// Returns the time at which the next batch is ready.
    pub fn ready_at(&self) -> u64 {
        let full = self.due(self.next + self.batch_records - 1);
        full.min(self.due(self.next) + self.linger)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn batch_is_ready_when_full() {
        let mut schedule = Schedule::new(0, 1000.0, 50 * MS, 3);
        assert_eq!(schedule.ready_at(), 2 * MS);
        assert_eq!(schedule.take_batch(MS), None);
        assert_eq!(
            schedule.take_batch(2 * MS),
            Some((
                3,
                DueTimes {
                    first_ns: 0,
                    step_ns: MS
                }
            ))
        );
        assert_eq!(schedule.take_batch(2 * MS), None);
    }

    #[test]
    fn partial_batch_is_ready_after_the_linger_time() {
        let mut schedule = Schedule::new(0, 1000.0, 5 * MS, 100);
        assert_eq!(schedule.ready_at(), 5 * MS);
        assert_eq!(
            schedule.take_batch(5 * MS),
            Some((
                6,
                DueTimes {
                    first_ns: 0,
                    step_ns: MS
                }
            ))
        );
        assert_eq!(schedule.ready_at(), 11 * MS);
    }

    #[test]
    fn records_delayed_by_a_stall_keep_their_due_times() {
        let mut schedule = Schedule::new(0, 1000.0, 0, 10);
        assert_eq!(
            schedule.take_batch(0),
            Some((
                1,
                DueTimes {
                    first_ns: 0,
                    step_ns: MS
                }
            ))
        );
        let mut taken = Vec::new();
        while let Some((count, stamp)) = schedule.take_batch(25 * MS) {
            taken.push((count, stamp.first_ns / MS));
        }
        assert_eq!(taken, [(10, 1), (10, 11), (5, 21)]);
    }
}
