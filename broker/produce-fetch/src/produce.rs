//! Produce: runs the checks that need no log, in Kafka's order; the lanes do the rest. If
//! the client sent to the wrong broker, the response names the leader (KIP-951).
//!
//! This module must not copy records, or parse more than the batch header.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::leader_hint::{self, ProduceRouting};
use broker_core::produce::{Acks, ProduceRefusal, ProducerLibrary, WaitOutcome};
use broker_metrics::AppendTimings;
use broker_partitions::delayed_produce::{AppendState, DelayedProduce};
use broker_partitions::error_codes::{self, LogStartVisibility, ProduceError};
use broker_partitions::event::{AppendOptions, ClientRequest, Event};
use broker_partitions::partition_handle::{PartitionUnavailable, Retry};
use broker_requests::context::RequestContext;
use broker_requests::partitions;
use broker_requests::produce_window::WindowPlace;
use broker_requests::response::{HandlerResult, HandlerState, HandlerStep, PendingStep, respond_throttled};
use broker_schema_registry::SchemaRegistry;
use broker_transactions::verify::Verifier;
use futures::FutureExt;
use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId, PartitionIndex};
use local_log::{AppendOrigin, ProduceVersionLimits, TxnAppend, VerificationGuard, check_payload};
use metadata::image::Topic;
use metadata::internal_topics::AUDIT_TOPIC;
use metadata::schema_registry::protection_message;
use metadata::security::{Operation, ResourceType};
use server::errors::TIMED_OUT;
use server::{Authorize as _, ErrorResponse, topic_names};
use share_groups_core::is_dead_letter_topic;
use smallvec::SmallVec;
use tokio::sync::oneshot;
use wire::batch::{Batch, BatchHeader};
use wire::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceData,
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use wire::{ErrorCode, Records, RequestHeader};

use super::local::Local;
use super::schema_validation::{self, Rejections};
use super::{produce_outcomes, produce_verification};

/// First version that names topics by id.
const TOPIC_IDS_MIN_VERSION: i16 = 13;
/// First version whose clients can read zstd.
const ZSTD_MIN_VERSION: i16 = 7;
/// First version that carries leader hints.
const LEADER_HINTS_MIN_VERSION: i16 = 10;

/// The features that check a batch before it is appended.
pub struct ProduceChecks {
    pub verifier: Arc<Verifier>,
    pub schemas: Option<Arc<SchemaRegistry>>,
}

/// The status of one partition of the request.
enum PartitionStatus {
    /// Rejected before it reached the log.
    Rejected(ProduceError, Option<(Option<BrokerId>, LeaderEpoch)>),
    /// In flight, at this index of the [`DelayedProduce`].
    InFlight(usize),
}

/// A topic's partitions, each with its index, status and batch header.
type PartitionStatuses = Vec<(i32, PartitionStatus, Option<BatchHeader>)>;

/// A validated Produce request.
struct ValidatedProduce {
    /// By topic, then partition, in order of first appearance. Each partition appears once (F-42).
    topics: Vec<(TopicProduceData, PartitionStatuses)>,
    delayed_produce: Arc<DelayedProduce>,
    /// `None` if the request's `acks` value is invalid.
    acks: Option<Acks>,
    /// The maximum wait for replication.
    timeout: Duration,
    /// Errors, by `delayed_produce` index, of batches that failed schema validation or transaction verification.
    rejections: Rejections,
    /// The time at which the batches were sent to their lanes.
    dispatched_at: Moment,
    /// Counts the request while it waits for the write-ahead log.
    in_window: Option<WindowPlace>,
}

