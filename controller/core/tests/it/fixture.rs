//! A test fixture: the real driver over a log that the test controls. Time passes only when the test advances it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::{ControllerSettings, NodeConfig};
use controller_core::balancer::Round;
use controller_core::command::{Command, Heartbeat, RegisterBroker, Reply};
use controller_core::driver::Driver;
use controller_core::driver::event::{CommandId, Effect, Entry, Event, LogPosition, TICK_INTERVAL_MS};
use controller_core::liveness::{StreamEnd, StreamId};
use controller_core::refusal::Refusal;
use controller_core::requester::Requester;
use controller_core::settings::Settings;
use controller_core::time::Now;
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, Moment, PartitionEpoch,
    PartitionId, Term, Uuid,
};
use metadata::batch::Provenance;
use metadata::feature;
use metadata::image::{Image, LogReport};
use metadata::record::{Endpoint, Record, SecurityProtocol};
use metadata::replay::ReplayOutcome;
use metadata::rollback::BrokerLineage;
use metadata::witness_report::{FailureKind, Suspicion, WitnessReport};

/// The heartbeat interval of a fake broker.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// The heartbeat interval while a fake broker suspects another broker.
const FAST_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);

/// Returns test settings with the given configuration overrides.
pub fn settings(keys: &[(&str, &str)]) -> Settings {
    let file = "process.roles=controller\nnode.id=101\nlog.dirs=/nowhere\n\
        controller.quorum.voters=101@localhost:9093\nlisteners=CONTROLLER://localhost:9093\n\
        controller.listener.names=CONTROLLER\n";
    let sets: Vec<(String, String)> = keys
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect();
    let node = NodeConfig::resolve(Some(file), &[], &sets).unwrap();
    let config = ControllerSettings::from_config(&node).unwrap();
    Settings::from_config("test-cluster".to_owned(), &config, Arc::new(node))
}

/// A fake broker process.
#[derive(Clone, Debug)]
pub struct FakeBroker {
    pub epoch: BrokerEpoch,
    pub incarnation: IncarnationId,
    pub directories: Vec<DirectoryId>,
    pub rack: Option<String>,
    /// If true, the broker sends heartbeats as time advances.
    pub sends_heartbeats: bool,
    /// If false, the broker never finishes the syncs that the metadata asks of it.
    pub reports_syncs: bool,
    /// The replicas that the broker reports as damaged.
    pub damaged_replicas: Vec<(PartitionId, LeaderEpoch)>,
    pub stream: Option<StreamId>,
    /// The report on each partition. Other partitions are not reported, as with an older release.
    pub logs: BTreeMap<PartitionId, LogReport>,
    /// The failures that this broker observes in other brokers, with their start times.
    observations: BTreeMap<BrokerId, Option<(FailureKind, Duration)>>,
    next_heartbeat: Duration,
}

/// The way the fake log handles proposals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitMode {
    /// Commits each proposal immediately.
    Immediate,
    /// Holds proposals until the test commits or rejects them.
    Manual,
}

/// A controller with a fake log and fake brokers.
pub struct Fixture {
    pub driver: Driver,
    pub brokers: BTreeMap<BrokerId, FakeBroker>,
    pub commit_mode: CommitMode,
    /// If true, the quorum acknowledges the leader as time advances.
    pub lease: bool,
    /// Proposals that are neither committed nor rejected.
    pub proposed: VecDeque<(Term, MetadataOffset, Bytes)>,
    pub term: Term,
    pub replies: BTreeMap<CommandId, Result<Reply, Refusal>>,
    /// The records committed since the last `take_committed`.
    pub committed: Vec<Record>,
    /// Effects other than proposals, replies and publications, since the last `take_other_effects`.
    pub other_effects: Vec<Effect>,
    /// The balancer's round in progress. It ends only with [`Fixture::finish_round`].
    pub round: Option<Box<Round>>,
    now: Duration,
    next_tick: Duration,
    position: u64,
    next_command: u64,
    pub next_id: u128,
    pub wall_time_ms: i64,
    /// The lineage that every command carries.
    pub lineage: Option<BrokerLineage>,
    /// Every published image, for property tests.
    pub images: Vec<Arc<Image>>,
}

impl Fixture {
    /// Creates the active controller of an empty cluster.
    pub fn new(settings: Settings) -> Self {
        let mut fixture = Self::follower(settings, Image::default());
        fixture.become_leader();
        fixture
    }

