//! Fetch: selects the partitions to read, waits for data, and assembles the response (F-1 to F-22).
//!
//! Records are never copied: a response refers to slices of segment files.
//!
//! This module must not change a replica. The replica's lane is notified of follower fetches.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::{
    ClientMetadata, FetchBudget, FetchClient, FetchIsolation, FetchLimits, IsolationLevel, ReadOutcome,
};
use broker_core::fetch_session::{
    FetchContext, PartitionFetchParams, PartitionKey, ReaderKind, ResponseInclusion, SessionFetchRequest,
    SessionRequest, TopicKey, TopicNaming,
};
use broker_core::offsets::LogStart;
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};
use tokio::sync::Notify;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use wire::{ErrorCode, RequestHeader};

use super::fetch_from_follower::RackRole;
use super::fetch_read::{self, FetchParams, PartitionFetchError, PartitionRead, Resolved};
use super::fetch_response;
use super::fetch_throttle::FollowerThrottle;
use crate::errors;
use crate::handlers::context::{ErrorResponse, RequestContext};
use crate::handlers::response::{
    HandlerResult, HandlerState, in_flight, respond_throttled, throttle_time_ms,
};
use crate::metrics::{GaugeGuard, Requester};
use crate::storage::delayed_fetch::WakeCounts;
use crate::storage::partition_handle::PartitionHandle;

/// First version that names topics by id.
pub(super) const TOPIC_IDS_MIN_VERSION: i16 = 13;
/// First version whose consumers can fetch from a follower (F-4).
const CLIENT_METADATA_MIN_VERSION: i16 = 11;
/// First version with a separate replica state struct.
const REPLICA_STATE_MIN_VERSION: i16 = 15;

