//! A change of a group's members, with its reason.

use std::time::Duration;

use crate::request::ClientInfo;
use crate::types::{Epoch, InstanceId, MemberId, TopicName};

/// What has happened to a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    Joined,
    /// A member has started a rebalance.
    Rejoined,
    Left,
    /// A static member has restarted, and has a new member ID.
    Replaced,
    /// A member has left or was removed, because it exceeded `max.poll.interval.ms`.
    PollTimeout,
    SessionTimeout,
    /// The coordinator has removed a member for another reason.
    Removed,
    /// A client was rejected, because another one has its `group.instance.id`.
    DuplicateInstance,
    /// A client was rejected for its assignors.
    AssignorMismatch,
    /// A client was rejected for another reason.
    Rejected,
    Rebalanced,
}

impl EventKind {
    /// Returns the stable name in the log and in the JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Joined => "joined",
            Self::Rejoined => "rejoined",
            Self::Left => "left",
            Self::Replaced => "replaced",
            Self::PollTimeout => "poll-timeout",
            Self::SessionTimeout => "session-timeout",
            Self::Removed => "removed",
            Self::DuplicateInstance => "duplicate-instance",
            Self::AssignorMismatch => "assignor-mismatch",
            Self::Rejected => "rejected",
            Self::Rebalanced => "rebalanced",
        }
    }

    /// Returns true if the event ends a membership.
    #[must_use]
    pub const fn is_departure(self) -> bool {
        matches!(
            self,
            Self::Left | Self::Replaced | Self::PollTimeout | Self::SessionTimeout | Self::Removed
        )
    }

    /// Returns true if a client was not let in.
    #[must_use]
    pub const fn is_rejection(self) -> bool {
        matches!(
            self,
            Self::DuplicateInstance | Self::AssignorMismatch | Self::Rejected
        )
    }

    /// Returns true if a healthy group has no such events.
    #[must_use]
    pub const fn is_failure(self) -> bool {
        self.is_rejection() || matches!(self, Self::PollTimeout | Self::SessionTimeout | Self::Removed)
    }
}

/// One entry of a group's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupEvent {
    pub kind: EventKind,
    /// Empty for a rebalance and for a rejection.
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    pub client: ClientInfo,
    /// The client's words or the coordinator's. It may be empty.
    pub reason: String,
    /// The session timeout if that has expired, or else the member's rebalance timeout. That is `max.poll.interval.ms`.
    pub timeout: Option<Duration>,
    /// The topics to which a joining member subscribes by name.
    pub topics: Vec<TopicName>,
}

impl GroupEvent {
    /// Creates an event about a client.
    #[must_use]
    pub fn new(kind: EventKind, client: ClientInfo, reason: &str) -> Self {
        Self {
            kind,
            member: MemberId::default(),
            instance: None,
            client,
            reason: reason.to_owned(),
            timeout: None,
            topics: Vec::new(),
        }
    }

    /// Creates the event for a new generation or group epoch.
    pub(super) fn rebalanced(epoch: Epoch, members: usize) -> Self {
        let plural = if members == 1 { "" } else { "s" };
        let reason = format!("generation {} has {members} member{plural}", epoch.0);
        Self::new(EventKind::Rebalanced, ClientInfo::default(), &reason)
    }
}

/// Why a member is no longer in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Departure<'a> {
    pub kind: EventKind,
    pub reason: &'a str,
}

impl<'a> Departure<'a> {
    pub const SESSION_TIMEOUT: Self = Self {
        kind: EventKind::SessionTimeout,
        reason: "its session timed out",
    };
    pub const REBALANCE_TIMEOUT: Self = Self {
        kind: EventKind::PollTimeout,
        reason: "it did not revoke its assignment or rejoin within its rebalance timeout",
    };
    pub const REPLACED: Self = Self {
        kind: EventKind::Replaced,
        reason: "a new member has its group.instance.id",
    };
    pub const STATIC_LEAVE: Self = Self {
        kind: EventKind::Left,
        reason: "as a static member, it keeps its assignment until its session times out",
    };
    /// The session of a static member that has left in good order.
    pub const NOT_RETURNED: Self =
        Self::removed("it has left, and did not return within its session timeout");

    /// The coordinator removes a member for a reason that is no timeout.
    pub const fn removed(reason: &'a str) -> Self {
        Self {
            kind: EventKind::Removed,
            reason,
        }
    }

    /// Interprets the reason in a client's request to leave.
    pub fn left(reason: &'a str) -> Self {
        let kind = if reason.starts_with("consumer poll timeout has expired") {
            EventKind::PollTimeout
        } else {
            EventKind::Left
        };
        Self { kind, reason }
    }
}
