//! The inputs and the steps of a [`crate::MirrorPartition`].

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Offset, TopicId};
use metadata::mirror::StopCause;
use wire::batch::BatchHeader;

/// The first Fetch version that reports where two logs diverge.
pub const FETCH_VERSION_MIN: i16 = 12;

/// The leader of a partition in the source cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceLeader {
    pub broker: BrokerId,
    pub epoch: LeaderEpoch,
}

/// A partition in the source's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourcePartition {
    pub topic_id: Option<TopicId>,
    pub leader: Option<SourceLeader>,
}

/// The offsets of a partition in the source cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceOffsets {
    pub log_start: Offset,
    pub last_stable: Offset,
    pub high_watermark: Offset,
}

/// The end of the local log.
#[derive(Clone, Copy, Debug)]
pub struct LocalEnd {
    pub offset: Offset,
    /// The batch that ends at `offset`. `None` if the log has no records.
    pub last_batch: Option<BatchHeader>,
}

/// The source's response to a fetch.
#[derive(Clone, Debug)]
pub enum Fetched {
    /// The last batch may be incomplete.
    Batches(Bytes, SourceOffsets),
    /// The source's log lacks the epoch of the last fetched batch, or has it only up to this offset.
    Diverging(Offset),
    OutOfRange,
}

/// Identifies a step. The result of a step is ignored if the partition has moved on since.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StepId(pub(crate) u64);

/// The action that a partition needs next. It stays the same until its result is reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Wait,
    /// List the source's earliest and latest offset, and read the [`LocalEnd`].
    ListOffsets(SourceLeader),
    /// Fetch as a `read_uncommitted` consumer.
    Fetch {
        leader: SourceLeader,
        offset: Offset,
        last_fetched_epoch: Option<LeaderEpoch>,
    },
    /// Query the source for the topic's `delete.retention.ms`.
    DescribeTombstoneRetention,
    /// Request that the controller record that the partition may have missed a tombstone at or after this offset.
    MarkStale(Offset),
    Write(Write),
    /// Ask the controller to stop the partition.
    Stop(StopCause),
}

/// Batches to pass to [`local_log::Log::append_mirrored`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// The write must fail if the log has another end offset.
    pub log_end: Offset,
    pub batches: Bytes,
    /// Wait for the high watermark to reach `log_end` first. A follower stays in the ISR only if it catches up now and then.
    pub awaits_followers: bool,
}
