//! Witness reports: what brokers observe of each other and send to the controller in heartbeats. They are never written
//! to the metadata log.

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId};

/// A witness's report on a broker that has responded to it before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WitnessReport {
    pub broker: BrokerId,
    /// The incarnation that the report is about.
    pub epoch: BrokerEpoch,
    /// `None` while the broker responds.
    pub suspicion: Option<Suspicion>,
}

/// An observation that a broker does not respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspicion {
    pub kind: FailureKind,
    /// A lower bound. Time during which the witness itself was paused is not counted.
    pub duration: Duration,
}

/// The way in which a broker fails to respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// New connections are refused or closed immediately: the host is up, but the process is not.
    ClosedPort,
    /// There is no response at all.
    Unresponsive,
}
