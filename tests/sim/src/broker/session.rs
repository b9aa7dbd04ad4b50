//! The session with the active controller: executes the effects of [`broker_core::lifecycle`].

use std::sync::Arc;

use broker_core::lifecycle::{
    BrokerHeartbeat, DesiredState, Effect, Event, Fencing, HeartbeatResult, LifecycleRefusal, StopCause,
};
use broker_lifecycle::events::LifecycleInput;
use controller_core::command::{Command, Heartbeat, RegisterBroker, RejoinBroker};
use controller_core::refusal::Refusal;
use ids::{ControllerId, PartitionId};
use local_log::TopicPartition;
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::rollback::{BrokerLineage, Lineage};

use super::state::{Broker, Phase, Signal};
use crate::coverage::Mark;
use crate::message::{NodeId, StreamKey, StreamMessage, StreamPurpose};
use crate::node::{Exit, Output};
use crate::observation::Observation;
use crate::timeline::Fact;
use crate::{controller, setup};

impl Broker {
    pub(super) fn step_lifecycle(&mut self, event: Event) {
        if matches!(event, Event::HeartbeatResponse(_)) {
            self.node.partitions.reports.confirm_losses();
        }
        for effect in self.session.lifecycle.step(event, self.node.now()) {
            self.apply_lifecycle_effect(effect);
        }
        if let Some(epoch) = self.epoch() {
            self.node.set_epoch(epoch);
            self.session.has_registered = true;
        }
    }

    pub(super) fn on_lifecycle_input(&mut self, input: LifecycleInput) {
        match input {
            LifecycleInput::DirectoryFailed(directory) => {
                self.ports.mark(Mark::DirectoryFailed);
                self.step_lifecycle(Event::DirectoryFailed(directory));
            }
            LifecycleInput::DirectoriesFull(full) => self.step_lifecycle(Event::DirectoriesFull(full)),
            LifecycleInput::AllDirectoriesFailed => self.step_lifecycle(Event::EveryDirectoryFailed),
            LifecycleInput::ReplicaReported => self.step_lifecycle(Event::HeartbeatNeeded),
            LifecycleInput::WitnessReports {
                witness_reports,
                is_urgent,
            } => {
                self.session.witness_reports = witness_reports;
                if is_urgent {
                    self.step_lifecycle(Event::HeartbeatNeeded);
                }
            }
            other => unreachable!("no task of a simulated broker sends {other:?}"),
        }
    }

    fn apply_lifecycle_effect(&mut self, effect: Effect) {
        match effect {
            Effect::OpenSession(prefer) => self.open_session(prefer),
            Effect::CloseSession => self.close_session(),
            Effect::PrepareRejoin => {
                self.session
                    .rejoin_logs
                    .get_or_insert_with(|| self.node.dirs.recover_stored_logs());
            }
            Effect::Register => self.register(),
            Effect::Heartbeat(heartbeat) => self.send_heartbeat(heartbeat),
            // The lanes open and recover their logs with the first image, before anything counts as applied.
            Effect::RecoverLogs => self.step_lifecycle(Event::LogsRecovered),
            Effect::Serve => self.phase = Phase::Listening,
            // In a plan, controllers are only partitioned or crashed, and always return.
            Effect::ProbeControllers | Effect::LeaseWaitTimedOut(_) | Effect::Fenced(Fencing::Unfenced) => {}
            Effect::Fenced(Fencing::Fenced) => self.ports.mark(Mark::BrokerFenced),
            Effect::WaitingForLease(_) => self.ports.mark(Mark::RestartLeaseDenied),
            Effect::Orphaned => self.exit(Exit::Failed("orphaned".to_owned())),
            Effect::Goodbye { failure } => {
                self.send_to_controller(StreamMessage::Goodbye(failure));
                self.close_session();
            }
            Effect::Stop(cause) => self.close_logs(cause),
        }
    }

    /// Opens a stream to the controller with this position in the list, or to the preferred one.
    pub(super) fn open_stream(
        &self,
        position: usize,
        prefer: Option<ControllerId>,
        purpose: StreamPurpose,
    ) -> StreamKey {
        let next = NodeId::Controller(setup::controller_id(position % self.plan.topology.controllers));
        let key = StreamKey {
            opener: self.ports.node(),
            number: self.ports.next_number(),
        };
        self.ports
            .emit(Output::Open(key, prefer.map_or(next, controller::node), purpose));
        key
    }