    /// Creates a follower with the given image.
    pub fn follower(settings: Settings, image: Image) -> Self {
        // Selecting a mutant shows that the property tests catch it.
        #[cfg(feature = "mutants")]
        if let Ok(name) = std::env::var("MILLRACE_MUTANT") {
            assert!(
                controller_core::mutants::select(&name),
                "there is no mutant {name}"
            );
        }
        Self {
            driver: Driver::new(settings, image, LogPosition(0)),
            brokers: BTreeMap::new(),
            commit_mode: CommitMode::Immediate,
            lease: true,
            proposed: VecDeque::new(),
            term: Term(0),
            replies: BTreeMap::new(),
            committed: Vec::new(),
            other_effects: Vec::new(),
            round: None,
            now: Duration::from_secs(1000),
            next_tick: Duration::from_secs(1000),
            position: 0,
            next_command: 0,
            next_id: 0,
            wall_time_ms: 0,
            lineage: None,
            images: Vec::new(),
        }
    }

    pub fn image(&self) -> &Image {
        self.driver.committed()
    }

    pub fn fresh_id(&mut self) -> Uuid {
        self.next_id += 1;
        Uuid(self.next_id + 1000)
    }

    fn step(&mut self, event: Event) {
        let now = Now {
            at: Moment::from_start(self.now),
            wall_time_ms: self.wall_time_ms,
        };
        for effect in self.driver.step(now, event) {
            match effect {
                Effect::Propose {
                    term,
                    base_offset,
                    batch,
                } => self.proposed.push_back((term, base_offset, batch)),
                Effect::Reply { id, result, .. } => {
                    assert!(
                        self.replies.insert(id, result).is_none(),
                        "each command has one reply"
                    );
                }
                Effect::Publish(publication) => {
                    self.images.push(Arc::clone(&publication.image));
                    if let Some(published) = publication.batch
                        && published.outcome == ReplayOutcome::Applied
                    {
                        self.committed.extend(published.batch.records.iter().cloned());
                    }
                }
                Effect::RunBalancerRound(round) => self.round = Some(round),
                other => self.other_effects.push(other),
            }
        }
        if self.commit_mode == CommitMode::Immediate {
            self.commit_all();
        }
    }

    /// Becomes the leader of the next term and applies its blank entry.
    pub fn become_leader(&mut self) {
        self.become_leader_without_blank();
        self.acknowledge();
        self.apply_blank();
    }

    pub fn become_leader_without_blank(&mut self) {
        self.term = Term(self.term.0 + 1);
        let log_end = LogPosition(self.position + 1);
        self.step(Event::BecameLeader {
            term: self.term,
            log_end,
        });
    }

    pub fn apply_blank(&mut self) {
        self.apply_entry(self.term, Entry::Blank);
    }

    pub fn acknowledge(&mut self) {
        self.step(Event::QuorumAcknowledged {
            term: self.term,
            at: Moment::from_start(self.now),
        });
    }

    pub fn lose_leadership(&mut self) {
        self.step(Event::LeadershipLost);
        self.proposed.clear();
    }

    /// Replaces the log with a snapshot.
    pub fn install(&mut self, image: Image) {
        self.position += 100;
        self.step(Event::SnapshotInstalled {
            position: LogPosition(self.position),
            image: Box::new(image),
        });
    }

    pub fn commands_sent(&self) -> u64 {
        self.next_command
    }

    pub fn apply_entry(&mut self, term: Term, entry: Entry) {
        self.position += 1;
        let position = LogPosition(self.position);
        self.step(Event::Applied {
            position,
            term,
            entry,
        });
    }

    /// Commits the oldest proposal.
    pub fn commit(&mut self) -> bool {
        let Some((term, _, bytes)) = self.proposed.pop_front() else {
            return false;
        };
        self.apply_entry(term, Entry::Batch(bytes));
        true
    }

    pub fn commit_all(&mut self) {
        while self.commit() {}
    }

    /// Rejects the oldest proposal.
    pub fn reject_proposal(&mut self) {
        let (term, base_offset, _) = self.proposed.pop_front().expect("something is proposed");
        self.step(Event::ProposalRejected { term, base_offset });
    }

    pub fn send(&mut self, command: Command) -> CommandId {
        self.send_on(None, command)
    }

    pub fn send_on(&mut self, stream: Option<StreamId>, command: Command) -> CommandId {
        self.send_as(stream, command, Provenance::default(), None)
    }

    /// Sends a command on behalf of a client. `request_id` may be empty.
    pub fn send_for(&mut self, requester: &Requester, request_id: &str, command: Command) -> CommandId {
        let provenance = Provenance {
            request_id: request_id.to_owned(),
            ..Provenance::default()
        };
        self.send_as(None, command, provenance, Some(requester.clone()))
    }

