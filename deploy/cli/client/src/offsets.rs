//! Queries partition leaders for start offsets, end offsets and offsets by timestamp.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::ValueEnum;
use cli_io::error::CliError;
use cli_io::time::{self, parse_time_at};
use futures::future::join_all;
use host::{Clock as _, OsClock};
use wire::messages::ListOffsetsRequest;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};

use super::client::Client;
use super::errors::check_error;
use super::retry::{RETRY_BACKOFF, Retry};
use super::unavailable::no_leader_message;
use super::{Cluster, TopicLeaders};

/// The maximum wait for a leader, which is longer than an election takes.
const LEADER_TIMEOUT: Duration = Duration::from_secs(15);

/// A position in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The first record.
    Earliest,
    /// The offset after the last record.
    Latest,
    /// An offset.
    Offset(i64),
    /// This many records before the end.
    BeforeLatest(i64),
    /// The first record at or after this time, in milliseconds since 1970.
    Timestamp(i64),
}

impl OffsetSpec {
    /// Checks that a range does not end before it starts, as far as the positions alone show that.
    ///
    /// # Errors
    /// A usage error that names `--offset` and `--until`.
    pub fn check_range(self, until: Self) -> Result<(), CliError> {
        match (self, until) {
            (Self::Offset(low), Self::Offset(high))
            | (Self::Timestamp(low), Self::Timestamp(high))
            | (Self::BeforeLatest(high), Self::BeforeLatest(low))
                if high < low =>
            {
                Err(CliError::usage("--until is before --offset; swap them"))
            }
            _ => Ok(()),
        }
    }

    fn parse(text: &str, now_ms: i64) -> Result<Self, String> {
        let text = text.trim();
        let spec = match (text.to_ascii_lowercase().as_str(), text.parse::<i64>()) {
            ("beginning" | "earliest" | "start", _) => Some(Self::Earliest),
            ("end" | "latest", _) => Some(Self::Latest),
            (_, Ok(number)) if text.starts_with('-') => number.checked_neg().map(Self::BeforeLatest),
            (_, Ok(offset)) => Some(Self::Offset(offset)),
            _ => parse_time_at(text, now_ms).map(Self::Timestamp),
        };
        spec.ok_or_else(|| {
            format!(
                "invalid offset {text:?}: expected beginning, end, OFFSET, -COUNT, {}",
                time::EXAMPLES
            )
        })
    }
}

/// A duration such as `-1h` counts back from the time of this call.
impl std::str::FromStr for OffsetSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text, OsClock::new().wall().0)
    }
}

/// The ListOffsets timestamp for the start of a log.
pub const EARLIEST_TIMESTAMP: i64 = -2;
/// The ListOffsets timestamp for the end of a log.
pub const LATEST_TIMESTAMP: i64 = -1;

/// The transactional records that a consumer sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub enum IsolationLevel {
    /// Skip aborted records, and stop at the first open transaction.
    #[value(alias = "read-committed")]
    ReadCommitted,
    /// Read all records, including those of open and aborted transactions.
    #[value(alias = "read-uncommitted")]
    ReadUncommitted,
}

impl IsolationLevel {
    /// Returns the protocol code.
    pub const fn id(self) -> i8 {
        match self {
            Self::ReadUncommitted => 0,
            Self::ReadCommitted => 1,
        }
    }
}

/// A partition's offset range, and a resolved position in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionOffsets {
    /// The log start offset.
    pub start: i64,
    /// The offset after the last record.
    pub end: i64,
    /// The offset after the last record that this consumer may read. It is below `end` while a transaction is open.
    pub readable_end: i64,
    /// The resolved position. Only an explicit offset can be out of range.
    pub resolved: i64,
}

/// For each partition, the result or a retriable error.
pub type OffsetResults<T> = BTreeMap<i32, Result<T, String>>;

/// Resolves a position in each partition, and reports what it is waiting for.
///
/// # Errors
/// A partition has no responding leader within the timeout, or a leader returns an error.
pub async fn resolve(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    partitions: &[i32],
    spec: OffsetSpec,
) -> Result<BTreeMap<i32, PartitionOffsets>, CliError> {
    resolve_with_isolation(cluster, topic, partitions, spec, IsolationLevel::ReadUncommitted).await
}

