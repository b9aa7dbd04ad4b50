//! What brokers see of each other, as their heartbeats tell the controller. It is never in the log.

use std::time::Duration;

use ids::{BrokerEpoch, BrokerId};

/// What a witness says of a broker that has answered it before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WitnessReport {
    pub broker: BrokerId,
    /// Of which incarnation.
    pub epoch: BrokerEpoch,
    /// Absent while it answers.
    pub suspicion: Option<Suspicion>,
}

/// A broker does not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspicion {
    /// How it does not.
    pub kind: FailureKind,
    /// For so long at least. Time in which the witness itself stood still is not counted.
    pub duration: Duration,
}

/// How a broker does not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// New connections to its port are refused, or closed at once: the host is there and the process is not.
    ClosedPort,
    /// Nothing comes back.
    Unresponsive,
}
