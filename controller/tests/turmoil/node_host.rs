//! The state that outlives a simulated process: its disks, their identity, and the observations.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use controller::quorum::storage::crash_test_store::voters_in;
use controller::quorum::storage::log_backend::{LoadedLog, PURGED, VOTE};
use controller::quorum::storage::mem_backend::MemMedium;
use controller::quorum::{QuorumConfig, RaftTiming, StorageLayout};
use controller_core::voters::requests::VoterChange;
use host::{Disk, SimDisk};
use ids::ControllerId;
use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedSender;

use crate::history::{History, Log, NodeIndex, Observation};
use crate::net::PORT;

/// The election and snapshot settings of the simulated quorum.
pub const TIMING: RaftTiming = RaftTiming {
    election_timeout_min: Duration::from_millis(150),
    election_timeout_max: Duration::from_millis(300),
    snapshot_bytes: 4 * 1024,
    snapshot_age: Some(Duration::from_secs(5)),
    retained_entries: 20,
};

/// A command for a simulated process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeCommand {
    /// Transfer leadership, if the node leads.
    TransferLeadership,
    /// Take a snapshot.
    Snapshot,
    /// Transfer leadership, shut down gracefully, and restart.
    GracefulRestart,
    /// Stop without notice and restart immediately, so that a leader returns while peers still follow it.
    RestartInPlace,
    /// Add or remove a voter, if the node leads.
    ChangeVoter(VoterChange, NodeIndex),
}

/// The controllers of a simulation.
#[derive(Clone, Copy, Debug)]
pub struct Topology {
    pub controllers: usize,
    /// The number of controllers that bootstrap the cluster. If that is not all of them, every controller uses
    /// bootstrap servers and the last one does not auto-join.
    pub initial_voters: usize,
    /// The nodes with an index below this are never removed.
    pub permanent_voters: usize,
    /// If true, a controller on a new disk has all controllers as bootstrap servers; otherwise only the initial voters.
    pub updates_bootstrap_servers: bool,
}

impl Topology {
    /// Returns a topology of static voters.
    pub fn fixed(controllers: usize) -> Topology {
        Topology {
            controllers,
            initial_voters: controllers,
            permanent_voters: controllers,
            updates_bootstrap_servers: true,
        }
    }
}

/// The simulated machine of one controller.
pub struct Host {
    /// The log.
    pub medium: MemMedium,
    /// The sync checkpoint and snapshots.
    pub disk: SimDisk,
    /// The directory ID of the current disk.
    pub directory: String,
    /// The cluster that its disk belongs to.
    pub cluster_id: Option<String>,
    /// Disks that were removed.
    pub lost: Vec<Host>,
    /// The port of the next process.
    pub port: u16,
    /// The number of processes started here.
    pub incarnations: u32,
    /// The command channel of the running process.
    pub commands: Option<UnboundedSender<NodeCommand>>,
    pub status: NodeStatus,
    vote_seen: Option<(u64, u64, bool)>,
}

/// The status that a process reports.
#[derive(Clone, Debug, Default)]
pub struct NodeStatus {
    /// The term that it leads.
    pub leads: Option<u64>,
    /// The next offset of its published image.
    pub end: Option<i64>,
    /// Directories of the voters, if it leads.
    pub voters: Vec<String>,
}

/// A membership in the log.
#[derive(Default)]
pub struct AppliedMembership {
    position: u64,
    term: u64,
    /// The directory IDs of the voters.
    pub voters: BTreeSet<String>,
}

/// All hosts and the history of a simulation.
pub struct World {
    pub seed: u64,
    pub topology: Topology,
    /// The newest membership that any node has applied.
    pub membership: Mutex<AppliedMembership>,
    pub hosts: Vec<Mutex<Host>>,
    history: Mutex<History>,
    now_ms: AtomicU64,
    /// The disk latency multiplier of each controller.
    pub slowness: Vec<AtomicU64>,
    /// The number of snapshots installed on followers.
    pub installs: AtomicUsize,
}

/// Returns a controller's ID.
pub fn id(node: NodeIndex) -> i32 {
    101 + i32::try_from(node).expect("few controllers")
}

/// Returns a controller's host name.
pub fn name(node: NodeIndex) -> String {
    format!("controller-{}", id(node))
}

