//! Fetches from partition leaders, with one request in flight per leader, and returns records as they arrive. A slow
//! leader does not delay the others.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::errors::check_error;
use cli_client::fetch::{FETCH_VERSION, FetchLimits, fetch_request};
use cli_client::offsets::{self, IsolationLevel, OffsetResults, OffsetSpec, PartitionOffsets};
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::unavailable::no_leader_message;
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use futures::StreamExt as _;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use host::{Clock as _, OsClock};
use ids::Moment;
use tokio::time::{sleep, timeout};
use wire::ErrorCode;
use wire::batch::Batch;
use wire::messages::FetchResponse;

use super::aborted::AbortedTransactions;
use super::args::ConsumeArgs;
use super::position::PartitionPosition;
use super::record::{ConsumerRecord, FetchedBatch, RecordMemory, decode_records};
use super::timeout::ReadTimeout;

/// After this long without a response, the consumer checks whether the leader has changed.
const UNRESPONSIVE_AFTER: Duration = Duration::from_millis(1500);

const FETCH_LIMITS: FetchLimits = FetchLimits {
    max_wait_ms: 500,
    partition_bytes: 1 << 20,
    response_bytes: 50 << 20,
};

/// The requests in flight to one leader.
#[derive(Default)]
struct InFlightFetch {
    /// The time spent waiting for the response, excluding the time spent printing records.
    waited: Duration,
    /// Partitions whose offset range is being looked up.
    offset_lookups: Vec<i32>,
    /// Partitions being fetched, with their fetch offsets.
    fetch_offsets: BTreeMap<i32, i64>,
}

/// The offsets of partitions, resolved for the start position and for `--until`.
struct ResolvedOffsets {
    start: OffsetResults<PartitionOffsets>,
    until: OffsetResults<PartitionOffsets>,
}

type FetchResult = Result<(Client, ResolvedOffsets, FetchResponse), CliError>;

/// Reads partitions of one topic.
pub struct Fetcher {
    cluster: Cluster,
    topic: TopicLeaders,
    start: OffsetSpec,
    until: Option<OffsetSpec>,
    stops_at_end: bool,
    isolation: IsolationLevel,
    partitions: BTreeMap<i32, PartitionPosition>,
    /// By leader.
    in_flight: BTreeMap<i32, InFlightFetch>,
    requests: FuturesUnordered<LocalBoxFuture<'static, (i32, FetchResult)>>,
    /// Fetched batches that are not fully read yet, with their partitions.
    buffered: VecDeque<(i32, Result<FetchedBatch, String>)>,
    /// All corruption found, including in partitions that were since reassigned to other members.
    corruption_errors: Vec<String>,
    clock: OsClock,
    metadata_refreshed_at: Moment,
    retry: Retry,
    read_timeout: Rc<ReadTimeout>,
}

impl Fetcher {
    /// Creates a fetcher with the start position and limits from `args`.
    pub fn new(
        cluster: Cluster,
        topic: TopicLeaders,
        args: &ConsumeArgs,
        read_timeout: Rc<ReadTimeout>,
    ) -> Self {
        Self {
            cluster,
            topic,
            start: args.start(),
            until: args.until.filter(|until| *until != OffsetSpec::Latest),
            stops_at_end: args.stops_at_end(),
            isolation: args.isolation,
            partitions: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            requests: FuturesUnordered::new(),
            buffered: VecDeque::new(),
            corruption_errors: Vec::new(),
            clock: OsClock::new(),
            metadata_refreshed_at: Moment::default(),
            retry: Retry::every(RETRY_BACKOFF),
            read_timeout,
        }
    }

    /// Returns the name of the topic.
    pub fn topic(&self) -> &str {
        &self.topic.name
    }

    /// Replaces the assignment. Partitions without a committed offset use the start position.
    pub fn assign(&mut self, partitions: &[i32], committed: &BTreeMap<i32, i64>) {
        let state =
            |item: &i32| PartitionPosition::new(committed.get(item).copied(), self.start, self.stops_at_end);
        self.partitions = partitions.iter().map(|item| (*item, state(item))).collect();
        self.buffered.clear();
        self.in_flight.clear();
        // Dropping the requests also closes their connections.
        self.requests.clear();
    }

    /// Returns the positions that may be committed. Unvalidated positions are omitted, so that a mistyped offset is
    /// never committed.
    pub fn positions(&self) -> impl Iterator<Item = (i32, i64)> {
        let known = self.partitions.iter().filter(|(_, state)| state.is_validated);
        known.filter_map(|(partition, state)| Some((*partition, state.position?)))
    }

