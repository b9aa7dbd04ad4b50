//! The produce path: request ordering, the append, and the wait for the ISR.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use broker_core::fetch::WakeReason;
use broker_core::leader_hint::{self, ProduceRouting};
use broker_core::offsets::LogEnd;
use broker_core::pipeline::{
    Effect, Event, Pipeline, PipelineLimits, Pipelining, RequestKind, RequestOutcome,
};
use broker_core::produce::{Acks, PendingProduce, ProduceRefusal, ProduceStatus, WaitOutcome, WaiterId};
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use partition_log::{
    AppendError, AppendOrigin, AppendOutcome, AppendRefusal, LeaderAppendParams, ProduceVersionLimits,
    TxnAppend, VerificationGuard, check_payload,
};
use remote_log::LeadershipCheck;
use wire::batch::Batch;

use super::coordinator_state::{Caller, ReplyAudit};
use super::partition::LocalPartition;
use super::pending::{AppendResult, Connection, HeldProduce, RequestKey};
use super::tiering::Tiering;
use super::{Broker, Task};
use crate::coverage::Mark;
use crate::message::{self, ClientError, ClientRequest, RequestBody, ResponseBody, StreamKey, StreamMessage};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::setup;

/// The `timeout.ms` of every Produce request.
const PRODUCE_TIMEOUT: Duration = Duration::from_millis(1500);

impl Broker {
    pub(super) fn on_client_connected(&mut self, key: StreamKey, _out: &mut Vec<Output>) {
        let connection = Connection {
            pipeline: Pipeline::new(Pipelining::Produce(PipelineLimits::default())),
            socket: VecDeque::new(),
            requests: BTreeMap::new(),
            responses: BTreeMap::new(),
            last_responded: None,
            effects: VecDeque::new(),
            is_applying: false,
        };
        self.connections.insert(key, connection);
    }

    pub(super) fn on_client_closed(&mut self, _at: SimTime, key: StreamKey, out: &mut Vec<Output>) {
        self.close_share_sessions(key, out);
        self.connections.remove(&key);
        self.held_produces.retain(|held| held.handle.connection != key);
        self.delayed_fetches
            .retain(|delayed| !delayed.is_on_connection(key));
        let removed: Vec<RequestKey> = self
            .delayed_produces
            .keys()
            .filter(|handle| handle.connection == key)
            .copied()
            .collect();
        for handle in removed {
            self.delayed_produces.remove(&handle);
        }
    }

    pub(super) fn on_client_request(
        &mut self,
        at: SimTime,
        key: StreamKey,
        request: ClientRequest,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.connections.get_mut(&key) else {
            return;
        };
        connection.socket.push_back(request);
        self.read_socket(at, key, out);
    }

    fn read_socket(&mut self, at: SimTime, key: StreamKey, out: &mut Vec<Output>) {
        let arrived = self.now(at);
        while let Some(connection) = self.connections.get_mut(&key)
            && connection.pipeline.can_read_request()
            && let Some(request) = connection.socket.pop_front()
        {
            let (kind, bytes) = match &request.body {
                RequestBody::Produce { batch, .. } => (RequestKind::Produce, batch.len()),
                _ => (RequestKind::Barrier, 100),
            };
            connection
                .requests
                .insert(connection.pipeline.next_request(), (request, arrived));
            let effects = connection.pipeline.step(Event::Arrived { kind, bytes });
            if effects.is_empty() {
                out.push(Output::Mark(Mark::PipelineHeld));
            }
            self.apply_pipeline_effects(at, key, effects, out);
        }
    }

    fn step_pipeline(&mut self, at: SimTime, key: StreamKey, event: Event, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get_mut(&key) else {
            return;
        };
        let effects = connection.pipeline.step(event);
        self.apply_pipeline_effects(at, key, effects, out);
        self.read_socket(at, key, out);
    }