impl Host {
    fn new(node: NodeIndex, disks: usize) -> Host {
        Host {
            medium: MemMedium::default(),
            disk: SimDisk::new(),
            directory: format!("disk-{node}-{disks}"),
            cluster_id: None,
            lost: Vec::new(),
            port: PORT,
            incarnations: 0,
            commands: None,
            status: NodeStatus::default(),
            vote_seen: None,
        }
    }

    /// Returns the paths of a host's files.
    pub fn layout() -> StorageLayout {
        StorageLayout::in_dir(Path::new("/metadata"))
    }

    /// Simulates a power loss, which keeps only synced data.
    pub fn lose_power(&mut self, seed: u64) {
        self.medium.lose_power();
        self.disk.crash(seed);
    }

    /// Replaces the disk with an empty one.
    pub fn lose_disk(&mut self, node: NodeIndex) {
        self.lost.push(Host::new(node, self.lost.len() + 1));
        self.swap_disks();
    }

    /// Swaps the current disk with the most recently removed one.
    pub fn swap_disks(&mut self) {
        let other = self.lost.last_mut().expect("one was taken away");
        std::mem::swap(&mut self.medium, &mut other.medium);
        std::mem::swap(&mut self.disk, &mut other.disk);
        std::mem::swap(&mut self.directory, &mut other.directory);
        std::mem::swap(&mut self.cluster_id, &mut other.cluster_id);
        std::mem::swap(&mut self.vote_seen, &mut other.vote_seen);
    }

    /// Returns the written log, synced or not.
    pub fn log(&self) -> Log {
        log_of(&self.medium.written())
    }

    /// Returns this host's disks that durably have the entry at a position.
    fn durable_copies(&self, position: u64, term: u64) -> Vec<String> {
        let is_it = |bytes: &Bytes| number(bytes, 0) == Some(term);
        let disks = self
            .lost
            .iter()
            .chain([self])
            .filter(|disk| disk.medium.is_durable(position - 1, is_it));
        disks.map(|disk| disk.directory.clone()).collect()
    }
}

fn number(bytes: &Bytes, from: usize) -> Option<u64> {
    let eight = bytes.get(from..)?.first_chunk::<8>()?;
    Some(u64::from_be_bytes(*eight))
}

fn log_of(loaded: &LoadedLog) -> Log {
    let purged = loaded.meta(PURGED).and_then(|id| number(id, 8));
    let begin = purged.map_or(0, |index| index + 1);
    let entry = |(index, bytes): &(u64, Bytes)| {
        let term = number(bytes, 0).unwrap_or_default();
        (*index, (term, crc32c::crc32c(bytes)))
    };
    let entries = loaded.entries.iter().map(entry);
    Log {
        begin,
        entries: entries.filter(|(index, _)| begin <= *index).collect(),
    }
}

impl World {
    /// Creates a world in which no controller has run yet.
    pub fn new(seed: u64, topology: Topology) -> Arc<World> {
        let controllers = topology.controllers;
        Arc::new(World {
            seed,
            topology,
            membership: Mutex::default(),
            hosts: (0..controllers)
                .map(|node| Mutex::new(Host::new(node, 0)))
                .collect(),
            history: Mutex::default(),
            now_ms: AtomicU64::new(0),
            slowness: (0..controllers).map(|_| AtomicU64::new(1)).collect(),
            installs: AtomicUsize::new(0),
        })
    }

    /// Returns the configuration for a controller that starts now. Running controllers are not reconfigured when
    /// another moves.
    pub fn quorum_config(&self, node: NodeIndex) -> QuorumConfig {
        let address = |node: NodeIndex| format!("{}:{}", name(node), self.hosts[node].lock().port);
        let Topology {
            controllers,
            initial_voters,
            ..
        } = self.topology;
        if initial_voters == controllers {
            let voters = (0..initial_voters).map(|node| (ControllerId(id(node)), address(node)));
            return QuorumConfig::from_voters(voters.collect(), ControllerId(id(node)));
        }
        let is_told_of_all =
            self.topology.updates_bootstrap_servers && !self.membership.lock().voters.is_empty();
        QuorumConfig {
            advertised_address: address(node),
            bootstrap_servers: (0..if is_told_of_all {
                controllers
            } else {
                initial_voters
            })
                .map(address)
                .collect(),
            auto_join: (initial_voters..controllers - 1).contains(&node),
            ..QuorumConfig::default()
        }
    }

