//! Applies [`broker_core::lifecycle`]: runs the session stream with the active controller, from registration to the
//! goodbye message. Kafka's equivalent is `BrokerLifecycleManager`.
//!
//! This module must not decide when to send a request or what a response means.

use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle::{
    BrokerHeartbeat, BrokerLifecycle, DesiredState, Effect, Event, Fencing, HeartbeatResult,
    LifecycleRefusal, ProbeOutcome, StopCause, is_peer_shutting_down,
};
use broker_core::log_reports;
use broker_state::Node;
use broker_state::stop::StopReason;
use config::keys;
use grpc::v1::broker_says::Says;
use grpc::v1::session_client::SessionClient;
use grpc::v1::{self, RefusalKind, controller_says};
use ids::{BrokerEpoch, ControllerId, DirectoryId, MetadataOffset};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::rollback::StoredLogs;
use metadata::witness_report::WitnessReport;
use server::forwarding::MESSAGE_BYTES_MAX;
use tokio::sync::mpsc::{Sender, UnboundedReceiver, UnboundedSender, channel, unbounded_channel};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tracing::{debug, info, warn};

use super::events::LifecycleInput;
use super::rollback;

/// The send queue size. One request is outstanding at a time, and a goodbye may follow it.
const SEND_QUEUE_CAPACITY: usize = 4;

/// The time allowed for the goodbye message to reach the controller.
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(200);

/// The lifecycle state that the rest of the broker sees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LifecycleStatus {
    /// Not serving yet.
    Starting,
    /// Unfenced for the first time: serve clients.
    Serving,
    /// Close the logs and exit.
    Stopped(StopCause),
}

enum Incoming {
    /// An event from the stream with this number.
    Stream(u64, Event),
    Input(LifecycleInput),
    /// The result of probing the controllers.
    Probed(ProbeOutcome),
    /// The logs are recovered for a rejoin.
    Recovered(StoredLogs),
    /// The stream with this number has delivered the response to a rejoin.
    Rejoined(u64, BrokerEpoch, v1::Rejoined),
}

/// The progress of a rejoin after a metadata rollback.
enum Rejoin {
    NotRequired,
    RecoveringLogs,
    Ready(StoredLogs),
}

struct SessionStream {
    outbound: Sender<v1::BrokerSays>,
    reader: JoinHandle<()>,
}

/// The task that runs the controller session until the broker stops.
#[doc(alias = "BrokerLifecycleManager")]
pub struct LifecycleManager {
    node: Arc<Node>,
    lifecycle: BrokerLifecycle,
    status: watch::Sender<LifecycleStatus>,
    sender: UnboundedSender<Incoming>,
    incoming: UnboundedReceiver<Incoming>,
    stream: Option<SessionStream>,
    streams_opened: u64,
    is_orphaned: bool,
    rejoin: Rejoin,
    /// The newest image that every lane has applied.
    applied: Arc<Image>,
    witness_reports: Vec<WitnessReport>,
}

impl LifecycleManager {
    /// Creates a manager that has not started yet.
    pub fn new(
        node: Arc<Node>,
        lifecycle: BrokerLifecycle,
        status: watch::Sender<LifecycleStatus>,
    ) -> LifecycleManager {
        let (sender, incoming) = unbounded_channel();
        LifecycleManager {
            node,
            lifecycle,
            status,
            sender,
            incoming,
            stream: None,
            streams_opened: 0,
            is_orphaned: false,
            rejoin: Rejoin::NotRequired,
            applied: Arc::default(),
            witness_reports: Vec::new(),
        }
    }

    /// Spawns a task that forwards `input` to the manager.
    pub fn forward_inputs(&self, mut input: UnboundedReceiver<LifecycleInput>) {
        let sender = self.sender.clone();
        task::spawn(async move {
            while let Some(input) = input.recv().await {
                if sender.send(Incoming::Input(input)).is_err() {
                    return;
                }
            }
        });
    }

