//! The life of a broker, from its registration to its orderly end (R1.10 to R1.16, R1.24 to R1.27).
//!
//! ```text
//!  Registering ─► CatchingUp ─► Recovering ─► Unfencing ─► Running ─► ShuttingDown ─► Stopped
//! ```
//!
//! At any time one question at most is open: a registration or a heartbeat (R1.13). The session with the active
//! controller comes and goes beneath; losing it changes nothing but where the next question is asked.

mod clean_shutdown;
mod controlled_shutdown;
mod controller_probe;
mod effect;
mod event;
mod session;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, DirectoryId, MetadataOffset, Moment};
use metadata::image::{Broker, Image};

pub use self::clean_shutdown::CleanShutdownMarker;
use self::controller_probe::ControllerProbe;
pub use self::controller_probe::ProbeOutcome;
pub use self::effect::{Effect, Fencing, StopCause};
pub use self::event::{BrokerHeartbeat, DesiredState, Event, HeartbeatResult, LifecycleRefusal};
use self::session::{CompletedRequest, ControllerSession};

/// While catching up, heartbeats ask often whether it is enough (R1.10).
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(10);
/// The first "not yet" during a shutdown is asked again soon: leaders move fast (R1.27). From then on the pause
/// doubles: the others report at once that they have applied the moves, so the next question may well be the last.
const FIRST_SHUTDOWN_RETRY: Duration = Duration::from_millis(50);
/// The longest such pause (R1.27).
const SHUTDOWN_RETRY_MAX: Duration = Duration::from_secs(2);
/// An id that is still held is asked for again so soon: a broken stream of the old process frees it (R1.9).
const DUPLICATE_REGISTRATION_BACKOFF: Duration = Duration::from_millis(500);

