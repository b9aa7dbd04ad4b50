//! Clients that produce: the order of their requests, the append, and the wait for the in-sync replicas.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use broker_core::fetch::WakeReason;
use broker_core::hints::{self, ProduceRouting};
use broker_core::offsets::LogEnd;
use broker_core::pipeline::{
    Effect, Event, Pipeline, PipelineLimits, Pipelining, RequestKind, RequestOutcome,
};
use broker_core::produce::{Acks, PendingProduce, ProduceRefusal, ProduceStatus, WaitOutcome, WaiterId};
use ids::{Moment, Offset, PartitionId};
use partition_log::{
    AppendError, AppendOrigin, AppendOutcome, AppendRefusal, LeaderAppendParams, ProduceVersionLimits,
    TxnAppend, VerificationGuard, check_payload,
};

use super::posts::{Asked, Asker};
use super::waits::{Connection, Held, Place};
use super::{Broker, Later};
use crate::fact::Fact;
use crate::marks::Mark;
use crate::message::{self, ClientAnswer, ClientAsk, ClientError, ClientRequest, StreamKey, Word};
use crate::node::{At, Output};
use crate::setup;

/// What clients ask for as `timeout.ms`.
const TIMEOUT: Duration = Duration::from_millis(1500);

impl Broker {
    pub(super) fn client_connected(&mut self, key: StreamKey, _out: &mut Vec<Output>) {
        let connection = Connection {
            pipeline: Pipeline::new(Pipelining::Produce(PipelineLimits::default())),
            socket: VecDeque::new(),
            requests: BTreeMap::new(),
            answers: BTreeMap::new(),
            last_answered: None,
            effects: VecDeque::new(),
            carried: false,
        };
        self.connections.insert(key, connection);
    }

    pub(super) fn client_left(&mut self, _at: At, key: StreamKey, _out: &mut Vec<Output>) {
        self.connections.remove(&key);
        self.held.retain(|held| held.place.connection != key);
        self.parked.retain(|parked| !parked.is_of(key));
        let gone: Vec<Place> = self
            .pendings
            .keys()
            .filter(|place| place.connection == key)
            .copied()
            .collect();
        for place in gone {
            self.pendings.remove(&place);
        }
    }

