//! The plan of a run, generated from its seed: topology, workload and fault schedule. Each run enables a random subset
//! of the options (swarm testing), so that rare combinations come up.

mod benign_faults;
mod consumer_group;
mod retention;
mod share_group;

pub use self::consumer_group::ConsumerGroupPlan;
pub use self::retention::RetentionPlan;
pub use self::share_group::ShareGroupPlan;

use std::time::Duration;

use broker_core::transaction::TransactionVersion;
use controller_core::feed;
use partition_log::{CleanerLimits, OffsetMapSize};

use crate::client::{MemberConfig, TxnProducerConfig};
use crate::network::LinkProfile;
use crate::rng::Rng;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// A process is killed while its host stays up.
    Crash,
    /// A host loses power: unsynced data is lost or torn.
    PowerLoss,
    /// A broker shuts down gracefully.
    CleanShutdown,
    /// A broker comes back with an empty disk.
    Wipe,
    /// A process is paused.
    Pause,
    /// A wall clock jumps.
    ClockJump,
    /// Messages go one way only.
    PartitionOneWay,
    /// A node is partitioned from all others.
    Isolate,
    /// A broker is partitioned from the controllers.
    PartitionControllers,
    /// Two brokers are partitioned from each other.
    PartitionBrokers,
    /// The quorum leader transfers leadership.
    TransferLeadership,
    /// The quorum core of the leader is rebuilt in its process.
    RestartInPlace,
    /// A controller is briefly partitioned from the others, so a leader's lease expires.
    ExpireLease,
    /// Proposals are briefly rejected.
    RefuseProposals,
    /// A disk is slow.
    SlowDisk,
    /// A disk is full.
    FullDisk,
    /// All brokers restart gracefully, one at a time.
    RollingRestart,
    /// A topic is deleted, and another one created under its name.
    DeleteTopic,
    /// A byte of a record in a log file is corrupted.
    BitRot,
    /// A topic's configuration changes.
    AlterConfigs,
    /// A disk fails a writeback and reports the error once.
    FailedSync,
    /// A disk has little free space left and then fills up.
    NearlyFullDisk,
    /// The disk of one log directory fails.
    BrokenDisk,
    /// All brokers shut down gracefully at the same time.
    StopAll,
    /// Partitions are reassigned. Some reassignments still in progress are later cancelled or redirected.
    Reassign,
    /// A broker crashes, with a power loss if allowed, at a write, sync or rename of a compaction pass.
    CleanerCrash,
    /// Brokers are upgraded and rolled back while the newer feature level is finalized, used and lowered.
    Upgrade,
    /// A partition loses its followers and then its leader, and has an unclean election.
    LoseIsr,
    /// Two hosts, each with its broker and controller, are partitioned from each other.
    PartitionHosts,
    /// The active controller's driver stalls while its quorum member keeps running.
    BusyController,
    /// Half of the brokers are restarted at once.
    RestartHalf,
    /// The controllers continue from an earlier point of the metadata log.
    Rollback,
    /// A broker is killed, and restarts without the `txnindex-checkpoint` files of its logs.
    LoseCheckpoints,
    /// A broker moves its logs to other log directories, and may crash at any write, sync or rename of a move.
    MoveLogs,
    /// A member of the consumer group restarts without revoking its partitions or leaving.
    MemberCrash,
    /// A worker of the share group restarts without acknowledging its records or leaving.
    WorkerCrash,
}

impl FaultKind {
    /// Every kind.
    pub const ALL: &[Self] = &[
        Self::Crash,
        Self::PowerLoss,
        Self::CleanShutdown,
        Self::Wipe,
        Self::Pause,
        Self::ClockJump,
        Self::PartitionOneWay,
        Self::Isolate,
        Self::PartitionControllers,
        Self::PartitionBrokers,
        Self::TransferLeadership,
        Self::RestartInPlace,
        Self::ExpireLease,
        Self::RefuseProposals,
        Self::SlowDisk,
        Self::FullDisk,
        Self::RollingRestart,
        Self::DeleteTopic,
        Self::BitRot,
        Self::AlterConfigs,
        Self::FailedSync,
        Self::NearlyFullDisk,
        Self::BrokenDisk,
        Self::StopAll,
        Self::Reassign,
        Self::CleanerCrash,
        Self::Upgrade,
        Self::LoseIsr,
        Self::PartitionHosts,
        Self::BusyController,
        Self::RestartHalf,
        Self::Rollback,
        Self::LoseCheckpoints,
        Self::MoveLogs,
        Self::MemberCrash,
        Self::WorkerCrash,
    ];

