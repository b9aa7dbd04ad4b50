//! The client, the cache and the quotas of the object store, which all partitions share.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use broker_core::fetch::WakeReason;
use broker_partitions::metrics::RemoteCounter;
use broker_state::Node;
use ids::Moment;
use parking_lot::Mutex;
use remote_log::{Download, Outcome, RemoteCache, RemoteSettings, WalSettings};
use task::TaskGuard;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tracing::error;

use super::client::StoreClient;
use super::limits::Limits;
use super::object_store::OpenStore;

/// The memory for segments that are being uploaded.
const UPLOAD_BYTES_MAX: usize = 48 * 1024 * 1024;

/// The state of tiered storage that all partitions share.
pub struct RemoteStorage {
    pub(super) node: Arc<Node>,
    pub(super) settings: RemoteSettings,
    pub(super) wal_settings: WalSettings,
    /// `object.store.url`, for messages.
    pub url: String,
    pub client: StoreClient,
    pub limits: Arc<Limits>,
    /// One permit for each byte.
    pub upload_memory: Semaphore,
    /// The store is known to be this cluster's.
    pub is_verified: AtomicBool,
    /// The reason why the store is not used.
    pub identity_problem: Mutex<Option<String>>,
    /// The time at which a check for a report last succeeded.
    pub(super) checked_at: Mutex<Option<Moment>>,
    cache: Mutex<RemoteCache>,
    runtime: Option<Handle>,
}

impl RemoteStorage {
    /// Creates the state with an empty cache.
    pub fn new(node: &Arc<Node>, opened: OpenStore) -> Arc<Self> {
        let limits = Arc::new(Limits::new(&node.config, node.now()));
        let client = StoreClient::new(
            opened.store,
            Arc::clone(&limits),
            Arc::clone(&node.clock),
            Arc::clone(&node.entropy),
            &opened.settings,
        );
        Arc::new(Self {
            node: Arc::clone(node),
            settings: opened.settings,
            wal_settings: opened.wal_settings,
            url: opened.url,
            client,
            limits,
            upload_memory: Semaphore::new(UPLOAD_BYTES_MAX),
            is_verified: AtomicBool::new(false),
            identity_problem: Mutex::default(),
            checked_at: Mutex::default(),
            cache: Mutex::new(RemoteCache::new(opened.settings)),
            runtime: opened.runtime,
        })
    }

    /// Runs a task on the store's threads.
    #[track_caller]
    pub(super) fn detach(&self, task: impl Future<Output = ()> + Send + 'static) {
        let _entered = self.runtime.as_ref().map(Handle::enter);
        task::detach(task);
    }

    /// Like [`Self::detach`], for a task that ends with the returned guard.
    #[track_caller]
    pub(super) fn spawn_guarded(&self, task: impl Future<Output = ()> + Send + 'static) -> TaskGuard {
        let _entered = self.runtime.as_ref().map(Handle::enter);
        task::spawn_guarded(task)
    }

    /// Uses the cache, and starts the downloads that this has queued.
    pub fn with_cache<T>(self: &Arc<Self>, lookup: impl FnOnce(&mut RemoteCache) -> T) -> T {
        let mut cache = self.cache.lock();
        let result = lookup(&mut cache);
        for download in cache.take_downloads() {
            self.detach(Arc::clone(self).download(download));
        }
        result
    }

    /// Returns the bytes of records and of indexes in the cache.
    pub fn cached_bytes(&self) -> (u64, u64) {
        let cache = self.cache.lock();
        (cache.record_bytes(), cache.index_bytes())
    }

    /// Returns the number of cached parts with records, and of partitions with cached indexes.
    pub fn cached_counts(&self) -> (usize, usize) {
        let cache = self.cache.lock();
        (cache.record_parts(), cache.indexed_partitions())
    }

    async fn download(self: Arc<Self>, download: Download) {
        let id = download.partition();
        let request = download.request();
        let outcome = if download.is_urgent() {
            self.client.send_hedged(&request).await
        } else {
            self.client.send_or_refuse(&request).await
        };
        let has_failed = outcome == Outcome::Failed;
        let done = download.verify(outcome);
        let unreadable = done.unreadable();
        let Some(partition) = self.node.partitions.get(id) else {
            return self.cache.lock().complete(done, self.node.now());
        };
        partition
            .traffic
            .remote
            .request(RemoteCounter::FetchRequests, has_failed || unreadable.is_some());
        if !has_failed
            && partition
                .remote
                .record_download(request, unreadable.clone(), self.node.now())
            && let Some(object) = unreadable
        {
            error!(partition = %partition.name, why = %object, "cannot read remote records; `millrace status` shows the next step");
        }
        self.cache.lock().complete(done, self.node.now());
        partition.remote.changed.notify_waiters();
        partition.delayed_fetches.wake(WakeReason::Downloaded);
    }
}
