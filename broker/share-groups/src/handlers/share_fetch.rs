//! ShareFetch (H-1, H-3): applies the acknowledgements, and then acquires records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group;
use broker_metrics::Requester;
use broker_metrics::client_traffic::Role;
use broker_requests::context::RequestContext;
use broker_requests::response::{self, HandlerState, HandlerStep};
use bytes::Bytes;
use coordinator_shard::encoding::partition_ids;
use ids::{PartitionId, PartitionIndex, TopicId};
use local_log::FileSlice;
use server::ErrorResponse;
use share_groups_core::{AcquireBudget, AcquireMode, SessionEpoch, SessionKey, SessionRefusal};
use wire::messages::share_fetch::{
    AcquiredRecords, FetchPartition, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchRequest,
    ShareFetchResponse, ShareFetchableTopicResponse,
};
use wire::{ErrorCode, Records, RequestHeader};

use super::access::{self, LeaderHints};
use super::acknowledgements::{self, Parsed};
use super::local::Local;
use super::session;
use crate::fetch::{Delivery, FetchResults, ShareFetch};
use crate::handle::Session;
use crate::registry::ShareRegistry;

/// Starts handling the request.
pub fn start(
    ctx: RequestContext,
    share: Arc<ShareRegistry>,
    header: RequestHeader,
    request: ShareFetchRequest,
) -> HandlerState {
    ctx.node.metrics.share.fetch_requests.inc();
    response::in_flight(Box::pin(async move {
        let result = fetch(&ctx, &share, &request).await;
        let (response, slices) = result.unwrap_or_else(|error| (error_response(error), Vec::new()));
        HandlerStep::Completed(response::respond_with_records(
            &header,
            ctx.version,
            &ctx.meter,
            (response, &slices),
            Requester::Client,
        ))
    }))
}

async fn fetch(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    request: &ShareFetchRequest,
) -> Result<(ShareFetchResponse, Vec<FileSlice>), ApiError> {
    let arrived_at = ctx.node.now();
    let key = session::key(
        ctx,
        share,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    )?;
    let mode = acquire_mode(request)?;
    let acknowledgements = parse_acknowledgements(request);
    let epoch = SessionEpoch(request.share_session_epoch);
    if epoch == SessionEpoch::OPEN && !acknowledgements.is_empty() {
        return Err(ApiError::new(
            ErrorCode::INVALID_REQUEST,
            "a request that opens a session cannot acknowledge",
        ));
    }
    let max_wait = Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0));
    let joined = join_session(ctx, share, &key, request);
    if joined
        .as_ref()
        .is_err_and(|refusal| *refusal == SessionRefusal::LimitReached)
    {
        // Delay the error, because the client retries without a backoff.
        task::sleep(max_wait).await;
    }
    let (session, partitions) = joined.map_err(session::api_error)?;
    let config = share.config(&ctx.image, &key.group);
    let acknowledged = acknowledgements::apply(ctx, share, &key, &config, acknowledgements).await;
    let mut fetched = FetchResults::new();
    if epoch == SessionEpoch::CLOSE {
        share.close_session(&session);
    } else if request.max_records > 0 && request.max_bytes > 0 {
        let mut allowed = partitions;
        allowed.retain(|id| {
            access::check_topic(ctx, id.topic)
                .map_err(|code| fetched.push((*id, Err(code))))
                .is_ok()
        });
        let fetch = ShareFetch {
            share,
            session: &session,
            config: &config,
            arrived_at,
            max_wait: if allowed.is_empty() {
                Duration::ZERO
            } else {
                max_wait
            },
            bytes_min: request.min_bytes.try_into().unwrap_or(0),
            bytes_left: request.max_bytes.unsigned_abs().min(share.fetch_bytes_max),
            budget: AcquireBudget::new(mode, request.max_records.into()),
        };
        fetched = fetch.run(&allowed, fetched).await;
    }
    let requested = (epoch != SessionEpoch::CLOSE).then(|| requested_partitions(request));
    let named = requested.into_iter().flatten().map(|(id, _)| id);
    let (mut response, slices) = build_response(ctx, named, acknowledged, fetched);
    response.acquisition_lock_timeout_ms = group::millis(config.delivery.lock_duration);
    Ok((response, slices))
}

fn acquire_mode(request: &ShareFetchRequest) -> Result<AcquireMode, ApiError> {
    let limits = [
        request.max_wait_ms,
        request.min_bytes,
        request.max_bytes,
        request.max_records,
    ];
    let problem = match request.share_acquire_mode {
        _ if request.is_renew_ack && limits != [0; 4] => "a request that renews locks cannot fetch or wait",
        0 => return Ok(AcquireMode::BatchOptimized(request.batch_size.into())),
        1 => return Ok(AcquireMode::RecordLimit),
        _ => "the acquire mode is unknown",
    };
    Err(ApiError::new(ErrorCode::INVALID_REQUEST, problem))
}

