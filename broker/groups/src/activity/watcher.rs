//! Samples the offsets of the groups that are in use, and keeps their trends and problems.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_remote_log::Storage;
use broker_replication::leader_offsets::{self, Offsets};
use coordinator_core::{CoordinatorType, ListActiveGroups, local_coordinator_partition};
use findings::Finding;
use groups_core::{ACTIVE_FOR, ActiveGroup, EventKind, GroupId, HistoryEntry, TopicName};
use ids::{Moment, PartitionId, TopicId};
use metadata::image::Image;
use parking_lot::Mutex;

use super::problems::{self, Behind, Problem, RECENT, Stuck, Waiting};
use super::progress::{PartitionProgress, Phase, Position, Rates, STALLED_AFTER, TopicProgress, Trend};
use super::wording::{self, Audience};
use crate::lag::consumer_lag::ConsumerLag;
use crate::lag::record_times;

const INTERVAL: Duration = Duration::from_secs(5);
/// The memory for the progress of all groups. The topics beyond it have no trend.
const BYTES_MAX: usize = 8 << 20;
/// The memory for one group's progress in one topic, without its partitions.
const TOPIC_BYTES: usize = 512;
/// The default of `offset.flush.interval.ms`, at which the group of a sink connector commits.
const CONNECT_COMMIT_INTERVAL: Duration = Duration::from_mins(1);

/// The latest judgement of the groups that this broker coordinates.
pub struct GroupWatcher {
    storage: Arc<Storage>,
    latest: Mutex<Arc<Judgement>>,
}

#[derive(Default)]
struct Judgement {
    trends: BTreeMap<(GroupId, TopicId), (Trend, Rates)>,
    problems: BTreeMap<GroupId, Vec<Problem>>,
}

/// What is remembered about a group between samples.
#[derive(Default)]
struct Watched {
    /// The most members that it has had.
    size: usize,
    topics: BTreeMap<TopicId, TopicProgress>,
}

impl GroupWatcher {
    /// Creates a watcher that knows nothing until it runs.
    pub fn new(storage: &Arc<Storage>) -> Arc<Self> {
        Arc::new(Self {
            storage: Arc::clone(storage),
            latest: Mutex::default(),
        })
    }

    /// Samples the groups until the task is dropped.
    pub async fn run(self: Arc<Self>) {
        let mut watched = BTreeMap::new();
        loop {
            task::sleep(INTERVAL).await;
            let image = Arc::clone(&self.storage.node.published.load().image);
            let groups = self.sample(&image, &mut watched).await;
            let judgement = self.judge(&image, &groups, &watched).await;
            *self.latest.lock() = Arc::new(judgement);
        }
    }

    /// Returns a group's trend in a topic, if the group is in use.
    pub fn trend(&self, group: &str, topic: TopicId) -> Option<(Trend, Rates)> {
        self.latest.lock().trends.get(&(group.into(), topic)).copied()
    }

    /// Returns the findings of the groups that `sees_group` accepts. They name a topic only if `sees_topic` accepts it.
    pub fn findings(
        &self,
        sees_group: impl Fn(&str) -> bool,
        sees_topic: &dyn Fn(&str) -> bool,
    ) -> Vec<Finding> {
        let node = &self.storage.node;
        let latest = Arc::clone(&self.latest.lock());
        let mut findings = Vec::new();
        for (group, problems) in &latest.problems {
            if !sees_group(group.as_str()) {
                continue;
            }
            let audience = Audience {
                group: group.as_str(),
                sees_topic,
                now: node.now(),
                now_ms: node.clock.wall().0,
            };
            findings.extend(
                problems
                    .iter()
                    .map(|problem| wording::finding(&audience, problem)),
            );
        }
        findings
    }

    fn history(&self, group: &GroupId) -> Vec<HistoryEntry> {
        let histories = self.storage.node.metrics.groups.history.lock();
        histories.of(group.as_str()).to_vec()
    }