    /// Runs the lifecycle until the broker stops.
    pub async fn run(mut self) {
        let mut events = vec![Event::Tick];
        loop {
            while let Some(event) = events.pop() {
                if matches!(event, Event::HeartbeatResponse(_)) {
                    self.node.partitions.reports.confirm_losses();
                }
                let now = self.node.now();
                for effect in self.lifecycle.step(event, now) {
                    if let Some(event) = self.apply_effect(effect).await {
                        events.push(event);
                    }
                }
                if let Some(epoch) = self.lifecycle.epoch() {
                    self.node.set_epoch(epoch);
                }
                self.node.health.set_phase(self.lifecycle.state());
            }
            let Some(next) = self.lifecycle.next_tick() else {
                return;
            };
            let event = tokio::select! {
                incoming = self.incoming.recv() => match incoming {
                    Some(Incoming::Stream(number, event)) if number == self.streams_opened => event,
                    Some(Incoming::Stream(..)) => continue,
                    Some(Incoming::Input(LifecycleInput::Applied(offset))) => {
                        // `events` is a stack, so this runs after `Applied`.
                        events.extend(self.event_for_applied(offset));
                        Event::Applied(offset)
                    }
                    Some(Incoming::Input(LifecycleInput::MetadataPublished)) => Event::MetadataPublished,
                    Some(Incoming::Input(LifecycleInput::DirectoryFailed(directory))) => Event::DirectoryFailed(directory),
                    Some(Incoming::Input(LifecycleInput::DirectoriesFull(full))) => Event::DirectoriesFull(full),
                    Some(Incoming::Input(LifecycleInput::AllDirectoriesFailed)) => Event::EveryDirectoryFailed,
                    Some(Incoming::Input(LifecycleInput::ActiveChanged(active))) => Event::ActiveControllerChanged(active),
                    Some(Incoming::Input(LifecycleInput::WitnessReports { witness_reports, is_urgent })) => {
                        self.witness_reports = witness_reports;
                        if is_urgent { Event::HeartbeatNeeded } else { continue }
                    }
                    Some(Incoming::Input(LifecycleInput::ReplicaReported)) => Event::HeartbeatNeeded,
                    Some(Incoming::Input(LifecycleInput::ShutdownRequested)) => Event::ShutdownRequested,
                    Some(Incoming::Probed(probe_result)) => Event::ControllersProbed(probe_result),
                    Some(Incoming::Recovered(logs)) => {
                        self.rejoin = Rejoin::Ready(logs);
                        Event::HeartbeatNeeded
                    }
                    Some(Incoming::Rejoined(number, epoch, rejoined)) if number == self.streams_opened => {
                        self.complete_rejoin(epoch, rejoined).await
                    }
                    Some(Incoming::Rejoined(..)) => continue,
                    None => return,
                },
                () = task::sleep(next.since(self.node.now())) => Event::Tick,
            };
            events.push(event);
        }
    }

    /// Returns an event that needs an immediate heartbeat, now that every lane has applied the metadata below `offset`.
    fn event_for_applied(&mut self, offset: MetadataOffset) -> Option<Event> {
        let node = &self.node;
        let image = Arc::clone(&self.node.published.load().image);
        let peer_leaving = is_peer_shutting_down(&image, node.id).then_some(Event::PeerShuttingDown);
        if offset < image.next_offset {
            return peer_leaving;
        }
        let before = std::mem::replace(&mut self.applied, Arc::clone(&image));
        let cordoned = node.cordoned_dirs_to_report(&image);
        let cordon_changed = cordoned != node.cordoned_dirs_to_report(&before);
        let is_ineffective = !cordoned.is_empty()
            && !RequiredLevel::FOR_DIRECTORY_CORDONS
                .iter()
                .all(|need| need.is_met(&image));
        if is_ineffective && before.features != image.features {
            warn!(
                "cordoned.log.dirs has no effect until the feature levels are finalized; run `millrace \
                 features upgrade`"
            );
        }
        peer_leaving.or(
            (cordon_changed || log_reports::needs_immediate_report(&before, &image, node.id))
                .then_some(Event::HeartbeatNeeded),
        )
    }