    /// Returns true if batches from the last response remain.
    pub fn has_buffered(&self) -> bool {
        !self.buffered.is_empty()
    }

    /// Returns true if nothing more needs to be read, or can be.
    pub fn is_at_end(&self) -> bool {
        let is_done = |state: &PartitionPosition| state.is_corrupt || self.stops_at_end && state.is_at_end();
        // A member without partitions may be assigned some later.
        (self.stops_at_end || !self.partitions.is_empty()) && self.partitions.values().all(is_done)
    }

    /// Checks that no corruption was found.
    ///
    /// # Errors
    /// Lists the corrupt partitions.
    pub fn check_no_corruption(&self) -> Result<(), CliError> {
        if self.corruption_errors.is_empty() {
            Ok(())
        } else {
            Err(CliError::Failed(self.corruption_errors.join("\n")))
        }
    }

    /// Returns the next records of one partition, or none if nothing arrived within a short wait.
    ///
    /// # Errors
    /// Fails if the topic was deleted or a leader returns a non-retriable error.
    pub async fn poll(&mut self) -> Result<Vec<ConsumerRecord>, CliError> {
        if self.buffered.is_empty() {
            self.maybe_refresh_metadata().await?;
            self.send_fetches();
            let started = self.clock.now();
            let completed = timeout(RETRY_BACKOFF, self.requests.next()).await;
            let waited = self.clock.now().since(started);
            self.in_flight
                .values_mut()
                .for_each(|in_flight| in_flight.waited += waited);
            match completed {
                Ok(Some((leader, result))) => self.handle_result(leader, result)?,
                Ok(None) => sleep(RETRY_BACKOFF).await,
                Err(_) => {}
            }
        }
        Ok(self.drain_buffered())
    }

    /// Reports what the consumer is waiting for, and periodically refreshes the leaders while it waits.
    async fn maybe_refresh_metadata(&mut self) -> Result<(), CliError> {
        let problem = |(partition, state): (&i32, &PartitionPosition)| {
            let unresponsive = || {
                let leader = self.topic.leader(*partition)?;
                let is_unresponsive = self.in_flight.get(&leader)?.waited > UNRESPONSIVE_AFTER;
                is_unresponsive.then(|| {
                    format!(
                        "broker {leader}, the leader of {}-{partition}, is not responding",
                        self.topic.name
                    )
                })
            };
            state.last_error.clone().or_else(unresponsive)
        };
        let reason = self.partitions.iter().find_map(problem);
        let blocked = |(partition, state): (&i32, &PartitionPosition)| {
            Some(blocked_message(&self.topic.name, *partition, state.blocked_from?))
        };
        self.read_timeout.set_fetch_problem(
            &self.topic.name,
            reason
                .clone()
                .or_else(|| self.partitions.iter().find_map(blocked)),
        );
        let Some(reason) = reason else {
            self.retry.reset_progress();
            return Ok(());
        };
        self.retry.report_waiting(&reason);
        if self.clock.now().since(self.metadata_refreshed_at) < RETRY_BACKOFF {
            return Ok(());
        }
        match self.cluster.topic(&self.topic.name).await {
            Ok(topic) => self.update_metadata(topic),
            Err(error) if error.is_transient() => {}
            Err(error) => return Err(error),
        }
        self.metadata_refreshed_at = self.clock.now();
        self.partitions
            .values_mut()
            .for_each(|state| state.awaits_metadata = false);
        Ok(())
    }

    fn update_metadata(&mut self, topic: TopicLeaders) {
        if topic.id != self.topic.id {
            eprint(&format!(
                "topic {} was deleted and recreated; continuing from its beginning",
                topic.name
            ));
            let partitions: Vec<i32> = self
                .partitions
                .keys()
                .copied()
                .filter(|item| topic.leaders.contains_key(item))
                .collect();
            self.start = OffsetSpec::Earliest;
            self.assign(&partitions, &BTreeMap::new());
        }
        self.topic = topic;
    }

