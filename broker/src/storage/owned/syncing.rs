//! What of a log is durable, when the rest will be, and what the checkpoints may say of it.
//!
//! Must not: answer anybody.

use std::time::Duration;

use ids::Moment;
use partition_log::{LogFault, OpenReport, SyncReceipt};

use super::super::dirs::Marks;
use super::super::shared::Shared;
use super::super::sync::{self, Sync};
use super::super::told::Waits;
use super::Owned;

/// So many bytes that were checked again make it worth while to sync a log at its start.
const RECOVERY_SAVED_FROM: u64 = 1 << 20;
/// Pause between two attempts at a sync for which something had run out.
const SYNC_AGAIN: Duration = Duration::from_millis(400);

impl Owned {
    /// Syncs, and waits for it.
    ///
    /// # Errors
    /// Why nothing more is durable. It is owed from then on: see [`Owned::settle_sync`].
    pub(super) fn make_durable(&mut self, shared: &Shared) -> Result<(), LogFault> {
        let made = self.sync(shared);
        self.owes_sync = made.is_err();
        if made.is_ok() {
            self.not_synced_since = None;
        }
        self.sync_again = made.is_err().then(|| shared.now().after(SYNC_AGAIN));
        made
    }

    fn sync(&mut self, shared: &Shared) -> Result<(), LogFault> {
        if self.log.needs_rewrite() {
            return self.log.rewrite_unsynced();
        }
        let Some(job) = self.log.sync_job()? else {
            return Ok(());
        };
        self.log.finish_sync(sync::carry_out(&job, &shared.metrics)?);
        Ok(())
    }

    /// Before anything is written, or a leader hears of what is here: a sync that is owed comes first.
    pub(super) fn settle_sync(&mut self, shared: &Shared) -> Result<(), LogFault> {
        match self.owes_sync {
            false => Ok(()),
            true if self.sync_again.is_some_and(|at| shared.now() < at) => Err(self.sync_is_owed()),
            true => self.make_durable(shared),
        }
    }

    pub(super) fn sync_is_owed(&self) -> LogFault {
        LogFault::Exhausted {
            operation: "write to",
            path: self.log.dir().to_owned(),
            source: std::io::Error::other("what is there is not synced yet"),
        }
    }

    /// A sync failed. Where something ran out, it is tried again; of any other failure nobody knows what it leaves.
    pub(super) fn not_durable(&mut self, shared: &Shared, waits: &mut Waits, fault: &LogFault) {
        let since = *self.not_synced_since.get_or_insert(shared.now());
        let broken = shared
            .dirs
            .broken_below(self.dir, fault, shared.now().since(since));
        let fault = broken.as_ref().unwrap_or(fault);
        self.report(shared, "a sync failed", fault);
        if !fault.is_retriable() {
            self.leave_service(shared, waits);
        }
    }

    pub(super) fn sync_if_owed(&mut self, shared: &Shared, waits: &mut Waits, now: Moment) {
        if self.sync_again.is_none_or(|at| now < at) {
            return;
        }
        match self.owes_sync {
            true => self.sync_and_answer(shared, waits),
            false => {
                self.sync_again = None;
                self.sync_in_background(shared);
            }
        }
    }

    /// Nobody writes to it: what it has is made durable while its files are open.
    pub(super) fn save_idle(&mut self, shared: &Shared) {
        let end = self.log.log_end();
        if self.put_away_at != end && self.log.recovery_point() < end && shared.syncs.have_time() {
            self.put_away_at = end;
            self.hand_over(shared);
        }
    }

    /// What it took long to recover is made durable at once, so that the work is not lost when the process is killed before
    /// it serves. Where it took no time, it can as well be done again.
    pub(super) fn save_recovery(&mut self, shared: &Shared, waits: &mut Waits, report: &OpenReport) {
        if report.scanned_bytes < RECOVERY_SAVED_FROM {
            return;
        }
        if let Err(fault) = self.make_durable(shared) {
            return self.not_durable(shared, waits, &fault);
        }
        let point = self.log.recovery_point();
        self.noted = self.noted.max(point);
        if let Err(fault) = shared
            .dirs
            .recovered(&self.hosted.name, self.dir, point, shared.wall())
        {
            self.report(shared, "the recovery point cannot be written", &fault);
        }
    }

