//! Carries out [`broker_core::lifecycle`]: the session stream with the active controller, from the registration to the
//! last word.
//!
//! Must not: decide when to ask, or what an answer means.

use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle::{
    BrokerHeartbeat, BrokerLifecycle, DesiredState, Effect, Event, Fencing, HeartbeatResult,
    LifecycleRefusal, ProbeOutcome, StopCause, is_peer_shutting_down,
};
use broker_core::log_reports;
use ids::{BrokerEpoch, ControllerId, DirectoryId, IncarnationId, MetadataOffset};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::testimony::WitnessReport;
use millrace_proto::v1::session_client::SessionClient;
use millrace_proto::v1::{self, RefusalKind, broker_says::Says, controller_says};
use tokio::sync::mpsc::{Sender, UnboundedReceiver, UnboundedSender, channel, unbounded_channel};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tracing::{debug, info, warn};

use super::MESSAGE_BYTES_MAX;
use super::follow::followed_by;
use super::told::Told;
use crate::node::Node;

/// Words that may wait to be sent; one question is open at a time, and a goodbye may follow it.
const WORDS: usize = 4;

/// How long the last word may take to reach the controller.
const GOODBYE_MAX: Duration = Duration::from_millis(200);

/// What the rest of the node hears of this broker's life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Life {
    /// Nothing to be done yet.
    Starting,
    /// Unfenced for the first time: serve clients.
    Serving,
    /// Close the logs and end.
    Ended(StopCause),
}

enum Incoming {
    /// Of the stream with this number.
    Stream(u64, Event),
    Told(Told),
    /// What the look for controllers showed.
    Looked(ProbeOutcome),
}

struct Stream {
    words: Sender<v1::BrokerSays>,
    reader: JoinHandle<()>,
}

/// The session until the broker's life ends.
pub struct Session {
    node: Arc<Node>,
    lifecycle: BrokerLifecycle,
    incarnation: IncarnationId,
    life: watch::Sender<Life>,
    sender: UnboundedSender<Incoming>,
    incoming: UnboundedReceiver<Incoming>,
    stream: Option<Stream>,
    streams_opened: u64,
    is_orphaned: bool,
    /// The newest image that every lane has applied.
    applied: Arc<Image>,
    testimony: Vec<WitnessReport>,
}

impl Session {
    /// A life that has not begun, and the way to tell it something.
    pub fn new(
        node: Arc<Node>,
        lifecycle: BrokerLifecycle,
        incarnation: IncarnationId,
        life: watch::Sender<Life>,
    ) -> Session {
        let (sender, incoming) = unbounded_channel();
        Session {
            node,
            lifecycle,
            incarnation,
            life,
            sender,
            incoming,
            stream: None,
            streams_opened: 0,
            is_orphaned: false,
            applied: Arc::default(),
            testimony: Vec::new(),
        }
    }

    /// Passes on what the node tells.
    pub fn listen(&self, mut told: UnboundedReceiver<Told>) {
        let sender = self.sender.clone();
        tokio::spawn(async move {
            while let Some(told) = told.recv().await {
                if sender.send(Incoming::Told(told)).is_err() {
                    return;
                }
            }
        });
    }

