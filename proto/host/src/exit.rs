//! How a process that was to run until it is stopped came to its end.

/// How it ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitReason {
    /// In order.
    Stopped,
    /// It could not go on.
    Failed(String),
    /// It could not begin; one line for each reason. Nothing was changed.
    StartupFailed(Vec<String>),
}

impl ExitReason {
    /// The exit code, and what is to be told: lines for whoever began it.
    pub fn into_exit_status(self, program: &str) -> (u8, Vec<String>) {
        match self {
            ExitReason::Stopped => (0, Vec::new()),
            ExitReason::Failed(reason) => (1, vec![format!("{program}: {reason}")]),
            ExitReason::StartupFailed(lines) => (2, lines),
        }
    }
}
