//! A member of a classic group.

use std::time::Duration;

use bytes::Bytes;

use crate::request::{ClientInfo, Protocol};
use crate::types::{InstanceId, MemberId, ReplyId, millis};

/// A member of a classic group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicGroupMember {
    pub id: MemberId,
    pub instance: Option<InstanceId>,
    pub client: ClientInfo,
    pub session_timeout_ms: i32,
    pub rebalance_timeout_ms: i32,
    /// In order of preference, without duplicates.
    pub protocols: Vec<Protocol>,
    pub assignment: Bytes,
    /// The pending JoinGroup request.
    pub awaiting_join: Option<ReplyId>,
    /// The pending SyncGroup request.
    pub awaiting_sync: Option<ReplyId>,
    /// True until the member's first join completes. It cannot send heartbeats yet, and can time out even while it
    /// waits.
    pub is_new: bool,
}

impl ClassicGroupMember {
    /// Returns the session timeout.
    pub fn session_timeout(&self) -> Duration {
        millis(self.session_timeout_ms)
    }

    /// Returns the member's metadata for a protocol.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        let known = self.protocols.iter().find(|known| known.name == protocol);
        known.map(|known| known.metadata.clone()).unwrap_or_default()
    }

    /// Returns the names of the member's protocols.
    pub fn protocol_names(&self) -> impl Iterator<Item = &str> {
        self.protocols.iter().map(|protocol| protocol.name.as_str())
    }
}
