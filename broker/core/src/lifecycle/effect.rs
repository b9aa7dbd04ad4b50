//! What a broker must do in the course of its life.

use ids::{ControllerId, DirectoryId};

use super::event::BrokerHeartbeat;

/// What must be done, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open a session: with this controller if it is named, else with the next in the list.
    OpenSession(Option<ControllerId>),
    /// Drop the session.
    CloseSession,
    /// Look whether anything listens at the address of any controller; report [`super::Event::ControllersProbed`].
    ProbeControllers,
    /// Ask to be registered.
    Register,
    /// Send a heartbeat.
    Heartbeat(BrokerHeartbeat),
    /// Caught up: recover the logs and start the lanes; report [`super::Event::LogsRecovered`].
    RecoverLogs,
    /// Unfenced for the first time: serve clients.
    Serve,
    /// The controller fenced this broker, or took that back.
    Fenced(Fencing),
    /// Another incarnation holds the id, or an operator removed it: a human must look (R1.12).
    Orphaned,
    /// A last word, so that the end of the session is not taken for a crash.
    Goodbye,
    /// Close the logs, write the clean-shutdown mark, end the process (R1.15, R1.16).
    Stop(StopCause),
}

/// Whether the broker is fenced, as the controller told last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// It is.
    Fenced,
    /// It is not.
    Unfenced,
}

/// Why a broker stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StopCause {
    /// The controller let it go.
    Released,
    /// It held nothing yet that would have to be handed over.
    NothingToHandOver,
    /// The controller did not let it go in time (R1.27).
    ShutdownTimedOut,
    /// No controller answered within a session timeout, or all have been gone for a moment, so nobody is there to let it go
    /// (R1.27).
    NoControllerAnswers,
    /// It was asked to stop again while it waited to be let go.
    AskedAgain,
    /// Its registration is gone, so nobody can let it go.
    Orphaned,
    /// It could not register in time.
    RegistrationTimedOut,
    /// It must not register.
    RegistrationRefused(String),
    /// A failed directory could not be reported in time (R1.14).
    DirectoryFailureNotReported(DirectoryId),
    /// None of its log directories works any more (L-55).
    EveryDirectoryFailed,
}