    fn apply_pipeline_effects(
        &mut self,
        at: SimTime,
        key: StreamKey,
        effects: Vec<Effect>,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.connections.get_mut(&key) else {
            return;
        };
        connection.effects.extend(effects);
        if std::mem::replace(&mut connection.is_applying, true) {
            return;
        }
        while let Some(connection) = self.connections.get_mut(&key) {
            let Some(effect) = connection.effects.pop_front() else {
                connection.is_applying = false;
                return;
            };
            self.apply_pipeline_effect(at, key, effect, out);
        }
    }

    fn apply_pipeline_effect(&mut self, at: SimTime, key: StreamKey, effect: Effect, out: &mut Vec<Output>) {
        match effect {
            Effect::Start(request) => self.start_request(
                at,
                RequestKey {
                    connection: key,
                    request,
                },
                out,
            ),
            Effect::Send(request) => {
                let Some(connection) = self.connections.get_mut(&key) else {
                    return;
                };
                let (pending, _) = connection.requests.remove(&request).expect("it was asked");
                let response = connection.responses.remove(&request).expect("it has ended");
                let before = connection.last_responded.replace(pending.correlation_id);
                if let Some(before) = before.filter(|before| pending.correlation_id <= *before) {
                    let (by, number) = (self.incarnation, pending.correlation_id);
                    out.push(Output::Observe(Observation::ResponseOutOfOrder {
                        by,
                        number,
                        before,
                    }));
                }
                out.push(Output::Send(
                    key,
                    StreamMessage::Response(pending.correlation_id, response),
                ));
                self.step_pipeline(at, key, Event::Sent(request), out);
            }
            Effect::Close => {
                out.push(Output::Close(key));
                self.on_client_closed(at, key, out);
            }
        }
    }

    /// Completes a request with a response.
    pub(super) fn respond(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        response: ResponseBody,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.connections.get_mut(&handle.connection) else {
            return;
        };
        connection.responses.insert(handle.request, response);
        self.step_pipeline(
            at,
            handle.connection,
            Event::Completed(handle.request, RequestOutcome::Respond),
            out,
        );
    }

    fn reject_produce(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        reason: ClientError,
        out: &mut Vec<Output>,
    ) {
        self.respond(at, handle, ResponseBody::Produce(Err(reason)), out);
    }

    fn start_request(&mut self, at: SimTime, handle: RequestKey, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get(&handle.connection) else {
            return;
        };
        let (request, arrived) = &connection.requests[&handle.request];
        let arrived = *arrived;
        let overlaps = |body: &RequestBody| matches!(body, RequestBody::Produce { .. });
        let mut before = connection
            .requests
            .range(..handle.request)
            .map(|(_, (earlier, _))| earlier);
        let ahead = before.find(|earlier| !(overlaps(&earlier.body) && overlaps(&request.body)));
        if let Some(earlier) = ahead {
            let (by, number, before) = (self.incarnation, request.correlation_id, earlier.correlation_id);
            out.push(Output::Observe(Observation::StartedOutOfOrder {
                by,
                number,
                before,
            }));
        }
        self.handle_request(at, handle, arrived, request.body.clone(), out);
    }

