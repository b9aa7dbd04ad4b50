//! The broker's life: carries out what [`broker_core::lifecycle`] wants.

use broker_core::lifecycle::{
    CleanShutdownMarker, DesiredState, Effect, Event, Fencing, HeartbeatResult, LifecycleRefusal, StopCause,
};
use broker_core::log_reports;
use controller_core::command::{Heartbeat, RegisterBroker};
use controller_core::refusal::Refusal as ControllerRefusal;
use ids::{BrokerEpoch, ControllerId};
use metadata::record::{Endpoint, SecurityProtocol};
use partition_log::{CleanShutdown, Log, LogDir, LogFault, TopicPartition};

use super::dirs::Place;
use super::{Broker, CLUSTER};
use crate::controller;
use crate::fact::Fact;
use crate::marks::Mark;
use crate::message::{Purpose, StreamKey, Word};
use crate::node::{At, Exit, Output};

impl Broker {
    pub(super) fn live(&mut self, at: At, event: Event, out: &mut Vec<Output>) {
        let mut events = vec![event];
        while let Some(event) = events.pop() {
            let now = self.now(at);
            for effect in self.lifecycle.step(event, now) {
                if let Some(next) = self.carry_life(effect, out) {
                    events.push(next);
                }
            }
        }
    }

    fn carry_life(&mut self, effect: Effect, out: &mut Vec<Output>) -> Option<Event> {
        match effect {
            Effect::OpenSession(prefer) => self.open_session(prefer, out),
            Effect::CloseSession => self.close_session(out),
            // Those of a plan are cut off or crash, and come back.
            Effect::ProbeControllers => {}
            Effect::Register => {
                let word = Word::Register(Box::new(self.registration()));
                self.say(word, out);
            }
            Effect::Heartbeat(heartbeat) => {
                let wanted = log_reports::partitions_to_report(&self.applied, self.config.me)
                    .filter(|_| heartbeat.desired_state != DesiredState::StayFenced);
                let word = Word::Heartbeat(Heartbeat {
                    log_reports: wanted
                        .filter_map(|id| Some((id, self.hosted.get(&id)?.report())))
                        .collect(),
                    cordoned_directories: None,
                    witness_reports: self.testimony.clone(),
                    broker: self.config.me,
                    epoch: heartbeat.epoch,
                    applied_end: heartbeat.applied_end,
                    want_fence: heartbeat.desired_state == DesiredState::StayFenced,
                    want_shutdown: heartbeat.desired_state == DesiredState::ShutDown,
                    offline_directories: heartbeat.offline_directories.into_iter().collect(),
                    full_directories: heartbeat.full_directories.into_iter().collect(),
                });
                self.say(word, out);
            }
            // The lanes open and recover their logs with the first image; only then is anything applied.
            Effect::RecoverLogs => return Some(Event::LogsRecovered),
            Effect::Serve | Effect::Fenced(Fencing::Unfenced) => {}
            Effect::Fenced(Fencing::Fenced) => out.push(Output::Mark(Mark::BrokerFenced)),
            Effect::Orphaned => self.fail("orphaned".to_owned(), out),
            Effect::Goodbye => {
                self.say(Word::Goodbye, out);
                self.close_session(out);
            }
            Effect::Stop(cause) => self.stop(&cause, out),
        }
        None
    }

    fn say(&self, word: Word, out: &mut Vec<Output>) {
        if let Some(session) = self.session {
            out.push(Output::Say(session, word));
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
        let key = self.stream();
        self.session = Some(key);
        out.push(Output::Open(
            key,
            controller::node(prefer.unwrap_or(next)),
            Purpose::Session,
        ));
    }

    fn registration(&self) -> RegisterBroker {
        let found = self.clean_stop();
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
            previous_epoch: found.as_ref().map(|stop| stop.epoch),
            unserved_incarnations: found.map(|stop| stop.unserved).unwrap_or_default(),
        }
    }

    /// The mark of a clean shutdown that this process found.
    fn clean_stop(&self) -> Option<CleanShutdownMarker> {
        let mark = self.dirs.clean_shutdown()?;
        Some(CleanShutdownMarker {
            epoch: BrokerEpoch(mark.broker_epoch?),
            unserved: mark.unserved.clone(),
        })
    }