    /// Lives.
    pub async fn run(mut self) {
        let mut events = vec![Event::Tick];
        loop {
            while let Some(event) = events.pop() {
                let now = self.node.now();
                for effect in self.lifecycle.step(event, now) {
                    if let Some(event) = self.carry_out(effect).await {
                        events.push(event);
                    }
                }
                if let Some(epoch) = self.lifecycle.epoch() {
                    self.node.set_epoch(epoch);
                }
                self.node.health.lives(self.lifecycle.phase());
            }
            let Some(next) = self.lifecycle.next_tick() else {
                return;
            };
            let event = tokio::select! {
                incoming = self.incoming.recv() => match incoming {
                    Some(Incoming::Stream(number, event)) if number == self.streams_opened => event,
                    Some(Incoming::Stream(..)) => continue,
                    Some(Incoming::Told(Told::Applied(offset))) => {
                        // Behind the one that is pushed last.
                        events.extend(self.news_of_applied(offset));
                        Event::Applied(offset)
                    }
                    Some(Incoming::Told(Told::DirectoryFailed(directory))) => Event::DirectoryFailed(directory),
                    Some(Incoming::Told(Told::DirectoriesFull(full))) => Event::DirectoriesFull(full),
                    Some(Incoming::Told(Told::EveryDirectoryFailed)) => Event::EveryDirectoryFailed,
                    Some(Incoming::Told(Told::OtherIsActive(active))) => Event::ActiveControllerChanged(active),
                    Some(Incoming::Told(Told::Testimony { testimony, is_urgent })) => {
                        self.testimony = testimony;
                        if is_urgent { Event::HeartbeatNeeded } else { continue }
                    }
                    Some(Incoming::Told(Told::ShutdownAsked)) => Event::ShutdownRequested,
                    Some(Incoming::Looked(presence)) => Event::ControllersProbed(presence),
                    None => return,
                },
                () = tokio::time::sleep(next.since(self.node.now())) => Event::Tick,
            };
            events.push(event);
        }
    }

    /// What the controller must hear at once, now that every lane has applied the metadata below an offset.
    fn news_of_applied(&mut self, offset: MetadataOffset) -> Option<Event> {
        let (node, image) = (&self.node, Arc::clone(&self.node.published.load().image));
        let leaves = is_peer_shutting_down(&image, node.id).then_some(Event::PeerShuttingDown);
        if offset < image.next_offset {
            return leaves;
        }
        let before = std::mem::replace(&mut self.applied, Arc::clone(&image));
        let cordoned = node.cordoned_untold(&image);
        let has_other_cordon = cordoned != node.cordoned_untold(&before);
        let is_idle = !cordoned.is_empty()
            && !RequiredLevel::FOR_DIRECTORY_CORDONS
                .iter()
                .all(|need| need.is_met(&image));
        if is_idle && before.features != image.features {
            warn!(
                "cordoned.log.dirs keeps no replica away until the levels are finalised: `millrace features upgrade`"
            );
        }
        leaves.or(
            (has_other_cordon || log_reports::needs_immediate_report(&before, &image, node.id))
                .then_some(Event::HeartbeatNeeded),
        )
    }

    async fn carry_out(&mut self, effect: Effect) -> Option<Event> {
        match effect {
            Effect::OpenSession(prefer) => self.open(prefer),
            Effect::CloseSession => self.close(),
            Effect::ProbeControllers => self.look(),
            Effect::Register => self.say(Says::Register(self.registration())).await,
            Effect::Heartbeat(heartbeat) if heartbeat.desired_state == DesiredState::ShutDown => {
                let led = self.node.partitions.led();
                info!(led, "waiting to be let go");
                self.say(Says::Heartbeat(self.words_of(&heartbeat))).await;
            }
            Effect::Heartbeat(heartbeat) => self.say(Says::Heartbeat(self.words_of(&heartbeat))).await,
            // The lanes open and recover their logs with the first image; only then is anything applied.
            Effect::RecoverLogs => return Some(Event::LogsRecovered),
            Effect::Serve => self.lives(Life::Serving),
            Effect::Fenced(Fencing::Fenced) => {
                self.node.metrics.fenced.inc();
                warn!("fenced by the controller");
            }
            Effect::Fenced(Fencing::Unfenced) => info!("unfenced by the controller"),
            Effect::Orphaned => {
                if !std::mem::replace(&mut self.is_orphaned, true) {
                    warn!(
                        "this broker's registration is gone; stop it if it was drained, else restart it to register again"
                    );
                }
            }
            Effect::Goodbye => {
                self.say(Says::Goodbye(v1::Goodbye {})).await;
                self.part().await;
            }
            Effect::Stop(cause) => self.lives(Life::Ended(cause)),
        }
        None
    }

