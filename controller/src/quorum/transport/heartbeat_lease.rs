//! Tracks the lease extension that a follower has promised to this leader (see `election::backoff`).
//!
//! openraft's lease has a fixed length, counted from the sending of the last acknowledged heartbeat. A follower that
//! extends the lease by some time has in effect acknowledged every heartbeat that is sent within that time. This module
//! must not count an extension from the arrival of the response, because the follower's clock started earlier.

use std::time::Duration;

use crate::quorum::types::RaftInstant;

/// The period in which heartbeats to one follower count as acknowledged.
#[derive(Debug, Default)]
pub struct HeartbeatLease {
    acknowledged_until: Option<RaftInstant>,
}

impl HeartbeatLease {
    /// Records the follower's acknowledgement of a heartbeat that was sent at `sent_at`.
    pub fn record(&mut self, sent_at: RaftInstant, extension_ms: u32) {
        let until = sent_at + Duration::from_millis(extension_ms.into());
        self.acknowledged_until = self.acknowledged_until.max(extension_ms.ne(&0).then_some(until));
    }

    /// Returns true if a heartbeat that is sent at this time needs no response.
    pub fn covers(&self, sent_at: RaftInstant) -> bool {
        Some(sent_at) <= self.acknowledged_until
    }
}

/// Converts a lease extension to its form in gRPC messages. It rounds down, so that the leader never relies on more than
/// was promised.
pub fn wire_millis(extension: Duration) -> u32 {
    u32::try_from(extension.as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use openraft::type_config::TypeConfigExt;

    use super::*;
    use crate::quorum::types::TypeConfig;

    #[test]
    fn extension_counts_from_the_sending_of_the_heartbeat() {
        let (mut lease, sent_at) = (HeartbeatLease::default(), TypeConfig::now());
        lease.record(sent_at, 0);
        assert!(!lease.covers(sent_at));
        lease.record(sent_at, 800);
        assert!(lease.covers(sent_at + Duration::from_millis(800)));
        assert!(!lease.covers(sent_at + Duration::from_millis(801)));
    }
}
