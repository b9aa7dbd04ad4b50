//! Follows the high watermarks over time. They give each topic's rate, and the time for which a record has waited.

use std::collections::BTreeMap;

use cli_client::describe::TopicView;
use cli_client::end_offsets::TopicPartition;

use super::series::Series;

/// With this many checkpoints, the age of a record is at most a third too low after a day.
const CHECKPOINTS_MAX: usize = 40;

/// The time for which the next record of a group has waited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimeBehind {
    pub millis: i64,
    /// True if the record is older than the console's first sample, and its timestamp has not been read.
    pub is_lower_bound: bool,
}

/// The high watermarks of one topic.
#[derive(Debug, Default)]
pub struct TopicOffsets {
    id: String,
    sampled_ms: i64,
    /// Records per second.
    pub rate: Series,
    /// `None` unless the count of every partition is known.
    pub record_count: Option<i64>,
    pub partitions: Vec<PartitionOffsets>,
}

/// The high watermark of one partition, and when it passed earlier offsets.
#[derive(Debug, Default)]
pub struct PartitionOffsets {
    /// `None` if the leader did not respond to the latest sample.
    pub high_watermark: Option<i64>,
    pub log_start: Option<i64>,
    checkpoints: Vec<Checkpoint>,
}

/// The first time that a high watermark was seen.
#[derive(Clone, Copy, Debug)]
struct Checkpoint {
    time_ms: i64,
    offset: i64,
}

/// The high watermarks of all topics.
#[derive(Debug, Default)]
pub struct OffsetHistory(BTreeMap<String, TopicOffsets>);

impl OffsetHistory {
    /// Adds a sample, and forgets deleted topics.
    pub fn record(
        &mut self,
        now_ms: i64,
        topics: &[&TopicView],
        starts: &BTreeMap<TopicPartition, i64>,
        ends: &BTreeMap<TopicPartition, i64>,
    ) {
        let mut previous = std::mem::take(&mut self.0);
        for topic in topics {
            let known = previous
                .remove(&topic.name)
                .filter(|history| history.id == topic.id);
            let mut offsets = known.unwrap_or_else(|| TopicOffsets {
                id: topic.id.clone(),
                ..TopicOffsets::default()
            });
            offsets.record(now_ms, topic, starts, ends);
            self.0.insert(topic.name.clone(), offsets);
        }
    }

    /// Returns the offsets of a topic that has been sampled.
    pub fn topic(&self, name: &str) -> Option<&TopicOffsets> {
        self.0.get(name)
    }

    /// Returns the offsets of a partition that has been sampled.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionOffsets> {
        self.topic(topic)?
            .partitions
            .get(usize::try_from(partition).ok()?)
    }
}

impl TopicOffsets {
    fn record(
        &mut self,
        now_ms: i64,
        topic: &TopicView,
        starts: &BTreeMap<TopicPartition, i64>,
        ends: &BTreeMap<TopicPartition, i64>,
    ) {
        self.partitions
            .resize_with(topic.partitions.len(), PartitionOffsets::default);
        let mut key = TopicPartition::new(&topic.name, 0);
        let mut appended = None;
        for partition in &mut self.partitions {
            let end = ends.get(&key).copied();
            if let Some((before, now)) = partition.high_watermark.zip(end) {
                *appended.get_or_insert(0) += (now - before).max(0);
            }
            partition.record(now_ms, end);
            partition.log_start = starts.get(&key).copied();
            key.partition += 1;
        }
        self.record_count = self.partitions.iter().map(PartitionOffsets::record_count).sum();
        let seconds = (now_ms - self.sampled_ms).max(1) as f64 / 1000.0;
        self.rate
            .push_thinned(now_ms, appended.map(|records| records as f64 / seconds));
        self.sampled_ms = now_ms;
    }
}

impl PartitionOffsets {
    /// Returns the number of offsets in the log.
    pub fn record_count(&self) -> Option<i64> {
        Some((self.high_watermark? - self.log_start?).max(0))
    }

    fn record(&mut self, now_ms: i64, end: Option<i64>) {
        self.high_watermark = end;
        let Some(offset) = end else { return };
        // An unclean election can move the high watermark back.
        self.checkpoints.retain(|checkpoint| checkpoint.offset <= offset);
        if self.checkpoints.last().is_some_and(|last| last.offset == offset) {
            return;
        }
        if self.checkpoints.len() == CHECKPOINTS_MAX {
            self.drop_least_useful_checkpoint(now_ms);
        }
        self.checkpoints.reserve_exact(1);
        self.checkpoints.push(Checkpoint {
            time_ms: now_ms,
            offset,
        });
    }

    /// Drops the checkpoint whose neighbours are closest to each other, relative to their age.
    fn drop_least_useful_checkpoint(&mut self, now_ms: i64) {
        let error = |index: &usize| {
            let before = self.checkpoints[index - 1];
            let after = self.checkpoints[index + 1];
            (after.time_ms - before.time_ms) * 1000 / (now_ms - before.time_ms).max(1)
        };
        if let Some(index) = (1..self.checkpoints.len() - 1).min_by_key(error) {
            self.checkpoints.remove(index);
        }
    }

    /// Returns the time since the high watermark passed `offset`, or `None` if the high watermark is unknown.
    pub fn time_behind(&self, offset: i64, now_ms: i64) -> Option<TimeBehind> {
        self.high_watermark?;
        let passed = self
            .checkpoints
            .partition_point(|checkpoint| checkpoint.offset <= offset);
        Some(
            self.checkpoints
                .get(passed)
                .map_or_else(TimeBehind::default, |checkpoint| TimeBehind {
                    millis: now_ms - checkpoint.time_ms,
                    is_lower_bound: passed == 0,
                }),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_behind_counts_from_when_the_record_was_first_seen() {
        let mut partition = PartitionOffsets::default();
        for (time_ms, end) in [(1000, 10), (2000, 10), (3000, 20), (4000, 20)] {
            partition.record(time_ms, Some(end));
        }

        let behind = |offset| {
            partition
                .time_behind(offset, 9000)
                .map(|behind| (behind.millis, behind.is_lower_bound))
        };
        assert_eq!(
            [9, 10, 19, 20].map(behind),
            [(8000, true), (6000, false), (6000, false), (0, false)].map(Some)
        );
    }

    #[test]
    fn ages_stay_accurate_over_a_day_with_bounded_memory() {
        let (mut partition, samples) = (PartitionOffsets::default(), 17_280);
        (1..=samples).for_each(|sample| partition.record(sample * 5000, Some(sample)));

        assert_eq!(partition.checkpoints.len(), CHECKPOINTS_MAX);
        for samples_behind in [2, 20, 200, 2000, 17_000] {
            let found = partition
                .time_behind(samples - samples_behind - 1, samples * 5000)
                .unwrap()
                .millis;
            let exact = samples_behind * 5000;
            assert!((exact * 2 / 3..=exact).contains(&found), "{found} for {exact}");
        }
    }
}
