//! How a run ended, as whoever started the process is told.

use broker_core::lifecycle::StopCause;
use host::ExitReason;

/// How a run ends that stopped for this reason.
pub fn exit_reason(cause: &StopCause) -> ExitReason {
    match cause {
        StopCause::Released
        | StopCause::NothingToHandOver
        | StopCause::ShutdownTimedOut
        | StopCause::NoControllerAnswers
        | StopCause::AskedAgain
        | StopCause::Orphaned => ExitReason::Stopped,
        StopCause::RegistrationTimedOut => {
            ExitReason::Failed("no controller took this broker's registration in time".into())
        }
        StopCause::RegistrationRefused(reason) => {
            ExitReason::StartupFailed(vec![format!("the registration is refused: {reason}")])
        }
        StopCause::DirectoryFailureNotReported(directory) => ExitReason::Failed(format!(
            "the failure of log directory {directory} could not be reported"
        )),
        StopCause::EveryDirectoryFailed => ExitReason::Failed(
            "every log directory is offline; see to the disks of log.dirs, then start this broker again"
                .into(),
        ),
    }
}
