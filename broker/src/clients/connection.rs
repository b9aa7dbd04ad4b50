//! One connection: frames in, answers out. What may start when, and which answer leaves next, is decided by
//! [`broker_core::pipeline`]; here it is carried out.
//!
//! Must not: know an API beyond whether it is Produce, or keep memory while nothing happens.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use broker_core::login::SessionDecision;
use broker_core::pipeline::{
    Effect, Event, Pipeline, PipelineLimits, Pipelining, RequestId, RequestKind, RequestOutcome,
};
use bytes::Bytes;
use futures::FutureExt;
use ids::Moment;
use net::NodeSecurity;
use smallvec::{SmallVec, smallvec};
use socket2::SockRef;
use tokio::sync::watch;
use tracing::debug;
use wire::{ApiKey, Reader, RequestHeader};

use super::desk::Desk;
use super::idleness::Idleness;
use super::login::Guest;
use super::timed::{Report, Timed, counted};
use crate::few::Few;
use crate::handlers;
use crate::handlers::answer::{Answer, Begun, Step};
use crate::handlers::call::Client;
use crate::metrics::{Sent, Stages, WaitCount};
use crate::net::inbox::{Inbox, Read};
use crate::net::outbox;
use crate::net::response::{Part, Response};
use crate::net::room::{SMALL_OTHER, Taken};
use crate::net::socket::Socket;
use crate::node::Node;
use crate::pause;
use crate::quotas::{self, ClientQuotas, Meter};
use crate::replication::link;

/// After so much work for what it has read a connection lets others go first. It appends on its own thread, and one whose client
/// never pauses would else never wait: not even the fetches that it has woken would get their turn.
const TURN: Duration = Duration::from_micros(500);

/// Why a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The peer closed it, or sent what no client sends.
    Peer,
    /// The peer speaks TLS, and was told that it is not spoken here.
    SpeaksTls,
    /// Nothing came or went for too long.
    Idle,
    /// This node is stopping.
    Stopping,
}

/// A request that was read and not started.
struct Arrived {
    id: RequestId,
    first_byte: Moment,
    at: Moment,
    /// Nothing when the bytes are no request: it ends the connection in its turn.
    request: Option<(RequestHeader, Reader)>,
    /// Kept until the answer is there, where decoding makes copies: their room is that of the frame.
    frame: Option<Bytes>,
    /// What it is charged.
    meter: Meter,
    /// Shows that it waits.
    _queued: WaitCount,
}

/// A connection as it comes from the entrance.
pub struct Wire {
    /// The socket.
    pub socket: Socket,
    /// What came over it already, where the client had to log in.
    pub inbox: Option<Inbox>,
    /// Where he logs in again.
    pub desk: Option<Arc<Desk>>,
}

struct Connection {
    socket: Socket,
    node: Arc<Node>,
    client: Client,
    desk: Option<Arc<Desk>>,
    quotas: ClientQuotas,
    inbox: Inbox,
    pipeline: Pipeline,
    arrived: VecDeque<Arrived>,
    at_work: Few<Timed>,
    /// Requests whose time is counted: those that were started and have no answer sent.
    stages: Vec<(RequestId, Stages, Meter)>,
    answers: Vec<(RequestId, Response)>,
    /// Answers whose turn has come. They leave together when nothing more can be done without waiting.
    leaving: Vec<(RequestId, Response)>,
    /// When bytes were read last, and when the first of those that are in the inbox were.
    read_at: Moment,
    first_byte: Option<Moment>,
    /// How much of its turn it has used.
    worked: Duration,
    idleness: Idleness,
    /// The frame of the request that is at work alone, if it is large.
    frame: Option<Bytes>,
    /// Room for its answer, if that may be long.
    answer_room: Option<Taken>,
    peer_is_done: bool,
    /// Until then nothing is read: the client was told to wait, and may not have listened.
    muted_until: Option<Moment>,
}

enum Next {
    Read(io::Result<Read>),
    Reports(Vec<Report>),
    Heard,
    Idle,
    Stopping,
}

