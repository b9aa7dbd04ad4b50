//! The inputs and the statistics of a compaction pass.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use host::WallMs;

use super::offset_map::OffsetMapSize;
use super::output::Target;
use super::segment_reader::{CancelToken, SourceSegment};
use crate::config::LogConfig;
use crate::files::LogHost;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::RetainedBatches;
use crate::segment::Segment;
use ids::{Offset, ProducerId};

/// A compressed record of up to this size can be cleaned, however small the offset map is.
const MIN_RECORD_LIMIT_BYTES: u64 = 64 << 20;

/// The memory limits of one compaction pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "CleanerConfig")]
pub struct CleanerLimits {
    pub offset_map: OffsetMapSize,
    /// The size of each read or write (`log.cleaner.io.buffer.size`, shared among threads and directions).
    pub buffer_bytes: u32,
}

impl CleanerLimits {
    /// Returns the limit for one decompressed record. A few compressed bytes may expand to gigabytes.
    pub(super) fn max_record_bytes(&self) -> usize {
        usize::try_from(self.offset_map.size_bytes.max(MIN_RECORD_LIMIT_BYTES)).unwrap_or(usize::MAX)
    }
}

/// The handling of tombstones and markers whose delete horizon has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TombstonePolicy {
    /// Remove them.
    Expire,
    /// Keep them, because a replica may not have them yet. It would otherwise keep deleted or aborted records forever.
    Retain,
}

impl TombstonePolicy {
    /// Returns the policy for a partition with this ISR size. Followers use it too, because any of them may become
    /// leader.
    pub fn for_isr(isr_size: usize, replicas: usize) -> TombstonePolicy {
        if isr_size < replicas {
            TombstonePolicy::Retain
        } else {
            TombstonePolicy::Expire
        }
    }
}

/// The state of a log when its compaction pass started.
#[derive(Debug)]
pub(crate) struct CleaningPlan {
    pub host: LogHost,
    pub dir: PathBuf,
    pub config: LogConfig,
    pub limits: CleanerLimits,
    pub now: WallMs,
    pub tombstones: TombstonePolicy,
    /// All segments of the log.
    pub segments: Arc<[Arc<Segment>]>,
    /// The segments that may be cleaned.
    pub sources: Vec<SourceSegment>,
    /// The offsets in `sources` that were never cleaned.
    pub dirty: Range<Offset>,
    pub producers: BTreeMap<ProducerId, RetainedBatches>,
    pub epochs: Arc<LeaderEpochCache>,
    pub cancel_token: CancelToken,
}

impl CleaningPlan {
    pub(super) fn target(&self) -> Target {
        Target {
            host: self.host.clone(),
            dir: self.dir.clone(),
            config: self.config.clone(),
            cancel_token: self.cancel_token.clone(),
        }
    }
}

/// The statistics of a compaction pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CleanerStats {
    /// Below this offset, no key has two records.
    pub end_offset: Offset,
    /// The latest delete horizon of the retained tombstones and markers.
    pub delete_horizon: Option<WallMs>,
    /// The size of the processed segments before the pass.
    pub before_bytes: u64,
    /// Their size after the pass.
    pub after_bytes: u64,
    /// The bytes read in both phases.
    pub read_bytes: u64,
    /// The bytes written. A large segment without changes is not rewritten.
    pub written_bytes: u64,
    /// Keys in the dirty part.
    pub keys: u64,
    /// The percentage of the offset map's capacity in use.
    pub utilization_percent: u8,
}
