//! The tiered storage state of a broker process.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use ids::{BrokerId, LeaderEpoch, MetadataOffset, Moment, Offset, PartitionId};
use metadata::image::Image;
use metadata::remote::PackPosition;
use partition_log::ScratchLog;
use remote_log::format::CopiedSegment;
use remote_log::{
    Collector, CommitQueue, Download, LeaderTask, PackQueue, RemoteCache, RequestKind, StoreHealth,
    WalManager, WalTicket,
};

use crate::event_queue::EventQueue;
use crate::message::CallKey;
use crate::plan::TieringPlan;
use crate::rng::Rng;
use crate::store::StoreCall;

/// The state machines, and the requests that they wait for. It stays empty in a run without tiered topics.
pub struct Tiering {
    /// The image with which the tasks were last woken.
    pub(super) image: Arc<Image>,
    pub(super) cache: RemoteCache,
    pub(super) collector: Collector,
    /// `None` while the collector has a step in flight.
    pub(super) collector_wakes_at: Option<Moment>,
    pub(super) leaders: BTreeMap<PartitionId, RunningTask>,
    pub(super) restarts: BTreeMap<PartitionId, PendingRestart>,
    /// Set in a run with diskless topics.
    pub(super) wal: Option<WalManager>,
    /// The next offset of the image in the manager's last poll. `None` if something has happened since.
    pub(super) wal_polled_with: Option<MetadataOffset>,
    /// The takeovers that wait for a restart point, each with its deadline.
    pub(super) wal_restarts: Vec<(WalTicket, PartitionId, LeaderEpoch, Moment)>,
    pub(super) commits: CommitQueue<Waiter>,
    pub(super) packs: PackQueue<Waiter>,
    /// One for each [`RequestKind`].
    pub(super) pools: [RequestPool; 4],
    pub(super) calls: BTreeMap<CallKey, Call>,
    /// Failed requests that keep their place in a pool, by the process's time.
    pub(super) backoffs: EventQueue<StartedRequest>,
}

pub(super) struct RunningTask {
    pub epoch: LeaderEpoch,
    pub task: LeaderTask,
    /// The log in which the task compacts.
    pub scratch: Option<ScratchLog>,
    /// `None` while a step is in flight.
    pub wakes_at: Option<Moment>,
}

/// A follower that waits for the point at which its log continues the remote log.
#[derive(Clone, Copy)]
pub(super) struct PendingRestart {
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
    /// `None` until the leader has responded.
    pub leader_local_start: Option<Offset>,
    pub deadline: Moment,
}

#[derive(Default)]
pub(super) struct RequestPool {
    pub health: StoreHealth,
    pub waiting: VecDeque<(StoreCall, Waiter)>,
}

/// The receiver of an outcome.
pub(super) enum Waiter {
    Leader(PartitionId, LeaderEpoch),
    Copy(PartitionId, LeaderEpoch, Box<CopiedSegment>),
    Collector,
    Download(Download),
    Wal(WalTicket),
    /// The senders of the items in a pack.
    Pack(Vec<(Waiter, PackPosition)>),
}

pub(super) struct StartedRequest {
    pub kind: RequestKind,
    pub number: u64,
    pub waiter: Waiter,
}

/// A request that awaits its response.
pub(super) enum Call {
    Store(Box<StartedRequest>),
    Commit(Vec<Waiter>),
    LocalStart(PartitionId, LeaderEpoch),
}

impl Tiering {
    /// Creates the state of a new process. Without a plan, the broker has no object store.
    pub fn new(me: BrokerId, plan: Option<TieringPlan>, rng: &mut Rng) -> Self {
        let settings = plan.map(|plan| plan.settings).unwrap_or_default();
        Self {
            image: Arc::default(),
            cache: RemoteCache::new(settings),
            collector: Collector::new(me, settings),
            collector_wakes_at: None,
            leaders: BTreeMap::new(),
            restarts: BTreeMap::new(),
            wal: plan
                .and_then(|plan| plan.diskless)
                .map(|plan| WalManager::new(me, plan.wal, rng.next_u64())),
            wal_polled_with: None,
            wal_restarts: Vec::new(),
            commits: CommitQueue::default(),
            packs: PackQueue::new(settings),
            pools: Default::default(),
            calls: BTreeMap::new(),
            backoffs: EventQueue::default(),
        }
    }

    /// Returns true if tiered storage has sent this request.
    pub fn has_call(&self, call: CallKey) -> bool {
        self.calls.contains_key(&call)
    }

    /// Returns true if appends to diskless partitions must be rejected.
    pub fn is_wal_backlogged(&self) -> bool {
        self.wal.as_ref().is_some_and(|it| it.status().is_backlogged)
    }

    /// Returns when the next task or request is due.
    pub fn next_tick(&self) -> Option<Moment> {
        let timers = [
            self.collector_wakes_at,
            self.commits.due_at(),
            self.packs.due_at(),
            self.wal.as_ref().and_then(WalManager::next_poll_at),
            self.backoffs.next_at().map(Moment::from_start),
        ];
        let timers = timers
            .into_iter()
            .chain(self.leaders.values().map(|it| it.wakes_at))
            .flatten();
        timers.chain(self.restarts.values().map(|it| it.deadline)).min()
    }

    pub(super) fn enqueue(&mut self, call: StoreCall, waiter: Waiter) {
        self.pools[call.kind() as usize].waiting.push_back((call, waiter));
    }

    /// Ends the wait of a partition's task, unless it has a step in flight.
    pub(super) fn wake_leader(&mut self, partition: PartitionId, now: Moment) {
        if let Some(running) = self.leaders.get_mut(&partition) {
            running.wakes_at = running.wakes_at.and(Some(now));
        }
    }
}
