//! Requests and fixture methods for the tests of streams groups.

use std::sync::Arc;
use std::time::Duration;

use super::fixture::{Fixture, GROUP, TOPIC, settings};
use super::images::image;
use crate::{
    Generation, InternalTopic, Refusal, Reply, Request, StreamsGroupDescription, StreamsHeartbeat,
    StreamsHeartbeatResult, StreamsSettings, Subtopology, TaskId, TaskRole, Tasks, Topology,
};

/// Returns a shard with the topics `t` and `changelog` of two partitions, and with no delays and no warm-up tasks.
pub fn shard() -> Fixture {
    shard_with(|_| ())
}

/// Returns a fixture whose settings for streams groups are changed.
pub fn shard_with(change: impl FnOnce(&mut StreamsSettings)) -> Fixture {
    let mut settings = settings();
    let defaults = &mut settings.streams.defaults;
    (
        defaults.timing.assignment_interval,
        defaults.initial_rebalance_delay,
    ) = (Duration::ZERO, Duration::ZERO);
    defaults.warmup_replicas = 0;
    change(&mut settings.streams);
    let mut fixture = Fixture::new(settings);
    fixture
        .shard
        .set_image(&Arc::new(image(&[(TOPIC, 2), ("changelog", 2)])));
    fixture
}

/// Returns an internal topic of a topology.
pub fn internal(name: &str, partitions: i32) -> InternalTopic {
    InternalTopic {
        name: name.into(),
        partitions,
        ..InternalTopic::default()
    }
}

/// Returns a topology with one stateful subtopology, which reads `t`.
pub fn topology() -> Topology {
    let subtopology = Subtopology {
        id: "0".into(),
        source_topics: vec![TOPIC.into()],
        changelog_topics: vec![internal("changelog", 0)],
        ..Subtopology::default()
    };
    Topology {
        epoch: 0,
        subtopologies: vec![subtopology],
    }
}

/// Returns a task of the first subtopology.
pub fn task(partition: i32) -> TaskId {
    TaskId {
        subtopology: "0".into(),
        partition,
    }
}

const ROLES: [(char, TaskRole); 3] = [
    ('A', TaskRole::Active),
    ('S', TaskRole::Standby),
    ('W', TaskRole::Warmup),
];

/// Parses tasks such as `A0 S1`: the initial of the role, and the partition.
pub fn tasks(text: &str) -> Tasks {
    let parse = |word: &str| {
        let (_, role) = ROLES
            .into_iter()
            .find(|(initial, _)| word.starts_with(*initial))
            .unwrap();
        (task(word[1..].parse().unwrap()), role)
    };
    text.split_whitespace().map(parse).collect()
}

/// Returns a heartbeat in which nothing has changed.
pub fn beat(member: &str, epoch: i32) -> StreamsHeartbeat {
    StreamsHeartbeat {
        group: GROUP.into(),
        member: member.into(),
        epoch: Generation(epoch),
        ..StreamsHeartbeat::default()
    }
}

/// Returns a heartbeat that reports these tasks.
pub fn ack(member: &str, epoch: i32, owned: &str) -> StreamsHeartbeat {
    StreamsHeartbeat {
        owned: Some(tasks(owned)),
        ..beat(member, epoch)
    }
}

/// Returns the first heartbeat of a member, whose process is named by the first letter of its ID.
pub fn joining(member: &str) -> StreamsHeartbeat {
    StreamsHeartbeat {
        rebalance_timeout_ms: Some(20_000),
        topology: Some(topology()),
        process: Some(member[..1].to_owned()),
        ..ack(member, 0, "")
    }
}

impl Fixture {
    /// Sends a heartbeat, commits all writes, and returns the response.
    pub fn streams(&mut self, heartbeat: StreamsHeartbeat) -> Result<StreamsHeartbeatResult, Refusal> {
        match self.request(Request::StreamsHeartbeat(Box::new(heartbeat))) {
            Reply::StreamsHeartbeat(result) => result.map(|result| *result),
            other => panic!("{other:?}"),
        }
    }

    /// Asserts the member epoch and the tasks in the response to a heartbeat. `-` stands for no list of tasks.
    #[track_caller]
    pub fn expect_tasks(&mut self, heartbeat: StreamsHeartbeat, epoch: i32, expected: &str) {
        let result = self.streams(heartbeat).unwrap();
        assert_eq!(
            (result.epoch.0, result.tasks),
            (epoch, (expected != "-").then(|| tasks(expected)))
        );
    }

    /// Describes the streams group.
    pub fn streams_group(&mut self) -> Option<StreamsGroupDescription> {
        match self.request(Request::StreamsDescribe(GROUP.into())) {
            Reply::StreamsDescribe(described) => described,
            other => panic!("{other:?}"),
        }
    }

    /// Returns the name of the streams group's state.
    pub fn streams_state(&mut self) -> &'static str {
        self.streams_group().map_or("Dead", |group| group.state)
    }

    /// Makes the group stable in epoch 3, with task 0 on `a` and task 1 on `b`.
    pub fn with_streams_pair(mut self) -> Self {
        self.expect_tasks(joining("a"), 2, "A0 A1");
        self.expect_tasks(joining("b"), 3, "");
        self.expect_tasks(beat("a", 2), 2, "A0");
        self.expect_tasks(ack("a", 2, "A0"), 3, "A0");
        self.expect_tasks(beat("b", 3), 3, "A1");
        self
    }
}
