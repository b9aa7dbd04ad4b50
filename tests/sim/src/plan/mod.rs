//! The plan of a run, generated from its seed: topology, workload and fault schedule. Each run enables a random subset
//! of the options (swarm testing), so that rare combinations come up.

mod balancer;
mod benign_faults;
mod constraints;
mod consumer_group;
mod damage;
mod deletions;
mod diskless;
mod excess_power_loss;
mod fault_kind;
mod feature;
mod long_outage;
mod mirror;
mod overrides;
mod placement;
mod retention;
mod script;
mod share_group;
mod streams_group;
mod tiering;

use std::time::Duration;

use controller_core::feed;
use local_log::{CleanerLimits, OffsetMapSize};
use transactions_core::TransactionVersion;

pub use self::balancer::BalancerPlan;
pub use self::constraints::{Constraints, Topology};
pub use self::consumer_group::ConsumerGroupPlan;
pub use self::deletions::DeletionPlan;
pub use self::diskless::{DisklessPlan, TopicKind};
pub use self::fault_kind::FaultKind;
pub use self::feature::Feature;
pub use self::mirror::MirrorPlan;
pub use self::placement::{Degradation, Placement, Storage};
pub use self::retention::RetentionPlan;
pub use self::script::{FIRST_BROKER_ID, ScriptedFault};
pub use self::share_group::ShareGroupPlan;
pub use self::streams_group::StreamsGroupPlan;
pub use self::tiering::{TieringMode, TieringPlan};
use crate::client::{MemberConfig, TxnProducerConfig};
use crate::network::LinkProfile;
use crate::rng::Rng;

/// A scheduled fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fault {
    pub kind: FaultKind,
    pub at: Duration,
    pub duration: Duration,
    /// Randomness that selects the target and the details.
    pub entropy: u64,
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
    pub streams_group: Option<StreamsGroupPlan>,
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
    pub policy: local_log::CompactionConfig,
    /// The cleaner's memory limits.
    pub limits: CleanerLimits,
    /// If set, every third crash of the cleaner waits for a sync.
    pub crashes_at_syncs: bool,
}

