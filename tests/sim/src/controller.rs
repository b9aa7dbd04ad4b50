//! A simulated controller process: the production driver, with the streams and calls that the real shell provides.
//!
//! This module must not decide anything about the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_core::metadata_loader::{ChunkPosition, Lineage, SnapshotChunk};
use controller_core::balancer::Round;
use controller_core::command::{Command, Reply};
use controller_core::driver::Driver;
use controller_core::driver::event::{
    CommandId, Effect, Event, LogPosition, Publication, PublishedBatch, TICK_INTERVAL_MS,
};
use controller_core::feed::{Feed, FeedItem, FeedLimits, Subscription};
use controller_core::liveness::{StreamEnd as DriverStreamEnd, StreamId};
use controller_core::refusal::Refusal;
use controller_core::rollback::admission;
use controller_core::settings::Settings;
use controller_core::time::Now;
use ids::{ControllerId, MetadataOffset, Moment, Term};
use metadata::balancer::{self, Goal};
use metadata::batch::{MetadataBatch, Provenance};
use metadata::image::Image;
use metadata::replay::ReplayOutcome;
use metadata::rollback::{BrokerLineage, TermHistory, TermStart};
use metadata::snapshot::{SnapshotHeader, snapshot_records};

use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeRequest, NodeResponse, StreamKey, StreamMessage, StreamPurpose};
use crate::node::{Exit, Input, Output, Process, QuorumEvent, SimTime, StreamEnd};
use crate::observation::{Grant, Observation};

/// Interval between progress messages to brokers that follow the metadata.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);
/// Long enough for the metadata to change while the balancer plans.
const ROUND_DURATION: Duration = Duration::from_millis(80);
/// Records per snapshot chunk.
const CHUNK_RECORDS: usize = 20;

/// The destination of a command's reply.
enum Origin {
    Session(StreamKey),
    Call(CallKey),
}

/// A controller's process.
pub struct Controller {
    id: ControllerId,
    started: Duration,
    driver: Driver,
    feed: Feed<Arc<MetadataBatch>>,
    sessions: BTreeMap<StreamKey, (StreamId, Option<Term>)>,
    followers: BTreeMap<StreamKey, Subscription>,
    origins: BTreeMap<CommandId, Origin>,
    next_command: u64,
    next_stream: u64,
    next_tick: Duration,
    next_progress: Duration,
    term: Term,
    applied: u64,
    /// The balancer's round in progress, and the time at which it ends.
    round: Option<(Box<Round>, Duration)>,
    pub crash_loops: findings::CrashLoops,
}

impl Controller {
    /// Starts a process from a snapshot that covers its log up to `position`.
    pub fn start(
        id: ControllerId,
        settings: Settings,
        snapshot: Image,
        position: u64,
        feed: FeedLimits,
        now: Duration,
    ) -> Self {
        let image = Arc::new(snapshot.clone());
        Self {
            id,
            started: now,
            driver: Driver::new(settings, snapshot, LogPosition(position)),
            feed: Feed::new(image, feed),
            sessions: BTreeMap::new(),
            followers: BTreeMap::new(),
            origins: BTreeMap::new(),
            next_command: 0,
            next_stream: 0,
            next_tick: now + Duration::from_millis(TICK_INTERVAL_MS),
            next_progress: now + PROGRESS_INTERVAL,
            term: Term(0),
            applied: position,
            round: None,
            crash_loops: findings::CrashLoops::default(),
        }
    }

    /// The committed image.
    pub fn image(&self) -> &Arc<Image> {
        self.driver.committed()
    }

    /// Returns the term if this controller is active.
    pub fn active_in(&self) -> Option<Term> {
        self.driver.active_term()
    }

