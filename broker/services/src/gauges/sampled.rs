//! Gauges that need other tasks or brokers. A scrape reports the latest sample and starts the next one in the background.
//!
//! This module must not make a scrape wait, or do any work without a scrape.

use std::sync::Arc;
use std::time::Duration;

use broker_node::metrics::groups::GroupCounts;
use broker_node::node::Node;
use coordinators::coordinator::ListGroups;
use coordinators::group::GroupListing;
use ids::Moment;
use metadata::image::Image;
use observe::{Collected, Metrics};
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::services::Services;

/// Limits the load that frequent scrapes put on the other brokers.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// An older sample is not reported. This is twice the longest scrape interval that Prometheus' defaults support.
pub(super) const AGE_MAX: Duration = Duration::from_mins(10);

/// The values of some gauges at one time. The default has no values.
pub(super) trait Sample: Default + Send + Sync + 'static {
    /// Takes the sample that follows this one.
    fn next(&self, services: &Services, image: &Image) -> impl Future<Output = Self> + Send;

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
pub(super) fn register<S: Sample>(metrics: &Metrics, services: &Arc<Services>) {
    let services = Arc::downgrade(services);
    let runtime = Handle::current();
    let shared = Arc::new(Mutex::new(Sampler::<S>::default()));
    metrics.register_collector(move |collected| {
        let Some(services) = services.upgrade() else {
            return;
        };
        let mut sampler = shared.lock();
        let age = sampler
            .sampled_at
            .map_or(Duration::MAX, |at| services.node.now().since(at));
        if age > AGE_MAX {
            sampler.latest = Arc::default();
        }
        sampler.latest.collect(&services.node, collected);
        if age >= INTERVAL_MIN && !sampler.is_sampling {
            sampler.is_sampling = true;
            task::spawn_on(&runtime, sample(services, Arc::clone(&shared)));
        }
    });
}

async fn sample<S: Sample>(services: Arc<Services>, sampler: Arc<Mutex<Sampler<S>>>) {
    let image = Arc::clone(&services.node.published.load().image);
    let previous = Arc::clone(&sampler.lock().latest);
    let latest = previous.next(&services, &image).await;
    *sampler.lock() = Sampler {
        latest: Arc::new(latest),
        sampled_at: Some(services.node.now()),
        is_sampling: false,
    };
}

/// Returns the groups that this broker coordinates.
pub(super) async fn list_groups(node: &Node, image: &Image) -> Vec<GroupListing> {
    let listing = node.coordinators.list(image, node.id, ListGroups).await;
    listing.into_items().collect()
}

impl Sample for GroupCounts {
    async fn next(&self, services: &Services, image: &Image) -> Self {
        GroupCounts::new(&list_groups(&services.node, image).await)
    }

    fn collect(&self, _: &Node, collected: &mut Collected) {
        GroupCounts::collect(self, collected);
    }
}