/// Starts handling a Produce request. On return its batches are appended or queued for their lanes.
pub fn start(
    ctx: RequestContext,
    checks: &Arc<ProduceChecks>,
    header: RequestHeader,
    request: ProduceRequest,
) -> HandlerState {
    let is_transactional = is_transactional(&request);
    if is_transactional && !authorize_transactional(&ctx, &request) {
        return reject_all(
            &ctx,
            &header,
            &request,
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        );
    }
    let deadline = hold_deadline(&ctx, &request, ctx.node.now());
    if deadline.is_some() || is_transactional {
        return start_deferred(ctx, Arc::clone(checks), header, request, deadline);
    }
    let (mut validated, batches) = validate_partitions(&ctx, &request);
    if !schema_validation::passes_at_once(&ctx, checks.schemas.as_ref(), &batches) {
        return start_deferred(ctx, Arc::clone(checks), header, request, None);
    }
    dispatch(&ctx, &mut validated, batches, std::iter::repeat(Ok(None)));
    if validated.delayed_produce.is_complete() {
        return HandlerState::Completed(build_response(&ctx, &header, validated));
    }
    let delayed = Arc::clone(&validated.delayed_produce);
    let ended: PendingStep<HandlerStep> =
        Box::pin(finish(ctx, header, validated).map(HandlerStep::Completed));
    if delayed.is_appended() {
        return HandlerState::Appended(ended);
    }
    let appended: PendingStep<HandlerStep> =
        Box::pin(async move { delayed.appended().await }.map(|()| HandlerStep::Appended));
    HandlerState::InFlight(SmallVec::from([appended, ended]))
}

/// Starts a request that must wait before it appends, for metadata that makes this broker the leader, for schema validation
/// or for transaction verification. Later requests on the connection do not start meanwhile.
fn start_deferred(
    mut ctx: RequestContext,
    checks: Arc<ProduceChecks>,
    header: RequestHeader,
    request: ProduceRequest,
    deadline: Option<Moment>,
) -> HandlerState {
    let (dispatched, delayed_rx) = oneshot::channel::<Arc<DelayedProduce>>();
    let appended = async move {
        if let Ok(delayed_rx) = delayed_rx.await {
            delayed_rx.appended().await;
        }
        HandlerStep::Appended
    };
    let ended = async move {
        if let Some(until) = deadline {
            ctx = wait_for_leadership(ctx, &request, until).await;
        }
        let (mut validated, batches) = validate_partitions(&ctx, &request);
        validated.rejections = schema_validation::check(&ctx, checks.schemas.as_ref(), &batches).await;
        let id = request.transactional_id.as_deref().unwrap_or_default();
        let guards = produce_verification::verify_batches(&ctx, &checks.verifier, id, &batches).await;
        dispatch(&ctx, &mut validated, batches, guards.into_iter());
        // The connection may have closed.
        let _ = dispatched.send(Arc::clone(&validated.delayed_produce));
        HandlerStep::Completed(finish(ctx, header, validated).await)
    };
    HandlerState::InFlight(SmallVec::from([
        Box::pin(appended) as PendingStep<HandlerStep>,
        Box::pin(ended) as PendingStep<HandlerStep>,
    ]))
}

/// Returns the time until which to hold a request for a partition whose leadership may be moving to this broker.
fn hold_deadline(ctx: &RequestContext, request: &ProduceRequest, arrived: Moment) -> Option<Moment> {
    let now = ctx.node.now();
    let ids = request.topic_data.iter().flat_map(|topic| {
        let found = resolve_topic(ctx, topic);
        let of_topic = move |partition: &PartitionProduceData| {
            found.map(|found| PartitionId {
                topic: found.id,
                index: PartitionIndex(partition.index),
            })
        };
        topic.partition_data.iter().filter_map(of_topic)
    });
    ids.filter_map(|id| {
        let handle = ctx.node.partitions.get(id);
        let is_starting = || {
            !handle.as_ref().is_some_and(|handle| handle.is_leader())
                && !ctx
                    .node
                    .wal
                    .with_status(|status| status.problems.contains_key(&id))
        };
        if leader_hint::awaits_handover(&ctx.image, id, ctx.node.id, is_starting) {
            return Some(arrived.after(leader_hint::MAX_HANDOVER_DELAY));
        }
        let led = handle.and_then(|handle| handle.snapshot.load().last_leader_epoch);
        match leader_hint::route_produce(&ctx.image, id, ctx.node.id, led, arrived, now) {
            ProduceRouting::Delay { until } => Some(until),
            ProduceRouting::Reject(_) | ProduceRouting::UnknownPartition | ProduceRouting::Accept => None,
        }
    })
    .max()
}

