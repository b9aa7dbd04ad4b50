//! Where partitions begin and end, and which offset stands at a time: questions to their leaders.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::ValueEnum;
use futures::future::join_all;
use wire::messages::ListOffsetsRequest;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};

use super::again::{Again, PAUSE};
use super::client::Client;
use super::refusal::refuse;
use super::shortage::no_leader;
use super::{Cluster, Topic};
use crate::outcome::Failure;
use crate::typed::moment;

/// How long leaders are waited for at most: an election takes less.
const LIMIT: Duration = Duration::from_secs(15);

/// A place in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// Its first record.
    Beginning,
    /// Behind its last record.
    End,
    /// An offset.
    At(i64),
    /// So many records before its end.
    BeforeEnd(i64),
    /// The first record of this time or later, in ms since 1970.
    Time(i64),
}

impl std::str::FromStr for Place {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bad = || format!("{text:?} is not beginning, end, OFFSET, -COUNT, @MILLISECONDS or @TIME");
        let number = |text: &str| {
            text.parse::<i64>()
                .ok()
                .filter(|number| 0 <= *number)
                .ok_or_else(bad)
        };
        match text {
            "beginning" | "earliest" => Ok(Self::Beginning),
            "end" | "latest" => Ok(Self::End),
            _ => match (text.strip_prefix('-'), text.strip_prefix('@')) {
                (Some(count), _) => number(count).map(Self::BeforeEnd),
                (_, Some(time)) => number(time).or_else(|_| moment(time)).map(Self::Time),
                _ => number(text).map(Self::At),
            },
        }
    }
}

/// What ListOffsets calls the beginning of a log.
const EARLIEST: i64 = -2;
/// And its end.
pub const LATEST: i64 = -1;

/// What a reader sees of transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub enum Isolation {
    /// Nothing that was aborted, and nothing from the first open transaction on.
    #[value(alias = "read-committed")]
    ReadCommitted,
    /// Every record.
    #[value(alias = "read-uncommitted")]
    ReadUncommitted,
}

impl Isolation {
    /// The number on the wire.
    pub const fn number(self) -> i8 {
        match self {
            Self::ReadUncommitted => 0,
            Self::ReadCommitted => 1,
        }
    }
}

/// What a partition holds, and the offset of a place in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// Its first record.
    pub start: i64,
    /// Behind its last one.
    pub end: i64,
    /// Behind the last one that this reader may have now: before `end` where it waits for a transaction.
    pub readable_end: i64,
    /// The place; only an offset that was named may lie outside.
    pub at: i64,
}

/// By partition: what is told, or why nothing is where asking again may help.
pub type Told<T> = BTreeMap<i32, Result<T, String>>;

/// A place in each of these partitions. What is waited for is told.
///
/// # Errors
/// When a partition has no leader, or its leader does not answer, for longer than is waited; when a leader refuses.
pub async fn of(
    cluster: &mut Cluster,
    topic: &Topic,
    partitions: &[i32],
    place: Place,
) -> Result<BTreeMap<i32, Span>, Failure> {
    let mut again = Again::every(PAUSE).within(LIMIT);
    let mut topic = topic.clone();
    loop {
        let told = known(cluster, &topic, partitions, place).await?.into_iter();
        match told.map(|(partition, span)| Ok((partition, span?))).collect() {
            Ok(all) => return Ok(all),
            Err(why) if again.is_over() => return Err(Failure::Refused(why)),
            Err(why) => again.after(async || why).await,
        }
        // A leader may have just been elected.
        topic = cluster.topic(&topic.name).await?;
    }
}

