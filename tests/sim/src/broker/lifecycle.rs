//! Executes the effects of [`broker_core::lifecycle`].

use broker_core::lifecycle::{
    CleanShutdownMarker, DesiredState, Effect, Event, Fencing, HeartbeatResult, LifecycleRefusal, StopCause,
};
use broker_core::log_reports;
use controller_core::command::{Command, Heartbeat, RegisterBroker, RejoinBroker};
use controller_core::refusal::Refusal as ControllerRefusal;
use ids::{BrokerEpoch, ControllerId};
use metadata::record::{Endpoint, SecurityProtocol};
use partition_log::{CleanShutdown, Log, LogDir, LogFault, TopicPartition};

use super::dirs::DirIndex;
use super::{Broker, CLUSTER};
use crate::controller;
use crate::coverage::Mark;
use crate::message::{StreamKey, StreamMessage, StreamPurpose};
use crate::node::{Exit, Output, SimTime};
use crate::observation::Observation;

impl Broker {
    pub(super) fn step_lifecycle(&mut self, at: SimTime, event: Event, out: &mut Vec<Output>) {
        let mut events = vec![event];
        while let Some(event) = events.pop() {
            let now = self.now(at);
            for effect in self.lifecycle.step(event, now) {
                if let Some(next) = self.apply_lifecycle_effect(at, effect, out) {
                    events.push(next);
                }
            }
        }
    }

    fn apply_lifecycle_effect(
        &mut self,
        at: SimTime,
        effect: Effect,
        out: &mut Vec<Output>,
    ) -> Option<Event> {
        match effect {
            Effect::OpenSession(prefer) => self.open_session(prefer, out),
            Effect::CloseSession => self.close_session(out),
            // In a plan, controllers are only partitioned or crashed, and always return.
            Effect::ProbeControllers => {}
            Effect::PrepareRejoin => self.prepare_rejoin(at),
            Effect::Register => {
                let (registration, lineage) = (self.registration(), self.lineage());
                let command = match self.rejoin_logs.clone() {
                    Some(logs) => Command::RejoinBroker(RejoinBroker {
                        registration,
                        lineage,
                        logs,
                    }),
                    None => Command::RegisterBroker(registration),
                };
                self.send_command(command, out);
            }
            Effect::Heartbeat(heartbeat) => self.send_heartbeat(heartbeat, out),
            // The lanes open and recover their logs with the first image, before anything counts as applied.
            Effect::RecoverLogs => return Some(Event::LogsRecovered),
            Effect::Serve | Effect::LeaseWaitTimedOut(_) | Effect::Fenced(Fencing::Unfenced) => {}
            Effect::Fenced(Fencing::Fenced) => out.push(Output::Mark(Mark::BrokerFenced)),
            Effect::WaitingForLease(_) => out.push(Output::Mark(Mark::RestartLeaseDenied)),
            Effect::Orphaned => self.fail("orphaned".to_owned(), out),
            Effect::Goodbye => {
                self.send_to_controller(StreamMessage::Goodbye, out);
                self.close_session(out);
            }
            Effect::Stop(cause) => self.stop(&cause, out),
        }
        None
    }

    fn send_heartbeat(&mut self, heartbeat: broker_core::lifecycle::BrokerHeartbeat, out: &mut Vec<Output>) {
        if heartbeat.desired_state.is_shutdown() {
            out.push(Output::Observe(Observation::ShutdownRequested {
                broker: self.config.me,
                epoch: heartbeat.epoch,
                waits_for_lease: heartbeat.desired_state == DesiredState::ShutDownWithLease,
            }));
        }
        let to_report = log_reports::partitions_to_report(&self.applied, self.config.me)
            .filter(|_| heartbeat.desired_state != DesiredState::StayFenced);
        let command = Command::Heartbeat(Heartbeat {
            log_reports: to_report
                .filter_map(|id| Some((id, self.partitions.get(&id)?.report())))
                .collect(),
            cordoned_directories: None,
            witness_reports: self.witness_reports.clone(),
            broker: self.config.me,
            epoch: heartbeat.epoch,
            applied_end: heartbeat.applied_end,
            want_fence: heartbeat.desired_state == DesiredState::StayFenced,
            want_shutdown: heartbeat.desired_state.is_shutdown(),
            wants_restart_lease: heartbeat.desired_state == DesiredState::ShutDownWithLease,
            offline_directories: heartbeat.offline_directories.into_iter().collect(),
            full_directories: heartbeat.full_directories.into_iter().collect(),
        });
        self.send_command(command, out);
    }

