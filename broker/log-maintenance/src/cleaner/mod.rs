//! The log cleaner: threads that compact the dirtiest logs first (L-34 to L-43). Kafka's equivalent is `LogCleaner`.
//!
//! ```text
//!  mod ──────── starts the configured number of threads
//!  queue ────── picks the next log; tracks uncleanable logs and their retries
//!  pass ─────── one compaction pass: the log's lane starts it and installs its result
//!  throttler ── limits the number of threads and their I/O rate
//! ```
//! This module must not decide which records are kept. [`local_log::CleaningPass`] decides that. This module also
//! must not block a lane.

mod pass;
mod queue;
mod throttler;

use std::sync::Arc;
use std::time::Duration;

use broker_partitions::event::LaneHandle;
use broker_state::Node;
use config::CleanerSettings;
use metadata::image::Image;
use metadata::record::ConfigResource;
use parking_lot::Mutex;
use tracing::{error, info};

use self::pass::CleaningOutcome;
pub use self::pass::limits;
use self::queue::CleanerQueue;
use self::throttler::Throttler;

/// The minimum backoff, so that `log.cleaner.backoff.ms=0` cannot flood the lanes with queries.
const BACKOFF_MIN: Duration = Duration::from_millis(10);

struct LogCleaner {
    node: Arc<Node>,
    throttler: Throttler,
    queue: Mutex<CleanerQueue>,
}

/// Stops the cleaner threads when the task that started them is dropped.
struct StopOnDrop(Arc<LogCleaner>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.throttler.stop();
    }
}

/// Runs the cleaner and applies settings changes for as long as the future is polled.
pub async fn run(node: Arc<Node>, lanes: Vec<LaneHandle>) {
    let mut visible = node.applied_offset();
    // Cluster-wide defaults and the logs both arrive with the first metadata.
    let _ = visible.wait_for(|offset| offset.0 > 0).await;
    let mut settings = effective_settings(&node, &node.published.load().image);
    let cleaner = StopOnDrop(Arc::new(LogCleaner {
        throttler: Throttler::new(settings, Arc::clone(&node.clock)),
        queue: Mutex::new(CleanerQueue::new(lanes)),
        node: Arc::clone(&node),
    }));
    let mut started = 0;
    loop {
        while started < settings.threads {
            let cleaner = Arc::clone(&cleaner.0);
            let index = started;
            match task::spawn_thread(format!("cleaner-{index}"), move || cleaner.run_worker(index)) {
                Ok(_) => started += 1,
                Err(error) => {
                    error!(%error, started, "cannot start another log cleaner thread");
                    break;
                }
            }
        }
        let before = settings;
        while settings == before {
            if visible.changed().await.is_err() {
                return;
            }
            settings = effective_settings(&node, &node.published.load().image);
        }
        info!(?settings, "log cleaner settings changed");
        cleaner.0.throttler.configure(settings);
    }
}

/// Returns the cleaner's settings with the overrides of an image.
pub fn effective_settings(node: &Node, image: &Image) -> CleanerSettings {
    let overrides = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
    let broker_config = overrides(ConfigResource::Broker(node.id));
    let cluster = overrides(ConfigResource::ClusterDefault);
    CleanerSettings::effective(&node.config, &broker_config, &cluster)
}

impl LogCleaner {
    /// Runs one cleaner thread. A thread beyond the configured count waits until it is enabled again.
    fn run_worker(&self, index: usize) {
        host::lower_thread_priority();
        while let Some(settings) = self.throttler.wait_until_enabled(index) {
            let next = self.queue.lock().next_log(&self.node);
            let Some(due) = next else {
                self.throttler.pause(settings.backoff.max(BACKOFF_MIN));
                continue;
            };
            let outcome = pass::clean(&self.node, &due, &settings, |bytes, cancel_token| {
                self.throttler.maybe_throttle(index, bytes, cancel_token)
            });
            let made_progress = matches!(outcome, CleaningOutcome::Cleaned);
            let is_last = self
                .queue
                .lock()
                .on_finished(&self.node, &due, outcome, settings.backoff);
            if is_last && !made_progress {
                self.throttler.pause(settings.backoff.max(BACKOFF_MIN));
            }
        }
    }
}
