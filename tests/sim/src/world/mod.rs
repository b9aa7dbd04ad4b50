//! The world of a run: every process, link and disk, and the single order in which events happen.
//!
//! This module must not know what processes decide. It delivers, injects faults, heals, and reports to the checkers.

mod benign_faults;
mod bit_rot;
mod checkpoint_loss;
mod cleaner_crash;
mod client_failures;
mod client_requests;
mod conditions;
mod config_changes;
mod crash_all;
mod diskless;
mod disks;
mod excess_power_loss;
pub mod experiment;
mod facts;
mod faults;
mod file_damage;
mod final_checks;
mod group_members;
mod guarantee;
mod isr_loss;
mod log_moves;
mod loss_witnesses;
mod lossy_recovery;
mod mirror;
mod node_slot;
mod object_store;
mod operator;
mod outputs;
mod pending_damage;
mod probe;
mod reassignment;
mod repairs;
mod restarts;
mod restore;
mod results;
mod rollback;
mod share_group;
mod status;
mod steps;
mod stop_all;
mod stored_objects;
mod streams_group;
mod stuck_move;
mod synced_replicas;
mod tiering;
mod tiering_state;
mod timeline_state;
mod txn_clients;
mod upgrade;
mod whole_logs;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::produce::Acks;
use controller_core::settings::Settings;
use host::{SimDisk, WallMs};
use ids::Offset;
use ids::{BrokerId, ControllerId, MetadataOffset, PartitionId, Term};
use metadata::image::Image;
use parking_lot::Mutex;
use wire::batch::BatchHeader;

use self::client_failures::ClientFailures;
use self::node_slot::{Admission, NodeSlot, admit, step, take_stalled};
pub use self::results::{RunStats, Violation};
use self::tiering_state::{StoreArrival, TieringState};
use self::timeline_state::TimelineState;
use crate::broker::{self, Broker, LineageFile};
use crate::client::{Consumer, GroupClient, Producer, ProducerKind, TxnClient};
use crate::controller::Controller;
use crate::coverage::{Coverage, Mark};
use crate::digest::Digest;
use crate::event_queue::EventQueue;
use crate::invariants::{self, Invariant};
use crate::message::{CallKey, NodeId, NodeResponse, StreamKey};
use crate::mirror_source::{SharedSource, Source};
use crate::network::Network;
use crate::node::{Input, QuorumEvent, SimTime};
use crate::observation::Incarnation;
use crate::plan::{Fault, Plan};
use crate::quorum::{self, Quorum};
use crate::rng::Rng;
use crate::segment_files::SegmentFiles;
use crate::setup;
use crate::streams::{Address, Delivery, Streams};
use crate::timeline::Fact;

/// Far more events than a correct run needs. Turns an endless run into a failure.
const EVENTS_MAX: u64 = 2_000_000;

/// The wall clock at the beginning, in milliseconds since 1970.
const WALL_START_MS: i64 = 1_800_000_000_000;

/// A scheduled event.
enum WorldEvent {
    Input(Address, Input),
    Stream(Delivery),
    Response(CallKey, NodeResponse),
    CallTimeout(CallKey),
    Store(Box<StoreArrival>),
    StreamTimeout(StreamKey),
    Tick(Address),
    Resume(Address),
    QuorumRound,
    Propose(Address, Term, MetadataOffset, bytes::Bytes),
    Fault(usize),
    FaultEnd(usize),
    Restart(NodeId),
    Stop(i32),
    /// Kills a broker for this long.
    Kill(i32, Duration),
    CreateTopic(usize),
    /// Looks whether a broker has repaired its damage.
    CheckRepair(i32),
    /// Partitions the producers from the brokers.
    BlockClients,
    UnblockClients,
    /// An operator deletes a topic to free disk space.
    FreeSpace(Fault),
    Upgrade(steps::UpgradeStep),
    IsrLoss(steps::IsrLossStep),
    StuckMove(steps::StuckMoveStep),
    LossyRecovery(steps::LossyRecoveryStep),
    /// An operator tries to accept a metadata rollback.
    AcceptRollback,
    ResumeRetention,
    /// The source of the mirror and its operator take a step.
    Mirror,
    Heal,
    CheckConvergence,
}