    /// Returns true for an operator's action. These are selected from their own random stream.
    fn is_operator_action(self) -> bool {
        self == Self::DeleteTopic
    }

    /// Returns the extension that enables this kind, if it belongs to one.
    fn extension(self) -> Option<Extension> {
        match self {
            Self::BitRot => Some(Extension::BitRot),
            Self::AlterConfigs => Some(Extension::Configs),
            Self::FailedSync => Some(Extension::FailedSyncs),
            Self::NearlyFullDisk => Some(Extension::NearlyFullDisks),
            Self::BrokenDisk => Some(Extension::Directories),
            Self::StopAll => Some(Extension::StopAll),
            Self::Reassign => Some(Extension::Reassign),
            Self::CleanerCrash => Some(Extension::Compaction),
            Self::Upgrade => Some(Extension::Upgrades),
            Self::Rollback => Some(Extension::Rollback),
            Self::LoseCheckpoints => Some(Extension::Retention),
            Self::MoveLogs => Some(Extension::Moves),
            Self::MemberCrash => Some(Extension::ConsumerProtocol),
            Self::WorkerCrash => Some(Extension::ShareGroups),
            Self::LoseIsr => Some(Extension::Unclean),
            Self::PartitionHosts | Self::BusyController | Self::RestartHalf => Some(Extension::Witnesses),
            _ => None,
        }
    }

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::PowerLoss => "power-loss",
            Self::CleanShutdown => "clean-stop",
            Self::Wipe => "wipe",
            Self::Pause => "pause",
            Self::ClockJump => "clock-jump",
            Self::PartitionOneWay => "cut-one-way",
            Self::Isolate => "isolate",
            Self::PartitionControllers => "cut-controllers",
            Self::PartitionBrokers => "cut-brokers",
            Self::TransferLeadership => "hand-over",
            Self::RestartInPlace => "restart-in-place",
            Self::ExpireLease => "lapse-lease",
            Self::RefuseProposals => "refuse-proposals",
            Self::SlowDisk => "slow-disk",
            Self::FullDisk => "full-disk",
            Self::RollingRestart => "roll",
            Self::DeleteTopic => "delete-topic",
            Self::BitRot => "bit-rot",
            Self::AlterConfigs => "alter-configs",
            Self::FailedSync => "failed-sync",
            Self::NearlyFullDisk => "cramped-disk",
            Self::BrokenDisk => "broken-disk",
            Self::StopAll => "stop-all",
            Self::Reassign => "reassign",
            Self::CleanerCrash => "cleaner-crash",
            Self::Upgrade => "upgrade",
            Self::LoseIsr => "lose-in-sync",
            Self::PartitionHosts => "cut-hosts",
            Self::BusyController => "busy-controller",
            Self::RestartHalf => "restart-half",
            Self::Rollback => "rollback",
            Self::LoseCheckpoints => "lose-checkpoints",
            Self::MoveLogs => "move-logs",
            Self::MemberCrash => "member-crash",
            Self::WorkerCrash => "worker-crash",
        }
    }

    /// Parses a command-line name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }
}

/// A scheduled fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault {
    pub kind: FaultKind,
    pub at: Duration,
    pub duration: Duration,
    /// Randomness that selects the target and the details.
    pub entropy: u64,
}

/// The number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Topology {
    /// Controllers: 1 to 5.
    pub controllers: usize,
    /// Brokers: 1 to 7.
    pub brokers: usize,
}