    /// Returns the last applied log position.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    fn moment(&self, elapsed: Duration) -> Moment {
        Moment::from_start(elapsed.saturating_sub(self.started))
    }

    fn step(&mut self, at: SimTime, event: Event, out: &mut Vec<Output>) {
        let now = Now {
            at: self.moment(at.elapsed),
            wall_time_ms: at.wall_ms,
        };
        for effect in self.driver.step(now, event) {
            self.apply_effect(at, effect, out);
        }
    }

    fn apply_effect(&mut self, at: SimTime, effect: Effect, out: &mut Vec<Output>) {
        match effect {
            Effect::Propose {
                term,
                base_offset,
                batch,
            } => out.push(Output::Propose(term, base_offset, batch)),
            Effect::Reply { id, result, .. } => self.reply(at, id, result, out),
            Effect::Publish(publication) => self.publish(at, publication, out),
            Effect::Activated { term } => {
                out.push(Output::Observe(Observation::Activated {
                    controller: self.id,
                    term,
                    applied: self.image().next_offset,
                }));
            }
            Effect::Deactivated { .. } => {
                out.push(Output::Mark(Mark::ControllerDeposed));
                self.end_sessions(at, out);
            }
            Effect::RaiseTerm(term) => out.push(Output::RaiseTerm(term)),
            Effect::RunBalancerRound(round) => self.round = Some((round, at.elapsed + ROUND_DURATION)),
            Effect::BrokerFenced(expired) => out.extend([
                Output::Mark(Mark::BrokerFenced),
                Output::Observe(Observation::BrokerFenced(expired)),
            ]),
            Effect::UncleanElectionCommitted(election) => {
                out.push(Output::Observe(Observation::UncleanElection(election)))
            }
            Effect::DecisionFailed { command, message } => {
                self.alarm(format!("deciding {command:?} failed: {message}"), out);
            }
            Effect::Quarantined(reason) => self.alarm(format!("quarantined: {reason}"), out),
        }
    }

    fn alarm(&self, message: String, out: &mut Vec<Output>) {
        out.push(Output::Observe(Observation::Alarm {
            by: format!("controller {}", self.id),
            message,
        }));
    }

    fn reply(&mut self, at: SimTime, id: CommandId, result: Result<Reply, Refusal>, out: &mut Vec<Output>) {
        if let Ok(reply) = &result {
            out.extend(grants(reply).into_iter().map(|message| {
                Output::Observe(Observation::Granted {
                    controller: self.id,
                    grant: message,
                    image: Arc::clone(self.image()),
                })
            }));
        }
        match self.origins.remove(&id) {
            None => {}
            Some(Origin::Call(call)) => {
                out.push(Output::Response(call, NodeResponse::Command(Box::new(result))))
            }
            Some(Origin::Session(stream)) if self.sessions.contains_key(&stream) => {
                let msg = match result {
                    Ok(Reply::Registered { epoch }) => StreamMessage::Registered(epoch),
                    Ok(Reply::Rejoined {
                        epoch,
                        set_aside,
                        lineage,
                    }) => StreamMessage::Rejoined(epoch, set_aside, lineage),
                    Ok(Reply::LeaseDenied(denial)) => StreamMessage::RestartLeaseDenied(denial.reason),
                    Ok(Reply::Heartbeat(status)) => StreamMessage::HeartbeatResponse(status),
                    Ok(other) => unreachable!("a session never gets the reply {other:?}"),
                    Err(refusal) => StreamMessage::Refused(Box::new(refusal), self.active_hint(at)),
                };
                out.push(Output::Send(stream, msg));
            }
            Some(Origin::Session(_)) => {}
        }
    }

    /// Returns the active controller as far as this node knows: the quorum leader, unless that is this node and it is
    /// not active yet.
    fn active_hint(&self, at: SimTime) -> Option<ControllerId> {
        at.leader
            .filter(|leader| *leader != self.id || self.driver.active_term().is_some())
    }

    fn end_sessions(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let active = self.active_hint(at);
        for (key, (stream, _)) in std::mem::take(&mut self.sessions) {
            out.push(Output::Send(key, StreamMessage::ActiveMoved(active)));
            out.push(Output::Close(key));
            self.step(
                at,
                Event::StreamClosed {
                    stream,
                    end: DriverStreamEnd::ClosedLocally,
                },
                out,
            );
        }
    }

    fn publish(&mut self, at: SimTime, publication: Publication, out: &mut Vec<Output>) {
        self.applied = publication.position.0;
        let Some(published) = publication.batch else {
            return;
        };
        match published.outcome {
            ReplayOutcome::Applied => {
                out.push(Output::Observe(Observation::BatchApplied {
                    batch: Arc::clone(&published.batch),
                    image: Arc::clone(&publication.image),
                }));
                out.extend(balancer_marks(&published).map(Output::Mark));
                let size_bytes = published.bytes.len();
                self.feed
                    .push(published.batch, size_bytes, Arc::clone(&publication.image));
                out.push(Output::Observe(Observation::Committed {
                    controller: self.id,
                    image: publication.image,
                }));
                self.feed_all(at, out);
            }
            ReplayOutcome::Skipped(_) => out.push(Output::Mark(Mark::BatchSkipped)),
        }
    }

    fn feed_all(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let keys: Vec<StreamKey> = self.followers.keys().copied().collect();
        keys.into_iter().for_each(|key| self.feed_one(at, key, out));
    }

    /// Sends a subscriber everything that it has not yet received.
    fn feed_one(&mut self, _at: SimTime, key: StreamKey, out: &mut Vec<Output>) {
        while let Some(follower) = self.followers.get_mut(&key) {
            match follower.next_item(&self.feed) {
                FeedItem::Nothing => return,
                FeedItem::Batches(batches) => {
                    let messages = batches.into_iter().map(StreamMessage::Batch);
                    out.extend(messages.map(|message| Output::Send(key, message)));
                }
                FeedItem::Snapshot(image) => send_snapshot(key, &image, out),
                FeedItem::Resubscribe => {
                    self.followers.remove(&key);
                    out.push(Output::Close(key));
                }
            }
        }
    }

    fn send_progress(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let active = self.active_hint(at);
        for (key, follower) in &self.followers {
            let message = StreamMessage::Progress {
                committed_end: follower.position().next_offset,
                term: self.term,
                active,
            };
            out.push(Output::Send(*key, message));
        }
    }

    fn submit(
        &mut self,
        at: SimTime,
        origin: Origin,
        (command, lineage): (Command, Option<BrokerLineage>),
        out: &mut Vec<Output>,
    ) {
        let id = CommandId(self.next_command);
        self.next_command += 1;
        let stream = match &origin {
            Origin::Session(key) => self.sessions.get(key).map(|(stream, _)| *stream),
            Origin::Call(_) => None,
        };
        self.origins.insert(id, origin);
        let event = Event::Command {
            lineage,
            id,
            arrived: self.moment(at.elapsed),
            stream,
            provenance: Provenance {
                actor: "User:sim".to_owned(),
                ..Provenance::default()
            },
            requester: None,
            command: Box::new(command),
        };
        self.step(at, event, out);
    }

    fn on_stream_opened(
        &mut self,
        at: SimTime,
        key: StreamKey,
        purpose: StreamPurpose,
        out: &mut Vec<Output>,
    ) {
        match purpose {
            StreamPurpose::Session => {
                let stream = StreamId(self.next_stream);
                self.next_stream += 1;
                self.sessions.insert(key, (stream, self.driver.active_term()));
            }
            StreamPurpose::Metadata {
                followed: Some(followed),
                ..
            } if self.rejects(followed) => out.push(Output::Close(key)),
            StreamPurpose::Metadata {
                next_offset,
                last_term,
                ..
            } => {
                let position = SnapshotHeader {
                    next_offset,
                    last_term,
                };
                let follower = Subscription::new(&self.feed, position);
                let lineage = if follower.lineage_differs() {
                    Lineage::Differs
                } else {
                    Lineage::Same
                };
                self.followers.insert(key, follower);
                out.push(Output::Send(key, StreamMessage::Hello(lineage)));
                self.feed_one(at, key, out);
            }
            StreamPurpose::Client => out.push(Output::Close(key)),
        }
    }

    /// Returns true if a broker may not follow this controller. The real one waits if it is merely behind.
    fn rejects(&self, (next_offset, last): (MetadataOffset, TermStart)) -> bool {
        let lineage = metadata::rollback::Lineage {
            next_offset,
            last_term: last.term,
            terms: TermHistory::new(&[last]),
        };
        let theirs = BrokerLineage {
            lineage,
            ..BrokerLineage::default()
        };
        admission::has_diverged(self.image(), &theirs)
    }

    fn on_message(&mut self, at: SimTime, key: StreamKey, message: StreamMessage, out: &mut Vec<Output>) {
        match message {
            StreamMessage::Session(command, lineage) => {
                let now = self.moment(at.elapsed);
                match &*command {
                    Command::RegisterBroker(request) => {
                        self.crash_loops
                            .on_registration(request.broker, request.incarnation, now)
                    }
                    Command::Heartbeat(request) => self.crash_loops.on_heartbeat(request.broker, now),
                    _ => {}
                }
                self.submit(at, Origin::Session(key), (*command, Some(*lineage)), out)
            }
            StreamMessage::Goodbye(failure) => {
                if let NodeId::Broker(id) = key.opener {
                    self.crash_loops.on_exit(ids::BrokerId(id), failure.as_deref());
                }
                self.on_session_ended(at, key, DriverStreamEnd::Goodbye, out);
            }
            other => unreachable!("a broker never sends {other:?}"),
        }
    }

    fn on_session_ended(&mut self, at: SimTime, key: StreamKey, end: DriverStreamEnd, out: &mut Vec<Output>) {
        if let Some((stream, _)) = self.sessions.remove(&key) {
            self.step(at, Event::StreamClosed { stream, end }, out);
        }
    }

    fn on_quorum_event(&mut self, at: SimTime, quorum_event: QuorumEvent, out: &mut Vec<Output>) {
        match quorum_event {
            QuorumEvent::Elected(term, end) => {
                self.term = self.term.max(term);
                self.step(
                    at,
                    Event::BecameLeader {
                        term,
                        log_end: LogPosition(end),
                    },
                    out,
                );
            }
            QuorumEvent::Acknowledged(term, moment) => {
                let event = Event::QuorumAcknowledged {
                    term,
                    at: self.moment(moment),
                };
                self.step(at, event, out);
            }
            QuorumEvent::LeadershipLost => self.step(at, Event::LeadershipLost, out),
            QuorumEvent::Refused(term, base_offset) => {
                self.step(at, Event::ProposalRejected { term, base_offset }, out);
            }
            QuorumEvent::Committed(position, term, entry) => {
                self.term = self.term.max(term);
                self.step(
                    at,
                    Event::Applied {
                        position: LogPosition(position),
                        term,
                        entry,
                    },
                    out,
                );
            }
        }
    }
}

