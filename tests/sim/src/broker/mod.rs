//! A broker's process: the shipped step machines over the shipped log, with everything between them that its shell
//! would carry.
//!
//! Must not: decide anything. What an event means is asked of `broker-core`, what bytes mean of `partition-log`.

mod cleaner;
mod coordinator_log;
mod coordinator_state;
mod coordinators;
mod dirs;
mod dispatch;
mod fetch_handler;
mod follower;
mod groups;
mod lifecycle;
mod metadata_loader;
mod outbound;
mod partition;
mod partitions;
mod pending;
mod produce;
mod transactions;
mod witness_probe;

pub use self::partition::log_end_position;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use broker_core::alter_partition::AlterPartitionManager;
use broker_core::lifecycle::{BrokerLifecycle, BrokerState, LifecycleConfig};
use broker_core::log_ownership::LogOwners;
use broker_core::metadata_loader::MetadataLoader;
use broker_core::produce::{PendingProduce, WaiterId};
use broker_core::producer_ids::ProducerIdManager;
use broker_core::replica::ReplicaAssignment;
use broker_core::replica_fetcher::ReplicaFetcher;
use broker_core::transaction::{MarkerResult, TxnMarker};
use broker_core::witness::Witness;
use host::{SimDisk, WallMs};
use ids::{
    BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, Moment, Offset, PartitionId, Uuid,
};
use metadata::image::Image;
use metadata::witness_report::WitnessReport;
use partition_log::{
    CleanerLimits, CleaningPass, DirOwner, LogConfig, LogDirError, SegmentReplacement, SyncJob,
    TopicPartition, VerificationGuard,
};

pub use self::coordinator_state::CoordinatorConfig;
use self::coordinator_state::{Coordinators, WriteBatch};
use self::dirs::LogDirs;
use self::partition::LocalPartition;
use self::pending::{Connection, DelayedFetch, FollowerWrite, HeldProduce, InFlight, RequestKey};
use crate::event_queue::EventQueue;
use crate::message::{CallKey, NodeId, StreamKey};
use crate::node::{Exit, Output, SimTime};
use crate::observation::{Incarnation, Observation};
use crate::rng::Rng;

/// The cluster of every run.
pub const CLUSTER: &str = "sim-cluster";

/// How a broker is configured.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its id.
    pub me: BrokerId,
    /// What its release runs.
    pub levels: metadata::feature::SupportedFeatures,
    /// The controllers that it knows.
    pub controllers: Vec<ControllerId>,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// Whether it watches its neighbours, and leaves a controller that is replaced.
    pub is_witness: bool,
    /// The times of its life.
    pub timing: LifecycleConfig,
    /// `metadata.max.idle.interval.ms`.
    pub idle_interval: Duration,
    /// What its logs are configured with.
    pub log: LogConfig,
    /// What compacted logs are configured with, in a run that has some.
    pub compacted_log: Option<LogConfig>,
    /// What their cleaner may take.
    pub cleaner: Option<CleanerLimits>,
    /// Between two checkpoints.
    pub checkpoint_interval: Duration,
    /// How long a write takes at most while the disk is well.
    pub write_max: Duration,
    /// How it coordinates groups and transactions, where there are any.
    pub coordinators: Option<CoordinatorConfig>,
}

/// What is to be done inside the process a little later.
enum Task {
    /// A lane takes in an image.
    Lane(usize, Arc<Image>),
    /// A produced batch reaches the log.
    Produce(RequestKey, Option<VerificationGuard>),
    /// Fetched batches, or a truncation, reach the log.
    FollowerWrite(FollowerWrite),
    /// A log is synced.
    Sync(PartitionId, SyncJob),
    /// A log that found no room is tried again.
    RetryOpen(PartitionId),
    /// Checkpoints are written.
    Checkpoint,
    /// The log cleaner takes a step.
    Clean,
    /// The coordinators look for posts.
    UpdateCoordinators,
    /// The log of a post is read.
    LoadCoordinator(PartitionId, LeaderEpoch),
    /// What a post decided is sent off.
    SendWrites(PartitionId, LeaderEpoch),
    /// It reaches the log.
    AppendWrites(PartitionId, LeaderEpoch, Box<WriteBatch>),
    /// A post has waited long enough for the in-sync replicas.
    WriteTimeout(WaiterId),
    /// A marker reaches the log.
    AppendMarker(CallKey, PartitionId, TxnMarker),
    /// A post hears of markers that went to nobody.
    MarkerResult((PartitionId, LeaderEpoch), MarkerResult),
}

