//! The place where every part of a broker reports the work that it fails to do. Only failures take its lock.

use std::borrow::Cow;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker_core::outage::{Activity, Failure, OUTAGE_AFTER, Outage, OutageTracker};
use host::Clock;
use ids::{Moment, PartitionId};
use parking_lot::Mutex;

use crate::delayed_produce::DelayedProduce;

/// The interval at which work that still waits is reported again.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// A client that disconnects sooner has probably not timed out.
const ABANDONED_AFTER: Duration = Duration::from_secs(1);

/// Longer than a client takes to reconnect and fetch again.
const FILES_SUSPECT_FOR: Duration = Duration::from_secs(10);

/// The recent failures of this broker.
pub struct Outages {
    clock: Arc<dyn Clock>,
    tracker: Mutex<OutageTracker>,
    /// The time of the last file error that names no partition.
    file_failed_at: Mutex<Option<Moment>>,
    has_file_failed: AtomicBool,
}

impl Outages {
    /// Starts without failures.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            tracker: Mutex::default(),
            file_failed_at: Mutex::default(),
            has_file_failed: AtomicBool::new(false),
        }
    }

    /// Records a failure for which this broker is to blame, and not its client.
    pub fn record(&self, partition: PartitionId, activity: Activity, error: impl Into<Cow<'static, str>>) {
        self.record_wait(partition, activity, error.into(), self.clock.now());
    }

    /// Like [`Self::record`], for an attempt that has waited since `began`.
    pub fn record_wait(
        &self,
        partition: PartitionId,
        activity: Activity,
        error: Cow<'static, str>,
        began: Moment,
    ) {
        let failure = Failure {
            partition,
            activity,
            error,
        };
        self.tracker.lock().record(failure, began, self.clock.now());
    }

    /// Runs `work`, and reports an outage for as long as it is overdue.
    pub async fn watch<T>(
        &self,
        partition: PartitionId,
        activity: Activity,
        error: &'static str,
        work: impl Future<Output = T>,
    ) -> T {
        let report = |began| self.record_wait(partition, activity.clone(), error.into(), began);
        self.report_while_overdue(work, report).await
    }

    /// Runs `work`, which waits for these appends, and reports those that are overdue.
    pub async fn watch_appends<T>(&self, delayed: &DelayedProduce, work: impl Future<Output = T>) -> T {
        let report = |began| {
            for (partition, reason) in delayed.incomplete() {
                self.record_wait(partition, Activity::Write, reason.into(), began);
            }
        };
        self.report_while_overdue(work, report).await
    }

    async fn report_while_overdue<T>(&self, work: impl Future<Output = T>, report: impl Fn(Moment)) -> T {
        let mut waiting = Wait {
            clock: &*self.clock,
            began: self.clock.now(),
            report,
            is_finished: false,
        };
        let mut work = pin!(work);
        let mut wait = OUTAGE_AFTER;
        loop {
            if let Ok(output) = task::timeout(wait, &mut work).await {
                waiting.is_finished = true;
                return output;
            }
            (waiting.report)(waiting.began);
            wait = REPEAT_INTERVAL;
        }
    }

    /// Records that a file could not be read while its bytes were sent to a client.
    pub fn suspect_files(&self) {
        *self.file_failed_at.lock() = Some(self.clock.now());
        self.has_file_failed.store(true, Ordering::Relaxed);
    }

    /// Returns true if fetches should read their records before they respond, to find the partition that fails.
    pub fn are_files_suspect(&self) -> bool {
        let is_recent = |at: Moment| self.clock.now().since(at) < FILES_SUSPECT_FOR;
        self.has_file_failed.load(Ordering::Relaxed) && self.file_failed_at.lock().is_some_and(is_recent)
    }

    /// Replaces the failures that the broker has found in its own state.
    pub fn on_probed(&self, failures: Vec<Failure>) {
        self.tracker.lock().on_probed(failures, self.clock.now());
    }

    /// Returns the failures that have lasted, ordered by partition and activity.
    pub fn lasting(&self) -> Vec<Outage> {
        self.tracker.lock().outages(self.clock.now())
    }
}

/// Reports work that is dropped unfinished, as it is when a client with a short timeout disconnects.
struct Wait<'a, R: Fn(Moment)> {
    clock: &'a dyn Clock,
    began: Moment,
    report: R,
    is_finished: bool,
}

impl<R: Fn(Moment)> Drop for Wait<'_, R> {
    fn drop(&mut self) {
        if !self.is_finished && self.clock.now().since(self.began) >= ABANDONED_AFTER {
            (self.report)(self.began);
        }
    }
}
