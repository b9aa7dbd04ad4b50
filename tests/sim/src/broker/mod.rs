//! A broker's process: the shipped step machines over the shipped log, with everything between them that its shell
//! would carry.
//!
//! Must not: decide anything. What an event means is asked of `broker-core`, what bytes mean of `partition-log`.

mod cleaning;
mod coordinating;
mod dirs;
mod fetching;
mod following;
mod group_log;
mod groups;
mod hosted;
mod life;
mod metadata_in;
mod partitions;
mod post_log;
mod posts;
mod producing;
mod reading;
mod transaction_log;
mod transactions;
mod turns;
mod waits;
mod witnessing;

pub use self::hosted::reach;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use broker_core::fetcher::ReplicaFetcher;
use broker_core::follow::{self, MetadataLoader};
use broker_core::lifecycle::{self, BrokerLifecycle};
use broker_core::names::LogOwners;
use broker_core::produce::{PendingProduce, WaiterId};
use broker_core::producer_ids::ProducerIdManager;
use broker_core::proposals::AlterPartitionManager;
use broker_core::replica::ReplicaAssignment;
use broker_core::transaction::{MarkerResult, TxnMarker};
use broker_core::witness::Witness;
use host::{SimDisk, WallMs};
use ids::{
    BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, Moment, Offset, PartitionId, Uuid,
};
use metadata::image::Image;
use metadata::testimony::WitnessReport;
use partition_log::{
    CleanerLimits, CleaningPass, DirOwner, LogConfig, LogDirError, SegmentReplacement, SyncJob,
    TopicPartition, VerificationGuard,
};

use self::dirs::Dirs;
use self::hosted::Hosted;
pub use self::posts::GroupConfig;
use self::posts::{Built, Groups};
use self::waits::{Connection, Errand, Held, Parked, Place, Work};
use crate::agenda::Agenda;
use crate::chance::Chance;
use crate::fact::{Fact, Incarnation};
use crate::message::{CallKey, NodeId, StreamKey};
use crate::node::{At, Exit, Output};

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
    pub timing: lifecycle::LifecycleConfig,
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
    pub groups: Option<GroupConfig>,
}

/// What is to be done inside the process a little later.
enum Later {
    /// A lane takes in an image.
    Lane(usize, Arc<Image>),
    /// A produced batch reaches the log.
    Produce(Place, Option<VerificationGuard>),
    /// Fetched batches, or a truncation, reach the log.
    Follow(Work),
    /// A log is synced.
    Sync(PartitionId, SyncJob),
    /// A log that found no room is tried again.
    OpenAgain(PartitionId),
    /// Checkpoints are written.
    Checkpoint,
    /// The log cleaner takes a step.
    Clean,
    /// The coordinators look for posts.
    LookForPosts,
    /// The log of a post is read.
    LoadPost(PartitionId, LeaderEpoch),
    /// What a post decided is sent off.
    SendWrites(PartitionId, LeaderEpoch),
    /// It reaches the log.
    AppendWrites(PartitionId, LeaderEpoch, Box<Built>),
    /// A post has waited long enough for the in-sync replicas.
    GroupPatience(WaiterId),
    /// A marker reaches the log.
    Mark(CallKey, PartitionId, TxnMarker),
    /// A post hears of markers that went to nobody.
    Marked((PartitionId, LeaderEpoch), MarkerResult),
}

/// A broker's process.
pub struct Broker {
    config: Config,
    incarnation: Incarnation,
    id: IncarnationId,
    started: Duration,
    chance: Chance,
    dirs: Dirs,
    /// Directories that failed, and of which nobody was told yet.
    failed: Vec<dirs::Place>,
    /// Directories whose disks have no room, and of which of them the controllers are told.
    full: BTreeSet<dirs::Place>,
    told_full: BTreeSet<dirs::Place>,
    lifecycle: BrokerLifecycle,
    last_epoch: Option<BrokerEpoch>,
    follower: MetadataLoader,
    witness: Witness,
    testimony: Vec<WitnessReport>,
    /// The image that each lane has carried out.
    lanes: Vec<Arc<Image>>,
    /// The last one that all of them had.
    applied: Arc<Image>,
    /// When each lane is free to take in the next.
    lanes_free_at: Vec<Duration>,
    hosted: BTreeMap<PartitionId, Hosted>,
    owners: LogOwners<TopicPartition>,
    /// Partitions whose log found no room, and what the image said of them.
    unopened: BTreeMap<PartitionId, (ReplicaAssignment, Arc<Image>)>,
    fetchers: BTreeMap<BrokerId, ReplicaFetcher>,
    proposals: AlterPartitionManager,
    producer_ids: ProducerIdManager,
    errands: BTreeMap<CallKey, Errand>,
    session: Option<StreamKey>,
    follow_stream: Option<(StreamKey, follow::StreamId)>,
    next_number: u64,
    next_session: usize,
    next_follow: usize,
    active: Option<ControllerId>,
    connections: BTreeMap<StreamKey, Connection>,
    waiters: BTreeMap<WaiterId, Place>,
    /// Produce requests that wait for replicas, with the offset of their first record and the one behind their last.
    pendings: BTreeMap<Place, (PendingProduce, Offset, Offset)>,
    /// Markers that do, and who asked for them.
    marking: BTreeMap<WaiterId, CallKey>,
    next_waiter: u64,
    held: Vec<Held>,
    parked: VecDeque<Parked>,
    groups: Option<Groups>,
    round: Option<Round>,
    /// The log cleaner begins nothing.
    pub cleaner_rests: bool,
    later: Agenda<Later>,
    disk_free_at: Duration,
    /// Every write takes this much longer: the disk is slow.
    pub disk_penalty: Duration,
    stopped: bool,
}