    fn open_session(&mut self, prefer: Option<ControllerId>) {
        self.close_session();
        self.session.stream =
            Some(self.open_stream(self.session.next_controller, prefer, StreamPurpose::Session));
        if prefer.is_none() {
            self.session.next_controller += 1;
        }
    }

    fn close_session(&mut self) {
        if let Some(stream) = self.session.stream.take() {
            self.ports.emit(Output::Close(stream));
        }
    }

    fn send_to_controller(&self, message: StreamMessage) {
        if let Some(stream) = self.session.stream {
            self.ports.emit(Output::Send(stream, message));
        }
    }

    fn send_command(&self, command: Command) {
        self.ports.lock().lineage = self.lineage();
        self.send_to_controller(StreamMessage::Session(
            Box::new(command),
            Box::new(self.lineage()),
        ));
    }

    fn register(&self) {
        let clean_shutdown = self.node.dirs.clean_shutdown_marker();
        let diskless = self.plan.tiering.and_then(|tiering| tiering.diskless);
        let registration = RegisterBroker {
            broker: self.node.id,
            cluster_id: Some(setup::CLUSTER.to_owned()),
            incarnation: self.session.id,
            endpoints: self.node.endpoints.clone(),
            features: self.session.levels.clone(),
            rack: self.node.settings.rack.clone(),
            directories: self.node.dirs.ids(),
            previous_epoch: clean_shutdown.as_ref().map(|marker| marker.epoch),
            unserved_incarnations: clean_shutdown.map(|marker| marker.unserved).unwrap_or_default(),
            static_min_isr: Some(1),
            has_object_store: self.components.storage.remote.is_some(),
            is_ephemeral: diskless.is_some_and(|plan| plan.is_exclusive()),
        };
        if let Some(logs) = &self.session.rejoin_logs
            && logs.is_incomplete
        {
            self.ports.note(Fact::IncompleteLogsReported);
        }
        self.send_command(match self.session.rejoin_logs.clone() {
            Some(logs) => Command::RejoinBroker(RejoinBroker {
                registration,
                lineage: self.lineage(),
                logs,
            }),
            None => Command::RegisterBroker(registration),
        });
    }

    fn send_heartbeat(&self, heartbeat: BrokerHeartbeat) {
        let state = heartbeat.desired_state;
        let wants_restart_lease = state == DesiredState::ShutDownWithLease;
        if state.is_shutdown() {
            self.ports.observe(Observation::ShutdownRequested {
                broker: self.node.id,
                epoch: heartbeat.epoch,
                waits_for_lease: wants_restart_lease,
            });
        }
        let mut log_reports = Default::default();
        if state != DesiredState::StayFenced {
            log_reports = self.node.log_reports();
        }
        let unusable_replicas = self.node.unusable_replicas();
        if !unusable_replicas.is_empty() {
            self.ports.observe(Observation::ReplicasUnusable {
                broker: self.node.id,
                partitions: unusable_replicas.clone(),
            });
        }
        self.send_command(Command::Heartbeat(Heartbeat {
            unusable_replicas,
            damaged_replicas: self.node.partitions.damaged_replicas().into_iter().collect(),
            log_reports,
            synced_replicas: self.node.partitions.reports.synced(),
            losses: self.node.partitions.reports.losses_to_send(),
            cordoned_directories: None,
            witness_reports: self.session.witness_reports.clone(),
            broker: self.node.id,
            epoch: heartbeat.epoch,
            applied_end: heartbeat.applied_end,
            want_fence: state == DesiredState::StayFenced,
            want_shutdown: state.is_shutdown(),
            wants_restart_lease,
            offline_directories: heartbeat.offline_directories.into_iter().collect(),
            full_directories: heartbeat.full_directories.into_iter().collect(),
        }));
    }

    pub(super) fn on_session_message(&mut self, message: StreamMessage) {
        let event = match message {
            StreamMessage::Registered(epoch) => Event::Registered(epoch),
            StreamMessage::Rejoined(epoch, set_aside, lineage) => {
                self.complete_rejoin(&set_aside, lineage);
                Event::Registered(epoch)
            }
            StreamMessage::HeartbeatResponse(reply) => Event::HeartbeatResponse(HeartbeatResult {
                is_caught_up: reply.is_caught_up,
                is_fenced: reply.is_fenced,
                should_shut_down: reply.should_shut_down,
            }),
            StreamMessage::RestartLeaseDenied(reason) => Event::RestartLeaseDenied(reason),
            StreamMessage::ActiveMoved(active) => {
                self.session.stream = None;
                Event::ControllerMoved(active)
            }
            StreamMessage::Refused(refusal, active) => {
                if matches!(*refusal, Refusal::RejoinRequired(_)) && !self.image().is_empty() {
                    self.ports.note(Fact::RejoinRequiredWithMetadata);
                }
                Event::Rejected(self.convert_refusal(&refusal, active))
            }
            other => unreachable!("a controller never sends {other:?} in a session"),
        };
        self.step_lifecycle(event);
    }

