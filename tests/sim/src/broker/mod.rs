//! A simulated broker process: the production state machines and log, with the glue that the real shell provides.
//!
//! This module must not decide anything. `broker-core` interprets events, and `partition-log` interprets bytes.

mod cleaner;
mod consumer_groups;
mod coordinator_log;
mod coordinator_state;
mod coordinators;
mod dirs;
mod dispatch;
mod fetch_handler;
mod follower;
mod groups;
mod lifecycle;
mod lineage_file;
mod log_mover;
mod metadata_loader;
mod mirror_fetcher;
mod mirror_state;
mod mounts;
mod outbound;
mod overdue_requests;
mod partition;
mod partitions;
mod pending;
mod produce;
mod retention;
mod rollback;
mod share_calls;
mod share_delivery;
mod share_partitions;
mod share_state;
mod stored_members;
mod tiering;
mod transactions;
mod witness_probe;

pub use self::lineage_file::LineageFile;
pub use self::mirror_state::MirrorLinks;
pub use self::partition::{keyed_batch, log_end_position};
pub use self::share_state::{list_batches, list_remote_batches};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use broker_core::alter_partition::AlterPartitionManager;
use broker_core::group::{AssignmentJob, RegexMatches};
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
use ids::{BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, Moment, PartitionId, Uuid};
use metadata::image::Image;
use metadata::witness_report::WitnessReport;
use partition_log::{
    CleanerLimits, CleaningPass, DirOwner, LogConfig, LogDirError, SegmentReplacement, SyncJob,
    TopicPartition, VerificationGuard,
};
use remote_log::{EncodeJob, LogCommand, WalTicket};

pub use self::coordinator_state::CoordinatorConfig;
use self::coordinator_state::{Coordinators, WriteBatch};
use self::dirs::LogDirs;
use self::mirror_state::{MirrorTask, MirroredLeader};
use self::partition::LocalPartition;
use self::pending::{Connection, DelayedFetch, FollowerWrite, HeldProduce, InFlight, LogMoves, RequestKey};
use self::share_state::{ShareState, ShareTask};
use self::tiering::Tiering;
use crate::event_queue::EventQueue;
use crate::message::{CallKey, NodeId, StreamKey};
use crate::node::{Exit, Output, SimTime};
use crate::observation::{Incarnation, Observation};
use crate::plan::{RetentionPlan, TieringPlan};
use crate::rng::Rng;

/// The cluster ID of every run.
pub const CLUSTER: &str = "sim-cluster";

/// Broker configuration.
#[derive(Clone, Debug)]
pub struct Config {
    pub me: BrokerId,
    /// The feature levels that its release supports.
    pub levels: metadata::feature::SupportedFeatures,
    pub controllers: Vec<ControllerId>,
    pub lineage: LineageFile,
    /// If set, a controller that lacks the broker's lineage ends its metadata stream. Runs without a rollback leave this
    /// off, so that they cover a controller that is behind the broker.
    pub checks_lineage: bool,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// If set, the broker probes its neighbours and leaves a controller that has been replaced.
    pub is_witness: bool,
    /// Lifecycle timeouts and intervals.
    pub timing: LifecycleConfig,
    /// `metadata.max.idle.interval.ms`.
    pub idle_interval: Duration,
    pub log: LogConfig,
    /// Configuration of compacted logs, if the run has any.
    pub compacted_log: Option<LogConfig>,
    pub cleaner: Option<CleanerLimits>,
    pub retention: Option<RetentionPlan>,
    pub tiering: Option<TieringPlan>,
    pub mirror: Option<MirrorLinks>,
    /// The static configuration, which has the defaults of tiered topics.
    pub node: Arc<metadata::config::NodeConfig>,
    /// If set, logs move between log directories during the run.
    pub moves_logs: bool,
    pub checkpoint_interval: Duration,
    /// Maximum duration of a write on a healthy disk.
    pub write_max: Duration,
    /// Group and transaction coordinator settings, if the run uses them.
    pub coordinators: Option<CoordinatorConfig>,
}

