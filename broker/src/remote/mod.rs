//! This broker's access to the object store: the client, the cache and the quotas. `tiering` has the code that uses them.
//!
//! All requests run on threads of their own, so that a slow store or a large checksum delays no client connection.

mod client;
mod identity_guard;
mod limits;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use broker_core::fetch::WakeReason;
use broker_storage::metrics::RemoteCounter;
use broker_storage::partition_handle::PartitionHandle;
use host::{Clock, Entropy};
use metadata::config::{NodeConfig, ObjectStoreSettings};
use parking_lot::Mutex;
use remote_log::{Download, Outcome, PackSettings, RemoteCache, RemoteSettings};
use store::Store;
use tokio::runtime::{Builder, Handle};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tracing::error;

use self::client::StoreClient;
use self::limits::Limits;

/// The memory for segments that are being uploaded.
const UPLOAD_BYTES_MAX: usize = 64 * 1024 * 1024;

const THREADS: usize = 2;

/// Thousands of leaders may inspect their logs at the same moment.
const BLOCKING_THREADS_MAX: usize = 32;

/// The state of tiered storage that all partitions share.
pub struct RemoteStorage {
    pub settings: RemoteSettings,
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
    cache: Mutex<RemoteCache>,
    clock: Arc<dyn Clock>,
    runtime: Handle,
}

impl RemoteStorage {
    /// Opens the store, without sending a request.
    ///
    /// # Errors
    /// The settings cannot be used, or a thread cannot be spawned.
    pub fn open(
        store: &ObjectStoreSettings,
        config: &NodeConfig,
        clock: &Arc<dyn Clock>,
        entropy: &Arc<dyn Entropy>,
    ) -> Result<Arc<Self>, String> {
        let settings = RemoteSettings {
            task_interval: config.millis("remote.log.manager.task.interval.ms"),
            delete_delay: store.delete_delay,
            sweep_interval: store.sweep_interval,
            record_cache_bytes: store.cache_bytes,
            packs: PackSettings::new(config.millis("diskless.merge.interval.ms")),
            ..RemoteSettings::default()
        };
        let opened = Store::open(&store.location)
            .map_err(|error| format!("cannot open the object store {}: {error}", store.location))?;
        let limits = Arc::new(Limits::new(config, clock.now()));
        Ok(Arc::new(Self {
            settings,
            url: store.location.to_string(),
            client: StoreClient::new(
                opened,
                Arc::clone(&limits),
                Arc::clone(clock),
                Arc::clone(entropy),
            ),
            limits,
            upload_memory: Semaphore::new(UPLOAD_BYTES_MAX),
            is_verified: AtomicBool::new(false),
            identity_problem: Mutex::default(),
            cache: Mutex::new(RemoteCache::new(settings)),
            clock: Arc::clone(clock),
            runtime: start_runtime().map_err(|error| format!("cannot start threads: {error}"))?,
        }))
    }

    /// Runs a task on the store's threads.
    #[track_caller]
    pub fn start_task(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        task::spawn_on(&self.runtime, task)
    }

    /// Uses the cache for one partition, and starts the downloads that this has queued.
    pub fn with_cache<T>(
        self: &Arc<Self>,
        partition: &Arc<PartitionHandle>,
        lookup: impl FnOnce(&mut RemoteCache) -> T,
    ) -> T {
        let mut cache = self.cache.lock();
        let result = lookup(&mut cache);
        for download in cache.take_downloads() {
            self.start_task(Arc::clone(self).download(Arc::clone(partition), download));
        }
        result
    }

    /// Returns the bytes of records and of indexes in the cache.
    pub fn cached_bytes(&self) -> (u64, u64) {
        let cache = self.cache.lock();
        (cache.record_bytes(), cache.index_bytes())
    }

    async fn download(self: Arc<Self>, partition: Arc<PartitionHandle>, download: Download) {
        let request = download.request();
        let outcome = self.client.send(&request).await;
        let has_failed = outcome == Outcome::Failed;
        let done = download.verify(outcome);
        let unreadable = done.unreadable();
        partition
            .traffic
            .remote
            .request(RemoteCounter::FetchRequests, has_failed || unreadable.is_some());
        if !has_failed
            && partition
                .remote
                .record_download(request, unreadable.clone(), self.clock.now())
            && let Some(object) = unreadable
        {
            error!(partition = %partition.name, why = %object, "cannot read remote records; `millrace status` shows the next step");
        }
        self.cache.lock().complete(done, self.clock.now());
        partition.remote.changed.notify_waiters();
        partition.delayed_fetches.wake(WakeReason::Downloaded);
    }
}

/// The runtime ends with the process. Dropping it would wait for requests that a failed store never completes.
fn start_runtime() -> std::io::Result<Handle> {
    let runtime = Builder::new_multi_thread()
        .worker_threads(THREADS)
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .thread_name("object-store")
        .enable_all()
        .build()?;
    Ok(Box::leak(Box::new(runtime)).handle().clone())
}
