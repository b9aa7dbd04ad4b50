//! The session beneath a broker's life: one stream to one controller, one question at a time.

use std::time::Duration;

use ids::{ControllerId, Moment};

use super::effect::Effect;

/// Streams are opened no more often than this; one that lasted longer is replaced at once.
const REOPEN_BACKOFF: Duration = Duration::from_millis(100);
/// Where a controller names the active one, that is tried so soon: two that name each other must not be asked in a
/// tight loop.
const REDIRECT_BACKOFF: Duration = Duration::from_millis(20);
/// A controller that is said to be replaced has so long to show that it is the successor itself.
const FAILOVER_GRACE: Duration = Duration::from_millis(200);

/// Where the next question is asked, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ControllerSession {
    stream: StreamState,
    /// When the next question is due.
    next_at: Moment,
    /// When a stream was opened last.
    opened_at: Moment,
    /// Something happened that must be told at once, also if a question is open just now.
    urgent: bool,
    /// Where to go, and when, unless an answer comes before.
    successor: Option<(ControllerId, Moment)>,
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

/// What was asked, now answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CompletedRequest {
    /// How many failed directories it told of.
    pub offline: usize,
}

impl ControllerSession {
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
        }
    }

    pub fn next_tick(&self, interval: Duration) -> Moment {
        let due = match self.stream {
            StreamState::None { open_at, .. } => open_at,
            StreamState::Opening { since } => since.after(interval),
            StreamState::Idle => self.next_at,
            StreamState::AwaitingResponse { at, .. } => at.after(interval),
        };
        self.successor.map_or(due, |(_, at)| due.min(at))
    }

    /// Opens a stream when one is due, and gives up one whose answer is overdue: a controller that hangs must not take
    /// the broker's session with it (R1.12).
    pub fn poll(&mut self, now: Moment, interval: Duration) -> Vec<Effect> {
        let mut effects = match self.successor.take_if(|(_, at)| *at <= now) {
            Some((active, _)) => self.redirect(Some(active), now),
            None => Vec::new(),
        };
        let overdue = match self.stream {
            StreamState::Opening { since: at } | StreamState::AwaitingResponse { at, .. } => {
                at.after(interval) <= now
            }
            StreamState::None { .. } | StreamState::Idle => false,
        };
        if overdue {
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

    pub fn on_opened(&mut self, now: Moment) {
        if matches!(self.stream, StreamState::Opening { .. }) {
            self.stream = StreamState::Idle;
            self.next_at = now;
        }
    }

    pub fn on_closed(&mut self, now: Moment) {
        if !matches!(self.stream, StreamState::None { .. }) {
            let open_at = now.max(self.opened_at.after(REOPEN_BACKOFF));
            self.stream = StreamState::None {
                open_at,
                prefer: None,
            };
        }
    }

    /// Goes to the controller that is said to be active, or without a name to the next one.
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

    /// A controller that fell silent ends no session, so whoever is at the other end is asked now, and left unless it answers.
    pub fn expect_active(&mut self, active: ControllerId, now: Moment) {
        self.successor = Some((active, now.after(FAILOVER_GRACE)));
        self.schedule_immediately(now);
    }

    /// Whether a controller is at the other end.
    pub fn is_open(&self) -> bool {
        matches!(
            self.stream,
            StreamState::Idle | StreamState::AwaitingResponse { .. }
        )
    }

    pub fn is_due(&self, now: Moment) -> bool {
        self.stream == StreamState::Idle && self.next_at <= now
    }

    pub fn on_request_sent(&mut self, now: Moment, offline: usize) {
        assert!(
            self.stream == StreamState::Idle,
            "only one request is in flight at a time"
        );
        self.stream = StreamState::AwaitingResponse { at: now, offline };
        self.urgent = false;
    }

    /// What was asked has its answer; nothing if nothing was asked. The next question is due at once unless said
    /// otherwise.
    pub fn on_response(&mut self, now: Moment) -> Option<CompletedRequest> {
        let StreamState::AwaitingResponse { offline, .. } = self.stream else {
            return None;
        };
        self.stream = StreamState::Idle;
        self.next_at = now;
        self.successor = None;
        Some(CompletedRequest { offline })
    }

    pub fn schedule_request(&mut self, moment: Moment) {
        if !self.urgent {
            self.next_at = moment;
        }
    }

    /// The next question is due now; one that is open is answered first (R1.13).
    pub fn schedule_immediately(&mut self, now: Moment) {
        self.urgent = true;
        self.next_at = self.next_at.min(now);
    }
}
