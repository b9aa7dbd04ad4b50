//! The effects of the broker lifecycle.

use ids::{ControllerId, DirectoryId};

use super::event::BrokerHeartbeat;

/// An action for the shell to execute, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open a session with the given controller, or with the next one in the list.
    OpenSession(Option<ControllerId>),
    CloseSession,
    /// Check whether any controller address accepts connections, and report [`super::Event::ControllersProbed`].
    ProbeControllers,
    /// Send a registration request.
    Register,
    /// Recover the logs unless that is done or in progress, and send their ends with every later registration.
    PrepareRejoin,
    Heartbeat(BrokerHeartbeat),
    /// The broker has caught up. Recover the logs, start the lanes, and report [`super::Event::LogsRecovered`].
    RecoverLogs,
    /// The broker is unfenced for the first time. Start serving clients.
    Serve,
    /// The controller fenced or unfenced this broker.
    Fenced(Fencing),
    /// The shutdown waits for the restart lease, for a reason that has not been reported yet.
    WaitingForLease(String),
    /// The wait for the restart lease timed out, and the shutdown continues despite this reason.
    LeaseWaitTimedOut(String),
    /// Another incarnation has this broker ID, or an operator unregistered it. An operator must investigate (R1.12).
    Orphaned,
    /// Send a goodbye, so that the controller does not treat the end of the session as a crash.
    Goodbye {
        failure: Option<String>,
    },
    /// Close the logs, write the clean shutdown marker, and exit (R1.15, R1.16).
    Stop(StopCause),
}

/// The broker's fencing state, as last reported by the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    Fenced,
    Unfenced,
}

/// The reason why a broker stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StopCause {
    /// The controller approved the shutdown.
    Released,
    /// The broker had no leadership to transfer yet.
    NothingToHandOver,
    /// The controller did not approve the shutdown in time (R1.27).
    ShutdownTimedOut,
    /// No controller responded within a session timeout, or all controllers were briefly unreachable, so none can
    /// approve the shutdown (R1.27).
    NoControllerAnswers,
    /// A second shutdown request arrived while the broker waited for approval.
    AskedAgain,
    /// The broker's registration is gone, so no controller can approve the shutdown.
    Orphaned,
    RegistrationTimedOut,
    /// The metadata was rolled back. The broker starts again, to rejoin with closed logs and no metadata.
    Rejoin,
    /// The controller permanently rejected the registration.
    RegistrationRefused(String),
    /// A failed directory could not be reported in time (R1.14).
    DirectoryFailureNotReported(DirectoryId),
    /// All log directories have failed (L-55).
    EveryDirectoryFailed,
}

impl StopCause {
    /// Returns the message for the operator, if the broker stops because something has failed.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        match self {
            Self::Released
            | Self::NothingToHandOver
            | Self::ShutdownTimedOut
            | Self::NoControllerAnswers
            | Self::AskedAgain
            | Self::Orphaned
            | Self::Rejoin => None,
            Self::RegistrationTimedOut => {
                Some("timed out waiting for a controller to accept this broker's registration".to_owned())
            }
            Self::RegistrationRefused(reason) => Some(format!(
                "the controller rejected this broker's registration: {reason}"
            )),
            Self::DirectoryFailureNotReported(directory) => Some(format!(
                "cannot report the failure of log directory {directory} to the controller"
            )),
            Self::EveryDirectoryFailed => Some(
                "every log directory is offline; repair the disks in log.dirs, then restart this broker"
                    .to_owned(),
            ),
        }
    }
}
