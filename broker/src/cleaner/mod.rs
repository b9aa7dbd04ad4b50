//! The log cleaner: threads that compact the logs which need it most (L-34 to L-43).
//!
//! ```text
//!  mod ───── as many threads as are configured, and their pace
//!  queue ─── which log is next; which could not be cleaned, and when they are tried again
//!  round ─── one cleaning: handed out by the log's lane, worked here, put in place by the lane
//! ```
//! Must not: decide what stays of a log, [`partition_log::CleaningPass`] does; or hold a lane up.

mod pace;
mod queue;
mod round;

use std::sync::Arc;
use std::time::Duration;

use metadata::config::CleanerSettings;
use metadata::image::Image;
use metadata::record::ConfigResource;
use parking_lot::Mutex;
use tracing::{error, info};

use self::pace::Pace;
use self::queue::Queue;
use self::round::Outcome;
use crate::essential;
use crate::node::Node;
use crate::storage::event::LaneHandle;

/// `log.cleaner.backoff.ms=0` must not keep the lanes busy with questions.
const BACKOFF_MIN: Duration = Duration::from_millis(10);

struct Cleaner {
    node: Arc<Node>,
    pace: Pace,
    queue: Mutex<Queue>,
}

/// Ends the threads when the task that started them is ended.
struct Ending(Arc<Cleaner>);

impl Drop for Ending {
    fn drop(&mut self) {
        self.0.pace.stop();
    }
}

/// Keeps the cleaner at work, by the newest settings, for as long as it is polled.
pub async fn run(node: Arc<Node>, lanes: Vec<LaneHandle>) {
    let mut visible = node.visible();
    // Values for all brokers come with the first metadata; so do the logs.
    let _ = visible.wait_for(|offset| 0 < offset.0).await;
    let mut settings = settings_of(&node, &node.published.load().image);
    let cleaner = Ending(Arc::new(Cleaner {
        pace: Pace::new(settings, Arc::clone(&node.clock)),
        queue: Mutex::new(Queue::new(lanes)),
        node: Arc::clone(&node),
    }));
    let mut started = 0;
    loop {
        while started < settings.threads {
            let (cleaner, index) = (Arc::clone(&cleaner.0), started);
            match essential::thread(format!("cleaner-{index}"), "log cleaner", move || {
                cleaner.work(index)
            }) {
                Ok(()) => started += 1,
                Err(error) => {
                    error!(%error, started, "the system gives no more threads to the log cleaner");
                    break;
                }
            }
        }
        let before = settings;
        while settings == before {
            if visible.changed().await.is_err() {
                return;
            }
            settings = settings_of(&node, &node.published.load().image);
        }
        info!(?settings, "the log cleaner has other settings");
        cleaner.0.pace.configure(settings);
    }
}

fn settings_of(node: &Node, image: &Image) -> CleanerSettings {
    let given = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
    let (own, cluster) = (
        given(ConfigResource::Broker(node.id)),
        given(ConfigResource::ClusterDefault),
    );
    CleanerSettings::effective(&node.config, &own, &cluster)
}

impl Cleaner {
    /// The life of one thread. One that is not wanted any more waits until it is.
    fn work(&self, index: usize) {
        host::lower_thread_priority();
        while let Some(settings) = self.pace.when_wanted(index) {
            let next = self.queue.lock().next(&self.node);
            let Some(due) = next else {
                self.pace.pause(settings.backoff.max(BACKOFF_MIN));
                continue;
            };
            let outcome = round::clean(&self.node, &due, &settings, |bytes, wanted| {
                self.pace.moved(index, bytes, wanted)
            });
            let has_got_on = matches!(outcome, Outcome::Cleaned);
            let is_last = self
                .queue
                .lock()
                .ended(&self.node, &due, outcome, settings.backoff);
            if is_last && !has_got_on {
                self.pace.pause(settings.backoff.max(BACKOFF_MIN));
            }
        }
    }
}