    fn stop(&mut self, cause: &StopCause, out: &mut Vec<Output>) {
        if *cause == StopCause::Released {
            out.push(Output::Mark(Mark::CleanStop));
        }
        let mut closed = Ok(());
        for place in self.dirs.working() {
            closed = closed.and(self.close_logs(place));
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

    /// Closes every log of a directory, writes its checkpoints and the mark of a clean shutdown (R1.15, L-24).
    fn close_logs(&mut self, place: Place) -> Result<(), LogFault> {
        let owners = &self.owners;
        for (partition, hosted) in &mut self.hosted {
            if hosted.dir != place || !owners.is_owned_by(&hosted.name, partition.topic) {
                continue;
            }
            if let Some(job) = hosted.log.close()? {
                let synced = job.run()?;
                hosted.log.finish_sync(synced);
            }
        }
        // The checkpoints tell of logs that were not opened, too.
        if !self.hosted.is_empty() {
            self.checkpoint(place)?;
        }
        // What was never opened was never recovered.
        let all_opened = self.dirs.lying_in(place).all(|name| self.owners.contains(name));
        if !all_opened && !self.dirs.was_clean(place) {
            return Ok(());
        }
        if let Some(stop) = CleanShutdownMarker::for_shutdown(self.last_epoch, self.id, self.clean_stop()) {
            let mark = CleanShutdown {
                broker_epoch: Some(stop.epoch.0),
                unserved: stop.unserved,
            };
            self.dirs.mark_clean(place, &mark)?;
        }
        Ok(())
    }

    /// Writes the checkpoints of every directory that works.
    pub(super) fn checkpoints(&mut self, out: &mut Vec<Output>) {
        for place in self.dirs.working() {
            match self.checkpoint(place) {
                Ok(()) => drop(self.full.remove(&place)),
                Err(fault) => self.disk_failed(place, &fault, out),
            }
        }
    }

    fn checkpoint(&mut self, place: Place) -> Result<(), LogFault> {
        let of = |offset: fn(&Log) -> ids::Offset| -> Vec<(TopicPartition, ids::Offset)> {
            let named = self
                .hosted
                .iter()
                .filter(|(partition, hosted)| hosted.dir == place && self.has_name(**partition));
            named
                .map(|(_, hosted)| (hosted.name.clone(), offset(&hosted.log)))
                .collect()
        };
        let points = of(Log::recovery_point);
        let starts = of(Log::log_start);
        let cleaned = of(Log::first_dirty_offset);
        let marks = of(|log| log.bounds().high_watermark);
        self.dirs.write(place, LogDir::write_recovery_points, &points)?;
        self.dirs.write(place, LogDir::write_log_starts, &starts)?;
        self.dirs.write(place, LogDir::write_cleaner_offsets, &cleaned)?;
        self.dirs.write(place, LogDir::write_high_watermarks, &marks)
    }

    /// A disk would not do something. A full one is no failure; with any other fault its directory is out of service.
    pub(super) fn disk_failed(&mut self, place: Place, fault: &LogFault, out: &mut Vec<Output>) {
        match fault {
            LogFault::DiskFull { .. } | LogFault::Exhausted { .. } => {
                out.push(Output::Mark(Mark::DiskFull));
                self.full.insert(place);
            }
            LogFault::Io { .. } => {
                if self.dirs.fail(place) {
                    out.push(Output::Mark(Mark::DirectoryFailed));
                    let (by, why) = (self.incarnation, fault.to_string());
                    out.push(Output::Fact(Fact::DirectoryGivenUp { by, why }));
                    self.failed.push(place);
                }
            }
            LogFault::Corrupt { .. } => self.alarm(format!("damage where none was done: {fault}"), out),
        }
    }

    /// What lies in a failed directory is served no more, and the controller is told (R1.14, L-55). So it is of full ones.
    pub(super) fn tell_of_directories(&mut self, at: At, out: &mut Vec<Output>) {
        if self.full != self.told_full {
            self.told_full.clone_from(&self.full);
            let full = self.full.iter().map(|place| self.dirs.id(*place)).collect();
            self.live(at, Event::DirectoriesFull(full), out);
        }
        for place in std::mem::take(&mut self.failed) {
            let there = self.hosted.iter().filter(|(_, hosted)| hosted.dir == place);
            let there: Vec<_> = there.map(|(partition, _)| *partition).collect();
            for partition in there {
                self.leave_service(at, partition, out);
            }
            self.live(at, Event::DirectoryFailed(self.dirs.id(place)), out);
            if self.dirs.all_failed() {
                self.live(at, Event::EveryDirectoryFailed, out);
            }
        }
    }

    pub(super) fn heard_session(&mut self, at: At, word: Word, out: &mut Vec<Output>) {
        let event = match word {
            Word::Registered(epoch) => {
                self.last_epoch = Some(epoch);
                Event::Registered(epoch)
            }
            Word::HeartbeatAnswered(reply) => Event::HeartbeatResponse(HeartbeatResult {
                is_caught_up: reply.is_caught_up,
                is_fenced: reply.is_fenced,
                should_shut_down: reply.should_shut_down,
            }),
            Word::Moved(active) => {
                self.session = None;
                Event::ControllerMoved(active)
            }
            Word::Refused(refusal, active) => Event::Rejected(match *refusal {
                ControllerRefusal::NotActive => LifecycleRefusal::NotActive { active },
                ControllerRefusal::StaleBrokerEpoch { .. } | ControllerRefusal::BrokerNotRegistered(_) => {
                    LifecycleRefusal::StaleBrokerEpoch
                }
                ControllerRefusal::DuplicateBrokerRegistration { .. } => {
                    LifecycleRefusal::DuplicateRegistration
                }
                // A level was finalised while a process of the older release was on its way.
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
        self.live(at, event, out);
    }

    pub(super) fn stream_closed(&mut self, at: At, key: StreamKey, out: &mut Vec<Output>) {
        if self.session == Some(key) {
            self.session = None;
            self.live(at, Event::SessionClosed, out);
        } else if let Some((held, stream)) = self.follow_stream
            && held == key
        {
            self.follow_stream = None;
            self.follow_metadata(at, broker_core::follow::Event::Closed { stream }, out);
        } else {
            self.client_left(at, key, out);
        }
    }
}