    fn send_fetches(&mut self) {
        let mut by_leader: BTreeMap<i32, InFlightFetch> = BTreeMap::new();
        for (partition, state) in self
            .partitions
            .iter_mut()
            .filter(|(_, state)| !state.awaits_metadata && !state.is_corrupt)
        {
            if self.stops_at_end && state.is_at_end() {
                continue;
            }
            let position = if state.needs_offsets { None } else { state.position };
            match (self.topic.leader(*partition), position) {
                (None, _) => state.back_off(no_leader_message(&self.topic.name, *partition)),
                (Some(leader), _) if self.in_flight.contains_key(&leader) => {}
                (Some(leader), None) => by_leader
                    .entry(leader)
                    .or_default()
                    .offset_lookups
                    .push(*partition),
                (Some(leader), Some(offset)) => {
                    by_leader
                        .entry(leader)
                        .or_default()
                        .fetch_offsets
                        .insert(*partition, offset);
                }
            }
        }
        for (leader, in_flight) in by_leader {
            let client = self.cluster.checkout(leader);
            let name = self.topic.name.clone();
            let start = self.start;
            let until = self.until;
            let lookups = in_flight.offset_lookups.clone();
            let isolation = self.isolation;
            let request = (!in_flight.fetch_offsets.is_empty())
                .then(|| fetch_request(&self.topic, &in_flight.fetch_offsets, isolation, FETCH_LIMITS));
            let task = async move {
                let mut client = client.await?;
                let mut resolve =
                    async |spec| offsets::query_leader(&mut client, &name, &lookups, spec, isolation).await;
                let ranges = ResolvedOffsets {
                    start: resolve(start).await?,
                    until: match until {
                        Some(until) => resolve(until).await?,
                        None => OffsetResults::new(),
                    },
                };
                let fetched = match request {
                    Some(request) => client.call(FETCH_VERSION, &request).await?.1,
                    None => FetchResponse::default(),
                };
                Ok((client, ranges, fetched))
            };
            self.requests.push(Box::pin(async move { (leader, task.await) }));
            self.in_flight.insert(leader, in_flight);
        }
    }

    fn handle_result(&mut self, leader: i32, result: FetchResult) -> Result<(), CliError> {
        let mut in_flight = self.in_flight.remove(&leader).unwrap_or_default();
        // Another leader may have served these partitions while this one was unresponsive.
        in_flight
            .offset_lookups
            .retain(|item| self.partitions[item].needs_offsets);
        in_flight.fetch_offsets.retain(|item, offset| {
            self.partitions[item].position == Some(*offset) && !self.partitions[item].is_corrupt
        });
        let reason = match result {
            Ok((client, mut ranges, fetched)) if !fetched.error_code.is_error() => {
                self.cluster.checkin(leader, client);
                ranges.start.retain(|item, _| self.partitions[item].needs_offsets);
                self.reset_positions(ranges)?;
                return self.buffer_response(&fetched, &in_flight.fetch_offsets);
            }
            Ok((_, _, fetched)) => format!(
                "{}: {}; run `millrace status` for details",
                self.topic.name, fetched.error_code
            ),
            Err(error) if error.is_transient() => error.to_string(),
            Err(error) => return Err(error),
        };
        for partition in in_flight
            .offset_lookups
            .iter()
            .chain(in_flight.fetch_offsets.keys())
        {
            self.partition_mut(*partition).back_off(reason.clone());
        }
        Ok(())
    }

    fn partition_mut(&mut self, partition: i32) -> &mut PartitionPosition {
        self.partitions
            .get_mut(&partition)
            .expect("a fetched partition must be assigned to this reader")
    }

    fn reset_positions(&mut self, mut ranges: ResolvedOffsets) -> Result<(), CliError> {
        let start = self.start;
        let name = self.topic.name.clone();
        let mut warnings = Vec::new();
        for (partition, range) in ranges.start {
            let (mut range, until) = match (range, ranges.until.remove(&partition).transpose()) {
                (Ok(range), Ok(until)) => (range, until),
                (Err(reason), _) | (_, Err(reason)) => {
                    self.partition_mut(partition).back_off(reason);
                    continue;
                }
            };
            let end = until.map_or(range.end, |until| until.resolved.min(range.end));
            if self.stops_at_end && range.readable_end < end {
                warnings.push(blocked_message(&name, partition, range.readable_end));
            }
            range.readable_end = range.readable_end.min(end);
            let moved = self.partition_mut(partition).reset_position(range, start);
            warnings.extend(moved.map(|what| format!("{name}-{partition}: {what}")));
        }
        if let OffsetSpec::Offset(offset) = start
            && self.partitions.values().all(|state| state.is_past_end)
        {
            let end = self
                .partitions
                .values()
                .filter_map(|state| state.end)
                .max()
                .unwrap_or(0);
            return Err(CliError::Failed(format!(
                "{name}: offset {offset} is out of range (the end offset is {end}); use --offset end to \
                 wait for new records, or --offset -10 to show the last ten"
            )));
        }
        warnings.iter().for_each(|line| eprint(line));
        Ok(())
    }