/// A cleaning that is on its way.
struct Round {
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
        mut chance: Chance,
    ) -> Result<Self, LogDirError> {
        let dirs = Dirs::open(disks, chance.bits(), &owner(config.me))?;
        let lanes = NonZeroUsize::new(2).expect("two is not zero");
        let mut later = Agenda::default();
        later.put(now + config.checkpoint_interval, Later::Checkpoint);
        if config.cleaner.is_some() {
            later.put(now, Later::Clean);
        }
        let id = IncarnationId(Uuid::from_random_bits(chance.wide_bits()));
        let incarnation = Incarnation {
            broker: config.me,
            boot,
        };
        let cluster = Some(CLUSTER.to_owned());
        let follower = MetadataLoader::new(cluster, lanes, config.idle_interval, Moment::START);
        Ok(Self {
            groups: (config.groups.clone()).map(|it| Groups::new(it, &format!("{incarnation:?}"))),
            incarnation,
            id,
            started: now,
            dirs,
            failed: Vec::new(),
            full: BTreeSet::new(),
            told_full: BTreeSet::new(),
            lifecycle: BrokerLifecycle::new(config.timing, Moment::START),
            last_epoch: None,
            witness: Witness::new(config.me, config.timing.session_timeout, Moment::START),
            testimony: Vec::new(),
            follower: follower.with_incarnation(config.me, id),
            lanes: vec![Arc::default(); lanes.get()],
            applied: Arc::default(),
            lanes_free_at: vec![now; lanes.get()],
            hosted: BTreeMap::new(),
            owners: LogOwners::default(),
            unopened: BTreeMap::new(),
            fetchers: BTreeMap::new(),
            proposals: AlterPartitionManager::default(),
            producer_ids: ProducerIdManager::default(),
            errands: BTreeMap::new(),
            session: None,
            follow_stream: None,
            next_number: u64::from(boot) << 32,
            next_session: boot as usize,
            next_follow: boot as usize + 1,
            active: None,
            connections: BTreeMap::new(),
            waiters: BTreeMap::new(),
            pendings: BTreeMap::new(),
            marking: BTreeMap::new(),
            next_waiter: 0,
            held: Vec::new(),
            parked: VecDeque::new(),
            round: None,
            cleaner_rests: false,
            later,
            disk_free_at: now,
            disk_penalty: Duration::ZERO,
            stopped: false,
            chance,
            config,
        })
    }

    /// Its own moment at a moment of the world.
    fn now(&self, at: At) -> Moment {
        Moment::from_start(at.world.saturating_sub(self.started))
    }

    fn world(&self, moment: Moment) -> Duration {
        self.started + moment.since_start()
    }

    fn node(&self) -> NodeId {
        NodeId::Broker(self.config.me.0)
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    fn stream(&mut self) -> StreamKey {
        StreamKey {
            opener: self.node(),
            number: self.number(),
        }
    }

    fn call(&mut self) -> CallKey {
        CallKey {
            asker: self.node(),
            number: self.number(),
        }
    }

    /// The moment at which the next write reaches the disk; writes reach it one after the other.
    fn write_at(&mut self, at: At) -> Duration {
        let cost = self.chance.span(Duration::ZERO, self.config.write_max) + self.disk_penalty;
        self.disk_free_at = self.disk_free_at.max(at.world) + cost;
        self.disk_free_at
    }

    fn alarm(&self, what: String, out: &mut Vec<Output>) {
        out.push(Output::Fact(Fact::Alarm {
            by: format!("{:?}", self.incarnation),
            what,
        }));
    }

    fn fail(&mut self, why: String, out: &mut Vec<Output>) {
        if !self.stopped {
            self.stopped = true;
            out.push(Output::Exit(Exit::Failed(why)));
        }
    }

    /// The replicas and their logs, for the judges.
    pub fn hosted(
        &self,
    ) -> impl Iterator<Item = (PartitionId, &broker_core::replica::Replica, &partition_log::Log)> {
        self.hosted
            .iter()
            .map(|(id, hosted)| (*id, &hosted.replica, &hosted.log))
    }

    /// The image that it acts on.
    pub fn image(&self) -> &Arc<Image> {
        self.follower.published()
    }

    /// Whether a log directory does not work any more: an operator must start it again.
    pub fn has_failed_directory(&self) -> bool {
        self.dirs.any_failed()
    }

    /// Where it is in its life.
    pub fn phase(&self) -> &lifecycle::BrokerState {
        self.lifecycle.phase()
    }

    /// The epoch of its registration.
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        self.lifecycle.epoch()
    }

    fn wall(at: At) -> WallMs {
        WallMs(at.wall_ms)
    }
}

fn owner(me: BrokerId) -> DirOwner {
    DirOwner {
        cluster_id: CLUSTER.to_owned(),
        node_id: me.0,
    }
}
