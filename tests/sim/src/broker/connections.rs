//! The connections of clients, whose requests [`broker_core::pipeline`] orders, and the requests of other brokers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use broker_core::pipeline::{
    Effect, Event, Pipeline, PipelineLimits, Pipelining, RequestId, RequestKind, RequestOutcome,
};
use wire::{ApiKey, ErrorCode};

use super::handlers;
use super::requests::RequestScope;
use super::state::{Broker, Connection, Phase, Signal};
use crate::coverage::Mark;
use crate::frames;
use crate::message::{
    CallKey, ClientRequest, NodeRequest, NodeResponse, RequestBody, ResponseBody, StreamKey, StreamMessage,
};
use crate::node::Output;
use crate::observation::Observation;
use crate::timeline::Fact;

impl Broker {
    pub(super) fn on_peer_request(&mut self, call: CallKey, request: NodeRequest) {
        let NodeRequest::Kafka(frame) = request else {
            unreachable!("commands go to controllers");
        };
        if self.phase != Phase::Listening {
            return self.ports.emit(Output::Response(call, NodeResponse::Kafka(None)));
        }
        let is_fetch = frames::api_of(&frame) == ApiKey::Fetch;
        let state = handlers::start(&self.dispatcher, &self.peer_connection, frame);
        let ports = self.ports.clone();
        task::detach(async move {
            let response = handlers::finish(state, || ()).await;
            let mut errors = response.iter().flat_map(|response| response.errors().iter());
            if is_fetch && errors.any(|(code, _)| code == ErrorCode::FENCED_LEADER_EPOCH) {
                ports.mark(Mark::EpochRefused);
            }
            let frame = response.as_ref().and_then(frames::read_response);
            ports.emit(Output::Response(call, NodeResponse::Kafka(frame)));
        });
    }

    pub(super) fn on_client_connected(&mut self, key: StreamKey) {
        if self.phase != Phase::Listening {
            return self.ports.emit(Output::Close(key));
        }
        let connection = Connection {
            context: handlers::new_connection(),
            pipeline: Pipeline::new(Pipelining::Produce(PipelineLimits::default())),
            socket: VecDeque::new(),
            requests: BTreeMap::new(),
            handlers: BTreeMap::new(),
            responses: BTreeMap::new(),
            last_responded: None,
        };
        self.connections.insert(key, connection);
    }

    pub(super) fn on_client_request(&mut self, key: StreamKey, request: ClientRequest) {
        if let Some(connection) = self.connections.get_mut(&key) {
            connection.socket.push_back(request);
            self.step_pipeline(key, None);
        }
    }

    pub(super) fn on_appended(&mut self, key: StreamKey, request: RequestId) {
        self.step_pipeline(key, Some(Event::Appended(request)));
    }

    pub(super) fn on_completed(
        &mut self,
        key: StreamKey,
        request: RequestId,
        response: Option<ResponseBody>,
    ) {
        let Some(connection) = self.connections.get_mut(&key) else {
            return;
        };
        connection.handlers.remove(&request);
        if let Some(ResponseBody::Produce(Ok(base))) = response
            && let RequestBody::Produce { partition, batch, .. } = &connection.requests[&request].body
            && let Some(local) = self.lanes.get(*partition)
        {
            self.watcher.on_acknowledged(local, batch, base, &self.disks);
        }
        let outcome = if response.is_some() {
            RequestOutcome::Respond
        } else {
            RequestOutcome::Close
        };
        connection
            .responses
            .extend(response.map(|response| (request, response)));
        self.step_pipeline(key, Some(Event::Completed(request, outcome)));
    }

    /// Applies an event and all that follow from it, and reads the requests that the pipeline then accepts.
    fn step_pipeline(&mut self, key: StreamKey, event: Option<Event>) {
        let mut events = VecDeque::from_iter(event);
        let mut has_responded = false;
        while let Some(connection) = self.connections.get_mut(&key)
            && let Some(event) = events.pop_front().or_else(|| read_request(connection))
        {
            let is_arrival = matches!(event, Event::Arrived { .. });
            let effects = connection.pipeline.step(event);
            if is_arrival && effects.is_empty() {
                self.ports.mark(Mark::PipelineHeld);
            }
            for effect in effects {
                match effect {
                    Effect::Start(request) => self.start_request(key, request),
                    Effect::Send(request) => {
                        if has_responded {
                            self.ports.note(Fact::ResponsesSentTogether);
                        }
                        has_responded = true;
                        self.send_response(key, request);
                        events.push_back(Event::Sent(request));
                    }
                    Effect::Close => {
                        self.connections.remove(&key);
                        return self.ports.emit(Output::Close(key));
                    }
                }
            }
        }
    }

