//! Describes the situation that a regression test is about, and finds it in a timeline.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, PartitionId};

use crate::timeline::{Condition, TimelineEntry, TimelineEvent};

/// Events in order, with any others between them. Those that name a broker must name the same one, and so must those that name
/// a partition. Each method after [`Self::of`] or [`Self::then`] refines that event.
#[derive(Debug)]
#[must_use]
pub struct Pattern(Vec<Step>);

#[derive(Debug)]
struct Step {
    event: TimelineEvent,
    during: Vec<Condition>,
    unless: Vec<Condition>,
    without: Vec<TimelineEvent>,
    is_on_another_broker: bool,
    delay: Delay,
}

/// The time since the previous step.
#[derive(Debug)]
enum Delay {
    AtLeast(Duration),
    AtMost(Duration),
}

/// The broker and the partition that the steps so far have named.
type Subject = (Option<BrokerId>, Option<PartitionId>);

/// When a subject has completed a step.
#[derive(Clone, Copy, Default)]
struct Completed {
    first_at: Duration,
    last_at: Duration,
}

/// Matches a broker's log message that contains this text.
#[must_use]
pub fn logged(text: &str) -> TimelineEvent {
    TimelineEvent::Logged(text.to_owned())
}

/// Matches a cause in the status that contains this text.
#[must_use]
pub fn status(text: &str) -> TimelineEvent {
    TimelineEvent::Status(text.to_owned())
}

impl Pattern {
    /// Starts with this event.
    pub fn of(event: impl Into<TimelineEvent>) -> Self {
        Self(Vec::new()).then(event)
    }

    /// Adds a later event.
    pub fn then(mut self, event: impl Into<TimelineEvent>) -> Self {
        self.0.push(Step {
            event: event.into(),
            during: Vec::new(),
            unless: Vec::new(),
            without: Vec::new(),
            is_on_another_broker: false,
            delay: Delay::AtLeast(Duration::ZERO),
        });
        self
    }

    /// Requires a condition at the event.
    pub fn during(mut self, condition: Condition) -> Self {
        self.last().during.push(condition);
        self
    }

    /// Forbids a condition at the event.
    pub fn unless(mut self, condition: Condition) -> Self {
        self.last().unless.push(condition);
        self
    }

    /// Forbids another event since the previous one, for the same broker and partition.
    pub fn without(mut self, event: impl Into<TimelineEvent>) -> Self {
        self.last().without.push(event.into());
        self
    }

    /// Moves to another broker, for this event and the later ones.
    pub fn on_another_broker(mut self) -> Self {
        self.last().is_on_another_broker = true;
        self
    }

    /// Sets the longest time since the previous event.
    pub fn within_ms(mut self, ms: u64) -> Self {
        self.last().delay = Delay::AtMost(Duration::from_millis(ms));
        self
    }

    /// Sets the shortest time since the previous event, instead of a longest one.
    pub fn after_ms(mut self, ms: u64) -> Self {
        self.last().delay = Delay::AtLeast(Duration::from_millis(ms));
        self
    }

    /// Returns true if the timeline has this situation.
    #[must_use]
    pub fn occurs_in(&self, timeline: &[TimelineEntry]) -> bool {
        // The subjects that wait for each step, and then those that have completed all.
        let mut waiting = vec![BTreeMap::<Subject, Completed>::new(); self.0.len() + 1];
        waiting[0].insert((None, None), Completed::default());
        for entry in timeline {
            // Backwards, so that one entry cannot complete two steps.
            for (index, step) in self.0.iter().enumerate().rev() {
                if step.describes(entry) {
                    for (subject, previous) in waiting[index].clone() {
                        if step.continues(subject, previous, entry) {
                            let next = (entry.broker.or(subject.0), entry.partition.or(subject.1));
                            let now = Completed {
                                first_at: entry.at,
                                last_at: entry.at,
                            };
                            waiting[index + 1].entry(next).or_insert(now).last_at = entry.at;
                        }
                    }
                }
                if step.without.iter().any(|event| is_match(event, &entry.event)) {
                    waiting[index].retain(|(broker, partition), _| {
                        differ(*broker, entry.broker) || differ(*partition, entry.partition)
                    });
                }
            }
        }
        !waiting[self.0.len()].is_empty()
    }