/// A later addition to plans. Each has its own random stream, so without it a seed behaves as it did before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extension {
    /// Consumer groups, and the topic of their coordinators.
    Groups,
    /// Disks that corrupt written data.
    BitRot,
    /// Topic configuration changes.
    Configs,
    /// Syncs that fail.
    FailedSyncs,
    /// Disks that fill at any moment.
    NearlyFullDisks,
    /// Several log directories, of which one may fail.
    Directories,
    /// All brokers stopped at the same moment.
    StopAll,
    /// Partition reassignments.
    Reassign,
    /// Topics that are compacted, and records with keys.
    Compaction,
    /// Transactions, and the topic of their coordinators.
    Transactions,
    /// A cluster that begins with an older release.
    Upgrades,
    /// Topics that allow unclean elections.
    Unclean,
    /// Brokers that probe each other and leave a controller that has been replaced.
    Witnesses,
    /// Metadata rollbacks.
    Rollback,
    /// Offset commits of fenced producers that skip the verification.
    Unverified,
    /// Retention of the transactions' topic, and expiry of committed offsets.
    Retention,
    /// Moves of logs between log directories.
    Moves,
    /// Restart leases and maintenance mode.
    Leases,
    /// A group with the consumer rebalance protocol.
    ConsumerProtocol,
    /// A share group.
    ShareGroups,
}

impl Extension {
    /// Every extension.
    pub const ALL: &[Self] = &[
        Self::Groups,
        Self::BitRot,
        Self::Configs,
        Self::FailedSyncs,
        Self::NearlyFullDisks,
        Self::Directories,
        Self::StopAll,
        Self::Reassign,
        Self::Compaction,
        Self::Transactions,
        Self::Upgrades,
        Self::Unclean,
        Self::Witnesses,
        Self::Rollback,
        Self::Unverified,
        Self::Retention,
        Self::Moves,
        Self::Leases,
        Self::ConsumerProtocol,
        Self::ShareGroups,
    ];

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Groups => "groups",
            Self::BitRot => "bit-rot",
            Self::Configs => "configs",
            Self::FailedSyncs => "failed-syncs",
            Self::NearlyFullDisks => "cramped-disks",
            Self::Directories => "directories",
            Self::StopAll => "stop-all",
            Self::Reassign => "reassign",
            Self::Compaction => "compaction",
            Self::Transactions => "transactions",
            Self::Upgrades => "upgrades",
            Self::Unclean => "unclean",
            Self::Witnesses => "witnesses",
            Self::Rollback => "rollback",
            Self::Unverified => "unverified",
            Self::Retention => "retention",
            Self::Moves => "moves",
            Self::Leases => "leases",
            Self::ConsumerProtocol => "consumer-protocol",
            Self::ShareGroups => "share-groups",
        }
    }

    /// Parses a command-line name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|extra| extra.name() == name)
    }
}

/// Consumer groups, and the topic of their coordinators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupPlan {
    /// Members of each classic group.
    pub members: Vec<usize>,
    /// `offsets.topic.num.partitions`
    pub partitions: usize,
    /// `offsets.commit.timeout.ms`
    pub commit_timeout: Duration,
    pub member_config: MemberConfig,
    /// One more group, with the consumer protocol; some runs have it.
    pub consumer_group: Option<ConsumerGroupPlan>,
    pub share_group: Option<ShareGroupPlan>,
}

/// Transactional producers, and the topic of their coordinators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionPlan {
    pub producers: Vec<TxnProducerConfig>,
    /// `transaction.state.log.num.partitions`
    pub partitions: usize,
    /// If set, only the log stands between a fenced producer and its offsets.
    pub skips_verification: bool,
}

/// Compaction settings for a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionPlan {
    /// Their `segment.bytes`.
    pub segment_bytes: u32,
    /// The thresholds that trigger compaction.
    pub policy: partition_log::CompactionConfig,
    /// The cleaner's memory limits.
    pub limits: CleanerLimits,
}

/// Overrides of what the seed would generate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Constraints {
    /// Only these kinds of faults.
    pub only: Option<Vec<FaultKind>>,
    pub topology: Option<Topology>,
    /// Only the faults at these indexes of the plan.
    pub faults: Option<Vec<usize>>,
    /// Maximum duration of the safety phase.
    pub safety_max: Option<Duration>,
    /// Extensions to leave out.
    pub without: Vec<Extension>,
    /// Replace the seed's faults with a minute of benign faults that lose no host.
    pub benign_faults: bool,
}