    fn send_command(&self, command: Command, out: &mut Vec<Output>) {
        self.send_to_controller(
            StreamMessage::Session(Box::new(command), Box::new(self.lineage())),
            out,
        );
    }

    fn send_to_controller(&self, message: StreamMessage, out: &mut Vec<Output>) {
        if let Some(session) = self.session {
            out.push(Output::Send(session, message));
        }
    }

    fn close_session(&mut self, out: &mut Vec<Output>) {
        if let Some(session) = self.session.take() {
            out.push(Output::Close(session));
        }
    }

    fn open_session(&mut self, prefer: Option<ControllerId>, out: &mut Vec<Output>) {
        self.close_session(out);
        let next = self.config.controllers[self.next_session % self.config.controllers.len()];
        if prefer.is_none() {
            self.next_session += 1;
        }
        let key = self.new_stream_key();
        self.session = Some(key);
        out.push(Output::Open(
            key,
            controller::node(prefer.unwrap_or(next)),
            StreamPurpose::Session,
        ));
    }

    fn registration(&self) -> RegisterBroker {
        let found = self.clean_shutdown();
        let port = u16::try_from(9092 + self.config.me.0).expect("few brokers");
        RegisterBroker {
            broker: self.config.me,
            cluster_id: Some(CLUSTER.to_owned()),
            incarnation: self.id,
            endpoints: vec![Endpoint {
                listener: "PLAINTEXT".to_owned(),
                host: "sim".to_owned(),
                port,
                security: SecurityProtocol::Plaintext,
            }],
            features: self.config.levels.clone(),
            rack: None,
            directories: self.dirs.ids(),
            previous_epoch: found.as_ref().map(|shutdown| shutdown.epoch),
            unserved_incarnations: found.map(|shutdown| shutdown.unserved).unwrap_or_default(),
            static_min_isr: Some(1),
            has_object_store: self.config.tiering.is_some(),
            is_ephemeral: self
                .config
                .tiering
                .and_then(|it| it.diskless)
                .is_some_and(|it| it.is_exclusive()),
        }
    }

    /// Returns the clean shutdown marker found at startup.
    fn clean_shutdown(&self) -> Option<CleanShutdownMarker> {
        let marker = self.dirs.clean_shutdown()?;
        Some(CleanShutdownMarker {
            epoch: BrokerEpoch(marker.broker_epoch?),
            unserved: marker.unserved.clone(),
        })
    }

    fn stop(&mut self, cause: &StopCause, out: &mut Vec<Output>) {
        if *cause == StopCause::Released {
            out.push(Output::Mark(Mark::CleanShutdown));
        }
        self.retry_deletions(out);
        let mut closed = Ok(());
        for dir in self.dirs.online() {
            closed = closed.and(self.close_logs(dir));
        }
        if let Err(fault) = closed {
            return self.fail(format!("closing failed: {fault}"), out);
        }
        if self.dirs.any_failed() {
            return self.fail(format!("{cause:?}, with a log directory that failed"), out);
        }
        self.stopped = true;
        out.push(Output::Exit(Exit::Stopped(format!("{cause:?}"))));
    }

