//! Everything that the workers of one client were asked to do, and what they reported.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Instant;

use oracle::{Read, Send};

use super::worker::Client;

/// The partitions of each topic.
pub const PARTITIONS: u32 = 6;

/// The job of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Idempotent,
    Transactional,
    /// Reads the topics of both producers.
    Consumer,
}

impl Role {
    pub const PRODUCERS: [Role; 2] = [Role::Idempotent, Role::Transactional];

    /// Returns the worker's argument.
    pub fn word(self) -> &'static str {
        match self {
            Role::Idempotent => "idempotent",
            Role::Transactional => "transactional",
            Role::Consumer => "consumer",
        }
    }

    /// Returns the name of a client's worker, which is also a producer's topic.
    pub fn name(self, client: Client) -> String {
        format!("{}-{}", client.name(), self.word())
    }
}

/// The history of one producer's topic.
#[derive(Default)]
pub struct TopicHistory {
    /// A record's value is its index here.
    pub sends: Vec<Send>,
    /// The reads of the group.
    pub reads: Vec<Read>,
    /// The highest acknowledged offset commit of each partition.
    pub committed: BTreeMap<u32, i64>,
    /// For each partition, the time of the last send that has succeeded.
    pub written_at: BTreeMap<u32, Instant>,
    /// For each partition, the time at which the group last advanced.
    pub consumed_at: BTreeMap<u32, Instant>,
}

/// The history of one client.
#[derive(Default)]
pub struct Journal {
    /// By the role of the producer.
    pub topics: BTreeMap<Role, TopicHistory>,
    /// The sends of each transaction whose commit was requested.
    pub commits_requested: Vec<Range<usize>>,
    pub commits: u64,
    pub aborts: u64,
    /// The number of records that the group read although it had committed a later offset.
    pub rewound: usize,
    /// The errors that reached the application, by kind.
    pub errors: BTreeMap<(Role, String), u64>,
    /// The number of workers that were replaced after a fatal error.
    pub restarts: u64,
    /// The producers that have been told to idle, and have no request in flight.
    pub idle: BTreeSet<Role>,
    /// Failures that are not about a record, such as a hang.
    pub problems: Vec<String>,
}

impl Journal {
    /// Returns the history of a producer's topic.
    pub fn topic(&mut self, producer: Role) -> &mut TopicHistory {
        self.topics.entry(producer).or_default()
    }

    /// Returns the partitions below `partitions` on which a worker has had no success since that time.
    pub fn stalled(&mut self, role: Role, partitions: u32, since: Instant) -> Vec<String> {
        let mut stalled = Vec::new();
        for producer in Role::PRODUCERS {
            let topic = self.topic(producer);
            let times = match role {
                Role::Consumer => &topic.consumed_at,
                _ if role == producer => &topic.written_at,
                _ => continue,
            };
            let late = (0..partitions).filter(|partition| times.get(partition).is_none_or(|at| *at < since));
            stalled.extend(late.map(|partition| format!("{}-{partition}", producer.word())));
        }
        stalled
    }
}
