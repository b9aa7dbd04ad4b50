//! Decides which of a lane's events may run while other threads are busy with some of its partitions.
//!
//! The events of one partition run in order, one at a time. An event for the whole lane runs after all earlier events,
//! while no partition is busy.

use std::collections::VecDeque;

use ids::PartitionId;

/// An event and its partition, which is `None` for an event of the whole lane.
type Entry<E> = (Option<PartitionId>, E);

struct BusyPartition<E> {
    partition: PartitionId,
    backlog: Vec<Entry<E>>,
    /// The work began while an event for the whole lane was already waiting.
    is_overtaking: bool,
}

/// The events that a lane has received and not started.
pub struct Schedule<E> {
    ready: VecDeque<Entry<E>>,
    /// At most one entry for each thread.
    busy: Vec<BusyPartition<E>>,
    /// Events for the whole lane that wait for the busy partitions.
    deferred: Vec<Entry<E>>,
}

impl<E> Default for Schedule<E> {
    fn default() -> Self {
        Self {
            ready: VecDeque::new(),
            busy: Vec::new(),
            deferred: Vec::new(),
        }
    }
}

impl<E> Schedule<E> {
    /// Adds an event.
    pub fn push(&mut self, partition: Option<PartitionId>, event: E) {
        self.ready.push_back((partition, event));
    }

    /// Returns true if only the events of busy partitions wait, so a new event for another partition may run at once.
    pub fn is_idle(&self) -> bool {
        self.ready.is_empty() && self.deferred.is_empty()
    }

    /// Returns the next event that may run.
    pub fn pop(&mut self) -> Option<E> {
        // Only one partition at a time overtakes a deferred event. Otherwise overlapping work could delay it forever.
        while !self.busy.iter().any(|busy| busy.is_overtaking) {
            let (partition, event) = self.ready.pop_front()?;
            if let Some(busy) = self
                .busy
                .iter_mut()
                .find(|busy| Some(busy.partition) == partition)
            {
                busy.backlog.push((partition, event));
            } else if partition.is_none() && !self.busy.is_empty() {
                self.deferred.push((partition, event));
            } else {
                return Some(event);
            }
        }
        None
    }

    /// Records that a thread is busy with a partition.
    pub fn begin(&mut self, partition: PartitionId) {
        self.busy.push(BusyPartition {
            partition,
            backlog: Vec::new(),
            is_overtaking: !self.deferred.is_empty(),
        });
    }

    /// Records that the thread has finished, and releases the events that waited for it.
    pub fn end(&mut self, partition: PartitionId) {
        let index = self.busy.iter().position(|busy| busy.partition == partition);
        let mut released = self
            .busy
            .swap_remove(index.expect("the partition must be busy"))
            .backlog;
        if self.busy.is_empty() {
            released.append(&mut self.deferred);
        }
        released
            .into_iter()
            .rev()
            .for_each(|entry| self.ready.push_front(entry));
    }
}

#[cfg(test)]
mod tests {
    use ids::{PartitionIndex, TopicId, Uuid};

    use super::*;

    fn partition(index: i32) -> PartitionId {
        PartitionId {
            topic: TopicId(Uuid(1)),
            index: PartitionIndex(index),
        }
    }

    fn pop_all(schedule: &mut Schedule<&'static str>) -> Vec<&'static str> {
        std::iter::from_fn(|| schedule.pop()).collect()
    }

    #[test]
    fn a_busy_partition_delays_only_its_own_events_and_those_of_the_whole_lane() {
        let mut schedule = Schedule::default();
        schedule.begin(partition(0));
        schedule.push(Some(partition(0)), "first");
        schedule.push(None, "checkpoint");
        schedule.push(Some(partition(1)), "other");
        schedule.push(Some(partition(0)), "second");
        assert_eq!(pop_all(&mut schedule), ["other"]);

        schedule.push(Some(partition(0)), "third");
        schedule.end(partition(0));

        assert_eq!(pop_all(&mut schedule), ["first", "second", "checkpoint", "third"]);
        assert!(schedule.is_idle());
    }

    #[test]
    fn overlapping_work_does_not_starve_an_event_of_the_whole_lane() {
        let mut schedule = Schedule::default();
        schedule.begin(partition(0));
        schedule.push(None, "metadata");
        schedule.push(Some(partition(1)), "overtakes");
        schedule.push(Some(partition(2)), "waits");
        assert_eq!(schedule.pop(), Some("overtakes"));
        schedule.begin(partition(1));

        schedule.end(partition(0));
        assert_eq!(schedule.pop(), None);
        schedule.end(partition(1));

        assert_eq!(pop_all(&mut schedule), ["metadata", "waits"]);
    }
}