/// Asks all leaders at once, and once.
///
/// # Errors
/// When a leader refuses.
pub async fn known(
    cluster: &mut Cluster,
    topic: &Topic,
    partitions: &[i32],
    place: Place,
) -> Result<Told<Span>, Failure> {
    let mut told = Told::new();
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        match topic.leader(*partition) {
            Some(leader) => by_leader.entry(leader).or_default().push(*partition),
            None => drop(told.insert(*partition, Err(no_leader(&topic.name, *partition)))),
        }
    }
    let turns = by_leader.iter().map(|(leader, led)| {
        let client = cluster.take(*leader);
        async move {
            let mut client = client.await?;
            spans(&mut client, &topic.name, led, place, Isolation::ReadUncommitted)
                .await
                .map(|spans| (client, spans))
        }
    });
    for (turn, (leader, led)) in join_all(turns).await.into_iter().zip(&by_leader) {
        match turn {
            Ok((client, spans)) => {
                cluster.give_back(*leader, client);
                told.extend(spans);
            }
            Err(why) if why.is_passing() => told.extend(led.iter().map(|one| (*one, Err(why.to_string())))),
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(told)
}

/// Asks the leader of these partitions.
///
/// # Errors
/// When it does not answer, or refuses for good.
pub async fn spans(
    client: &mut Client,
    topic: &str,
    partitions: &[i32],
    place: Place,
    isolation: Isolation,
) -> Result<Told<Span>, Failure> {
    let mut ask = async |time, isolation| listed(client, topic, partitions, time, isolation).await;
    // In this order, since all of them move on meanwhile.
    let starts = ask(EARLIEST, Isolation::ReadUncommitted).await?;
    let ends = ask(LATEST, Isolation::ReadUncommitted).await?;
    let readable_ends = match isolation {
        Isolation::ReadCommitted => ask(LATEST, isolation).await?,
        Isolation::ReadUncommitted => ends.clone(),
    };
    let timed = match place {
        Place::Time(time) => ask(time, Isolation::ReadUncommitted).await?,
        _ => Told::new(),
    };
    let span = |partition: &i32| {
        let left_out = || Err(format!("offsets of {topic}-{partition}: the answer is empty"));
        let among = |told: &Told<i64>| told.get(partition).cloned().unwrap_or_else(left_out);
        let (start, end) = (among(&starts)?, among(&ends)?);
        let readable_end = among(&readable_ends)?.min(end);
        let at = match place {
            Place::Beginning => start,
            Place::End => readable_end,
            Place::At(offset) => offset,
            Place::BeforeEnd(count) => readable_end.saturating_sub(count).max(start),
            // Nothing of that time or later: what comes next is the first of it.
            Place::Time(_) => Some(among(&timed)?)
                .filter(|at| (0..end).contains(at))
                .unwrap_or(end),
        };
        Ok(Span {
            start,
            end,
            readable_end,
            at,
        })
    };
    Ok(partitions.iter().map(|one| (*one, span(one))).collect())
}

async fn listed(
    client: &mut Client,
    topic: &str,
    partitions: &[i32],
    timestamp: i64,
    isolation: Isolation,
) -> Result<Told<i64>, Failure> {
    let mut told = Told::new();
    if partitions.is_empty() {
        return Ok(told);
    }
    let (_, answer) = client
        .ask(9, &question(topic, partitions, timestamp, isolation))
        .await?;
    for result in answer.topics.iter().flat_map(|topic| &topic.partitions) {
        let what = format!("offsets of {topic}-{}", result.partition_index);
        let offset = match result.error_code {
            code if code.is_retriable() => Err(format!("{what}: {code}")),
            code => refuse(code, None, &what).map(|()| Ok(result.offset))?,
        };
        told.insert(result.partition_index, offset);
    }
    Ok(told)
}

fn question(topic: &str, partitions: &[i32], timestamp: i64, isolation: Isolation) -> ListOffsetsRequest {
    let partition = |index: &i32| ListOffsetsPartition {
        partition_index: *index,
        timestamp,
        ..Default::default()
    };
    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation.number(),
        topics: vec![ListOffsetsTopic {
            name: topic.to_owned(),
            partitions: partitions.iter().map(partition).collect(),
        }],
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_named_as_people_name_them() {
        let place = |text: &str| text.parse::<Place>();
        assert_eq!(place("earliest"), Ok(Place::Beginning));
        assert_eq!(place("end"), Ok(Place::End));
        assert_eq!(place("17"), Ok(Place::At(17)));
        assert_eq!(place("-5"), Ok(Place::BeforeEnd(5)));
        assert_eq!(place("@1700000000000"), Ok(Place::Time(1_700_000_000_000)));
        for bad in ["", "middle", "--5", "@", "1.5"] {
            assert!(place(bad).is_err(), "{bad:?}");
        }
    }
}
