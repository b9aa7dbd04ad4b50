//! The coordinators' shell: one shard for each partition of `__consumer_offsets` and of `__transaction_state` that this broker
//! leads.
//!
//! ```text
//!  handlers ─ask─► lane (a thread; owns shards) ─records─► storage lane ─► log ─► followers
//!                    ▲  ▲        ▲                                   │
//!  watch (leadership)┘  │        └──────── writes (what became) ◄────┘ watermark
//!                     load (reads the log of a partition that this broker begins to lead)
//! ```
//! A shard serves only after everything in its log is read and committed. Until then it says so: an offset that was
//! committed is never unknown (BC-005). Decisions are [`broker_core::coordinator`]'s; lanes carry them out and never touch a
//! disk. Must not: decide, or wait.

mod batches;
mod event;
mod lane;
mod load;
pub mod metadata_listener;
mod runtime;
mod settings;
mod writes;

use std::sync::Arc;
use std::sync::mpsc::Sender;

use broker_core::coordinator::{CoordinatorType, CoordinatorUnavailable, Reply, Request};
use ids::{BrokerId, PartitionId};
use metadata::config::NodeConfig;
use metadata::image::Image;
use tokio::sync::oneshot;

pub use event::CoordinatorHandle;
pub use settings::internal_topic;

use self::event::{Event, ShardListing};
use crate::metrics::BrokerMetrics;

/// The most lanes. Decisions take microseconds; more lanes would only wait for the storage.
const LANES_MAX: usize = 4;

/// The way to the coordinator's lanes.
pub struct Coordinators {
    lanes: Vec<Sender<Event>>,
}

impl Coordinators {
    /// Starts the lanes. Must be called inside the runtime, in which logs are read and writes are followed.
    ///
    /// # Errors
    /// When the system gives no thread.
    pub fn start(config: &Arc<NodeConfig>, metrics: &Arc<BrokerMetrics>) -> std::io::Result<Coordinators> {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get);
        let started = (0..cores.min(LANES_MAX)).map(|index| lane::start(index, config, metrics));
        Ok(Coordinators {
            lanes: started.collect::<std::io::Result<_>>()?,
        })
    }

    /// Asks the post of a partition, if the image gives one to this broker.
    ///
    /// # Errors
    /// When it is not here, or does not serve yet.
    pub async fn call(
        &self,
        partition_id: Option<PartitionId>,
        request: Request,
    ) -> Result<Reply, CoordinatorUnavailable> {
        let partition_id = partition_id.ok_or(CoordinatorUnavailable::NotCoordinator)?;
        let (reply_tx, reply_rx) = oneshot::channel();
        self.send(
            partition_id,
            Event::Request {
                partition: partition_id,
                request,
                reply_tx,
            },
        );
        match reply_rx.await {
            // The image says that it is here: it is about to be loaded.
            Ok(Err(CoordinatorUnavailable::NotCoordinator)) => Err(CoordinatorUnavailable::LoadInProgress),
            Ok(reply_tx) => reply_tx,
            // It was here, and its leadership ended.
            Err(_) => Err(CoordinatorUnavailable::NotCoordinator),
        }
    }

    /// All groups, or all transactional ids, whose coordinator is here.
    pub async fn list(&self, image: &Image, broker_id: BrokerId, kind: CoordinatorType) -> ShardListing {
        let mut all = ShardListing::default();
        for lane in &self.lanes {
            let (reply_tx, reply_rx) = oneshot::channel();
            // A lane ends only with the process.
            let _ = lane.send(Event::List(kind, reply_tx));
            if let Ok(listing) = reply_rx.await {
                all.replies.extend(listing.replies);
                all.unavailable = all.unavailable.or(listing.unavailable);
            }
        }
        let partitions = image
            .topic_by_name(kind.topic())
            .into_iter()
            .flat_map(|topic| topic.partitions.values());
        // The image gives it more than it has taken up yet.
        if all.replies.len()
            < partitions
                .filter(|partition| partition.leader == Some(broker_id))
                .count()
        {
            all.unavailable
                .get_or_insert(CoordinatorUnavailable::LoadInProgress);
        }
        all
    }

    fn send(&self, partition_id: PartitionId, event: Event) {
        let lane = usize::try_from(partition_id.index.0).unwrap_or(0) % self.lanes.len();
        // A lane ends only with the process.
        let _ = self.lanes[lane].send(event);
    }

    fn broadcast(&self, mut event: impl FnMut() -> Event) {
        for lane in &self.lanes {
            let _ = lane.send(event());
        }
    }
}
