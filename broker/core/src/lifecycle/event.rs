//! The events of the broker lifecycle, and the messages that the broker and the controller exchange.

use std::collections::BTreeSet;

use ids::{BrokerEpoch, ControllerId, DirectoryId, MetadataOffset};

use super::controller_probe::ProbeOutcome;

/// The state that a broker requests in a heartbeat (R1.24).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredState {
    /// The broker is not ready.
    StayFenced,
    BeUnfenced,
    /// The broker requests a controlled shutdown.
    ShutDown,
    /// The broker requests a controlled shutdown, but keeps serving until it gets the restart lease.
    ShutDownWithLease,
}

impl DesiredState {
    /// Returns true if the broker requests a controlled shutdown.
    #[must_use]
    pub fn is_shutdown(self) -> bool {
        matches!(self, Self::ShutDown | Self::ShutDownWithLease)
    }
}

/// A broker heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerHeartbeat {
    pub epoch: BrokerEpoch,
    /// Every lane has applied the metadata below this offset. `None` before the first image is published (R1.11).
    pub applied_end: Option<MetadataOffset>,
    pub desired_state: DesiredState,
    /// All log directories that have failed since startup (R1.14).
    pub offline_directories: BTreeSet<DirectoryId>,
    /// All log directories whose disk is currently full.
    pub full_directories: BTreeSet<DirectoryId>,
}

/// The reason why the controller rejects a registration or a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LifecycleRefusal {
    /// The controller is not the active one.
    NotActive {
        /// The active controller, if known.
        active: Option<ControllerId>,
    },
    /// The registration belongs to another incarnation, or no longer exists (R1.21).
    StaleBrokerEpoch,
    /// A running process has this broker ID.
    DuplicateRegistration,
    /// The metadata was rolled back, and no operator has accepted that yet.
    RolledBack,
    /// The metadata was rolled back, and the broker must register again with a report of its closed logs.
    RejoinRequired,
    /// A retry cannot succeed: wrong cluster, invalid registration or missing feature.
    Fatal(String),
    /// Any other error.
    Unexpected,
}

/// The controller's response to a heartbeat (R1.23).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeartbeatResult {
    /// The broker has applied its own registration.
    pub is_caught_up: bool,
    pub is_fenced: bool,
    /// The controller approves the shutdown.
    pub should_shut_down: bool,
}

/// An input to the broker lifecycle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    SessionOpened,
    /// The session stream closed unexpectedly, or could not be opened.
    SessionClosed,
    /// The controller accepted the registration.
    Registered(BrokerEpoch),
    /// The controller rejected the last request.
    Rejected(LifecycleRefusal),
    HeartbeatResponse(HeartbeatResult),
    /// The controller responded to a heartbeat that the broker must keep serving, for this reason.
    RestartLeaseDenied(String),
    /// The controller closed the session because it is no longer active.
    ControllerMoved(Option<ControllerId>),
    /// The metadata stream reports a new active controller.
    ActiveControllerChanged(ControllerId),
    /// The lanes have received the first metadata image, and start to open their logs.
    MetadataPublished,
    /// Every lane has applied the metadata below this offset.
    Applied(MetadataOffset),
    /// A broker in controlled shutdown waits for this broker to apply that change (R1.25). Report the applied offset
    /// now instead of with the next regular heartbeat.
    PeerShuttingDown,
    /// The next heartbeat carries information that the controller may be waiting for.
    HeartbeatNeeded,
    /// The first image is published, the logs are recovered, and every lane is ready.
    LogsRecovered,
    DirectoryFailed(DirectoryId),
    /// The disks of exactly these log directories are full.
    DirectoriesFull(BTreeSet<DirectoryId>),
    EveryDirectoryFailed,
    /// A shutdown was requested. A second request stops the wait for the controller.
    ShutdownRequested,
    ControllersProbed(ProbeOutcome),
    Tick,
}
