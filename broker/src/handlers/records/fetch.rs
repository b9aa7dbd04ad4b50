//! Fetch: which partitions a request reads, when it waits, and how its answer is put together (F-1 to F-22).
//!
//! Records are never touched: an answer names slices of segment files. Must not: change a replica; its lane is told
//! that a follower fetched.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::{
    ClientMetadata, FetchBudget, FetchClient, FetchIsolation, FetchLimits, IsolationLevel, ReadOutcome,
};
use broker_core::offsets::LogStart;
use broker_core::session::{
    FetchContext, PartitionFetchParams, PartitionKey, ReaderKind, ResponseInclusion, SessionFetchRequest,
    SessionRequest, TopicKey, TopicNaming,
};
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};
use tokio::sync::Notify;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use wire::{ErrorCode, RequestHeader};

use super::fetch_answer;
use super::fetch_nearby::Nearby;
use super::fetch_read::{self, Failure, Read, Reading, Resolved};
use super::fetch_throttle::Throttled;
use crate::errors;
use crate::handlers::answer::{Answer, Begun, at_work, in_millis, metered};
use crate::handlers::call::{Call, Refusable};
use crate::metrics::{AskedBy, WaitCount};
use crate::storage::hosted::Hosted;
use crate::storage::waiting_fetches::Looked;

/// First version that names topics by id.
pub(super) const WITH_IDS: i16 = 13;
/// First version whose consumers may read at a follower (F-4).
const WITH_CLIENT_METADATA: i16 = 11;
/// First version that has the follower in a struct of its own.
const WITH_REPLICA_STATE: i16 = 15;

