//! One member of the quorum: started on what its disk holds, asked to propose, to hand the lead over, to stop.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use bytes::Bytes;
use host::Entropy;
use ids::Term;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, ForwardReason};
use openraft::impls::ProgressResponder;
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::sync::{RwLock, RwLockReadGuard, mpsc};

use super::election::vote_guard::VoteGuard;
use super::membership::caught_up::{CatchUpTracker, RaftInstant};
use super::membership::learner_catch_up::LearnerCatchUp;
use super::storage::log_store::LogStore;
use super::storage::open::RaftStorage;
use super::storage::snapshots::{SnapshotContents, SnapshotStore};
use super::storage::state_machine::{Committed, StateMachine};
use super::transport::client::{RaftNetwork, TrafficStats};
use super::transport::peers::PeerRegistry;
use super::types::{CommittedLeader, Proposal, Runtime, TypeConfig, position};

type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// However long elections may take, leaders speak at least this often.
const HEARTBEAT_INTERVAL_MAX: Duration = Duration::from_millis(250);
/// Entries that are usually kept behind a snapshot, so that a follower that was away for a moment needs none.
pub const RETAINED_ENTRIES: u64 = 5_000;

/// How the quorum keeps time, and when it takes snapshots.
#[derive(Clone, Copy, Debug)]
pub struct RaftTiming {
    /// Shortest silence after which a follower stands for election.
    pub election_timeout_min: Duration,
    /// Longest one; a leader that heard no majority for this long is not active.
    pub election_timeout_max: Duration,
    /// A snapshot is due after this many bytes of batches.
    pub snapshot_bytes: u64,
    /// Or this long after the last one, if there is anything new.
    pub snapshot_age: Option<Duration>,
    /// Entries kept behind a snapshot.
    pub retained_entries: u64,
}

/// What came of a proposal. Anything but a refusal shows in the apply stream, or in the loss of the lead.
pub type ProposalFuture = Box<dyn Future<Output = Result<(), ProposalRejected>> + Send + Unpin>;

/// A proposal never came into the log, and never will.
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
    /// The log up to this position is to go as soon as it can.
    pub(super) purge_target: tokio::sync::watch::Sender<u64>,
    pub(super) timing: RaftTiming,
    pub(super) entropy: Arc<dyn Entropy>,
    pub(super) caught_up: Mutex<CatchUpTracker>,
    /// When this member last held everything that its leader had committed.
    pub(super) last_caught_up: Mutex<Option<RaftInstant>>,
    /// When a leader last spoke to it.
    pub(super) last_leader_contact: Mutex<Option<RaftInstant>>,
    pub(super) learner_catch_up: Mutex<LearnerCatchUp>,
    /// What it has said to the others, and heard in answer.
    pub traffic: Arc<TrafficStats>,
    pub(super) vote_guard: VoteGuard,
    /// Whether calls of other controllers still reach the consensus core. Read-held while one does.
    is_running: RwLock<bool>,
}

impl RaftNode {
    /// Starts the member. What is committed goes into `committed`, beginning with what follows the returned dump,
    /// which stands for the log up to the returned position.
    ///
    /// # Errors
    /// When the consensus core does not start.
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
        let network = RaftNetwork::new(peers.clone(), snapshots.clone(), traffic.clone());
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
            timing,
            entropy,
            caught_up: Mutex::default(),
            last_caught_up: Mutex::default(),
            last_leader_contact: Mutex::default(),
            learner_catch_up: Mutex::default(),
            traffic,
            vote_guard,
            is_running: RwLock::new(true),
        };
        Ok((Arc::new(quorum), snapshot.map(|snapshot| (position, snapshot))))
    }

    /// Finds the other controllers, sees to their votes while it leads, and uses its own only while it may: for as long as it is
    /// polled.
    pub async fn maintain_membership(&self) {
        tokio::join!(
            self.discover_peers(),
            self.run_vote_guard(),
            self.reconcile_voters()
        );
    }

    /// Proposes one encoded batch on behalf of the leader of `term`. Proposals of one caller are appended in order.
    /// The outcome tells only of refusals.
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
                // The core has ended, and the process ends with it.
                Err(_) => return Ok(()),
            }
            match complete.await {
                Ok(Err(ClientWriteError::ForwardToLeader(forward))) => Err(ProposalRejected(forward.reason)),
                // It was in the log, and went with the lead: the loss of the lead tells.
                Ok(_) | Err(_) => Ok(()),
            }
        }))
    }

    /// Resolves when this member cannot go on, with why. The process must end then.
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

    /// Hands the lead to the follower that is furthest, once it has everything; returns when another leads or the
    /// time is over. Does nothing on a node that does not lead or is alone. False if nobody took it over in time.
    pub async fn transfer_leadership(&self, timeout: Duration) -> bool {
        let transferred = tokio::time::timeout(timeout, async {
            let target = self.caught_up_follower().await?;
            self.raft.trigger().transfer_leader(target).await.ok()?;
            let mut metrics = self.raft.metrics();
            while {
                let leader = metrics.borrow_watched().current_leader;
                leader.is_none() || leader == Some(self.peers.me())
            } {
                metrics.changed().await.ok()?;
            }
            Some(target)
        })
        .await;
        if let Ok(Some(controller)) = transferred {
            tracing::info!(controller, "transferred quorum leadership");
        }
        transferred.is_ok()
    }

    /// The follower that has the whole log, as soon as there is one.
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

    /// Held while a call of another controller is in the consensus core; none once this node stops taking part. The
    /// core takes a call that it does not live to answer for a fault, and alarms the operator.
    pub(super) async fn running_guard(&self) -> Option<RwLockReadGuard<'_, bool>> {
        let guard = self.is_running.read().await;
        guard.then_some(guard)
    }

    /// Stops taking part, once the calls of other controllers are answered, and waits until the store is closed as
    /// far as this handle keeps it open.
    pub async fn stop(&self) {
        self.store.begin_shutdown();
        *self.is_running.write().await = false;
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "the Raft core did not shut down cleanly");
        }
    }

    /// Who this node is and where the others are.
    pub fn peers(&self) -> &Arc<PeerRegistry> {
        &self.peers
    }
}

/// How often a leader speaks, and how long it waits for each answer: the consensus library has one number for both. An
/// answer that comes later does not count for the lease, and on a busy machine it takes tens of milliseconds. A follower
/// stands for election after a silence of `election_longest` and once more at least `election_shortest`, which is longer
/// than three heartbeats.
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
        max_in_snapshot_log_to_keep: timing.retained_entries,
        purge_batch_size: 1 + timing.retained_entries / 5,
        replication_lag_threshold: 100,
        enable_pre_vote: Some(true),
        // Until it is known that this member may stand.
        enable_elect: false,
        // A restarted leader must be elected anew: its state machine is rebuilt first.
        enable_leader_restore: Some(false),
        allow_log_reversion: Some(false),
        backoff: "20ms 40ms 80ms ..250ms".into(),
        ..Config::default()
    }
    .validate()
}
