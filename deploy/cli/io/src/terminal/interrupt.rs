//! Stop signals, for commands that run until interrupted.

use observe::Signals;

use crate::error::CliError;

/// A receiver of stop signals.
#[derive(Debug)]
pub struct Interrupt(Signals);

impl Interrupt {
    /// Installs handlers, so that stop signals no longer terminate the process.
    ///
    /// # Errors
    /// Fails if the handlers cannot be installed.
    pub fn new() -> Result<Self, CliError> {
        Self::from_signals(Signals::install_stop_only())
    }

    /// Also handles the other signals that users commonly send, for a command that other processes depend on.
    ///
    /// # Errors
    /// Same as [`Self::new`].
    pub fn for_supervisor() -> Result<Self, CliError> {
        Self::from_signals(Signals::install())
    }

    fn from_signals(signals: std::io::Result<Signals>) -> Result<Self, CliError> {
        let signals = signals.map_err(|error| CliError::io("cannot install signal handlers", &error))?;
        Ok(Self(signals))
    }

    /// Waits for the next stop signal.
    pub async fn recv(&mut self) {
        self.0.wait_for_stop().await;
    }
}