/// A whole cluster and its surroundings.
pub struct World {
    plan: Plan,
    now: Duration,
    queue: EventQueue<WorldEvent>,
    rng: Rng,
    network: Network,
    quorum: Quorum,
    controllers: BTreeMap<i32, NodeSlot<Controller>>,
    snapshots: BTreeMap<i32, (Image, u64)>,
    brokers: BTreeMap<i32, NodeSlot<Broker>>,
    /// One for each log directory.
    disks: BTreeMap<i32, Vec<SimDisk>>,
    lineages: BTreeMap<i32, LineageFile>,
    /// The offset to which the metadata was rolled back, until an operator has accepted that.
    unaccepted_rollback: Option<MetadataOffset>,
    /// The end of the metadata log when the last rollback was accepted.
    last_acceptance: MetadataOffset,
    /// Set once a recovery has made the operator end an upgrade.
    is_upgrade_over: bool,
    producers: BTreeMap<u32, NodeSlot<Producer>>,
    consumers: BTreeMap<u32, NodeSlot<Consumer>>,
    members: BTreeMap<u32, NodeSlot<GroupClient>>,
    txn_clients: BTreeMap<u32, NodeSlot<TxnClient>>,
    /// The time of the last append to any log.
    appended_at: Duration,
    streams: Streams,
    client_failures: ClientFailures,
    calls: BTreeSet<CallKey>,
    settings: Settings,
    invariants: Vec<Box<dyn Invariant>>,
    refuse_until: Duration,
    /// Brokers that lost unsynced data or a whole disk and are not back in every ISR, with their boot number at that
    /// time. It is zero after bit rot, whose repair needs no restart.
    lost_data: BTreeMap<i32, u32>,
    deleted_topics: BTreeSet<ids::TopicId>,
    /// Brokers that were killed, or exited on a full disk, and are not back in every ISR.
    killed: BTreeMap<i32, u32>,
    /// Brokers with a disk fault that can make them exit, once for each fault. A failed sync (`None`) lasts until a power loss.
    may_exit: BTreeSet<(i32, Option<u64>)>,
    /// Brokers that lose power after their next graceful shutdown, with the randomness that decides what unsynced data
    /// survives.
    power_cuts: BTreeMap<i32, u64>,
    /// Processes that were stopped because one of their log directories had failed.
    restarted: BTreeMap<i32, u32>,
    /// The lowest `min.insync.replicas` under which anything may have been acknowledged.
    min_isr: usize,
    /// Brokers whose disk has damaged a segment, until they are whole and back in every ISR.
    corrupted: BTreeSet<i32>,
    segment_files: BTreeMap<i32, SegmentFiles>,
    /// The offset after the last batch that any replica has had below its high watermark.
    committed_ends: BTreeMap<PartitionId, ids::Offset>,
    pending_rot: BTreeMap<i32, pending_damage::PendingRot>,
    pending_crashes: BTreeMap<i32, pending_damage::PendingCrash>,
    /// The brokers that start with a damaged file next time.
    pending_damage: BTreeMap<i32, Fault>,
    stopping: BTreeSet<i32>,
    topics_created: BTreeSet<usize>,
    /// The broker that wrote each offset commit.
    offset_writers: BTreeMap<String, BrokerId>,
    /// Compacted partitions with at least one committed keyed record.
    compacted: BTreeSet<PartitionId>,
    /// True for each broker that the operator has upgraded.
    upgraded: BTreeMap<i32, bool>,
    /// The partitions that may have lost records, each with its state before its latest unclean election.
    unclean_elections: BTreeMap<PartitionId, Option<metadata::image::Partition>>,
    /// `None` unless the run has exceeded the guarantee.
    loss_witnesses: Option<loss_witnesses::LossWitnesses>,
    /// The high watermark of each partition when its latest change was committed.
    committed_at_change: BTreeMap<PartitionId, (ids::PartitionEpoch, Offset)>,
    /// The newest committed image.
    latest_image: Arc<Image>,
    tiering: TieringState,
    mirror_source: Option<SharedSource>,
    /// The batches that a mirror has copied to the object store, by their end offset.
    mirror_remote_batches: BTreeMap<(PartitionId, Offset), BatchHeader>,
    healed: bool,
    done: bool,
    verdict: Option<oracle::Verdict>,
    violation: Option<Violation>,
    digest: Digest,
    stats: RunStats,
    /// Rare branches that were reached.
    pub coverage: Coverage,
    trace: Vec<(Duration, String)>,
    timeline: TimelineState,
}

