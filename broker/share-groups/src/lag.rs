//! The backlog of the share groups that this broker coordinates, with or without members.

use std::collections::{BTreeMap, BTreeSet};

use broker_groups::lag::series::{Lag, LagSeries};
use broker_groups::sampled::{Sample, list_groups};
use broker_replication::leader_offsets::{self, Offsets, TIMEOUT};
use broker_state::Node;
use coordinator_core::{CoordinatorType, DescribeShareGroup, local_coordinator_partition};
use futures::{StreamExt as _, stream};
use groups_core::GroupType;
use ids::{PartitionId, TopicId};
use metadata::image::Image;
use observe::Collected;
use share_groups_core::{Operation, Progress, Request, SharePartitionKey};

use crate::registry::ShareRegistry;
use crate::state_client;

const LAG: &str = "millrace_share_group_lag";
/// The most share partitions that wait for their coordinator at once, so that the writes of workers do not queue behind them.
const READS_MAX: usize = 256;

/// A sample of the lag of share groups.
#[derive(Default)]
pub struct ShareLag(LagSeries<MemberCount>);

#[derive(Default)]
struct MemberCount(usize);

/// The partitions of one topic that have a state in one share group.
struct SharedTopic {
    group: String,
    topic: String,
    member_count: usize,
    partitions: Vec<SharePartitionKey>,
}

/// What the share coordinators and the leaders have reported.
struct Reports {
    progress: BTreeMap<SharePartitionKey, Progress>,
    log_starts: Offsets,
    high_watermarks: Offsets,
}

impl Sample for ShareLag {
    type Source = ShareRegistry;

    async fn next(&self, share: &ShareRegistry, image: &Image) -> Self {
        let node = &share.node;
        let topics = shared_topics(node, image).await;
        let keys: Vec<_> = topics.iter().flat_map(|topic| topic.partitions.clone()).collect();
        let partitions: BTreeSet<PartitionId> = keys.iter().map(|key| key.partition).collect();
        let (progress, log_starts, high_watermarks) = tokio::join!(
            read_progress(share, keys),
            leader_offsets::log_starts(node, image, partitions.clone()),
            leader_offsets::high_watermarks(node, image, partitions),
        );
        let reports = Reports {
            progress,
            log_starts,
            high_watermarks,
        };
        let lags = topics.into_iter().map(|topic| topic.into_lag(&reports));
        Self(LagSeries::new(lags.collect()))
    }

    fn collect(&self, node: &Node, collected: &mut Collected) {
        let mut groups = BTreeSet::new();
        for lag in self.0.coordinated_by(node) {
            if groups.insert(&lag.group) {
                collected.gauge_with_labels(
                    "millrace_share_group_members",
                    "Members of a share group whose lag is exported.",
                    &[("group", &lag.group)],
                    lag.details.0 as f64,
                );
            }
            collected.gauge_with_labels(
                LAG,
                "Records of a topic that a share group has neither acknowledged nor archived.",
                &lag.labels(),
                lag.records as f64,
            );
        }
        self.0.collect_missing(LAG, collected);
    }
}

async fn shared_topics(node: &Node, image: &Image) -> Vec<SharedTopic> {
    let mut topics = Vec::new();
    let groups = list_groups(node, image).await.into_iter();
    for listing in groups.filter(|listing| listing.group_type == GroupType::Share) {
        let group = listing.group.as_str();
        let coordinator = local_coordinator_partition(image, node.id, CoordinatorType::Groups, group);
        let described = node
            .coordinators
            .call(coordinator, DescribeShareGroup(group.into()))
            .await;
        let Ok(Some(description)) = described else {
            continue;
        };
        let mut by_topic: BTreeMap<TopicId, Vec<SharePartitionKey>> = BTreeMap::new();
        for partition in description.initialized {
            let group = group.into();
            by_topic
                .entry(partition.topic)
                .or_default()
                .push(SharePartitionKey { group, partition });
        }
        topics.extend(by_topic.into_iter().filter_map(|(id, partitions)| {
            Some(SharedTopic {
                group: group.to_owned(),
                topic: image.topics.get(&id)?.name.clone(),
                member_count: description.members.len(),
                partitions,
            })
        }));
    }
    topics
}

/// Leaves out the share partitions whose coordinator fails or does not respond in time.
async fn read_progress(
    share: &ShareRegistry,
    keys: Vec<SharePartitionKey>,
) -> BTreeMap<SharePartitionKey, Progress> {
    let reads = stream::iter(keys).map(|key| async move {
        let request = Request {
            key: key.clone(),
            operation: Operation::Summarize,
        };
        let state = state_client::call(share, request).await.ok()?;
        Some((key, state.map(|state| state.progress).unwrap_or_default()))
    });
    let replies = reads.buffer_unordered(READS_MAX).take_until(task::sleep(TIMEOUT));
    replies.filter_map(std::future::ready).collect().await
}

impl SharedTopic {
    fn into_lag(self, reports: &Reports) -> Option<Lag<MemberCount>> {
        let mut records = 0_u64;
        for key in &self.partitions {
            let progress = reports.progress.get(key)?;
            // The first fetch chooses the start offset, so there is no backlog before it.
            if progress.start().is_some() {
                let log =
                    *reports.log_starts.get(&key.partition)?..*reports.high_watermarks.get(&key.partition)?;
                records = records.saturating_add(u64::try_from(progress.lag(log)).unwrap_or(0));
            }
        }
        Some(Lag {
            group: self.group,
            topic: self.topic,
            records,
            // Only a group without members is known to be stopped, and not since when.
            idle_since_ms: (records > 0 && self.member_count == 0).then_some(0),
            details: MemberCount(self.member_count),
        })
    }
}