    pub(super) fn requested(
        &mut self,
        at: At,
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

    fn read_socket(&mut self, at: At, key: StreamKey, out: &mut Vec<Output>) {
        let arrived = self.now(at);
        while let Some(connection) = self.connections.get_mut(&key)
            && connection.pipeline.can_read_request()
            && let Some(request) = connection.socket.pop_front()
        {
            let (kind, bytes) = match &request.what {
                ClientAsk::Produce { batch, .. } => (RequestKind::Produce, batch.len()),
                _ => (RequestKind::Barrier, 100),
            };
            connection
                .requests
                .insert(connection.pipeline.next_request(), (request, arrived));
            let effects = connection.pipeline.step(Event::Arrived { kind, bytes });
            if effects.is_empty() {
                out.push(Output::Mark(Mark::PipelineHeld));
            }
            self.carry_pipeline(at, key, effects, out);
        }
    }

    fn step_pipeline(&mut self, at: At, key: StreamKey, event: Event, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get_mut(&key) else {
            return;
        };
        let effects = connection.pipeline.step(event);
        self.carry_pipeline(at, key, effects, out);
        self.read_socket(at, key, out);
    }

    fn carry_pipeline(&mut self, at: At, key: StreamKey, effects: Vec<Effect>, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get_mut(&key) else {
            return;
        };
        connection.effects.extend(effects);
        if std::mem::replace(&mut connection.carried, true) {
            return;
        }
        while let Some(connection) = self.connections.get_mut(&key) {
            let Some(effect) = connection.effects.pop_front() else {
                connection.carried = false;
                return;
            };
            self.carry_effect(at, key, effect, out);
        }
    }

    fn carry_effect(&mut self, at: At, key: StreamKey, effect: Effect, out: &mut Vec<Output>) {
        match effect {
            Effect::Start(request) => self.begin(
                at,
                Place {
                    connection: key,
                    request,
                },
                out,
            ),
            Effect::Send(request) => {
                let Some(connection) = self.connections.get_mut(&key) else {
                    return;
                };
                let (asked, _) = connection.requests.remove(&request).expect("it was asked");
                let answer = connection.answers.remove(&request).expect("it has ended");
                let before = connection.last_answered.replace(asked.number);
                if let Some(before) = before.filter(|before| asked.number <= *before) {
                    let (by, number) = (self.incarnation, asked.number);
                    out.push(Output::Fact(Fact::AnsweredOutOfOrder { by, number, before }));
                }
                out.push(Output::Say(key, Word::Answer(asked.number, answer)));
                self.step_pipeline(at, key, Event::Sent(request), out);
            }
            Effect::Close => {
                out.push(Output::Close(key));
                self.client_left(at, key, out);
            }
        }
    }

    /// A request ends with an answer.
    pub(super) fn end(&mut self, at: At, place: Place, answer: ClientAnswer, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get_mut(&place.connection) else {
            return;
        };
        connection.answers.insert(place.request, answer);
        self.step_pipeline(
            at,
            place.connection,
            Event::Completed(place.request, RequestOutcome::Respond),
            out,
        );
    }

    fn refuse(&mut self, at: At, place: Place, why: ClientError, out: &mut Vec<Output>) {
        self.end(at, place, ClientAnswer::Produced(Err(why)), out);
    }

    fn begin(&mut self, at: At, place: Place, out: &mut Vec<Output>) {
        let Some(connection) = self.connections.get(&place.connection) else {
            return;
        };
        let (request, arrived) = &connection.requests[&place.request];
        let arrived = *arrived;
        let overlaps = |ask: &ClientAsk| matches!(ask, ClientAsk::Produce { .. });
        let mut before = connection
            .requests
            .range(..place.request)
            .map(|(_, (earlier, _))| earlier);
        let ahead = before.find(|earlier| !(overlaps(&earlier.what) && overlaps(&request.what)));
        if let Some(earlier) = ahead {
            let (by, number, before) = (self.incarnation, request.number, earlier.number);
            out.push(Output::Fact(Fact::StartedBeforeItsTurn { by, number, before }));
        }
        self.handle(at, place, arrived, request.what.clone(), out);
    }

    fn handle(&mut self, at: At, place: Place, arrived: Moment, ask: ClientAsk, out: &mut Vec<Output>) {
        match ask {
            ClientAsk::Produce {
                partition,
                writer: Some(writer),
                ..
            } => self.enter(at, place, (partition, 0), &writer, out),
            ClientAsk::Produce { partition, .. } => {
                let until = arrived;
                self.arrived(
                    at,
                    Held {
                        place,
                        partition,
                        arrived,
                        until,
                    },
                    out,
                );
            }
            ClientAsk::Fetch {
                partition,
                offset,
                leader_epoch,
                isolation,
            } => self.consumer_reads(at, place, (partition, offset, leader_epoch, isolation), out),
            ask @ (ClientAsk::Locate | ClientAsk::LocateOfTransactions) => {
                let (upto, located) = (
                    self.image().next_offset,
                    self.located(matches!(ask, ClientAsk::Locate)),
                );
                self.end(at, place, ClientAnswer::Located(upto, located), out);
            }
            ClientAsk::ProducerId => {
                let now = self.now(at);
                let (id, effect) = self.producer_ids.generate(now);
                if effect.is_some() {
                    self.ask_for_producer_ids(at, out);
                }
                self.end(at, place, ClientAnswer::ProducerId(id.ok()), out);
            }
            ClientAsk::Coordinator(group) => {
                let coordinator = self.coordinator_of(&group);
                self.end(at, place, ClientAnswer::Coordinator(coordinator), out);
            }
            ClientAsk::Group(group, ask) => self.group_asked(at, place, (group, *ask), out),
            ClientAsk::Transaction(request) => {
                self.transaction_asked(at, Asker::Client(place, Asked::AsItIs), request, out)
            }
            ClientAsk::Stage(stage) => self.stage_asked(at, place, &stage, out),
        }
    }

    fn located(&self, is_plain: bool) -> BTreeMap<PartitionId, message::Place> {
        let image = self.image();
        // Clients read and write what is theirs.
        let topics = image
            .topics
            .iter()
            .filter(|(_, held)| setup::is_plain(&held.name) == is_plain);
        let places = topics.flat_map(|(topic, held)| {
            held.partitions.iter().map(|(index, state)| {
                let place = message::Place {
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
                    place,
                )
            })
        });
        places.collect()
    }

    /// A Produce came: held, refused, or on its way to the log (KIP-951).
    fn arrived(&mut self, at: At, held: Held, out: &mut Vec<Output>) {
        let now = self.now(at);
        let deposed = self.hosted.get(&held.partition).and_then(|hosted| hosted.deposed);
        let image = self.image();
        match hints::route_produce(image, held.partition, self.config.me, deposed, held.arrived, now) {
            ProduceRouting::Accept => {
                let due = self.write_at(at);
                self.later.put(due, Later::Produce(held.place, None));
            }
            ProduceRouting::Delay { until } => self.held.push(Held { until, ..held }),
            ProduceRouting::Reject(_) => self.refuse(at, held.place, ClientError::NotLeader, out),
            ProduceRouting::UnknownPartition => {
                self.refuse(at, held.place, ClientError::TryAgain("no such partition"), out);
            }
        }
    }

    pub(super) fn look_at_held(&mut self, at: At, out: &mut Vec<Output>) {
        for held in std::mem::take(&mut self.held) {
            self.arrived(at, held, out);
        }
    }

    /// The batch of a Produce reaches the log.
    pub(super) fn append(
        &mut self,
        at: At,
        place: Place,
        guard: Option<VerificationGuard>,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.connections.get(&place.connection) else {
            return;
        };
        let (request, _) = &connection.requests[&place.request];
        let ClientAsk::Produce { partition, batch, .. } = request.what.clone() else {
            return;
        };
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return self.refuse(at, place, ClientError::NotLeader, out);
        };
        let batch = match check_payload(&batch, ProduceVersionLimits::None) {
            Ok(batch) => batch,
            Err(refusal) => return self.refuse(at, place, ClientError::Refused(refusal.to_string()), out),
        };
        let leader_epoch = match hosted
            .replica
            .validate_append(Acks::All, || hosted.log.is_duplicate(&batch))
        {
            Ok(epoch) => epoch,
            Err(refusal) => return self.refuse(at, place, not_admitted(&refusal, out), out),
        };
        let append = LeaderAppendParams {
            leader_epoch,
            now: Self::wall(at),
            origin: AppendOrigin::Client,
        };
        let appended = match hosted
            .log
            .append_as_leader(guard.map(TxnAppend::Records), &batch, append)
        {
            Ok(appended) => appended,
            Err(AppendError::Rejected(AppendRefusal::OutOfOrderSequence { .. })) => {
                out.push(Output::Mark(Mark::SequenceRefused));
                return self.refuse(at, place, ClientError::OutOfOrderSequence, out);
            }
            Err(AppendError::Rejected(AppendRefusal::StaleGuard)) => {
                return self.refuse(at, place, ClientError::NotLeader, out);
            }
            Err(AppendError::Rejected(refusal)) => {
                return self.refuse(at, place, ClientError::Refused(refusal.to_string()), out);
            }
            Err(AppendError::Fault(fault)) => {
                self.log_failed(partition, &fault, out);
                return self.refuse(at, place, ClientError::TryAgain("the disk"), out);
            }
        };
        let required = appended.last_offset.next();
        match appended.outcome {
            AppendOutcome::Duplicate => out.push(Output::Mark(Mark::DuplicateRecognised)),
            AppendOutcome::Written => {
                let (by, epoch, end) = (self.incarnation, leader_epoch, required);
                out.push(Output::Fact(Fact::Appended {
                    by,
                    partition,
                    epoch,
                    end,
                }));
            }
        }
        self.sync_as_needed(at, partition, appended.sync, out);
        let first = appended.first_offset;
        self.await_replicas(at, place, partition, (first, required), appended.outcome, out);
    }