impl World {
    /// Creates the initial world of a plan.
    #[must_use]
    pub fn new(plan: Plan) -> Self {
        let seed = plan.order_seed();
        let ids: Vec<i32> = (0..plan.topology.controllers).map(setup::controller_id).collect();
        let mut world = Self {
            now: Duration::ZERO,
            queue: EventQueue::default(),
            rng: Rng::new(seed, "world"),
            network: Network::new(Rng::new(seed, "network"), plan.link_profile),
            quorum: Quorum::new(Rng::new(seed, "quorum"), ids.iter().copied()),
            controllers: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            brokers: BTreeMap::new(),
            disks: BTreeMap::new(),
            lineages: BTreeMap::new(),
            unaccepted_rollback: None,
            last_acceptance: MetadataOffset::default(),
            is_upgrade_over: false,
            producers: BTreeMap::new(),
            consumers: BTreeMap::new(),
            members: BTreeMap::new(),
            txn_clients: BTreeMap::new(),
            appended_at: Duration::ZERO,
            streams: Streams::default(),
            client_failures: ClientFailures::default(),
            calls: BTreeSet::new(),
            settings: setup::controller_settings(&plan),
            invariants: invariants::all(),
            refuse_until: Duration::ZERO,
            lost_data: BTreeMap::new(),
            deleted_topics: BTreeSet::new(),
            killed: BTreeMap::new(),
            may_exit: BTreeSet::new(),
            power_cuts: BTreeMap::new(),
            restarted: BTreeMap::new(),
            corrupted: BTreeSet::new(),
            segment_files: BTreeMap::new(),
            committed_ends: BTreeMap::new(),
            pending_rot: BTreeMap::new(),
            pending_crashes: BTreeMap::new(),
            pending_damage: BTreeMap::new(),
            min_isr: plan.min_isr,
            stopping: BTreeSet::new(),
            topics_created: BTreeSet::new(),
            offset_writers: BTreeMap::new(),
            compacted: BTreeSet::new(),
            upgraded: BTreeMap::new(),
            unclean_elections: BTreeMap::new(),
            loss_witnesses: None,
            committed_at_change: BTreeMap::new(),
            latest_image: Arc::default(),
            tiering: TieringState::new(seed),
            mirror_source: plan
                .mirror
                .map(|mirror| Arc::new(Mutex::new(Source::new(mirror, seed)))),
            mirror_remote_batches: BTreeMap::new(),
            healed: false,
            done: false,
            verdict: None,
            violation: None,
            digest: Digest::default(),
            stats: RunStats::default(),
            coverage: Coverage::default(),
            trace: Vec::new(),
            timeline: TimelineState::default(),
            plan,
        };
        world.populate(&ids);
        world
    }

    fn populate(&mut self, controllers: &[i32]) {
        for id in controllers {
            self.controllers.insert(*id, NodeSlot::empty());
            let at = self.jitter();
            self.queue
                .schedule(at, WorldEvent::Restart(NodeId::Controller(*id)));
        }
        for number in 0..self.plan.topology.brokers {
            let id = setup::broker_id(number);
            self.brokers.insert(id, NodeSlot::empty());
            let disks = (0..self.plan.directories).map(|_| SimDisk::new());
            self.disks.insert(id, disks.collect());
            self.segment_files.insert(id, SegmentFiles::new(&self.disks[&id]));
            self.lineages.insert(id, LineageFile::default());
            let at = self.jitter();
            self.queue.schedule(at, WorldEvent::Restart(NodeId::Broker(id)));
        }
        self.populate_clients();
        self.schedule_plan();
    }

