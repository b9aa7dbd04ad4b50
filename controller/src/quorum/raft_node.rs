//! One member of the quorum: it starts from its disk, proposes batches, transfers leadership and stops.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use bytes::Bytes;
use host::Entropy;
use ids::Term;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, Fatal, ForwardReason};
use openraft::impls::ProgressResponder;
use openraft::{Config, RaftState, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::sync::{RwLock, RwLockReadGuard, mpsc, oneshot};

use super::election::backoff::ElectionBackoff;
use super::election::vote_guard::VoteGuard;
use super::membership::caught_up::CatchUpTracker;
use super::membership::learner_catch_up::LearnerCatchUp;
use super::storage::log_store::LogStore;
use super::storage::open::RaftStorage;
use super::storage::snapshots::{SnapshotContents, SnapshotStore};
use super::storage::state_machine::{Committed, StateMachine};
use super::transport::client::{RaftNetwork, TrafficStats};
use super::transport::peers::PeerRegistry;
use super::types::{CommittedLeader, Proposal, RaftInstant, Runtime, TypeConfig, position};

type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// Leaders send heartbeats at least this often, whatever the election timeout is.
const HEARTBEAT_INTERVAL_MAX: Duration = Duration::from_millis(250);
/// The usual number of entries kept before a snapshot's end, so that a briefly disconnected follower needs no snapshot.
pub const RETAINED_ENTRIES: u64 = 5_000;

/// The election timeouts and the snapshot policy.
#[derive(Clone, Copy, Debug)]
pub struct RaftTiming {
    /// The minimum time without a leader before a follower stands for election.
    pub election_timeout_min: Duration,
    /// The maximum election timeout. A leader without a majority acknowledgement for this long is not active.
    pub election_timeout_max: Duration,
    /// A snapshot is due after this many bytes of batches.
    pub snapshot_bytes: u64,
    /// A snapshot is also due this long after the last one, if there are new batches.
    pub snapshot_age: Option<Duration>,
    /// The number of entries kept before a snapshot's end.
    pub retained_entries: u64,
}

/// The outcome of a proposal. Only a rejection is reported here; other outcomes show in the apply stream or as a loss
/// of leadership.
pub type ProposalFuture = Box<dyn Future<Output = Result<(), ProposalRejected>> + Send + Unpin>;

/// The error for a proposal that was not appended to the log, and never will be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("proposal rejected: {0:?}")]
pub struct ProposalRejected(ForwardReason);

/// One member of the controller quorum.
#[doc(alias = "KafkaRaftClient")]
pub struct RaftNode {
    pub(super) raft: Raft,
    pub(super) store: LogStore,
    pub(super) peers: Arc<PeerRegistry>,
    pub(super) snapshots: SnapshotStore,
    pub(super) bytes_since_snapshot: Arc<AtomicU64>,
    /// The position up to which the log must be purged as soon as possible.
    pub(super) purge_target: tokio::sync::watch::Sender<u64>,
    /// A follower that lacks an entry below this index gets a snapshot, even if the entry is not purged yet.
    pub(super) replication_start: Arc<AtomicU64>,
    /// True while the driver cannot replay the log.
    pub(super) is_quarantined: tokio::sync::watch::Sender<bool>,
    /// True once this member must not stand for election, because it is about to stop.
    pub(super) has_withdrawn: AtomicBool,
    pub(super) timing: RaftTiming,
    pub(super) entropy: Arc<dyn Entropy>,
    pub(super) caught_up: Mutex<CatchUpTracker>,
    /// The last time at which this member had everything that its leader had committed.
    pub(super) last_caught_up: Mutex<Option<RaftInstant>>,
    pub(super) last_leader_contact: Mutex<Option<RaftInstant>>,
    pub(super) learner_catch_up: Mutex<LearnerCatchUp>,
    pub traffic: Arc<TrafficStats>,
    pub(super) vote_guard: VoteGuard,
    pub(super) backoff: Arc<ElectionBackoff>,
    /// True while calls from other controllers may reach the Raft core. Each call holds a read lock.
    is_running: RwLock<bool>,
}

impl RaftNode {
    /// Starts the member. Returns it with the newest snapshot and that snapshot's log position. Committed entries after
    /// the snapshot are sent to `committed`.
    ///
    /// # Errors
    /// The Raft core fails to start.
    pub async fn start(
        storage: RaftStorage,
        peers: Arc<PeerRegistry>,
        timing: RaftTiming,
        entropy: Arc<dyn Entropy>,
        committed: mpsc::UnboundedSender<Committed>,
    ) -> io::Result<(Arc<RaftNode>, Option<(u64, SnapshotContents)>)> {
        peers.address_book().set_members(storage.members());
        let vote_guard = VoteGuard::new(&peers, &storage);
        let RaftStorage {
            store,
            snapshots,
            latest_snapshot: newest,
        } = storage;
        let (state_machine, snapshot) = StateMachine::new(snapshots.clone(), newest, committed);
        let position = position(state_machine.snapshot_end());
        let traffic = Arc::<TrafficStats>::default();
        let backoff = Arc::new(ElectionBackoff::new(
            timing.election_timeout_max,
            store.write_times().clone(),
            peers.pauses().clone(),
            entropy.clone(),
        ));
        let network = RaftNetwork::new(peers.clone(), snapshots.clone(), traffic.clone(), backoff.clone());
        let replication_start = network.replication_start.clone();
        let since_snapshot = state_machine.bytes_since_snapshot();
        let config = Arc::new(config(timing).map_err(io::Error::other)?);
        let starting = Raft::new(peers.me(), config, network, store.clone(), state_machine);
        let raft = Runtime::scope(entropy.next_u64(), starting)
            .await
            .map_err(io::Error::other)?;
        let quorum = RaftNode {
            raft,
            store,
            peers,
            snapshots,
            bytes_since_snapshot: since_snapshot,
            purge_target: tokio::sync::watch::Sender::new(0),
            replication_start,
            is_quarantined: tokio::sync::watch::Sender::new(false),
            has_withdrawn: AtomicBool::new(false),
            timing,
            entropy,
            caught_up: Mutex::default(),
            last_caught_up: Mutex::default(),
            last_leader_contact: Mutex::default(),
            learner_catch_up: Mutex::default(),
            traffic,
            vote_guard,
            backoff,
            is_running: RwLock::new(true),
        };
        Ok((Arc::new(quorum), snapshot.map(|snapshot| (position, snapshot))))
    }

    /// Discovers peers, guards this member's vote, and reconciles the voters while it leads. Runs until it is dropped.
    pub async fn maintain_membership(&self) {
        tokio::join!(
            self.peers.pauses().run(),
            self.discover_peers(),
            self.run_vote_guard(),
            self.reconcile_voters()
        );
    }

    /// Proposes an encoded batch as the leader of `term`. One caller's proposals are appended in order. The returned
    /// future reports only rejections.
    pub async fn propose(&self, term: Term, batch: Bytes) -> ProposalFuture {
        let (responder, complete) = ProgressResponder::complete_only();
        let written = self
            .raft
            .write(Proposal(batch))
            .with_leader(CommittedLeader::new(term.0))
            .responder(responder)
            .await;
        Box::new(Box::pin(async move {
            match written {
                Ok(()) => {}
                // The Raft core has stopped, and the process exits with it.
                Err(_) => return Ok(()),
            }
            match complete.await {
                Ok(Err(ClientWriteError::ForwardToLeader(forward))) => Err(ProposalRejected(forward.reason)),
                // The entry was appended, and any loss shows as a loss of leadership.
                Ok(_) | Err(_) => Ok(()),
            }
        }))
    }

    /// Waits for a fatal error and returns its reason. The process must then exit.
    pub async fn wait_for_failure(&self) -> String {
        tokio::select! {
            reason = self.wait_for_raft_failure() => reason,
            reason = self.vote_guard.wait_for_rollback() => format!("the metadata log is damaged: {reason}"),
        }
    }

    async fn wait_for_raft_failure(&self) -> String {
        let mut metrics = self.raft.metrics();
        loop {
            if let Err(fatal) = &metrics.borrow_watched().running_state {
                return fatal.to_string();
            }
            if metrics.changed().await.is_err() {
                return "the Raft core has stopped".into();
            }
        }
    }

    /// Transfers leadership to the most advanced follower once it has caught up. Returns when another node leads, or
    /// false on timeout. Does nothing on a follower or a sole voter.
    pub async fn transfer_leadership(&self, timeout: Duration) -> bool {
        let transferred = tokio::time::timeout(timeout, self.transfer_and_wait()).await;
        if let Ok(Some(controller)) = transferred {
            tracing::info!(controller, "transferred quorum leadership");
        }
        transferred.is_ok()
    }

    /// Returns the next leader, or `None` if no transfer was started. If the target fails, that may be another voter.
    pub(super) async fn transfer_and_wait(&self) -> Option<u64> {
        let target = self.caught_up_follower().await?;
        self.raft.trigger().transfer_leader(target).await.ok()?;
        let mut metrics = self.raft.metrics();
        loop {
            let leader = metrics.borrow_watched().current_leader;
            if leader.is_some_and(|leader| leader != self.peers.me()) {
                return leader;
            }
            metrics.changed().await.ok()?;
        }
    }

    /// Records whether the driver has stopped replaying the log. Such a member still replicates and votes, but it must not
    /// lead or take a snapshot. If it leads, it stops sending heartbeats, so that another voter is elected. A transfer could
    /// choose a voter that is quarantined too.
    pub fn set_quarantined(&self, is_quarantined: bool) {
        self.raft.runtime_config().heartbeat(!is_quarantined);
        self.is_quarantined.send_replace(is_quarantined);
    }

    /// Waits for a follower that has the whole log.
    async fn caught_up_follower(&self) -> Option<u64> {
        let mut metrics = self.raft.metrics();
        loop {
            {
                let raft_metrics = metrics.borrow_watched();
                let progress = raft_metrics.replication.as_ref()?;
                let voters = raft_metrics.membership_config.voter_ids().collect::<Vec<_>>();
                let furthest = progress
                    .iter()
                    .filter(|(id, _)| **id != self.peers.me() && voters.contains(id))
                    .max_by_key(|(_, matched)| **matched)?;
                if furthest.1.map(|matched| matched.index) == raft_metrics.last_log_index {
                    return Some(*furthest.0);
                }
            }
            metrics.changed().await.ok()?;
        }
    }

    /// Reads the state of the Raft core. The caller may be cancelled: openraft's `with_raft_state` would log an error
    /// then, and a heartbeat is cancelled whenever its stream closes.
    pub(super) async fn read_raft_state<T: Send + 'static>(
        &self,
        read: impl FnOnce(&RaftState<TypeConfig>) -> T + Send + 'static,
    ) -> Result<T, Fatal<TypeConfig>> {
        let (reply_tx, reply_rx) = oneshot::channel();
        let request = self
            .raft
            .external_request(move |state| drop(reply_tx.send(read(state))));
        request.await?;
        reply_rx.await.map_err(|_| Fatal::Stopped)
    }

    /// Returns a guard to hold while another controller's call is in the Raft core, or `None` once this node is
    /// stopping. The core would log an error for a call that it cannot finish before it stops.
    pub(super) async fn running_guard(&self) -> Option<RwLockReadGuard<'_, bool>> {
        let guard = self.is_running.read().await;
        guard.then_some(guard)
    }

    /// Stops the member after in-flight calls from other controllers finish, and waits until this handle has released
    /// the store.
    pub async fn stop(&self) {
        self.store.begin_shutdown();
        *self.is_running.write().await = false;
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "the Raft core did not shut down cleanly");
        }
    }

    /// Returns the time to add to a timeout for replication, because this member's disk or processor is slow.
    pub(super) fn replication_allowance(&self) -> Duration {
        2 * self.store.write_times().last_latency() + self.peers.pauses().allowance()
    }

    /// Returns this node's identity and its peers' addresses.
    pub fn peers(&self) -> &Arc<PeerRegistry> {
        &self.peers
    }
}