/// Returns the request's session with its partitions in fetch order.
fn join_session(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    key: &SessionKey,
    request: &ShareFetchRequest,
) -> Result<(Arc<Session>, Vec<PartitionId>), SessionRefusal> {
    let session = match SessionEpoch(request.share_session_epoch) {
        SessionEpoch::OPEN => session::open(ctx, share, key.clone())?,
        epoch => session::resume(share, key, epoch)?,
    };
    let added: Vec<_> = requested_partitions(request).map(|(id, _)| id).collect();
    let forgotten = request.forgotten_topics_data.iter();
    let forgotten: Vec<_> = forgotten
        .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
        .collect();
    let partitions = share.sessions.lock().update_partitions(key, &added, &forgotten);
    partitions
        .inspect_err(|_| share.close_session(&session))
        .map(|partitions| (Arc::clone(&session), partitions))
}

fn requested_partitions(request: &ShareFetchRequest) -> impl Iterator<Item = (PartitionId, &FetchPartition)> {
    request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            (
                PartitionId {
                    topic: TopicId(topic.topic_id),
                    index: PartitionIndex(partition.partition_index),
                },
                partition,
            )
        })
    })
}

fn parse_acknowledgements(request: &ShareFetchRequest) -> Vec<(PartitionId, Parsed)> {
    let acknowledging =
        requested_partitions(request).filter(|(_, partition)| !partition.acknowledgement_batches.is_empty());
    let parsed = acknowledging.map(|(id, partition)| {
        let batches = partition.acknowledgement_batches.iter();
        let batches = batches.map(|batch| {
            (
                batch.first_offset,
                batch.last_offset,
                &batch.acknowledge_types[..],
            )
        });
        (id, acknowledgements::parse(batches, request.is_renew_ack))
    });
    parsed.collect()
}

/// Lists the partitions that the request names, and those of its session that have records or an error.
fn build_response(
    ctx: &RequestContext,
    named: impl Iterator<Item = PartitionId>,
    acknowledged: BTreeMap<PartitionId, ApiError>,
    fetched: FetchResults,
) -> (ShareFetchResponse, Vec<FileSlice>) {
    let empty = || PartitionData {
        records: Records::Bytes(Bytes::new()),
        ..Default::default()
    };
    let mut partitions: BTreeMap<PartitionId, PartitionData> = named.map(|id| (id, empty())).collect();
    for (id, error) in acknowledged {
        let data = partitions.entry(id).or_insert_with(empty);
        data.acknowledge_error_code = error.code;
        data.acknowledge_error_message = error.message;
    }
    let mut slices = Vec::new();
    let mut hints = LeaderHints::default();
    for (id, result) in fetched {
        count_traffic(
            ctx,
            id.topic,
            result.as_ref().map(|delivery| delivery.slice.size_bytes),
        );
        let data = partitions.entry(id).or_insert_with(empty);
        match result {
            Ok(delivery) => add_delivery(data, delivery, &mut slices),
            Err(code) => {
                ctx.node
                    .metrics
                    .share
                    .failed_fetches
                    .inc_by(code.is_error().into());
                let (leader_id, leader_epoch) = hints.add(ctx, id, code);
                data.error_code = code;
                data.current_leader = LeaderIdAndEpoch {
                    leader_id,
                    leader_epoch,
                };
            }
        }
    }
    let responses = group_by_topic(partitions);
    let endpoints = hints.endpoints(ctx).into_iter();
    let node_endpoints = endpoints
        .map(|(node_id, host, port, rack)| NodeEndpoint {
            node_id,
            host,
            port,
            rack,
        })
        .collect();
    (
        ShareFetchResponse {
            responses,
            node_endpoints,
            ..Default::default()
        },
        slices,
    )
}

fn group_by_topic(partitions: BTreeMap<PartitionId, PartitionData>) -> Vec<ShareFetchableTopicResponse> {
    let mut responses: Vec<ShareFetchableTopicResponse> = Vec::new();
    for (id, mut data) in partitions {
        data.partition_index = id.index.0;
        match responses.last_mut().filter(|topic| topic.topic_id == id.topic.0) {
            Some(topic) => topic.partitions.push(data),
            None => responses.push(ShareFetchableTopicResponse {
                topic_id: id.topic.0,
                partitions: vec![data],
            }),
        }
    }
    responses
}

fn add_delivery(data: &mut PartitionData, delivery: Delivery, slices: &mut Vec<FileSlice>) {
    let id = u32::try_from(slices.len()).expect("a request must have fewer than 2^32 partitions");
    data.records = Records::Slot {
        id,
        size: delivery.slice.size_bytes as usize,
    };
    slices.push(delivery.slice);
    let acquired = delivery.acquired.into_iter().map(|records| AcquiredRecords {
        first_offset: records.offsets.start.0,
        last_offset: records.offsets.end.0 - 1,
        delivery_count: records.delivery_count,
    });
    data.acquired_records = acquired.collect();
}

fn count_traffic(ctx: &RequestContext, topic: ids::TopicId, bytes: Result<u32, &ErrorCode>) {
    match bytes {
        Ok(bytes) => ctx.count_traffic(topic, Role::Consumer, 0, bytes.into()),
        Err(code) if code.is_error() && ctx.image.topics.contains_key(&topic) => {
            ctx.count_traffic_error(topic, Role::Consumer, *code);
        }
        Err(_) => {}
    }
}

fn error_response(error: ApiError) -> ShareFetchResponse {
    ShareFetchResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ShareFetchRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ShareFetchResponse> {
        Some(error_response(code.into()))
    }
}