/// A broker's process.
pub struct Broker {
    config: Config,
    incarnation: Incarnation,
    id: IncarnationId,
    started: Duration,
    rng: Rng,
    dirs: LogDirs,
    /// Directories that failed, and of which nobody was told yet.
    failed: Vec<dirs::DirIndex>,
    /// Directories whose disks have no room, and of which of them the controllers are told.
    full: BTreeSet<dirs::DirIndex>,
    reported_full: BTreeSet<dirs::DirIndex>,
    lifecycle: BrokerLifecycle,
    last_epoch: Option<BrokerEpoch>,
    loader: MetadataLoader,
    witness: Witness,
    witness_reports: Vec<WitnessReport>,
    /// The image that each lane has carried out.
    lanes: Vec<Arc<Image>>,
    /// The last one that all of them had.
    applied: Arc<Image>,
    /// When each lane is free to take in the next.
    lanes_free_at: Vec<Duration>,
    partitions: BTreeMap<PartitionId, LocalPartition>,
    owners: LogOwners<TopicPartition>,
    /// Partitions whose log found no room, and what the image said of them.
    unopened: BTreeMap<PartitionId, (ReplicaAssignment, Arc<Image>)>,
    fetchers: BTreeMap<BrokerId, ReplicaFetcher>,
    alter_partition: AlterPartitionManager,
    producer_ids: ProducerIdManager,
    in_flight: BTreeMap<CallKey, InFlight>,
    session: Option<StreamKey>,
    metadata_stream: Option<(StreamKey, broker_core::metadata_loader::StreamId)>,
    last_id: u64,
    next_session: usize,
    next_loader_target: usize,
    active: Option<ControllerId>,
    connections: BTreeMap<StreamKey, Connection>,
    waiters: BTreeMap<WaiterId, RequestKey>,
    /// Produce requests that wait for replicas, with the offset of their first record and the one behind their last.
    delayed_produces: BTreeMap<RequestKey, (PendingProduce, Offset, Offset)>,
    /// Markers that do, and who asked for them.
    pending_markers: BTreeMap<WaiterId, CallKey>,
    next_waiter: u64,
    held_produces: Vec<HeldProduce>,
    delayed_fetches: VecDeque<DelayedFetch>,
    coordinators: Option<Coordinators>,
    cleaner_run: Option<CleanerRun>,
    /// The log cleaner begins nothing.
    pub cleaner_paused: bool,
    tasks: EventQueue<Task>,
    disk_free_at: Duration,
    /// Every write takes this much longer: the disk is slow.
    pub disk_delay: Duration,
    stopped: bool,
}

/// A cleaning that is on its way.
struct CleanerRun {
    partition: PartitionId,
    cleaning: CleaningPass,
    /// What it has written, and the log does not have yet.
    written: Option<SegmentReplacement>,
}

