//! Queries partition leaders for open transactions.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use wire::ErrorCode;
use wire::messages::DescribeProducersRequest;
use wire::messages::describe_producers::{ProducerState, TopicRequest};

use crate::client::Client;
use crate::describe::TopicView;
pub use crate::end_offsets::TopicPartition;
use cli_io::error::CliError;

use crate::end_offsets::{self, group_by_topic};
use crate::errors::check_error;
use crate::fan_out::BrokerFanOut;
use crate::offsets::IsolationLevel;

/// A transaction that is open in a partition. `read_committed` consumers cannot read from its first offset onwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OpenTransaction {
    #[serde(flatten)]
    pub at: TopicPartition,
    /// The leader that reported the transaction.
    pub leader: i32,
    pub producer_id: i64,
    /// The epoch of the producer's last write.
    pub producer_epoch: i32,
    /// The epoch of the coordinator that last ended a transaction of this producer in this partition.
    pub coordinator_epoch: Option<i32>,
    /// The offset of the transaction's first record.
    pub start_offset: i64,
    /// The number of offsets from `start_offset` to the end of the partition, including other producers' records.
    pub waiting: i64,
    /// The producer's timestamp on its last record, in ms since 1970.
    pub last_written_ms: Option<i64>,
}

impl OpenTransaction {
    /// Returns true if both values are observations of the same transaction.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.at, self.producer_id, self.start_offset) == (&other.at, other.producer_id, other.start_offset)
    }
}

/// The reason why a partition's open transactions could not be determined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LookupFailure {
    pub reason: String,
    /// The offset from which the partition is blocked, if known.
    pub blocked_from: Option<i64>,
}

/// The result of a search for open transactions.
#[derive(Debug, Default)]
pub struct OpenTransactions {
    /// Sorted by partition and offset.
    pub found: Vec<OpenTransaction>,
    /// Partitions that may have more open transactions.
    pub failures: BTreeMap<TopicPartition, LookupFailure>,
}

impl OpenTransactions {
    fn record_failure(&mut self, tp: TopicPartition, reason: String, blocked_from: Option<i64>) {
        self.failures.insert(tp, LookupFailure { reason, blocked_from });
    }
}

/// The partitions for which DescribeProducers is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SearchScope {
    /// Only partitions that block consumers. Listing the producers of all partitions can be very large.
    BlockedOnly,
    All,
}

/// Finds the transactions that block consumers in these topics. Sends two small requests to each leader, and a third
/// only if a partition is blocked.
pub async fn find_blocking(brokers: &mut BrokerFanOut, topics: &[TopicView]) -> OpenTransactions {
    let led = topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|item| (TopicPartition::new(&topic.name, item.partition), item.leader))
    });
    query_leaders(brokers, led, SearchScope::BlockedOnly).await
}

/// Finds all open transactions in these partitions, by querying their current leaders.
pub async fn find_in_partitions(
    brokers: &mut BrokerFanOut,
    partitions: &BTreeSet<TopicPartition>,
) -> OpenTransactions {
    let names: BTreeSet<&str> = partitions.iter().map(|tp| tp.topic.as_str()).collect();
    let response = brokers.cluster.metadata(&Vec::from_iter(names)).await;
    let mut leaders = BTreeMap::new();
    let mut rejected = BTreeMap::new();
    for topic in response.iter().flat_map(|response| &response.topics) {
        let name = topic.name.as_deref().unwrap_or_default();
        let led = topic.partitions.iter().filter(|item| item.leader_id >= 0);
        leaders.extend(led.map(|item| (TopicPartition::new(name, item.partition_index), item.leader_id)));
        rejected.extend(error_message(topic.error_code, "Metadata").map(|reason| (name, reason)));
    }
    let led = partitions.iter().map(|tp| (tp.clone(), leaders.get(tp).copied()));
    let mut open_txns = query_leaders(brokers, led, SearchScope::All).await;
    // These partitions are not leaderless: their metadata could not be fetched.
    let metadata_error = response.as_ref().err().map(ToString::to_string);
    for (tp, failure) in &mut open_txns.failures {
        if let Some(reason) = rejected.get(tp.topic.as_str()).or(metadata_error.as_ref()) {
            failure.reason.clone_from(reason);
        }
    }
    open_txns
}