    /// Adds a sample to the progress of every active group, and returns those groups without their offsets.
    async fn sample(&self, image: &Image, watched: &mut BTreeMap<GroupId, Watched>) -> Vec<ActiveGroup> {
        let node = &self.storage.node;
        let listing = node.coordinators.list(image, node.id, ListActiveGroups).await;
        let mut groups = Vec::from_iter(listing.into_items());
        let mut earlier = std::mem::take(watched);
        let mut partitions = BTreeSet::new();
        let mut bytes = 0;
        for group in &groups {
            let mut before = earlier.remove(&group.group).unwrap_or_default();
            let state = watched.entry(group.group.clone()).or_default();
            state.size = before.size.max(group.members);
            for id in self.topics_in_use(image, group, &before) {
                let indexes = image.topics[&id].partitions.keys();
                bytes += TOPIC_BYTES + indexes.len() * size_of::<PartitionProgress>();
                if bytes > BYTES_MAX {
                    break;
                }
                partitions.extend(indexes.map(|index| PartitionId {
                    topic: id,
                    index: *index,
                }));
                let progress = before.topics.remove(&id);
                state
                    .topics
                    .insert(id, progress.unwrap_or_else(|| new_progress(&group.group)));
            }
        }
        let ends = leader_offsets::high_watermarks(node, image, partitions).await;
        let now = node.now();
        for group in &mut groups {
            let offsets = std::mem::take(&mut group.offsets).into_iter();
            let committed = Offsets::from_iter(offsets.map(|offset| (offset.partition, offset.offset)));
            for (id, progress) in &mut watched.entry(group.group.clone()).or_default().topics {
                match positions(image, *id, &committed, &ends) {
                    Some(positions) => progress.sample(&positions, phase(group), now),
                    // The group may have moved on meanwhile, so the earlier samples prove nothing.
                    None => *progress = new_progress(&group.group),
                }
            }
        }
        groups
    }

    /// A group keeps the offsets of topics that it no longer reads, so those alone do not count.
    fn topics_in_use(&self, image: &Image, group: &ActiveGroup, before: &Watched) -> BTreeSet<TopicId> {
        let find = |name: &TopicName| image.topic_by_name(name.as_str()).map(|topic| topic.id);
        if group.members > 0 {
            return group.topics.iter().filter_map(find).collect();
        }
        let node = &self.storage.node;
        let mut topics = BTreeSet::from_iter(before.topics.keys().copied());
        // The member of a crash loop may come and go between two samples.
        for entry in node.metrics.groups.history.lock().of(group.group.as_str()) {
            if node.now().since(entry.at) <= ACTIVE_FOR {
                topics.extend(entry.event.topics.iter().filter_map(find));
            }
        }
        let recent = group.offsets.iter().filter(|offset| offset.is_recent);
        topics.extend(recent.map(|offset| offset.partition.topic));
        topics.retain(|id| image.topics.contains_key(id));
        topics
    }

    async fn judge(
        &self,
        image: &Image,
        groups: &[ActiveGroup],
        watched: &BTreeMap<GroupId, Watched>,
    ) -> Judgement {
        let node = &self.storage.node;
        let now = node.now();
        let mut judgement = Judgement::default();
        let changed = self.changed_groups(image, now);
        let mut stuck = self.find_stuck(image, &changed, watched, now).await;
        let mut behind = Vec::new();
        for group in groups {
            for (id, progress) in &watched[&group.group].topics {
                let (trend, rates) = progress.trend();
                judgement
                    .trends
                    .insert((group.group.clone(), *id), (trend, rates));
                let is_losing =
                    trend == Trend::FallingBehind || (trend == Trend::Stalled && rates.produced > 0);
                if is_losing && !stuck.contains_key(&group.group) {
                    behind.push((group.group.clone(), self.behind(image, group, *id, progress)));
                }
            }
            if group.remote_assignors.len() > 1 {
                let problem = Problem::AssignorsDiffer(group.remote_assignors.clone());
                judgement
                    .problems
                    .entry(group.group.clone())
                    .or_default()
                    .push(problem);
            }
        }
        let assignors =
            BTreeMap::from_iter(groups.iter().map(|group| (&group.group, &group.common_assignors)));
        for group in changed {
            let assignors = assignors.get(&group).map_or(&[][..], |names| names);
            let found = problems::of_members(&self.history(&group), assignors, stuck.remove(&group), now);
            judgement.problems.entry(group).or_default().extend(found);
        }
        let names = BTreeSet::from_iter(behind.iter().map(|(group, _)| group.clone()));
        let lags = ConsumerLag::of_groups(&self.storage, image, names).await;
        let times = BTreeMap::from_iter(
            lags.topics(node)
                .map(|lag| ((lag.group, lag.topic), lag.time_behind)),
        );
        for (group, mut behind) in behind {
            behind.time_behind = times
                .get(&(group.as_str(), behind.topic.as_str()))
                .copied()
                .flatten();
            // A transaction marker counts as lag for ever, so the first record after it looks like the end of a long stall.
            let age_min = if behind.rates.consumed == 0 {
                STALLED_AFTER / 2
            } else {
                Duration::from_millis(1)
            };
            if behind.time_behind.is_none_or(|age| age >= age_min) {
                judgement
                    .problems
                    .entry(group)
                    .or_default()
                    .push(Problem::FallingBehind(behind));
            }
        }
        judgement
    }

