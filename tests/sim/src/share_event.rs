//! The observations about the share group.

use std::ops::Range;
use std::time::Duration;

use groups_core::MemberId;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId};
use share_groups_core::AcknowledgeType;

/// A broker process, with its number, as the leader in one epoch. Locks exist only within that.
pub type LockScope = (BrokerId, u32, LeaderEpoch);

/// Consecutive records of a partition.
pub type Records = (PartitionId, Range<Offset>);

/// Something that happened to records of the share group. Times are simulation times.
#[derive(Clone, Debug)]
pub enum ShareEvent {
    /// A leader gave a member the lock of these records, or renewed it.
    Locked {
        scope: LockScope,
        member: MemberId,
        records: Records,
        during: Range<Duration>,
    },
    /// A leader applied an acknowledgement that ends the member's lock.
    Unlocked {
        scope: LockScope,
        member: MemberId,
        records: Records,
    },
    /// A member's session on a broker has closed.
    SessionClosed(BrokerId, MemberId),
    /// A worker received records in the response to a request that it sent at this time.
    Delivered {
        records: Records,
        requested_at: Duration,
    },
    /// A worker sent an acknowledgement.
    Submitted(Records, AcknowledgeType),
    /// A worker learned at this time that its accept or reject has succeeded.
    Confirmed(Records, Duration),
    /// A leader handed out records for the last time that the delivery count limit allows.
    LastAttempt(Records),
    DeadLettered(Records),
    /// The group has reached the end of a log that was never compacted or trimmed.
    Drained {
        records: Records,
        is_deliverable: bool,
        has_dead_letter_topic: bool,
    },
}