    fn start_request(&mut self, key: StreamKey, id: RequestId) {
        let connection = self.connections.get_mut(&key).expect("the caller has it");
        let request = connection.requests[&id].clone();
        let is_produce = |request: &ClientRequest| matches!(request.body, RequestBody::Produce { .. });
        let mut earlier = connection.requests.range(..id).map(|(_, earlier)| earlier);
        if let Some(earlier) = earlier.find(|earlier| !(is_produce(earlier) && is_produce(&request))) {
            self.ports.observe(Observation::StartedOutOfOrder {
                by: self.ports.incarnation,
                number: request.correlation_id,
                before: earlier.correlation_id,
            });
        }
        let appended_tx = self.signal_tx.clone();
        let scope = RequestScope {
            dispatcher: Arc::clone(&self.dispatcher),
            components: Arc::clone(&self.components),
            connection: connection.context.clone(),
            ports: self.ports.clone(),
            watcher: self.watcher.clone(),
            plan: Arc::clone(&self.plan),
            on_appended: Box::new(move || drop(appended_tx.send(Signal::Appended(key, id)))),
        };
        let signal_tx = self.signal_tx.clone();
        let handler = task::spawn_guarded(async move {
            let response = respond(&scope, request.body).await;
            drop(signal_tx.send(Signal::Completed(key, id, response)));
        });
        connection.handlers.insert(id, handler);
    }

    fn send_response(&mut self, key: StreamKey, request: RequestId) {
        let connection = self.connections.get_mut(&key).expect("the caller has it");
        let number = connection
            .requests
            .remove(&request)
            .expect("the request has arrived")
            .correlation_id;
        let response = connection
            .responses
            .remove(&request)
            .expect("the request has completed");
        if let Some(before) = connection.last_responded.replace(number)
            && number <= before
        {
            self.ports.observe(Observation::ResponseOutOfOrder {
                by: self.ports.incarnation,
                number,
                before,
            });
        }
        self.ports
            .emit(Output::Send(key, StreamMessage::Response(number, response)));
    }
}

fn read_request(connection: &mut Connection) -> Option<Event> {
    if !connection.pipeline.can_read_request() {
        return None;
    }
    let request = connection.socket.pop_front()?;
    let (kind, bytes) = match &request.body {
        RequestBody::Produce { batch, .. } => (RequestKind::Produce, batch.len()),
        _ => (RequestKind::Barrier, 100),
    };
    connection
        .requests
        .insert(connection.pipeline.next_request(), request);
    Some(Event::Arrived { kind, bytes })
}

/// Returns `None` if the broker closes the connection.
async fn respond(scope: &RequestScope, body: RequestBody) -> Option<ResponseBody> {
    Some(match body {
        RequestBody::Produce {
            partition,
            batch,
            writer,
            acks,
        } => ResponseBody::Produce(scope.produce(partition, batch, writer, acks).await?),
        RequestBody::Fetch {
            partition,
            offset,
            leader_epoch,
            isolation,
        } => ResponseBody::Fetch(scope.fetch(partition, offset, leader_epoch, isolation).await?),
        RequestBody::ShareFetch(request) => ResponseBody::ShareFetch(scope.share_fetch(*request).await?),
        RequestBody::Metadata => scope.metadata(crate::setup::is_plain),
        RequestBody::TxnMetadata => scope.metadata(|topic| !crate::setup::is_plain(topic)),
        RequestBody::InitProducerId => {
            ResponseBody::ProducerId(scope.components.node.producer_ids.take(&scope.image()).ok())
        }
        RequestBody::FindCoordinator(group) => scope.find_coordinator(&group),
        RequestBody::Group(group, request) => scope.group_request(group, *request).await,
        RequestBody::Transaction(request) => scope.transaction_request(request).await,
        RequestBody::TxnOffsetCommit(commit) => scope.txn_offset_commit(*commit).await,
    })
}