/// Waits for newer images and for takeovers until the request no longer needs to be held.
async fn wait_for_leadership(
    mut ctx: RequestContext,
    request: &ProduceRequest,
    until: Moment,
) -> RequestContext {
    let node = Arc::clone(&ctx.node);
    let arrived = node.now();
    loop {
        let taken_over = node.wal.serving.notified();
        if hold_deadline(&ctx, request, arrived).is_none() {
            break;
        }
        tokio::select! {
            biased;
            () = node.wait_for_next_image(ctx.image.next_offset) => {}
            () = taken_over => {}
            () = task::sleep(until.since(node.now())) => break,
        }
        ctx = ctx.with_latest_image();
    }
    ctx
}

/// Sends each verified batch to its lane, with its verification guard.
fn dispatch(
    ctx: &RequestContext,
    validated: &mut ValidatedProduce,
    batches: PendingBatches,
    guards: impl Iterator<Item = Result<Option<VerificationGuard>, ErrorCode>>,
) {
    validated.dispatched_at = ctx.node.clock.now();
    validated.in_window = enter_window(ctx, &batches, validated.dispatched_at);
    let software_name = ctx.session.software().map(|software| software.name.as_str());
    let client = ClientRequest {
        library: ProducerLibrary::identify(software_name, ctx.version.0),
        batch_count: batches.len(),
    };
    for (slot, ((partition, batch), guard)) in batches.into_iter().zip(guards).enumerate() {
        match (ctx.node.partitions.get(partition), validated.acks, guard) {
            (Some(handle), Some(acks), Ok(guard)) if !validated.rejections.contains_key(&slot) => {
                handle.lane.send_or_run_inline(Event::Append {
                    partition,
                    batch,
                    options: AppendOptions {
                        acks,
                        origin: AppendOrigin::Client,
                        leader_epoch: None,
                        transaction: guard.map(TxnAppend::Records),
                        client: Some(client),
                    },
                    delayed_produce: (Arc::clone(&validated.delayed_produce), slot),
                })
            }
            (handle, _, guard) => {
                validated.rejections.extend(
                    guard
                        .err()
                        .map(|code| (slot, ProduceError::without_log_start(code))),
                );
                if let Some(handle) = handle {
                    let retry = validated
                        .rejections
                        .get(&slot)
                        .map_or(Retry::Expected, retry_after);
                    handle.on_batch_rejected(&batch.header, retry, ctx.node.now());
                }
                validated.delayed_produce.report(slot, AppendState::Gone);
            }
        }
    }
    if validated.delayed_produce.is_appended() {
        // No batch was queued, so all of this time was spent appending.
        validated
            .delayed_produce
            .add_write_time(ctx.node.clock.now().since(validated.dispatched_at));
    }
}

fn enter_window(ctx: &RequestContext, batches: &PendingBatches, now: Moment) -> Option<WindowPlace> {
    ctx.storage.remote.as_ref()?;
    let (id, batch) = batches.iter().max_by_key(|(_, batch)| batch.bytes.len())?;
    let is_diskless = ctx
        .node
        .partitions
        .get(*id)?
        .snapshot
        .load()
        .assignment
        .is_diskless();
    is_diskless.then(|| ctx.produce_window.enter(id.topic, batch.bytes.len(), now))
}

/// Looks up a requested topic by ID or name, depending on the version.
fn resolve_topic<'a>(ctx: &'a RequestContext, topic: &TopicProduceData) -> Option<&'a Arc<Topic>> {
    if ctx.version.0 >= TOPIC_IDS_MIN_VERSION {
        ctx.image.topics.get(&ids::TopicId(topic.topic_id))
    } else {
        ctx.image.topic_by_name(&topic.name)
    }
}

fn is_transactional(request: &ProduceRequest) -> bool {
    request
        .topic_data
        .iter()
        .flat_map(|topic| &topic.partition_data)
        .filter_map(|partition| partition.records.bytes())
        .any(|bytes| BatchHeader::parse(bytes).is_ok_and(|batch| batch.attributes.is_transactional()))
}

