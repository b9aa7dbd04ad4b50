//! A broker session: its last contact, its stream state and the ways it can end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, DirectoryId, MetadataOffset, Moment, PartitionEpoch, PartitionId};
use metadata::image::Image;
use metadata::witness_report::WitnessReport;

/// Identifies a broker's session stream within this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// The way a session stream ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEnd {
    /// The broker announced that it is exiting.
    Goodbye,
    /// The connection was lost.
    Broken,
    /// This controller closed the stream.
    ClosedLocally,
}

/// The reason why an unresponsive broker was fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FenceCause {
    /// The session timed out.
    SessionLapsed,
    /// The stream broke and did not reconnect within the grace period.
    StreamBroken,
    /// The broker said goodbye without an approved shutdown.
    TookLeave,
    /// The broker has no stream, and witnesses report that its port is closed.
    ClosedPort,
    /// The broker responds neither to witnesses nor to the controller.
    Silence,
}

impl FenceCause {
    /// All causes.
    pub const ALL: [Self; 5] = [
        Self::SessionLapsed,
        Self::StreamBroken,
        Self::TookLeave,
        Self::ClosedPort,
        Self::Silence,
    ];

    /// Returns the metric label value.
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
    pub epoch: BrokerEpoch,
    pub unresponsive_for: Duration,
    pub cause: FenceCause,
    /// The brokers whose reports led to the fencing, if any.
    pub witnesses: Vec<BrokerId>,
}

impl ExpiredSession {
    /// Returns a human-readable reason for the fencing.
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

/// The session state of one broker incarnation.
#[derive(Clone, Debug)]
pub(super) struct BrokerSession {
    pub(super) epoch: BrokerEpoch,
    pub(super) last_contact: Moment,
    /// The broker has applied every record below this offset (R1.11).
    pub(super) applied_end: Option<MetadataOffset>,
    /// During a controlled shutdown, the end offset of the batch that started it (R1.25).
    pub(super) shutdown_end: Option<MetadataOffset>,
    pub(super) stream_state: StreamState,
    /// The directories that the broker last reported as full.
    pub(super) full_directories: Vec<DirectoryId>,
    pub(super) damaged_replicas: BTreeSet<PartitionId>,
    pub(super) unusable_replicas: BTreeSet<PartitionId>,
    pub(super) synced_replicas: BTreeMap<PartitionId, PartitionEpoch>,
    /// The broker's latest observations of other brokers.
    pub(super) witness_reports: Vec<WitnessReport>,
    /// The time since the last contact during which the controller delayed its replies.
    pub(super) excused_delay: Duration,
    /// Witness reports are ignored until the next heartbeat, because fencing the broker early could lose records.
    pub(super) ignores_witnesses: bool,
}

/// The state of a session's stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StreamState {
    /// The session predates this controller's activation, and the broker has not contacted it yet.
    AwaitingReconnect,
    /// There is no stream to draw conclusions from, so only heartbeats count.
    Unknown,
    Open {
        stream: StreamId,
        since: Moment,
    },
    /// The connection was lost.
    Broken {
        at: Moment,
        opened: Moment,
    },
    /// The grace period is over, and the disconnect alone was not enough to fence the broker.
    BrokenPastGrace {
        at: Moment,
    },
    /// The broker announced that it is exiting.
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
            damaged_replicas: BTreeSet::new(),
            unusable_replicas: BTreeSet::new(),
            synced_replicas: BTreeMap::new(),
            witness_reports: Vec::new(),
            excused_delay: Duration::ZERO,
            ignores_witnesses: false,
        }
    }

    /// Returns true if this is the session of the broker's registered, unfenced incarnation.
    pub(super) fn is_unfenced(&self, broker: BrokerId, image: &Image) -> bool {
        let registration = image.brokers.get(&broker);
        registration.is_some_and(|registration| registration.epoch == self.epoch && !registration.fenced)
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