    /// Sends a command to a process. Returns false if none is running.
    pub fn send_command(&self, node: NodeIndex, command: NodeCommand) -> bool {
        let commands = self.hosts[node].lock().commands.clone();
        commands.is_some_and(|commands| commands.send(command).is_ok())
    }

    /// Returns true if the host's current disk is a voter.
    pub fn is_voter(&self, node: NodeIndex) -> bool {
        self.membership
            .lock()
            .voters
            .contains(&self.hosts[node].lock().directory)
    }

    /// Sets the timestamp for new observations.
    pub fn set_time(&self, elapsed: Duration) {
        let now_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        self.now_ms.store(now_ms, Ordering::Relaxed);
    }

    /// Records an observation.
    pub fn record(&self, observation: Observation) {
        let now = Duration::from_millis(self.now_ms.load(Ordering::Relaxed));
        self.history.lock().record(now, observation);
    }

    /// Takes the history, at the end of the run.
    pub fn history(&self) -> History {
        std::mem::take(&mut *self.history.lock())
    }

    /// Returns the disks that would keep an entry if all hosts lost power now.
    fn durable_copies(&self, position: u64, term: u64) -> BTreeSet<String> {
        self.hosts
            .iter()
            .flat_map(|host| host.lock().durable_copies(position, term))
            .collect()
    }

    /// Returns the number of voters that durably have an applied entry, and the number needed for every majority to
    /// include one. For an even voter count that is half, because the leader may already use a membership with one
    /// voter more or less before any disk has it.
    pub fn on_apply(&self, position: u64, term: u64) -> (usize, usize) {
        // A leader with a slow disk may commit an entry that only its followers have written.
        let mut written = self
            .hosts
            .iter()
            .flat_map(|host| host.lock().medium.written().entries);
        let entry = written.find(|(index, entry)| index + 1 == position && number(entry, 0) == Some(term));
        if let Some(voters) = entry.and_then(|(_, entry)| voters_in(&entry)) {
            self.apply_membership(position, term, voters);
        }
        let voters = self.membership.lock().voters.clone();
        (
            (&voters & &self.durable_copies(position, term)).len(),
            voters.len().div_ceil(2),
        )
    }

    fn apply_membership(&self, position: u64, term: u64, voters: BTreeSet<String>) {
        let mut membership = self.membership.lock();
        if position <= membership.position {
            return;
        }
        if membership.position > 0 && membership.voters != voters {
            let added = &voters - &membership.voters;
            self.record(Observation::VotersChanged {
                behind: &added - &self.durable_copies(membership.position, membership.term),
                removed: &membership.voters - &voters,
                added,
            });
        }
        *membership = AppliedMembership {
            position,
            term,
            voters,
        };
    }

    /// Records the votes that have become durable on any disk.
    pub fn observe_votes(&self) {
        for host in &self.hosts {
            let mut host = host.lock();
            let vote = host
                .medium
                .durable_meta(VOTE)
                .and_then(|vote| Some((number(&vote, 0)?, number(&vote, 8)?, *vote.get(16)? != 0)));
            if vote != host.vote_seen
                && let Some((term, candidate, won)) = vote
            {
                host.vote_seen = vote;
                self.record(Observation::Voted {
                    directory: host.directory.clone(),
                    term,
                    candidate,
                    won,
                });
            }
        }
    }

    /// Records every host's log.
    pub fn observe_logs(&self) {
        for (node, host) in self.hosts.iter().enumerate() {
            let log = host.lock().log();
            self.record(Observation::LogObserved { node, log });
        }
    }

    /// Returns the controller that claims to lead the newest term.
    pub fn leader(&self) -> Option<NodeIndex> {
        let leads = |node: &NodeIndex| self.hosts[*node].lock().status.leads;
        (0..self.hosts.len())
            .filter(|node| leads(node).is_some())
            .max_by_key(leads)
    }

    /// Returns a controller's disk as a `Disk`.
    pub fn disk(&self, node: NodeIndex) -> Arc<dyn Disk> {
        Arc::new(self.hosts[node].lock().disk.clone())
    }

    /// Stores the cluster ID on a controller's disk.
    pub fn join(&self, node: NodeIndex, cluster_id: &str) -> io::Result<()> {
        self.hosts[node].lock().cluster_id = Some(cluster_id.to_owned());
        Ok(())
    }
}
