//! What a cleaning is told by the owner of its log, and what it tells in the end.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use host::WallMs;

use super::keys::KeyRoom;
use super::walk::{Source, Wanted};
use crate::config::LogConfig;
use crate::epochs::EpochHistory;
use crate::files::LogHost;
use crate::producers::LastWord;
use crate::segment::Segment;
use ids::{Offset, ProducerId};

/// A compressed record of this size is cleaned, however little room the keys have.
const RECORD_BYTES_ALWAYS: u64 = 64 << 20;

/// The memory of one cleaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanerLimits {
    /// For the keys.
    pub keys: KeyRoom,
    /// How much is read or written at a time (`log.cleaner.io.buffer.size`, shared among threads and directions).
    pub buffer_bytes: u32,
}

impl CleanerLimits {
    /// A few compressed bytes may unfold to a record of gigabytes.
    pub(super) fn record_bytes_max(&self) -> usize {
        usize::try_from(self.keys.size_bytes.max(RECORD_BYTES_ALWAYS)).unwrap_or(usize::MAX)
    }
}

/// Whether tombstones and markers go when their time is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tombstones {
    /// They do.
    Expire,
    /// A replica may not have them yet: without them it would keep what was deleted, or aborted, for ever.
    Wait,
}

impl Tombstones {
    /// Where so many of a partition's replicas are in sync. Followers go by it too: any of them may lead next.
    pub fn with_in_sync(in_sync: usize, replicas: usize) -> Tombstones {
        match in_sync < replicas {
            true => Tombstones::Wait,
            false => Tombstones::Expire,
        }
    }
}

/// A log as it was when its cleaning began.
#[derive(Debug)]
pub(crate) struct Order {
    pub host: LogHost,
    pub dir: PathBuf,
    pub config: LogConfig,
    pub limits: CleanerLimits,
    pub now: WallMs,
    pub tombstones: Tombstones,
    /// All of them.
    pub segments: Arc<[Arc<Segment>]>,
    /// Those that may be cleaned.
    pub sources: Vec<Source>,
    /// What of them was never cleaned.
    pub dirty: Range<Offset>,
    pub producers: BTreeMap<ProducerId, LastWord>,
    pub epochs: Arc<EpochHistory>,
    pub wanted: Wanted,
}

/// What a cleaning did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cleaned {
    /// Before this no key has two records.
    pub upto: Offset,
    /// When the last of the tombstones and markers that stayed may go.
    pub horizon: Option<WallMs>,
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
