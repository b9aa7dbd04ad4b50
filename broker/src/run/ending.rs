//! How a run ended, as whoever started the process is told.

use broker_core::lifecycle::Cause;
use host::ExitReason;

/// How a run ends that stopped for this reason.
pub fn of(cause: &Cause) -> ExitReason {
    match cause {
        Cause::Released
        | Cause::NothingToHandOver
        | Cause::ShutdownTimedOut
        | Cause::NoControllerAnswers
        | Cause::AskedAgain
        | Cause::Orphaned => ExitReason::Stopped,
        Cause::RegistrationTimedOut => {
            ExitReason::Failed("no controller took this broker's registration in time".into())
        }
        Cause::RegistrationRefused(why) => {
            ExitReason::StartupFailed(vec![format!("the registration is refused: {why}")])
        }
        Cause::DirectoryFailureNotReported(directory) => ExitReason::Failed(format!(
            "the failure of log directory {directory} could not be reported"
        )),
        Cause::EveryDirectoryFailed => ExitReason::Failed(
            "every log directory is offline; see to the disks of log.dirs, then start this broker again"
                .into(),
        ),
    }
}