/// Starts a request.
pub fn begin(call: Call, header: RequestHeader, request: FetchRequest) -> Begun {
    let v = call.version.0;
    let reader = reader(v, &request);
    let kind = match reader {
        FetchClient::Consumer { .. } => ReaderKind::Consumer,
        FetchClient::Follower { .. } => ReaderKind::Follower,
    };
    if let FetchClient::Follower { id, .. } = reader
        && !call.is_broker(id)
    {
        let refused = request.refused(&call, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
        return Begun::Ended(refused.map_or(Answer::Close, |response| {
            metered(&header, call.version, &call.meter, response)
        }));
    }
    let throttle = match kind {
        ReaderKind::Consumer => call.meter.refuses_fetch(),
        ReaderKind::Follower => None,
    };
    let asked = SessionFetchRequest {
        session_request: match SessionRequest::from_id_and_epoch(request.session_id, request.session_epoch) {
            // No client takes an answer without partitions for the beginning of a session.
            SessionRequest::Create { close: drop } if throttle.is_some() => {
                SessionRequest::Sessionless { close: drop }
            }
            ask => ask,
        },
        naming: if v < WITH_IDS {
            TopicNaming::ByName
        } else {
            TopicNaming::ById
        },
        reader: kind,
        partitions: wanted(v, &request.topics),
        forgotten: forgotten(v, &request),
    };
    // Only a session that begins needs a number, and the machine is asked for it by a system call.
    let fresh = match asked.session_request {
        SessionRequest::Create { .. } => call.node.entropy.below(1 << 31) as i32,
        SessionRequest::Sessionless { .. } | SessionRequest::Incremental { .. } => 0,
    };
    let context = match call.node.fetch_sessions.context(asked, fresh, call.node.now()) {
        Ok(context) => context,
        Err(refusal) => {
            let response = FetchResponse {
                error_code: errors::of_session(&refusal),
                ..Default::default()
            };
            return Begun::Ended(metered(&header, call.version, &call.meter, response));
        }
    };
    if let Some(throttle) = throttle {
        return Begun::Ended(nothing_yet(&call, &header, &context, throttle));
    }
    let reading = reading(&call, &request, reader, kind, &context);
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    at_work(answer(call, header, context, reading, max_wait))
}

fn reading(
    call: &Call,
    request: &FetchRequest,
    reader: FetchClient,
    kind: ReaderKind,
    context: &FetchContext,
) -> Reading {
    let bytes = |bytes: i32| u64::try_from(bytes).unwrap_or(0);
    Reading {
        reader,
        nearby: Nearby::of(call, reader, &request.rack_id),
        session: context.session(),
        sizes: FetchLimits {
            request_max: Some(bytes(request.max_bytes)),
            broker_max: u64::from(call.node.settings.limits.fetch_bytes_max),
            quota_max: call.meter.fetch_bytes_max(),
            min_bytes: bytes(request.min_bytes),
        },
        nonsense: nonsense(request),
        forbidden: fetch_read::forbidden(call, kind, context.partitions()),
    }
}

/// The answer to a consumer that owes something. Its session goes on.
fn nothing_yet(call: &Call, header: &RequestHeader, context: &FetchContext, throttle: Duration) -> Answer {
    let response = FetchResponse {
        session_id: context.session().map_or(0, |session| session.0),
        throttle_time_ms: in_millis(throttle),
        ..Default::default()
    };
    metered(header, call.version, &call.meter, response)
}

fn nonsense(request: &FetchRequest) -> Option<ErrorCode> {
    if request.max_bytes < 0 {
        return Some(errors::NEGATIVE_FETCH_SIZE);
    }
    (!(0..=1).contains(&request.isolation_level)).then_some(errors::UNKNOWN_ISOLATION)
}

fn reader(v: i16, request: &FetchRequest) -> FetchClient {
    let (id, epoch) = if v < WITH_REPLICA_STATE {
        (request.replica_id, -1)
    } else {
        (
            request.replica_state.replica_id,
            request.replica_state.replica_epoch,
        )
    };
    if 0 <= id {
        return FetchClient::Follower {
            id: BrokerId(id),
            epoch: (0 <= epoch).then_some(BrokerEpoch(epoch)),
        };
    }
    FetchClient::Consumer {
        client_metadata: if v < WITH_CLIENT_METADATA {
            ClientMetadata::Absent
        } else {
            ClientMetadata::Present
        },
        isolation: match request.isolation_level {
            1 => IsolationLevel::ReadCommitted,
            _ => IsolationLevel::ReadUncommitted,
        },
    }
}

fn topic_key(v: i16, name: &str, id: ids::Uuid) -> TopicKey {
    if v < WITH_IDS {
        TopicKey::Name(name.into())
    } else {
        TopicKey::Id(ids::TopicId(id))
    }
}

fn wanted(v: i16, topics: &[FetchTopic]) -> Vec<(PartitionKey, PartitionFetchParams)> {
    let of_partition = |topic: &TopicKey, partition: &FetchPartition| {
        let key = PartitionKey {
            topic: topic.clone(),
            index: PartitionIndex(partition.partition),
        };
        // Any negative epoch is "not known" (F-3).
        let epoch = |epoch: i32| (0 <= epoch).then_some(LeaderEpoch(epoch));
        let wanted = PartitionFetchParams {
            offset: Offset(partition.fetch_offset),
            max_bytes: partition.partition_max_bytes,
            leader_epoch: epoch(partition.current_leader_epoch),
            last_fetched_epoch: epoch(partition.last_fetched_epoch),
            log_start: (0 <= partition.log_start_offset)
                .then_some(LogStart(Offset(partition.log_start_offset))),
        };
        (key, wanted)
    };
    let mut wanted: Vec<(PartitionKey, PartitionFetchParams)> = Vec::new();
    let mut places: BTreeMap<PartitionKey, usize> = BTreeMap::new();
    for topic in topics {
        let named = topic_key(v, &topic.topic, topic.topic_id);
        for partition in &topic.partitions {
            let (key, what) = of_partition(&named, partition);
            // A partition named twice is read once, in its first place, as it was named last: a small request must not
            // have the same records read, and sent, ten thousand times.
            match places.entry(key.clone()) {
                Entry::Occupied(place) => wanted[*place.get()].1 = what,
                Entry::Vacant(place) => {
                    place.insert(wanted.len());
                    wanted.push((key, what));
                }
            }
        }
    }
    wanted
}

fn forgotten(v: i16, request: &FetchRequest) -> Vec<PartitionKey> {
    request
        .forgotten_topics_data
        .iter()
        .flat_map(|topic| {
            let key = topic_key(v, &topic.topic, topic.topic_id);
            let keyed = move |index: &i32| PartitionKey {
                topic: key.clone(),
                index: PartitionIndex(*index),
            };
            topic.partitions.iter().map(keyed)
        })
        .collect()
}

async fn answer(
    call: Call,
    header: RequestHeader,
    context: FetchContext,
    reading: Reading,
    max_wait: Duration,
) -> Answer {
    let (mut reads, due) = read_all(&call, &context, &reading, max_wait, Round::First);
    if !due {
        reads = wait(&call, &context, &reading, max_wait, reads).await;
    }
    reads.iter().for_each(|read| count(reading.reader, read));
    if let Some(throttled) = Throttled::of(&call, reading.reader) {
        reads.iter().flatten().for_each(|read| throttled.charge(read));
    }
    if let Nearby::Follower(id) = reading.nearby {
        for read in reads.iter().flatten().filter(|read| read.diverging.is_none()) {
            let mut followers = read.hosted.followers.lock();
            followers.record_sent_high_watermark(id, read.leader_epoch, read.watermark);
        }
    }
    let noted: Vec<_> = context
        .partitions()
        .iter()
        .zip(&reads)
        .map(|((key, _), read)| (key.clone(), fetch_answer::noted(read)))
        .collect();
    let listings = call.node.fetch_sessions.answered(&context, &noted, &call.image);
    let mut listed: Vec<_> = context
        .partitions()
        .iter()
        .zip(reads)
        .zip(listings)
        .filter(|(_, listing)| *listing == ResponseInclusion::Included)
        .map(|(((key, _), read), _)| (key, read))
        .collect();
    // What is not there stands behind what was read (F-2).
    listed.sort_by_key(|(_, read)| {
        read.as_ref()
            .is_err_and(|failure| failure.resolved == Resolved::No)
    });
    let asked_by = match reading.reader {
        FetchClient::Follower { .. } => AskedBy::Follower,
        FetchClient::Consumer { .. } => AskedBy::Client,
    };
    fetch_answer::assemble(&call, &header, context.session(), listed.into_iter(), asked_by)
}

/// Counts what a partition gave.
fn count(reader: FetchClient, read: &Result<Read, Failure>) {
    match (read, reader) {
        (Ok(read), FetchClient::Follower { .. }) => read.hosted.traffic.replicated_out(read.size() as u64),
        (Ok(read), FetchClient::Consumer { .. }) => read.hosted.traffic.consumed(read.size() as u64),
        (
            Err(Failure {
                broken: Some(hosted), ..
            }),
            _,
        ) => hosted.traffic.fetch_failed(),
        (Err(_), _) => {}
    }
}

/// Whether a follower's fetch is reported to the lane: once a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    First,
    Again,
}