    fn await_replicas(
        &mut self,
        at: At,
        place: Place,
        partition: PartitionId,
        (first, required): (Offset, Offset),
        outcome: AppendOutcome,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        let waiter = WaiterId(self.next_waiter);
        self.next_waiter += 1;
        let mut pending = PendingProduce::with_deadline(now.after(TIMEOUT));
        pending.wait_for(waiter, partition);
        self.pendings.insert(place, (pending, first, required));
        self.waiters.insert(waiter, place);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        // Whoever waits is known before the watermark moves over what was appended.
        if outcome == AppendOutcome::Written {
            let grown = hosted.replica.on_appended(LogEnd(required), now);
            self.carry_out(at, partition, grown, out);
            self.wake(at, partition, WakeReason::Appended, out);
        }
        self.step_pipeline(at, place.connection, Event::Appended(place.request), out);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        let effects = match outcome {
            AppendOutcome::Written => hosted.replica.await_replication(waiter, required),
            AppendOutcome::Duplicate => hosted.replica.await_duplicate_replication(waiter, required),
        };
        self.carry_out(at, partition, effects, out);
    }

    pub(super) fn completed(
        &mut self,
        at: At,
        waiter: WaiterId,
        outcome: WaitOutcome,
        out: &mut Vec<Output>,
    ) {
        if let Some(call) = self.marking.remove(&waiter) {
            return Self::marker_completed(call, outcome, out);
        }
        let Some(place) = self.waiters.remove(&waiter) else {
            return self.group_completed(at, waiter, outcome, out);
        };
        if matches!(outcome, WaitOutcome::NotLeader { .. }) {
            out.push(Output::Mark(Mark::WaitEndedByMove));
        }
        let Some((pending, ..)) = self.pendings.get_mut(&place) else {
            return;
        };
        if pending.on_completed(waiter, outcome) == ProduceStatus::Complete {
            self.answer_produce(at, place, out);
        }
    }