/// Starts handling a Fetch request.
pub fn start(ctx: RequestContext, header: RequestHeader, request: FetchRequest) -> HandlerState {
    let version = ctx.version.0;
    let reader = parse_reader(version, &request);
    let kind = match reader {
        FetchClient::Consumer { .. } => ReaderKind::Consumer,
        FetchClient::Follower { .. } => ReaderKind::Follower,
    };
    if let FetchClient::Follower { id, .. } = reader
        && !ctx.authorize_as_broker(id)
    {
        let rejected = request.error_response(&ctx, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
        return HandlerState::Completed(rejected.map_or(HandlerResult::Close, |response| {
            respond_throttled(&header, ctx.version, &ctx.meter, response)
        }));
    }
    let throttle = match kind {
        ReaderKind::Consumer => ctx.meter.fetch_throttle(),
        ReaderKind::Follower => None,
    };
    let requested = SessionFetchRequest {
        session_request: match SessionRequest::from_id_and_epoch(request.session_id, request.session_epoch) {
            // Clients do not accept a response without partitions as the start of a session.
            SessionRequest::Create { close: drop } if throttle.is_some() => {
                SessionRequest::Sessionless { close: drop }
            }
            session_request => session_request,
        },
        naming: if version < TOPIC_IDS_MIN_VERSION {
            TopicNaming::ByName
        } else {
            TopicNaming::ById
        },
        reader: kind,
        partitions: requested_partitions(version, &request.topics),
        forgotten: forgotten_partitions(version, &request),
    };
    // Only a new session needs a random ID, which costs a system call.
    let new_session_id = match requested.session_request {
        SessionRequest::Create { .. } => ctx.node.entropy.below(1 << 31) as i32,
        SessionRequest::Sessionless { .. } | SessionRequest::Incremental { .. } => 0,
    };
    let fetch_ctx = match ctx
        .node
        .fetch_sessions
        .context(requested, new_session_id, ctx.node.now())
    {
        Ok(fetch_ctx) => fetch_ctx,
        Err(refusal) => {
            let response = FetchResponse {
                error_code: errors::code_for_session(&refusal),
                ..Default::default()
            };
            return HandlerState::Completed(respond_throttled(&header, ctx.version, &ctx.meter, response));
        }
    };
    if let Some(throttle) = throttle {
        return HandlerState::Completed(throttled_response(&ctx, &header, &fetch_ctx, throttle));
    }
    let params = fetch_params(&ctx, &request, reader, kind, &fetch_ctx);
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    in_flight(complete_fetch(ctx, header, fetch_ctx, params, max_wait))
}

fn fetch_params(
    ctx: &RequestContext,
    request: &FetchRequest,
    reader: FetchClient,
    kind: ReaderKind,
    fetch_ctx: &FetchContext,
) -> FetchParams {
    let bytes = |bytes: i32| u64::try_from(bytes).unwrap_or(0);
    FetchParams {
        reader,
        rack_role: RackRole::for_request(ctx, reader, &request.rack_id),
        session: fetch_ctx.session(),
        sizes: FetchLimits {
            request_max: Some(bytes(request.max_bytes)),
            broker_max: u64::from(ctx.node.settings.limits.fetch_bytes_max),
            quota_max: ctx.meter.fetch_bytes_max(),
            min_bytes: bytes(request.min_bytes),
        },
        param_error: validate_params(request),
        unauthorized_topics: fetch_read::unauthorized_topics(ctx, kind, fetch_ctx.partitions()),
    }
}

/// Builds the empty response for a throttled consumer. Its fetch session stays valid.
fn throttled_response(
    ctx: &RequestContext,
    header: &RequestHeader,
    fetch_ctx: &FetchContext,
    throttle: Duration,
) -> HandlerResult {
    let response = FetchResponse {
        session_id: fetch_ctx.session().map_or(0, |session| session.0),
        throttle_time_ms: throttle_time_ms(throttle),
        ..Default::default()
    };
    respond_throttled(header, ctx.version, &ctx.meter, response)
}

fn validate_params(request: &FetchRequest) -> Option<ErrorCode> {
    if request.max_bytes < 0 {
        return Some(errors::NEGATIVE_FETCH_SIZE);
    }
    (!(0..=1).contains(&request.isolation_level)).then_some(errors::UNKNOWN_ISOLATION)
}

fn parse_reader(version: i16, request: &FetchRequest) -> FetchClient {
    let (id, epoch) = if version < REPLICA_STATE_MIN_VERSION {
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
        client_metadata: if version < CLIENT_METADATA_MIN_VERSION {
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

fn topic_key(version: i16, name: &str, id: ids::Uuid) -> TopicKey {
    if version < TOPIC_IDS_MIN_VERSION {
        TopicKey::Name(name.into())
    } else {
        TopicKey::Id(ids::TopicId(id))
    }
}

fn requested_partitions(version: i16, topics: &[FetchTopic]) -> Vec<(PartitionKey, PartitionFetchParams)> {
    let convert = |topic: &TopicKey, partition: &FetchPartition| {
        let key = PartitionKey {
            topic: topic.clone(),
            index: PartitionIndex(partition.partition),
        };
        // Any negative epoch means unknown (F-3).
        let epoch = |epoch: i32| (0 <= epoch).then_some(LeaderEpoch(epoch));
        let requested = PartitionFetchParams {
            offset: Offset(partition.fetch_offset),
            max_bytes: partition.partition_max_bytes,
            leader_epoch: epoch(partition.current_leader_epoch),
            last_fetched_epoch: epoch(partition.last_fetched_epoch),
            log_start: (0 <= partition.log_start_offset)
                .then_some(LogStart(Offset(partition.log_start_offset))),
        };
        (key, requested)
    };
    let mut requested: Vec<(PartitionKey, PartitionFetchParams)> = Vec::new();
    let mut indexes: BTreeMap<PartitionKey, usize> = BTreeMap::new();
    for topic in topics {
        let named = topic_key(version, &topic.topic, topic.topic_id);
        for partition in &topic.partitions {
            let (key, params) = convert(&named, partition);
            // A repeated partition is read once, at its first position and with its last parameters, so that a small
            // request cannot read and send the same records ten thousand times.
            match indexes.entry(key.clone()) {
                Entry::Occupied(index) => requested[*index.get()].1 = params,
                Entry::Vacant(index) => {
                    index.insert(requested.len());
                    requested.push((key, params));
                }
            }
        }
    }
    requested
}

fn forgotten_partitions(version: i16, request: &FetchRequest) -> Vec<PartitionKey> {
    request
        .forgotten_topics_data
        .iter()
        .flat_map(|topic| {
            let key = topic_key(version, &topic.topic, topic.topic_id);
            let keyed = move |index: &i32| PartitionKey {
                topic: key.clone(),
                index: PartitionIndex(*index),
            };
            topic.partitions.iter().map(keyed)
        })
        .collect()
}

async fn complete_fetch(
    ctx: RequestContext,
    header: RequestHeader,
    fetch_ctx: FetchContext,
    params: FetchParams,
    max_wait: Duration,
) -> HandlerResult {
    let (mut reads, is_complete) = read_all(&ctx, &fetch_ctx, &params, max_wait, ReadPass::First);
    if !is_complete {
        reads = wait_for_data(&ctx, &fetch_ctx, &params, max_wait, reads).await;
    }
    reads.iter().for_each(|read| record_traffic(params.reader, read));
    if let Some(follower_throttle) = FollowerThrottle::for_reader(&ctx, params.reader) {
        reads
            .iter()
            .flatten()
            .for_each(|read| follower_throttle.record(read));
    }
    if let RackRole::Follower(id) = params.rack_role {
        for read in reads.iter().flatten().filter(|read| read.diverging.is_none()) {
            let mut followers = read.handle.followers.lock();
            followers.record_sent_high_watermark(id, read.leader_epoch, read.high_watermark);
        }
    }
    let summaries: Vec<_> = fetch_ctx
        .partitions()
        .iter()
        .zip(&reads)
        .map(|((key, _), read)| (key.clone(), fetch_response::session_summary(read)))
        .collect();
    let listings = ctx
        .node
        .fetch_sessions
        .record_response(&fetch_ctx, &summaries, &ctx.image);
    let mut listed: Vec<_> = fetch_ctx
        .partitions()
        .iter()
        .zip(reads)
        .zip(listings)
        .filter(|(_, listing)| *listing == ResponseInclusion::Included)
        .map(|(((key, _), read), _)| (key, read))
        .collect();
    // Unknown partitions come after those that were read (F-2).
    listed.sort_by_key(|(_, read)| {
        read.as_ref()
            .is_err_and(|failure| failure.resolved == Resolved::No)
    });
    let requester = match params.reader {
        FetchClient::Follower { .. } => Requester::Follower,
        FetchClient::Consumer { .. } => Requester::Client,
    };
    fetch_response::encode_response(&ctx, &header, fetch_ctx.session(), listed.into_iter(), requester)
}

/// Records the traffic metrics of one partition read.
fn record_traffic(reader: FetchClient, read: &Result<PartitionRead, PartitionFetchError>) {
    match (read, reader) {
        (Ok(read), FetchClient::Follower { .. }) => read.handle.traffic.replicated_out(read.size() as u64),
        (Ok(read), FetchClient::Consumer { .. }) => read.handle.traffic.consumed(read.size() as u64),
        (
            Err(PartitionFetchError {
                failed_log: Some(handle),
                ..
            }),
            _,
        ) => handle.traffic.fetch_failed(),
        (Err(_), _) => {}
    }
}

/// Distinguishes the first read of a request, which alone reports a follower's fetch to the lane.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadPass {
    First,
    Retry,
}

/// Reads all partitions in order. Also returns true if the response should be sent now (F-11, F-12).
fn read_all(
    ctx: &RequestContext,
    fetch_ctx: &FetchContext,
    params: &FetchParams,
    max_wait: Duration,
    pass: ReadPass,
) -> (Vec<Result<PartitionRead, PartitionFetchError>>, bool) {
    let mut budget = FetchBudget::new(params.sizes);
    let mut outcome = ReadOutcome::Normal;
    let partitions = fetch_ctx.partitions();
    let mut reads = Vec::with_capacity(partitions.len());
    let mut follower_throttle = FollowerThrottle::for_reader(ctx, params.reader);
    for (key, requested) in partitions {
        let mut read = match params.param_error {
            Some(code) => Err(PartitionFetchError::new(code)),
            None => fetch_read::read(ctx, params, key, requested, &budget),
        };
        match &mut read {
            Ok(read) => {
                if let Some(follower_throttle) = &mut follower_throttle {
                    follower_throttle.maybe_throttle(read, requested.offset);
                }
                budget.consume(read.size() as u64);
                if read.slice.as_ref().is_some_and(|slice| slice.is_in_older_segment) {
                    outcome = ReadOutcome::RespondImmediately;
                }
                if read.diverging.is_some() || read.preferred_read_replica.is_some() {
                    outcome = ReadOutcome::RespondImmediately;
                } else if let (FetchClient::Follower { id, epoch }, ReadPass::First) = (params.reader, pass) {
                    fetch_read::report_follower_fetch(ctx, params, id, epoch, requested, read);
                }
                if let RackRole::Follower(id) = params.rack_role
                    && read
                        .handle
                        .followers
                        .lock()
                        .needs_high_watermark(id, read.high_watermark)
                {
                    outcome = ReadOutcome::RespondImmediately;
                }
            }
            Err(_) => outcome = ReadOutcome::RespondImmediately,
        }
        reads.push(read);
    }
    let is_complete = budget.should_respond_now(max_wait, partitions.len(), outcome);
    (reads, is_complete)
}

/// Waits until there is enough data, a result needs an immediate response, or `max_wait` expires (F-13).
async fn wait_for_data(
    ctx: &RequestContext,
    fetch_ctx: &FetchContext,
    params: &FetchParams,
    max_wait: Duration,
    first: Vec<Result<PartitionRead, PartitionFetchError>>,
) -> Vec<Result<PartitionRead, PartitionFetchError>> {
    let bound = match params.reader {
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
    let delayed = DelayedFetch::register(ctx, first, bound);
    if let RackRole::Follower(_) = params.rack_role {
        delayed.watch(FetchIsolation::HighWatermark);
    }
    let deadline = tokio::time::sleep(max_wait);
    tokio::pin!(deadline);
    loop {
        tokio::select! {
            () = delayed.notify.notified() => {}
            () = &mut deadline => return read_all(ctx, fetch_ctx, params, Duration::ZERO, ReadPass::Retry).0,
        }
        // Any event from here on stores a permit, so no wakeup is lost.
        let (reads, is_complete) = read_all(ctx, fetch_ctx, params, max_wait, ReadPass::Retry);
        if is_complete {
            return reads;
        }
    }
}

/// A fetch registered with its partitions. Dropping it unregisters it.
struct DelayedFetch {
    notify: Arc<Notify>,
    partitions: Vec<(Arc<PartitionHandle>, WakeCounts)>,
    _gauge: GaugeGuard,
}

impl DelayedFetch {
    /// Registers with the partitions that were read. A fetch with a failed read never waits.
    fn register(
        ctx: &RequestContext,
        reads: Vec<Result<PartitionRead, PartitionFetchError>>,
        bound: FetchIsolation,
    ) -> DelayedFetch {
        let notify = Arc::new(Notify::new());
        let partitions = reads
            .into_iter()
            .flatten()
            .map(|read| (read.handle, read.wake_counts))
            .collect();
        let delayed = DelayedFetch {
            notify,
            partitions,
            _gauge: ctx.node.metrics.purgatory.fetch(),
        };
        delayed.watch(bound);
        delayed
    }

    /// Wakes the fetch whenever this bound advances in one of its partitions.
    fn watch(&self, bound: FetchIsolation) {
        for (handle, wake_counts) in &self.partitions {
            handle.delayed_fetches.register(bound, &self.notify, *wake_counts);
        }
    }
}

impl Drop for DelayedFetch {
    fn drop(&mut self) {
        for (handle, _) in &self.partitions {
            handle.delayed_fetches.unregister(&self.notify);
        }
    }
}

impl ErrorResponse for FetchRequest {
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<FetchResponse> {
        let version = ctx.version.0;
        let failed: Vec<_> = requested_partitions(version, &self.topics);
        let reads = failed
            .iter()
            .map(|(key, _)| (key, Err(PartitionFetchError::new(code))));
        Some(FetchResponse {
            error_code: code,
            ..fetch_response::build_response(ctx, None, reads).0
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_partition_is_read_once_with_its_last_parameters() {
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

        let read: Vec<(i32, i64)> = requested_partitions(12, &topics)
            .into_iter()
            .map(|(key, requested)| (key.index.0, requested.offset.0))
            .collect();

        assert_eq!(read, [(1, 8), (0, 6)]);
    }
}
