//! What the coordinators of a process hold: their posts, what they wait for, and what is on its way to their logs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{
    CoordinatorContext, CoordinatorContexts, CoordinatorType, Settings, Shard, WriteEntry,
};
use broker_core::produce::WaiterId;
use broker_core::shard::{ReplyId, WriteId};
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use metadata::image::Image;
use partition_log::TxnAppend;
use wire::batch::Batch;

use super::pending::RequestKey;
use crate::message::CallKey;
use crate::observation::OffsetKey;
use crate::rng::Rng;

/// How the coordinator is configured.
#[derive(Clone, Debug)]
pub struct CoordinatorConfig {
    /// For every shard.
    pub settings: Settings,
    /// `offsets.commit.timeout.ms`
    pub write_timeout: Duration,
    /// Where its delays come from.
    pub seed: u64,
}

/// The coordinator's part of a process.
pub(super) struct Coordinators {
    pub config: CoordinatorConfig,
    pub contexts: CoordinatorContexts,
    /// The image that was last looked at for posts.
    pub last_image: Arc<Image>,
    pub runtimes: BTreeMap<PartitionId, CoordinatorRuntime>,
    pub appends: BTreeMap<WaiterId, PendingAppend>,
    pub next_reply: u64,
    pub next_member: u64,
    pub last_tick: Moment,
    pub rng: Rng,
}

/// A partition that this broker leads.
pub(super) struct CoordinatorRuntime {
    pub kind: CoordinatorType,
    pub context: CoordinatorContext,
    pub loading: Option<LoadedShard>,
    pub waiting: BTreeMap<ReplyId, Caller>,
    /// What is to be appended.
    pub outgoing: Vec<(WriteId, WriteEntry)>,
    /// What is in the log, and nobody waits for any longer.
    pub overdue: Vec<PendingAppend>,
}

/// A log that is read, and not known to be committed.
pub(super) struct LoadedShard {
    pub shard: Shard,
    pub end: Offset,
}

/// Who waits for a post.
pub(super) enum Caller {
    Client(RequestKey, ReplyAudit),
    /// A partition's, for a verification.
    Leader(CallKey),
    /// A transaction's, for a marker.
    Coordinator(CallKey),
}

/// What judges are told of an answer.
pub(super) enum ReplyAudit {
    /// Nothing.
    Skip,
    Commit(Vec<(OffsetKey, String)>),
    Fetch(Vec<OffsetKey>),
}

/// An append of a post.
pub(super) struct PendingAppend {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub writes: Vec<WriteId>,
    pub end: Offset,
}

/// A batch of whole writes on its way to the log.
pub(super) struct WriteBatch {
    pub batch: Batch,
    pub transaction: Option<TxnAppend>,
    pub writes: Vec<WriteId>,
    /// Committed offsets among its records: which record, of what, and the commit's own name.
    pub offsets: Vec<(i64, OffsetKey, String)>,
}

impl Coordinators {
    pub fn new(config: CoordinatorConfig, process: &str) -> Self {
        Self {
            contexts: CoordinatorContexts::default(),
            last_image: Arc::default(),
            runtimes: BTreeMap::new(),
            appends: BTreeMap::new(),
            next_reply: 0,
            next_member: 0,
            last_tick: Moment::START,
            rng: Rng::new(config.seed, &format!("groups of {process}")),
            config,
        }
    }

    /// When a post looks at the time.
    pub fn next_tick(&self) -> Option<Moment> {
        self.runtimes
            .values()
            .filter_map(|slot| slot.context.next_tick())
            .min()
    }

    /// The post at this place, where it still is that of this leadership.
    pub fn runtime_at(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
    ) -> Option<&mut CoordinatorRuntime> {
        self.runtimes
            .get_mut(&partition)
            .filter(|slot| slot.context.leader_epoch() == leader_epoch)
    }
}
