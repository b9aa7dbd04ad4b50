//! The background work on one replica that keeps failing, for `millrace status`.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;
use parking_lot::Mutex;

/// Work is stalled once its attempts have failed for this long.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// A kind of background work. The cleaner lists the local logs that it cannot compact by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Retention,
    DisklessCompaction,
    DirectoryMove,
    /// Getting back the records that a log lacks. It is listed from the start, because they have fewer copies meanwhile.
    MissingRecords,
}

/// The attempts that have failed in a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failures {
    pub since: Moment,
    last_at: Moment,
    pub cause: String,
    pub next_step: String,
}

/// The failing work of one replica.
#[derive(Debug, Default)]
pub struct StalledWork(Mutex<BTreeMap<Work, Failures>>);

impl StalledWork {
    /// Records an attempt without progress.
    pub fn record(&self, work: Work, cause: String, next_step: String, now: Moment) {
        let mut failing = self.0.lock();
        let failures = Failures {
            since: failing.get(&work).map_or(now, |earlier| earlier.since),
            last_at: now,
            cause,
            next_step,
        };
        failing.insert(work, failures);
    }

    /// Records that the work has made progress, or is no longer needed.
    pub fn clear(&self, work: Work) {
        self.0.lock().remove(&work);
    }

    /// Returns the work that is stalled.
    pub fn list(&self) -> BTreeMap<Work, Failures> {
        let mut stalled = self.0.lock().clone();
        stalled.retain(|work, failures| {
            *work == Work::MissingRecords || STALLED_AFTER <= failures.last_at.since(failures.since)
        });
        stalled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_is_stalled_from_a_repeated_failure_until_it_makes_progress() {
        let stalled = StalledWork::default();
        let fail = |at| stalled.record(Work::Retention, String::new(), String::new(), at);
        fail(Moment::START);
        assert!(stalled.list().is_empty());

        fail(Moment::START.after(STALLED_AFTER));
        assert_eq!(stalled.list()[&Work::Retention].since, Moment::START);

        stalled.clear(Work::Retention);
        assert!(stalled.list().is_empty());
    }
}
