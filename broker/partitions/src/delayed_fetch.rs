//! Notifies fetches of changes to their partitions. A fetch session subscribes to a partition when it reads it, and
//! does no further work for that partition until the partition notifies it (F-14).
//!
//! This module must not know what a fetch waits for. A woken fetch reads again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use broker_core::fetch::{FetchIsolation, WakeReason, should_wake};
use broker_core::fetch_session::PartitionKey;
use ids::{BrokerId, Moment};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The subscriber for a fetch session, or for one request without a session. Dropping it ends its subscriptions.
#[derive(Debug)]
pub struct FetchWatcher(Arc<Inbox>);

#[derive(Debug)]
struct Inbox {
    follower: Option<BrokerId>,
    notify: Notify,
    is_closed: AtomicBool,
    changed: Mutex<Vec<PartitionKey>>,
    requested_at: Mutex<Moment>,
}

impl FetchWatcher {
    /// Creates a watcher for a follower, or for a consumer if `follower` is `None`.
    pub fn new(follower: Option<BrokerId>, requested_at: Moment) -> Self {
        Self(Arc::new(Inbox {
            follower,
            notify: Notify::new(),
            is_closed: AtomicBool::new(false),
            changed: Mutex::default(),
            requested_at: Mutex::new(requested_at),
        }))
    }

    /// Records that the session has fetched all of its partitions again.
    pub fn on_request(&self, now: Moment) {
        *self.0.requested_at.lock() = now;
    }

    /// Returns the partitions that changed since they were last read.
    pub fn take_changed(&self) -> Vec<PartitionKey> {
        std::mem::take(&mut self.0.changed.lock())
    }

    /// Waits for an event that may complete the fetch. An event before the call also counts.
    pub async fn woken(&self) {
        self.0.notify.notified().await;
    }
}

impl Drop for FetchWatcher {
    fn drop(&mut self) {
        self.0.is_closed.store(true, Ordering::Relaxed);
    }
}

#[derive(Debug)]
struct Subscription {
    inbox: Arc<Inbox>,
    /// The offsets whose advance wakes the fetch.
    bounds: &'static [FetchIsolation],
    /// The partition's key in the session, until a change has been reported.
    key: Option<PartitionKey>,
}

/// The subscriptions to one partition.
#[derive(Debug, Default)]
pub struct DelayedFetches(Mutex<Vec<Subscription>>);

impl DelayedFetches {
    /// Subscribes until the watcher is woken. Call it before each read, so that no change is missed.
    pub fn subscribe(
        &self,
        watcher: &FetchWatcher,
        bounds: &'static [FetchIsolation],
        key: Option<PartitionKey>,
    ) {
        let inbox = Arc::clone(&watcher.0);
        let mut subscriptions = self.0.lock();
        // A follower's closed subscription still records when it last fetched, until the follower fetches again.
        subscriptions.retain(|subscription| {
            let is_replaced =
                subscription.inbox.follower.is_none() || subscription.inbox.follower == inbox.follower;
            let is_stale = is_replaced && subscription.inbox.is_closed.load(Ordering::Relaxed);
            !(is_stale || Arc::ptr_eq(&subscription.inbox, &inbox))
        });
        subscriptions.push(Subscription { inbox, bounds, key });
    }

    /// Ends a subscription, because the session no longer has the partition. Its later requests then do not count as fetches
    /// of this partition.
    pub fn unsubscribe(&self, watcher: &FetchWatcher) {
        let mut subscriptions = self.0.lock();
        if let Some(own) = subscriptions
            .iter_mut()
            .find(|subscription| Arc::ptr_eq(&subscription.inbox, &watcher.0))
        {
            let closed = FetchWatcher::new(own.inbox.follower, *watcher.0.requested_at.lock());
            own.inbox = Arc::clone(&closed.0);
        }
    }

    /// Visits each follower that has seen no append since its last read, with the time of its last request.
    pub fn for_each_idle_follower(&self, mut visit: impl FnMut(BrokerId, Moment)) {
        for inbox in self.0.lock().iter().map(|subscription| &subscription.inbox) {
            if let Some(follower) = inbox.follower {
                visit(follower, *inbox.requested_at.lock());
            }
        }
    }

    /// Reports a change to the subscribers, and wakes those whose fetch it may complete.
    pub fn wake(&self, reason: WakeReason) {
        self.0.lock().retain_mut(|subscription| {
            let wakes = subscription
                .bounds
                .iter()
                .any(|bound| should_wake(reason, *bound));
            if !subscription.inbox.is_closed.load(Ordering::Relaxed) {
                if let Some(key) = subscription.key.take() {
                    subscription.inbox.changed.lock().push(key);
                }
                if wakes {
                    subscription.inbox.notify.notify_one();
                }
            }
            !wakes
        });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use broker_core::fetch_session::TopicKey;
    use futures::FutureExt;
    use ids::PartitionIndex;

    use super::*;

    const LOG_END: &[FetchIsolation] = &[FetchIsolation::LogEnd];

    fn key() -> PartitionKey {
        PartitionKey {
            topic: TopicKey::Name("orders".into()),
            index: PartitionIndex(0),
        }
    }

    fn second(number: u64) -> Moment {
        Moment::from_start(Duration::from_secs(number))
    }

    #[test]
    fn every_change_is_reported_once_but_only_the_matching_one_wakes() {
        let partition = DelayedFetches::default();
        let watcher = FetchWatcher::new(None, second(0));
        partition.subscribe(&watcher, LOG_END, Some(key()));
        let after = |reason| {
            partition.wake(reason);
            (
                watcher.take_changed().len(),
                watcher.woken().now_or_never().is_some(),
            )
        };

        assert_eq!(after(WakeReason::HighWatermarkMoved), (1, false));
        assert_eq!(after(WakeReason::Appended), (0, true));
        assert_eq!(after(WakeReason::Appended), (0, false));
    }

    #[test]
    fn a_follower_counts_as_fetching_until_its_session_drops_the_partition() {
        let partition = DelayedFetches::default();
        let watcher = FetchWatcher::new(Some(BrokerId(2)), second(0));
        let idle_followers = || {
            let mut found = Vec::new();
            partition.for_each_idle_follower(|id, at| found.push((id.0, at)));
            found
        };
        partition.subscribe(&watcher, LOG_END, Some(key()));
        watcher.on_request(second(50));
        partition.unsubscribe(&watcher);
        watcher.on_request(second(90));
        assert_eq!(idle_followers(), [(2, second(50))]);

        partition.subscribe(&watcher, LOG_END, Some(key()));
        assert_eq!(idle_followers(), [(2, second(90))]);
    }

    #[test]
    fn finished_requests_leave_no_subscriptions_behind() {
        let partition = DelayedFetches::default();
        for follower in [None, Some(BrokerId(2))].repeat(100) {
            partition.subscribe(&FetchWatcher::new(follower, second(0)), LOG_END, None);
        }
        assert_eq!(partition.0.lock().len(), 1);
    }
}
