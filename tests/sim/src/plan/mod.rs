//! What a run does, drawn from its seed: the topology, the workload, and which faults come when. Options are swarmed: each run uses some
//! of them, so that rare combinations come up.

mod benign_faults;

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
    /// A process is killed; the machine goes on.
    Crash,
    /// A machine loses power: what was not synced is gone, or torn.
    PowerLoss,
    /// A broker is asked to stop.
    CleanShutdown,
    /// A broker comes back with an empty disk.
    Wipe,
    /// A process stands still.
    Pause,
    /// A wall clock jumps.
    ClockJump,
    /// Messages go one way only.
    PartitionOneWay,
    /// A node is cut off from all others.
    Isolate,
    /// A broker and the controllers do not hear each other.
    PartitionControllers,
    /// Two brokers do not hear each other.
    PartitionBrokers,
    /// The leader of the quorum hands over.
    TransferLeadership,
    /// The quorum core of the leader is rebuilt in its process.
    RestartInPlace,
    /// The leader of the quorum hears nobody for a moment.
    ExpireLease,
    /// Proposals are refused for a moment.
    RefuseProposals,
    /// A disk is slow.
    SlowDisk,
    /// A disk is full.
    FullDisk,
    /// All brokers are restarted in order, one after the other.
    RollingRestart,
    /// A topic is deleted, and another one created under its name.
    DeleteTopic,
    /// A byte of a record in a log file is another one.
    BitRot,
    /// A topic is configured anew.
    AlterConfigs,
    /// A disk refuses what is written out, and says so once.
    FailedSync,
    /// A disk has room for a little more, and then for nothing.
    NearlyFullDisk,
    /// The disk of one log directory does not answer.
    BrokenDisk,
    /// All brokers are stopped in order at the same moment.
    StopAll,
    /// Partitions get other replicas; some of those that are still moving later are called back, or sent elsewhere.
    Reassign,
    /// A broker ends, with its power if it may, at some write, sync or rename of a cleaning.
    CleanerCrash,
    /// Brokers are rolled to a newer release and back, while its level is finalised, used and lowered.
    Upgrade,
    /// A partition loses its followers and then its leader, and has an unclean election.
    LoseIsr,
    /// Two hosts do not hear each other, with the broker and the controller on each.
    PartitionHosts,
    /// The driver of the active controller stands still, and its quorum does not.
    BusyController,
    /// Half of the brokers are restarted at once.
    RestartHalf,
}

impl FaultKind {
    /// All of them.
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
    ];

    /// Whether it is the wish of an operator; which of these there are is drawn by themselves.
    fn is_operator_action(self) -> bool {
        self == Self::DeleteTopic
    }

    /// What a plan must not be without, if the kind was drawn later than everything else.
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
        }
    }

    /// The kind of this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name)
    }
}

/// A fault that comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault {
    pub kind: FaultKind,
    pub at: Duration,
    /// For how long.
    pub duration: Duration,
    /// Chooses whom it hits, and how.
    pub entropy: u64,
}

/// How many nodes there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Topology {
    /// Controllers: 1 to 5.
    pub controllers: usize,
    /// Brokers: 1 to 7.
    pub brokers: usize,
}

/// Something that plans drew later than everything else, each from its own stream: without it a seed's history is what it
/// was before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extension {
    /// Consumer groups, and the topic of their coordinators.
    Groups,
    /// Disks that damage what was written.
    BitRot,
    /// Topics that are configured anew.
    Configs,
    /// Syncs that fail.
    FailedSyncs,
    /// Disks that fill at any moment.
    NearlyFullDisks,
    /// Several log directories, of which one may fail.
    Directories,
    /// All brokers stopped at the same moment.
    StopAll,
    /// Partitions that get other replicas.
    Reassign,
    /// Topics that are compacted, and records with keys.
    Compaction,
    /// Transactions, and the topic of their coordinators.
    Transactions,
    /// A cluster that begins with an older release.
    Upgrades,
    /// Topics that allow unclean elections.
    Unclean,
    /// Brokers that watch each other, and leave a controller that is replaced.
    Witnesses,
}

impl Extension {
    /// All of them.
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
        }
    }

    /// The one of this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|extra| extra.name() == name)
    }
}