    fn lives(&self, life: Life) {
        self.life.send_replace(life);
    }

    async fn say(&self, says: Says) {
        if let Some(stream) = &self.stream {
            // A stream that is gone is noticed by its reader.
            let _ = stream.words.send(v1::BrokerSays { says: Some(says) }).await;
        }
    }

    fn look(&self) {
        let (node, sender) = (Arc::clone(&self.node), self.sender.clone());
        tokio::spawn(async move {
            let presence = node.controllers.presence().await;
            // The session has ended where nobody listens any more.
            let _ = sender.send(Incoming::Looked(presence));
        });
    }

    fn close(&mut self) {
        if let Some(stream) = self.stream.take() {
            stream.reader.abort();
        }
    }

    /// Lets the last word out: the stream ends when the controller has taken it.
    async fn part(&mut self) {
        if let Some(Stream { words, reader }) = self.stream.take() {
            drop(words);
            // A controller that hangs is not waited for.
            let _ = tokio::time::timeout(GOODBYE_MAX, reader).await;
        }
    }

    fn open(&mut self, prefer: Option<ControllerId>) {
        self.close();
        self.streams_opened += 1;
        let number = self.streams_opened;
        let (words, says) = channel(WORDS);
        let (node, sender) = (Arc::clone(&self.node), self.sender.clone());
        let reader = tokio::spawn(async move {
            let address = node.controllers.for_session(prefer);
            if let Err(status) = converse(&node, &address, number, says, &sender).await {
                debug!(%address, %status, "session ended");
                node.controllers
                    .unanswered(&address, &super::why(&status), node.now());
            }
            node.controllers.unlearn(&address, None);
            let _ = sender.send(Incoming::Stream(number, Event::SessionClosed));
        });
        self.stream = Some(Stream { words, reader });
    }

    fn registration(&self) -> v1::Register {
        let endpoint = |endpoint: &metadata::record::Endpoint| v1::BrokerEndpoint {
            listener: endpoint.listener.clone(),
            host: endpoint.host.clone(),
            port: u32::from(endpoint.port),
            security: 0,
        };
        let found = self.node.dirs.clean_stop();
        v1::Register {
            broker: self.node.id.0,
            cluster_id: self.node.known_cluster_id(),
            incarnation: self.incarnation.to_string(),
            endpoints: self.node.endpoints.iter().map(endpoint).collect(),
            features: millrace_proto::convert::supported_features(),
            rack: self.node.settings.rack.clone(),
            directories: self.node.dirs.ids().iter().map(ToString::to_string).collect(),
            previous_epoch: found.as_ref().map(|stop| stop.epoch.0),
            unserved: found
                .iter()
                .flat_map(|stop| &stop.unserved)
                .map(ToString::to_string)
                .collect(),
            followed: followed_by(&self.node),
        }
    }

    fn words_of(&self, heartbeat: &BrokerHeartbeat) -> v1::Heartbeat {
        let (node, image) = (&self.node, &self.node.published.load().image);
        let texts = |ids: Vec<DirectoryId>| v1::Directories {
            ids: ids.iter().map(ToString::to_string).collect(),
        };
        // One that is not ready may look at an old image, and asks a hundred times a second.
        let is_ready = heartbeat.desired_state != DesiredState::StayFenced;
        let wanted = is_ready.then(|| log_reports::partitions_to_report(image, node.id));
        let logs = wanted
            .into_iter()
            .flatten()
            .filter_map(|id| Some((id, node.partitions.get(id)?.report()).into()));
        v1::Heartbeat {
            cordoned: is_ready.then(|| texts(node.cordoned_untold(image))),
            logs: logs.collect(),
            testimony: self.testimony.iter().copied().map(Into::into).collect(),
            broker: self.node.id.0,
            epoch: heartbeat.epoch.0,
            applied_end: heartbeat.applied_end.map_or(-1, |offset| offset.0),
            want_fence: heartbeat.desired_state == DesiredState::StayFenced,
            want_shutdown: heartbeat.desired_state == DesiredState::ShutDown,
            offline_directories: heartbeat
                .offline_directories
                .iter()
                .map(ToString::to_string)
                .collect(),
            full_directories: heartbeat
                .full_directories
                .iter()
                .map(ToString::to_string)
                .collect(),
        }
    }
}