/// The plan of a whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    pub seed: u64,
    pub topology: Topology,
    /// Partitions of each topic.
    pub topics: Vec<usize>,
    /// Log directories of each broker, each on a disk of its own.
    pub directories: usize,
    /// Replicas of each partition.
    pub replication: usize,
    /// `min.insync.replicas`.
    pub min_isr: usize,
    /// `flush.messages=1`.
    pub flush_every_batch: bool,
    /// `segment.bytes`.
    pub segment_bytes: u32,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    pub checkpoint_interval: Duration,
    /// Limits on the metadata that controllers buffer for brokers and send at once.
    pub feed: feed::FeedLimits,
    pub idempotent: usize,
    /// Producers without an id.
    pub non_idempotent: usize,
    pub consumers: usize,
    /// Interval between a producer's batches.
    pub produce_interval: Duration,
    /// Reads per thousand that go to a random replica.
    pub follower_reads_per_mille: u64,
    /// Consumer groups; most runs have some.
    pub groups: Option<GroupPlan>,
    /// Compacted topics; some runs have them.
    pub compaction: Option<CompactionPlan>,
    /// Transactions; most runs with groups have them.
    pub transactions: Option<TransactionPlan>,
    /// Retention and offset expiry; some runs have them.
    pub retention: Option<RetentionPlan>,
    /// If set, brokers start on an older release.
    pub upgrades: bool,
    /// If set, unclean elections are allowed. Few runs set it.
    pub unclean: bool,
    /// If set, brokers probe each other.
    pub witnesses: bool,
    /// If set, graceful shutdowns wait for the restart lease, and several operators restart brokers at once.
    pub leases: bool,
    /// If set, no host is lost, so no running broker may be fenced.
    pub has_benign_faults: bool,
    pub link_profile: LinkProfile,
    /// Proposals per thousand that are rejected at random.
    pub refused_per_mille: u64,
    /// Duration of the safety phase.
    pub safety: Duration,
    /// Time after the safety phase within which the cluster must converge.
    pub converge_max: Duration,
    pub faults: Vec<Fault>,
}

impl Plan {
    /// Generates the plan of a seed under the given constraints.
    #[must_use]
    pub fn generate(seed: u64, limits: &Constraints) -> Self {
        let mut rng = Rng::new(seed, "plan");
        let generated = Topology {
            controllers: *rng.pick(&[1, 3, 3, 3, 5]),
            brokers: usize::try_from(*rng.pick(&[1_u64, 2, 3, 3, 3, 4, 5, 7])).expect("few"),
        };
        let topology = limits.topology.unwrap_or(generated);
        let replication = topology.brokers.min(3);
        let count = |rng: &mut Rng, from, to| usize::try_from(rng.between(from, to)).expect("few");
        let millis = Duration::from_millis;
        let mut plan = Self {
            seed,
            topology,
            topics: (0..count(&mut rng, 1, 2))
                .map(|_| count(&mut rng, 1, 3))
                .collect(),
            directories: directories(seed, limits),
            replication,
            min_isr: if replication == 3 {
                count(&mut rng, 1, 4).clamp(1, 2)
            } else {
                1
            },
            flush_every_batch: rng.per_mille(250),
            segment_bytes: *rng.pick(&[2048, 16 * 1024, 1 << 20]),
            lag_max: millis(*rng.pick(&[1000, 2000, 5000])),
            session_timeout: millis(*rng.pick(&[1500, 3000, 9000])),
            heartbeat_interval: millis(*rng.pick(&[300, 500])),
            checkpoint_interval: millis(*rng.pick(&[500, 2000, 5000])),
            feed: feed::FeedLimits {
                tail_bytes_max: *rng.pick(&[500, 5_000, 100_000]),
                read_bytes_max: *Rng::new(seed, "looks").pick(&[100, 2_000]),
            },
            idempotent: count(&mut rng, 1, 3),
            non_idempotent: count(&mut rng, 0, 1),
            consumers: count(&mut rng, 1, 2),
            produce_interval: millis(*rng.pick(&[20, 50, 100])),
            follower_reads_per_mille: *rng.pick(&[0, 100, 500]),
            groups: groups(seed, limits).filter(|_| !limits.without.contains(&Extension::Groups)),
            compaction: compaction(seed, limits),
            transactions: transactions(seed, limits),
            retention: has_retention(seed, limits).then(|| RetentionPlan::generate(seed)),
            upgrades: is_enabled(seed, limits, FaultKind::Upgrade, 150),
            unclean: false,
            witnesses: !limits.without.contains(&Extension::Witnesses),
            leases: !limits.without.contains(&Extension::Leases) && Rng::new(seed, "leases").per_mille(600),
            has_benign_faults: false,
            link_profile: link_profile(&mut rng),
            refused_per_mille: *rng.pick(&[0, 0, 20, 100]),
            safety: millis(rng.between(8_000, 20_000)),
            converge_max: Duration::from_secs(60),
            faults: Vec::new(),
        };
        if is_enabled(seed, limits, FaultKind::LoseIsr, 60) {
            plan.allow_unclean();
        }
        match limits.benign_faults {
            true => plan.generate_benign_faults(limits),
            false => plan.generate_faults(seed, limits),
        }
        plan.restricted(limits)
    }