/// Configured times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LifecycleConfig {
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`. Whoever was not heard for so long is fenced by whichever controller is active, so a
    /// shutdown that no controller answers need not take longer.
    pub session_timeout: Duration,
    /// `initial.broker.registration.timeout.ms`.
    pub registration_timeout: Duration,
    /// `log.dir.failure.timeout.ms`.
    pub directory_failure_timeout: Duration,
}

/// Where a broker is in its life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerState {
    /// Asks for its epoch, until this moment.
    Registering {
        /// When it gives up.
        deadline: Moment,
    },
    /// Waits until it has applied its own registration.
    CatchingUp(BrokerEpoch),
    /// Its logs are being recovered.
    Recovering(BrokerEpoch),
    /// Waits to be trusted.
    Unfencing(BrokerEpoch),
    /// Serves.
    Running(BrokerEpoch, Fencing),
    /// Hands its leaderships over.
    ShuttingDown {
        /// This incarnation.
        epoch: BrokerEpoch,
        /// When it stops anyway.
        deadline: Moment,
        /// When it stops unless a controller answers before.
        response_deadline: Moment,
        /// From when on another request to stop is a second one.
        debounce_until: Moment,
        /// How often it was told "not yet".
        retries: u32,
    },
    /// It has stopped.
    Stopped,
}

/// Whether a broker other than `me` hands its leaderships over, and so waits for what the others have applied.
#[must_use]
pub fn is_peer_shutting_down(image: &Image, me: BrokerId) -> bool {
    let is_shutting_down = |(id, broker): (&BrokerId, &Arc<Broker>)| {
        *id != me && broker.in_controlled_shutdown && !broker.fenced
    };
    image.brokers.iter().any(is_shutting_down)
}

/// A broker's life.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerLifecycleManager")]
pub struct BrokerLifecycle {
    config: LifecycleConfig,
    phase: BrokerState,
    session: ControllerSession,
    probe: ControllerProbe,
    applied: Option<MetadataOffset>,
    /// With the moment of failure while it is not reported.
    offline_directories: BTreeSet<DirectoryId>,
    full_directories: BTreeSet<DirectoryId>,
    unreported_failure: Option<(DirectoryId, Moment)>,
}

impl BrokerLifecycle {
    /// A process that starts. Ask it with [`Event::Tick`] to begin.
    #[must_use]
    pub fn new(config: LifecycleConfig, now: Moment) -> Self {
        Self {
            phase: BrokerState::Registering {
                deadline: now.after(config.registration_timeout),
            },
            session: ControllerSession::new(now),
            probe: ControllerProbe::default(),
            config,
            applied: None,
            offline_directories: BTreeSet::new(),
            full_directories: BTreeSet::new(),
            unreported_failure: None,
        }
    }

    /// Where the broker is in its life.
    #[must_use]
    pub fn phase(&self) -> &BrokerState {
        &self.phase
    }

    /// This incarnation, once registered.
    #[must_use]
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        match &self.phase {
            BrokerState::CatchingUp(epoch)
            | BrokerState::Recovering(epoch)
            | BrokerState::Unfencing(epoch)
            | BrokerState::Running(epoch, _)
            | BrokerState::ShuttingDown { epoch, .. } => Some(*epoch),
            BrokerState::Registering { .. } | BrokerState::Stopped => None,
        }
    }

    /// When [`Event::Tick`] is due next.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        let deadline = match &self.phase {
            BrokerState::Stopped => return None,
            BrokerState::Registering { deadline } => Some(*deadline),
            BrokerState::ShuttingDown {
                deadline,
                response_deadline,
                ..
            } => Some(*deadline.min(response_deadline)),
            BrokerState::CatchingUp(_)
            | BrokerState::Recovering(_)
            | BrokerState::Unfencing(_)
            | BrokerState::Running(..) => None,
        };
        let report_by = self
            .unreported_failure
            .map(|(_, failed_at)| failed_at.after(self.config.directory_failure_timeout));
        let session = self.session.next_tick(self.config.heartbeat_interval);
        let probe_at = self.probe.next_tick().filter(|_| self.needs_controller_probe());
        let due = [deadline, report_by, Some(session), probe_at];
        due.into_iter().flatten().min()
    }

    /// Takes in one event.
    #[must_use]
    pub fn step(&mut self, event: Event, now: Moment) -> Vec<Effect> {
        if self.phase == BrokerState::Stopped {
            return Vec::new();
        }
        let mut effects = match event {
            Event::SessionOpened => {
                self.probe.reset();
                self.session.on_opened(now);
                Vec::new()
            }
            Event::SessionClosed => {
                self.session.on_closed(now);
                Vec::new()
            }
            Event::ControllerMoved(active) => self.session.redirect(active, now),
            Event::ActiveControllerChanged(active) => {
                self.session.expect_active(active, now);
                Vec::new()
            }
            Event::Registered(epoch) => self.on_registered(epoch, now),
            Event::Rejected(refusal) => self.on_rejected(refusal, now),
            Event::HeartbeatResponse(response) => self.on_heartbeat_response(response, now),
            Event::Applied(offset) => {
                self.applied = self.applied.max(Some(offset));
                Vec::new()
            }
            Event::PeerShuttingDown | Event::HeartbeatNeeded => {
                self.session.schedule_immediately(now);
                Vec::new()
            }
            Event::LogsRecovered => {
                if let BrokerState::Recovering(epoch) = self.phase {
                    self.phase = BrokerState::Unfencing(epoch);
                    self.session.schedule_immediately(now);
                }
                Vec::new()
            }
            Event::DirectoryFailed(directory) => {
                self.offline_directories.insert(directory);
                self.unreported_failure.get_or_insert((directory, now));
                self.session.schedule_immediately(now);
                Vec::new()
            }
            // Others can lead, and need not wait for this one.
            Event::DirectoriesFull(full) => {
                self.full_directories = full;
                self.session.schedule_immediately(now);
                Vec::new()
            }
            // Nothing is left that it could serve or hand over: the goodbye moves what it leads at once.
            Event::EveryDirectoryFailed => self.stop(StopCause::EveryDirectoryFailed),
            Event::ShutdownRequested => self.on_shutdown_requested(now),
            Event::ControllersProbed(outcome) => self.on_probe_result(outcome, now),
            Event::Tick => self.check_deadlines(now),
        };
        if self.phase != BrokerState::Stopped {
            effects.extend(self.maybe_send_request(now));
        }
        effects
    }

    fn on_probe_result(&mut self, outcome: ProbeOutcome, now: Moment) -> Vec<Effect> {
        // What was seen before there was a session again says nothing.
        let outcome = if self.needs_controller_probe() {
            outcome
        } else {
            ProbeOutcome::Reachable
        };
        match self.probe.on_result(outcome, now) {
            true => self.stop(StopCause::NoControllerAnswers),
            false => Vec::new(),
        }
    }

    /// Whether it waits to be let go and has no session for that.
    fn needs_controller_probe(&self) -> bool {
        matches!(self.phase, BrokerState::ShuttingDown { .. }) && !self.session.is_open()
    }

    /// Asks the next question if it is due and there is a session to ask it in.
    fn maybe_send_request(&mut self, now: Moment) -> Vec<Effect> {
        let mut effects = self.session.poll(now, self.config.heartbeat_interval);
        if self.needs_controller_probe() && self.probe.start_if_due(now) {
            effects.push(Effect::ProbeControllers);
        }
        if !self.session.is_due(now) {
            return effects;
        }
        self.session.on_request_sent(now, self.offline_directories.len());
        let desired_state = match &self.phase {
            BrokerState::Registering { .. } => {
                effects.push(Effect::Register);
                return effects;
            }
            BrokerState::CatchingUp(_) | BrokerState::Recovering(_) => DesiredState::StayFenced,
            BrokerState::Unfencing(_) | BrokerState::Running(..) => DesiredState::BeUnfenced,
            BrokerState::ShuttingDown { .. } => DesiredState::ShutDown,
            BrokerState::Stopped => return effects,
        };
        effects.push(Effect::Heartbeat(BrokerHeartbeat {
            epoch: self
                .epoch()
                .expect("every state that sends heartbeats has a broker epoch"),
            applied_end: self.applied,
            desired_state,
            offline_directories: self.offline_directories.clone(),
            full_directories: self.full_directories.clone(),
        }));
        effects
    }

    fn on_registered(&mut self, epoch: BrokerEpoch, now: Moment) -> Vec<Effect> {
        if matches!(self.phase, BrokerState::Registering { .. }) && self.session.on_response(now).is_some() {
            self.phase = BrokerState::CatchingUp(epoch);
        }
        Vec::new()
    }

    fn on_rejected(&mut self, refusal: LifecycleRefusal, now: Moment) -> Vec<Effect> {
        if self.session.on_response(now).is_none() {
            return Vec::new();
        }
        let next_request_at = now.after(self.config.heartbeat_interval);
        self.session.schedule_request(next_request_at);
        // One that is not active can let nobody go, so its word is none.
        if !matches!(refusal, LifecycleRefusal::NotActive { .. }) {
            self.extend_response_deadline(next_request_at);
        }
        match refusal {
            LifecycleRefusal::NotActive { active } => self.session.redirect(active, now),
            LifecycleRefusal::DuplicateRegistration => {
                self.session
                    .schedule_request(now.after(DUPLICATE_REGISTRATION_BACKOFF));
                Vec::new()
            }
            LifecycleRefusal::StaleBrokerEpoch if matches!(self.phase, BrokerState::ShuttingDown { .. }) => {
                self.stop(StopCause::Orphaned)
            }
            LifecycleRefusal::StaleBrokerEpoch => vec![Effect::Orphaned],
            LifecycleRefusal::Fatal(reason) if matches!(self.phase, BrokerState::Registering { .. }) => {
                self.stop(StopCause::RegistrationRefused(reason))
            }
            LifecycleRefusal::Fatal(_) | LifecycleRefusal::Unexpected => Vec::new(),
        }
    }

    fn on_heartbeat_response(&mut self, response: HeartbeatResult, now: Moment) -> Vec<Effect> {
        let Some(CompletedRequest { offline }) = self.session.on_response(now) else {
            return Vec::new();
        };
        if offline == self.offline_directories.len() {
            self.unreported_failure = None;
        }
        let mut interval = self.config.heartbeat_interval;
        let fencing = if response.is_fenced {
            Fencing::Fenced
        } else {
            Fencing::Unfenced
        };
        let mut effects = Vec::new();
        match &mut self.phase {
            BrokerState::CatchingUp(epoch) if response.is_caught_up => {
                self.phase = BrokerState::Recovering(*epoch);
                effects.push(Effect::RecoverLogs);
            }
            BrokerState::CatchingUp(_) => interval = CATCH_UP_INTERVAL,
            BrokerState::Unfencing(epoch) if fencing == Fencing::Unfenced => {
                self.phase = BrokerState::Running(*epoch, fencing);
                effects.push(Effect::Serve);
            }
            BrokerState::Running(_, current) if *current != fencing => {
                *current = fencing;
                effects.push(Effect::Fenced(fencing));
            }
            BrokerState::ShuttingDown { .. } if response.should_shut_down => {
                return self.stop(StopCause::Released);
            }
            BrokerState::ShuttingDown { retries: refused, .. } => {
                let doubled = FIRST_SHUTDOWN_RETRY * (1 << (*refused).min(10));
                interval = doubled.min(SHUTDOWN_RETRY_MAX);
                *refused += 1;
            }
            BrokerState::Registering { .. }
            | BrokerState::Recovering(_)
            | BrokerState::Unfencing(_)
            | BrokerState::Running(..)
            | BrokerState::Stopped => {}
        }
        let next_request_at = now.after(interval);
        self.extend_response_deadline(next_request_at);
        self.session.schedule_request(next_request_at);
        effects
    }

    fn check_deadlines(&mut self, now: Moment) -> Vec<Effect> {
        match self.phase {
            BrokerState::Registering { deadline } if deadline <= now => {
                return self.stop(StopCause::RegistrationTimedOut);
            }
            BrokerState::ShuttingDown { deadline, .. } if deadline <= now => {
                return self.stop(StopCause::ShutdownTimedOut);
            }
            BrokerState::ShuttingDown {
                response_deadline, ..
            } if response_deadline <= now => {
                return self.stop(StopCause::NoControllerAnswers);
            }
            _ => {}
        }
        match self.unreported_failure {
            Some((directory, failed_at)) if failed_at.after(self.config.directory_failure_timeout) <= now => {
                self.stop(StopCause::DirectoryFailureNotReported(directory))
            }
            _ => Vec::new(),
        }
    }

    fn stop(&mut self, cause: StopCause) -> Vec<Effect> {
        self.phase = BrokerState::Stopped;
        vec![Effect::Goodbye, Effect::Stop(cause)]
    }
}