    async fn apply_effect(&mut self, effect: Effect) -> Option<Event> {
        match effect {
            Effect::OpenSession(prefer) => self.open(prefer),
            Effect::CloseSession => self.close(),
            Effect::ProbeControllers => self.probe_controllers(),
            Effect::Register => self.send(Says::Register(self.build_registration())).await,
            Effect::PrepareRejoin => self.prepare_rejoin(),
            Effect::WaitingForLease(reason) => warn!(
                reason,
                "waiting for the restart lease; a second SIGTERM stops this broker at once"
            ),
            Effect::LeaseWaitTimedOut(reason) => warn!(
                reason,
                "shutting down without the restart lease, because restart.lease.wait.ms has passed"
            ),
            Effect::Heartbeat(heartbeat)
                if heartbeat.desired_state.is_shutdown() && self.node.health.lease_denial().is_none() =>
            {
                let led = self.node.partitions.leader_count();
                info!(
                    led,
                    "waiting for the controller to approve the controlled shutdown"
                );
                self.send(Says::Heartbeat(self.build_heartbeat(&heartbeat))).await;
            }
            Effect::Heartbeat(heartbeat) => {
                self.send(Says::Heartbeat(self.build_heartbeat(&heartbeat))).await
            }
            // Lanes open and recover their logs with the first image, before they report it as applied.
            Effect::RecoverLogs => return Some(Event::LogsRecovered),
            Effect::Serve => self.set_status(LifecycleStatus::Serving),
            Effect::Fenced(Fencing::Fenced) => {
                self.node.metrics.fenced.inc();
                warn!("fenced by the controller");
            }
            Effect::Fenced(Fencing::Unfenced) => info!("unfenced by the controller"),
            Effect::Orphaned => {
                if !std::mem::replace(&mut self.is_orphaned, true) {
                    warn!(
                        "this broker is no longer registered; stop it if it was drained, otherwise \
                         restart it to register again"
                    );
                }
            }
            Effect::Goodbye { failure } => {
                self.send(Says::Goodbye(v1::Goodbye { failure })).await;
                self.close_gracefully().await;
            }
            Effect::Stop(cause) => self.set_status(LifecycleStatus::Stopped(cause)),
        }
        None
    }

    fn prepare_rejoin(&mut self) {
        if matches!(self.rejoin, Rejoin::NotRequired) {
            info!(
                "the metadata was rolled back; reading the end of every log, to report it to the controller"
            );
            self.rejoin = Rejoin::RecoveringLogs;
            let dirs = Arc::clone(&self.node.dirs);
            let sender = self.sender.clone();
            // The receiver is gone only if the session has ended.
            task::spawn_blocking(move || drop(sender.send(Incoming::Recovered(dirs.recover_stored_logs()))));
        }
    }

    async fn complete_rejoin(&mut self, epoch: BrokerEpoch, rejoined: v1::Rejoined) -> Event {
        if let Rejoin::Ready(logs) = &self.rejoin
            && let Err(fault) = rollback::complete_rejoin(&self.node, rejoined, &logs.found).await
        {
            self.node.stop.request(StopReason::Rejoin(fault.to_string()));
            return Event::Tick;
        }
        info!(%epoch, "rejoined the cluster after a metadata rollback");
        Event::Registered(epoch)
    }

    fn set_status(&self, status: LifecycleStatus) {
        self.status.send_replace(status);
    }

    async fn send(&self, message: Says) {
        if let Some(stream) = &self.stream {
            // The reader task detects a closed stream.
            let _ = stream.outbound.send(v1::BrokerSays { says: Some(message) }).await;
        }
    }

    fn probe_controllers(&self) {
        let node = Arc::clone(&self.node);
        let sender = self.sender.clone();
        task::spawn(async move {
            let probe_result = node.controllers.probe().await;
            // The receiver is gone only if the session has ended.
            let _ = sender.send(Incoming::Probed(probe_result));
        });
    }

    fn close(&mut self) {
        if let Some(stream) = self.stream.take() {
            stream.reader.abort();
        }
    }

    /// Closes the stream after the controller has received the goodbye message.
    async fn close_gracefully(&mut self) {
        if let Some(SessionStream { outbound, reader }) = self.stream.take() {
            drop(outbound);
            // Do not wait for a hung controller.
            let _ = task::timeout(GOODBYE_TIMEOUT, reader).await;
        }
    }

