//! What happens to a broker in its life, and what it and the controller tell each other.

use std::collections::BTreeSet;

use ids::{BrokerEpoch, ControllerId, DirectoryId, MetadataOffset};

use super::controller_probe::ProbeOutcome;

/// What a broker asks of the controller with a heartbeat (R1.24).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredState {
    /// To stay fenced: it is not ready.
    StayFenced,
    /// To be, or stay, unfenced.
    BeUnfenced,
    /// To leave in order.
    ShutDown,
}

/// A heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerHeartbeat {
    /// This incarnation.
    pub epoch: BrokerEpoch,
    /// Everything below is applied by every lane; absent before the first publish (R1.11).
    pub applied_end: Option<MetadataOffset>,
    /// What is asked for.
    pub desired_state: DesiredState,
    /// Every directory that failed since the start (R1.14).
    pub offline_directories: BTreeSet<DirectoryId>,
    /// Every directory whose disk has no room now.
    pub full_directories: BTreeSet<DirectoryId>,
}

/// Why the controller refuses a registration or a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LifecycleRefusal {
    /// It is not the active one.
    NotActive {
        /// Who is, as far as it knows.
        active: Option<ControllerId>,
    },
    /// The registration is another incarnation's, or gone (R1.21).
    StaleBrokerEpoch,
    /// A live process holds the id.
    DuplicateRegistration,
    /// Never to be cured by asking again: another cluster, an impossible registration, a missing feature.
    Fatal(String),
    /// Anything else.
    Unexpected,
}

/// The controller's answer to a heartbeat (R1.23).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeartbeatResult {
    /// The broker has applied its own registration.
    pub is_caught_up: bool,
    /// The broker is fenced.
    pub is_fenced: bool,
    /// The broker may stop now.
    pub should_shut_down: bool,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A session stream is open.
    SessionOpened,
    /// It ended without being asked to, or could not be opened.
    SessionClosed,
    /// The controller took the registration.
    Registered(BrokerEpoch),
    /// The controller refused what was asked last.
    Rejected(LifecycleRefusal),
    /// The controller answered a heartbeat.
    HeartbeatResponse(HeartbeatResult),
    /// The controller ended the session, being no longer active.
    ControllerMoved(Option<ControllerId>),
    /// The metadata come with the word that another controller is active now.
    ActiveControllerChanged(ControllerId),
    /// Every lane has applied the metadata below this.
    Applied(MetadataOffset),
    /// Another broker waits until this one has applied that it leaves (R1.25): the controller must hear of it now, not
    /// with the next heartbeat.
    PeerShuttingDown,
    /// The next heartbeat has something to say that the controller may be waiting for.
    HeartbeatNeeded,
    /// The first image is published, the logs are recovered, every lane is ready.
    LogsRecovered,
    /// A log directory failed.
    DirectoryFailed(DirectoryId),
    /// The disks of these log directories have no room, and all others have.
    DirectoriesFull(BTreeSet<DirectoryId>),
    /// Every log directory failed.
    EveryDirectoryFailed,
    /// The process is asked to stop. Once more: not to wait for the controller any longer.
    ShutdownRequested,
    /// What the look for controllers showed.
    ControllersProbed(ProbeOutcome),
    /// Time has passed.
    Tick,
}