/// Serves a connection until it ends.
///
/// # Errors
/// The socket's.
pub async fn serve(
    wire: Wire,
    node: Arc<Node>,
    client: Client,
    mut stopping: watch::Receiver<bool>,
) -> io::Result<Ended> {
    let Wire { socket, inbox, desk } = wire;
    let limits = &node.settings.limits;
    let (idle, room) = (limits.idle_timeout, Arc::clone(&node.room));
    let frame_bytes_max = room.request_bytes_max.min(limits.request_bytes_max as usize);
    if let Some(size) = room.socket_bytes {
        let buffers = SockRef::from(socket.tcp());
        buffers.set_recv_buffer_size(size)?;
        buffers.set_send_buffer_size(size)?;
    }
    let mut stopped = pin!(async move { drop(stopping.wait_for(|stopping| *stopping).await) });
    let mut connection = Connection {
        idleness: Idleness::after(idle),
        read_at: node.clock.now(),
        first_byte: None,
        worked: Duration::ZERO,
        leaving: Vec::new(),
        socket,
        node,
        client,
        desk,
        inbox: inbox
            .unwrap_or_else(|| Inbox::of_requests(frame_bytes_max, room))
            .accepting(frame_bytes_max),
        quotas: ClientQuotas::default(),
        pipeline: Pipeline::new(Pipelining::Produce(PipelineLimits::default())),
        arrived: VecDeque::new(),
        at_work: Few::new(),
        stages: Vec::new(),
        answers: Vec::new(),
        frame: None,
        answer_room: None,
        peer_is_done: false,
        muted_until: None,
    };
    loop {
        let began = connection.node.clock.now();
        if connection.take_in().await?.is_closed() {
            if connection.inbox.begins_with_tls()
                && let Socket::Plain(stream) = connection.socket
            {
                net::reject_tls(stream).await;
                return Ok(Ended::SpeaksTls);
            }
            return Ok(Ended::Peer);
        }
        if connection.peer_is_done && connection.pipeline.pending() == 0 {
            return Ok(Ended::Peer);
        }
        connection.take_turns(began).await;
        match connection.next(stopped.as_mut()).await {
            Next::Read(Ok(Read::Some)) => connection.read_at = connection.node.clock.now(),
            Next::Read(Ok(Read::End)) => connection.peer_is_done = true,
            Next::Read(Err(error)) => return Err(error),
            Next::Reports(reports) => {
                if connection.reported(reports).await?.is_closed() {
                    return Ok(Ended::Peer);
                }
            }
            Next::Heard => connection.muted_until = None,
            Next::Idle => return Ok(Ended::Idle),
            Next::Stopping => return Ok(Ended::Stopping),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Open,
    Closed,
}

impl Way {
    fn is_closed(self) -> bool {
        self == Way::Closed
    }
}

impl Connection {
    /// Takes in the requests that are here, as far as the order wants them, and sends what is answered.
    async fn take_in(&mut self) -> io::Result<Way> {
        loop {
            let way = match self.arrival() {
                Some(event) => self.step(event).await?,
                None if self.leaving.is_empty() => return Ok(Way::Open),
                None => self.send_leaving().await?,
            };
            if way.is_closed() {
                return Ok(way);
            }
        }
    }

    async fn take_turns(&mut self, began: Moment) {
        self.worked += self.node.clock.now().since(began);
        if TURN <= self.worked {
            self.worked = Duration::ZERO;
            tokio::task::yield_now().await;
        }
    }

    /// The next request, if it is here and wanted.
    fn arrival(&mut self) -> Option<Event> {
        if self.inbox.is_empty() {
            return None;
        }
        let first_byte = *self.first_byte.get_or_insert(self.read_at);
        if self.muted_until.is_some() || !self.pipeline.can_read_request() {
            return None;
        }
        let (mut kept, mut size) = (None, 0);
        let request = match self.inbox.take_frame().transpose()? {
            Ok(frame) => {
                size = frame.len();
                kept = (SMALL_OTHER < size).then(|| frame.clone());
                self.parse(frame)
            }
            Err(error) => {
                debug!(%error, host = %self.client.host, "no frame has this length");
                self.peer_is_done = true;
                None
            }
        };
        self.first_byte = None;
        let is_produce = request
            .as_ref()
            .is_some_and(|(header, _)| header.api_key == ApiKey::Produce);
        let kind = if is_produce {
            RequestKind::Produce
        } else {
            RequestKind::Barrier
        };
        let bytes = request.as_ref().map_or(0, |(_, body)| body.remaining());
        let mut meter = request
            .as_ref()
            .map_or_else(Meter::default, |(header, _)| self.meter(header));
        if is_produce {
            self.mute(meter.produced(size));
        }
        self.arrived.push_back(Arrived {
            id: self.pipeline.next_request(),
            first_byte,
            at: self.read_at,
            request,
            frame: kept.filter(|_| kind == RequestKind::Barrier),
            meter,
            _queued: self.node.metrics.waiting.to_start(),
        });
        Some(Event::Arrived { kind, bytes })
    }

    fn parse(&self, frame: Bytes) -> Option<(RequestHeader, Reader)> {
        let mut reader = Reader::new(frame);
        match RequestHeader::decode(&mut reader) {
            Ok(header) => Some((header, reader)),
            Err(error) => {
                debug!(%error, host = %self.client.host, "no request has this header");
                None
            }
        }
    }

    /// What counts what a request takes. Without any quota in the cluster this is all that is done for them.
    fn meter(&mut self, header: &RequestHeader) -> Meter {
        let published = self.node.published.load();
        if published.image.security.quotas.is_empty() || quotas::is_free(header.api_key) {
            return Meter::default();
        }
        let (peer, client_id) = (self.client.session.peer(), header.client_id.as_deref());
        // Brokers come in where they speak to each other, and nowhere else: a client may call itself like one.
        let is_theirs = *self.client.listener == *self.node.settings.inter_broker_listener;
        let may_be_node = |nodes: &NodeSecurity| nodes.authorize_peer(&peer).is_ok();
        let nodes = self.node.nodes.as_ref();
        if client_id == Some(link::CLIENT_ID) && is_theirs && nodes.is_none_or(may_be_node) {
            return Meter::default();
        }
        let user = &peer.principal.name;
        let client_id = client_id.unwrap_or_default();
        self.quotas
            .meter(&self.node.quotas, &published.image, user, client_id)
    }

    /// Reports an event to the order and does what it asks for.
    async fn step(&mut self, event: Event) -> io::Result<Way> {
        let mut events: SmallVec<[Event; 4]> = smallvec![event];
        while !events.is_empty() {
            for effect in self.pipeline.step(events.remove(0)) {
                match effect {
                    Effect::Start(id) => {
                        if let Some(ending) = self.ending_at_the_desk().await? {
                            events.push(Event::Completed(id, ending));
                            continue;
                        }
                        self.make_room_for_answer().await;
                        events.extend(self.start(id));
                    }
                    Effect::Send(id) => {
                        let at = self.answers.iter().position(|(answered, _)| *answered == id);
                        let at = at.expect("an answer is sent once, after its request ended");
                        self.leaving.push(self.answers.swap_remove(at));
                    }
                    Effect::Close => return Ok(Way::Closed),
                }
            }
        }
        Ok(Way::Open)
    }

    /// How the next request ends where it is a matter of its client's login, and of no handler.
    async fn ending_at_the_desk(&mut self) -> io::Result<Option<RequestOutcome>> {
        let (Some(standing), Some(desk)) = (self.client.session.standing(), &self.desk) else {
            return Ok(None);
        };
        let next = self.arrived.front().and_then(|next| next.request.as_ref());
        let is_handshake = next.is_some_and(|(header, _)| header.api_key == ApiKey::SaslHandshake);
        match standing.check_request(is_handshake, self.node.now()) {
            SessionDecision::Serve => Ok(None),
            SessionDecision::Expired => {
                desk.expired();
                self.arrived.pop_front();
                Ok(Some(RequestOutcome::Close))
            }
            SessionDecision::Reauthenticate => {
                let request = self.arrived.pop_front().and_then(|next| next.request);
                let request = request.expect("it is a handshake");
                let mut guest = Guest {
                    socket: &mut self.socket,
                    inbox: &mut self.inbox,
                    node: &self.node,
                    client: &self.client,
                };
                let Some(session) = desk.receive_again(&mut guest, request).await? else {
                    return Ok(Some(RequestOutcome::Close));
                };
                self.client.session = Arc::new(session);
                Ok(Some(RequestOutcome::NoResponse))
            }
        }
    }

    async fn send_leaving(&mut self) -> io::Result<Way> {
        let leaving = std::mem::take(&mut self.leaving);
        let began = self.node.clock.now();
        match leaving.as_slice() {
            [(id, only)] => self.send(*id, only.parts()).await?,
            several => {
                let parts = several.iter().flat_map(|(_, response)| response.parts());
                let parts: Vec<Part> = parts.cloned().collect();
                self.send(several[0].0, &parts).await?;
            }
        }
        let ended = self.node.clock.now();
        self.answer_room = None;
        for (id, response) in leaving {
            self.mute(response.throttle);
            let sent = Sent {
                began,
                ended,
                errors: response.errors(),
                throttle: response.throttle,
            };
            self.done(id, Some(&sent));
            if self.step(Event::Sent(id)).await?.is_closed() {
                return Ok(Way::Closed);
            }
        }
        Ok(Way::Open)
    }

    /// The work is charged to this request.
    async fn send(&mut self, id: RequestId, parts: &[Part]) -> io::Result<()> {
        let holds_room = self.answer_room.is_some() || self.inbox.has_room() || !self.arrived.is_empty();
        let room = holds_room.then_some(&*self.node.room);
        let idle = self.node.settings.limits.idle_timeout;
        let started = self.stages.iter().find(|(started, ..)| *started == id);
        let meter = started
            .map(|(.., meter)| meter)
            .filter(|meter| meter.counts_work());
        let sending = outbox::send_parts(&mut self.socket, parts, idle, room);
        let mut sending = pin!(counted(sending, &*self.node.clock, meter));
        match sending.as_mut().now_or_never() {
            Some(sent) => sent,
            None => {
                // Nobody would come to take the room that it is given meanwhile.
                self.inbox.leave_the_queue();
                sending.await
            }
        }
    }

    /// Waits until there is room for the answer of the request that starts next, where it may be long. It is then the only
    /// one of this connection.
    async fn make_room_for_answer(&mut self) {
        let next = self.arrived.front().and_then(|next| next.request.as_ref());
        if next.is_some_and(|(header, _)| handlers::answers_at_length(header.api_key)) {
            self.answer_room = Some(self.node.room.answer().await);
        }
    }

    /// Hands a request to its handler. Returns how far it came at once.
    fn start(&mut self, id: RequestId) -> Option<Event> {
        let arrived = self.arrived.pop_front().expect("only what arrived is started");
        assert!(arrived.id == id, "requests start in the order of arrival");
        let Some((header, body)) = arrived.request else {
            return Some(Event::Completed(id, RequestOutcome::Close));
        };
        self.frame = arrived.frame;
        let mut stages = Stages::arrived(header.api_key, header.api_version, arrived.at);
        stages.first_byte = arrived.first_byte;
        stages.started = Some(self.node.clock.now());
        self.stages.push((id, stages, arrived.meter.clone()));
        let begun = handlers::begin(&self.node, &self.client, &header, body, arrived.meter);
        match begun {
            Begun::Ended(answer) => Some(self.ended(id, answer)),
            Begun::Appended(end) => {
                self.at_work.push(Timed::of(id, end, &self.node.clock));
                Some(self.appended(id))
            }
            Begun::AtWork(steps) => {
                for step in steps {
                    self.at_work.push(Timed::of(id, step, &self.node.clock));
                }
                None
            }
        }
    }

    async fn reported(&mut self, reports: Vec<Report>) -> io::Result<Way> {
        for Report { id, step, waited } in reports {
            let event = match step {
                Step::Appended => self.appended(id),
                Step::Ended(answer) => {
                    self.stage(id, |stages| stages.left = stages.left.or(Some(waited)));
                    self.ended(id, answer)
                }
            };
            if self.step(event).await?.is_closed() {
                return Ok(Way::Closed);
            }
        }
        Ok(Way::Open)
    }

    fn appended(&mut self, id: RequestId) -> Event {
        let now = self.node.clock.now();
        self.stage(id, |stages| stages.left = Some(now));
        Event::Appended(id)
    }

    fn stage(&mut self, id: RequestId, reached: impl FnOnce(&mut Stages)) {
        if let Some((_, stages, _)) = self.stages.iter_mut().find(|(started, ..)| *started == id) {
            reached(stages);
        }
    }

    /// Nothing more is done for the request.
    fn done(&mut self, id: RequestId, sent: Option<&Sent<'_>>) {
        if let Some(at) = self.stages.iter().position(|(started, ..)| *started == id) {
            let (_, stages, meter) = self.stages.swap_remove(at);
            meter.worked(stages.local());
            self.node.metrics.requests.done(&stages, sent);
        }
    }

    fn ended(&mut self, id: RequestId, answer: Answer) -> Event {
        let now = self.node.clock.now();
        self.stage(id, |stages| stages.ended = Some(now));
        self.frame = None;
        match answer {
            Answer::Send(response) => {
                if let Some(room) = &mut self.answer_room {
                    self.node.room.answered(room, response.bytes_in_memory());
                }
                self.stage(id, |stages| {
                    stages.asked_by = response.asked_by;
                    stages.appending = response.appending.as_deref().copied();
                });
                self.answers.push((id, response));
                Event::Completed(id, RequestOutcome::Respond)
            }
            Answer::Nothing => {
                self.done(id, None);
                Event::Completed(id, RequestOutcome::NoResponse)
            }
            Answer::Close => Event::Completed(id, RequestOutcome::Close),
        }
    }

    /// Does not hear the client for a while. He has his answers all the same.
    fn mute(&mut self, throttle: Duration) {
        if !throttle.is_zero() {
            let until = self.node.clock.now().after(throttle);
            self.muted_until = self.muted_until.max(Some(until));
        }
    }

    async fn next(&mut self, stopped: Pin<&mut impl Future<Output = ()>>) -> Next {
        let now = self.node.clock.now();
        let muted = self.muted_until.map(|until| until.since(now));
        let is_muted = muted.is_some();
        let may_read = !self.peer_is_done && (is_muted || self.pipeline.can_read_request());
        let is_quiet = self.pipeline.pending() == 0;
        tokio::select! {
            biased;
            reports = self.at_work.ended() => Next::Reports(reports),
            read = listen(&mut self.inbox, &mut self.socket, is_muted), if may_read => Next::Read(read),
            () = pause::over(muted), if is_muted => Next::Heard,
            // Also while something is at work: it may be a wait of weeks for a peer that has gone.
            () = self.idleness.too_long(now, &*self.node.clock), if !is_muted => Next::Idle,
            () = stopped, if is_quiet => Next::Stopping,
        }
    }
}

/// Reads more. Of a client that is muted it is only found out whether it has gone: others would wait for its turn too.
async fn listen(inbox: &mut Inbox, socket: &mut Socket, is_muted: bool) -> io::Result<Read> {
    if !is_muted {
        return inbox.fill(socket).await;
    }
    if inbox.is_empty() && socket.peek(&mut [0]).await? == 0 {
        return Ok(Read::End);
    }
    pending().await
}
