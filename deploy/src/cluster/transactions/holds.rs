//! Which transactions are open in partitions, as their leaders say.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use wire::ErrorCode;
use wire::messages::describe_producers::{ProducerState, TopicRequest};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{DescribeProducersRequest, ListOffsetsRequest};

use super::Brokers;
use crate::cluster::ask::TopicView;
use crate::cluster::client::Client;
use crate::cluster::offsets::{Isolation, LATEST};
use crate::cluster::refusal::refuse;
use crate::outcome::Failure;

/// A partition of a topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Partition {
    /// Its topic.
    pub topic: String,
    /// Its number.
    pub partition: i32,
}

impl Partition {
    /// This one of that topic.
    pub fn new(topic: &str, partition: i32) -> Self {
        let topic = topic.to_owned();
        Self { topic, partition }
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}", self.topic, self.partition)
    }
}

/// A transaction that is open in a partition: readers of committed records get nothing from its first offset on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Hold {
    /// Where.
    #[serde(flatten)]
    pub at: Partition,
    /// Who said so.
    pub leader: i32,
    /// Whose it is.
    pub producer_id: i64,
    /// With which it wrote last.
    pub producer_epoch: i32,
    /// Of the coordinator that last ended a transaction of this producer here.
    pub coordinator_epoch: Option<i32>,
    /// Its first record.
    pub start_offset: i64,
    /// How many offsets lie from there to the end, also those of other producers.
    pub waiting: i64,
    /// The time that its producer gave its last record, in ms since 1970.
    pub last_written_ms: Option<i64>,
}

impl Hold {
    /// Whether both are one transaction, seen at two moments.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.at, self.producer_id, self.start_offset) == (&other.at, other.producer_id, other.start_offset)
    }
}

/// Why nothing can be said of who holds a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// In words.
    pub why: String,
    /// From where on somebody holds it, where that much is known.
    pub held_from: Option<i64>,
}

/// What was found.
#[derive(Debug, Default)]
pub struct Holds {
    /// By partition and offset.
    pub found: Vec<Hold>,
    /// Where there may be more.
    pub gaps: BTreeMap<Partition, Gap>,
}

impl Holds {
    fn miss(&mut self, at: Partition, why: String, held_from: Option<i64>) {
        self.gaps.insert(at, Gap { why, held_from });
    }
}

/// In which partitions producers are asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Depth {
    /// Where readers wait. A list of all producers of all partitions may be very long.
    WhereHeld,
    Everywhere,
}

/// All that readers wait for in these topics: two small questions to each leader, and a third where somebody waits.
pub async fn search(brokers: &mut Brokers, topics: &[TopicView]) -> Holds {
    let led = topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|one| (Partition::new(&topic.name, one.partition), one.leader))
    });
    at_leaders(brokers, led, Depth::WhereHeld).await
}

/// All that are open in these partitions, by those who lead them now.
pub async fn of(brokers: &mut Brokers, partitions: &BTreeSet<Partition>) -> Holds {
    let names: BTreeSet<&str> = partitions.iter().map(|at| at.topic.as_str()).collect();
    let answer = brokers.cluster.metadata(&Vec::from_iter(names)).await;
    let (mut leaders, mut refused) = (BTreeMap::new(), BTreeMap::new());
    for topic in answer.iter().flat_map(|answer| &answer.topics) {
        let name = topic.name.as_deref().unwrap_or_default();
        let led = topic.partitions.iter().filter(|one| 0 <= one.leader_id);
        leaders.extend(led.map(|one| (Partition::new(name, one.partition_index), one.leader_id)));
        refused.extend(refusal(topic.error_code, "Metadata").map(|why| (name, why)));
    }
    let led = partitions.iter().map(|at| (at.clone(), leaders.get(at).copied()));
    let mut holds = at_leaders(brokers, led, Depth::Everywhere).await;
    // These do not lack a leader; they were not told of.
    let unasked = answer.as_ref().err().map(ToString::to_string);
    for (at, gap) in &mut holds.gaps {
        if let Some(why) = refused.get(at.topic.as_str()).or(unasked.as_ref()) {
            gap.why.clone_from(why);
        }
    }
    holds
}