/// Like [`resolve`], as a consumer with this isolation level.
///
/// # Errors
/// As for [`resolve`].
pub async fn resolve_with_isolation(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    partitions: &[i32],
    spec: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<BTreeMap<i32, PartitionOffsets>, CliError> {
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(LEADER_TIMEOUT);
    let mut topic = topic.clone();
    loop {
        let results = query_leaders(cluster, &topic, partitions, spec, isolation)
            .await?
            .into_iter();
        match results
            .map(|(partition, offsets)| Ok((partition, offsets?)))
            .collect()
        {
            Ok(all) => return Ok(all),
            Err(reason) if retry.is_exhausted() => return Err(CliError::Failed(reason)),
            Err(reason) => retry.backoff_with_reason(async || reason).await,
        }
        // A leader may have just been elected.
        topic = cluster.topic(&topic.name).await?;
    }
}

/// Returns the offset range of one partition, as a `read_committed` consumer sees it.
///
/// # Errors
/// The partition does not exist, or as for [`resolve`].
pub async fn bounds(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    partition: i32,
) -> Result<PartitionOffsets, CliError> {
    topic.check_partition(partition)?;
    let isolation = IsolationLevel::ReadCommitted;
    let found = resolve_with_isolation(cluster, topic, &[partition], OffsetSpec::Earliest, isolation).await?;
    Ok(found[&partition])
}

/// Queries all leaders concurrently, without retries.
///
/// # Errors
/// A leader returns a non-retriable error.
pub async fn try_resolve(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    partitions: &[i32],
    spec: OffsetSpec,
) -> Result<OffsetResults<PartitionOffsets>, CliError> {
    query_leaders(cluster, topic, partitions, spec, IsolationLevel::ReadUncommitted).await
}

async fn query_leaders(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    partitions: &[i32],
    spec: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<OffsetResults<PartitionOffsets>, CliError> {
    let mut results = OffsetResults::new();
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        match topic.leader(*partition) {
            Some(leader) => by_leader.entry(leader).or_default().push(*partition),
            None => {
                results.insert(*partition, Err(no_leader_message(&topic.name, *partition)));
            }
        }
    }
    let tasks = by_leader.iter().map(|(leader, led)| {
        let client = cluster.checkout(*leader);
        async move {
            let mut client = client.await?;
            query_leader(&mut client, &topic.name, led, spec, isolation)
                .await
                .map(|ranges| (client, ranges))
        }
    });
    for (outcome, (leader, led)) in join_all(tasks).await.into_iter().zip(&by_leader) {
        match outcome {
            Ok((client, ranges)) => {
                cluster.checkin(*leader, client);
                results.extend(ranges);
            }
            Err(reason) if reason.is_transient() => {
                results.extend(led.iter().map(|item| (*item, Err(reason.to_string()))))
            }
            Err(rejection) => return Err(rejection),
        }
    }
    Ok(results)
}

/// Queries the leader of these partitions.
///
/// # Errors
/// The leader does not respond, or returns a non-retriable error.
pub async fn query_leader(
    client: &mut Client,
    topic: &str,
    partitions: &[i32],
    spec: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<OffsetResults<PartitionOffsets>, CliError> {
    let mut send = async |time, isolation| list_offsets(client, topic, partitions, time, isolation).await;
    // Query in this order, because all of these offsets advance meanwhile.
    let starts = send(EARLIEST_TIMESTAMP, IsolationLevel::ReadUncommitted).await?;
    let ends = send(LATEST_TIMESTAMP, IsolationLevel::ReadUncommitted).await?;
    let readable_ends = match isolation {
        IsolationLevel::ReadCommitted => send(LATEST_TIMESTAMP, isolation).await?,
        IsolationLevel::ReadUncommitted => ends.clone(),
    };
    let by_timestamp = match spec {
        OffsetSpec::Timestamp(time) => send(time, IsolationLevel::ReadUncommitted).await?,
        _ => OffsetResults::new(),
    };
    let offsets = |partition: &i32| {
        let missing = || {
            Err(format!(
                "offsets of {topic}-{partition}: the broker returned an empty response"
            ))
        };
        let lookup = |results: &OffsetResults<i64>| results.get(partition).cloned().unwrap_or_else(missing);
        let start = lookup(&starts)?;
        let end = lookup(&ends)?;
        let readable_end = lookup(&readable_ends)?.min(end);
        let at = match spec {
            OffsetSpec::Earliest => start,
            OffsetSpec::Latest => readable_end,
            OffsetSpec::Offset(offset) => offset,
            OffsetSpec::BeforeLatest(count) => readable_end.saturating_sub(count).max(start),
            // With no record at or after that time, the next one produced will be the first.
            OffsetSpec::Timestamp(_) => Some(lookup(&by_timestamp)?)
                .filter(|at| (0..end).contains(at))
                .unwrap_or(end),
        };
        Ok(PartitionOffsets {
            start,
            end,
            readable_end,
            resolved: at,
        })
    };
    Ok(partitions.iter().map(|item| (*item, offsets(item))).collect())
}

async fn list_offsets(
    client: &mut Client,
    topic: &str,
    partitions: &[i32],
    timestamp: i64,
    isolation: IsolationLevel,
) -> Result<OffsetResults<i64>, CliError> {
    let mut results = OffsetResults::new();
    if partitions.is_empty() {
        return Ok(results);
    }
    let request = list_offsets_request([(topic.to_owned(), partitions.to_vec())], timestamp, isolation);
    let (_, response) = client.call(9, &request).await?;
    for result in response.topics.iter().flat_map(|topic| &topic.partitions) {
        let what = format!("offsets of {topic}-{}", result.partition_index);
        let offset = match result.error_code {
            code if code.is_retriable() => Err(format!("{what}: {code}")),
            code => check_error(code, None, &what).map(|()| Ok(result.offset))?,
        };
        results.insert(result.partition_index, offset);
    }
    Ok(results)
}

/// Builds a request for the given partition numbers of each topic.
pub(crate) fn list_offsets_request(
    topics: impl IntoIterator<Item = (String, Vec<i32>)>,
    timestamp: i64,
    isolation: IsolationLevel,
) -> ListOffsetsRequest {
    let partition = |index: &i32| ListOffsetsPartition {
        partition_index: *index,
        timestamp,
        ..Default::default()
    };
    let topics = topics.into_iter().map(|(name, indexes)| ListOffsetsTopic {
        name,
        partitions: indexes.iter().map(partition).collect(),
    });
    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation.id(),
        topics: topics.collect(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn offset_specs_are_parsed() {
        let spec = |text: &str| text.parse::<OffsetSpec>();
        assert_eq!(spec("earliest"), Ok(OffsetSpec::Earliest));
        assert_eq!(spec(" END\r"), Ok(OffsetSpec::Latest));
        assert_eq!(spec("1970-01-02"), Ok(OffsetSpec::Timestamp(86_400_000)));
        assert_eq!(spec("@1700000000"), spec("@1700000000000"));
        assert_eq!(spec("17"), Ok(OffsetSpec::Offset(17)));
        assert_eq!(spec("-5"), Ok(OffsetSpec::BeforeLatest(5)));
        assert_eq!(
            spec("@1700000000000"),
            Ok(OffsetSpec::Timestamp(1_700_000_000_000))
        );
        for bad in ["", "middle", "--5", "@", "1.5", "--1h", "-h", "-1M", "@-5"] {
            assert!(spec(bad).is_err(), "{bad:?}");
        }
    }

    proptest! {
        #[test]
        fn a_duration_counts_back_from_now_but_not_before_1970(hours in 0..200_i64, sign in " ?@?-", unit in "h|H| hours") {
            let parsed = OffsetSpec::parse(&format!("{sign}{hours}{unit}"), 100 * 3_600_000);
            prop_assert_eq!(parsed, Ok(OffsetSpec::Timestamp((100 - hours).max(0) * 3_600_000)));
        }
    }
}