/// Reads all partitions in order; says whether the answer is due (F-11, F-12).
fn read_all(
    call: &Call,
    context: &FetchContext,
    reading: &Reading,
    max_wait: Duration,
    round: Round,
) -> (Vec<Result<Read, Failure>>, bool) {
    let mut budget = FetchBudget::new(reading.sizes);
    let mut outcome = ReadOutcome::Normal;
    let partitions = context.partitions();
    let mut reads = Vec::with_capacity(partitions.len());
    let mut throttled = Throttled::of(call, reading.reader);
    for (key, wanted) in partitions {
        let mut read = match reading.nonsense {
            Some(code) => Err(Failure::plain(code)),
            None => fetch_read::read(call, reading, key, wanted, &budget),
        };
        match &mut read {
            Ok(read) => {
                if let Some(throttled) = &mut throttled {
                    throttled.hold_back(read, wanted.offset);
                }
                budget.consume(read.size() as u64);
                if read.diverging.is_some() || read.preferred.is_some() {
                    outcome = ReadOutcome::RespondImmediately;
                } else if let (FetchClient::Follower { id, epoch }, Round::First) = (reading.reader, round) {
                    fetch_read::report(call, reading, id, epoch, wanted, read);
                }
                if let Nearby::Follower(id) = reading.nearby
                    && read
                        .hosted
                        .followers
                        .lock()
                        .needs_high_watermark(id, read.watermark)
                {
                    outcome = ReadOutcome::RespondImmediately;
                }
            }
            Err(_) => outcome = ReadOutcome::RespondImmediately,
        }
        reads.push(read);
    }
    let due = budget.should_respond_now(max_wait, partitions.len(), outcome);
    (reads, due)
}