/// a transactional batch needs a transactional ID and Write permission on it.
fn authorize_transactional(ctx: &RequestContext, request: &ProduceRequest) -> bool {
    let id = request.transactional_id.as_deref();
    id.is_some_and(|id| ctx.authorize(Operation::Write, ResourceType::TransactionalId, id))
}

/// Returns true if the client may write to the topic. An unknown topic ID has no name to authorize, so it passes.
/// Brokers write to dead-letter topics and to the audit topic.
fn authorize_write(ctx: &RequestContext, topic: &TopicProduceData) -> bool {
    let name = match resolve_topic(ctx, topic) {
        Some(found) => &found.name,
        None if ctx.version.0 >= TOPIC_IDS_MIN_VERSION => return true,
        None => &topic.name,
    };
    (ctx.sender.is_broker() && (name == AUDIT_TOPIC || is_dead_letter_topic(&ctx.image, name)))
        || ctx.authorize_topic(Operation::Write, name)
}

/// Returns the reason why no ACL lets this client write to the topic.
fn write_protection(ctx: &RequestContext, topic: &str) -> Option<String> {
    if topic == AUDIT_TOPIC && !ctx.sender.is_broker() {
        ctx.audit_denial(Operation::Write, ResourceType::Topic, topic);
        return Some("only brokers write to the audit log".to_owned());
    }
    ctx.schema_rules()
        .get(topic)
        .is_protected
        .then(protection_message)
}

type PendingBatches = Vec<(PartitionId, Batch)>;

fn validate_partitions(ctx: &RequestContext, request: &ProduceRequest) -> (ValidatedProduce, PendingBatches) {
    let acks = parse_acks(request.acks);
    let mut batches: PendingBatches = Vec::new();
    let mut topics: Vec<(TopicProduceData, PartitionStatuses)> = Vec::new();
    // Indexes, because a linear search over thousands of entries would take minutes.
    let mut topic_indexes: BTreeMap<(&str, ids::Uuid), usize> = BTreeMap::new();
    let mut named: BTreeMap<(usize, i32), usize> = BTreeMap::new();
    // Parallel to `topics`.
    let mut is_authorized: SmallVec<bool, 8> = SmallVec::new();
    for topic in &request.topic_data {
        let topic_index = *topic_indexes
            .entry((&topic.name, topic.topic_id))
            .or_insert_with(|| {
                let name = TopicProduceData {
                    partition_data: Vec::new(),
                    ..topic.clone()
                };
                topics.push((name, Vec::new()));
                is_authorized.push(authorize_write(ctx, topic));
                topics.len() - 1
            });
        for partition in &topic.partition_data {
            let parts = &mut topics[topic_index].1;
            let before = named.get(&(topic_index, partition.index)).copied();
            let checked = if is_authorized[topic_index] {
                validate_partition(ctx, topic, partition, acks)
                    .inspect_err(|(error, _)| record_rejection(ctx, topic, partition, retry_after(error)))
            } else {
                Err((
                    ProduceError::without_log_start(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
                    None,
                ))
            };
            let part = match checked {
                // For a repeated partition, the last entry applies (F-42).
                Ok((id, batch)) => match before.map(|before| &parts[before].1) {
                    Some(PartitionStatus::InFlight(slot)) => {
                        batches[*slot] = (id, batch);
                        PartitionStatus::InFlight(*slot)
                    }
                    _ => {
                        batches.push((id, batch));
                        PartitionStatus::InFlight(batches.len() - 1)
                    }
                },
                Err((error, hint)) => PartitionStatus::Rejected(error, hint),
            };
            let header = batch_header(partition);
            match before {
                Some(before) => parts[before] = (partition.index, part, header),
                None => {
                    named.insert((topic_index, partition.index), parts.len());
                    parts.push((partition.index, part, header));
                }
            }
        }
    }
    let validated = ValidatedProduce {
        topics,
        delayed_produce: Arc::new(DelayedProduce::new(batches.iter().map(|(id, _)| *id).collect())),
        acks,
        timeout: Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0)),
        rejections: Rejections::new(),
        dispatched_at: Moment::default(),
        in_window: None,
    };
    (validated, batches)
}