    fn populate_clients(&mut self) {
        let brokers: Vec<_> = self.brokers.keys().map(|id| BrokerId(*id)).collect();
        let seed = self.plan.order_seed();
        let interval = self.plan.produce_interval;
        let is_trimmed = self.plan.tiering.is_some() || self.plan.deletions.is_some();
        let kinds = [
            (ProducerKind::Idempotent, self.plan.idempotent),
            (ProducerKind::NonIdempotent, self.plan.non_idempotent),
        ];
        let kinds = kinds
            .into_iter()
            .flat_map(|(kind, count)| std::iter::repeat_n(kind, count));
        for (id, kind) in (0..).zip(kinds) {
            let mut producer = Producer::new(id, kind, brokers.clone(), interval, seed);
            producer.has_keys = self.plan.compaction.is_some();
            producer.has_clock = is_trimmed;
            producer.is_librdkafka = self.plan.has_librdkafka && id == 0 && kind == ProducerKind::Idempotent;
            if self.plan.has_acks_one && id as usize + 1 == self.plan.idempotent + self.plan.non_idempotent {
                producer.acks = Acks::Leader;
            }
            self.producers.insert(id, NodeSlot::running(producer));
        }
        for id in 0..u32::try_from(self.plan.consumers).expect("few") {
            let follower_reads = self.plan.follower_reads_per_mille;
            let mut reader = Consumer::new(100 + id, brokers.clone(), follower_reads, seed);
            reader.resets_to_log_start = is_trimmed;
            self.consumers.insert(100 + id, NodeSlot::running(reader));
        }
        self.populate_tiering(&brokers);
        self.populate_members(&brokers);
        self.populate_workers(&brokers);
        self.populate_stream_threads(&brokers);
        self.populate_txn_clients(&brokers);
        let others = self
            .consumers
            .keys()
            .chain(self.members.keys())
            .chain(self.txn_clients.keys());
        let clients: Vec<u32> = self.producers.keys().chain(others).copied().collect();
        for id in clients {
            let address = Address {
                node: NodeId::Client(id),
                boot: 0,
            };
            self.queue
                .schedule(Duration::from_secs(1), WorldEvent::Tick(address));
        }
    }

    fn schedule_plan(&mut self) {
        self.queue.schedule(Duration::ZERO, WorldEvent::QuorumRound);
        for topic in 0..setup::topics(&self.plan).len() {
            self.queue
                .schedule(Duration::from_millis(1200), WorldEvent::CreateTopic(topic));
        }
        for (index, fault) in self.plan.faults.clone().into_iter().enumerate() {
            self.queue.schedule(fault.at, WorldEvent::Fault(index));
        }
        if self.mirror_source.is_some() {
            self.queue.schedule(Duration::from_secs(1), WorldEvent::Mirror);
        }
        self.queue.schedule(self.plan.safety, WorldEvent::Heal);
    }

    fn jitter(&mut self) -> Duration {
        self.rng.duration(Duration::ZERO, Duration::from_millis(100))
    }

    /// Runs until the end or the first violation.
    pub fn run(&mut self) {
        while !self.done && self.violation.is_none() {
            let Some(at) = self.queue.next_at() else { return };
            self.now = at;
            while let Some((_, event)) = self.queue.pop_due(at) {
                self.stats.events += 1;
                self.digest.update(&self.now.as_nanos().to_le_bytes());
                self.dispatch(event);
                if self.stats.events > EVENTS_MAX {
                    self.record_violation(
                        "the run ends",
                        format!("the run has not ended after {EVENTS_MAX} events"),
                    );
                }
                if self.done || self.violation.is_some() {
                    break;
                }
            }
        }
        self.stats.hash = self.digest.value();
    }

    /// Returns the statistics of the run.
    #[must_use]
    pub fn stats(&self) -> &RunStats {
        &self.stats
    }

    /// Returns the first violation, if any.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Returns the oracle's final verdict.
    #[must_use]
    pub fn verdict(&self) -> Option<&oracle::Verdict> {
        self.verdict.as_ref()
    }