    /// Returns the group with the consumer protocol, if the run has one.
    #[must_use]
    pub fn consumer_group(&self) -> Option<ConsumerGroupPlan> {
        self.groups.as_ref()?.consumer_group
    }

    /// Returns the share group, if the run has one.
    #[must_use]
    pub fn share_group(&self) -> Option<ShareGroupPlan> {
        self.groups.as_ref()?.share_group
    }

    fn restricted(mut self, limits: &Constraints) -> Self {
        if let Some(kept) = &limits.faults {
            let faults = std::mem::take(&mut self.faults).into_iter().enumerate();
            let kept = faults.filter(|(index, _)| kept.contains(index));
            self.faults = kept.map(|(_, fault)| fault).collect();
        }
        self.safety = self.safety.min(limits.safety_max.unwrap_or(Duration::MAX));
        self
    }

    /// Allows unclean elections, with only clients that tolerate data loss, and with short timeouts.
    fn allow_unclean(&mut self) {
        self.unclean = true;
        (self.groups, self.transactions, self.compaction) = (None, None, None);
        (self.idempotent, self.non_idempotent, self.consumers, self.min_isr) = (0, 2, 0, 1);
        (self.lag_max, self.session_timeout) = (Duration::from_secs(1), Duration::from_millis(1500));
    }

    fn generate_faults(&mut self, seed: u64, limits: &Constraints) {
        let mut rng = Rng::new(seed, "faults");
        let share = rng.between(200, 800);
        let (operators, others): (Vec<FaultKind>, Vec<FaultKind>) = FaultKind::ALL
            .iter()
            .copied()
            .filter(|kind| kind.extension().is_none())
            .partition(|kind| kind.is_operator_action());
        let mut kinds: Vec<FaultKind> = others.into_iter().filter(|_| rng.per_mille(share)).collect();
        let mut operator_rng = Rng::new(seed, "operators");
        kinds.extend(operators.into_iter().filter(|_| operator_rng.per_mille(share)));
        if let Some(only) = &limits.only {
            kinds.clone_from(only);
        }
        if kinds.is_empty() {
            kinds.push(FaultKind::Crash);
        }
        let ms = |duration: Duration| u64::try_from(duration.as_millis()).expect("short");
        for _ in 0..rng.between(3, 12) {
            self.faults.push(Fault {
                kind: *rng.pick(&kinds),
                at: Duration::from_millis(rng.between(2_000, ms(self.safety))),
                duration: Duration::from_millis(rng.between(50, 6_000)),
                entropy: rng.next_u64(),
            });
        }
        self.faults.sort_by_key(|fault| fault.at);
        if limits.only.is_none() {
            self.generate_extension_faults(seed, limits);
        }
    }

