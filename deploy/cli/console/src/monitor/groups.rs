//! Follows the groups over time: their lag, how long their next record has waited, and when they last made progress.

use std::collections::BTreeMap;

use cli_admin::group::describe::{GroupPartitionView, partition_views};
use cli_admin::group::members::{self, MemberView};
use cli_client::all_groups::GroupSnapshot;
use cli_client::groups::GroupDescription;
use cli_client::position_lags::PositionLags;
use cli_client::share_groups::SharePartition;

use super::offsets::{OffsetHistory, TimeBehind};
use super::series::Series;

/// A group as of the latest sample that included it.
#[derive(Debug)]
pub struct GroupState {
    pub description: GroupDescription,
    /// `None` while the coordinator does not respond. The other fields are then out of date.
    pub coordinator: Option<i32>,
    pub members: Vec<MemberView>,
    /// Sorted by topic and partition. For a share group, `committed` is the start offset.
    pub partitions: Vec<GroupPartition>,
    pub share_partitions: Vec<SharePartition>,
    /// One series for each topic, because a user may be allowed to see only some of them.
    pub lag_by_topic: BTreeMap<String, Series>,
}

/// A partition that a group reads.
#[derive(Debug)]
pub struct GroupPartition {
    pub view: GroupPartitionView,
    pub behind: Option<TimeBehind>,
    /// Since when records have waited while the committed offset stayed the same.
    pub stalled_since_ms: Option<i64>,
    /// The timestamp of the record at the committed offset: `None` until it is read, and `Some(None)` if that failed.
    pub record_time_ms: Option<Option<i64>>,
}

impl GroupPartition {
    /// Returns the time for which the next record has waited, by its timestamp if it is older than the samples.
    pub fn time_behind(&self, now_ms: i64) -> Option<TimeBehind> {
        let sampled = self.behind?;
        Some(match self.record_time_ms.flatten() {
            Some(time_ms) if sampled.is_lower_bound => TimeBehind {
                millis: now_ms.saturating_sub(time_ms).max(sampled.millis),
                is_lower_bound: false,
            },
            _ => sampled,
        })
    }
}

/// The sum of a group's lag over some of its partitions.
#[derive(Clone, Copy, Debug, Default)]
pub struct LagSummary {
    /// `None` if no partition has a known lag.
    pub records: Option<i64>,
    /// True if some partitions with a committed offset are not counted, because their leaders did not respond.
    pub is_partial: bool,
    pub behind: Option<TimeBehind>,
}

impl LagSummary {
    /// Adds up the lag of partitions, and takes the longest wait.
    pub fn of<'a>(partitions: impl Iterator<Item = &'a GroupPartition>, now_ms: i64) -> Self {
        partitions.fold(Self::default(), |sum, partition| Self {
            records: partition
                .view
                .lag
                .map(|lag| lag.saturating_add(sum.records.unwrap_or(0)))
                .or(sum.records),
            is_partial: sum.is_partial
                || (partition.view.committed.is_some() && partition.view.lag.is_none()),
            behind: sum.behind.max(partition.time_behind(now_ms)),
        })
    }
}

impl GroupState {
    /// Returns the partitions of each topic.
    pub fn topics(&self) -> impl Iterator<Item = (&str, &[GroupPartition])> {
        let runs = self
            .partitions
            .chunk_by(|one, other| one.view.topic == other.view.topic);
        runs.map(|run| (run[0].view.topic.as_str(), run))
    }

