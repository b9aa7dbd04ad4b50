//! Produce: what can be refused before a log is asked is refused here, in Kafka's order; the rest is the
//! lanes'. The answer names the leader where the client asked the wrong broker (KIP-951).
//!
//! Must not: copy records, or look into them beyond their header.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::hints::{self, ProduceRouting};
use broker_core::produce::{Acks, ProduceRefusal, WaitOutcome};
use futures::FutureExt;
use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId, PartitionIndex};
use metadata::access::{Operation, ResourceType};
use metadata::image::Topic;
use partition_log::{AppendOrigin, ProduceVersionLimits, TxnAppend, VerificationGuard, check_payload};
use smallvec::{SmallVec, smallvec};
use tokio::sync::oneshot;
use wire::batch::{Batch, BatchHeader};
use wire::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceData,
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use wire::{ErrorCode, Records, RequestHeader};

use super::produce_guards;
use crate::errors::{self, LogStartShown, ProduceError};
use crate::handlers::answer::{Answer, Begun, Later, Step, metered};
use crate::handlers::call::{Call, Refusable};
use crate::handlers::partitions;
use crate::handlers::topic_names;
use crate::metrics::Appending;
use crate::storage::event::{Event, Wish};
use crate::storage::hosted::NotHere;
use crate::storage::ticket::{PartState, Ticket};

/// First version that names topics by id.
const WITH_IDS: i16 = 13;
/// First version whose clients can read zstd.
const WITH_ZSTD: i16 = 7;
/// First version that carries leader hints.
const WITH_HINTS: i16 = 10;

/// One partition of the answer.
enum Part {
    /// Refused before its log was asked.
    Refused(ProduceError, Option<(Option<BrokerId>, LeaderEpoch)>),
    /// At work under this place of the ticket.
    AtWork(usize),
}

/// The partitions of a topic, each with its number and the header of its batch.
type Parts = Vec<(i32, Part, Option<BatchHeader>)>;

/// What becomes of a request.
struct Sorted {
    /// By topic, then partition, in the order in which they were first named; each partition once (F-42).
    topics: Vec<(TopicProduceData, Parts)>,
    ticket: Arc<Ticket>,
    /// Nothing where the request has a number that means none.
    acks: Option<Acks>,
    /// How long it waits for replicas.
    time: Duration,
    /// The places of the ticket that are not appended for their transaction's sake.
    unguarded: BTreeMap<usize, ErrorCode>,
    /// When its batches went to their lanes.
    dispatched: Moment,
}

/// Starts a request: its batches are in their logs, or on their way to their lanes, when this returns.
pub fn begin(call: Call, header: RequestHeader, request: ProduceRequest) -> Begun {
    let is_transactional = is_transactional(&request);
    if is_transactional && !may_write_transactions(&call, &request) {
        return refuse_all(
            &call,
            &header,
            &request,
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        );
    }
    let held = held_until(&call, &request, call.node.now());
    if held.is_some() || is_transactional {
        return begin_later(call, header, request, held);
    }
    let (mut sorted, work) = sort(&call, &request);
    dispatch(&call, &mut sorted, work, std::iter::repeat(Ok(None)));
    if sorted.ticket.is_decided() {
        return Begun::Ended(answer(&call, &header, sorted));
    }
    let ticket = Arc::clone(&sorted.ticket);
    let ended: Later<Step> = Box::pin(finish(call, header, sorted).map(Step::Ended));
    if ticket.is_appended() {
        return Begun::Appended(ended);
    }
    let appended: Later<Step> = Box::pin(async move { ticket.appended().await }.map(|()| Step::Appended));
    Begun::AtWork(smallvec![appended, ended])
}

/// Starts a request that has to wait before it appends: for the news of a move, or for its transaction's coordinator. Nothing
/// behind it on its connection is started meanwhile.
fn begin_later(
    mut call: Call,
    header: RequestHeader,
    request: ProduceRequest,
    held: Option<Moment>,
) -> Begun {
    let (dispatched, ticket) = oneshot::channel::<Arc<Ticket>>();
    let appended = async move {
        if let Ok(ticket) = ticket.await {
            ticket.appended().await;
        }
        Step::Appended
    };
    let ended = async move {
        if let Some(until) = held {
            call = hold(call, &request, until).await;
        }
        let (mut sorted, work) = sort(&call, &request);
        let id = request.transactional_id.as_deref().unwrap_or_default();
        let guards = produce_guards::guards(&call, id, &work).await;
        dispatch(&call, &mut sorted, work, guards.into_iter());
        // The connection may have ended.
        let _ = dispatched.send(Arc::clone(&sorted.ticket));
        Step::Ended(finish(call, header, sorted).await)
    };
    Begun::AtWork(smallvec![
        Box::pin(appended) as Later<Step>,
        Box::pin(ended) as Later<Step>
    ])
}