/// Waits until enough is there, something must be told, or the time is over (F-13).
async fn wait(
    call: &Call,
    context: &FetchContext,
    reading: &Reading,
    max_wait: Duration,
    first: Vec<Result<Read, Failure>>,
) -> Vec<Result<Read, Failure>> {
    let bound = match reading.reader {
        FetchClient::Follower { .. } => FetchIsolation::LogEnd,
        FetchClient::Consumer {
            isolation: IsolationLevel::ReadCommitted,
            ..
        } => FetchIsolation::LastStable,
        FetchClient::Consumer {
            isolation: IsolationLevel::ReadUncommitted,
            ..
        } => FetchIsolation::HighWatermark,
    };
    let waiting = Waiting::register(call, first, bound);
    if let Nearby::Follower(_) = reading.nearby {
        waiting.add(FetchIsolation::HighWatermark);
    }
    let deadline = tokio::time::sleep(max_wait);
    tokio::pin!(deadline);
    loop {
        tokio::select! {
            () = waiting.woken.notified() => {}
            () = &mut deadline => return read_all(call, context, reading, Duration::ZERO, Round::Again).0,
        }
        // Whatever happens from here on leaves a permit.
        let (reads, due) = read_all(call, context, reading, max_wait, Round::Again);
        if due {
            return reads;
        }
    }
}

/// A fetch registered at its partitions, taken out when it is dropped.
struct Waiting {
    woken: Arc<Notify>,
    partitions: Vec<(Arc<Hosted>, Looked)>,
    _counted: WaitCount,
}

impl Waiting {
    /// Where it has read; with a failure among them it would not wait.
    fn register(call: &Call, reads: Vec<Result<Read, Failure>>, bound: FetchIsolation) -> Waiting {
        let woken = Arc::new(Notify::new());
        let partitions = reads
            .into_iter()
            .flatten()
            .map(|read| (read.hosted, read.looked))
            .collect();
        let waiting = Waiting {
            woken,
            partitions,
            _counted: call.node.metrics.waiting.fetch(),
        };
        waiting.add(bound);
        waiting
    }

    /// It is woken whenever this bound of a partition moves.
    fn add(&self, bound: FetchIsolation) {
        for (hosted, looked) in &self.partitions {
            hosted.waits.add(bound, &self.woken, *looked);
        }
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        for (hosted, _) in &self.partitions {
            hosted.waits.withdraw(&self.woken);
        }
    }
}

impl Refusable for FetchRequest {
    fn refused(&self, call: &Call, code: ErrorCode) -> Option<FetchResponse> {
        let v = call.version.0;
        let failed: Vec<_> = wanted(v, &self.topics);
        let reads = failed.iter().map(|(key, _)| (key, Err(Failure::plain(code))));
        Some(FetchResponse {
            error_code: code,
            ..fetch_answer::response(call, None, reads).0
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_stands_there_twice_is_read_once_as_it_was_named_last() {
        let partition = |partition, fetch_offset| FetchPartition {
            partition,
            fetch_offset,
            ..Default::default()
        };
        let topic = |partitions| FetchTopic {
            topic: "t".into(),
            partitions,
            ..Default::default()
        };
        let topics = [
            topic(vec![partition(1, 5), partition(0, 6), partition(1, 7)]),
            topic(vec![partition(1, 8)]),
        ];

        let read: Vec<(i32, i64)> = wanted(12, &topics)
            .into_iter()
            .map(|(key, wanted)| (key.index.0, wanted.offset.0))
            .collect();

        assert_eq!(read, [(1, 8), (0, 6)]);
    }
}
