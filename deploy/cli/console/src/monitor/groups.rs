//! Follows the groups over time: their lag, how long their next record has waited, and when they last made progress.

use std::collections::BTreeMap;

use cli_admin::explain::group::is_stalled;
use cli_admin::group::describe::{GroupPartitionView, partition_views};
use cli_admin::group::members::{self, MemberView};
use cli_admin::status::transactions::BlockingTransaction;
use cli_client::all_groups::GroupSnapshot;
use cli_client::groups::GroupDescription;
use cli_client::position_lags::PositionLags;
use cli_client::share_groups::SharePartition;

use super::offsets::{OffsetHistory, TimeBehind};
use super::progress::{GroupPartition, PartitionProblem, STUCK_AFTER_MS};
use super::series::Series;

/// The time for which a group is shown without a sample. One broker that stays unreachable would otherwise keep every
/// group that is deleted meanwhile.
const UNREACHABLE_MS_MAX: i64 = 60 * 60 * 1000;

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
    /// True if the group has been rebalancing, or not ready, for long.
    pub is_rebalance_stuck: bool,
    /// True if that is so, or if a partition has a problem.
    pub has_problem: bool,
    unstable_since_ms: Option<i64>,
    sampled_ms: i64,
}

/// The sum of a group's lag over some of its partitions.
#[derive(Clone, Copy, Debug, Default)]
pub struct LagSummary {
    /// `None` if no partition has a known lag.
    pub records: Option<i64>,
    /// True if some partitions with a committed offset are not counted, because their leaders did not respond.
    pub is_partial: bool,
    /// True if some partitions with records are not counted, because they have no committed offset.
    pub has_uncommitted: bool,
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
            has_uncommitted: sum.has_uncommitted
                || (partition.view.committed.is_none() && partition.waiting() > 0),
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
            let before = previous
                .as_ref()
                .and_then(|group| group.partition(&view.topic, view.partition));
            let mut partition = GroupPartition::new(view, before, history, now_ms);
            // The first member needs time to commit, however long the records have waited.
            if members.is_empty() {
                partition.waiting_since_ms = None;
            }
            partition
        });
        let unstable_since_ms = if matches!(snapshot.description.state(), "Stable" | "Empty") {
            None
        } else {
            previous
                .as_ref()
                .and_then(|group| group.unstable_since_ms)
                .or(Some(now_ms))
        };
        Self {
            is_rebalance_stuck: unstable_since_ms.is_some_and(|since_ms| now_ms - since_ms >= STUCK_AFTER_MS),
            has_problem: false,
            unstable_since_ms,
            sampled_ms: now_ms,
            partitions: partitions.collect(),
            description: snapshot.description,
            coordinator: Some(snapshot.coordinator),
            members,
            share_partitions: snapshot.share_partitions,
            lag_by_topic: previous.map(|group| group.lag_by_topic).unwrap_or_default(),
        }
    }

    /// Returns a partition that the group reads.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<&GroupPartition> {
        let index = self
            .partitions
            .binary_search_by_key(&(topic, partition), |partition| {
                (&partition.view.topic, partition.view.partition)
            });
        self.partitions.get(index.ok()?)
    }

    /// Returns true if the group's offset should advance in a partition, given that records wait there.
    fn should_advance(&self, view: &GroupPartitionView) -> bool {
        let Some(shared) = self
            .share_partitions
            .iter()
            .find(|shared| shared.partition == view.partition && shared.topic == view.topic)
        else {
            return view.member.is_some();
        };
        // A slow job holds the start offset of a share group back, while the other workers continue.
        let is_working = shared
            .in_flight
            .as_ref()
            .is_some_and(|in_flight| in_flight.acquired > 0 && !is_stalled(in_flight));
        !is_working
            && self
                .members
                .iter()
                .any(|member| member.partitions.contains_key(&view.topic))
    }

    fn find_problems(&mut self, stable_ends: &BTreeMap<(&str, i32), i64>, now_ms: i64) {
        let has_commits = self
            .partitions
            .iter()
            .any(|partition| partition.view.committed.is_some());
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let view = &partition.view;
            let stable_end = stable_ends.get(&(view.topic.as_str(), view.partition));
            let problem = if stable_end.is_some_and(|offset| partition.waits_at(*offset)) {
                Some(PartitionProblem::Blocked)
            } else if !has_commits && view.member.is_some() && partition.waiting() > 0 {
                Some(PartitionProblem::NeverCommitted)
            } else {
                partition.find_problem(|| self.should_advance(view), now_ms)
            };
            self.partitions[index].problem = problem;
        }
        self.has_problem = self.is_rebalance_stuck
            || self
                .partitions
                .iter()
                .any(|partition| partition.problem.is_some());
    }

    fn mark_unreachable(&mut self) {
        self.coordinator = None;
        for partition in &mut self.partitions {
            partition.view.lag = None;
        }
    }

    fn record_lag(&mut self, now_ms: i64) {
        let mut previous = std::mem::take(&mut self.lag_by_topic);
        let series = self.topics().map(|(topic, partitions)| {
            let mut series = previous.remove(topic).unwrap_or_default();
            let sum = LagSummary::of(partitions.iter(), now_ms);
            let is_unknown = sum.is_partial || (sum.has_uncommitted && sum.records.is_none());
            series.push_thinned(now_ms, (!is_unknown).then_some(sum.records.unwrap_or(0) as f64));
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
    /// Adds a sample. A group that it lacks counts as deleted if there are no `failures`, or after [`UNREACHABLE_MS_MAX`].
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
            missing.retain(|_, group| now_ms - group.sampled_ms < UNREACHABLE_MS_MAX);
            missing.values_mut().for_each(GroupState::mark_unreachable);
            self.by_name.extend(missing);
        }
        self.by_name
            .values_mut()
            .for_each(|group| group.record_lag(now_ms));
        self.failures = failures;
    }

    /// Finds the problems of the latest sample, so that no page has to.
    pub fn find_problems(&mut self, transactions: &[BlockingTransaction], now_ms: i64) {
        let mut stable_ends = BTreeMap::new();
        for BlockingTransaction { hold, .. } in transactions {
            let stable_end = stable_ends
                .entry((hold.at.topic.as_str(), hold.at.partition))
                .or_insert(i64::MAX);
            *stable_end = hold.start_offset.min(*stable_end);
        }
        for group in self.by_name.values_mut() {
            group.find_problems(&stable_ends, now_ms);
        }
    }

    /// Adds the lags that the members have measured themselves.
    pub fn set_position_lags(&mut self, lags: &PositionLags) {
        for group in self.by_name.values_mut() {
            (group.partitions.iter_mut())
                .for_each(|partition| partition.view.set_position_lag(&group.members, lags));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_group_is_forgotten_although_a_broker_stays_unreachable() {
        let snapshot = GroupSnapshot {
            description: GroupDescription::Classic(Default::default()),
            coordinator: 1,
            offsets: Vec::new(),
            share_partitions: Vec::new(),
        };
        let failures = || vec!["broker 2 does not respond".to_owned()];
        let offsets = OffsetHistory::default();
        let mut history = GroupHistory::default();
        history.record(0, vec![snapshot], failures(), &offsets);

        history.record(UNREACHABLE_MS_MAX - 1, Vec::new(), failures(), &offsets);
        assert_eq!(history.by_name.len(), 1);
        history.record(UNREACHABLE_MS_MAX, Vec::new(), failures(), &offsets);
        assert_eq!(history.by_name.len(), 0);
    }
}