/// Until when the request waits for the news of a move to this broker, if it is for a partition that could have moved
/// here.
fn held_until(call: &Call, request: &ProduceRequest, arrived: Moment) -> Option<Moment> {
    let now = call.node.now();
    let ids = request.topic_data.iter().flat_map(|topic| {
        let known = known_topic(call, topic);
        let of_topic = move |partition: &PartitionProduceData| {
            known.map(|known| PartitionId {
                topic: known.id,
                index: PartitionIndex(partition.index),
            })
        };
        topic.partition_data.iter().filter_map(of_topic)
    });
    ids.filter_map(|id| {
        let led = call
            .node
            .partitions
            .get(id)
            .and_then(|hosted| hosted.seen.load().led);
        match hints::route_produce(&call.image, id, call.node.id, led, arrived, now) {
            ProduceRouting::Delay { until } => Some(until),
            ProduceRouting::Reject(_) | ProduceRouting::UnknownPartition | ProduceRouting::Accept => None,
        }
    })
    .max()
}

/// Waits for newer images until the request need not be held any longer.
async fn hold(mut call: Call, request: &ProduceRequest, until: Moment) -> Call {
    let arrived = call.node.now();
    while held_until(&call, request, arrived).is_some() {
        let pause = until.since(call.node.now());
        if tokio::time::timeout(pause, call.node.next_image(call.image.next_offset))
            .await
            .is_err()
        {
            break;
        }
        call = call.renewed();
    }
    call
}

/// Sends every batch that may be appended to its lane, each with the next guard.
fn dispatch(
    call: &Call,
    sorted: &mut Sorted,
    work: Work,
    guards: impl Iterator<Item = Result<Option<VerificationGuard>, ErrorCode>>,
) {
    sorted.dispatched = call.node.clock.now();
    for (place, ((partition, batch), guard)) in work.into_iter().zip(guards).enumerate() {
        match (call.node.partitions.get(partition), sorted.acks, guard) {
            (Some(hosted), Some(acks), Ok(guard)) => hosted.lane.bring(Event::Append {
                partition,
                batch,
                wish: Wish {
                    acks,
                    origin: AppendOrigin::Client,
                    under: None,
                    transaction: guard.map(TxnAppend::Records),
                },
                ticket: (Arc::clone(&sorted.ticket), place),
            }),
            (.., guard) => {
                sorted.unguarded.extend(guard.err().map(|code| (place, code)));
                sorted.ticket.report(place, PartState::Gone);
            }
        }
    }
    if sorted.ticket.is_appended() {
        // No batch stood in a queue: all of this time was the appending.
        sorted
            .ticket
            .wrote_for(call.node.clock.now().since(sorted.dispatched));
    }
}

/// The topic that a request names.
fn known_topic<'a>(call: &'a Call, topic: &TopicProduceData) -> Option<&'a Arc<Topic>> {
    if WITH_IDS <= call.version.0 {
        call.image.topics.get(&ids::TopicId(topic.topic_id))
    } else {
        call.image.topic_by_name(&topic.name)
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

/// a transactional batch needs a transactional id, and the right to write with it.
fn may_write_transactions(call: &Call, request: &ProduceRequest) -> bool {
    let id = request.transactional_id.as_deref();
    id.is_some_and(|id| call.may(Operation::Write, ResourceType::TransactionalId, id))
}

/// Whether the client may write to the topic. Of one that has an id and is not known there is nothing to ask.
fn may_write(call: &Call, topic: &TopicProduceData) -> bool {
    let name = match known_topic(call, topic) {
        Some(known) => &known.name,
        None if WITH_IDS <= call.version.0 => return true,
        None => &topic.name,
    };
    call.may_with_topic(Operation::Write, name)
}

type Work = Vec<(PartitionId, Batch)>;

fn sort(call: &Call, request: &ProduceRequest) -> (Sorted, Work) {
    let acks = match request.acks {
        0 => Some(Acks::None),
        1 => Some(Acks::Leader),
        -1 => Some(Acks::All),
        _ => None,
    };
    let mut work: Work = Vec::new();
    let mut topics: Vec<(TopicProduceData, Parts)> = Vec::new();
    // A request may name thousands: looking each up among those before it would take minutes.
    let mut known: BTreeMap<(&str, ids::Uuid), usize> = BTreeMap::new();
    let mut named: BTreeMap<(usize, i32), usize> = BTreeMap::new();
    // Of each of `topics`.
    let mut is_open: SmallVec<[bool; 8]> = SmallVec::new();
    for topic in &request.topic_data {
        let at = *known.entry((&topic.name, topic.topic_id)).or_insert_with(|| {
            let name = TopicProduceData {
                partition_data: Vec::new(),
                ..topic.clone()
            };
            topics.push((name, Vec::new()));
            is_open.push(may_write(call, topic));
            topics.len() - 1
        });
        for partition in &topic.partition_data {
            let parts = &mut topics[at].1;
            let before = named.get(&(at, partition.index)).copied();
            let checked = match is_open[at] {
                true => check(call, topic, partition, acks),
                false => Err((ProduceError::hidden(ErrorCode::TOPIC_AUTHORIZATION_FAILED), None)),
            };
            let part = match checked {
                // A partition named twice: the last one counts (F-42).
                Ok((id, batch)) => match before.map(|before| &parts[before].1) {
                    Some(Part::AtWork(place)) => {
                        work[*place] = (id, batch);
                        Part::AtWork(*place)
                    }
                    _ => {
                        work.push((id, batch));
                        Part::AtWork(work.len() - 1)
                    }
                },
                Err((error, hint)) => Part::Refused(error, hint),
            };
            let header = partition
                .records
                .bytes()
                .and_then(|bytes| BatchHeader::parse(bytes).ok());
            match before {
                Some(before) => parts[before] = (partition.index, part, header),
                None => {
                    named.insert((at, partition.index), parts.len());
                    parts.push((partition.index, part, header));
                }
            }
        }
    }
    let ticket = Arc::new(Ticket::new(work.iter().map(|(id, _)| *id).collect()));
    let sorted = Sorted {
        topics,
        ticket,
        acks,
        time: Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0)),
        unguarded: BTreeMap::new(),
        dispatched: Moment::default(),
    };
    (sorted, work)
}