    /// Closes every log of a directory, then writes its checkpoints and the clean shutdown marker (R1.15, L-24).
    fn close_logs(&mut self, dir: DirIndex) -> Result<(), LogFault> {
        let owners = &self.owners;
        for (partition, local) in &mut self.partitions {
            if local.dir != dir || !owners.is_owned_by(&local.name, partition.topic) {
                continue;
            }
            if let Some(job) = local.log.close()? {
                let synced = job.run()?;
                local.log.finish_sync(synced);
            }
        }
        // The existing checkpoints also cover logs that were not opened.
        if !self.partitions.is_empty() {
            self.checkpoint(dir)?;
        }
        // A log that was never opened was never recovered.
        let all_opened = self
            .dirs
            .partitions_in(dir)
            .all(|name| self.owners.contains(name));
        if !all_opened && !self.dirs.was_clean(dir) {
            return Ok(());
        }
        if let Some(shutdown) =
            CleanShutdownMarker::for_shutdown(self.last_epoch, self.id, self.clean_shutdown())
        {
            let marker = CleanShutdown {
                broker_epoch: Some(shutdown.epoch.0),
                unserved: shutdown.unserved,
            };
            self.dirs.mark_clean(dir, &marker)?;
        }
        Ok(())
    }

    /// Writes the checkpoints of every online directory.
    pub(super) fn checkpoint_all(&mut self, out: &mut Vec<Output>) {
        for dir in self.dirs.online() {
            match self.checkpoint(dir) {
                Ok(()) => drop(self.full.remove(&dir)),
                Err(fault) => self.on_disk_fault(dir, &fault, out),
            }
        }
    }

    fn checkpoint(&mut self, dir: DirIndex) -> Result<(), LogFault> {
        let points = self.checkpoint_entries(dir, Log::recovery_point, LogDir::recovery_point);
        let starts = self.checkpoint_entries(dir, Log::log_start, LogDir::log_start);
        let cleaned = self.checkpoint_entries(dir, Log::first_dirty_offset, LogDir::first_dirty_offset);
        let high_watermarks =
            self.checkpoint_entries(dir, |log| log.bounds().high_watermark, LogDir::high_watermark);
        self.dirs
            .write_checkpoint(dir, LogDir::write_recovery_points, &points)?;
        self.dirs
            .write_checkpoint(dir, LogDir::write_log_starts, &starts)?;
        self.dirs
            .write_checkpoint(dir, LogDir::write_cleaner_offsets, &cleaned)?;
        self.dirs
            .write_checkpoint(dir, LogDir::write_high_watermarks, &high_watermarks)
    }

    /// A log that this process has not opened keeps its entry.
    fn checkpoint_entries(
        &self,
        dir: DirIndex,
        current: fn(&Log) -> ids::Offset,
        stored: fn(&LogDir, &TopicPartition) -> Option<ids::Offset>,
    ) -> Vec<(TopicPartition, ids::Offset)> {
        let open = self
            .partitions
            .iter()
            .filter(|(partition, local)| local.dir == dir && self.owns_log_dir(**partition))
            .map(|(_, local)| (local.name.clone(), current(&local.log)));
        let unopened = self
            .dirs
            .partitions_in(dir)
            .filter(|name| !self.owners.contains(name))
            .filter_map(|name| Some((name.clone(), stored(self.dirs.log_dir(dir), name)?)));
        open.chain(unopened).collect()
    }

    /// Handles a disk fault. A full disk stays online; an I/O error takes its directory offline.
    pub(super) fn on_disk_fault(&mut self, dir: DirIndex, fault: &LogFault, out: &mut Vec<Output>) {
        match fault {
            LogFault::DiskFull { .. } | LogFault::Exhausted { .. } => {
                out.push(Output::Mark(Mark::DiskFull));
                self.full.insert(dir);
            }
            LogFault::Io { .. } => {
                if self.dirs.fail(dir) {
                    out.push(Output::Mark(Mark::DirectoryFailed));
                    let (by, reason) = (self.incarnation, fault.to_string());
                    out.push(Output::Observe(Observation::LogDirOffline { by, reason }));
                    self.failed.push(dir);
                }
            }
            LogFault::Corrupt { .. } => self.alarm(format!("damage where none was done: {fault}"), out),
        }
    }