/// Deferred work inside the process.
enum Task {
    /// A lane applies an image.
    Lane(usize, Arc<Image>),
    /// A produced batch reaches the log.
    Produce(RequestKey, Option<VerificationGuard>),
    /// Fetched batches, or a truncation, reach the log.
    FollowerWrite(FollowerWrite),
    /// A log is synced.
    Sync(PartitionId, SyncJob),
    /// Retries opening a log after a full disk.
    RetryOpen(PartitionId),
    /// Checkpoints are written.
    Checkpoint,
    /// The log cleaner takes a step.
    Clean,
    /// Segments past their retention are deleted.
    Retention,
    /// The log mover takes a step.
    MoveLogs,
    /// Updates the coordinators from the latest image.
    UpdateCoordinators,
    /// Replays the log of a coordinator partition.
    LoadCoordinator(PartitionId, LeaderEpoch),
    /// Batches a coordinator's queued writes.
    SendWrites(PartitionId, LeaderEpoch),
    /// Appends a coordinator's batch.
    AppendWrites(PartitionId, LeaderEpoch, Box<WriteBatch>),
    /// A coordinator's wait for the ISR times out.
    WriteTimeout(WaiterId),
    /// Computes a consumer group's target assignment.
    Assign(PartitionId, LeaderEpoch, Box<AssignmentJob>),
    /// The lookup of a consumer group's regular expressions ends.
    RegexesResolved(RegexMatches),
    /// A marker reaches the log.
    AppendMarker(CallKey, PartitionId, TxnMarker),
    /// Notifies a coordinator of markers that were not sent to any broker.
    MarkerResult((PartitionId, LeaderEpoch), MarkerResult),
    Share(ShareTask),
    /// The mirrored partitions start their next steps.
    PollMirror,
    /// A step of the mirrored partition with this number ends.
    Mirror(PartitionId, u64, MirrorTask),
    /// The next object of the write-ahead log is read from the logs.
    EncodeWal(WalTicket, EncodeJob),
    /// A command reaches the log of a diskless partition.
    LogCommand(WalTicket, (PartitionId, LeaderEpoch), LogCommand),
}

/// A broker's process.
pub struct Broker {
    config: Config,
    incarnation: Incarnation,
    id: IncarnationId,
    started: Duration,
    rng: Rng,
    dirs: LogDirs,
    /// Failed directories that have not been reported yet.
    failed: Vec<dirs::DirIndex>,
    /// Directories whose disks are full. `reported_full` is the set last reported.
    full: BTreeSet<dirs::DirIndex>,
    reported_full: BTreeSet<dirs::DirIndex>,
    lifecycle: BrokerLifecycle,
    last_epoch: Option<BrokerEpoch>,
    /// The logs to report with every registration, once a controller has asked for them.
    rejoin_logs: Option<metadata::rollback::StoredLogs>,
    loader: MetadataLoader,
    witness: Witness,
    witness_reports: Vec<WitnessReport>,
    /// The image that each lane has applied.
    lanes: Vec<Arc<Image>>,
    /// The last image that all lanes have applied.
    applied: Arc<Image>,
    /// The time at which each lane can apply its next image.
    lanes_free_at: Vec<Duration>,
    partitions: BTreeMap<PartitionId, LocalPartition>,
    owners: LogOwners<TopicPartition>,
    /// Partitions whose log could not be opened on a full disk, with their assignment and image.
    unopened: BTreeMap<PartitionId, (ReplicaAssignment, Arc<Image>)>,
    /// Logs of removed replicas that a full disk has kept from being deleted.
    undeleted: BTreeMap<PartitionId, (partition_log::TopicPartition, dirs::DirIndex)>,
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
    /// Produce requests waiting for replication, with the result that they get afterwards.
    delayed_produces: BTreeMap<RequestKey, (PendingProduce, pending::AppendResult)>,
    /// Markers waiting for replication, with the call that requested each.
    pending_markers: BTreeMap<WaiterId, CallKey>,
    next_waiter: u64,
    held_produces: Vec<HeldProduce>,
    delayed_fetches: VecDeque<DelayedFetch>,
    coordinators: Option<Coordinators>,
    share: ShareState,
    tiering: Tiering,
    mirrored: BTreeMap<PartitionId, MirroredLeader>,
    moves: LogMoves,
    cleaner_run: Option<CleanerRun>,
    /// If set, the cleaner starts no new pass.
    pub cleaner_paused: bool,
    tasks: EventQueue<Task>,
    disk_free_at: Duration,
    /// Extra latency for every write, to simulate a slow disk.
    pub disk_delay: Duration,
    stopped: bool,
}