    /// Appends the faults of extensions after the others, so that existing fault indexes do not change.
    fn generate_extension_faults(&mut self, seed: u64, limits: &Constraints) {
        let extras = FaultKind::ALL
            .iter()
            .filter_map(|kind| Some((*kind, kind.extension()?)))
            .filter(|(_, extra)| !limits.without.contains(extra));
        for (kind, _) in extras {
            let mut rng = Rng::new(seed, kind.name());
            let is_selected = match kind {
                FaultKind::CleanerCrash => self.compaction.is_some(),
                FaultKind::LoseCheckpoints => self.retention.is_some(),
                FaultKind::MoveLogs => 1 < self.directories && rng.per_mille(500),
                FaultKind::MemberCrash => self.consumer_group().is_some(),
                FaultKind::WorkerCrash => self.share_group().is_some(),
                FaultKind::Upgrade => self.upgrades,
                FaultKind::LoseIsr => self.unclean,
                FaultKind::Rollback => rng.per_mille(200),
                FaultKind::PartitionHosts | FaultKind::BusyController | FaultKind::RestartHalf => {
                    rng.per_mille(150)
                }
                _ => rng.per_mille(500),
            };
            if !is_selected {
                continue;
            }
            let latest = u64::try_from(self.safety.as_millis()).expect("short");
            // Without other faults, a reassignment finishes within milliseconds.
            let (shortest, longest) = match kind == FaultKind::Reassign && rng.per_mille(500) {
                true => (5, 40),
                false => (50, 6_000),
            };
            for _ in 0..rng.between(1, 2) {
                self.faults.push(Fault {
                    kind,
                    at: Duration::from_millis(rng.between(2_000, latest)),
                    duration: Duration::from_millis(rng.between(shortest, longest)),
                    entropy: rng.next_u64(),
                });
            }
        }
    }

    /// Describes the plan in a line or two.
    #[must_use]
    pub fn describe(&self) -> String {
        let faults: Vec<String> = self
            .faults
            .iter()
            .map(|fault| format!("{}@{:.1}s", fault.kind.name(), fault.at.as_secs_f32()))
            .collect();
        format!(
            "seed {}: {} controllers, {} brokers with {} disks each, topics {:?}, {} replicas, min {} in sync{}{}{}{}, {}+{} producers, {} readers, groups of {:?}{}, {:.1}s\n  faults: {}",
            self.seed,
            self.topology.controllers,
            self.topology.brokers,
            self.directories,
            self.topics,
            self.replication,
            self.min_isr,
            if self.flush_every_batch {
                ", synced before the answer"
            } else {
                ""
            },
            self.compaction.map_or("", |_| ", compacted"),
            self.transactions.as_ref().map_or("", |_| ", transactions"),
            self.retention.map_or("", |_| ", retention"),
            self.idempotent,
            self.non_idempotent,
            self.consumers,
            self.groups
                .as_ref()
                .map_or(&[][..], |groups| groups.members.as_slice()),
            self.consumer_group().map_or(String::new(), |it| format!(
                " and {} {:?}",
                it.members, it.protocols
            )) + &self
                .share_group()
                .map_or(String::new(), |it| format!(" and {} share workers", it.workers)),
            self.safety.as_secs_f32(),
            faults.join(" "),
        )
    }
}

/// Returns true if this is one of the few runs with a fault kind that shapes the whole run.
fn is_enabled(seed: u64, limits: &Constraints, kind: FaultKind, per_mille: u64) -> bool {
    let is_allowed = kind
        .extension()
        .is_some_and(|extra| !limits.without.contains(&extra));
    match &limits.only {
        Some(only) => only.contains(&kind),
        None => is_allowed && Rng::new(seed, &format!("with {}", kind.name())).per_mille(per_mille),
    }
}

fn has_retention(seed: u64, limits: &Constraints) -> bool {
    is_enabled(seed, limits, FaultKind::LoseCheckpoints, 400)
}

fn directories(seed: u64, limits: &Constraints) -> usize {
    match limits.without.contains(&Extension::Directories) {
        true => 1,
        false => usize::try_from(Rng::new(seed, "directories").between(1, 3)).expect("few"),
    }
}

