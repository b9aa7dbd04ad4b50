//! The kinds of attempts that fail at a broker's listeners through the cluster's fault.

use cli_io::terminal::table::pluralize;
use grpc::v1;
use serde::Serialize;

/// A kind of attempt that has failed for some seconds at one listener.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClientFailureView {
    pub listener: String,
    /// `connection`, `TLS handshake`, `authentication`, or the name of an API.
    pub attempt: String,
    pub duration_ms: u64,
    pub failures: u64,
    pub cause: String,
    pub next: String,
}

impl From<v1::ClientFailure> for ClientFailureView {
    fn from(failure: v1::ClientFailure) -> Self {
        Self {
            listener: failure.listener,
            attempt: failure.attempt,
            duration_ms: failure.duration_ms,
            failures: failure.failures,
            cause: failure.cause,
            next: failure.next_step,
        }
    }
}

impl ClientFailureView {
    /// Returns what fails at the broker, and the cause, in one line.
    pub fn describe(&self, broker: i32) -> String {
        format!(
            "clients fail at listener {} of broker {broker}, {} in {} s: {}",
            self.listener,
            pluralize(self.failures, &format!("{} attempt", self.attempt)),
            self.duration_ms / 1000,
            self.cause
        )
    }
}
