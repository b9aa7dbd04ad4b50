//! The coordinator state of a broker process: its partitions, waiting callers and pending writes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{
    CoordinatorContext, CoordinatorContexts, CoordinatorType, Record, Settings, Shard, WriteEntry,
};
use broker_core::group::{MemberId, OffsetValue};
use broker_core::produce::WaiterId;
use broker_core::shard::{BatchLimit, ReplyId, WriteId};
use broker_core::share::ShareConfig;
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use metadata::image::Image;
use partition_log::{FullScan, TxnAppend};
use wire::batch::Batch;

use super::pending::RequestKey;
use super::stored_members::StoredMembers;
use super::tiering::RemoteScan;
use crate::message::CallKey;
use crate::observation::OffsetKey;
use crate::plan::ConsumerGroupPlan;
use crate::rng::Rng;

/// Coordinator configuration.
#[derive(Clone, Debug)]
pub struct CoordinatorConfig {
    /// For every shard.
    pub settings: Settings,
    /// `offsets.commit.timeout.ms`
    pub write_timeout: Duration,
    /// If set, a fenced producer's offsets are not verified with its transaction coordinator.
    pub skips_verification: bool,
    pub consumer_group: Option<ConsumerGroupPlan>,
    pub has_streams_group: bool,
    pub share_config: Option<ShareConfig>,
    /// Seed for scheduling delays.
    pub seed: u64,
}

/// All coordinators of one broker process.
pub(super) struct Coordinators {
    pub config: CoordinatorConfig,
    pub contexts: CoordinatorContexts,
    /// The last image checked for coordinator partitions.
    pub last_image: Arc<Image>,
    pub runtimes: BTreeMap<PartitionId, CoordinatorRuntime>,
    pub appends: BTreeMap<WaiterId, PendingAppend>,
    /// This outlives a partition's runtime, because a queued write can reach the log after the resignation.
    pub stored_members: BTreeMap<PartitionId, StoredMembers>,
    pub next_reply: u64,
    pub next_member: u64,
    pub last_tick: Moment,
    /// The last time at which the process was paused or its disk was slow.
    pub last_stalled: Duration,
    pub rng: Rng,
}

/// A coordinator partition that this broker leads.
pub(super) struct CoordinatorRuntime {
    pub kind: CoordinatorType,
    pub context: CoordinatorContext,
    /// A load that waits for the object store.
    pub scan: Option<(RemoteScan, FullScan)>,
    pub loading: Option<LoadedShard>,
    pub waiting: BTreeMap<ReplyId, WaitingRequest>,
    /// Writes waiting to be appended.
    pub outgoing: Vec<(WriteId, WriteEntry)>,
    /// Appends that are in the log but have timed out.
    pub overdue: Vec<PendingAppend>,
    pub batch_limit: BatchLimit,
    /// The log end offset when a share coordinator started its last round of snapshots.
    pub prune_offset: Offset,
}

impl CoordinatorRuntime {
    /// Gives the coordinator the inputs that can change between its steps, and returns it.
    pub fn prepare_step(&mut self, image: &Arc<Image>) -> &mut CoordinatorContext {
        self.context.set_batch_limit(self.batch_limit);
        self.context.set_image(image);
        &mut self.context
    }
}

/// A replayed log that is not yet known to be committed.
pub(super) struct LoadedShard {
    pub shard: Shard,
    pub stored_members: StoredMembers,
    pub end: Offset,
}

/// A request that a coordinator has not yet responded to.
pub(super) struct WaitingRequest {
    pub caller: Caller,
    pub since: Duration,
    pub timeout: Duration,
}

/// A caller waiting for a coordinator's reply.
pub(super) enum Caller {
    Client(RequestKey, ReplyAudit),
    /// A partition leader, for a verification.
    Leader(CallKey),
    /// A transaction coordinator, for a marker.
    Coordinator(CallKey),
    /// A partition leader or a group coordinator, for the state of a share partition.
    ShareClient(CallKey),
    /// A task of this broker, which ignores the reply.
    Task,
}

/// The details of a reply to report to the checkers.
pub(super) enum ReplyAudit {
    Skip,
    Commit(Vec<(OffsetKey, String)>),
    Fetch(Vec<OffsetKey>),
    /// The SyncGroup request of this member of the consumer group.
    Sync(MemberId),
}

/// A coordinator append that awaits replication.
pub(super) struct PendingAppend {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub writes: Vec<WriteId>,
    pub end: Offset,
}

/// A batch of whole writes, ready to append.
pub(super) struct WriteBatch {
    pub batch: Batch,
    pub transaction: Option<TxnAppend>,
    pub writes: Vec<WriteId>,
    /// The offset commits in the batch: record index, key and value.
    pub offsets: Vec<(i64, OffsetKey, OffsetValue)>,
    /// The records that are not offset commits.
    pub other_records: Vec<Record>,
}

impl Coordinators {
    /// Creates the state with no coordinator partitions.
    pub fn new(config: CoordinatorConfig, process: &str) -> Self {
        Self {
            contexts: CoordinatorContexts::default(),
            last_image: Arc::default(),
            runtimes: BTreeMap::new(),
            appends: BTreeMap::new(),
            stored_members: BTreeMap::new(),
            next_reply: 0,
            next_member: 0,
            last_tick: Moment::START,
            last_stalled: Duration::ZERO,
            rng: Rng::new(config.seed, &format!("groups of {process}")),
            config,
        }
    }

    /// Returns the earliest timer of any coordinator.
    pub fn next_tick(&self) -> Option<Moment> {
        self.runtimes
            .values()
            .filter_map(|slot| slot.context.next_tick())
            .min()
    }

    /// Returns the runtime of a partition if it is still in this leader epoch.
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