    fn handle_request(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        arrived: Moment,
        body: RequestBody,
        out: &mut Vec<Output>,
    ) {
        match body {
            RequestBody::Produce {
                partition,
                writer: Some(writer),
                ..
            } => self.verify_txn(at, handle, (partition, 0), &writer, out),
            RequestBody::Produce { partition, .. } => {
                let until = arrived;
                self.route_produce(
                    at,
                    HeldProduce {
                        handle,
                        partition,
                        arrived,
                        until,
                    },
                    out,
                );
            }
            RequestBody::Fetch {
                partition,
                offset,
                leader_epoch,
                isolation,
            } => self.on_consumer_fetch(at, handle, (partition, offset, leader_epoch, isolation), out),
            body @ (RequestBody::Metadata | RequestBody::TxnMetadata) => {
                let (up_to, metadata) = (
                    self.image().next_offset,
                    self.partition_infos(matches!(body, RequestBody::Metadata)),
                );
                self.respond(at, handle, ResponseBody::Metadata(up_to, metadata), out);
            }
            RequestBody::ShareFetch(request) => self.on_share_fetch(at, handle, *request, out),
            RequestBody::InitProducerId => {
                let now = self.now(at);
                let next_unallocated = self.image().next_producer_id;
                self.producer_ids.on_next_unallocated(next_unallocated);
                let (id, effect) = self.producer_ids.generate(now);
                if effect.is_some() {
                    self.request_producer_ids(at, out);
                }
                self.respond(at, handle, ResponseBody::ProducerId(id.ok()), out);
            }
            RequestBody::FindCoordinator(group) => {
                let coordinator = self.coordinator_of(&group);
                self.respond(at, handle, ResponseBody::FindCoordinator(coordinator), out);
            }
            RequestBody::Group(group, body) => self.on_group_request(at, handle, (group, *body), out),
            RequestBody::Transaction(request) => {
                self.on_txn_request(at, Caller::Client(handle, ReplyAudit::Skip), request, out)
            }
            RequestBody::TxnOffsetCommit(stage) => self.on_txn_offset_commit(at, handle, &stage, out),
        }
    }

    fn partition_infos(&self, is_plain: bool) -> BTreeMap<PartitionId, message::PartitionInfo> {
        let image = self.image();
        // Each kind of client sees only its own topics.
        let topics = image
            .topics
            .iter()
            .filter(|(_, held)| setup::is_plain(&held.name) == is_plain);
        let infos = topics.flat_map(|(topic, held)| {
            held.partitions.iter().map(|(index, state)| {
                let info = message::PartitionInfo {
                    topic: held.name.clone(),
                    leader: state.leader,
                    leader_epoch: state.leader_epoch,
                    replicas: state.replicas.clone(),
                };
                (
                    PartitionId {
                        topic: *topic,
                        index: *index,
                    },
                    info,
                )
            })
        });
        infos.collect()
    }

    /// Holds, rejects or schedules a Produce request (KIP-951).
    fn route_produce(&mut self, at: SimTime, held: HeldProduce, out: &mut Vec<Output>) {
        let now = self.now(at);
        let deposed = self
            .partitions
            .get(&held.partition)
            .and_then(|local| local.resigned_epoch);
        let image = self.image();
        match leader_hint::route_produce(image, held.partition, self.config.me, deposed, held.arrived, now) {
            ProduceRouting::Accept => {
                let due = self.next_write_at(at);
                self.tasks.schedule(due, Task::Produce(held.handle, None));
            }
            ProduceRouting::Delay { until } => self.held_produces.push(HeldProduce { until, ..held }),
            ProduceRouting::Reject(_) => self.reject_produce(at, held.handle, ClientError::NotLeader, out),
            ProduceRouting::UnknownPartition => {
                self.reject_produce(at, held.handle, ClientError::Retriable("no such partition"), out);
            }
        }
    }

    pub(super) fn retry_held(&mut self, at: SimTime, out: &mut Vec<Output>) {
        for held in std::mem::take(&mut self.held_produces) {
            self.route_produce(at, held, out);
        }
    }

