//! The source's topic, and the faults that happen to it.

use std::sync::Arc;
use std::time::Duration;

use ids::{PartitionIndex, TopicId, Uuid};
use mirror::{Problem, SourceLeader};
use parking_lot::Mutex;

use super::cleaner::Cleaner;
use super::event::SourceEvent;
use super::leader_log::LeaderLog;
use super::partition::{LossKind, Partition};
use crate::plan::MirrorPlan;
use crate::rng::Rng;

/// The source, as the world and the brokers share it.
pub type SharedSource = Arc<Mutex<Source>>;

/// The time at which the topic gets its last partition.
const GROWS_AT: Duration = Duration::from_secs(5);

/// The source's topic.
pub struct Source {
    pub topic_id: TopicId,
    plan: MirrorPlan,
    partitions: Vec<Partition>,
    rng: Rng,
}

impl Source {
    /// Creates a topic without records.
    #[must_use]
    pub fn new(plan: MirrorPlan, seed: u64) -> Self {
        Self {
            topic_id: TopicId(Uuid(7001)),
            plan,
            partitions: Vec::new(),
            rng: Rng::new(seed, "mirror source"),
        }
    }

    /// Writes records and injects faults. After the healing, it only writes until no log is shorter than it once was.
    pub fn step(&mut self, now: Duration, wall_ms: i64, is_healed: bool) -> Vec<SourceEvent> {
        let mut events = Vec::new();
        if !is_healed && self.plan.recreated_at.take_if(|at| *at <= now).is_some() {
            self.topic_id.0.0 += 1;
            self.partitions.clear();
            events.push(SourceEvent::Recreated);
        }
        for index in self.partition_count()..self.plan.partitions - i32::from(now < GROWS_AT) {
            let loss = *self.rng.pick(&[LossKind::Truncation, LossKind::Deletion]);
            let cleaner = self
                .plan
                .is_compacted
                .then(|| Cleaner::new(self.tombstone_retention()));
            self.partitions
                .push(Partition::new(PartitionIndex(index), loss, cleaner));
        }
        for partition in &mut self.partitions {
            if partition.is_shorter_than_before() || (!is_healed && self.rng.per_mille(600)) {
                events.push(partition.write(&mut self.rng, wall_ms));
            }
            if !is_healed && self.plan.is_compacted && self.rng.per_mille(400) {
                events.extend(partition.clean(now));
            }
            if !is_healed && self.rng.per_mille(self.plan.faults_per_mille) {
                events.extend(partition.inject_fault(&mut self.rng, now));
            }
        }
        events
    }

    /// Returns the topic's `delete.retention.ms`.
    #[must_use]
    pub fn tombstone_retention(&self) -> Duration {
        self.plan.tombstone_retention()
    }

    /// Returns the number of partitions.
    #[must_use]
    pub fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).expect("few")
    }

    /// Returns the log of a partition's current leader.
    #[must_use]
    pub fn current_log(&self, index: PartitionIndex) -> Option<&LeaderLog> {
        self.partition(index).map(Partition::current_log)
    }

    /// Returns the leader that a Metadata response names. It may be a deposed one.
    pub fn advertised_leader(
        &self,
        index: PartitionIndex,
        now: Duration,
        rng: &mut Rng,
    ) -> Option<SourceLeader> {
        self.partition(index)?.advertised_leader(now, rng)
    }

    /// Returns the log from which a broker responds.
    ///
    /// # Errors
    /// The topic has another ID, or the broker is unreachable or knows that it does not lead in this epoch.
    pub fn served_log(
        &self,
        (topic, index): (Option<TopicId>, PartitionIndex),
        leader: SourceLeader,
        now: Duration,
    ) -> Result<&LeaderLog, Problem> {
        if topic != Some(self.topic_id) {
            return Err(Problem::Missing);
        }
        let partition = self.partition(index).ok_or(Problem::Missing)?;
        let log = partition.served_log(leader, now);
        log.ok_or_else(|| Problem::Source("the broker does not lead the partition".to_owned()))
    }

    fn partition(&self, index: PartitionIndex) -> Option<&Partition> {
        self.partitions.get(usize::try_from(index.0).ok()?)
    }
}

impl std::fmt::Debug for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the source topic {}", self.topic_id)
    }
}
