//! The broker lifecycle, from registration to controlled shutdown (R1.10 to R1.16, R1.24 to R1.27), like Kafka's
//! `BrokerLifecycleManager`.
//!
//! ```text
//!  Registering ─► CatchingUp ─► Recovering ─► Unfencing ─► Running ─► ShuttingDown ─► Stopped
//! ```
//!
//! At most one request is in flight: a registration or a heartbeat (R1.13). The session with the active controller may
//! close and reopen at any time. That changes only where the next request is sent.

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

/// The heartbeat interval while the broker catches up (R1.10).
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(10);
/// The first retry delay during a controlled shutdown. It is short because leadership moves quickly (R1.27). It then
/// doubles: other brokers report the moves as soon as they apply them, so the next retry is likely to be the last.
const FIRST_SHUTDOWN_RETRY: Duration = Duration::from_millis(50);
/// The limit of that doubling. Moving thousands of leaders takes seconds, and a longer delay would add to that.
const FAST_SHUTDOWN_RETRY_MAX: Duration = Duration::from_millis(200);
/// The number of such retries, which cover about five seconds.
const FAST_SHUTDOWN_RETRIES: u32 = 25;
/// The delay of all later retries (R1.27).
const SLOW_SHUTDOWN_RETRY: Duration = Duration::from_secs(2);
/// The retry delay while another process has this broker ID. The ID is released when that process's stream breaks
/// (R1.9).
const DUPLICATE_REGISTRATION_BACKOFF: Duration = Duration::from_millis(500);