    fn answer_produce(&mut self, at: At, place: Place, out: &mut Vec<Output>) {
        let Some((pending, first, end)) = self.pendings.remove(&place) else {
            return;
        };
        let outcome = pending.into_outcomes().into_iter().next();
        let result = match outcome {
            Some((partition, WaitOutcome::Replicated)) => {
                if let Some(hosted) = self.hosted.get(&partition) {
                    let epoch = hosted.replica.assignment().state.leader_epoch;
                    out.push(Output::Fact(Fact::Acknowledged {
                        partition,
                        epoch,
                        end,
                    }));
                }
                Ok(first)
            }
            Some((_, WaitOutcome::NotLeader { .. })) => Err(ClientError::NotLeader),
            Some(_) | None => Err(ClientError::MayBeWritten),
        };
        self.end(at, place, ClientAnswer::Produced(result), out);
    }

    /// Answers what is overdue.
    pub(super) fn expire(&mut self, at: At, out: &mut Vec<Output>) {
        let now = self.now(at);
        let due: Vec<Place> = self
            .pendings
            .iter()
            .filter(|(_, (pending, ..))| pending.deadline() <= now)
            .map(|(place, _)| *place)
            .collect();
        for place in due {
            let Some((pending, ..)) = self.pendings.get_mut(&place) else {
                continue;
            };
            for (partition, waiter) in pending.expire(now) {
                self.waiters.remove(&waiter);
                if let Some(hosted) = self.hosted.get_mut(&partition) {
                    hosted.replica.cancel_waiter(waiter);
                }
            }
            self.answer_produce(at, place, out);
        }
        self.expire_parked(at, out);
    }
}

fn not_admitted(refusal: &ProduceRefusal, out: &mut Vec<Output>) -> ClientError {
    match refusal {
        ProduceRefusal::NotLeader { .. } => ClientError::NotLeader,
        ProduceRefusal::LogOffline => ClientError::TryAgain("the log is offline"),
        ProduceRefusal::NotEnoughReplicas { .. } => {
            out.push(Output::Mark(Mark::NotEnoughReplicas));
            ClientError::TryAgain("not enough replicas")
        }
    }
}
