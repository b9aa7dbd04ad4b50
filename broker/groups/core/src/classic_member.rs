//! A member of a classic group.

use std::time::Duration;

use bytes::Bytes;

use crate::consumer_protocol;
use crate::group_event::{EventKind, GroupEvent};
use crate::request::{ClientInfo, Protocol};
use crate::types::{InstanceId, MemberId, ReplyId, TopicName, millis};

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

    /// Returns the topics to which a consumer subscribes.
    pub fn topics(&self) -> Vec<TopicName> {
        let preferred = self.protocols.first();
        let names = preferred.and_then(|protocol| consumer_protocol::parse_topics(&protocol.metadata));
        names
            .into_iter()
            .flatten()
            .flat_map(str::from_utf8)
            .map(TopicName::from)
            .collect()
    }

    /// Returns an event about this member.
    pub fn event(&self, kind: EventKind, reason: &str) -> GroupEvent {
        let mut event = GroupEvent::new(kind, self.client.clone(), reason);
        event.member = self.id.clone();
        event.instance.clone_from(&self.instance);
        event.timeout = Some(match kind {
            EventKind::SessionTimeout => self.session_timeout(),
            _ => millis(self.rebalance_timeout_ms),
        });
        if kind == EventKind::Joined {
            event.topics = self.topics();
        }
        event
    }

    /// Returns the names of the member's protocols.
    pub fn protocol_names(&self) -> impl Iterator<Item = &str> {
        self.protocols.iter().map(|protocol| protocol.name.as_str())
    }
}
