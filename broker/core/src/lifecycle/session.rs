//! The broker's session with a controller: one stream, with one request in flight at a time.

use std::time::Duration;

use ids::{ControllerId, Moment};

use super::effect::Effect;

/// The minimum time between opening streams. A stream that lasted longer is replaced immediately.
const REOPEN_BACKOFF: Duration = Duration::from_millis(100);
/// The delay before following a redirect. It prevents a tight loop when two controllers redirect to each other.
const REDIRECT_BACKOFF: Duration = Duration::from_millis(20);
/// The time that the connected controller has to respond, and so show that it is active, after a change of the active
/// controller is reported.
const FAILOVER_GRACE: Duration = Duration::from_millis(200);
/// The maximum number of times that the timeout of a registration doubles.
const REGISTRATION_DOUBLINGS_MAX: u32 = 3;

/// The stream to the controller, and the time of the next request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ControllerSession {
    stream: StreamState,
    /// The time when the next request is due.
    next_at: Moment,
    /// The time when the last stream was opened.
    opened_at: Moment,
    /// True if a change must be reported as soon as the in-flight request, if any, completes.
    urgent: bool,
    /// The controller to switch to, and when, unless a response arrives first.
    successor: Option<(ControllerId, Moment)>,
    /// The number of registrations that timed out, until one succeeds; then `None`.
    late_registrations: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum StreamState {
    None {
        open_at: Moment,
        prefer: Option<ControllerId>,
    },
    Opening {
        since: Moment,
    },
    Idle,
    AwaitingResponse {
        at: Moment,
        offline: usize,
    },
}

/// A request whose response has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CompletedRequest {
    /// The number of failed directories that the request reported.
    pub offline: usize,
}

impl ControllerSession {
    /// Creates a session that opens its first stream at `now`.
    pub fn new(now: Moment) -> Self {
        Self {
            stream: StreamState::None {
                open_at: now,
                prefer: None,
            },
            next_at: now,
            opened_at: now,
            urgent: false,
            successor: None,
            late_registrations: Some(0),
        }
    }

    /// Returns when the session next needs a tick.
    pub fn next_tick(&self, interval: Duration) -> Moment {
        let due = match self.stream {
            StreamState::None { open_at, .. } => open_at,
            StreamState::Opening { since } => since.after(interval),
            StreamState::Idle => self.next_at,
            StreamState::AwaitingResponse { at, .. } => at.after(self.response_timeout(interval)),
        };
        self.successor.map_or(due, |(_, at)| due.min(at))
    }

    /// Opens a stream when one is due, and closes a stream whose response is overdue. A hung controller must not make
    /// the broker's session expire (R1.12).
    pub fn poll(&mut self, now: Moment, interval: Duration) -> Vec<Effect> {
        let mut effects = match self.successor.take_if(|(_, at)| *at <= now) {
            Some((active, _)) => self.redirect(Some(active), now),
            None => Vec::new(),
        };
        let overdue = match self.stream {
            StreamState::Opening { since } => since.after(interval) <= now,
            StreamState::AwaitingResponse { at, .. } => at.after(self.response_timeout(interval)) <= now,
            StreamState::None { .. } | StreamState::Idle => false,
        };
        if overdue {
            let was_sent = u32::from(self.is_open());
            self.late_registrations = self
                .late_registrations
                .map(|count| count.saturating_add(was_sent));
            effects.push(Effect::CloseSession);
            self.on_closed(now);
        }
        if let StreamState::None { open_at, prefer } = self.stream
            && open_at <= now
        {
            self.stream = StreamState::Opening { since: now };
            self.opened_at = now;
            effects.push(Effect::OpenSession(prefer));
        }
        effects
    }

    /// Every registration waits for a commit of its own, so with a fixed timeout none would succeed on slow controllers.
    fn response_timeout(&self, interval: Duration) -> Duration {
        interval
            * (1 << self
                .late_registrations
                .unwrap_or(0)
                .min(REGISTRATION_DOUBLINGS_MAX))
    }

    /// Records that the broker is registered, so that it has a session to lose from now on.
    pub fn on_registered(&mut self) {
        self.late_registrations = None;
    }

    /// Records that the stream is open, which makes the next request due.
    pub fn on_opened(&mut self, now: Moment) {
        if matches!(self.stream, StreamState::Opening { .. }) {
            self.stream = StreamState::Idle;
            self.next_at = now;
        }
    }

    /// Records that the stream has closed, and schedules a new one.
    pub fn on_closed(&mut self, now: Moment) {
        if !matches!(self.stream, StreamState::None { .. }) {
            let open_at = now.max(self.opened_at.after(REOPEN_BACKOFF));
            self.stream = StreamState::None {
                open_at,
                prefer: None,
            };
        }
    }

    /// Switches to the given active controller, or to the next controller if none is given.
    pub fn redirect(&mut self, active: Option<ControllerId>, now: Moment) -> Vec<Effect> {
        let pause = if active.is_some() {
            REDIRECT_BACKOFF
        } else {
            REOPEN_BACKOFF
        };
        let open_at = now.max(self.opened_at.after(pause));
        self.stream = StreamState::None {
            open_at,
            prefer: active,
        };
        vec![Effect::CloseSession]
    }

    /// Sends a request now, and switches to `active` unless it gets a response. An unresponsive controller does not
    /// close its sessions.
    pub fn expect_active(&mut self, active: ControllerId, now: Moment) {
        self.successor = Some((active, now.after(FAILOVER_GRACE)));
        self.schedule_immediately(now);
    }

    /// Returns true if a stream to a controller is open.
    pub fn is_open(&self) -> bool {
        matches!(
            self.stream,
            StreamState::Idle | StreamState::AwaitingResponse { .. }
        )
    }

    /// Returns true if the stream is idle and the next request is due.
    pub fn is_due(&self, now: Moment) -> bool {
        self.stream == StreamState::Idle && self.next_at <= now
    }

    /// Records that a request was sent, reporting `offline` failed directories.
    pub fn on_request_sent(&mut self, now: Moment, offline: usize) {
        assert!(
            self.stream == StreamState::Idle,
            "the session must have at most one request in flight at a time"
        );
        self.stream = StreamState::AwaitingResponse { at: now, offline };
        self.urgent = false;
    }

    /// Completes the in-flight request, or returns `None` if there is none. The next request is due immediately unless
    /// it is rescheduled.
    pub fn on_response(&mut self, now: Moment) -> Option<CompletedRequest> {
        let StreamState::AwaitingResponse { offline, .. } = self.stream else {
            return None;
        };
        self.stream = StreamState::Idle;
        self.next_at = now;
        self.successor = None;
        Some(CompletedRequest { offline })
    }

    /// Schedules the next request, unless an urgent one is due.
    pub fn schedule_request(&mut self, moment: Moment) {
        if !self.urgent {
            self.next_at = moment;
        }
    }

    /// Makes the next request due now. An in-flight request completes first (R1.13).
    pub fn schedule_immediately(&mut self, now: Moment) {
        self.urgent = true;
        self.next_at = self.next_at.min(now);
    }
}