fn batch_header(partition: &PartitionProduceData) -> Option<BatchHeader> {
    BatchHeader::parse(partition.records.bytes()?).ok()
}

/// Tells a partition of a batch that does not reach its lane.
fn record_rejection(
    ctx: &RequestContext,
    topic: &TopicProduceData,
    partition: &PartitionProduceData,
    retry: Retry,
) {
    let handle = resolve_topic(ctx, topic).and_then(|found| {
        ctx.node.partitions.get(PartitionId {
            topic: found.id,
            index: PartitionIndex(partition.index),
        })
    });
    if let Some((handle, header)) = handle.zip(batch_header(partition)) {
        handle.on_batch_rejected(&header, retry, ctx.node.now());
    }
}

fn retry_after(error: &ProduceError) -> Retry {
    if error.code.is_retriable() {
        Retry::Expected
    } else {
        Retry::Never
    }
}

fn parse_acks(acks: i16) -> Option<Acks> {
    match acks {
        0 => Some(Acks::None),
        1 => Some(Acks::Leader),
        -1 => Some(Acks::All),
        _ => None,
    }
}

type PartitionRejection = (ProduceError, Option<(Option<BrokerId>, LeaderEpoch)>);

/// Checks for one partition and returns its single batch.
fn validate_partition(
    ctx: &RequestContext,
    topic: &TopicProduceData,
    partition: &PartitionProduceData,
    acks: Option<Acks>,
) -> Result<(PartitionId, Batch), PartitionRejection> {
    let reject = |code| (ProduceError::without_log_start(code), None);
    let unknown = if ctx.version.0 >= TOPIC_IDS_MIN_VERSION {
        ErrorCode::UNKNOWN_TOPIC_ID
    } else {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    };
    let found = resolve_topic(ctx, topic).ok_or_else(|| reject(unknown))?;
    let id = PartitionId {
        topic: found.id,
        index: PartitionIndex(partition.index),
    };
    let state = partitions::by_index(found, partition.index)
        .ok_or_else(|| reject(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
    let Records::Bytes(payload) = &partition.records else {
        return Err(reject(ErrorCode::INVALID_RECORD));
    };
    let limits = if ctx.version.0 < ZSTD_MIN_VERSION {
        ProduceVersionLimits::NoZstd
    } else {
        ProduceVersionLimits::None
    };
    let batch =
        check_payload(payload, limits).map_err(|refusal| (error_codes::code_for_payload(&refusal), None))?;
    if acks.is_none() {
        return Err(reject(ErrorCode::INVALID_REQUIRED_ACKS));
    }
    if topic_names::is_internal(&found.name) {
        return Err(reject(ErrorCode::INVALID_TOPIC_EXCEPTION));
    }
    if let Some(reason) = write_protection(ctx, &found.name) {
        return Err((
            ProduceError::with_message(ErrorCode::POLICY_VIOLATION, reason),
            None,
        ));
    }
    if let Err(reason) = ctx.node.partitions.find(id, state, ctx.node.id) {
        let hint = (reason == PartitionUnavailable::NotHosted).then_some((state.leader, state.leader_epoch));
        return Err((
            ProduceError::without_log_start(error_codes::code_for_unavailable(reason)),
            hint,
        ));
    }
    Ok((id, batch))
}

async fn finish(ctx: RequestContext, header: RequestHeader, validated: ValidatedProduce) -> HandlerResult {
    let gauge = (validated.acks == Some(Acks::All)).then(|| ctx.node.metrics.purgatory.produce());
    ctx.node
        .partitions
        .await_completion(&validated.delayed_produce, validated.timeout, ctx.node.outages())
        .await;
    drop(gauge);
    build_response(&ctx, &header, validated)
}

/// Builds the response after every partition has completed.
fn build_response(
    ctx: &RequestContext,
    header: &RequestHeader,
    validated: ValidatedProduce,
) -> HandlerResult {
    let timings = AppendTimings {
        dispatched: validated.dispatched_at,
        write_time: validated.delayed_produce.write_time(),
        sync_time: validated.delayed_produce.sync_time(),
        completed: ctx.node.clock.now(),
    };
    let states = validated.delayed_produce.take();
    let mut states: Vec<Option<AppendState>> = states.into_iter().map(Some).collect();
    let mut hints = LeaderHints::new(ctx);
    let mut responses = Vec::with_capacity(validated.topics.len());
    // A topic without partitions is omitted (F-42).
    for (topic, parts) in validated
        .topics
        .into_iter()
        .filter(|(_, parts)| !parts.is_empty())
    {
        let id = resolve_topic(ctx, &topic).map(|topic| topic.id);
        let mut partition_responses = Vec::with_capacity(parts.len());
        for (index, part, batch) in parts {
            let mut result = match part {
                PartitionStatus::Rejected(error, hint) => error_result(index, error, None, &mut hints, hint),
                PartitionStatus::InFlight(slot) => match validated.rejections.get(&slot) {
                    Some(error) => error_result(index, error.clone(), None, &mut hints, None),
                    None => to_result(index, states[slot].take(), &mut hints),
                },
            };
            if let Some(batch) = &batch {
                result.error_code =
                    ctx.pipelined_errors
                        .resolve_error(&ctx.session, index, batch, result.error_code);
            }
            produce_outcomes::count(ctx, id, batch.as_ref(), result.error_code);
            partition_responses.push(result);
        }
        responses.push(TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses,
        });
    }
    produce_outcomes::note_errors(ctx, &responses);
    if validated.acks == Some(Acks::None) {
        let all = responses.iter().flat_map(|topic| &topic.partition_responses);
        let codes = all.map(|partition| partition.error_code);
        if !codes.clone().any(|code| code.is_error()) {
            return HandlerResult::NoResponse;
        }
        produce_outcomes::record_unanswered_errors(ctx, codes);
        return HandlerResult::Close;
    }
    let response = ProduceResponse {
        responses,
        node_endpoints: hints.endpoints(),
        ..Default::default()
    };
    match respond_throttled(header, ctx.version, &ctx.meter, response) {
        HandlerResult::Send(response) => HandlerResult::Send(response.with_append_timings(timings)),
        other => other,
    }
}

fn to_result(
    index: i32,
    state: Option<AppendState>,
    hints: &mut LeaderHints<'_>,
) -> PartitionProduceResponse {
    match state {
        Some(AppendState::Appended { appended, outcome }) => {
            let hint = match outcome {
                WaitOutcome::NotLeader { leader, epoch } => Some((leader, epoch)),
                _ => None,
            };
            let code = error_codes::code_for_wait(outcome);
            let has_offsets = matches!(outcome, WaitOutcome::Replicated | WaitOutcome::TimedOut);
            PartitionProduceResponse {
                index,
                error_code: code,
                base_offset: if has_offsets { appended.first_offset.0 } else { -1 },
                log_append_time_ms: match (outcome, appended.log_append_time) {
                    (WaitOutcome::Replicated, Some(append_time)) => append_time.0,
                    _ => -1,
                },
                log_start_offset: if has_offsets { appended.log_start.0 } else { -1 },
                current_leader: hints.leader_for(hint),
                ..Default::default()
            }
        }
        Some(AppendState::Rejected { refusal, log_start }) => {
            let hint = match refusal {
                ProduceRefusal::NotLeader { leader, epoch } => Some((leader, epoch)),
                _ => None,
            };
            error_result(
                index,
                error_codes::code_for_produce_refusal(refusal),
                log_start,
                hints,
                hint,
            )
        }
        Some(AppendState::Failed { error, log_start }) => error_result(
            index,
            error_codes::code_for_append(error),
            Some(log_start),
            hints,
            None,
        ),
        Some(AppendState::Gone) | None => error_result(
            index,
            ProduceError::without_log_start(ErrorCode::NOT_LEADER_OR_FOLLOWER),
            None,
            hints,
            None,
        ),
        // Not expected: results are only taken after every partition has completed.
        Some(
            AppendState::Queued
            | AppendState::Syncing
            | AppendState::Waiting { .. }
            | AppendState::CheckingLeadership { .. },
        ) => error_result(
            index,
            ProduceError::without_log_start(TIMED_OUT),
            None,
            hints,
            None,
        ),
    }
}

fn error_result(
    index: i32,
    error: ProduceError,
    log_start: Option<Offset>,
    hints: &mut LeaderHints<'_>,
    hint: Option<(Option<BrokerId>, LeaderEpoch)>,
) -> PartitionProduceResponse {
    let log_start = if error.log_start == LogStartVisibility::Included {
        log_start
    } else {
        None
    };
    PartitionProduceResponse {
        index,
        error_code: error.code,
        base_offset: -1,
        log_start_offset: log_start.map_or(-1, |offset| offset.0),
        record_errors: error
            .records
            .into_iter()
            .map(|record| BatchIndexAndErrorMessage {
                batch_index: record.batch_index,
                batch_index_error_message: Some(record.reason.to_string()),
            })
            .collect(),
        error_message: error.message,
        current_leader: hints.leader_for(hint),
        ..Default::default()
    }
}

/// Collects the leader hints for error responses (KIP-951).
struct LeaderHints<'a> {
    ctx: &'a RequestContext,
    leaders: BTreeSet<BrokerId>,
}