fn groups(seed: u64, limits: &Constraints) -> Option<GroupPlan> {
    let mut rng = Rng::new(seed, "groups");
    let count = |rng: &mut Rng, from, to| usize::try_from(rng.between(from, to)).expect("few");
    rng.per_mille(700).then(|| GroupPlan {
        members: (0..count(&mut rng, 1, 2))
            .map(|_| count(&mut rng, 1, 3))
            .collect(),
        partitions: count(&mut rng, 1, 3),
        commit_timeout: Duration::from_millis(*rng.pick(&[300, 1000, 3000])),
        member_config: MemberConfig {
            session_timeout_ms: *rng.pick(&[1000, 1500, 3000]),
            commit_interval: Duration::from_millis(*rng.pick(&[50, 100, 300])),
            disruption_per_mille: *rng.pick(&[10, 30, 100]),
        },
        consumer_group: is_enabled(seed, limits, FaultKind::MemberCrash, 400)
            .then(|| ConsumerGroupPlan::generate(seed)),
        share_group: is_enabled(seed, limits, FaultKind::WorkerCrash, 400)
            .then(|| ShareGroupPlan::generate(seed)),
    })
}

fn transactions(seed: u64, limits: &Constraints) -> Option<TransactionPlan> {
    let is_enabled = [Extension::Groups, Extension::Transactions]
        .iter()
        .all(|extra| !limits.without.contains(extra));
    let mut rng = Rng::new(seed, "transactions");
    groups(seed, limits).filter(|_| is_enabled && rng.per_mille(700))?;
    let count = u32::try_from(rng.between(1, 3)).expect("few");
    let txn_config = |id: u32| TxnProducerConfig {
        // A producer may share its ID with the previous one.
        id: id - u32::from(0 < id && rng.per_mille(300)),
        version: *rng.pick(&[
            TransactionVersion::Zero,
            TransactionVersion::Two,
            TransactionVersion::Two,
        ]),
        pause: Duration::from_millis(*rng.pick(&[30, 100, 400])),
        early_abort_per_mille: *rng.pick(&[30, 100, 200]),
        changes_id: has_retention(seed, limits) && id.is_multiple_of(2),
    };
    Some(TransactionPlan {
        producers: (0..count).map(txn_config).collect(),
        partitions: *rng.pick(&[1, 2]),
        skips_verification: !limits.without.contains(&Extension::Unverified) && rng.per_mille(500),
    })
}

fn compaction(seed: u64, limits: &Constraints) -> Option<CompactionPlan> {
    let mut rng = Rng::new(seed, "compaction");
    let is_requested = (limits.only.as_ref()).is_some_and(|only| {
        only.contains(&FaultKind::CleanerCrash) || only.contains(&FaultKind::LoseCheckpoints)
    });
    let is_selected = rng.per_mille(400) && !limits.without.contains(&Extension::Compaction);
    (is_requested || is_selected).then(|| CompactionPlan {
        segment_bytes: *rng.pick(&[1024, 2048]),
        policy: partition_log::CompactionConfig {
            min_dirty_ppm: *rng.pick(&[0, 100_000, 500_000]),
            min_lag_ms: 0,
            // Records are as old as the run, so after this lag every cleaner check rolls the active segment.
            max_lag_ms: *rng.pick(&[None, None, Some(6_000)]),
            delete_retention_ms: *rng.pick(&[1, 500, 3_000]),
        },
        limits: CleanerLimits {
            offset_map: OffsetMapSize {
                size_bytes: *rng.pick(&[0, 100_000]),
                load_percent: 50,
            },
            buffer_bytes: *rng.pick(&[200, 4096]),
        },
    })
}

fn link_profile(rng: &mut Rng) -> LinkProfile {
    let is_lossy = rng.per_mille(600);
    LinkProfile {
        delay_min: Duration::from_micros(100),
        delay_max: Duration::from_micros(rng.between(500, 5_000)),
        slow_per_mille: if is_lossy { rng.between(0, 30) } else { 0 },
        lost_per_mille: if is_lossy { rng.between(0, 20) } else { 0 },
        duplicated_per_mille: if is_lossy { rng.between(0, 20) } else { 0 },
    }
}
