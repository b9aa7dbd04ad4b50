//! Measures the groups that this broker coordinates: their number, and consumer lag by group and topic.
//!
//! A scrape reports the latest measurement and starts the next one in the background. This module must not make a
//! scrape wait, or do any work without a scrape.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use broker_node::metrics::groups::GroupCounts;
use broker_node::node::Node;
use coordinators::coordinator::{CoordinatorType, ListGroups, local_coordinator_partition};
use coordinators::group::{FetchedTopic, GroupId, GroupListing, OffsetFetch, OffsetStability};
use ids::{Moment, Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use observe::{Collected, Metrics};
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::replication::leader_offsets::{self, Offsets};

/// The maximum number of series per broker.
const SERIES_MAX: usize = 1_000;
/// Limits the load that frequent scrapes put on the other brokers.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// An older measurement is not reported. This is twice the longest scrape interval that Prometheus' defaults support.
const AGE_MAX: Duration = Duration::from_mins(10);

/// The committed offsets of one group in one topic.
struct TopicOffsets {
    group: String,
    topic: String,
    committed: Vec<(PartitionId, Offset)>,
}

struct LagSeries {
    group: String,
    topic: String,
    lag: u64,
}

#[derive(Default)]
struct Measurement {
    /// The largest lags.
    series: Vec<LagSeries>,
    /// The number of series beyond [`SERIES_MAX`].
    omitted: usize,
    /// The number of series that lack a high watermark. A partial sum would understate their lag.
    unknown: usize,
}

#[derive(Default)]
struct LagCache {
    latest: Measurement,
    groups: GroupCounts,
    measured_at: Option<Moment>,
    is_measuring: bool,
}

/// Registers the lag gauges for the lifetime of the node. Must be called inside the runtime.
pub(super) fn register(metrics: &Metrics, node: &Arc<Node>) {
    let node = Arc::downgrade(node);
    let runtime = Handle::current();
    let shared = Arc::new(Mutex::new(LagCache::default()));
    metrics.register_collector(move |collected| {
        let Some(node) = node.upgrade() else { return };
        let mut cache = shared.lock();
        let age = cache.measured_at.map_or(Duration::MAX, |at| node.now().since(at));
        if age > AGE_MAX {
            cache.latest = Measurement::default();
        }
        cache.latest.collect(&node, collected);
        cache.groups.collect(collected);
        if age >= INTERVAL_MIN && !cache.is_measuring {
            cache.is_measuring = true;
            task::spawn_on(&runtime, measure(node, Arc::clone(&shared)));
        }
    });
}

async fn measure(node: Arc<Node>, cache: Arc<Mutex<LagCache>>) {
    let image = Arc::clone(&node.published.load().image);
    let listing = node.coordinators.list(&image, node.id, ListGroups).await;
    let groups: Vec<_> = listing.into_items().collect();
    cache.lock().groups = GroupCounts::new(&groups);
    let offsets = committed_offsets(&node, &image, groups).await;
    let partitions = offsets
        .iter()
        .flat_map(|topic| &topic.committed)
        .map(|(id, _)| *id)
        .collect();
    let high_watermarks = leader_offsets::high_watermarks(&node, &image, partitions).await;
    let latest = Measurement::new(offsets, &high_watermarks);
    let mut cache = cache.lock();
    cache.latest = latest;
    cache.measured_at = Some(node.now());
    cache.is_measuring = false;
}

/// Fetches one group at a time, so that heartbeats and commits never queue behind a large request.
async fn committed_offsets(node: &Node, image: &Image, groups: Vec<GroupListing>) -> Vec<TopicOffsets> {
    let mut offsets = Vec::new();
    for GroupListing { group, .. } in groups {
        let partition = local_coordinator_partition(image, node.id, CoordinatorType::Groups, group.as_str());
        let request = OffsetFetch {
            group: group.clone(),
            topics: None,
            stability: OffsetStability::Any,
            member: None,
        };
        if let Ok(Ok(topics)) = node.coordinators.call(partition, request).await {
            offsets.extend(
                topics
                    .into_iter()
                    .filter_map(|topic| TopicOffsets::new(image, &group, topic)),
            );
        }
    }
    offsets
}

impl TopicOffsets {
    /// Skips the offsets of deleted topics, and negative offsets, which mean that there is no position.
    fn new(image: &Image, group: &GroupId, fetched: FetchedTopic) -> Option<Self> {
        let topic = image.topic_by_name(fetched.name.as_str())?.id;
        let committed = fetched.partitions.into_iter().filter_map(|(index, value)| {
            let value =
                value.filter(|value| value.offset >= 0 && value.topic.is_none_or(|id| id == topic))?;
            Some((
                PartitionId {
                    topic,
                    index: PartitionIndex(index),
                },
                Offset(value.offset),
            ))
        });
        let committed: Vec<_> = committed.collect();
        (!committed.is_empty()).then(|| Self {
            group: group.as_str().to_owned(),
            topic: fetched.name.as_str().to_owned(),
            committed,
        })
    }

    fn into_series(self, high_watermarks: &Offsets) -> Option<LagSeries> {
        let lag = self.committed.iter().try_fold(0_u64, |sum, (id, committed)| {
            let behind = high_watermarks.get(id)?.0.saturating_sub(committed.0);
            Some(sum.saturating_add(u64::try_from(behind).unwrap_or(0)))
        })?;
        Some(LagSeries {
            group: self.group,
            topic: self.topic,
            lag,
        })
    }
}

impl Measurement {
    fn new(offsets: Vec<TopicOffsets>, high_watermarks: &Offsets) -> Self {
        let total = offsets.len();
        let mut series: Vec<_> = offsets
            .into_iter()
            .filter_map(|topic| topic.into_series(high_watermarks))
            .collect();
        let known = series.len();
        series.sort_by_key(|series| Reverse(series.lag));
        series.truncate(SERIES_MAX);
        Self {
            omitted: known - series.len(),
            unknown: total - known,
            series,
        }
    }

    fn collect(&self, node: &Node, collected: &mut Collected) {
        let published = node.published.load();
        for LagSeries { group, topic, lag } in &self.series {
            // The coordinator may have moved since the measurement.
            if local_coordinator_partition(&published.image, node.id, CoordinatorType::Groups, group)
                .is_some()
            {
                collected.gauge_with_labels(
                    "millrace_consumer_group_lag",
                    "High watermark minus committed offset, summed over the partitions of a topic.",
                    &[("group", group), ("topic", topic)],
                    *lag as f64,
                );
            }
        }
        collected.gauge(
            "millrace_consumer_group_lag_series_omitted",
            "Consumer lag series that are not exported because they exceed the limit per broker.",
            self.omitted as f64,
        );
        collected.gauge(
            "millrace_consumer_group_lag_series_unknown",
            "Consumer lag series that are not exported because a partition has no leader that responds.",
            self.unknown as f64,
        );
    }
}