/// Consumer groups, and the topic of their coordinators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupPlan {
    /// Members of each group.
    pub members: Vec<usize>,
    /// `offsets.topic.num.partitions`
    pub partitions: usize,
    /// `offsets.commit.timeout.ms`
    pub commit_timeout: Duration,
    /// What members do.
    pub member_config: MemberConfig,
}

/// Transactional producers, and the topic of their coordinators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionPlan {
    /// Each of them.
    pub producers: Vec<TxnProducerConfig>,
    /// `transaction.state.log.num.partitions`
    pub partitions: usize,
}

/// How the compacted topics of a run are cleaned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionPlan {
    /// Their `segment.bytes`.
    pub segment_bytes: u32,
    /// When they are due.
    pub policy: partition_log::CompactionConfig,
    /// What a cleaning may take.
    pub limits: CleanerLimits,
}

/// What the caller holds fixed, against what the seed would draw.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Constraints {
    /// Only these kinds of faults.
    pub only: Option<Vec<FaultKind>>,
    /// This many nodes.
    pub topology: Option<Topology>,
    /// Only the faults at these places of the plan.
    pub faults: Option<Vec<usize>>,
    /// The safety phase lasts no longer than this.
    pub safety_max: Option<Duration>,
    /// None of these.
    pub without: Vec<Extension>,
    /// A minute of trouble in which no host is lost, instead of the faults of the seed.
    pub benign_faults: bool,
}

/// A whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// Where everything comes from.
    pub seed: u64,
    /// How many nodes.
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
    /// Between checkpoints.
    pub checkpoint_interval: Duration,
    /// What controllers hold for followers, and hand out at once.
    pub feed: feed::FeedLimits,
    /// Idempotent producers.
    pub idempotent: usize,
    /// Producers without an id.
    pub non_idempotent: usize,
    /// Consumers.
    pub consumers: usize,
    /// Between two batches of a producer.
    pub produce_interval: Duration,
    /// Of a thousand reads so many go to any replica.
    pub follower_reads_per_mille: u64,
    /// Consumer groups; most runs have some.
    pub groups: Option<GroupPlan>,
    /// Compacted topics; some runs have them.
    pub compaction: Option<CompactionPlan>,
    /// Transactions; most runs with groups have them.
    pub transactions: Option<TransactionPlan>,
    /// Whether the brokers begin with an older release.
    pub upgrades: bool,
    /// Whether unclean elections are allowed; few runs do.
    pub unclean: bool,
    /// Whether brokers watch each other.
    pub witnesses: bool,
    /// Whether no host is lost, so that no broker that runs may be given up.
    pub has_benign_faults: bool,
    /// How the network behaves.
    pub link_profile: LinkProfile,
    /// Of a thousand proposals so many are refused out of the blue.
    pub refused_per_mille: u64,
    /// How long the safety phase lasts.
    pub safety: Duration,
    /// After it, everything must be well within this.
    pub converge_max: Duration,
    /// What goes wrong.
    pub faults: Vec<Fault>,
}

impl Plan {
    /// The plan of a seed, within limits.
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
            groups: groups(seed).filter(|_| !limits.without.contains(&Extension::Groups)),
            compaction: compaction(seed, limits),
            transactions: transactions(seed, limits),
            upgrades: is_enabled(seed, limits, FaultKind::Upgrade, 150),
            unclean: false,
            witnesses: !limits.without.contains(&Extension::Witnesses),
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

    fn restricted(mut self, limits: &Constraints) -> Self {
        if let Some(kept) = &limits.faults {
            let faults = std::mem::take(&mut self.faults).into_iter().enumerate();
            let kept = faults.filter(|(index, _)| kept.contains(index));
            self.faults = kept.map(|(_, fault)| fault).collect();
        }
        self.safety = self.safety.min(limits.safety_max.unwrap_or(Duration::MAX));
        self
    }

    /// Only clients that go on whatever is lost take part, and whoever is silent is given up soon.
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