/// The plan of a whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    pub seed: u64,
    /// Selects one of the orders in which the events can happen.
    pub order: u64,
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
    /// If set, every log gets its directory with its first record.
    pub has_lazy_logs: bool,
    /// If set, some background syncs take seconds.
    pub has_late_syncs: bool,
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
    /// If set, the last producer without an ID uses `acks=1`.
    pub has_acks_one: bool,
    /// If set, the first idempotent producer follows librdkafka's rules.
    pub has_librdkafka: bool,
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
    /// Deletions from classic plain topics; some runs without tiered topics have them.
    pub deletions: Option<DeletionPlan>,
    /// Tiered topics; some runs have them.
    pub tiering: Option<TieringPlan>,
    /// A mirror; some runs have one.
    pub mirror: Option<MirrorPlan>,
    /// A balancer that acts; some runs have one.
    pub balancer: Option<BalancerPlan>,
    /// The racks of the brokers in a run without a balancer.
    pub racks: Vec<(i32, String)>,
    /// If set, a broker whose port has closed gets no grace period.
    pub has_fast_fencing: bool,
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
        let topology = topology(&mut rng, limits);
        let replication = topology.brokers.min(3);
        let millis = Duration::from_millis;
        let mut plan = Self {
            seed,
            order: limits.order,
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
            flush_every_batch: rng.per_mille(250) || limits.requires(FaultKind::PowerLossAll),
            has_lazy_logs: false,
            has_late_syncs: false,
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
            has_acks_one: false,
            has_librdkafka: limits.draws(seed, Feature::Librdkafka, 600),
            consumers: count(&mut rng, 1, 2),
            produce_interval: millis(*rng.pick(&[20, 50, 100])),
            follower_reads_per_mille: *rng.pick(&[0, 100, 500]),
            groups: groups(seed, limits),
            compaction: compaction(seed, limits),
            transactions: transactions(seed, limits),
            retention: has_retention(seed, limits).then(|| RetentionPlan::generate(seed)),
            upgrades: limits.draws_fault(seed, FaultKind::Upgrade, 150),
            unclean: false,
            deletions: None,
            tiering: None,
            mirror: None,
            balancer: None,
            racks: Vec::new(),
            has_fast_fencing: false,
            witnesses: limits.allows(Feature::Witnesses),
            leases: limits.draws(seed, Feature::Leases, 600),
            has_benign_faults: false,
            link_profile: link_profile(&mut rng),
            refused_per_mille: *rng.pick(&[0, 0, 20, 100]),
            safety: millis(rng.between(8_000, 20_000)),
            converge_max: Duration::from_secs(60),
            faults: Vec::new(),
        };
        plan.add_workloads(limits);
        plan.add_faults(limits);
        plan.restricted(limits)
    }

    /// Returns constraints with the same plan that allow only the features that it needs, so that no new one can change it.
    #[must_use]
    pub fn pin(seed: u64, limits: &Constraints) -> Constraints {
        let plan = Self::generate(seed, limits);
        let mut pinned = limits.clone();
        for feature in limits.features() {
            pinned.without.push(feature);
            if Self::generate(seed, &pinned) != plan {
                pinned.without.pop();
            }
        }
        pinned
    }

    fn add_faults(&mut self, limits: &Constraints) {
        if limits.benign_faults {
            self.generate_benign_faults(limits);
        } else if self.exceeds_guarantee(limits) {
            self.generate_excess_power_loss();
        } else {
            self.generate_faults(self.seed, limits);
            self.add_long_outage(limits);
        }
    }

    /// Adds the workloads that change the ones before them.
    fn add_workloads(&mut self, limits: &Constraints) {
        if self.exceeds_guarantee(limits) {
            return self.prepare_excess_power_loss();
        }
        self.has_lazy_logs = limits.draws(self.seed, Feature::LazyLogs, 500);
        self.has_late_syncs = self.flush_every_batch && limits.draws(self.seed, Feature::LateSyncs, 500);
        if limits.draws(self.seed, Feature::AcksOne, 300) {
            self.has_acks_one = true;
            self.non_idempotent += 1;
        }
        if limits.draws_fault(self.seed, FaultKind::LoseIsr, 60) || restores_tiered_topics(self.seed, limits)
        {
            self.allow_unclean();
        }
        self.add_object_store(limits);
        self.add_deletions(limits);
        self.add_mirror(limits);
        self.has_fast_fencing = limits.allows(Feature::FastFencing);
        if limits.draws(self.seed, Feature::Balancer, 300) {
            self.balancer = Some(BalancerPlan::generate(self.seed));
        }
    }

    /// Returns true if the log start offsets of the plain topics may move.
    #[must_use]
    pub fn deletes_plain_records(&self) -> bool {
        self.deletions.is_some() || self.tiering.is_some_and(|tiering| tiering.deletes_plain_records)
    }

    fn add_deletions(&mut self, limits: &Constraints) {
        let is_wanted = limits.draws_workload(self.seed, Feature::Deletions, 200);
        if is_wanted && self.tiering.is_none() && !self.unclean {
            self.deletions = Some(DeletionPlan::generate(self.seed));
            self.compaction = None;
            self.disable_idempotence();
        }
    }

    /// As in Kafka, a replica that starts at the log start offset does not know the producers of deleted batches. With a
    /// retention of seconds, their retries would be duplicates.
    fn disable_idempotence(&mut self) {
        self.non_idempotent += std::mem::take(&mut self.idempotent);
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

    /// Returns the streams group, if the run has one.
    #[must_use]
    pub fn streams_group(&self) -> Option<StreamsGroupPlan> {
        self.groups.as_ref()?.streams_group
    }

    /// Returns the plan of the diskless topics, if the run has any.
    #[must_use]
    pub fn diskless(&self) -> Option<DisklessPlan> {
        self.tiering?.diskless
    }

    fn add_object_store(&mut self, limits: &Constraints) {
        if is_diskless(self.seed, limits) {
            self.add_diskless();
        } else if is_tiered(self.seed, limits) {
            self.add_tiering();
        }
    }

    fn add_mirror(&mut self, limits: &Constraints) {
        let is_wanted =
            limits.with.contains(&Feature::CompactedMirror) || limits.draws(self.seed, Feature::Mirror, 250);
        if !is_wanted || self.unclean {
            return;
        }
        self.mirror = Some(if limits.draws(self.seed, Feature::CompactedMirror, 500) {
            MirrorPlan::generate_compacted(self.seed)
        } else {
            MirrorPlan::generate(self.seed, self.safety)
        });
    }

    /// Makes some or all topics diskless. Unlike tiered topics, they can be compacted or internal.
    fn add_diskless(&mut self) {
        let compaction = self.compaction;
        self.add_tiering();
        self.compaction = compaction;
        self.produce_interval /= 2;
        if let Some(tiering) = &mut self.tiering {
            tiering.diskless = Some(DisklessPlan::generate(self.seed));
        }
        if let Some(groups) = &mut self.groups {
            // The flushes of the offsets topic must be able to keep up too.
            groups.member_config.commit_interval += Duration::from_millis(300);
            if let Some(group) = &mut groups.consumer_group {
                // A coordinator writes one batch at a time. With tiny batches, a rebalance would outlast the tiny sessions.
                group.batch_bytes_max = DisklessPlan::OFFSETS_SEGMENT_BYTES_MIN;
            }
        }
    }

    /// Tiers the plain topics and the topic of the transactions. They cannot be compacted, and need the newest feature level.
    fn add_tiering(&mut self) {
        self.tiering = Some(TieringPlan::generate(self.seed));
        if self.deletes_plain_records() {
            self.disable_idempotence();
        }
        self.compaction = None;
        self.upgrades = false;
        // A leader commits about one tiny page per second, and must be able to keep up.
        let [producers, partitions] = [self.idempotent + self.non_idempotent, self.topics.iter().sum()];
        self.produce_interval = Duration::from_millis((150 * producers / partitions) as u64);
        for producer in self.transactions.iter_mut().flat_map(|all| &mut all.producers) {
            producer.pause += Duration::from_millis(300);
        }
        self.converge_max *= 2;
    }

    fn generate_faults(&mut self, seed: u64, limits: &Constraints) {
        let mut rng = Rng::new(seed, "faults");
        let share = rng.between(200, 800);
        let (operators, others): (Vec<FaultKind>, Vec<FaultKind>) = FaultKind::ALL
            .iter()
            .copied()
            .filter(|kind| kind.feature().is_none())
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
            self.generate_feature_faults(seed, limits);
        }
    }

    /// Appends the faults of features after the others, so that existing fault indexes do not change.
    fn generate_feature_faults(&mut self, seed: u64, limits: &Constraints) {
        for &kind in FaultKind::ALL {
            let Some(feature) = kind.feature() else { continue };
            let mut rng = Rng::new(seed, kind.name());
            let is_selected = match kind {
                _ if feature == Feature::Tiering => self.tiering.is_some() && rng.per_mille(500),
                _ if feature == Feature::Diskless => self.diskless().is_some() && rng.per_mille(300),
                _ if !limits.allows(feature) => false,
                FaultKind::CleanerCrash => self.compaction.is_some(),
                FaultKind::LoseCheckpoints => self.retention.is_some(),
                FaultKind::MoveLogs => self.directories > 1 && rng.per_mille(500),
                FaultKind::MemberCrash => self.consumer_group().is_some(),
                FaultKind::WorkerCrash => self.share_group().is_some(),
                FaultKind::ThreadCrash => self.streams_group().is_some(),
                FaultKind::CrashAll => rng.per_mille(400),
                FaultKind::PowerLossAll => self.flush_every_batch,
                FaultKind::NoSpaceAtSync => rng.per_mille(300),
                FaultKind::DeleteRecords => self.deletes_plain_records(),
                FaultKind::WriteToMirror => self.mirror.is_some(),
                FaultKind::RestoreTiered => restores_tiered_topics(seed, limits),
                FaultKind::CancelStuckMove => rng.per_mille(300),
                FaultKind::ExcessPowerLoss => false,
                FaultKind::DamageFile => rng.per_mille(600),
                FaultKind::RotReplicas | FaultKind::RepairCrash => rng.per_mille(300),
                FaultKind::LossyRecovery => rng.per_mille(100),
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
            let (shortest, longest) = if kind == FaultKind::Reassign && rng.per_mille(500) {
                (5, 40)
            } else {
                (50, 6_000)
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
            "seed {}: {} controllers, {} brokers with {} disks each, topics {:?}, {} replicas, min {} in sync{}{}{}{}{}{}{}{}, {}+{} producers, {} readers, groups of {:?}{}, {:.1}s\n  faults: {}",
            self.seed,
            self.topology.controllers,
            self.topology.brokers,
            self.directories,
            self.topics,
            self.replication,
            self.min_isr,
            if self.flush_every_batch {
                ", flush.messages=1"
            } else {
                ""
            },
            self.compaction.map_or("", |_| ", compacted"),
            self.transactions.as_ref().map_or("", |_| ", transactions"),
            self.retention.map_or("", |_| ", retention"),
            self.deletions.map_or("", |_| ", deletions"),
            match self.diskless() {
                Some(plan) if plan.is_exclusive() => ", diskless",
                Some(_) => ", partly diskless",
                None => self.tiering.map_or("", |_| ", tiered"),
            },
            self.mirror.map_or("", |_| ", a mirror"),
            self.balancer.map_or("", |_| ", a balancer"),
            self.idempotent,
            self.non_idempotent,
            self.consumers,
            self.groups
                .as_ref()
                .map_or(&[][..], |groups| groups.members.as_slice()),
            self.consumer_group().map_or(String::new(), |group| format!(
                " and {} {:?}",
                group.members, group.protocols
            )) + &self.share_group().map_or(String::new(), |group| format!(
                " and {} share workers",
                group.workers
            )) + &self.streams_group().map_or(String::new(), |group| format!(
                " and {} stream threads",
                group.members
            )),
            self.safety.as_secs_f32(),
            faults.join(" "),
        )
    }
}

/// Such a run loses acknowledged records, like one with unclean elections.
fn restores_tiered_topics(seed: u64, limits: &Constraints) -> bool {
    let is_wanted = !limits.benign_faults && limits.draws_workload(seed, Feature::RestoreTiered, 120);
    is_wanted && is_tiered(seed, limits) && !is_diskless(seed, limits)
}

fn is_tiered(seed: u64, limits: &Constraints) -> bool {
    let per_mille = if limits.benign_faults { 0 } else { 250 };
    limits.draws_workload(seed, Feature::Tiering, per_mille) || limits.requires(FaultKind::RestoreTiered)
}

fn is_diskless(seed: u64, limits: &Constraints) -> bool {
    let is_tiering_drawn = limits.allows(Feature::Tiering) && !limits.with.contains(&Feature::Tiering);
    let per_mille = if is_tiering_drawn && !limits.benign_faults {
        250
    } else {
        0
    };
    limits.draws_workload(seed, Feature::Diskless, per_mille)
}

fn topology(rng: &mut Rng, limits: &Constraints) -> Topology {
    let brokers: &[usize] = if limits.with.contains(&Feature::Balancer) {
        &[4, 4, 5, 6]
    } else {
        &[1, 2, 3, 3, 3, 4, 5, 7]
    };
    let generated = Topology {
        controllers: *rng.pick(&[1, 3, 3, 3, 5]),
        brokers: *rng.pick(brokers),
    };
    limits.topology.unwrap_or(generated)
}

fn has_retention(seed: u64, limits: &Constraints) -> bool {
    limits.draws_fault(seed, FaultKind::LoseCheckpoints, 400)
}

fn directories(seed: u64, limits: &Constraints) -> usize {
    let max = if limits.allows(Feature::Directories) { 3 } else { 1 };
    count(&mut Rng::new(seed, "directories"), 1, max)
}

fn count(rng: &mut Rng, from: u64, to: u64) -> usize {
    usize::try_from(rng.between(from, to)).expect("few")
}

fn groups(seed: u64, limits: &Constraints) -> Option<GroupPlan> {
    let mut rng = Rng::new(seed, "groups");
    let is_selected = limits.allows(Feature::Groups) && rng.per_mille(700);
    is_selected.then(|| GroupPlan {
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
        consumer_group: limits
            .draws_fault(seed, FaultKind::MemberCrash, 400)
            .then(|| ConsumerGroupPlan::generate(seed)),
        share_group: limits
            .draws_fault(seed, FaultKind::WorkerCrash, 400)
            .then(|| ShareGroupPlan::generate(seed)),
        streams_group: limits
            .draws_fault(seed, FaultKind::ThreadCrash, 400)
            .then(|| StreamsGroupPlan::generate(seed)),
    })
}

fn transactions(seed: u64, limits: &Constraints) -> Option<TransactionPlan> {
    let mut rng = Rng::new(seed, "transactions");
    if groups(seed, limits).is_none() || !limits.allows(Feature::Transactions) || !rng.per_mille(700) {
        return None;
    }
    let count = u32::try_from(rng.between(1, 3)).expect("few");
    let txn_config = |id: u32| TxnProducerConfig {
        // A producer may share its ID with the previous one.
        id: id - u32::from(id > 0 && rng.per_mille(300)),
        version: *rng.pick(&[
            TransactionVersion::Zero,
            TransactionVersion::Two,
            TransactionVersion::Two,
        ]),
        pause: Duration::from_millis(*rng.pick(&[30, 100, 400])),
        early_abort_per_mille: *rng.pick(&[30, 100, 200]),
        changes_id: has_retention(seed, limits) && id.is_multiple_of(2),
        is_member: limits.draws(seed, Feature::TxnMembers, 500),
    };
    Some(TransactionPlan {
        producers: (0..count).map(txn_config).collect(),
        partitions: *rng.pick(&[1, 2]),
        skips_verification: limits.allows(Feature::Unverified) && rng.per_mille(500),
    })
}

fn compaction(seed: u64, limits: &Constraints) -> Option<CompactionPlan> {
    let mut rng = Rng::new(seed, "compaction");
    let is_requested =
        limits.requires(FaultKind::CleanerCrash) || limits.requires(FaultKind::LoseCheckpoints);
    let is_selected = rng.per_mille(400) && limits.allows(Feature::Compaction);
    (is_requested || is_selected).then(|| CompactionPlan {
        segment_bytes: *rng.pick(&[1024, 2048]),
        policy: local_log::CompactionConfig {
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
        crashes_at_syncs: limits.allows(Feature::CleanerSyncs),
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