/// The intervals and timeouts of the broker lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LifecycleConfig {
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`. The active controller fences a broker after this time without a heartbeat, so a
    /// shutdown without a controller response need not take longer.
    pub session_timeout: Duration,
    /// `initial.broker.registration.timeout.ms`.
    pub registration_timeout: Duration,
    /// `log.dir.failure.timeout.ms`.
    pub directory_failure_timeout: Duration,
    /// `restart.lease.wait.ms`.
    pub restart_lease_wait: Duration,
}

/// The lifecycle state of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerState {
    /// Waiting for a broker epoch.
    Registering {
        deadline: Moment,
    },
    /// Waiting until the broker has applied its own registration.
    CatchingUp(BrokerEpoch),
    /// Recovering the logs.
    Recovering(BrokerEpoch),
    /// Waiting to be unfenced.
    Unfencing(BrokerEpoch),
    /// Serving clients.
    Running(BrokerEpoch, Fencing),
    /// Waiting for the controller to move leadership away.
    ShuttingDown {
        epoch: BrokerEpoch,
        /// The broker stops at this time in any case.
        deadline: Moment,
        /// The broker stops at this time unless a controller responds first.
        response_deadline: Moment,
        /// A shutdown request from this time on counts as a second request.
        debounce_until: Moment,
        /// The number of responses that did not approve the shutdown.
        retries: u32,
        /// The broker stops waiting for the restart lease at this time.
        lease_deadline: Moment,
        /// The reason why the lease is denied. The broker keeps serving meanwhile.
        lease_denial: Option<String>,
    },
    Stopped,
}

/// Returns true if a broker other than `me` is in controlled shutdown, and so waits for the others to apply metadata.
#[must_use]
pub fn is_peer_shutting_down(image: &Image, me: BrokerId) -> bool {
    let is_shutting_down = |(id, broker): (&BrokerId, &Arc<Broker>)| {
        *id != me && broker.in_controlled_shutdown && !broker.fenced
    };
    image.brokers.iter().any(is_shutting_down)
}

/// The lifecycle state machine of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerLifecycleManager")]
pub struct BrokerLifecycle {
    config: LifecycleConfig,
    state: BrokerState,
    session: ControllerSession,
    probe: ControllerProbe,
    has_metadata: bool,
    /// True once the registration is a rejoin after a metadata rollback.
    is_rejoining: bool,
    applied: Option<MetadataOffset>,
    /// The failed log directories. `unreported_failure` has the time of a failure that is not reported yet.
    offline_directories: BTreeSet<DirectoryId>,
    full_directories: BTreeSet<DirectoryId>,
    unreported_failure: Option<(DirectoryId, Moment)>,
}

impl BrokerLifecycle {
    /// Creates the lifecycle of a starting process. Send it [`Event::Tick`] to start.
    #[must_use]
    pub fn new(config: LifecycleConfig, now: Moment) -> Self {
        Self {
            state: BrokerState::Registering {
                deadline: now.after(config.registration_timeout),
            },
            session: ControllerSession::new(now),
            probe: ControllerProbe::default(),
            config,
            has_metadata: false,
            is_rejoining: false,
            applied: None,
            offline_directories: BTreeSet::new(),
            full_directories: BTreeSet::new(),
            unreported_failure: None,
        }
    }

    /// Returns the current state.
    #[must_use]
    pub fn state(&self) -> &BrokerState {
        &self.state
    }

    /// Returns the broker epoch, once the broker is registered.
    #[must_use]
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        match &self.state {
            BrokerState::CatchingUp(epoch)
            | BrokerState::Recovering(epoch)
            | BrokerState::Unfencing(epoch)
            | BrokerState::Running(epoch, _)
            | BrokerState::ShuttingDown { epoch, .. } => Some(*epoch),
            BrokerState::Registering { .. } | BrokerState::Stopped => None,
        }
    }

    /// Returns when the next [`Event::Tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        let deadline = match &self.state {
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
        let probe_at = if self.needs_controller_probe() {
            self.probe.next_tick()
        } else {
            None
        };
        let due = [deadline, report_by, Some(session), probe_at];
        due.into_iter().flatten().min()
    }

    /// Handles an event and returns the effects to execute.
    #[must_use]
    pub fn step(&mut self, event: Event, now: Moment) -> Vec<Effect> {
        if self.state == BrokerState::Stopped {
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
            Event::RestartLeaseDenied(reason) => self.on_lease_denied(reason, now),
            Event::MetadataPublished => {
                self.has_metadata = true;
                Vec::new()
            }
            Event::Applied(offset) => {
                self.applied = self.applied.max(Some(offset));
                Vec::new()
            }
            Event::PeerShuttingDown | Event::HeartbeatNeeded => {
                self.session.schedule_immediately(now);
                Vec::new()
            }
            Event::LogsRecovered => {
                if let BrokerState::Recovering(epoch) = self.state {
                    self.state = BrokerState::Unfencing(epoch);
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
            // Report it now, so that other replicas can lead and stop waiting for this one.
            Event::DirectoriesFull(full) => {
                self.full_directories = full;
                self.session.schedule_immediately(now);
                Vec::new()
            }
            // Nothing is left to serve or transfer. The goodbye moves leadership immediately.
            Event::EveryDirectoryFailed => self.stop(StopCause::EveryDirectoryFailed),
            Event::ShutdownRequested => self.on_shutdown_requested(now),
            Event::ControllersProbed(outcome) => self.on_probe_result(outcome, now),
            Event::Tick => self.check_deadlines(now),
        };
        if self.state != BrokerState::Stopped {
            effects.extend(self.maybe_send_request(now));
        }
        effects
    }

    fn on_probe_result(&mut self, outcome: ProbeOutcome, now: Moment) -> Vec<Effect> {
        // Ignore a probe result from before the session was reopened.
        let outcome = if self.needs_controller_probe() {
            outcome
        } else {
            ProbeOutcome::Reachable
        };
        if self.probe.on_result(outcome, now) {
            self.stop(StopCause::NoControllerAnswers)
        } else {
            Vec::new()
        }
    }

    /// Returns true if the broker waits for shutdown approval but has no session.
    fn needs_controller_probe(&self) -> bool {
        matches!(self.state, BrokerState::ShuttingDown { .. }) && !self.session.is_open()
    }

    /// Sends the next request if it is due and a session is open.
    fn maybe_send_request(&mut self, now: Moment) -> Vec<Effect> {
        let mut effects = self.session.poll(now, self.config.heartbeat_interval);
        if self.needs_controller_probe() && self.probe.start_if_due(now) {
            effects.push(Effect::ProbeControllers);
        }
        if !self.session.is_due(now) {
            return effects;
        }
        self.session.on_request_sent(now, self.offline_directories.len());
        let desired_state = match &mut self.state {
            // The response to the rejoin was lost. The logs are open by now, so their report is outdated.
            BrokerState::Registering { .. } if self.is_rejoining && self.has_metadata => {
                effects.extend(self.stop(StopCause::Rejoin));
                return effects;
            }
            BrokerState::Registering { .. } => {
                effects.push(Effect::Register);
                return effects;
            }
            BrokerState::CatchingUp(_) | BrokerState::Recovering(_) => DesiredState::StayFenced,
            BrokerState::Unfencing(_) | BrokerState::Running(..) => DesiredState::BeUnfenced,
            BrokerState::ShuttingDown { lease_deadline, .. } if now < *lease_deadline => {
                DesiredState::ShutDownWithLease
            }
            BrokerState::ShuttingDown { lease_denial, .. } => {
                effects.extend(lease_denial.take().map(Effect::LeaseWaitTimedOut));
                DesiredState::ShutDown
            }
            BrokerState::Stopped => return effects,
        };
        effects.push(Effect::Heartbeat(BrokerHeartbeat {
            epoch: self
                .epoch()
                .expect("every state that sends heartbeats must have a broker epoch"),
            applied_end: self.applied,
            desired_state,
            offline_directories: self.offline_directories.clone(),
            full_directories: self.full_directories.clone(),
        }));
        effects
    }

    fn on_registered(&mut self, epoch: BrokerEpoch, now: Moment) -> Vec<Effect> {
        if matches!(self.state, BrokerState::Registering { .. }) && self.session.on_response(now).is_some() {
            self.state = BrokerState::CatchingUp(epoch);
            self.session.on_registered();
        }
        Vec::new()
    }

    fn on_rejected(&mut self, refusal: LifecycleRefusal, now: Moment) -> Vec<Effect> {
        if self.session.on_response(now).is_none() {
            return Vec::new();
        }
        let next_request_at = now.after(self.config.heartbeat_interval);
        self.session.schedule_request(next_request_at);
        // An inactive controller cannot approve a shutdown, so its response does not count.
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
            LifecycleRefusal::StaleBrokerEpoch
            | LifecycleRefusal::RolledBack
            | LifecycleRefusal::RejoinRequired
                if matches!(self.state, BrokerState::ShuttingDown { .. }) =>
            {
                self.stop(StopCause::Orphaned)
            }
            LifecycleRefusal::StaleBrokerEpoch => vec![Effect::Orphaned],
            LifecycleRefusal::RolledBack | LifecycleRefusal::RejoinRequired => {
                self.on_rollback(&refusal, now)
            }
            LifecycleRefusal::Fatal(reason) if matches!(self.state, BrokerState::Registering { .. }) => {
                self.stop(StopCause::RegistrationRefused(reason))
            }
            LifecycleRefusal::Fatal(_) | LifecycleRefusal::Unexpected => Vec::new(),
        }
    }

    fn on_rollback(&mut self, refusal: &LifecycleRefusal, now: Moment) -> Vec<Effect> {
        let must_rejoin = *refusal == LifecycleRefusal::RejoinRequired;
        match &mut self.state {
            // The metadata can show this broker's registration although the response to it was lost. Its logs are then open.
            _ if must_rejoin && self.has_metadata => self.stop(StopCause::Rejoin),
            BrokerState::Registering { deadline } => {
                // The operator needs this broker's inventory, so it must not exit while it waits.
                *deadline = now.after(self.config.registration_timeout);
                if must_rejoin {
                    self.is_rejoining = true;
                    vec![Effect::PrepareRejoin]
                } else {
                    Vec::new()
                }
            }
            _ if must_rejoin => self.stop(StopCause::Rejoin),
            _ => Vec::new(),
        }
    }

    /// Notes that the controller has processed the heartbeat in flight. Returns false if there is none.
    fn complete_heartbeat(&mut self, now: Moment) -> bool {
        let Some(CompletedRequest { offline }) = self.session.on_response(now) else {
            return false;
        };
        if offline == self.offline_directories.len() {
            self.unreported_failure = None;
        }
        true
    }

    fn on_heartbeat_response(&mut self, response: HeartbeatResult, now: Moment) -> Vec<Effect> {
        if !self.complete_heartbeat(now) {
            return Vec::new();
        }
        let mut interval = self.config.heartbeat_interval;
        let fencing = if response.is_fenced {
            Fencing::Fenced
        } else {
            Fencing::Unfenced
        };
        let mut effects = Vec::new();
        match &mut self.state {
            BrokerState::CatchingUp(epoch) if response.is_caught_up => {
                self.state = BrokerState::Recovering(*epoch);
                effects.push(Effect::RecoverLogs);
            }
            BrokerState::CatchingUp(_) => interval = CATCH_UP_INTERVAL,
            BrokerState::Unfencing(epoch) if fencing == Fencing::Unfenced => {
                self.state = BrokerState::Running(*epoch, fencing);
                effects.push(Effect::Serve);
            }
            BrokerState::Running(_, current) if *current != fencing => {
                *current = fencing;
                effects.push(Effect::Fenced(fencing));
            }
            BrokerState::ShuttingDown { .. } if response.should_shut_down => {
                return self.stop(StopCause::Released);
            }
            BrokerState::ShuttingDown {
                retries,
                lease_denial,
                ..
            } => {
                *lease_denial = None;
                interval = if *retries < FAST_SHUTDOWN_RETRIES {
                    (FIRST_SHUTDOWN_RETRY * (1 << *retries)).min(FAST_SHUTDOWN_RETRY_MAX)
                } else {
                    SLOW_SHUTDOWN_RETRY
                };
                *retries += 1;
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
        match self.state {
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
        self.state = BrokerState::Stopped;
        let failure = cause.failure();
        vec![Effect::Goodbye { failure }, Effect::Stop(cause)]
    }
}
