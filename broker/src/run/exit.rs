//! Maps the cause of a shutdown to the process's exit reason.

use broker_core::lifecycle::StopCause;
use host::ExitReason;

/// Returns the exit reason for a stop cause.
pub fn exit_reason(cause: &StopCause) -> ExitReason {
    match cause {
        StopCause::Released
        | StopCause::NothingToHandOver
        | StopCause::ShutdownTimedOut
        | StopCause::NoControllerAnswers
        | StopCause::AskedAgain
        | StopCause::Orphaned => ExitReason::Stopped,
        StopCause::Rejoin => ExitReason::Restart,
        StopCause::RegistrationTimedOut => ExitReason::Failed(
            "timed out waiting for a controller to accept this broker's registration".into(),
        ),
        StopCause::RegistrationRefused(reason) => ExitReason::StartupFailed(vec![format!(
            "the controller rejected this broker's registration: {reason}"
        )]),
        StopCause::DirectoryFailureNotReported(directory) => ExitReason::Failed(format!(
            "cannot report the failure of log directory {directory} to the controller"
        )),
        StopCause::EveryDirectoryFailed => ExitReason::Failed(
            "every log directory is offline; repair the disks in log.dirs, then restart this broker".into(),
        ),
    }
}
