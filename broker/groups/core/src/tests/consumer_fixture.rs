//! Requests and fixture methods for the tests of consumer groups.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_core::testing;
use coordinator_shard::ReplyId;

use crate::testing::fixture::{Fixture, GROUP, TOPIC, settings};
use crate::testing::images::{image, partition};
use crate::{
    ConsumerGroupDescription, ConsumerHeartbeat, ConsumerRecord, ConsumerSettings, Event, Generation,
    HeartbeatResult, Record, Refusal, RegexMatches, Reply, Request, ShareRecord, StreamsRecord,
};

/// Returns a shard with the topics `t` and `u`, of four and two partitions, and with no assignment interval.
pub fn shard() -> Fixture {
    shard_with(|_| ())
}

pub fn shard_with(change: impl FnOnce(&mut ConsumerSettings)) -> Fixture {
    let mut settings = settings();
    settings.consumer.defaults.assignment_interval = Duration::ZERO;
    change(&mut settings.consumer);
    let mut fixture = Fixture::new(settings);
    fixture.shard.set_image(&Arc::new(image(&[(TOPIC, 4), ("u", 2)])));
    fixture
}

/// Returns a group in epoch 3, in which `a` has been told in epoch 2 to revoke partitions 2 and 3 for `b`.
pub fn revoking() -> Fixture {
    let mut fixture = shard();
    fixture.call(joining("a")).unwrap();
    fixture.call(joining("b")).unwrap();
    assert_eq!(fixture.progress(beat("a", 2)), (2, Some(vec![0, 1])));
    fixture
}

/// Returns a stable group in epoch 3, in which `a` owns partitions 0 and 1, and `b` owns 2 and 3.
pub fn pair() -> Fixture {
    let mut fixture = revoking();
    fixture.call(ack("a", 2, &[0, 1])).unwrap();
    fixture.call(beat("b", 3)).unwrap();
    fixture
}

/// Returns a heartbeat in which nothing has changed.
pub fn beat(member: &str, epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group: GROUP.into(),
        member: member.into(),
        epoch: Generation(epoch),
        ..ConsumerHeartbeat::default()
    }
}

/// Returns a heartbeat that reports these partitions of `t` as owned.
pub fn ack(member: &str, epoch: i32, owned: &[i32]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        owned: Some(owned.iter().map(|index| partition(1, *index)).collect()),
        ..beat(member, epoch)
    }
}

/// Returns the heartbeat with all fields that a subscriber of `t` sends after an error.
pub fn full(member: &str, epoch: i32, owned: &[i32]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        rebalance_timeout_ms: Some(20_000),
        ..ack(member, epoch, owned).topics(&[TOPIC])
    }
}

pub fn joining(member: &str) -> ConsumerHeartbeat {
    full(member, 0, &[])
}

impl ConsumerHeartbeat {
    pub(super) fn topics(self, names: &[&str]) -> Self {
        Self {
            topic_names: Some(names.iter().map(|name| (*name).into()).collect()),
            ..self
        }
    }

    pub(super) fn instance(self, instance: &str) -> Self {
        Self {
            instance: Some(instance.into()),
            ..self
        }
    }

    pub(super) fn regex(self, regex: &str) -> Self {
        Self {
            regex: Some(regex.to_owned()),
            ..self
        }
    }
}

impl Fixture {
    /// Sends a heartbeat, and leaves its writes pending.
    pub fn start(&mut self, heartbeat: ConsumerHeartbeat) -> ReplyId {
        self.send(Request::ConsumerHeartbeat(Box::new(heartbeat)))
    }

    pub fn outcome(&self, to: ReplyId) -> Option<Result<HeartbeatResult, Refusal>> {
        match self.response(to)? {
            Reply::ConsumerHeartbeat(result) => Some(result.clone()),
            other => panic!("{other:?}"),
        }
    }

    /// Sends a heartbeat, commits all writes, and returns the response.
    pub fn call(&mut self, heartbeat: ConsumerHeartbeat) -> Result<HeartbeatResult, Refusal> {
        let to = self.start(heartbeat);
        self.commit_writes();
        self.outcome(to).unwrap()
    }

    /// Like [`Self::call`], but returns the member epoch and the indexes of the assigned partitions.
    pub fn progress(&mut self, heartbeat: ConsumerHeartbeat) -> (i32, Option<Vec<i32>>) {
        let result = self.call(heartbeat).unwrap();
        let indexes = result
            .assignment
            .map(|partitions| partitions.iter().map(|partition| partition.index.0).collect());
        (result.epoch.0, indexes)
    }

