//! The log cleaner: threads that compact the logs which need it most (L-34 to L-43).
//!
//! ```text
//!  mod ───── as many threads as are configured, and their pace
//!  queue ─── which log is next; which could not be cleaned, and when they are tried again
//!  round ─── one cleaning: handed out by the log's lane, worked here, put in place by the lane
//! ```
//! Must not: decide what stays of a log, [`partition_log::CleaningPass`] does; or hold a lane up.

mod pass;
mod queue;
mod throttler;

use std::sync::Arc;
use std::time::Duration;

use metadata::config::CleanerSettings;
use metadata::image::Image;
use metadata::record::ConfigResource;
use parking_lot::Mutex;
use tracing::{error, info};

use self::pass::CleaningOutcome;
use self::queue::CleanerQueue;
use self::throttler::Throttler;
use crate::critical_task;
use crate::node::Node;
use crate::storage::event::LaneHandle;

/// `log.cleaner.backoff.ms=0` must not keep the lanes busy with questions.
const BACKOFF_MIN: Duration = Duration::from_millis(10);

struct LogCleaner {
    node: Arc<Node>,
    throttler: Throttler,
    queue: Mutex<CleanerQueue>,
}

/// Ends the threads when the task that started them is ended.
struct StopOnDrop(Arc<LogCleaner>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.throttler.stop();
    }
}

/// Keeps the cleaner at work, by the newest settings, for as long as it is polled.
pub async fn run(node: Arc<Node>, lanes: Vec<LaneHandle>) {
    let mut visible = node.applied_offset();
    // Values for all brokers come with the first metadata; so do the logs.
    let _ = visible.wait_for(|offset| 0 < offset.0).await;
    let mut settings = effective_settings(&node, &node.published.load().image);
    let cleaner = StopOnDrop(Arc::new(LogCleaner {
        throttler: Throttler::new(settings, Arc::clone(&node.clock)),
        queue: Mutex::new(CleanerQueue::new(lanes)),
        node: Arc::clone(&node),
    }));
    let mut started = 0;
    loop {
        while started < settings.threads {
            let (cleaner, index) = (Arc::clone(&cleaner.0), started);
            match critical_task::spawn_thread(format!("cleaner-{index}"), "log cleaner", move || {
                cleaner.run_worker(index)
            }) {
                Ok(()) => started += 1,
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

fn effective_settings(node: &Node, image: &Image) -> CleanerSettings {
    let overrides = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
    let (broker_config, cluster) = (
        overrides(ConfigResource::Broker(node.id)),
        overrides(ConfigResource::ClusterDefault),
    );
    CleanerSettings::effective(&node.config, &broker_config, &cluster)
}

impl LogCleaner {
    /// The life of one thread. One that is not wanted any more waits until it is.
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