    fn new(snapshot: GroupSnapshot, previous: Option<Self>, offsets: &OffsetHistory, now_ms: i64) -> Self {
        let members = members::views(&snapshot.description);
        let views = match snapshot.description {
            GroupDescription::Share(_) => snapshot.share_partitions.iter().map(share_view).collect(),
            _ => partition_views(&members, &snapshot.offsets),
        };
        let is_share = matches!(snapshot.description, GroupDescription::Share(_));
        let partitions = views.into_iter().map(|mut view| {
            let history = offsets.partition(&view.topic, view.partition);
            match (is_share, history.and_then(|history| history.high_watermark)) {
                (true, end) => view.log_end = end,
                (false, end) => view.set_log_end(end),
            }
            let before = previous.as_ref().and_then(|group| group.at_same_offset(&view));
            let has_lag = view.lag.is_some_and(|lag| 0 < lag);
            GroupPartition {
                behind: if has_lag {
                    history
                        .zip(view.committed)
                        .and_then(|(history, offset)| history.time_behind(offset, now_ms))
                } else {
                    view.lag.map(|_| TimeBehind::default())
                },
                stalled_since_ms: has_lag.then(|| {
                    before
                        .and_then(|before| before.stalled_since_ms)
                        .unwrap_or(now_ms)
                }),
                record_time_ms: before.and_then(|before| before.record_time_ms),
                view,
            }
        });
        Self {
            partitions: partitions.collect(),
            description: snapshot.description,
            coordinator: Some(snapshot.coordinator),
            members,
            share_partitions: snapshot.share_partitions,
            lag_by_topic: previous.map(|group| group.lag_by_topic).unwrap_or_default(),
        }
    }

    fn at_same_offset(&self, view: &GroupPartitionView) -> Option<&GroupPartition> {
        let key = (&view.topic, view.partition);
        let index = self
            .partitions
            .binary_search_by_key(&key, |partition| {
                (&partition.view.topic, partition.view.partition)
            })
            .ok()?;
        Some(&self.partitions[index]).filter(|partition| partition.view.committed == view.committed)
    }

    fn mark_unreachable(&mut self) {
        self.coordinator = None;
        for partition in &mut self.partitions {
            partition.view.lag = None;
            partition.behind = None;
        }
    }

    fn record_lag(&mut self, now_ms: i64) {
        let mut previous = std::mem::take(&mut self.lag_by_topic);
        let series = self.topics().map(|(topic, partitions)| {
            let mut series = previous.remove(topic).unwrap_or_default();
            let sum = LagSummary::of(partitions.iter(), now_ms);
            series.push_thinned(now_ms, (!sum.is_partial).then(|| sum.records.unwrap_or(0) as f64));
            (topic.to_owned(), series)
        });
        self.lag_by_topic = series.collect();
    }
}

fn share_view(partition: &SharePartition) -> GroupPartitionView {
    GroupPartitionView {
        topic: partition.topic.clone(),
        partition: partition.partition,
        committed: partition.start_offset,
        lag: partition.lag,
        ..GroupPartitionView::default()
    }
}

/// All groups, by name.
#[derive(Debug, Default)]
pub struct GroupHistory {
    pub by_name: BTreeMap<String, GroupState>,
    /// The reasons why the latest sample may lack groups.
    pub failures: Vec<String>,
}

impl GroupHistory {
    /// Adds a sample. A group that it lacks counts as deleted only if there are no `failures`.
    pub fn record(
        &mut self,
        now_ms: i64,
        snapshots: Vec<GroupSnapshot>,
        failures: Vec<String>,
        offsets: &OffsetHistory,
    ) {
        let mut missing = std::mem::take(&mut self.by_name);
        for snapshot in snapshots {
            let name = snapshot.description.name().to_owned();
            let previous = missing.remove(&name).or_else(|| self.by_name.remove(&name));
            self.by_name
                .insert(name, GroupState::new(snapshot, previous, offsets, now_ms));
        }
        if !failures.is_empty() {
            missing.values_mut().for_each(GroupState::mark_unreachable);
            self.by_name.extend(missing);
        }
        self.by_name
            .values_mut()
            .for_each(|group| group.record_lag(now_ms));
        self.failures = failures;
    }

    /// Adds the lags that the members have measured themselves.
    pub fn set_position_lags(&mut self, lags: &PositionLags) {
        for group in self.by_name.values_mut() {
            (group.partitions.iter_mut())
                .for_each(|partition| partition.view.set_position_lag(&group.members, lags));
        }
    }
}