    /// Sends a command on behalf of a client, and expects an immediate reply.
    pub fn call_as(&mut self, requester: &Requester, command: Command) -> Result<Reply, Refusal> {
        let id = self.send_for(requester, "", command);
        self.replies.get(&id).expect("the reply is immediate").clone()
    }

    /// Sends a command with a request ID, as a broker forwards it.
    pub fn send_with_request_id(&mut self, request_id: &str, command: Command) -> CommandId {
        let provenance = Provenance {
            request_id: request_id.to_owned(),
            ..Provenance::default()
        };
        self.send_as(None, command, provenance, None)
    }

    fn send_as(
        &mut self,
        stream: Option<StreamId>,
        command: Command,
        provenance: Provenance,
        requester: Option<Requester>,
    ) -> CommandId {
        let id = CommandId(self.next_command);
        self.next_command += 1;
        self.step(Event::Command {
            lineage: self.lineage.clone(),
            id,
            arrived: Moment::from_start(self.now),
            stream,
            provenance,
            requester,
            command: Box::new(command),
        });
        id
    }

    /// Sends a command and expects an immediate reply.
    pub fn call(&mut self, command: Command) -> Result<Reply, Refusal> {
        let id = self.send(command);
        self.replies.get(&id).expect("the reply is immediate").clone()
    }

    /// Returns a registration for a new incarnation, with test defaults.
    pub fn registration(&mut self, broker: BrokerId) -> RegisterBroker {
        let known = self.brokers.get(&broker);
        let directories = known.map_or_else(
            || vec![DirectoryId(Uuid(u128::try_from(broker.0).unwrap() + 500))],
            |known| known.directories.clone(),
        );
        let rack = known.and_then(|known| known.rack.clone());
        RegisterBroker {
            broker,
            cluster_id: Some("test-cluster".to_owned()),
            incarnation: IncarnationId(self.fresh_id()),
            endpoints: vec![Endpoint {
                listener: "PLAINTEXT".to_owned(),
                host: format!("broker-{broker}"),
                port: 9092,
                security: SecurityProtocol::Plaintext,
            }],
            features: feature::supported_features(),
            rack,
            directories,
            previous_epoch: None,
            unserved_incarnations: Vec::new(),
            static_min_isr: Some(1),
            has_object_store: false,
            is_ephemeral: false,
        }
    }

    /// Registers a process on a new stream.
    pub fn register(&mut self, command: RegisterBroker) -> Result<BrokerEpoch, Refusal> {
        let stream = StreamId(u64::try_from(self.fresh_id().0).unwrap());
        let id = self.send_on(Some(stream), Command::RegisterBroker(command.clone()));
        let reply = self.replies.get(&id).expect("the reply is immediate").clone()?;
        let Reply::Registered { epoch } = reply else {
            panic!("the reply to a registration has an epoch");
        };
        self.add_broker(&command, epoch, Some(stream));
        Ok(epoch)
    }

    /// Adds the process of a registration.
    pub fn add_broker(&mut self, command: &RegisterBroker, epoch: BrokerEpoch, stream: Option<StreamId>) {
        let process = FakeBroker {
            epoch,
            incarnation: command.incarnation,
            directories: command.directories.clone(),
            rack: command.rack.clone(),
            sends_heartbeats: true,
            reports_syncs: true,
            damaged_replicas: Vec::new(),
            stream,
            logs: BTreeMap::new(),
            observations: BTreeMap::new(),
            next_heartbeat: self.now + HEARTBEAT_INTERVAL,
        };
        self.brokers.insert(command.broker, process);
    }

    /// Returns the heartbeat of a broker that is caught up and wants to be unfenced.
    pub fn heartbeat(&self, broker: BrokerId) -> Heartbeat {
        let logs = self.brokers[&broker].logs.iter().filter_map(|(id, report)| {
            let leader_epoch = self.image().partition(*id)?.leader_epoch;
            Some((
                *id,
                LogReport {
                    leader_epoch,
                    ..*report
                },
            ))
        });
        Heartbeat {
            broker,
            epoch: self.brokers[&broker].epoch,
            applied_end: Some(self.image().next_offset),
            want_fence: false,
            want_shutdown: false,
            wants_restart_lease: false,
            offline_directories: Vec::new(),
            full_directories: Vec::new(),
            cordoned_directories: None,
            log_reports: logs.collect(),
            synced_replicas: self.awaited_syncs(broker),
            losses: Vec::new(),
            witness_reports: self.witness_reports(broker),
            unusable_replicas: BTreeSet::new(),
            damaged_replicas: self.brokers[&broker].damaged_replicas.clone(),
        }
    }