    /// Returns the simulation time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.now
    }

    /// The plan.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Returns the last `lines` lines of the trace, oldest first.
    #[must_use]
    pub fn trace(&self, lines: usize) -> Vec<String> {
        let from = self.trace.len().saturating_sub(lines);
        let line =
            |(at, description): &(Duration, String)| format!("{:>9.3}s  {description}", at.as_secs_f64());
        self.trace[from..].iter().map(line).collect()
    }

    fn log_trace(&mut self, description: String) {
        self.digest.update(description.as_bytes());
        self.trace.push((self.now, description));
    }

    fn record_violation(&mut self, property: &str, details: String) {
        if self.violation.is_none() {
            self.log_trace(format!("BROKEN: {property}: {details}"));
            self.violation = Some(Violation {
                at: self.now,
                property: property.to_owned(),
                details,
            });
        }
    }

    fn dispatch(&mut self, event: WorldEvent) {
        match event {
            WorldEvent::Input(to, input) => self.deliver(to, input),
            WorldEvent::Stream(delivery) => self.on_delivery(delivery),
            WorldEvent::Response(call, response) => {
                if self.calls.remove(&call) {
                    self.deliver_to_node(call.caller, Input::Response(call, Some(response)));
                }
            }
            WorldEvent::CallTimeout(call) => {
                if self.calls.remove(&call) {
                    self.deliver_to_node(call.caller, Input::Response(call, None));
                }
            }
            WorldEvent::StreamTimeout(key) => {
                let deliveries = self.streams.on_timeout(key, self.now);
                self.schedule_deliveries(deliveries);
            }
            WorldEvent::Tick(to) => {
                self.clear_tick(to);
                self.deliver(to, Input::Tick);
            }
            WorldEvent::Store(arrival) => self.on_store_arrival(*arrival),
            WorldEvent::Resume(to) => self.resume(to),
            WorldEvent::QuorumRound => self.quorum_round(),
            WorldEvent::Propose(by, term, base, batch) => self.propose(by, term, base, batch),
            WorldEvent::Fault(index) => self.inject_fault(index),
            WorldEvent::FaultEnd(index) => self.end_fault(index),
            WorldEvent::Restart(node) => self.start(node),
            WorldEvent::Stop(broker) => {
                if !self.healed && self.stop(broker) {
                    self.log_trace(format!("broker {broker} starts a graceful shutdown"));
                }
            }
            WorldEvent::Kill(broker, downtime) => self.kill_again(broker, downtime),
            WorldEvent::CreateTopic(topic) => self.create_topic(topic),
            WorldEvent::CheckRepair(broker) => self.check_repair(broker),
            WorldEvent::BlockClients => self.block_clients(),
            WorldEvent::UnblockClients => self.unblock_clients(),
            WorldEvent::FreeSpace(fault) => self.free_space(fault),
            WorldEvent::Upgrade(step) => self.step_upgrade(step),
            WorldEvent::IsrLoss(step) => self.step_isr_loss(step),
            WorldEvent::LossyRecovery(step) => self.continue_lossy_recovery(step),
            WorldEvent::StuckMove(step) => self.step_stuck_move(step),
            WorldEvent::AcceptRollback => self.accept_rollback(),
            WorldEvent::ResumeRetention => self.resume_retention(),
            WorldEvent::Mirror => self.step_mirror(),
            WorldEvent::Heal => self.heal(),
            WorldEvent::CheckConvergence => self.check_convergence(),
        }
    }

    fn clear_tick(&mut self, to: Address) {
        let now = self.now;
        let tick_at = match to.node {
            NodeId::Controller(id) => self.controllers.get_mut(&id).map(|slot| &mut slot.tick_at),
            NodeId::Broker(id) => self.brokers.get_mut(&id).map(|slot| &mut slot.tick_at),
            NodeId::Client(id) => {
                let producer = self.producers.get_mut(&id).map(|slot| &mut slot.tick_at);
                producer
                    .or_else(|| self.consumers.get_mut(&id).map(|slot| &mut slot.tick_at))
                    .or_else(|| self.members.get_mut(&id).map(|slot| &mut slot.tick_at))
                    .or_else(|| self.txn_clients.get_mut(&id).map(|slot| &mut slot.tick_at))
            }
        };
        if let Some(tick_at) = tick_at
            && tick_at.is_some_and(|at| at <= now)
        {
            *tick_at = None;
        }
    }

    fn quorum_round(&mut self) {
        let network = &self.network;
        let controllers = &self.controllers;
        let now = self.now;
        let runs = |id: &i32| {
            controllers
                .get(id)
                .is_some_and(|slot| slot.paused_until <= now.max(slot.busy_until))
        };
        let reach = |from, to| {
            runs(&from) && runs(&to) && network.can_reach(NodeId::Controller(from), NodeId::Controller(to))
        };
        let events = self.quorum.round(self.now, &reach, &mut self.coverage);
        self.notify_controllers(events);
        self.queue
            .schedule(self.quorum.next_round(), WorldEvent::QuorumRound);
    }

    fn notify_controllers(&mut self, events: Vec<(i32, quorum::VoterEvent)>) {
        for (id, events) in events {
            let Some(slot) = self.controllers.get(&id) else {
                continue;
            };
            let to = Address {
                node: NodeId::Controller(id),
                boot: slot.boot,
            };
            let events = match events {
                quorum::VoterEvent::Elected(term, end) => {
                    self.log_trace(format!("controller {id} leads the quorum in term {term}"));
                    QuorumEvent::Elected(term, end)
                }
                quorum::VoterEvent::Acknowledged(term, at) => QuorumEvent::Acknowledged(term, at),
                quorum::VoterEvent::LeadershipLost => QuorumEvent::LeadershipLost,
                quorum::VoterEvent::Committed(position, entry) => {
                    QuorumEvent::Committed(position, entry.term, entry.entry)
                }
            };
            self.queue
                .schedule(self.now, WorldEvent::Input(to, Input::Quorum(events)));
        }
    }

    fn propose(&mut self, by: Address, term: Term, base: MetadataOffset, batch: bytes::Bytes) {
        let NodeId::Controller(id) = by.node else { return };
        if self
            .controllers
            .get(&id)
            .is_none_or(|slot| slot.boot != by.boot || slot.process.is_none())
        {
            return;
        }
        let refused = self.now < self.refuse_until
            || !self.healed && self.rng.per_mille(self.plan.refused_per_mille)
            || !self.quorum.propose(id, term, batch);
        if refused {
            self.coverage.hit(Mark::ProposalRefused);
            let at = self.now + self.rng.duration(Duration::ZERO, Duration::from_millis(20));
            self.queue.schedule(
                at,
                WorldEvent::Input(by, Input::Quorum(QuorumEvent::Refused(term, base))),
            );
        }
    }

    fn schedule_deliveries(&mut self, deliveries: Vec<Delivery>) {
        for delivery in deliveries {
            self.queue.schedule(delivery.at, WorldEvent::Stream(delivery));
        }
    }

    fn start(&mut self, node: NodeId) {
        match node {
            NodeId::Controller(id) => self.start_controller(id),
            NodeId::Broker(id) => self.start_broker(id),
            NodeId::Client(_) => {}
        }
    }

    fn start_controller(&mut self, id: i32) {
        let now = self.now;
        let settings = self.settings.clone();
        let feed = self.plan.feed;
        let (image, position) = self.snapshots.get(&id).cloned().unwrap_or_default();
        let Some(slot) = self.controllers.get_mut(&id) else {
            return;
        };
        if slot.process.is_some() {
            return;
        }
        slot.boot += 1;
        if position > 0 {
            self.coverage.hit(Mark::SnapshotInstalled);
        }
        let process = Controller::start(ControllerId(id), settings, image, position, feed, now);
        slot.process = Some(process);
        slot.stalled.clear();
        slot.tick_at = None;
        let to = Address {
            node: NodeId::Controller(id),
            boot: slot.boot,
        };
        self.quorum.start(id, position, now);
        self.queue.schedule(now, WorldEvent::Tick(to));
        self.log_trace(format!(
            "controller {id} starts, with a snapshot up to {position}"
        ));
    }

    fn start_broker(&mut self, id: i32) {
        if self.brokers.get(&id).is_some_and(|slot| slot.process.is_none()) {
            self.cancel_repair_crash(id);
            self.apply_file_damage(id);
        }
        let levels = self.supported_features(id);
        let at = self.sim_time(self.brokers.get(&id).map_or(0, |slot| slot.wall_offset_ms));
        let disks = self.disks[&id].clone();
        let now = self.now;
        let Some(slot) = self.brokers.get_mut(&id) else {
            return;
        };
        if slot.process.is_some() {
            return;
        }
        slot.boot += 1;
        let boot = slot.boot;
        disks.iter().for_each(|disk| disk.set_wall(WallMs(WALL_START_MS)));
        let config = broker::Config {
            incarnation: Incarnation {
                broker: BrokerId(id),
                boot,
            },
            plan: Arc::new(self.plan.clone()),
            levels,
            lineage: self.lineages[&id].clone(),
            source: self.mirror_source.clone(),
            disks,
            segment_files: self.segment_files[&id].clone(),
        };
        match Broker::start(config, at) {
            Ok(process) => {
                slot.process = Some(process);
                slot.stalled.clear();
                slot.tick_at = None;
                let to = Address {
                    node: NodeId::Broker(id),
                    boot,
                };
                self.queue.schedule(now, WorldEvent::Tick(to));
                self.log_trace(format!("broker {id} starts as process {boot}"));
                self.note_broker(Fact::Started, id);
            }
            Err(error) => {
                self.log_trace(format!("broker {id} cannot start: {error}"));
                self.queue.schedule(
                    now + Duration::from_secs(1),
                    WorldEvent::Restart(NodeId::Broker(id)),
                );
            }
        }
    }

    fn sim_time(&self, wall_offset_ms: i64) -> SimTime {
        let elapsed = i64::try_from(self.now.as_millis()).unwrap_or(i64::MAX);
        SimTime {
            elapsed: self.now,
            wall_ms: WALL_START_MS + elapsed + wall_offset_ms,
            leader: self.quorum.leader().map(ControllerId),
        }
    }

    /// Delivers an input to a node's current process.
    fn deliver_to_node(&mut self, node: NodeId, input: Input) {
        let boot = match node {
            NodeId::Controller(id) => self.controllers.get(&id).map(|slot| slot.boot),
            NodeId::Broker(id) => self.brokers.get(&id).map(|slot| slot.boot),
            NodeId::Client(_) => Some(0),
        };
        if let Some(boot) = boot {
            self.deliver(Address { node, boot }, input);
        }
    }

    /// Delivers an input to a process if it still exists. A paused process gets it later.
    fn deliver(&mut self, to: Address, input: Input) {
        let now = self.now;
        let admission = match to.node {
            NodeId::Controller(id) => admit(self.controllers.get_mut(&id), to.boot, now, input),
            NodeId::Broker(id) => admit(self.brokers.get_mut(&id), to.boot, now, input),
            NodeId::Client(id) if self.producers.contains_key(&id) => {
                admit(self.producers.get_mut(&id), to.boot, now, input)
            }
            NodeId::Client(id) if self.members.contains_key(&id) => {
                admit(self.members.get_mut(&id), to.boot, now, input)
            }
            NodeId::Client(id) if self.txn_clients.contains_key(&id) => {
                admit(self.txn_clients.get_mut(&id), to.boot, now, input)
            }
            NodeId::Client(id) => admit(self.consumers.get_mut(&id), to.boot, now, input),
        };
        match admission {
            Admission::Gone(input) => self.reject_undeliverable(input),
            Admission::Stalled(None) => {}
            Admission::Stalled(Some(until)) => self.queue.schedule(until, WorldEvent::Resume(to)),
            Admission::Ready(wall_offset_ms, input) => self.step_process(to, wall_offset_ms, input),
        }
    }

    /// Delivers the queued inputs of a paused process, unless it was paused again.
    fn resume(&mut self, to: Address) {
        let (paused_until, stalled) = match to.node {
            NodeId::Controller(id) => take_stalled(self.controllers.get_mut(&id), to.boot, self.now),
            NodeId::Broker(id) => take_stalled(self.brokers.get_mut(&id), to.boot, self.now),
            NodeId::Client(id) => take_stalled(self.txn_clients.get_mut(&id), to.boot, self.now),
        };
        if self.now < paused_until {
            return self.queue.schedule(paused_until, WorldEvent::Resume(to));
        }
        for input in stalled {
            self.deliver(to, input);
        }
    }

    fn step_process(&mut self, to: Address, wall_offset_ms: i64, input: Input) {
        let at = self.sim_time(wall_offset_ms);
        let (outputs, next) = match to.node {
            NodeId::Controller(id) => step(self.controllers.get_mut(&id), at, input),
            NodeId::Broker(id) => step(self.brokers.get_mut(&id), at, input),
            NodeId::Client(id) if self.producers.contains_key(&id) => {
                step(self.producers.get_mut(&id), at, input)
            }
            NodeId::Client(id) if self.members.contains_key(&id) => {
                step(self.members.get_mut(&id), at, input)
            }
            NodeId::Client(id) if self.txn_clients.contains_key(&id) => {
                step(self.txn_clients.get_mut(&id), at, input)
            }
            NodeId::Client(id) => step(self.consumers.get_mut(&id), at, input),
        };
        if let Some(next) = next {
            self.queue.schedule(next, WorldEvent::Tick(to));
        }
        for output in outputs {
            self.apply_output(to, output);
        }
        if let NodeId::Broker(id) = to.node {
            self.rot_new_batch(id);
            self.crash_during_repair(id);
        }
    }

    /// Fails a request to a stopped process without waiting for the timeout.
    fn reject_undeliverable(&mut self, input: Input) {
        if let Input::Request(call, _) = input {
            let at = self.now + self.network.delay();
            self.queue.schedule(at, WorldEvent::CallTimeout(call));
        }
    }
}
