//! One session of a broker: when it was heard, how its stream stands, and how it ends.

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, DirectoryId, MetadataOffset, Moment};
use metadata::image::Image;
use metadata::witness_report::WitnessReport;

/// Names one session stream of a broker with this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// How a session stream ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEnd {
    /// The broker took leave: its process stops.
    Goodbye,
    /// The other side vanished.
    Broken,
    /// This side closed it.
    ClosedLocally,
}

/// Why a broker that is not heard any more was fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FenceCause {
    /// A session timeout passed.
    SessionLapsed,
    /// Its stream broke, and it did not come back in the grace time.
    StreamBroken,
    /// It took leave without being let go.
    TookLeave,
    /// It has no stream, and witnesses find its port closed.
    ClosedPort,
    /// Neither witnesses nor the controller hear it.
    Silence,
}

impl FenceCause {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::SessionLapsed,
        Self::StreamBroken,
        Self::TookLeave,
        Self::ClosedPort,
        Self::Silence,
    ];

    /// As the label of a metric.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::SessionLapsed => "session_timeout",
            Self::StreamBroken => "broken_connection",
            Self::TookLeave => "goodbye",
            Self::ClosedPort => "closed_port",
            Self::Silence => "silence",
        }
    }
}

/// A broker that must be fenced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiredSession {
    pub broker: BrokerId,
    /// Its incarnation.
    pub epoch: BrokerEpoch,
    /// How long it was silent.
    pub unresponsive_for: Duration,
    /// Why it is given up.
    pub cause: FenceCause,
    /// On whose word, if on that of other brokers.
    pub witnesses: Vec<BrokerId>,
}

impl ExpiredSession {
    /// Why, for people.
    #[must_use]
    pub fn evidence(&self) -> String {
        let witnesses: Vec<String> = self.witnesses.iter().map(ToString::to_string).collect();
        let witnesses = witnesses.join(", ");
        match self.cause {
            FenceCause::SessionLapsed => "no heartbeat within broker.session.timeout.ms".into(),
            FenceCause::StreamBroken => {
                "its connection to the controller broke; the process was probably killed".into()
            }
            FenceCause::TookLeave => "exited without a controlled shutdown".into(),
            FenceCause::ClosedPort => {
                format!(
                    "no connection to the controller, and brokers {witnesses} report that its port is closed"
                )
            }
            FenceCause::Silence => {
                format!(
                    "no heartbeat, and no response to brokers {witnesses} within broker.session.silence.ms"
                )
            }
        }
    }
}

/// What is known of one incarnation.
#[derive(Clone, Debug)]
pub(super) struct BrokerSession {
    pub(super) epoch: BrokerEpoch,
    pub(super) last_contact: Moment,
    /// Every record below is applied there (R1.11).
    pub(super) applied_end: Option<MetadataOffset>,
    /// Set while it shuts down: the end of the batch that began it (R1.25).
    pub(super) shutdown_end: Option<MetadataOffset>,
    pub(super) stream_state: StreamState,
    /// Its log directories that have no room, as it said last.
    pub(super) full_directories: Vec<DirectoryId>,
    /// What it sees of other brokers, as it said last.
    pub(super) witness_reports: Vec<WitnessReport>,
    /// For so long since the last contact the controller kept answers waiting.
    pub(super) excused_delay: Duration,
    /// Witnesses are not listened to until it is heard again: fencing it early could lose records.
    pub(super) ignores_witnesses: bool,
}

/// The session stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StreamState {
    /// The session is older than this node's part in it, and nothing of it was heard here yet.
    AwaitingReconnect,
    /// None was seen, or nothing follows from it any more: only contacts count.
    Unknown,
    Open {
        stream: StreamId,
        since: Moment,
    },
    /// The peer vanished.
    Broken {
        at: Moment,
        opened: Moment,
    },
    /// Nothing follows from the break alone.
    BrokenPastGrace {
        at: Moment,
    },
    /// The broker took leave.
    Goodbye,
}

impl BrokerSession {
    pub(super) fn new(epoch: BrokerEpoch, now: Moment) -> Self {
        Self {
            epoch,
            last_contact: now,
            applied_end: None,
            shutdown_end: None,
            stream_state: StreamState::Unknown,
            full_directories: Vec::new(),
            witness_reports: Vec::new(),
            excused_delay: Duration::ZERO,
            ignores_witnesses: false,
        }
    }

    /// Whether it is the session of the registered process of a broker that is not fenced.
    pub(super) fn is_unfenced(&self, broker: BrokerId, image: &Image) -> bool {
        let registration = image.brokers.get(&broker);
        registration.is_some_and(|it| it.epoch == self.epoch && !it.fenced)
    }

    pub(super) fn to_expired(&self, broker: BrokerId, now: Moment, cause: FenceCause) -> ExpiredSession {
        ExpiredSession {
            broker,
            epoch: self.epoch,
            unresponsive_for: now.since(self.last_contact),
            cause,
            witnesses: Vec::new(),
        }
    }
}