async fn converse(
    node: &Node,
    address: &str,
    number: u64,
    says: tokio::sync::mpsc::Receiver<v1::BrokerSays>,
    sender: &UnboundedSender<Incoming>,
) -> Result<(), tonic::Status> {
    let channel = node.controllers.channel(address);
    let mut client = SessionClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let mut answers = client.open(ReceiverStream::new(says)).await?.into_inner();
    let tell = |event| {
        sender
            .send(Incoming::Stream(number, event))
            .map_err(|_| tonic::Status::cancelled("stopping"))
    };
    tell(Event::SessionOpened)?;
    while let Some(answer) = answers.message().await? {
        let Some(said) = answer.said() else { continue };
        tell(heard(node, address, said))?;
    }
    Ok(())
}

/// The one word that an answer carries.
trait Said {
    fn said(self) -> Option<controller_says::Says>;
}

impl Said for v1::ControllerSays {
    fn said(self) -> Option<controller_says::Says> {
        self.says
    }
}

fn heard(node: &Node, address: &str, said: controller_says::Says) -> Event {
    use controller_says::Says as Answer;
    match said {
        Answer::Registered(registered) => {
            node.controllers.answered();
            Event::Registered(BrokerEpoch(registered.epoch))
        }
        Answer::Heartbeat(reply) => {
            node.controllers.answered();
            let timeout = node.settings.session_timeout;
            node.health.answered(node.clock.now(), timeout);
            Event::HeartbeatResponse(HeartbeatResult {
                is_caught_up: reply.is_caught_up,
                is_fenced: reply.is_fenced,
                should_shut_down: reply.should_shut_down,
            })
        }
        Answer::Refused(refusal) => Event::Rejected(refused(node, address, &refusal)),
        Answer::Moved(moved) => {
            node.controllers.unlearn(address, moved.active.as_ref());
            Event::ControllerMoved(moved.active.map(|active| ControllerId(active.id)))
        }
    }
}

fn refused(node: &Node, address: &str, refusal: &v1::Refusal) -> LifecycleRefusal {
    match refusal.kind() {
        RefusalKind::NotActive => {
            node.controllers.unlearn(address, refusal.active.as_ref());
            let why = "it is not the active controller";
            node.controllers.unanswered(address, why, node.now());
            LifecycleRefusal::NotActive {
                active: refusal.active.as_ref().map(|active| ControllerId(active.id)),
            }
        }
        RefusalKind::StaleBrokerEpoch | RefusalKind::BrokerNotRegistered => {
            LifecycleRefusal::StaleBrokerEpoch
        }
        RefusalKind::DuplicateBrokerRegistration => {
            warn!(why = %refusal.message, "another process holds this broker's id");
            LifecycleRefusal::DuplicateRegistration
        }
        RefusalKind::Unavailable => {
            node.controllers.unanswered(address, &refusal.message, node.now());
            LifecycleRefusal::Unexpected
        }
        RefusalKind::InconsistentClusterId
        | RefusalKind::InvalidRegistration
        | RefusalKind::UnsupportedVersion => LifecycleRefusal::Fatal(refusal.message.clone()),
        _ => {
            warn!(kind = ?refusal.kind(), why = %refusal.message, "the controller refuses");
            LifecycleRefusal::Unexpected
        }
    }
}