    /// Returns the syncs that the metadata asks of a broker. A fake broker has done them by its next heartbeat.
    fn awaited_syncs(&self, broker: BrokerId) -> Vec<(PartitionId, PartitionEpoch)> {
        let changing = self.image().lookup().with_isr_member(broker).filter_map(|id| {
            let state = self.image().partition(id)?;
            let is_awaited = state.replicas_to_sync().any(|other| other == broker);
            (is_awaited && self.brokers[&broker].reports_syncs).then_some((id, state.epoch))
        });
        changing.collect()
    }

    /// Sends a heartbeat for each running broker that has a sync to report.
    pub fn report_syncs(&mut self) {
        for broker in self.brokers.keys().copied().collect::<Vec<_>>() {
            let heartbeat = self.heartbeat(broker);
            if self.brokers[&broker].sends_heartbeats && !heartbeat.synced_replicas.is_empty() {
                self.queue_heartbeat(heartbeat);
            }
        }
    }

    /// Sets the failure, or `None`, that a witness observes in another broker. The witness reports it immediately.
    pub fn set_observation(&mut self, witness: BrokerId, other: BrokerId, kind: Option<FailureKind>) {
        let process = self.brokers.get_mut(&witness).unwrap();
        process
            .observations
            .insert(other, kind.map(|kind| (kind, self.now)));
        process.next_heartbeat = self.now;
    }

    fn witness_reports(&self, witness: BrokerId) -> Vec<WitnessReport> {
        let suspicion = |(kind, since): (FailureKind, Duration)| Suspicion {
            kind,
            duration: self.now - since,
        };
        let seen = self.brokers[&witness].observations.iter();
        seen.map(|(broker, seen)| WitnessReport {
            broker: *broker,
            epoch: self.brokers[broker].epoch,
            suspicion: seen.map(suspicion),
        })
        .collect()
    }

    pub fn send_heartbeat(&mut self, heartbeat: Heartbeat) -> Result<Reply, Refusal> {
        let id = self.queue_heartbeat(heartbeat);
        self.replies.get(&id).expect("the reply is immediate").clone()
    }

    pub fn queue_heartbeat(&mut self, heartbeat: Heartbeat) -> CommandId {
        let stream = self.brokers[&heartbeat.broker].stream;
        self.send_on(stream, Command::Heartbeat(heartbeat))
    }

    /// Registers and unfences brokers.
    pub fn start(&mut self, brokers: &[i32]) {
        for id in brokers {
            let command = self.registration(BrokerId(*id));
            self.register(command).unwrap();
            self.send_heartbeat(self.heartbeat(BrokerId(*id))).unwrap();
        }
    }

    pub fn close(&mut self, broker: BrokerId, end: StreamEnd) {
        let stream = self
            .brokers
            .get_mut(&broker)
            .and_then(|broker| broker.stream.take());
        let stream = stream.expect("the broker has a stream");
        self.step(Event::StreamClosed { stream, end });
    }

    /// Advances time, with heartbeats, quorum acknowledgements and ticks as they become due.
    pub fn advance(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.next_tick <= end {
            self.now = self.next_tick;
            if self.lease {
                self.acknowledge();
            }
            self.send_due_heartbeats();
            self.step(Event::Tick);
            self.next_tick = self.now + Duration::from_millis(TICK_INTERVAL_MS);
        }
        self.now = end;
    }

    /// Pauses the node: time passes without heartbeats or ticks.
    pub fn stall(&mut self, duration: Duration) {
        self.now += duration;
        self.next_tick = self.now;
    }

    fn send_due_heartbeats(&mut self) {
        let due: Vec<BrokerId> = self
            .brokers
            .iter()
            .filter(|(_, process)| process.sends_heartbeats && process.next_heartbeat <= self.now)
            .map(|(id, _)| *id)
            .collect();
        for id in due {
            let process = self.brokers.get_mut(&id).unwrap();
            let has_suspicions = process.observations.values().any(Option::is_some);
            process.next_heartbeat = self.now
                + if has_suspicions {
                    FAST_HEARTBEAT_INTERVAL
                } else {
                    HEARTBEAT_INTERVAL
                };
            let mut heartbeat = self.heartbeat(id);
            // A plain heartbeat that does not change the broker's state.
            heartbeat.want_fence = self.image().brokers.get(&id).is_none_or(|broker| broker.fenced);
            self.queue_heartbeat(heartbeat);
        }
    }

    pub fn finish_round(&mut self) {
        if let Some(round) = self.round.take() {
            self.step(Event::BalancerRoundFinished(Box::new(round.run())));
        }
    }

    pub fn take_committed(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.committed)
    }

    pub fn take_other_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.other_effects)
    }
}