fn balancer_marks(published: &PublishedBatch) -> impl Iterator<Item = Mark> {
    let is_own = published.batch.provenance.actor == balancer::ACTOR;
    let moves = &published.delta.balancer_moves;
    let marks = moves
        .values()
        .map(move |change| match change.map(|running| running.goal) {
            Some(Goal::Repair) => Mark::BalancerRepaired,
            Some(Goal::RackSpread) => Mark::BalancerSpreadRacks,
            Some(Goal::DiskUsage) => Mark::BalancerRelievedDisk,
            Some(_) => Mark::BalancerEvenedStorage,
            None if is_own => Mark::BalancerCancelled,
            None => Mark::BalancerMoveEnded,
        });
    marks.chain((is_own && moves.is_empty()).then_some(Mark::BalancerMovedLeader))
}

/// Returns the grants in a reply.
fn grants(reply: &Reply) -> Vec<Grant> {
    match reply {
        Reply::Registered { epoch } | Reply::Rejoined { epoch, .. } => vec![Grant::Registration(*epoch)],
        Reply::ProducerIds { first, .. } => vec![Grant::ProducerIds(*first)],
        Reply::TopicsCreated(topics) => {
            let created = topics.iter().filter_map(|topic| topic.result.as_ref().ok());
            created.map(|created| Grant::Topic(created.topic)).collect()
        }
        Reply::PartitionsAltered(outcomes) => {
            let granted = outcomes.iter().filter_map(|outcome| {
                let status = outcome.result.as_ref().ok()?;
                Some(Grant::Isr(outcome.partition, status.epoch))
            });
            granted.collect()
        }
        _ => Vec::new(),
    }
}