    fn last(&mut self) -> &mut Step {
        self.0.last_mut().expect("a situation starts with an event")
    }
}

impl Step {
    fn describes(&self, entry: &TimelineEntry) -> bool {
        let holds = |condition| entry.conditions.contains(condition);
        is_match(&self.event, &entry.event) && self.during.iter().all(holds) && !self.unless.iter().any(holds)
    }

    fn continues(&self, (broker, partition): Subject, previous: Completed, entry: &TimelineEntry) -> bool {
        let is_on_time = match self.delay {
            Delay::AtLeast(delay) => entry.at >= previous.first_at + delay,
            Delay::AtMost(delay) => entry.at <= previous.last_at + delay,
        };
        is_on_time
            && differ(broker, entry.broker) == self.is_on_another_broker
            && !differ(partition, entry.partition)
    }
}

fn differ<T: PartialEq>(one: Option<T>, other: Option<T>) -> bool {
    one.is_some() && other.is_some() && one != other
}

fn is_match(wanted: &TimelineEvent, event: &TimelineEvent) -> bool {
    match (wanted, event) {
        (TimelineEvent::Logged(part), TimelineEvent::Logged(text))
        | (TimelineEvent::Status(part), TimelineEvent::Status(text)) => text.contains(part),
        _ => event == wanted,
    }
}

#[cfg(test)]
mod tests {
    use ids::{PartitionIndex, TopicId};

    use super::*;
    use crate::timeline::Fact::{self, *};

    /// Returns facts on brokers, one per millisecond.
    fn timeline(facts: &[(Fact, i32)]) -> Vec<TimelineEntry> {
        let entries = (0..).zip(facts).map(|(ms, (fact, broker))| TimelineEntry {
            at: Duration::from_millis(ms),
            event: (*fact).into(),
            broker: Some(BrokerId(*broker)),
            partition: None,
            conditions: vec![Condition::Paused],
        });
        entries.collect()
    }

    #[test]
    fn each_step_needs_a_later_event() {
        let events = timeline(&[(Truncated, 1), (PowerLost, 1)]);
        assert!(Pattern::of(Truncated).then(PowerLost).occurs_in(&events));
        assert!(!Pattern::of(PowerLost).then(Truncated).occurs_in(&events));
        assert!(!Pattern::of(Truncated).then(Truncated).occurs_in(&events));
    }

    #[test]
    fn the_steps_concern_one_broker_and_one_partition() {
        let situation = || Pattern::of(Truncated).then(Opened);
        let on_two = timeline(&[(Truncated, 1), (Opened, 2)]);
        let mut on_one = timeline(&[(Truncated, 1), (Opened, 1)]);
        assert!(!situation().occurs_in(&on_two));
        assert!(situation().on_another_broker().occurs_in(&on_two));
        assert!(!situation().on_another_broker().occurs_in(&on_one));

        let partition = |index| PartitionId {
            topic: TopicId::default(),
            index: PartitionIndex(index),
        };
        on_one[0].partition = Some(partition(0));
        on_one[1].partition = Some(partition(1));
        assert!(!situation().occurs_in(&on_one));
    }

    #[test]
    fn a_forbidden_event_counts_only_on_the_same_broker() {
        let situation = Pattern::of(Truncated).then(PowerLost).without(LogSynced);
        let synced_on = |broker| timeline(&[(Truncated, 1), (LogSynced, broker), (PowerLost, 1)]);
        assert!(!situation.occurs_in(&synced_on(1)));
        assert!(situation.occurs_in(&synced_on(2)));
    }

    #[test]
    fn conditions_and_delays_must_hold() {
        let events = timeline(&[(Truncated, 1), (PowerLost, 1)]);
        let situation = || Pattern::of(Truncated).then(PowerLost);
        assert!(
            situation()
                .during(Condition::Paused)
                .within_ms(1)
                .occurs_in(&events)
        );
        assert!(!situation().during(Condition::Leader).occurs_in(&events));
        assert!(!situation().unless(Condition::Paused).occurs_in(&events));
        assert!(!situation().within_ms(0).occurs_in(&events));
        assert!(!situation().after_ms(2).occurs_in(&events));
    }
}
