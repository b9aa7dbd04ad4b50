//! What outlives a process: its disks, whose they are, and what was seen of it.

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

/// How a quorum of the simulation keeps time, and how soon it forgets its log.
pub const TIMING: RaftTiming = RaftTiming {
    election_timeout_min: Duration::from_millis(150),
    election_timeout_max: Duration::from_millis(300),
    snapshot_bytes: 4 * 1024,
    snapshot_age: Some(Duration::from_secs(5)),
    retained_entries: 20,
};

/// Something asked of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeCommand {
    /// Hand the lead over, if it has it.
    TransferLeadership,
    /// Take a snapshot.
    Snapshot,
    /// Stop in order, handing the lead over first, and start again.
    GracefulRestart,
    /// Stop without a word, and start again at once: a leader comes back as itself.
    RestartInPlace,
    /// Change the vote of a controller, if it leads.
    ChangeVoter(VoterChange, NodeIndex),
}

/// Which controllers there are.
#[derive(Clone, Copy, Debug)]
pub struct Topology {
    pub controllers: usize,
    /// The first so many found the cluster. Where that is not all, everybody has bootstrap servers, and the last one does not
    /// join by itself.
    pub initial_voters: usize,
    /// The first so many are never removed.
    pub permanent_voters: usize,
    /// Whether a controller on a new disk is told of all the others, or as before of the founders alone.
    pub updates_bootstrap_servers: bool,
}

impl Topology {
    /// So many static voters.
    pub fn fixed(controllers: usize) -> Topology {
        Topology {
            controllers,
            initial_voters: controllers,
            permanent_voters: controllers,
            updates_bootstrap_servers: true,
        }
    }
}

/// The place of one controller.
pub struct Host {
    /// The log.
    pub medium: MemMedium,
    /// Floor and snapshots.
    pub disk: SimDisk,
    /// Which disk it is.
    pub directory: String,
    /// The cluster that its disk belongs to.
    pub cluster_id: Option<String>,
    /// Disks that were taken away.
    pub lost: Vec<Host>,
    /// Where its next process listens.
    pub port: u16,
    /// Processes that ran here.
    pub incarnations: u32,
    /// The way to the one that runs.
    pub commands: Option<UnboundedSender<NodeCommand>>,
    /// What it says of itself.
    pub status: NodeStatus,
    vote_seen: Option<(u64, u64, bool)>,
}

/// What a process says of itself.
#[derive(Clone, Debug, Default)]
pub struct NodeStatus {
    /// The term that it leads.
    pub leads: Option<u64>,
    /// The end of what it published.
    pub end: Option<i64>,
    /// Directories of the voters, if it leads.
    pub voters: Vec<String>,
}

/// A membership in the log.
#[derive(Default)]
pub struct AppliedMembership {
    position: u64,
    term: u64,
    /// The directories that have a vote.
    pub voters: BTreeSet<String>,
}

/// All sites, and the history.
pub struct World {
    /// The seed of the run.
    pub seed: u64,
    /// Which controllers there are.
    pub topology: Topology,
    /// The last membership that anybody has applied.
    pub membership: Mutex<AppliedMembership>,
    /// By controller.
    pub hosts: Vec<Mutex<Host>>,
    history: Mutex<History>,
    now_ms: AtomicU64,
    /// Disk latency is multiplied by this, by controller.
    pub slowness: Vec<AtomicU64>,
    /// Snapshots given to followers.
    pub installs: AtomicUsize,
}

/// The id of a controller.
pub fn id(node: NodeIndex) -> i32 {
    101 + i32::try_from(node).expect("few controllers")
}

/// Its name in the network.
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

    /// Where its files are.
    pub fn layout() -> StorageLayout {
        StorageLayout::in_dir(Path::new("/metadata"))
    }

    /// Only what was synced is left.
    pub fn lose_power(&mut self, seed: u64) {
        self.medium.lose_power();
        self.disk.crash(seed);
    }

    /// An empty disk takes the place of this one.
    pub fn lose_disk(&mut self, node: NodeIndex) {
        self.lost.push(Host::new(node, self.lost.len() + 1));
        self.swap_disks();
    }

    /// The disk that was taken away last takes the place of this one.
    pub fn swap_disks(&mut self) {
        let other = self.lost.last_mut().expect("one was taken away");
        std::mem::swap(&mut self.medium, &mut other.medium);
        std::mem::swap(&mut self.disk, &mut other.disk);
        std::mem::swap(&mut self.directory, &mut other.directory);
        std::mem::swap(&mut self.cluster_id, &mut other.cluster_id);
        std::mem::swap(&mut self.vote_seen, &mut other.vote_seen);
    }

    /// The log as it is written.
    pub fn log(&self) -> Log {
        log_of(&self.medium.written())
    }

    /// The disks of this place that keep the entry of a position durably.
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
    /// A world of so many controllers, none of which has ever run.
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

    /// What a controller that begins now is told. Those that run are not told when another moves.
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

    /// Has a process do something; false where there is none.
    pub fn send_command(&self, node: NodeIndex, command: NodeCommand) -> bool {
        let commands = self.hosts[node].lock().commands.clone();
        commands.is_some_and(|commands| commands.send(command).is_ok())
    }

    /// Whether the disk that is there now has a vote.
    pub fn is_voter(&self, node: NodeIndex) -> bool {
        self.membership
            .lock()
            .voters
            .contains(&self.hosts[node].lock().directory)
    }

    /// Time goes on.
    pub fn set_time(&self, elapsed: Duration) {
        let now_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        self.now_ms.store(now_ms, Ordering::Relaxed);
    }

    /// Notes what was seen.
    pub fn record(&self, observation: Observation) {
        let now = Duration::from_millis(self.now_ms.load(Ordering::Relaxed));
        self.history.lock().record(now, observation);
    }

    /// What was seen so far, once nobody looks any more.
    pub fn history(&self) -> History {
        std::mem::take(&mut *self.history.lock())
    }

    /// The disks that would keep an entry if the power failed everywhere now.
    fn durable_copies(&self, position: u64, term: u64) -> BTreeSet<String> {
        self.hosts
            .iter()
            .flat_map(|host| host.lock().durable_copies(position, term))
            .collect()
    }

    /// A controller applies an entry: how many voters keep it, and how many must, so that every majority has one of them. Of an
    /// even number that is half: the leader may already count with one voter more or less, before any disk knows.
    pub fn on_apply(&self, position: u64, term: u64) -> (usize, usize) {
        // A leader with a slow disk may commit what only its followers have written.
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
        if 0 < membership.position && membership.voters != voters {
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

    /// Looks at every disk for votes that became durable.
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

    /// Looks at every log.
    pub fn observe_logs(&self) {
        for (node, host) in self.hosts.iter().enumerate() {
            let log = host.lock().log();
            self.record(Observation::LogObserved { node, log });
        }
    }

    /// The controller that says that it leads the newest term.
    pub fn leader(&self) -> Option<NodeIndex> {
        let leads = |node: &NodeIndex| self.hosts[*node].lock().status.leads;
        (0..self.hosts.len())
            .filter(|node| leads(node).is_some())
            .max_by_key(leads)
    }

    /// The disk of a controller, as the product takes it.
    pub fn disk(&self, node: NodeIndex) -> Arc<dyn Disk> {
        Arc::new(self.hosts[node].lock().disk.clone())
    }

    /// Puts the cluster's id on the disk of a controller.
    pub fn join(&self, node: NodeIndex, cluster_id: &str) -> io::Result<()> {
        self.hosts[node].lock().cluster_id = Some(cluster_id.to_owned());
        Ok(())
    }
}
