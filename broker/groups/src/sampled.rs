//! Gauges that need other tasks or brokers. A scrape reports the latest sample and starts the next one in the background.
//!
//! This module must not make a scrape wait, or do any work without a scrape.

use std::sync::Arc;
use std::time::Duration;

use broker_metrics::groups::GroupCounts;
use broker_remote_log::Storage;
use broker_state::Node;
use coordinator_core::ListGroups;
use groups_core::GroupListing;
use ids::Moment;
use metadata::image::Image;
use observe::Collected;
use parking_lot::Mutex;
use tokio::runtime::Handle;

/// Limits the load that frequent scrapes put on the other brokers.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// An older sample is not reported. This is twice the longest scrape interval that Prometheus' defaults support.
pub const AGE_MAX: Duration = Duration::from_mins(10);

/// The values of some gauges at one time. The default has no values.
pub trait Sample: Default + Send + Sync + 'static {
    /// The part of the broker that has the values.
    type Source: Send + Sync;

    /// Takes the sample that follows this one.
    fn next(&self, source: &Self::Source, image: &Image) -> impl Future<Output = Self> + Send;

    /// Adds the values to a scrape.
    fn collect(&self, node: &Node, collected: &mut Collected);
}

#[derive(Default)]
struct Sampler<S> {
    latest: Arc<S>,
    sampled_at: Option<Moment>,
    is_sampling: bool,
}

/// Registers the gauges of `S` for the lifetime of the node. Must be called inside the runtime.
pub fn register<S: Sample>(node: &Arc<Node>, source: &Arc<S::Source>) {
    let weak_node = Arc::downgrade(node);
    let weak_source = Arc::downgrade(source);
    let runtime = Handle::current();
    let shared = Arc::new(Mutex::new(Sampler::<S>::default()));
    node.metrics.metrics.register_collector(move |collected| {
        let (Some(node), Some(source)) = (weak_node.upgrade(), weak_source.upgrade()) else {
            return;
        };
        let mut sampler = shared.lock();
        let age = sampler
            .sampled_at
            .map_or(Duration::MAX, |at| node.now().since(at));
        if age > AGE_MAX {
            sampler.latest = Arc::default();
        }
        sampler.latest.collect(&node, collected);
        if age >= INTERVAL_MIN && !sampler.is_sampling {
            sampler.is_sampling = true;
            task::spawn_on(&runtime, sample(node, source, Arc::clone(&shared)));
        }
    });
}

async fn sample<S: Sample>(node: Arc<Node>, source: Arc<S::Source>, sampler: Arc<Mutex<Sampler<S>>>) {
    let image = Arc::clone(&node.published.load().image);
    let previous = Arc::clone(&sampler.lock().latest);
    let latest = previous.next(&source, &image).await;
    *sampler.lock() = Sampler {
        latest: Arc::new(latest),
        sampled_at: Some(node.now()),
        is_sampling: false,
    };
}

/// Returns the groups that this broker coordinates.
pub async fn list_groups(node: &Node, image: &Image) -> Vec<GroupListing> {
    let listing = node.coordinators.list(image, node.id, ListGroups).await;
    listing.into_items().collect()
}

impl Sample for GroupCounts {
    type Source = Storage;

    async fn next(&self, storage: &Storage, image: &Image) -> Self {
        GroupCounts::new(&list_groups(&storage.node, image).await)
    }

    fn collect(&self, _: &Node, collected: &mut Collected) {
        GroupCounts::collect(self, collected);
    }
}
