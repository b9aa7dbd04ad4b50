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

use super::waits::Place;
use crate::chance::Chance;
use crate::fact::OffsetKey;
use crate::message::CallKey;

/// How the coordinator is configured.
#[derive(Clone, Debug)]
pub struct GroupConfig {
    /// For every shard.
    pub settings: Settings,
    /// `offsets.commit.timeout.ms`
    pub patience: Duration,
    /// Where its delays come from.
    pub seed: u64,
}

/// The coordinator's part of a process.
pub(super) struct Groups {
    pub config: GroupConfig,
    pub posts: CoordinatorContexts,
    /// The image that was last looked at for posts.
    pub seen: Arc<Image>,
    pub slots: BTreeMap<PartitionId, Slot>,
    pub following: BTreeMap<WaiterId, Following>,
    pub next_reply: u64,
    pub next_newcomer: u64,
    pub looked_at: Moment,
    pub chance: Chance,
}

/// A partition that this broker leads.
pub(super) struct Slot {
    pub kind: CoordinatorType,
    pub post: CoordinatorContext,
    pub loading: Option<Loading>,
    pub waiting: BTreeMap<ReplyId, Asker>,
    /// What is to be appended.
    pub outgoing: Vec<(WriteId, WriteEntry)>,
    /// What is in the log, and nobody waits for any longer.
    pub overdue: Vec<Following>,
}

/// A log that is read, and not known to be committed.
pub(super) struct Loading {
    pub shard: Shard,
    pub end: Offset,
}

/// Who waits for a post.
pub(super) enum Asker {
    Client(Place, Asked),
    /// A partition's, for a verification.
    Leader(CallKey),
    /// A transaction's, for a marker.
    Coordinator(CallKey),
}

/// What judges are told of an answer.
pub(super) enum Asked {
    /// Nothing.
    AsItIs,
    Commit(Vec<(OffsetKey, String)>),
    Fetch(Vec<OffsetKey>),
}

/// An append of a post.
pub(super) struct Following {
    pub partition: PartitionId,
    pub under: LeaderEpoch,
    pub writes: Vec<WriteId>,
    pub end: Offset,
}

/// A batch of whole writes on its way to the log.
pub(super) struct Built {
    pub batch: Batch,
    pub transaction: Option<TxnAppend>,
    pub writes: Vec<WriteId>,
    /// Committed offsets among its records: which record, of what, and the commit's own name.
    pub offsets: Vec<(i64, OffsetKey, String)>,
}

impl Groups {
    pub fn new(config: GroupConfig, process: &str) -> Self {
        Self {
            posts: CoordinatorContexts::default(),
            seen: Arc::default(),
            slots: BTreeMap::new(),
            following: BTreeMap::new(),
            next_reply: 0,
            next_newcomer: 0,
            looked_at: Moment::START,
            chance: Chance::of(config.seed, &format!("groups of {process}")),
            config,
        }
    }

    /// When a post looks at the time.
    pub fn next_tick(&self) -> Option<Moment> {
        self.slots.values().filter_map(|slot| slot.post.next_tick()).min()
    }

    /// The post at this place, where it still is that of this leadership.
    pub fn under(&mut self, place: PartitionId, under: LeaderEpoch) -> Option<&mut Slot> {
        self.slots
            .get_mut(&place)
            .filter(|slot| slot.post.leader_epoch() == under)
    }
}