    /// `flush.ms`: nothing is left unsynced for longer.
    pub(super) fn sync_when_due(&mut self, shared: &Shared, now: Moment) {
        let Some(interval) = self.log.config().flush_interval else {
            return;
        };
        if self.log.recovery_point() == self.log.log_end() {
            self.synced_at = now;
        } else if interval <= now.since(self.synced_at) {
            self.synced_at = now;
            self.sync_in_background(shared);
        }
    }

    /// After an append.
    pub(super) fn write_back(&mut self, shared: &Shared) {
        if let Some(piece) = self.log.next_writeback() {
            shared.syncs.write_back(self.dir, piece);
        }
    }

    pub(super) fn sync_in_background(&mut self, shared: &Shared) {
        if self.hand_over(shared) {
            // Its files are open again.
            self.used(shared);
        }
    }

    /// Hands over to be synced what is not durable. Returns whether there is any.
    fn hand_over(&mut self, shared: &Shared) -> bool {
        match self.log.sync_job() {
            Ok(Some(job)) => {
                let (partition, lane) = (self.hosted.id, self.hosted.lane.clone());
                shared.syncs.sync(self.dir, Sync { partition, job, lane });
                true
            }
            Ok(None) => false,
            Err(fault) => {
                self.report(shared, "nothing can be synced", &fault);
                self.sync_again = Some(shared.now().after(SYNC_AGAIN));
                self.owes_sync |= self.log.needs_rewrite();
                false
            }
        }
    }

    /// The log was synced, or was not.
    pub fn synced(&mut self, shared: &Shared, waits: &mut Waits, done: Result<SyncReceipt, LogFault>) {
        match done {
            Ok(synced) => self.log.finish_sync(synced),
            Err(fault) => {
                self.sync_again = Some(shared.now().after(SYNC_AGAIN));
                self.owes_sync |= self.log.needs_rewrite();
                self.not_durable(shared, waits, &fault);
            }
        }
    }

    /// Before the log is cut back to an offset: what is appended there is not durable, and the checkpoints must not say that
    /// it is. Where they do not, nothing is written; where that is not possible, nothing is cut.
    pub(super) fn note_cut(&mut self, shared: &Shared, to: ids::Offset) -> Result<(), LogFault> {
        // Where the next topic of this name has taken it, the marks are that one's.
        if !shared.dirs.has_name(&self.hosted.name, self.hosted.id.topic) {
            return Ok(());
        }
        let point = self.log.recovery_point().min(to);
        if to < self.log.log_start() {
            shared.dirs.forget_marks(&self.hosted.name, self.dir)?;
        } else if point < self.noted {
            shared
                .dirs
                .lower_recovery_point(&self.hosted.name, self.dir, point)?;
        }
        self.noted = self.noted.min(point);
        Ok(())
    }

    /// Before anything is appended to a log that was found shorter than its recovery point on a disk that had no room to
    /// write that down: what comes now is not durable.
    pub(super) fn settle_recovery_point(&mut self, shared: &Shared) -> Result<(), LogFault> {
        self.settle_sync(shared)?;
        let point = self.log.recovery_point();
        if point < self.noted {
            self.note_cut(shared, point)?;
        }
        Ok(())
    }

    /// What is written into the checkpoints; nothing when the name is another topic's by now.
    pub fn marks(&mut self, shared: &Shared) -> Option<Marks> {
        // Counted before the name is looked at: whoever takes it then makes these marks void.
        let cuts = shared.dirs.cuts();
        if !shared.dirs.has_name(&self.hosted.name, self.hosted.id.topic) {
            return None;
        }
        self.noted = self.noted.max(self.log.recovery_point());
        Some(Marks {
            partition: self.hosted.name.clone(),
            dir: self.dir,
            recovery_point: self.log.recovery_point(),
            log_start: self.log.log_start(),
            high_watermark: self.log.bounds().high_watermark,
            cleaned_upto: self.log.first_dirty_offset(),
            cuts,
        })
    }
}
