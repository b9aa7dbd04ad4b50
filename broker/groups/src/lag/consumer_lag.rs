//! The lag of the consumer groups that this broker coordinates, in records and in seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker_remote_log::Storage;
use broker_replication::leader_offsets::{self, Offsets};
use broker_state::Node;
use coordinator_core::{CoordinatorType, local_coordinator_partition};
use groups_core::{FetchedTopic, GroupId, OffsetFetch, OffsetStability};
use host::WallMs;
use ids::{Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use observe::Collected;

use super::record_times;
use super::series::{Lag, LagSeries};
use super::time_lag::{self, Backlog, TimeLag};
use crate::sampled::{Sample, list_groups};

const LAG: &str = "millrace_consumer_group_lag";

/// The committed offsets of one group in one topic, each with its commit time.
struct TopicOffsets {
    group: String,
    topic: String,
    committed: Vec<(PartitionId, Offset, WallMs)>,
}

/// The partitions in which a group is behind, and its resulting lag in time if that is known.
#[derive(Default)]
struct Behind {
    backlogs: Vec<Backlog>,
    time_lag: Option<TimeLag>,
}

/// A sample of the consumer lag.
#[derive(Default)]
pub struct ConsumerLag(LagSeries<Behind>);

impl Sample for ConsumerLag {
    type Source = Storage;

    async fn next(&self, storage: &Storage, image: &Image) -> Self {
        let listings = list_groups(&storage.node, image).await;
        let groups = listings.into_iter().map(|listing| listing.group);
        self.next_of(storage, image, groups.collect()).await
    }

    fn collect(&self, node: &Node, collected: &mut Collected) {
        let now = node.clock.wall();
        let mut without_time = 0;
        for lag in self.0.coordinated_by(node) {
            collected.gauge_with_labels(
                LAG,
                "High watermark minus committed offset, summed over the partitions of a topic.",
                &lag.labels(),
                lag.records as f64,
            );
            match lag.details.time_lag {
                Some(time_lag) => collected.gauge_with_labels(
                    "millrace_consumer_group_lag_seconds",
                    "Age of the oldest record of a topic that a group has not consumed.",
                    &lag.labels(),
                    time_lag.at(now).as_secs() as f64,
                ),
                None => without_time += 1,
            }
        }
        self.0.collect_missing(LAG, collected);
        collected.gauge(
            "millrace_consumer_group_lag_seconds_series_unknown",
            "Series that have a lag in records but none in seconds, because a leader has not reported a record's time.",
            f64::from(without_time),
        );
    }
}

/// The lag of a group in a topic.
pub struct TopicLag<'a> {
    pub group: &'a str,
    pub topic: &'a str,
    pub records: u64,
    /// The age of the oldest unread record.
    pub time_behind: Option<Duration>,
    /// The oldest commit in a partition with lag, in ms since 1970.
    pub idle_since_ms: Option<i64>,
}

impl ConsumerLag {
    /// Measures the lag of these groups now.
    pub async fn of_groups(storage: &Storage, image: &Image, groups: BTreeSet<GroupId>) -> Self {
        Self::default().next_of(storage, image, groups).await
    }

    /// Returns the lags that are known.
    pub fn topics(&self, node: &Node) -> impl Iterator<Item = TopicLag<'_>> {
        let now = node.clock.wall();
        self.0.largest.iter().map(move |lag| TopicLag {
            group: &lag.group,
            topic: &lag.topic,
            records: lag.records,
            idle_since_ms: lag.idle_since_ms,
            time_behind: lag.details.time_lag.map(|time_lag| time_lag.at(now)),
        })
    }

    async fn next_of(&self, storage: &Storage, image: &Image, groups: BTreeSet<GroupId>) -> Self {
        let node = &storage.node;
        let offsets = committed_offsets(node, image, groups).await;
        let committed = offsets.iter().flat_map(|topic| &topic.committed);
        let partitions = committed.map(|(id, ..)| *id).collect();
        let high_watermarks = leader_offsets::high_watermarks(node, image, partitions).await;
        let now = node.clock.wall();
        let lags = offsets
            .into_iter()
            .map(|topic| topic.into_lag(&high_watermarks, now));
        let mut next = Self(LagSeries::new(lags.collect()));
        next.inherit_lookups(self);
        next.add_time_lags(storage, image).await;
        next
    }

    fn inherit_lookups(&mut self, previous: &Self) {
        let mut earlier: BTreeMap<(&str, PartitionId), &Backlog> = BTreeMap::new();
        for lag in &previous.0.largest {
            for backlog in &lag.details.backlogs {
                earlier.insert((&lag.group, backlog.partition), backlog);
            }
        }
        for lag in &mut self.0.largest {
            for backlog in &mut lag.details.backlogs {
                if let Some(earlier) = earlier.get(&(lag.group.as_str(), backlog.partition)) {
                    backlog.inherit(earlier);
                }
            }
        }
    }

    async fn add_time_lags(&mut self, storage: &Storage, image: &Image) {
        let now = storage.node.clock.wall();
        let backlogs = self.0.largest.iter().flat_map(|lag| &lag.details.backlogs);
        let positions = time_lag::positions_to_look_up(backlogs, record_times::POSITIONS_MAX);
        let records = record_times::query(storage, image, &positions).await;
        for lag in &mut self.0.largest {
            for backlog in &mut lag.details.backlogs {
                if let Some(position) = backlog.position()
                    && let Some(record) = records.get(&position)
                {
                    backlog.on_lookup(position.1, record, now);
                }
            }
            lag.details.time_lag = TimeLag::new(&lag.details.backlogs, now);
        }
    }
}

/// Fetches one group at a time, so that heartbeats and commits never queue behind a large request.
async fn committed_offsets(node: &Node, image: &Image, groups: BTreeSet<GroupId>) -> Vec<TopicOffsets> {
    let mut offsets = Vec::new();
    for group in groups {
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
            let index = PartitionIndex(index);
            Some((
                PartitionId { topic, index },
                Offset(value.offset),
                WallMs(value.commit_timestamp_ms),
            ))
        });
        let committed: Vec<_> = committed.collect();
        if committed.is_empty() {
            return None;
        }
        Some(Self {
            group: group.as_str().to_owned(),
            topic: fetched.name.as_str().to_owned(),
            committed,
        })
    }

    fn into_lag(self, high_watermarks: &Offsets, now: WallMs) -> Option<Lag<Behind>> {
        let mut records = 0_u64;
        let mut details = Behind::default();
        let mut idle_since_ms: Option<i64> = None;
        for (partition, committed, committed_at) in self.committed {
            let end = *high_watermarks.get(&partition)?;
            if committed < end {
                idle_since_ms = Some(idle_since_ms.unwrap_or(i64::MAX).min(committed_at.0));
                records = records.saturating_add(end.0.abs_diff(committed.0));
                details
                    .backlogs
                    .push(Backlog::new(partition, committed..end, committed_at, now));
            }
        }
        Some(Lag {
            group: self.group,
            topic: self.topic,
            records,
            idle_since_ms,
            details,
        })
    }
}