    /// Takes the replicas of failed directories offline, and reports failed and full directories to the controller
    /// (R1.14, L-55).
    pub(super) fn report_directories(&mut self, at: SimTime, out: &mut Vec<Output>) {
        if self.full != self.reported_full {
            self.reported_full.clone_from(&self.full);
            let full = self.full.iter().map(|dir| self.dirs.id(*dir)).collect();
            self.step_lifecycle(at, Event::DirectoriesFull(full), out);
        }
        for dir in std::mem::take(&mut self.failed) {
            let in_dir = self.partitions.iter().filter(|(_, local)| local.dir == dir);
            let in_dir: Vec<_> = in_dir.map(|(partition, _)| *partition).collect();
            for partition in in_dir {
                self.take_offline(at, partition, out);
            }
            self.step_lifecycle(at, Event::DirectoryFailed(self.dirs.id(dir)), out);
            if self.dirs.all_failed() {
                self.step_lifecycle(at, Event::EveryDirectoryFailed, out);
            }
        }
    }

    pub(super) fn on_session_message(&mut self, at: SimTime, message: StreamMessage, out: &mut Vec<Output>) {
        let event = match message {
            StreamMessage::Registered(epoch) => {
                self.last_epoch = Some(epoch);
                Event::Registered(epoch)
            }
            StreamMessage::Rejoined(epoch, set_aside, lineage) => {
                self.complete_rejoin(&set_aside, lineage, out);
                self.last_epoch = Some(epoch);
                Event::Registered(epoch)
            }
            StreamMessage::HeartbeatResponse(reply) => Event::HeartbeatResponse(HeartbeatResult {
                is_caught_up: reply.is_caught_up,
                is_fenced: reply.is_fenced,
                should_shut_down: reply.should_shut_down,
            }),
            StreamMessage::RestartLeaseDenied(reason) => Event::RestartLeaseDenied(reason),
            StreamMessage::ActiveMoved(active) => {
                self.session = None;
                Event::ControllerMoved(active)
            }
            StreamMessage::Refused(refusal, active) => Event::Rejected(match *refusal {
                ControllerRefusal::NotActive => LifecycleRefusal::NotActive { active },
                ControllerRefusal::StaleBrokerEpoch { .. } | ControllerRefusal::BrokerNotRegistered(_) => {
                    LifecycleRefusal::StaleBrokerEpoch
                }
                ControllerRefusal::RolledBack { .. } => LifecycleRefusal::RolledBack,
                ControllerRefusal::RejoinRequired(_) => LifecycleRefusal::RejoinRequired,
                ControllerRefusal::DuplicateBrokerRegistration { .. } => {
                    LifecycleRefusal::DuplicateRegistration
                }
                // A feature level was finalized while a process of the older release was starting.
                ControllerRefusal::UnsupportedVersion { .. }
                    if self.config.levels != metadata::feature::supported_features() =>
                {
                    LifecycleRefusal::Fatal(refusal.to_string())
                }
                ControllerRefusal::InconsistentClusterId { .. }
                | ControllerRefusal::InvalidRegistration { .. }
                | ControllerRefusal::UnsupportedVersion { .. } => {
                    self.alarm(format!("the registration was refused for good: {refusal}"), out);
                    LifecycleRefusal::Fatal(refusal.to_string())
                }
                _ => LifecycleRefusal::Unexpected,
            }),
            other => unreachable!("a controller never says {other:?} in a session"),
        };
        self.step_lifecycle(at, event, out);
    }

    pub(super) fn on_stream_closed(&mut self, at: SimTime, key: StreamKey, out: &mut Vec<Output>) {
        if self.session == Some(key) {
            self.session = None;
            self.step_lifecycle(at, Event::SessionClosed, out);
        } else if let Some((existing, stream)) = self.metadata_stream
            && existing == key
        {
            self.metadata_stream = None;
            self.step_loader(at, broker_core::metadata_loader::Event::Closed { stream }, out);
        } else {
            self.on_client_closed(at, key, out);
        }
    }
}
