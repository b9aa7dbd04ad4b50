//! Fetch: parses the request and selects the partitions to read (F-1 to F-22).
//!
//! Records are never copied: a response refers to slices of segment files.
//!
//! This module must not change a replica. The replica's lane is notified of follower fetches.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::{ClientMetadata, FetchClient, FetchLimits, IsolationLevel};
use broker_core::fetch_session::{
    FetchContext, PartitionFetchParams, PartitionKey, ReaderKind, SessionFetchRequest, SessionRefusal,
    SessionRequest, TopicKey, TopicNaming,
};
use broker_core::offsets::LogStart;
use broker_partitions::delayed_fetch::FetchWatcher;
use broker_partitions::error_codes;
use broker_requests::authorization_cache::CacheVersion;
use broker_requests::context::RequestContext;
use broker_requests::response::{
    HandlerResult, HandlerState, HandlerStep, in_flight, respond_throttled, throttle_time_ms,
};
use futures::FutureExt as _;
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};
use server::ErrorResponse;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use wire::{ErrorCode, RequestHeader};

use super::fetch_from_follower::RackRole;
use super::fetch_read::{self, FetchParams, PartitionFetchError};
use super::local::Local;
use super::{fetch_response, fetch_wait};
use crate::fetch_sessions::{FetchSessions, ReadScope};

/// First version that names topics by id.
pub(super) const TOPIC_IDS_MIN_VERSION: i16 = 13;
/// First version whose consumers can fetch from a follower (F-4).
const CLIENT_METADATA_MIN_VERSION: i16 = 11;
/// First version with a separate replica state struct.
const REPLICA_STATE_MIN_VERSION: i16 = 15;

/// Starts handling a Fetch request.
pub fn start(
    ctx: RequestContext,
    sessions: &Arc<FetchSessions>,
    header: RequestHeader,
    request: FetchRequest,
) -> HandlerState {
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
    let (fetch_ctx, watcher) = match resolve_session(&ctx, sessions, &request, reader, requested) {
        Ok(resolved) => resolved,
        Err(refusal) => {
            let response = FetchResponse {
                error_code: error_codes::code_for_session(&refusal),
                ..Default::default()
            };
            return HandlerState::Completed(respond_throttled(&header, ctx.version, &ctx.meter, response));
        }
    };
    if let Some(throttle) = throttle {
        return HandlerState::Completed(throttled_response(&ctx, &header, &fetch_ctx, throttle));
    }
    let params = fetch_params(&ctx, sessions, &request, reader, watcher, &fetch_ctx);
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let completion = fetch_wait::complete_fetch(ctx, header, fetch_ctx, params, max_wait);
    in_flight(Box::pin(completion.map(HandlerStep::Completed)))
}

fn resolve_session(
    ctx: &RequestContext,
    sessions: &Arc<FetchSessions>,
    request: &FetchRequest,
    reader: FetchClient,
    requested: SessionFetchRequest,
) -> Result<(FetchContext, Arc<FetchWatcher>), SessionRefusal> {
    // Only a new session needs a random ID, which costs a system call.
    let new_session_id = match requested.session_request {
        SessionRequest::Create { .. } => ctx.node.entropy.below(1 << 31) as i32,
        SessionRequest::Sessionless { .. } | SessionRequest::Incremental { .. } => 0,
    };
    let CacheVersion {
        acls_offset, peer, ..
    } = ctx.cache_version();
    let rack = request.rack_id.clone();
    let is_valid = validate_params(request).is_none();
    let scope = ReadScope {
        reader,
        rack,
        is_valid,
        peer,
        acls_offset,
    };
    let forgotten = requested.forgotten.clone();
    let now = ctx.node.now();
    let (fetch_ctx, watcher) = sessions.context(requested, scope, new_session_id, now)?;
    if matches!(reader, FetchClient::Follower { .. }) {
        fetch_read::unsubscribe(ctx, &watcher, &forgotten);
        watcher.on_request(now);
    }
    Ok((fetch_ctx, watcher))
}

fn fetch_params(
    ctx: &RequestContext,
    sessions: &Arc<FetchSessions>,
    request: &FetchRequest,
    reader: FetchClient,
    watcher: Arc<FetchWatcher>,
    fetch_ctx: &FetchContext,
) -> FetchParams {
    let bytes = |bytes: i32| u64::try_from(bytes).unwrap_or(0);
    FetchParams {
        reader,
        rack_role: RackRole::for_request(ctx, reader, &request.rack_id),
        sessions: Arc::clone(sessions),
        session: fetch_ctx.session(),
        sizes: FetchLimits {
            request_max: Some(bytes(request.max_bytes)),
            broker_max: u64::from(ctx.node.settings.limits.fetch_bytes_max),
            quota_max: ctx.meter.fetch_bytes_max(),
            min_bytes: bytes(request.min_bytes),
        },
        param_error: validate_params(request),
        watcher,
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
        return Some(error_codes::NEGATIVE_FETCH_SIZE);
    }
    (!(0..=1).contains(&request.isolation_level)).then_some(error_codes::UNKNOWN_ISOLATION)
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
    if id >= 0 {
        return FetchClient::Follower {
            id: BrokerId(id),
            epoch: (epoch >= 0).then_some(BrokerEpoch(epoch)),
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
        let epoch = |epoch: i32| (epoch >= 0).then_some(LeaderEpoch(epoch));
        let requested = PartitionFetchParams {
            offset: Offset(partition.fetch_offset),
            max_bytes: partition.partition_max_bytes,
            leader_epoch: epoch(partition.current_leader_epoch),
            last_fetched_epoch: epoch(partition.last_fetched_epoch),
            log_start: (partition.log_start_offset >= 0)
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

impl ErrorResponse<RequestContext, Local> for FetchRequest {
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
