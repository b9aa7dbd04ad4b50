//! Maps the cause of a shutdown to the process's exit reason.

use broker_core::lifecycle::StopCause;
use host::ExitReason;

/// Returns the exit reason for a stop cause.
pub fn exit_reason(cause: &StopCause) -> ExitReason {
    match (cause, cause.failure()) {
        (StopCause::Rejoin, _) => ExitReason::Restart,
        (StopCause::RegistrationRefused(_), Some(failure)) => ExitReason::StartupFailed(vec![failure]),
        (_, Some(failure)) => ExitReason::Failed(failure),
        (_, None) => ExitReason::Stopped,
    }
}