    /// Appends the batch of a Produce request.
    pub(super) fn append(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        guard: Option<VerificationGuard>,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.connections.get(&handle.connection) else {
            return;
        };
        let (request, _) = &connection.requests[&handle.request];
        let RequestBody::Produce { partition, batch, .. } = request.body.clone() else {
            return;
        };
        let Some(local) = self.partitions.get_mut(&partition) else {
            return self.reject_produce(at, handle, ClientError::NotLeader, out);
        };
        let batch = match check_payload(&batch, ProduceVersionLimits::None) {
            Ok(batch) => batch,
            Err(refusal) => {
                return self.reject_produce(at, handle, ClientError::Refused(refusal.to_string()), out);
            }
        };
        let leader_epoch = match admit(local, &batch, &self.tiering) {
            Ok(epoch) => epoch,
            Err(refusal) => return self.reject_produce(at, handle, produce_error(&refusal, out), out),
        };
        let append = LeaderAppendParams {
            leader_epoch,
            now: Self::wall(at),
            origin: AppendOrigin::Client,
        };
        let transaction = guard.map(TxnAppend::Records);
        let appended = match local.log.append_as_leader(transaction, &batch, append) {
            Ok(appended) => appended,
            Err(AppendError::Rejected(refusal)) => {
                return self.reject_batch(at, handle, partition, &refusal, out);
            }
            Err(AppendError::Fault(fault)) => {
                self.on_log_fault(partition, &fault, out);
                return self.reject_produce(at, handle, ClientError::Retriable("the disk"), out);
            }
        };
        self.report_to_wal((partition, leader_epoch), &batch, appended, out);
        let required = appended.last_offset.next();
        match appended.outcome {
            AppendOutcome::Duplicate => out.push(Output::Mark(Mark::DuplicateRecognised)),
            AppendOutcome::Written => {
                let (by, epoch, end) = (self.incarnation, leader_epoch, required);
                out.push(Output::Observe(Observation::Appended {
                    by,
                    partition,
                    epoch,
                    end,
                }));
            }
        }
        self.sync_as_needed(at, partition, appended.sync, out);
        let first = appended.first_offset;
        self.await_replicas(at, handle, partition, (first, required), appended.outcome, out);
    }

    /// Rejects a batch, after a leadership check if a newer leader might accept it.
    fn reject_batch(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        partition: PartitionId,
        refusal: &AppendRefusal,
        out: &mut Vec<Output>,
    ) {
        let error = match refusal {
            AppendRefusal::OutOfOrderSequence { .. } => {
                out.push(Output::Mark(Mark::SequenceRefused));
                ClientError::OutOfOrderSequence
            }
            AppendRefusal::StaleGuard => ClientError::NotLeader,
            _ => ClientError::Refused(refusal.to_string()),
        };
        let waiter = WaiterId(self.next_waiter);
        let local = self
            .partitions
            .get_mut(&partition)
            .filter(|_| refusal.may_be_outdated());
        let Some(leader_epoch) = local.and_then(|it| it.replica.await_leadership_check(waiter, Acks::All))
        else {
            return self.reject_produce(at, handle, error, out);
        };
        let id = self.delay_produce(at, handle, partition, Err(error)).0;
        self.request_leadership_check(LeadershipCheck {
            partition,
            leader_epoch,
            id,
        });
        self.step_pipeline(at, handle.connection, Event::Appended(handle.request), out);
    }

    fn delay_produce(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        partition: PartitionId,
        result: AppendResult,
    ) -> WaiterId {
        let waiter = WaiterId(self.next_waiter);
        self.next_waiter += 1;
        let mut pending = PendingProduce::with_deadline(self.now(at).after(PRODUCE_TIMEOUT));
        pending.wait_for(waiter, partition);
        self.delayed_produces.insert(handle, (pending, result));
        self.waiters.insert(waiter, handle);
        waiter
    }

    /// Tells the replica and the waiting fetches of an append.
    pub(super) fn on_leader_appended(
        &mut self,
        at: SimTime,
        id: PartitionId,
        end: Offset,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        if let Some(local) = self.partitions.get_mut(&id) {
            let effects = local.replica.on_appended(LogEnd(end), now);
            self.apply_effects(at, id, effects, out);
            self.wake_fetches(at, id, WakeReason::Appended, out);
        }
    }

    fn await_replicas(
        &mut self,
        at: SimTime,
        handle: RequestKey,
        partition: PartitionId,
        (first, required): (Offset, Offset),
        outcome: AppendOutcome,
        out: &mut Vec<Output>,
    ) {
        let waiter = self.delay_produce(at, handle, partition, Ok(first..required));
        if !self.partitions.contains_key(&partition) {
            return;
        }
        // Register the waiter before the high watermark can pass the appended records.
        if outcome == AppendOutcome::Written {
            self.on_leader_appended(at, partition, required, out);
        }
        self.step_pipeline(at, handle.connection, Event::Appended(handle.request), out);
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        let effects = match outcome {
            AppendOutcome::Written => local.replica.await_replication(waiter, required),
            AppendOutcome::Duplicate => local.replica.await_duplicate_replication(waiter, required),
        };
        self.apply_effects(at, partition, effects, out);
    }