type Refused = (ProduceError, Option<(Option<BrokerId>, LeaderEpoch)>);

/// for one partition. Gives the one batch that is to be appended.
fn check(
    call: &Call,
    topic: &TopicProduceData,
    partition: &PartitionProduceData,
    acks: Option<Acks>,
) -> Result<(PartitionId, Batch), Refused> {
    let refuse = |code| (ProduceError::hidden(code), None);
    let unknown = if WITH_IDS <= call.version.0 {
        ErrorCode::UNKNOWN_TOPIC_ID
    } else {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    };
    let known = known_topic(call, topic).ok_or_else(|| refuse(unknown))?;
    let id = PartitionId {
        topic: known.id,
        index: PartitionIndex(partition.index),
    };
    let state = partitions::numbered(known, partition.index)
        .ok_or_else(|| refuse(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
    let Records::Bytes(payload) = &partition.records else {
        return Err(refuse(ErrorCode::INVALID_RECORD));
    };
    let limits = if call.version.0 < WITH_ZSTD {
        ProduceVersionLimits::NoZstd
    } else {
        ProduceVersionLimits::None
    };
    let batch = check_payload(payload, limits).map_err(|refusal| (errors::of_payload(&refusal), None))?;
    if acks.is_none() {
        return Err(refuse(ErrorCode::INVALID_REQUIRED_ACKS));
    }
    if topic_names::is_internal(&known.name) {
        return Err(refuse(ErrorCode::INVALID_TOPIC_EXCEPTION));
    }
    if let Err(why) = call.node.partitions.find(id, state, call.node.id) {
        let hint = (why == NotHere::Unknown).then_some((state.leader, state.leader_epoch));
        return Err((ProduceError::hidden(errors::of_absence(why)), hint));
    }
    Ok((id, batch))
}

async fn finish(call: Call, header: RequestHeader, sorted: Sorted) -> Answer {
    let waits = (sorted.acks == Some(Acks::All)).then(|| call.node.metrics.waiting.produce());
    call.node
        .partitions
        .decide_within(&sorted.ticket, sorted.time)
        .await;
    drop(waits);
    answer(&call, &header, sorted)
}

/// Once everything is decided.
fn answer(call: &Call, header: &RequestHeader, sorted: Sorted) -> Answer {
    let appending = Appending {
        from: sorted.dispatched,
        writing: sorted.ticket.writing(),
        decided: call.node.clock.now(),
    };
    let states = sorted.ticket.take();
    let mut states: Vec<Option<PartState>> = states.into_iter().map(Some).collect();
    let mut hints = Hints::new(call);
    let responses: Vec<TopicProduceResponse> = sorted
        .topics
        .into_iter()
        // A topic without partitions has no answer (F-42).
        .filter(|(_, parts)| !parts.is_empty())
        .map(|(topic, parts)| TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses: parts
                .into_iter()
                .map(|(index, part, batch)| {
                    let mut answer = match part {
                        Part::Refused(error, hint) => failed(index, error, None, &mut hints, hint),
                        Part::AtWork(place) => match sorted.unguarded.get(&place) {
                            Some(code) => failed(index, ProduceError::hidden(*code), None, &mut hints, None),
                            None => outcome(index, states[place].take(), &mut hints),
                        },
                    };
                    if let Some(batch) = &batch {
                        answer.error_code = call.put_off.told(index, batch, answer.error_code);
                    }
                    answer
                })
                .collect(),
        })
        .collect();
    if sorted.acks == Some(Acks::None) {
        let all = responses.iter().flat_map(|topic| &topic.partition_responses);
        let failed = all.into_iter().any(|partition| partition.error_code.is_error());
        return if failed { Answer::Close } else { Answer::Nothing };
    }
    let response = ProduceResponse {
        responses,
        node_endpoints: hints.endpoints(),
        ..Default::default()
    };
    match metered(header, call.version, &call.meter, response) {
        Answer::Send(response) => Answer::Send(response.after(appending)),
        other => other,
    }
}

fn outcome(index: i32, state: Option<PartState>, hints: &mut Hints<'_>) -> PartitionProduceResponse {
    match state {
        Some(PartState::Appended { appended, outcome }) => {
            let hint = match outcome {
                WaitOutcome::NotLeader { leader, epoch } => Some((leader, epoch)),
                _ => None,
            };
            let code = errors::of_wait(outcome);
            let keeps_numbers = matches!(outcome, WaitOutcome::Replicated | WaitOutcome::TimedOut);
            PartitionProduceResponse {
                index,
                error_code: code,
                base_offset: if keeps_numbers {
                    appended.first_offset.0
                } else {
                    -1
                },
                log_append_time_ms: appended
                    .log_append_time
                    .filter(|_| outcome == WaitOutcome::Replicated)
                    .map_or(-1, |time| time.0),
                log_start_offset: if keeps_numbers { appended.log_start.0 } else { -1 },
                current_leader: hints.of(hint),
                ..Default::default()
            }
        }
        Some(PartState::NotAdmitted { refusal, log_start }) => {
            let hint = match refusal {
                ProduceRefusal::NotLeader { leader, epoch } => Some((leader, epoch)),
                _ => None,
            };
            failed(index, errors::of_produce_refusal(refusal), log_start, hints, hint)
        }
        Some(PartState::Failed { error, log_start }) => {
            failed(index, errors::of_append(error), Some(log_start), hints, None)
        }
        Some(PartState::Gone) | None => failed(
            index,
            ProduceError::hidden(ErrorCode::NOT_LEADER_OR_FOLLOWER),
            None,
            hints,
            None,
        ),
        // Nothing is taken from a ticket before everything in it is decided.
        Some(PartState::Queued | PartState::Waiting { .. }) => failed(
            index,
            ProduceError::hidden(errors::OUT_OF_TIME),
            None,
            hints,
            None,
        ),
    }
}

fn failed(
    index: i32,
    error: ProduceError,
    log_start: Option<Offset>,
    hints: &mut Hints<'_>,
    hint: Option<(Option<BrokerId>, LeaderEpoch)>,
) -> PartitionProduceResponse {
    let log_start = log_start.filter(|_| error.log_start == LogStartShown::Real);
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
        current_leader: hints.of(hint),
        ..Default::default()
    }
}