/// Returns the heartbeat interval, which is also the heartbeat timeout. A later response does not extend
/// the lease, and a busy machine takes tens of milliseconds to respond. A follower stands for election after
/// `election_timeout_max` plus at least `election_timeout_min` without contact, which is longer than three heartbeats.
fn heartbeat_interval(timing: RaftTiming) -> Duration {
    HEARTBEAT_INTERVAL_MAX.min(timing.election_timeout_min * 2 / 3)
}

fn config(timing: RaftTiming) -> Result<Config, openraft::ConfigError> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Config {
        cluster_name: "millrace".into(),
        election_timeout_min: millis(timing.election_timeout_min),
        election_timeout_max: millis(timing.election_timeout_max),
        heartbeat_interval: millis(heartbeat_interval(timing)),
        install_snapshot_timeout: 120_000,
        snapshot_policy: SnapshotPolicy::Never,
        // Only the snapshot policy purges, because it also limits the bytes that are kept.
        max_in_snapshot_log_to_keep: u64::MAX,
        replication_lag_threshold: 100,
        enable_pre_vote: Some(true),
        // Disabled until the vote guard allows this member to stand.
        enable_elect: false,
        // A restarted leader would otherwise stand for election at once, whatever the vote guard allows.
        enable_leader_restore: Some(false),
        allow_log_reversion: Some(false),
        backoff: Some("20ms 40ms 80ms ..250ms".into()),
        ..Config::default()
    }
    .validate()
}