    fn buffer_response(
        &mut self,
        fetched: &FetchResponse,
        in_flight: &BTreeMap<i32, i64>,
    ) -> Result<(), CliError> {
        let all = || fetched.responses.iter().flat_map(|topic| &topic.partitions);
        let first = all().position(|data| data.records.bytes().is_some_and(|bytes| !bytes.is_empty()));
        for (index, data) in all().enumerate() {
            let partition = data.partition_index;
            let Some((offset, state)) = in_flight.get(&partition).zip(self.partitions.get_mut(&partition))
            else {
                continue;
            };
            let what = || format!("{}-{partition}", self.topic.name);
            state.last_error = None;
            state.awaits_metadata = false;
            match data.error_code {
                ErrorCode::NONE => {
                    let batches = state.parse_batches(data, *offset, first == Some(index));
                    let mut aborted = AbortedTransactions::from_response(data);
                    let mut mark_aborted = |batch: Batch| FetchedBatch {
                        is_aborted: aborted.is_aborted(&batch.header),
                        batch,
                    };
                    self.buffered.extend(
                        batches
                            .into_iter()
                            .map(|batch| (partition, batch.map(&mut mark_aborted))),
                    );
                    let is_blocked = self.isolation == IsolationLevel::ReadCommitted
                        && (0..data.high_watermark).contains(&data.last_stable_offset);
                    state.blocked_from = is_blocked.then_some(data.last_stable_offset);
                }
                ErrorCode::OFFSET_OUT_OF_RANGE => state.needs_offsets = true,
                code @ ErrorCode::CORRUPT_MESSAGE => {
                    self.buffered.push_back((partition, Err(code.to_string())))
                }
                code if code.is_retriable() => {
                    state.back_off(format!("{}: {code}; run `millrace status` for details", what()))
                }
                code => check_error(code, None, &what())?,
            }
        }
        Ok(())
    }

    /// Returns the next buffered records. Not async, so that records counted as read cannot be lost to cancellation.
    fn drain_buffered(&mut self) -> Vec<ConsumerRecord> {
        let mut records = Vec::new();
        while records.is_empty()
            && let Some((partition, batch)) = self.buffered.pop_front()
        {
            let position = self.partition_mut(partition).position.unwrap_or(0);
            let read = batch.and_then(|batch| {
                let reached = decode_records(
                    &self.topic.name,
                    partition,
                    &batch,
                    position,
                    RecordMemory::Shared,
                    &mut records,
                );
                Ok((reached.map_err(|error| error.to_string())?, batch))
            });
            let end = self.partitions[&partition].end.unwrap_or(i64::MAX);
            match read {
                Ok((reached, _)) if self.stops_at_end && end <= reached => {
                    records.retain(|record| record.offset < end);
                    self.partition_mut(partition).position = Some(end.max(position));
                    self.buffered.retain(|(owner, _)| *owner != partition);
                }
                Ok((reached, fetched)) => {
                    self.partition_mut(partition).position = Some(reached);
                    if reached <= fetched.batch.header.last_offset() {
                        self.buffered.push_front((partition, Ok(fetched)));
                    }
                }
                Err(reason) => {
                    records.clear();
                    self.mark_corrupt(partition, position, &reason);
                }
            }
        }
        records
    }

    fn mark_corrupt(&mut self, partition: i32, position: i64, reason: &str) {
        let what = format!("{}-{partition} is corrupt at offset {position}", self.topic.name);
        eprint(&format!("{what}; stopped reading this partition: {reason}"));
        self.corruption_errors.push(format!(
            "{what}; find the next batch with `millrace log dump`, and continue there with --offset"
        ));
        self.partition_mut(partition).is_corrupt = true;
        self.buffered.retain(|(owner, _)| *owner != partition);
    }
}

fn blocked_message(topic: &str, partition: i32, offset: i64) -> String {
    format!(
        "{topic}-{partition}: an open transaction blocks reads from offset {offset}; run `millrace \
         transaction list` to see it, or read past it with --isolation read_uncommitted"
    )
}