    /// Faults of the kinds that were drawn later than everything else, behind the others: their places stay what they were.
    fn generate_extension_faults(&mut self, seed: u64, limits: &Constraints) {
        let extras = FaultKind::ALL
            .iter()
            .filter_map(|kind| Some((*kind, kind.extension()?)))
            .filter(|(_, extra)| !limits.without.contains(extra));
        for (kind, _) in extras {
            let mut rng = Rng::new(seed, kind.name());
            let is_selected = match kind {
                FaultKind::CleanerCrash => self.compaction.is_some(),
                FaultKind::Upgrade => self.upgrades,
                FaultKind::LoseIsr => self.unclean,
                FaultKind::PartitionHosts | FaultKind::BusyController | FaultKind::RestartHalf => {
                    rng.per_mille(150)
                }
                _ => rng.per_mille(500),
            };
            if !is_selected {
                continue;
            }
            let latest = u64::try_from(self.safety.as_millis()).expect("short");
            // Where nothing else is wrong a move is over within milliseconds.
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

    /// In words, a line or two.
    #[must_use]
    pub fn describe(&self) -> String {
        let faults: Vec<String> = self
            .faults
            .iter()
            .map(|fault| format!("{}@{:.1}s", fault.kind.name(), fault.at.as_secs_f32()))
            .collect();
        format!(
            "seed {}: {} controllers, {} brokers with {} disks each, topics {:?}, {} replicas, min {} in sync{}{}{}, {}+{} producers, {} readers, groups of {:?}, {:.1}s\n  faults: {}",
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
            self.idempotent,
            self.non_idempotent,
            self.consumers,
            self.groups
                .as_ref()
                .map_or(&[][..], |groups| groups.members.as_slice()),
            self.safety.as_secs_f32(),
            faults.join(" "),
        )
    }
}

/// Whether a run is one of the few with a kind of fault that shapes all of it.
fn is_enabled(seed: u64, limits: &Constraints, kind: FaultKind, per_mille: u64) -> bool {
    let is_allowed = kind
        .extension()
        .is_some_and(|extra| !limits.without.contains(&extra));
    match &limits.only {
        Some(only) => only.contains(&kind),
        None => is_allowed && Rng::new(seed, &format!("with {}", kind.name())).per_mille(per_mille),
    }
}

fn directories(seed: u64, limits: &Constraints) -> usize {
    match limits.without.contains(&Extension::Directories) {
        true => 1,
        false => usize::try_from(Rng::new(seed, "directories").between(1, 3)).expect("few"),
    }
}

fn groups(seed: u64) -> Option<GroupPlan> {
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
    })
}

fn transactions(seed: u64, limits: &Constraints) -> Option<TransactionPlan> {
    let is_enabled = [Extension::Groups, Extension::Transactions]
        .iter()
        .all(|extra| !limits.without.contains(extra));
    let mut rng = Rng::new(seed, "transactions");
    groups(seed).filter(|_| is_enabled && rng.per_mille(700))?;
    let count = u32::try_from(rng.between(1, 3)).expect("few");
    let txn_config = |id: u32| TxnProducerConfig {
        // It may share its id with the one before it.
        id: id - u32::from(0 < id && rng.per_mille(300)),
        version: *rng.pick(&[
            TransactionVersion::Zero,
            TransactionVersion::Two,
            TransactionVersion::Two,
        ]),
        pause: Duration::from_millis(*rng.pick(&[30, 100, 400])),
        early_abort_per_mille: *rng.pick(&[30, 100, 200]),
    };
    Some(TransactionPlan {
        producers: (0..count).map(txn_config).collect(),
        partitions: *rng.pick(&[1, 2]),
    })
}

fn compaction(seed: u64, limits: &Constraints) -> Option<CompactionPlan> {
    let mut rng = Rng::new(seed, "compaction");
    let is_requested = (limits.only.as_ref()).is_some_and(|only| only.contains(&FaultKind::CleanerCrash));
    let is_selected = rng.per_mille(400) && !limits.without.contains(&Extension::Compaction);
    (is_requested || is_selected).then(|| CompactionPlan {
        segment_bytes: *rng.pick(&[1024, 2048]),
        policy: partition_log::CompactionConfig {
            min_dirty_ppm: *rng.pick(&[0, 100_000, 500_000]),
            min_lag_ms: 0,
            // Records are as old as the run, so from then on every look ends the segment that is written.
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