    fn open(&mut self, prefer: Option<ControllerId>) {
        self.close();
        self.streams_opened += 1;
        let number = self.streams_opened;
        let (outbound, outbound_rx) = channel(SEND_QUEUE_CAPACITY);
        let node = Arc::clone(&self.node);
        let sender = self.sender.clone();
        let reader = task::spawn(async move {
            let address = node.controllers.session_address(prefer);
            if let Err(status) = run_stream(&node, &address, number, outbound_rx, &sender).await {
                debug!(%address, %status, "controller session ended");
                node.controllers.record_call_error(&address, &status);
                node.controllers.record_unreachable(
                    &address,
                    &broker_controller_client::describe_status(&status),
                    node.now(),
                );
            }
            node.controllers.forget_active(&address, None);
            let _ = sender.send(Incoming::Stream(number, Event::SessionClosed));
        });
        self.stream = Some(SessionStream { outbound, reader });
    }

    fn build_registration(&self) -> v1::Register {
        let endpoint = |endpoint: &metadata::record::Endpoint| v1::BrokerEndpoint {
            listener: endpoint.listener.clone(),
            host: endpoint.host.clone(),
            port: u32::from(endpoint.port),
            security: 0,
        };
        let clean_shutdown = self.node.dirs.clean_shutdown_marker();
        v1::Register {
            broker: self.node.id.0,
            cluster_id: self.node.known_cluster_id(),
            incarnation: self.node.incarnation.to_string(),
            endpoints: self.node.endpoints.iter().map(endpoint).collect(),
            features: grpc::convert::supported_features(),
            rack: self.node.settings.rack.clone(),
            min_insync_replicas: Some(self.node.config.min_isr()),
            has_object_store: self.node.settings.object_store.is_some(),
            is_ephemeral: self.node.config.get(keys::LOG_DIRS_EPHEMERAL),
            directories: self.node.dirs.ids().iter().map(ToString::to_string).collect(),
            previous_epoch: clean_shutdown.as_ref().map(|stop| stop.epoch.0),
            unserved: clean_shutdown
                .iter()
                .flat_map(|stop| &stop.unserved)
                .map(ToString::to_string)
                .collect(),
            followed: self.node.followed(),
            lineage: Some(self.node.lineage()),
            rejoin: match &self.rejoin {
                Rejoin::Ready(logs) => Some(logs.into()),
                Rejoin::NotRequired | Rejoin::RecoveringLogs => None,
            },
        }
    }