/// Who leads, told with errors (KIP-951).
struct Hints<'a> {
    call: &'a Call,
    told: BTreeSet<BrokerId>,
}

impl<'a> Hints<'a> {
    fn new(call: &'a Call) -> Hints<'a> {
        Hints {
            call,
            told: BTreeSet::new(),
        }
    }

    fn of(&mut self, hint: Option<(Option<BrokerId>, LeaderEpoch)>) -> LeaderIdAndEpoch {
        let Some((leader, epoch)) = hint.filter(|_| WITH_HINTS <= self.call.version.0) else {
            return LeaderIdAndEpoch::default();
        };
        self.told.extend(leader);
        LeaderIdAndEpoch {
            leader_id: leader.map_or(-1, |leader| leader.0),
            leader_epoch: epoch.0,
        }
    }

    fn endpoints(&self) -> Vec<NodeEndpoint> {
        let endpoint = |leader: &BrokerId| {
            // The newest image, not the request's: what the client is to learn is where the leader is now.
            let published = self.call.node.published.load();
            let (endpoint, rack) = hints::leader_endpoint(&published.image, *leader, &self.call.listener)?;
            Some(NodeEndpoint {
                node_id: leader.0,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack: rack.map(str::to_owned),
            })
        };
        self.told.iter().filter_map(endpoint).collect()
    }
}

fn refuse_all(call: &Call, header: &RequestHeader, request: &ProduceRequest, code: ErrorCode) -> Begun {
    Begun::Ended(match request.refused(call, code) {
        Some(response) => metered(header, call.version, &call.meter, response),
        None => Answer::Close,
    })
}

impl Refusable for ProduceRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<ProduceResponse> {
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
