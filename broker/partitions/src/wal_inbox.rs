//! The link between the lanes and the task that writes the write-ahead log (WAL) of diskless partitions.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use remote_log::{Appended, LeadershipCheck, WalStatus};
use tokio::sync::Notify;

/// The appends that the WAL task has not seen yet, and its state.
#[derive(Default)]
pub struct WalInbox {
    appends: Mutex<Vec<Appended>>,
    checks: Mutex<Vec<LeadershipCheck>>,
    /// Notified after an append or a check.
    pub appended: Notify,
    /// Notified when a partition starts to serve after its takeover, which no metadata image shows.
    pub taken_over: Notify,
    /// The same for the requests that wait for a takeover. All of them are notified.
    pub serving: Notify,
    is_backlogged: AtomicBool,
    status: Mutex<WalStatus>,
}

impl WalInbox {
    /// Reports an append.
    pub fn push(&self, appended: Appended) {
        self.appends.lock().push(appended);
        self.appended.notify_one();
    }

    /// Exchanges the reported appends for an empty list.
    pub fn swap(&self, empty: &mut Vec<Appended>) {
        std::mem::swap(&mut *self.appends.lock(), empty);
    }

    /// Requests a leadership check.
    pub fn push_check(&self, check: LeadershipCheck) {
        self.checks.lock().push(check);
        self.appended.notify_one();
    }

    /// Takes the requested checks.
    pub fn take_checks(&self) -> Vec<LeadershipCheck> {
        std::mem::take(&mut self.checks.lock())
    }

    /// Returns true if appends must be rejected.
    pub fn is_backlogged(&self) -> bool {
        self.is_backlogged.load(Ordering::Relaxed)
    }

    /// Reads the published state.
    pub fn with_status<T>(&self, read: impl FnOnce(&WalStatus) -> T) -> T {
        read(&self.status.lock())
    }

    /// Publishes the state.
    pub fn set_status(&self, status: WalStatus) {
        self.is_backlogged.store(status.is_backlogged, Ordering::Relaxed);
        *self.status.lock() = status;
    }
}