    /// Returns the groups of this coordinator that have had a recent event.
    fn changed_groups(&self, image: &Image, now: Moment) -> Vec<GroupId> {
        let node = &self.storage.node;
        let since = Moment::from_start(now.since_start().saturating_sub(RECENT));
        let mut groups = Vec::from_iter(node.metrics.groups.history.lock().changed_since(since).cloned());
        groups.retain(|group| {
            local_coordinator_partition(image, node.id, CoordinatorType::Groups, group.as_str()).is_some()
        });
        groups
    }

    /// Returns for each group the partition that has waited longest with a record, while members came and went.
    async fn find_stuck(
        &self,
        image: &Image,
        groups: &[GroupId],
        watched: &BTreeMap<GroupId, Watched>,
        now: Moment,
    ) -> BTreeMap<GroupId, Stuck> {
        let mut suspects = Vec::new();
        for group in groups {
            let Some(state) = watched.get(group) else {
                continue;
            };
            let history = self.history(group);
            if !history.iter().any(|entry| entry.event.kind == EventKind::Joined) {
                continue;
            }
            suspects.extend(
                suspects_of(image, &history, state, now)
                    .into_iter()
                    .map(|stuck| (group, stuck)),
            );
        }
        suspects.truncate(record_times::POSITIONS_MAX);
        let positions = Vec::from_iter(
            suspects
                .iter()
                .map(|(_, stuck)| (stuck.waiting.partition, stuck.waiting.next)),
        );
        let records = record_times::query(&self.storage, image, &positions).await;
        let mut found = BTreeMap::new();
        let now_ms = self.storage.node.clock.wall().0;
        for (group, Stuck { mut waiting, .. }) in suspects {
            let record = &records[&(waiting.partition, waiting.next)];
            if !record.has_record || record.is_undecided || found.contains_key(group) {
                continue;
            }
            // Until that record arrived, only a transaction marker may have been unread.
            if let Ok(age_ms) = u64::try_from(now_ms.saturating_sub(record.timestamp)) {
                let arrived = now.since_start().saturating_sub(Duration::from_millis(age_ms));
                waiting.since = waiting.since.max(Moment::from_start(arrived));
            }
            let stuck = Stuck::find(&self.history(group), waiting, watched[group].size, now);
            found.extend(stuck.map(|stuck| (group.clone(), stuck)));
        }
        found
    }

    fn behind(&self, image: &Image, group: &ActiveGroup, id: TopicId, progress: &TopicProgress) -> Behind {
        let settings = self.storage.node.topics.settings(image, id);
        Behind {
            topic: image.topics[&id].name.clone(),
            lag: progress.lag(),
            rates: progress.trend().1,
            members: group.members,
            partitions: progress.partitions.len(),
            time_behind: None,
            retention: if settings.cleanup.delete {
                settings.retention
            } else {
                None
            },
        }
    }
}

fn phase(group: &ActiveGroup) -> Phase {
    match group.members {
        0 => Phase::Empty,
        _ if group.is_rebalancing => Phase::Rebalancing,
        _ => Phase::Consuming,
    }
}

fn new_progress(group: &GroupId) -> TopicProgress {
    if group.as_str().starts_with("connect-") {
        TopicProgress::new(CONNECT_COMMIT_INTERVAL)
    } else {
        TopicProgress::default()
    }
}

/// Returns all partitions of a topic, or `None` if a leader has not responded.
fn positions(image: &Image, topic: TopicId, committed: &Offsets, ends: &Offsets) -> Option<Vec<Position>> {
    let position = |index: &ids::PartitionIndex| {
        let id = PartitionId { topic, index: *index };
        Some(Position {
            index: *index,
            committed: committed.get(&id).copied(),
            end: *ends.get(&id)?,
        })
    };
    image.topics[&topic].partitions.keys().map(position).collect()
}

/// Returns the partitions of a group that have waited longest, those with a committed offset first.
fn suspects_of(image: &Image, history: &[HistoryEntry], state: &Watched, now: Moment) -> Vec<Stuck> {
    // Some may have only a transaction marker left.
    const SUSPECTS_MAX: usize = 50;
    let mut suspects = Vec::new();
    for (topic, progress) in &state.topics {
        let waiting = progress.partitions.iter().filter_map(|partition| {
            Some(Waiting {
                since: partition.waiting_since?,
                topic: image.topics[topic].name.clone(),
                partition: PartitionId {
                    topic: *topic,
                    index: partition.position.index,
                },
                next: partition.next,
                has_grown: partition.has_grown,
                is_committed: partition.position.committed.is_some(),
            })
        });
        suspects.extend(waiting.filter_map(|waiting| Stuck::find(history, waiting, state.size, now)));
    }
    suspects.sort_by_key(|stuck| (!stuck.is_loop, !stuck.waiting.is_committed, stuck.waiting.since));
    suspects.truncate(SUSPECTS_MAX);
    suspects
}