/// A compaction pass in progress.
struct CleanerRun {
    partition: PartitionId,
    cleaning: CleaningPass,
    /// Segments written but not yet swapped into the log.
    written: Option<SegmentReplacement>,
}

impl Broker {
    /// Starts a process on its disks, one per log directory.
    ///
    /// # Errors
    /// A log directory cannot be used.
    pub fn start(
        config: Config,
        disks: Vec<SimDisk>,
        boot: u32,
        now: Duration,
        mut rng: Rng,
    ) -> Result<Self, LogDirError> {
        let dirs = LogDirs::open(disks, rng.next_u64(), &owner(config.me))?;
        let lanes = NonZeroUsize::new(2).expect("two is not zero");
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
            rejoin_logs: None,
            witness: Witness::new(config.me, config.timing.session_timeout, Moment::START),
            witness_reports: Vec::new(),
            loader: loader.with_incarnation(config.me, id),
            lanes: vec![Arc::default(); lanes.get()],
            applied: Arc::default(),
            lanes_free_at: vec![now; lanes.get()],
            partitions: BTreeMap::new(),
            owners: LogOwners::default(),
            unopened: BTreeMap::new(),
            undeleted: BTreeMap::new(),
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
            share: ShareState::default(),
            tiering: Tiering::new(config.me, config.tiering, &mut rng),
            mirrored: BTreeMap::new(),
            moves: LogMoves::default(),
            cleaner_run: None,
            cleaner_paused: false,
            tasks: periodic_tasks(&config, now),
            disk_free_at: now,
            disk_delay: Duration::ZERO,
            stopped: false,
            rng,
            config,
        })
    }

    /// Converts simulation time to this process's clock.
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

    /// Returns the time at which the next write completes. Writes are serialized.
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

    /// Returns the replicas and their logs, for the checkers.
    pub fn partitions(
        &self,
    ) -> impl Iterator<Item = (PartitionId, &broker_core::replica::Replica, &partition_log::Log)> {
        self.partitions
            .iter()
            .map(|(id, local)| (*id, &local.replica, &local.log))
    }

    /// Returns the published metadata image.
    pub fn image(&self) -> &Arc<Image> {
        self.loader.published()
    }

    /// Returns true if a log directory has failed or a log could not be reported, which needs a restart by an operator.
    pub fn has_failed_directory(&self) -> bool {
        self.dirs.any_failed() || self.rejoin_logs.as_ref().is_some_and(|it| it.is_incomplete)
    }

    /// Returns the lifecycle state.
    pub fn phase(&self) -> &BrokerState {
        self.lifecycle.state()
    }

    /// Returns the time since the process started.
    pub fn uptime(&self, now: Duration) -> Duration {
        now.saturating_sub(self.started)
    }

    /// Returns the broker epoch, once registered.
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        self.lifecycle.epoch()
    }

    fn wall(at: SimTime) -> WallMs {
        WallMs(at.wall_ms)
    }
}

/// Schedules the first run of each periodic task.
fn periodic_tasks(config: &Config, now: Duration) -> EventQueue<Task> {
    let mut tasks = EventQueue::default();
    tasks.schedule(now + config.checkpoint_interval, Task::Checkpoint);
    if config.cleaner.is_some() {
        tasks.schedule(now, Task::Clean);
    }
    if config.retention.is_some() || config.tiering.is_some() {
        tasks.schedule(now, Task::Retention);
    }
    if config.mirror.is_some() {
        tasks.schedule(now, Task::PollMirror);
    }
    if config.moves_logs {
        tasks.schedule(now, Task::MoveLogs);
    }
    tasks
}

fn owner(me: BrokerId) -> DirOwner {
    DirOwner {
        cluster_id: CLUSTER.to_owned(),
        node_id: me.0,
    }
}
