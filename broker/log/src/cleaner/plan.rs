//! What a cleaning is told by the owner of its log, and what it tells in the end.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use host::WallMs;

use super::offset_map::OffsetMapSize;
use super::segment_reader::{CancelToken, SourceSegment};
use crate::config::LogConfig;
use crate::files::LogHost;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::RetainedBatches;
use crate::segment::Segment;
use ids::{Offset, ProducerId};

/// A compressed record of this size is cleaned, however little room the keys have.
const MIN_RECORD_LIMIT_BYTES: u64 = 64 << 20;

/// The memory of one cleaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "CleanerConfig")]
pub struct CleanerLimits {
    /// For the keys.
    pub offset_map: OffsetMapSize,
    /// How much is read or written at a time (`log.cleaner.io.buffer.size`, shared among threads and directions).
    pub buffer_bytes: u32,
}

impl CleanerLimits {
    /// A few compressed bytes may unfold to a record of gigabytes.
    pub(super) fn max_record_bytes(&self) -> usize {
        usize::try_from(self.offset_map.size_bytes.max(MIN_RECORD_LIMIT_BYTES)).unwrap_or(usize::MAX)
    }
}

/// Whether tombstones and markers go when their time is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TombstonePolicy {
    /// They do.
    Expire,
    /// A replica may not have them yet: without them it would keep what was deleted, or aborted, for ever.
    Retain,
}

impl TombstonePolicy {
    /// Where so many of a partition's replicas are in sync. Followers go by it too: any of them may lead next.
    pub fn for_isr(isr_size: usize, replicas: usize) -> TombstonePolicy {
        match isr_size < replicas {
            true => TombstonePolicy::Retain,
            false => TombstonePolicy::Expire,
        }
    }
}

/// A log as it was when its cleaning began.
#[derive(Debug)]
pub(crate) struct CleaningPlan {
    pub host: LogHost,
    pub dir: PathBuf,
    pub config: LogConfig,
    pub limits: CleanerLimits,
    pub now: WallMs,
    pub tombstones: TombstonePolicy,
    /// All of them.
    pub segments: Arc<[Arc<Segment>]>,
    /// Those that may be cleaned.
    pub sources: Vec<SourceSegment>,
    /// What of them was never cleaned.
    pub dirty: Range<Offset>,
    pub producers: BTreeMap<ProducerId, RetainedBatches>,
    pub epochs: Arc<LeaderEpochCache>,
    pub cancel_token: CancelToken,
}

/// What a cleaning did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleanerStats {
    /// Before this no key has two records.
    pub end_offset: Offset,
    /// When the last of the tombstones and markers that stayed may go.
    pub delete_horizon: Option<WallMs>,
    /// How large the segments were that it went through.
    pub before_bytes: u64,
    /// How large they are.
    pub after_bytes: u64,
    /// What was read, in both walks.
    pub read_bytes: u64,
    /// What was written; a large segment that loses nothing is not.
    pub written_bytes: u64,
    /// Keys in the dirty part.
    pub keys: u64,
    /// How much of their room they took, in hundredths.
    pub utilization_percent: u8,
}