    fn build_heartbeat(&self, heartbeat: &BrokerHeartbeat) -> v1::Heartbeat {
        let node = &self.node;
        let image = &self.node.published.load().image;
        let texts = |ids: Vec<DirectoryId>| v1::Directories {
            ids: ids.iter().map(ToString::to_string).collect(),
        };
        // A broker that is not ready may have an old image, and sends 100 heartbeats a second.
        let is_ready = heartbeat.desired_state != DesiredState::StayFenced;
        let logs = if is_ready { node.log_reports() } else { Vec::new() };
        let reports = &node.partitions.reports;
        v1::Heartbeat {
            synced_replicas: reports.synced().into_iter().map(Into::into).collect(),
            losses: reports.losses_to_send().into_iter().map(Into::into).collect(),
            cordoned: is_ready.then(|| texts(node.cordoned_dirs_to_report(image))),
            logs: logs.into_iter().map(Into::into).collect(),
            topic_defaults: is_ready.then(|| node.topic_defaults()),
            unusable_replicas: node.unusable_replicas().into_iter().map(Into::into).collect(),
            damaged_replicas: node
                .partitions
                .damaged_replicas()
                .into_iter()
                .map(Into::into)
                .collect(),
            lineage: Some(node.lineage()),
            testimony: self.witness_reports.iter().copied().map(Into::into).collect(),
            broker: self.node.id.0,
            epoch: heartbeat.epoch.0,
            applied_end: heartbeat.applied_end.map_or(-1, |offset| offset.0),
            want_fence: heartbeat.desired_state == DesiredState::StayFenced,
            want_shutdown: heartbeat.desired_state.is_shutdown(),
            wants_restart_lease: heartbeat.desired_state == DesiredState::ShutDownWithLease,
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

async fn run_stream(
    node: &Arc<Node>,
    address: &str,
    number: u64,
    outbound_rx: tokio::sync::mpsc::Receiver<v1::BrokerSays>,
    sender: &UnboundedSender<Incoming>,
) -> Result<(), tonic::Status> {
    let channel = node.controllers.channel(address);
    let mut client = SessionClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let required = node.controllers.required_identity().await;
    let mut responses = client
        .open(required.request(ReceiverStream::new(outbound_rx)))
        .await?
        .into_inner();
    if !required.cluster_id.is_empty() {
        node.controllers.set_foreign(address, None);
    }
    let emit = |event| {
        sender
            .send(Incoming::Stream(number, event))
            .map_err(|_| tonic::Status::cancelled("stopping"))
    };
    emit(Event::SessionOpened)?;
    while let Some(response) = responses.message().await? {
        let Some(message) = response.says else {
            continue;
        };
        match message {
            controller_says::Says::Registered(v1::Registered {
                epoch,
                rejoined: Some(rejoined),
            }) => {
                // The receiver is gone only if the session has ended.
                let _ = sender.send(Incoming::Rejoined(number, BrokerEpoch(epoch), rejoined));
            }
            message => emit(convert_response(node, address, message))?,
        }
    }
    Ok(())
}

fn convert_response(node: &Arc<Node>, address: &str, message: controller_says::Says) -> Event {
    use controller_says::Says as SessionMessage;
    match message {
        SessionMessage::Registered(registered) => {
            node.controllers.record_reachable();
            Event::Registered(BrokerEpoch(registered.epoch))
        }
        SessionMessage::Heartbeat(reply) => {
            node.controllers.record_reachable();
            let timeout = node.settings.session_timeout;
            node.health.record_controller_response(node.clock.now(), timeout);
            if reply.wants_inventory {
                task::spawn(rollback::offer(Arc::clone(node), address.to_owned()));
            }
            if let Some(reason) = reply.restart_lease_denial {
                return Event::RestartLeaseDenied(reason);
            }
            Event::HeartbeatResponse(HeartbeatResult {
                is_caught_up: reply.is_caught_up,
                is_fenced: reply.is_fenced,
                should_shut_down: reply.should_shut_down,
            })
        }
        SessionMessage::Refused(refusal) => Event::Rejected(convert_refusal(node, address, &refusal)),
        SessionMessage::Moved(moved) => {
            node.controllers.forget_active(address, moved.active.as_ref());
            Event::ControllerMoved(moved.active.map(|active| ControllerId(active.id)))
        }
    }
}

fn convert_refusal(node: &Node, address: &str, refusal: &v1::Refusal) -> LifecycleRefusal {
    match refusal.kind() {
        RefusalKind::NotActive => {
            node.controllers.forget_active(address, refusal.active.as_ref());
            let reason = "not the active controller";
            node.controllers.record_unreachable(address, reason, node.now());
            LifecycleRefusal::NotActive {
                active: refusal.active.as_ref().map(|active| ControllerId(active.id)),
            }
        }
        RefusalKind::StaleBrokerEpoch | RefusalKind::BrokerNotRegistered => {
            LifecycleRefusal::StaleBrokerEpoch
        }
        RefusalKind::DuplicateBrokerRegistration => {
            warn!(why = %refusal.message, "another process is registered with this broker's ID");
            LifecycleRefusal::DuplicateRegistration
        }
        RefusalKind::RolledBack => {
            node.health.set_metadata_refusal(Some(&refusal.message));
            node.controllers
                .record_unreachable(address, &refusal.message, node.now());
            LifecycleRefusal::RolledBack
        }
        RefusalKind::RejoinRequired => LifecycleRefusal::RejoinRequired,
        RefusalKind::Unavailable => {
            node.controllers
                .record_unreachable(address, &refusal.message, node.now());
            LifecycleRefusal::Unexpected
        }
        RefusalKind::InconsistentClusterId
        | RefusalKind::InvalidRegistration
        | RefusalKind::UnsupportedVersion => LifecycleRefusal::Fatal(refusal.message.clone()),
        _ => {
            warn!(kind = ?refusal.kind(), why = %refusal.message, "the controller rejected this broker's registration or heartbeat");
            LifecycleRefusal::Unexpected
        }
    }
}