fn send_snapshot(key: StreamKey, image: &Image, out: &mut Vec<Output>) {
    out.push(Output::Mark(Mark::SnapshotSent));
    let records: Vec<_> = snapshot_records(image).collect();
    let header = image.snapshot_header();
    let mut chunks: Vec<Vec<_>> = records.chunks(CHUNK_RECORDS).map(<[_]>::to_vec).collect();
    if chunks.is_empty() {
        chunks.push(Vec::new());
    }
    let last = chunks.len() - 1;
    for (at, records) in chunks.into_iter().enumerate() {
        let position = if at == last {
            ChunkPosition::Last
        } else {
            ChunkPosition::Intermediate
        };
        out.push(Output::Send(
            key,
            StreamMessage::Snapshot(Box::new(SnapshotChunk {
                header,
                records,
                position,
            })),
        ));
    }
}

impl Process for Controller {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        match input {
            Input::StreamOpened(key, _, purpose) => self.on_stream_opened(at, key, purpose, &mut out),
            Input::Message(key, message) => self.on_message(at, key, message, &mut out),
            Input::StreamClosed(key, end) => {
                self.followers.remove(&key);
                let end = match end {
                    StreamEnd::Closed | StreamEnd::Broken => DriverStreamEnd::Broken,
                };
                self.on_session_ended(at, key, end, &mut out);
            }
            Input::Request(call, NodeRequest::Command(command, lineage)) => {
                self.submit(
                    at,
                    Origin::Call(call),
                    (*command, lineage.map(|lineage| *lineage)),
                    &mut out,
                );
            }
            Input::Quorum(quorum_event) => self.on_quorum_event(at, quorum_event, &mut out),
            Input::Tick => {
                if self.next_tick <= at.elapsed {
                    self.next_tick = at.elapsed + Duration::from_millis(TICK_INTERVAL_MS);
                    self.step(at, Event::Tick, &mut out);
                }
                if let Some((round, _)) = self.round.take_if(|(_, end)| *end <= at.elapsed) {
                    self.step(at, Event::BalancerRoundFinished(Box::new(round.run())), &mut out);
                }
                if self.next_progress <= at.elapsed {
                    self.next_progress = at.elapsed + PROGRESS_INTERVAL;
                    self.send_progress(at, &mut out);
                }
            }
            Input::Stop => out.push(Output::Exit(Exit::Stopped("shutdown requested".to_owned()))),
            Input::StreamReady(_) | Input::Response(..) | Input::Request(..) | Input::Client(_) => {}
        }
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        Some(self.next_tick.min(self.next_progress))
    }
}

/// Returns the node ID of a controller.
pub fn node(id: ControllerId) -> NodeId {
    NodeId::Controller(id.0)
}
