//! What tiered storage has to report about one local replica.

use std::time::Duration;

use ids::Moment;
use parking_lot::Mutex;
use remote_log::{StoreRequest, UnreadableObject};
use tokio::sync::Notify;

/// An unreadable object is reported for this long after the last attempt to read it.
const UNREADABLE_EXPIRY: Duration = Duration::from_secs(10 * 60);

/// The remote state of a replica.
#[derive(Default)]
pub struct RemoteStatus {
    /// Notified when a download of the partition ends, and when its pointer changes.
    pub changed: Notify,
    pub leader: Mutex<LeaderStatus>,
    unreadable: Mutex<Option<Box<(StoreRequest, UnreadableObject, Moment)>>>,
}

/// The state of the leader's task.
#[derive(Clone, Default)]
pub struct LeaderStatus {
    pub blocked_by: Option<UnreadableObject>,
    /// The reason why the local log cannot be read for a copy.
    pub log_fault: Option<String>,
    pub delete_lag_segments: usize,
    /// False with `remote.log.copy.disable`.
    pub is_copying: bool,
}

impl RemoteStatus {
    /// Records the result of a download. Returns true if the partition had no unreadable object before.
    pub fn record_download(
        &self,
        request: StoreRequest,
        unreadable: Option<UnreadableObject>,
        now: Moment,
    ) -> bool {
        let was_readable = self.unreadable(now).is_none();
        let mut last = self.unreadable.lock();
        match unreadable {
            Some(object) => *last = Some(Box::new((request, object, now))),
            None => {
                last.take_if(|last| last.0 == request);
            }
        }
        was_readable
    }

    /// Forgets the last download that failed.
    pub fn forget_unreadable(&self) {
        *self.unreadable.lock() = None;
    }

    /// Returns an object of the partition that is missing or damaged.
    pub fn unreadable(&self, now: Moment) -> Option<UnreadableObject> {
        let recent = self
            .unreadable
            .lock()
            .clone()
            .filter(|last| now.since(last.2) < UNREADABLE_EXPIRY);
        recent
            .map(|last| last.1)
            .or_else(|| self.leader.lock().blocked_by.clone())
    }
}