    fn convert_refusal(&self, refusal: &Refusal, active: Option<ControllerId>) -> LifecycleRefusal {
        match refusal {
            Refusal::NotActive => LifecycleRefusal::NotActive { active },
            Refusal::StaleBrokerEpoch { .. } | Refusal::BrokerNotRegistered(_) => {
                LifecycleRefusal::StaleBrokerEpoch
            }
            Refusal::RolledBack { .. } => LifecycleRefusal::RolledBack,
            Refusal::RejoinRequired(_) => LifecycleRefusal::RejoinRequired,
            Refusal::DuplicateBrokerRegistration { .. } => LifecycleRefusal::DuplicateRegistration,
            // A feature level was finalized while a process of the older release was starting.
            Refusal::UnsupportedVersion { .. }
                if self.session.levels != metadata::feature::supported_features() =>
            {
                LifecycleRefusal::Fatal(refusal.to_string())
            }
            Refusal::InconsistentClusterId { .. }
            | Refusal::InvalidRegistration { .. }
            | Refusal::UnsupportedVersion { .. } => {
                self.ports
                    .alarm(format!("the registration was rejected permanently: {refusal}"));
                LifecycleRefusal::Fatal(refusal.to_string())
            }
            _ => LifecycleRefusal::Unexpected,
        }
    }

    /// Returns the lineage for a request.
    pub(super) fn lineage(&self) -> BrokerLineage {
        BrokerLineage {
            is_discarded: !self.node.dirs.may_have_logs(),
            ..self.session.lineage.get()
        }
    }

    /// Returns what the broker would send to `millrace metadata restore`.
    #[must_use]
    pub fn inventory(&self) -> Inventory {
        let mut logs = self.node.dirs.list_stored_logs();
        for log in &mut logs.found {
            log.has_remote_records &= self.components.storage.remote.is_some();
        }
        Inventory {
            broker: self.node.id,
            lineage: self.lineage(),
            logs,
            image: Some(Image::clone(self.image())).filter(|image| !image.is_empty()),
        }
    }

    /// Renames and keeps the logs that the controller names, and adopts its history.
    fn complete_rejoin(&mut self, set_aside: &[PartitionId], joined: Lineage) {
        for stored in self.session.rejoin_logs.clone().unwrap_or_default().found {
            let name = TopicPartition {
                topic: stored.topic_name,
                partition: stored.partition.index.0,
            };
            if !stored.is_stray
                && set_aside.contains(&stored.partition)
                && let Err(fault) = self.node.dirs.rename_as_stray(&name)
            {
                return self.exit(Exit::Failed(format!("cannot rename a log: {fault}")));
            }
        }
        self.session.lineage.rejoin(joined);
    }

    fn close_logs(&mut self, cause: StopCause) {
        if cause == StopCause::Released {
            self.ports.mark(Mark::CleanShutdown);
        }
        if self.lanes.has_running_job() {
            self.ports.note(Fact::ClosedWithQueuedSync);
        }
        self.phase = Phase::Closing;
        let node = Arc::clone(&self.node);
        let housekeeping = std::mem::take(&mut self.housekeeping);
        let lanes = self.lanes.handles();
        let signal_tx = self.signal_tx.clone();
        task::detach(async move {
            let exit = match broker_log_maintenance::close_logs(&node, housekeeping, &lanes).await {
                Err(fault) => Exit::Failed(format!("closing failed: {fault}")),
                Ok(()) if node.dirs.has_failed_writes() => {
                    Exit::Failed(format!("{cause:?}, after a failed write"))
                }
                Ok(()) => Exit::Stopped(format!("{cause:?}")),
            };
            drop(signal_tx.send(Signal::Exit(exit)));
        });
    }

    pub(super) fn exit(&mut self, exit: Exit) {
        if std::mem::replace(&mut self.phase, Phase::Exited) != Phase::Exited {
            self.ports.emit(Output::Exit(exit));
        }
    }
}
