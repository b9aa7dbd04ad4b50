//! The state and the deferred work of a broker's mirror fetcher.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ids::{LeaderEpoch, Offset, PartitionId};
use mirror::{Fetched, MirrorPartition, Problem, SourcePartition, StepId, Write};
use wire::batch::BatchHeader;

use crate::mirror_source::{SharedSource, Source};
use crate::plan::MirrorPlan;

/// What a broker's mirror fetcher can reach outside its process.
#[derive(Clone, Debug)]
pub struct MirrorLinks {
    pub source: SharedSource,
    /// The committed batches of tiered and diskless partitions by their end offset. This stands in for the download of a
    /// last batch that is no longer local.
    pub remote_batches: Rc<RefCell<BTreeMap<(PartitionId, Offset), BatchHeader>>>,
}

impl MirrorLinks {
    /// Creates the source of a run's mirror.
    #[must_use]
    pub fn new(plan: MirrorPlan, seed: u64) -> Self {
        Self {
            source: Rc::new(RefCell::new(Source::new(plan, seed))),
            remote_batches: Rc::default(),
        }
    }
}

/// A partition that this broker mirrors.
pub(super) struct MirroredLeader {
    pub epoch: LeaderEpoch,
    /// Tells the tasks of this state from those of an earlier one, for example from before a pause.
    pub number: u64,
    pub state: MirrorPartition,
    pub has_task: bool,
}

/// A response of the source that arrives, or a write that reaches the log.
pub(super) enum MirrorTask {
    Metadata(Option<SourcePartition>),
    Offsets(StepId, Result<Range<Offset>, Problem>),
    Fetched(StepId, Result<Fetched, Problem>),
    TombstoneRetention(Duration),
    Write(StepId, Write),
}
