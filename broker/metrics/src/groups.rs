//! The metrics of the group coordinator, under the names of Kafka's `group-coordinator-metrics`.

use std::collections::BTreeMap;
use std::sync::Arc;

use groups_core::{GroupListing, GroupType};
use host::Clock;
use ids::Moment;
use observe::log_limiter::{LogInterval, LogLimiter};
use observe::{Collected, Counter, Metrics};
use parking_lot::Mutex;

use crate::group_history::GroupHistory;

const CONSUMER_GROUP_STATES: &[&str] = &["Empty", "Assigning", "Reconciling", "Stable"];
const CLASSIC_GROUP_STATES: &[&str] = &["Empty", "PreparingRebalance", "CompletingRebalance", "Stable"];
const SHARE_GROUP_STATES: &[&str] = &["Empty", "Stable"];
const STREAMS_GROUP_STATES: &[&str] = &["Empty", "NotReady", "Assigning", "Reconciling", "Stable"];

/// Counters of this broker as group coordinator.
pub struct GroupMetrics {
    classic_rebalances: Counter,
    consumer_rebalances: Counter,
    share_rebalances: Counter,
    streams_rebalances: Counter,
    pub offset_commits: Counter,
    pub offset_expirations: Counter,
    /// Limits the log line about clients of a disabled rebalance protocol.
    pub rejection_log: Mutex<LogLimiter>,
    pub history: GroupHistory,
}

impl GroupMetrics {
    pub(crate) fn new(metrics: &Metrics, clock: Arc<dyn Clock>) -> GroupMetrics {
        GroupMetrics {
            classic_rebalances: metrics.counter(
                "kafka_server_group_coordinator_metrics_group_completed_rebalance_count_total",
                "Completed rebalances of classic groups.",
            ),
            consumer_rebalances: metrics.counter(
                "kafka_server_group_coordinator_metrics_consumer_group_rebalance_count_total",
                "New group epochs of consumer groups.",
            ),
            share_rebalances: metrics.counter(
                "kafka_server_group_coordinator_metrics_share_group_rebalance_count_total",
                "New group epochs of share groups.",
            ),
            streams_rebalances: metrics.counter(
                "kafka_server_group_coordinator_metrics_streams_group_rebalance_count_total",
                "New group epochs of streams groups.",
            ),
            offset_commits: metrics.counter(
                "kafka_server_group_coordinator_metrics_offset_commit_count_total",
                "Offsets that were accepted for a commit.",
            ),
            offset_expirations: metrics.counter(
                "kafka_server_group_coordinator_metrics_offset_expiration_count_total",
                "Committed offsets that expired.",
            ),
            rejection_log: Mutex::new(LogLimiter::new(Moment::START, LogInterval::MINUTE)),
            history: GroupHistory::new(clock),
        }
    }

    /// Returns the counter of the rebalances of this type of group.
    pub fn rebalances(&self, group_type: GroupType) -> &Counter {
        match group_type {
            GroupType::Classic => &self.classic_rebalances,
            GroupType::Consumer => &self.consumer_rebalances,
            GroupType::Share => &self.share_rebalances,
            GroupType::Streams => &self.streams_rebalances,
        }
    }
}

/// The number of groups by type and state.
#[derive(Default)]
pub struct GroupCounts(BTreeMap<(GroupType, &'static str), usize>);

impl GroupCounts {
    /// Counts the groups by type and state.
    pub fn new(groups: &[GroupListing]) -> Self {
        let mut counts = Self::default();
        for group in groups {
            *counts.0.entry((group.group_type, group.state)).or_default() += 1;
        }
        counts
    }

    /// Adds the counts to a scrape.
    pub fn collect(&self, collected: &mut Collected) {
        let types = [
            (
                GroupType::Classic,
                CLASSIC_GROUP_STATES,
                "kafka_server_group_coordinator_metrics_classic_group_count",
            ),
            (
                GroupType::Consumer,
                CONSUMER_GROUP_STATES,
                "kafka_server_group_coordinator_metrics_consumer_group_count",
            ),
            (
                GroupType::Share,
                SHARE_GROUP_STATES,
                "kafka_server_group_coordinator_metrics_share_group_count",
            ),
            (
                GroupType::Streams,
                STREAMS_GROUP_STATES,
                "kafka_server_group_coordinator_metrics_streams_group_count",
            ),
        ];
        for (group_type, states, name) in types {
            let counts = states
                .iter()
                .map(|state| self.0.get(&(group_type, *state)).copied().unwrap_or(0) as f64);
            for (state, count) in states.iter().zip(counts.clone()) {
                let labels = [("state", &*state.to_ascii_lowercase())];
                collected.gauge_with_labels(
                    name,
                    "Groups of this type that this broker coordinates, by state.",
                    &labels,
                    count,
                );
            }
            collected.gauge_with_labels(
                "kafka_server_group_coordinator_metrics_group_count",
                "Groups that this broker coordinates, by rebalance protocol.",
                &[("protocol", group_type.name())],
                counts.sum(),
            );
        }
    }
}
