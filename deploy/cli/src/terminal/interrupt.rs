//! The signals that tell a command to stop, for commands that go on until then.

use observe::Signals;

use crate::error::CliError;

/// What tells a command to stop.
#[derive(Debug)]
pub struct Interrupt(Signals);

impl Interrupt {
    /// From now on a signal that asks to stop does not end the process.
    ///
    /// # Errors
    /// When the machine does not deliver signals.
    pub fn new() -> Result<Self, CliError> {
        Self::from_signals(Signals::install_stop_only())
    }

    /// For a command that others depend on: no signal ends the process that people send out of habit.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn for_supervisor() -> Result<Self, CliError> {
        Self::from_signals(Signals::install())
    }

    fn from_signals(signals: std::io::Result<Signals>) -> Result<Self, CliError> {
        let signals = signals.map_err(|error| CliError::io("cannot install signal handlers", &error))?;
        Ok(Self(signals))
    }

    /// Comes back when the next signal has come.
    pub async fn recv(&mut self) {
        self.0.wait_for_stop().await;
    }
}