impl<'a> LeaderHints<'a> {
    fn new(ctx: &'a RequestContext) -> LeaderHints<'a> {
        LeaderHints {
            ctx,
            leaders: BTreeSet::new(),
        }
    }

    fn leader_for(&mut self, hint: Option<(Option<BrokerId>, LeaderEpoch)>) -> LeaderIdAndEpoch {
        if self.ctx.version.0 < LEADER_HINTS_MIN_VERSION {
            return LeaderIdAndEpoch::default();
        }
        let Some((leader, epoch)) = hint else {
            return LeaderIdAndEpoch::default();
        };
        self.leaders.extend(leader);
        LeaderIdAndEpoch {
            leader_id: leader.map_or(-1, |leader| leader.0),
            leader_epoch: epoch.0,
        }
    }

    fn endpoints(&self) -> Vec<NodeEndpoint> {
        let endpoint = |leader: &BrokerId| {
            // Use the latest image, not the request's: the client needs the leader's current address.
            let published = self.ctx.node.published.load();
            let (endpoint, rack) =
                leader_hint::leader_endpoint(&published.image, *leader, &self.ctx.listener)?;
            Some(NodeEndpoint {
                node_id: leader.0,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack: rack.map(str::to_owned),
            })
        };
        self.leaders.iter().filter_map(endpoint).collect()
    }
}

fn reject_all(
    ctx: &RequestContext,
    header: &RequestHeader,
    request: &ProduceRequest,
    code: ErrorCode,
) -> HandlerState {
    HandlerState::Completed(match request.error_response(ctx, code) {
        Some(response) => respond_throttled(header, ctx.version, &ctx.meter, response),
        None => HandlerResult::Close,
    })
}

impl ErrorResponse<RequestContext, Local> for ProduceRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ProduceResponse> {
        if self.acks == 0 {
            return None;
        }
        let mut by_topic: BTreeMap<(&str, ids::Uuid), Vec<i32>> = BTreeMap::new();
        for topic in &self.topic_data {
            let indexes = by_topic.entry((&topic.name, topic.topic_id)).or_default();
            indexes.extend(topic.partition_data.iter().map(|partition| partition.index));
        }
        let partition = |index| PartitionProduceResponse {
            index,
            error_code: code,
            base_offset: -1,
            ..Default::default()
        };
        let responses = by_topic
            .into_iter()
            .map(|((name, topic_id), indexes)| TopicProduceResponse {
                name: name.to_owned(),
                topic_id,
                partition_responses: indexes.into_iter().map(partition).collect(),
            })
            .collect();
        Some(ProduceResponse {
            responses,
            ..Default::default()
        })
    }
}
