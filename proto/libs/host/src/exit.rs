//! The exit reason and exit code of a server process.

/// The reason why a server process exited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitReason {
    /// It shut down gracefully.
    Stopped,
    /// It failed while running.
    Failed(String),
    /// It could not start, and changed nothing. Holds one line per reason.
    StartupFailed(Vec<String>),
    /// It shut down gracefully, and must start again with the same arguments.
    Restart,
}

impl ExitReason {
    /// Returns the exit code and the lines to print. A process that must restart exits only if the restart failed.
    pub fn into_exit_status(self, program: &str) -> (u8, Vec<String>) {
        match self {
            ExitReason::Stopped => (0, Vec::new()),
            ExitReason::Failed(reason) => (1, vec![format!("{program}: {reason}")]),
            ExitReason::StartupFailed(lines) => (2, lines),
            ExitReason::Restart => (
                1,
                vec![format!("{program}: cannot restart itself; start it again")],
            ),
        }
    }
}