    pub fn consumer_group(&mut self) -> Option<ConsumerGroupDescription> {
        let to = self.send(Request::ConsumerDescribe(GROUP.into()));
        match self.response(to) {
            Some(Reply::ConsumerDescribe(described)) => described.clone(),
            other => panic!("{other:?}"),
        }
    }

    /// Returns the state, the group epoch and the number of members.
    pub fn summary(&mut self) -> (&'static str, i32, usize) {
        let group = self.consumer_group().unwrap();
        (group.state.name(), group.epoch.0, group.members.len())
    }

    pub fn change_image(&mut self, records: impl IntoIterator<Item = metadata::record::Record>) {
        let mut image = (*self.shard.services.image).clone();
        testing::replay(&mut image, records);
        self.shard.set_image(&Arc::new(image));
    }

    /// Reports the matches of a regular expression in the current image.
    pub fn resolve(&mut self, regex: &str, topics: &[&str]) {
        self.request(Request::RegexesResolved(RegexMatches {
            group: GROUP.into(),
            version: self.shard.services.image.next_offset.0,
            matches: vec![(
                regex.to_owned(),
                topics.iter().map(|name| (*name).into()).collect(),
            )],
        }));
    }

    /// Runs the oldest offloaded job, if there is one.
    pub fn run_job(&mut self) {
        if !self.jobs.is_empty() {
            let computed = self.jobs.remove(0).run();
            self.step(Event::Assigned(computed));
        }
    }
}

/// Returns what a full compaction leaves: the last record of each key, unless it is a tombstone.
pub fn compact(log: &[Record]) -> Vec<Record> {
    let last: BTreeMap<_, _> = log
        .iter()
        .enumerate()
        .map(|(at, record)| (key_of(record).0, at))
        .collect();
    let kept = log.iter().enumerate().filter(|(at, record)| {
        let (key, has_value) = key_of(record);
        has_value && last[&key] == *at
    });
    kept.map(|(_, record)| record.clone()).collect()
}

/// Returns a record's key within its group, and whether the record has a value.
fn key_of(record: &Record) -> ((&'static str, &str, i32), bool) {
    match record {
        Record::Group { value, .. } => (("classic", "", 0), value.is_some()),
        Record::Offset {
            topic,
            partition,
            value,
            ..
        } => (("offset", topic.as_str(), *partition), value.is_some()),
        Record::Consumer { record, .. } => match record {
            ConsumerRecord::Metadata(value) => (("epoch", "", 0), value.is_some()),
            ConsumerRecord::TargetMetadata(value) => (("target epoch", "", 0), value.is_some()),
            ConsumerRecord::Member(id, value) => (("member", id.as_str(), 0), value.is_some()),
            ConsumerRecord::Target(id, value) => (("target", id.as_str(), 0), value.is_some()),
            ConsumerRecord::Current(id, value) => (("current", id.as_str(), 0), value.is_some()),
            ConsumerRecord::Regex(regex, value) => (("regex", regex, 0), value.is_some()),
        },
        Record::Streams { record, .. } => match record {
            StreamsRecord::Metadata(value) => (("streams epoch", "", 0), value.is_some()),
            StreamsRecord::Topology(value) => (("topology", "", 0), value.is_some()),
            StreamsRecord::TargetMetadata(value) => (("streams target epoch", "", 0), value.is_some()),
            StreamsRecord::Member(id, value) => (("streams member", id.as_str(), 0), value.is_some()),
            StreamsRecord::Target(id, value) => (("streams target", id.as_str(), 0), value.is_some()),
            StreamsRecord::Current(id, value) => (("streams current", id.as_str(), 0), value.is_some()),
        },
        Record::Share { record, .. } => match record {
            ShareRecord::Metadata(value) => (("share epoch", "", 0), value.is_some()),
            ShareRecord::TargetMetadata(value) => (("share target epoch", "", 0), value.is_some()),
            ShareRecord::Member(id, value) => (("share member", id.as_str(), 0), value.is_some()),
            ShareRecord::Target(id, value) => (("share target", id.as_str(), 0), value.is_some()),
            ShareRecord::Current(id, value) => (("share current", id.as_str(), 0), value.is_some()),
            ShareRecord::StatePartitions(value) => (("share state", "", 0), value.is_some()),
        },
    }
}