async fn query_leaders(
    brokers: &mut BrokerFanOut,
    partitions: impl Iterator<Item = (TopicPartition, Option<i32>)>,
    scope: SearchScope,
) -> OpenTransactions {
    let mut all = OpenTransactions::default();
    let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for (tp, leader) in partitions {
        match leader {
            Some(leader) => by_leader.entry(leader).or_default().push(tp),
            None => all.record_failure(
                tp,
                "the partition has no leader; run `millrace status` for details".to_owned(),
                None,
            ),
        }
    }
    let send =
        async |leader, client: &mut Client| query_leader(client, leader, &by_leader[&leader], scope).await;
    for (leader, reported) in brokers.call_each(by_leader.keys().copied(), send).await {
        match reported {
            Ok(open_txns) => {
                all.found.extend(open_txns.found);
                all.failures.extend(open_txns.failures);
            }
            Err(reason) => (by_leader[&leader].iter())
                .for_each(|tp| all.record_failure(tp.clone(), reason.clone(), None)),
        }
    }
    all.found
        .sort_by(|item, other| (&item.at, item.start_offset).cmp(&(&other.at, other.start_offset)));
    all
}

async fn query_leader(
    client: &mut Client,
    leader: i32,
    led: &[TopicPartition],
    scope: SearchScope,
) -> Result<OpenTransactions, CliError> {
    let mut open_txns = OpenTransactions::default();
    // Any replica serves DescribeProducers, even a lagging one, but only the leader serves ListOffsets. Fetch the end
    // offset first, so that records written between the two requests do not look blocked.
    let mut ends = end_offsets(client, led, IsolationLevel::ReadUncommitted, &mut open_txns).await?;
    let mut stable = BTreeMap::new();
    if scope == SearchScope::BlockedOnly {
        stable = end_offsets(client, led, IsolationLevel::ReadCommitted, &mut open_txns).await?;
        ends.retain(|tp, end| stable.get(tp).is_some_and(|stable| stable < end));
    }
    if ends.is_empty() {
        return Ok(open_txns);
    }
    let topics = group_by_topic(ends.keys()).map(|(name, partition_indexes)| TopicRequest {
        name,
        partition_indexes,
    });
    let request = DescribeProducersRequest {
        topics: topics.collect(),
    };
    for topic in client.call(0, &request).await?.1.topics {
        for item in topic.partitions {
            let tp = TopicPartition::new(&topic.name, item.partition_index);
            let Some(end) = ends.get(&tp) else { continue };
            let open = item.active_producers.iter();
            open_txns
                .found
                .extend(open.filter_map(|open| open_transaction(&tp, leader, open, *end)));
            if let Some(reason) = error_message(item.error_code, "DescribeProducers") {
                let blocked_from = stable.get(&tp).copied();
                open_txns.record_failure(tp, reason, blocked_from);
            }
        }
    }
    Ok(open_txns)
}

/// Returns the end offsets at this isolation level. Records partitions that fail in `open_txns`.
async fn end_offsets(
    client: &mut Client,
    partitions: &[TopicPartition],
    isolation: IsolationLevel,
    open_txns: &mut OpenTransactions,
) -> Result<BTreeMap<TopicPartition, i64>, CliError> {
    let mut ends = BTreeMap::new();
    for (tp, end) in end_offsets::query_leader(client, partitions, isolation).await? {
        match end {
            Ok(end) => {
                ends.insert(tp, end);
            }
            Err(reason) => open_txns.record_failure(tp, reason, None),
        }
    }
    Ok(ends)
}

fn open_transaction(
    tp: &TopicPartition,
    leader: i32,
    producer: &ProducerState,
    end: i64,
) -> Option<OpenTransaction> {
    let start_offset = producer.current_txn_start_offset;
    // The source of a mirror ends its own transactions, and a promotion aborts the rest.
    (start_offset >= 0 && !ids::ProducerId(producer.producer_id).is_mirrored()).then(|| OpenTransaction {
        at: tp.clone(),
        leader,
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch,
        coordinator_epoch: Some(producer.coordinator_epoch).filter(|epoch| *epoch >= 0),
        start_offset,
        waiting: end.saturating_sub(start_offset).max(0),
        last_written_ms: Some(producer.last_timestamp).filter(|time| *time >= 0),
    })
}

fn error_message(code: ErrorCode, what: &str) -> Option<String> {
    check_error(code, None, what)
        .err()
        .map(|rejected| rejected.to_string())
}
