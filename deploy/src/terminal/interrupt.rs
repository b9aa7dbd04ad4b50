//! The signals that tell a command to stop, for commands that go on until then.

use observe::Signals;

use crate::outcome::Failure;

/// What tells a command to stop.
#[derive(Debug)]
pub struct Interrupt(Signals);

impl Interrupt {
    /// From now on a signal that asks to stop does not end the process.
    ///
    /// # Errors
    /// When the machine does not deliver signals.
    pub fn new() -> Result<Self, Failure> {
        Self::of(Signals::install_stop_only())
    }

    /// For a command that others depend on: no signal ends the process that people send out of habit.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn of_nodes() -> Result<Self, Failure> {
        Self::of(Signals::install())
    }

    fn of(signals: std::io::Result<Signals>) -> Result<Self, Failure> {
        let signals = signals.map_err(|error| Failure::machine("signals cannot be received", &error))?;
        Ok(Self(signals))
    }

    /// Comes back when the next signal has come.
    pub async fn next(&mut self) {
        self.0.wait_for_stop().await;
    }
}
