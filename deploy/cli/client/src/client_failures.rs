//! The kinds of attempts that fail at a broker's listeners.

use grpc::v1;
use metadata::internal_topics::InternalTopic;
use serde::Serialize;

/// A kind of attempt that has failed for some seconds at one listener.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClientFailureView {
    pub listener: String,
    /// `connection`, `TLS handshake`, `authentication`, `request`, or the name of an API.
    pub attempt: String,
    pub duration_ms: u64,
    pub cause: String,
    pub next: String,
}

impl From<v1::ClientFailure> for ClientFailureView {
    fn from(failure: v1::ClientFailure) -> Self {
        Self {
            listener: failure.listener,
            attempt: failure.attempt,
            duration_ms: failure.duration_ms,
            cause: failure.cause,
            next: failure.next_step,
        }
    }
}

impl ClientFailureView {
    /// Returns what fails at the broker, and the cause, in one line.
    pub fn describe(&self, broker: i32) -> String {
        format!(
            "{} attempts on listener {} of broker {broker} have failed for {} s: {}",
            self.attempt,
            self.listener,
            self.duration_ms / 1000,
            self.cause
        )
    }

    /// Describes a failure that does not make the cluster unhealthy, with its next step.
    pub fn describe_as_notice(&self, broker: i32) -> String {
        format!(
            "{}; {} (this may be the client's fault)",
            self.describe(broker),
            self.next
        )
    }

    /// Returns true if the failure keeps clients from writing to or reading from this broker's partitions.
    pub fn affects_records(&self) -> bool {
        self.precedes_apis()
            || ["Produce", "Fetch", "ShareFetch", "ListOffsets"].contains(&self.attempt.as_str())
    }

    /// Returns true if the failure keeps groups from finding or using their coordinator.
    pub fn affects_groups(&self) -> bool {
        let others = ["FindCoordinator", "Heartbeat", "OffsetCommit", "OffsetFetch"];
        let is_group_api = self.attempt.contains("Group") || others.contains(&self.attempt.as_str());
        self.precedes_apis() || (is_group_api && !self.cause.contains(InternalTopic::Transactions.name()))
    }

    fn precedes_apis(&self) -> bool {
        ["connection", "TLS handshake", "authentication", "request"].contains(&self.attempt.as_str())
    }
}