impl Broker {
    /// A process that starts on its disks, one for each log directory.
    ///
    /// # Errors
    /// When the directory cannot be used.
    pub fn start(
        config: Config,
        disks: Vec<SimDisk>,
        boot: u32,
        now: Duration,
        mut rng: Rng,
    ) -> Result<Self, LogDirError> {
        let dirs = LogDirs::open(disks, rng.next_u64(), &owner(config.me))?;
        let lanes = NonZeroUsize::new(2).expect("two is not zero");
        let mut tasks = EventQueue::default();
        tasks.schedule(now + config.checkpoint_interval, Task::Checkpoint);
        if config.cleaner.is_some() {
            tasks.schedule(now, Task::Clean);
        }
        let id = IncarnationId(Uuid::from_random_bits(rng.next_u128()));
        let incarnation = Incarnation {
            broker: config.me,
            boot,
        };
        let cluster = Some(CLUSTER.to_owned());
        let loader = MetadataLoader::new(cluster, lanes, config.idle_interval, Moment::START);
        Ok(Self {
            coordinators: (config.coordinators.clone())
                .map(|it| Coordinators::new(it, &format!("{incarnation:?}"))),
            incarnation,
            id,
            started: now,
            dirs,
            failed: Vec::new(),
            full: BTreeSet::new(),
            reported_full: BTreeSet::new(),
            lifecycle: BrokerLifecycle::new(config.timing, Moment::START),
            last_epoch: None,
            witness: Witness::new(config.me, config.timing.session_timeout, Moment::START),
            witness_reports: Vec::new(),
            loader: loader.with_incarnation(config.me, id),
            lanes: vec![Arc::default(); lanes.get()],
            applied: Arc::default(),
            lanes_free_at: vec![now; lanes.get()],
            partitions: BTreeMap::new(),
            owners: LogOwners::default(),
            unopened: BTreeMap::new(),
            fetchers: BTreeMap::new(),
            alter_partition: AlterPartitionManager::default(),
            producer_ids: ProducerIdManager::default(),
            in_flight: BTreeMap::new(),
            session: None,
            metadata_stream: None,
            last_id: u64::from(boot) << 32,
            next_session: boot as usize,
            next_loader_target: boot as usize + 1,
            active: None,
            connections: BTreeMap::new(),
            waiters: BTreeMap::new(),
            delayed_produces: BTreeMap::new(),
            pending_markers: BTreeMap::new(),
            next_waiter: 0,
            held_produces: Vec::new(),
            delayed_fetches: VecDeque::new(),
            cleaner_run: None,
            cleaner_paused: false,
            tasks,
            disk_free_at: now,
            disk_delay: Duration::ZERO,
            stopped: false,
            rng,
            config,
        })
    }

    /// Its own moment at a moment of the world.
    fn now(&self, at: SimTime) -> Moment {
        Moment::from_start(at.elapsed.saturating_sub(self.started))
    }

    fn sim_time_of(&self, moment: Moment) -> Duration {
        self.started + moment.since_start()
    }

    fn node(&self) -> NodeId {
        NodeId::Broker(self.config.me.0)
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn new_stream_key(&mut self) -> StreamKey {
        StreamKey {
            opener: self.node(),
            number: self.next_id(),
        }
    }

    fn new_call_key(&mut self) -> CallKey {
        CallKey {
            caller: self.node(),
            number: self.next_id(),
        }
    }

    /// The moment at which the next write reaches the disk; writes reach it one after the other.
    fn next_write_at(&mut self, at: SimTime) -> Duration {
        let cost = self.rng.duration(Duration::ZERO, self.config.write_max) + self.disk_delay;
        self.disk_free_at = self.disk_free_at.max(at.elapsed) + cost;
        self.disk_free_at
    }

    fn alarm(&self, message: String, out: &mut Vec<Output>) {
        out.push(Output::Observe(Observation::Alarm {
            by: format!("{:?}", self.incarnation),
            message,
        }));
    }

    fn fail(&mut self, reason: String, out: &mut Vec<Output>) {
        if !self.stopped {
            self.stopped = true;
            out.push(Output::Exit(Exit::Failed(reason)));
        }
    }

    /// The replicas and their logs, for the judges.
    pub fn partitions(
        &self,
    ) -> impl Iterator<Item = (PartitionId, &broker_core::replica::Replica, &partition_log::Log)> {
        self.partitions
            .iter()
            .map(|(id, local)| (*id, &local.replica, &local.log))
    }

    /// The image that it acts on.
    pub fn image(&self) -> &Arc<Image> {
        self.loader.published()
    }

    /// Whether a log directory does not work any more: an operator must start it again.
    pub fn has_failed_directory(&self) -> bool {
        self.dirs.any_failed()
    }

    /// Where it is in its life.
    pub fn phase(&self) -> &BrokerState {
        self.lifecycle.phase()
    }

    /// The epoch of its registration.
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        self.lifecycle.epoch()
    }

    fn wall(at: SimTime) -> WallMs {
        WallMs(at.wall_ms)
    }
}

fn owner(me: BrokerId) -> DirOwner {
    DirOwner {
        cluster_id: CLUSTER.to_owned(),
        node_id: me.0,
    }
}