async fn at_leaders(
    brokers: &mut Brokers,
    partitions: impl Iterator<Item = (Partition, Option<i32>)>,
    depth: Depth,
) -> Holds {
    let mut all = Holds::default();
    let mut by_leader: BTreeMap<i32, Vec<Partition>> = BTreeMap::new();
    for (at, leader) in partitions {
        match leader {
            Some(leader) => by_leader.entry(leader).or_default().push(at),
            None => all.miss(at, "no leader; `millrace status` shows more".to_owned(), None),
        }
    }
    let ask = async |leader, client: &mut Client| at_leader(client, leader, &by_leader[&leader], depth).await;
    for (leader, told) in brokers.each(by_leader.keys().copied(), ask).await {
        match told {
            Ok(holds) => {
                all.found.extend(holds.found);
                all.gaps.extend(holds.gaps);
            }
            Err(why) => (by_leader[&leader].iter()).for_each(|at| all.miss(at.clone(), why.clone(), None)),
        }
    }
    all.found
        .sort_by(|one, other| (&one.at, one.start_offset).cmp(&(&other.at, other.start_offset)));
    all
}

async fn at_leader(
    client: &mut Client,
    leader: i32,
    led: &[Partition],
    depth: Depth,
) -> Result<Holds, Failure> {
    let mut holds = Holds::default();
    // Every replica tells of producers, also one that is behind; only the leader tells an end. That end comes first: what
    // is written between the two questions must not look as if it were held back.
    let mut ends = ends_of(client, led, Isolation::ReadUncommitted, &mut holds).await?;
    let mut stable = BTreeMap::new();
    if depth == Depth::WhereHeld {
        stable = ends_of(client, led, Isolation::ReadCommitted, &mut holds).await?;
        ends.retain(|at, end| stable.get(at).is_some_and(|stable| stable < end));
    }
    if ends.is_empty() {
        return Ok(holds);
    }
    let topics = by_topic(ends.keys()).map(|(name, partition_indexes)| TopicRequest {
        name,
        partition_indexes,
    });
    let question = DescribeProducersRequest {
        topics: topics.collect(),
    };
    for topic in client.ask(0, &question).await?.1.topics {
        for one in topic.partitions {
            let at = Partition::new(&topic.name, one.partition_index);
            let Some(end) = ends.get(&at) else { continue };
            let open = one.active_producers.iter();
            holds
                .found
                .extend(open.filter_map(|open| hold(&at, leader, open, *end)));
            if let Some(why) = refusal(one.error_code, "DescribeProducers") {
                let held_from = stable.get(&at).copied();
                holds.miss(at, why, held_from);
            }
        }
    }
    Ok(holds)
}

/// Where partitions end for such readers; those of which it is not told are noted in `holds`.
async fn ends_of(
    client: &mut Client,
    partitions: &[Partition],
    isolation: Isolation,
    holds: &mut Holds,
) -> Result<BTreeMap<Partition, i64>, Failure> {
    let partition = |partition_index| ListOffsetsPartition {
        partition_index,
        timestamp: LATEST,
        ..Default::default()
    };
    let topics = by_topic(partitions.iter()).map(|(name, numbers)| ListOffsetsTopic {
        name,
        partitions: numbers.into_iter().map(partition).collect(),
    });
    let question = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation.number(),
        topics: topics.collect(),
        ..Default::default()
    };
    let mut ends = BTreeMap::new();
    for topic in client.ask(9, &question).await?.1.topics {
        for one in topic.partitions {
            let at = Partition::new(&topic.name, one.partition_index);
            match refusal(one.error_code, "ListOffsets") {
                None => drop(ends.insert(at, one.offset)),
                Some(why) => holds.miss(at, why, None),
            }
        }
    }
    Ok(ends)
}

fn hold(at: &Partition, leader: i32, producer: &ProducerState, end: i64) -> Option<Hold> {
    let start_offset = producer.current_txn_start_offset;
    (0 <= start_offset).then(|| Hold {
        at: at.clone(),
        leader,
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch,
        coordinator_epoch: Some(producer.coordinator_epoch).filter(|epoch| 0 <= *epoch),
        start_offset,
        waiting: end.saturating_sub(start_offset).max(0),
        last_written_ms: Some(producer.last_timestamp).filter(|time| 0 <= *time),
    })
}

fn refusal(code: ErrorCode, what: &str) -> Option<String> {
    refuse(code, None, what).err().map(|refused| refused.to_string())
}

fn by_topic<'a>(partitions: impl Iterator<Item = &'a Partition>) -> impl Iterator<Item = (String, Vec<i32>)> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for at in partitions {
        topics.entry(&at.topic).or_default().push(at.partition);
    }
    topics
        .into_iter()
        .map(|(name, numbers)| (name.to_owned(), numbers))
}