    pub(super) fn on_wait_completed(
        &mut self,
        at: SimTime,
        waiter: WaiterId,
        outcome: WaitOutcome,
        out: &mut Vec<Output>,
    ) {
        if let Some(call) = self.pending_markers.remove(&waiter) {
            return Self::on_marker_replicated(call, outcome, out);
        }
        let Some(handle) = self.waiters.remove(&waiter) else {
            return self.on_write_completed(at, waiter, outcome, out);
        };
        if matches!(outcome, WaitOutcome::NotLeader { .. }) {
            out.push(Output::Mark(Mark::WaitEndedByLeaderChange));
        }
        let Some((pending, ..)) = self.delayed_produces.get_mut(&handle) else {
            return;
        };
        if pending.on_completed(waiter, outcome) == ProduceStatus::Complete {
            self.complete_produce(at, handle, out);
        }
    }

    fn complete_produce(&mut self, at: SimTime, handle: RequestKey, out: &mut Vec<Output>) {
        let Some((pending, result)) = self.delayed_produces.remove(&handle) else {
            return;
        };
        let outcome = pending.into_outcomes().into_iter().next();
        let result = match outcome {
            Some((partition, WaitOutcome::Replicated)) => result.map(|Range { start, end }| {
                if let Some(local) = self.partitions.get(&partition) {
                    let epoch = local.replica.assignment().state.leader_epoch;
                    out.push(Output::Observe(Observation::Acknowledged {
                        partition,
                        epoch,
                        end,
                    }));
                }
                start
            }),
            Some((_, WaitOutcome::NotLeader { .. })) => Err(ClientError::NotLeader),
            Some(_) | None => Err(ClientError::OutcomeUnknown),
        };
        self.respond(at, handle, ResponseBody::Produce(result), out);
    }

    /// Completes produce and fetch requests that have timed out.
    pub(super) fn expire(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let now = self.now(at);
        let due: Vec<RequestKey> = self
            .delayed_produces
            .iter()
            .filter(|(_, (pending, ..))| pending.deadline() <= now)
            .map(|(handle, _)| *handle)
            .collect();
        for handle in due {
            let Some((pending, ..)) = self.delayed_produces.get_mut(&handle) else {
                continue;
            };
            for (partition, waiter) in pending.expire(now) {
                self.waiters.remove(&waiter);
                if let Some(local) = self.partitions.get_mut(&partition) {
                    local.replica.cancel_waiter(waiter);
                }
            }
            self.complete_produce(at, handle, out);
        }
        self.expire_fetches(at, out);
    }
}

fn admit(local: &LocalPartition, batch: &Batch, tiering: &Tiering) -> Result<LeaderEpoch, ProduceRefusal> {
    let is_duplicate = || local.log.is_duplicate(batch);
    local
        .replica
        .check_wal_backlog(tiering.is_wal_backlogged(), is_duplicate)?;
    local.replica.validate_append(Acks::All, is_duplicate)
}

fn produce_error(refusal: &ProduceRefusal, out: &mut Vec<Output>) -> ClientError {
    match refusal {
        ProduceRefusal::NotLeader { .. } => ClientError::NotLeader,
        ProduceRefusal::LogOffline => ClientError::Retriable("the log is offline"),
        ProduceRefusal::MirrorTopic | ProduceRefusal::ProducerOfSource => {
            ClientError::Refused(refusal.to_string())
        }
        ProduceRefusal::WalBacklog => {
            out.push(Output::Mark(Mark::WalBacklogged));
            ClientError::Retriable("too many records wait for the object store")
        }
        ProduceRefusal::NotEnoughReplicas { .. } => {
            out.push(Output::Mark(Mark::NotEnoughReplicas));
            ClientError::Retriable("not enough replicas")
        }
    }
}
