//! Tests of several quorum members in one process, with real connections and stores but no driver.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use host::{Disk, OsDisk, OsEntropy};
use ids::{ControllerId, Term};
use openraft::EntryPayload;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tonic::transport::server::TcpIncoming;

use super::server;
use super::storage::writer::StoreChange;
use super::{
    Committed, PeerRegistry, QuorumConfig, RaftNode, RaftStorage, RaftTiming, SnapshotContents,
    StorageLayout, StoreOpenError,
};

const TEST_TIMEOUT: Duration = Duration::from_secs(60);

const TIMING: RaftTiming = RaftTiming {
    election_timeout_min: Duration::from_millis(150),
    election_timeout_max: Duration::from_millis(300),
    snapshot_bytes: u64::MAX,
    snapshot_age: None,
    retained_entries: 3,
};

/// A minimal state machine: the list of applied batches.
#[derive(Clone, Debug, Default)]
struct AppliedState {
    batches: Vec<Bytes>,
    replaced: bool,
}

struct TestNode {
    quorum: Arc<RaftNode>,
    applied: watch::Receiver<AppliedState>,
    tasks: Vec<JoinHandle<()>>,
    stop: watch::Sender<bool>,
}

impl TestNode {
    /// Starts a member on `listener`, with the given directory ID.
    async fn start(
        id: i32,
        directory: &str,
        dir: &Path,
        voters: BTreeMap<ControllerId, String>,
        listener: TcpListener,
        timing: RaftTiming,
    ) -> TestNode {
        let disk: Arc<dyn Disk> = Arc::new(OsDisk);
        let adopt = Box::new(|_: &str| Ok(()));
        let cluster_id = Some("ours".to_owned());
        let voters = QuorumConfig::from_voters(voters, ControllerId(id));
        let peers = PeerRegistry::new(ControllerId(id), directory.into(), voters, cluster_id, adopt);
        let opening = async {
            loop {
                match RaftStorage::open(&disk, &StorageLayout::in_dir(dir)) {
                    Ok(storage) => return storage,
                    // The previous member's connections hold the store until the peers notice that it stopped.
                    Err(StoreOpenError::Io(_)) => tokio::task::yield_now().await,
                    Err(damaged) => panic!("{damaged}"),
                }
            }
        };
        let storage = tokio::time::timeout(TEST_TIMEOUT, opening)
            .await
            .expect("the store is free");
        let (sender, committed) = mpsc::unbounded_channel();
        let entropy = Arc::new(OsEntropy);
        let (quorum, snapshot) = RaftNode::start(storage, Arc::new(peers), timing, entropy, sender)
            .await
            .unwrap();
        let start = AppliedState {
            batches: snapshot.map(|(_, contents)| contents.records).unwrap_or_default(),
            replaced: false,
        };
        let (telling, applied) = watch::channel(start);
        let (stop, mut stopped) = watch::channel(false);
        let serving = tonic::transport::Server::builder()
            .add_service(server(quorum.clone()))
            .serve_with_incoming_shutdown(TcpIncoming::from(listener), async move {
                let _ = stopped.wait_for(|stop| *stop).await;
            });
        let (bootstrapper, maintainer) = (quorum.clone(), quorum.clone());
        let snapshotter = quorum.clone();
        let tasks = vec![
            tokio::spawn(apply_committed(committed, telling)),
            tokio::spawn(async move { serving.await.unwrap() }),
            tokio::spawn(async move { bootstrapper.bootstrap().await.unwrap() }),
            tokio::spawn(async move { maintainer.maintain_membership().await }),
            tokio::spawn(async move { snapshotter.run_snapshot_policy().await }),
        ];
        TestNode {
            quorum,
            applied,
            tasks,
            stop,
        }
    }

    /// Stops without notifying the peers, and waits until the store is released.
    async fn stop(self) {
        self.stop.send_replace(true);
        self.tasks.iter().for_each(JoinHandle::abort);
        self.quorum.stop().await;
    }

    async fn wait_for_batches(&self, count: usize) -> AppliedState {
        let mut applied = self.applied.clone();
        let waiting = applied.wait_for(|applied| count <= applied.batches.len());
        let applied = tokio::time::timeout(TEST_TIMEOUT, waiting).await;
        applied
            .unwrap_or_else(|_| panic!("never {count} batches"))
            .unwrap()
            .clone()
    }
}

async fn apply_committed(
    mut committed: mpsc::UnboundedReceiver<Committed>,
    sender: watch::Sender<AppliedState>,
) {
    let current = Mutex::new(sender.borrow().clone());
    while let Some(next) = committed.recv().await {
        match next {
            Committed::Entry { batch, .. } => current.lock().batches.extend(batch),
            Committed::SnapshotInstalled { snapshot, .. } => {
                *current.lock() = AppliedState {
                    batches: snapshot.records,
                    replaced: true,
                };
            }
            Committed::CaptureSnapshot(reply_tx) => {
                let records = current.lock().batches.clone();
                let snapshot = SnapshotContents {
                    next_offset: i64::try_from(records.len()).unwrap(),
                    last_term: 1,
                    records,
                };
                let _ = reply_tx.send(Box::new(move || snapshot));
            }
        }
        sender.send_replace(current.lock().clone());
    }
}

struct TestQuorum {
    dir: tempfile::TempDir,
    voters: BTreeMap<ControllerId, String>,
    members: Vec<Option<TestNode>>,
    timing: RaftTiming,
    /// Keeps the port of a stopped member from being given to another test.
    _reserved_ports: [TcpSocket; 3],
}

/// Binds a port without listening on it. While the socket lives, the kernel gives the port to no other test, but a
/// listener can still bind it.
fn reserve_port() -> TcpSocket {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    socket
}

impl TestQuorum {
    async fn start() -> TestQuorum {
        TestQuorum::start_with(TIMING).await
    }

    async fn start_with(timing: RaftTiming) -> TestQuorum {
        let dir = tempfile::tempdir().unwrap();
        let mut voters = BTreeMap::new();
        let mut listeners = Vec::new();
        let reserved_ports = [(); 3].map(|()| reserve_port());
        for (id, reserved) in (0..3).map(ControllerId).zip(&reserved_ports) {
            let listener = TcpListener::bind(reserved.local_addr().unwrap()).await.unwrap();
            voters.insert(id, listener.local_addr().unwrap().to_string());
            listeners.push(listener);
        }
        let mut cluster = TestQuorum {
            dir,
            voters,
            members: Vec::new(),
            timing,
            _reserved_ports: reserved_ports,
        };
        for (id, listener) in (0_i32..).zip(listeners) {
            let (dir, voters) = (cluster.dir.path().join(id.to_string()), cluster.voters.clone());
            let member = TestNode::start(id, &format!("disk-{id}"), &dir, voters, listener, timing).await;
            cluster.members.push(Some(member));
        }
        cluster
    }

    fn running(&self) -> impl Iterator<Item = &TestNode> {
        self.members.iter().flatten()
    }

    /// Waits for a leader, and returns its index and term.
    async fn leader(&self) -> (usize, Term) {
        let waiting = async {
            let mut ticks = tokio::time::interval(Duration::from_millis(5));
            loop {
                ticks.tick().await;
                for (at, member) in self.members.iter().enumerate() {
                    let status = member.as_ref().map(|member| member.quorum.status());
                    if let Some(term) = status.as_ref().and_then(|status| status.leader_term())
                        && status
                            .is_some_and(|status| status.acknowledged_ago < Some(TIMING.election_timeout_max))
                    {
                        return (at, term);
                    }
                }
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, waiting)
            .await
            .expect("a leader is eventually elected")
    }

    /// Proposes a batch until the quorum accepts it.
    async fn commit(&self, text: String) {
        loop {
            let (at, term) = self.leader().await;
            let member = self.members[at].as_ref().unwrap();
            if member
                .quorum
                .propose(term, Bytes::from(text.clone()))
                .await
                .await
                .is_ok()
            {
                return;
            }
        }
    }

    async fn stop(&mut self, at: usize) {
        self.members[at].take().unwrap().stop().await;
    }

    async fn restart(&mut self, at: usize, directory: &str) {
        let id = i32::try_from(at).unwrap();
        let address = self.voters[&ControllerId(id)].clone();
        let listener = TcpListener::bind(address).await.unwrap();
        let dir = self.dir.path().join(id.to_string());
        self.members[at] =
            Some(TestNode::start(id, directory, &dir, self.voters.clone(), listener, self.timing).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_members_apply_the_same_batches_in_the_same_order() {
    let cluster = TestQuorum::start().await;
    for n in 0..20 {
        cluster.commit(format!("batch {n}")).await;
    }
    let mut lists = Vec::new();
    for member in cluster.running() {
        lists.push(member.wait_for_batches(20).await.batches);
    }
    assert_eq!(lists[0], lists[1]);
    assert_eq!(lists[0], lists[2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn proposal_bound_to_another_term_is_rejected() {
    let cluster = TestQuorum::start().await;
    cluster.commit("first".into()).await;
    let (at, term) = cluster.leader().await;
    let leader = &cluster.members[at].as_ref().unwrap().quorum;

    let older = leader
        .propose(Term(term.0 - 1), Bytes::from_static(b"older"))
        .await
        .await;
    let later = leader
        .propose(Term(term.0 + 1), Bytes::from_static(b"later"))
        .await
        .await;

    assert!(older.is_err());
    assert!(later.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_member_finishes_in_flight_calls_and_accepts_no_more() {
    let cluster = TestQuorum::start().await;
    let (at, _) = cluster.leader().await;
    let quorum = &cluster.members[at].as_ref().unwrap().quorum;
    let reply_tx = quorum.running_guard().await.unwrap();
    let mut stopping = std::pin::pin!(quorum.stop());
    assert!(
        futures::poll!(&mut stopping).is_pending(),
        "stopped, with a call of another controller in the core"
    );
    let running = quorum.raft.metrics().borrow_watched().running_state.clone();
    assert_eq!(running, Ok(()), "the core exited before it responded");
    drop(reply_tx);
    tokio::time::timeout(TEST_TIMEOUT, stopping).await.unwrap();
    assert!(quorum.running_guard().await.is_none());
}

/// Regression: a follower logged an error for each heartbeat that its leader had cancelled.
#[tokio::test]
async fn cancelled_read_of_the_raft_state_logs_no_error() {
    let cluster = TestQuorum::start().await;
    let (at, _) = cluster.leader().await;
    let quorum = &cluster.members[at].as_ref().unwrap().quorum;
    let log = tempfile::NamedTempFile::new().unwrap();
    // The runtime has one thread, so the Raft core logs to this subscriber too.
    let errors = tracing_subscriber::fmt().with_max_level(tracing::Level::ERROR);
    let _guard = tracing::subscriber::set_default(errors.with_writer(log.reopen().unwrap()).finish());

    assert!(futures::FutureExt::now_or_never(quorum.read_raft_state(|_| ())).is_none());
    quorum.read_raft_state(|_| ()).await.unwrap();

    assert_eq!(std::fs::read_to_string(log.path()).unwrap(), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_member_that_is_not_quarantined_leads() {
    let quorum = TestQuorum::start().await;
    quorum.commit("one".to_owned()).await;
    for member in quorum.running() {
        member.wait_for_batches(1).await;
    }
    let (leader, _) = quorum.leader().await;
    let healthy = quorum.members[(leader + 1) % 3].as_ref().unwrap();
    for at in [leader, (leader + 2) % 3] {
        quorum.members[at].as_ref().unwrap().quorum.set_quarantined(true);
    }

    let mut changes = healthy.quorum.watch_status();
    let elected = async {
        while healthy.quorum.status().leader_term().is_none() {
            changes.changed().await;
        }
    };

    assert!(tokio::time::timeout(TEST_TIMEOUT, elected).await.is_ok());
}

impl TestQuorum {
    /// Makes the leader transfer its leadership to a stopped member, after `prepare`. Returns the leader and its term. The
    /// third member votes, but does not stand for election when the heartbeats end.
    async fn fail_a_transfer(&mut self, prepare: impl FnOnce(&RaftNode)) -> (Arc<RaftNode>, Term) {
        self.roles().await;
        let (at, term) = self.leader().await;
        let target = (at + 1) % 3;
        self.stop(target).await;
        let [leader, other] = [at, (at + 2) % 3].map(|at| &self.members[at].as_ref().unwrap().quorum);
        other.set_quarantined(true);
        prepare(leader);
        leader
            .raft
            .trigger()
            .transfer_leader(target as u64)
            .await
            .unwrap();
        (leader.clone(), term)
    }
}

/// Regression: the leader waited for the target forever, and rejected every proposal.
#[tokio::test(flavor = "multi_thread")]
async fn leader_whose_transfer_fails_accepts_proposals_again() {
    let mut cluster = TestQuorum::start().await;

    let (leader, term) = cluster.fail_a_transfer(|_| ()).await;

    let rejected = leader.propose(term, Bytes::from_static(b"early")).await;
    assert!(rejected.await.is_err());
    let committing = tokio::time::timeout(TEST_TIMEOUT, cluster.commit("second".into()));
    assert!(committing.await.is_ok(), "no member accepts proposals");
    for member in cluster.running() {
        member.wait_for_batches(2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_leader_whose_transfer_fails_is_not_elected_again() {
    let mut cluster = TestQuorum::start().await;

    let (leader, term) = cluster.fail_a_transfer(RaftNode::withdraw_from_elections).await;

    // The transfer ends the heartbeats, so the last acknowledgement shows how long ago it began.
    let expiring = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(5));
        while leader.status().acknowledged_ago < Some(4 * TIMING.election_timeout_max) {
            assert_eq!(leader.status().term, term);
            ticks.tick().await;
        }
    };
    assert!(tokio::time::timeout(TEST_TIMEOUT, expiring).await.is_ok());
}

/// Regression: the log named the target, although it was down.
#[tokio::test(flavor = "multi_thread")]
async fn transfer_reports_the_member_that_took_over() {
    let mut cluster = TestQuorum::start().await;
    cluster.roles().await;
    let (at, _) = cluster.leader().await;
    // Of equally advanced followers, the one with the higher ID is the target.
    let followers: Vec<usize> = (0..3).filter(|other| *other != at).collect();
    cluster.stop(followers[1]).await;
    let leader = &cluster.members[at].as_ref().unwrap().quorum;
    leader.withdraw_from_elections();

    let next = tokio::time::timeout(TEST_TIMEOUT, leader.transfer_and_wait()).await;

    assert_eq!(next, Ok(Some(followers[0] as u64)));
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_member_catches_up() {
    let mut cluster = TestQuorum::start().await;
    cluster.commit("before".into()).await;
    let (leader, _) = cluster.leader().await;
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    cluster.commit("meanwhile".into()).await;

    cluster.restart(away, &format!("disk-{away}")).await;

    let applied = cluster.members[away].as_ref().unwrap().wait_for_batches(2).await;
    assert_eq!(applied.batches.last().unwrap(), "meanwhile");
}

#[tokio::test(flavor = "multi_thread")]
async fn member_on_a_new_disk_catches_up_from_a_snapshot() {
    let mut cluster = TestQuorum::start().await;
    let (leader, _) = cluster.leader().await;
    let lost = (leader + 1) % 3;
    cluster.stop(lost).await;
    std::fs::remove_dir_all(cluster.dir.path().join(lost.to_string())).unwrap();
    for n in 0..40 {
        cluster.commit(format!("batch {n}")).await;
    }
    let snapshots = cluster.dir.path().join(leader.to_string()).join("snapshots");
    cluster.members[leader]
        .as_ref()
        .unwrap()
        .quorum
        .take_snapshot()
        .await;
    cluster.members[leader]
        .as_ref()
        .unwrap()
        .wait_until_purged(30)
        .await;
    assert_eq!(std::fs::read_dir(snapshots).unwrap().count(), 1);

    cluster.restart(lost, "another disk").await;

    let applied = cluster.members[lost].as_ref().unwrap().wait_for_batches(40).await;
    assert!(applied.replaced, "the log alone does not reach back");
    let expected = cluster.members[leader]
        .as_ref()
        .unwrap()
        .wait_for_batches(40)
        .await
        .batches;
    assert_eq!(applied.batches[..40], expected[..40]);
}

#[tokio::test(flavor = "multi_thread")]
async fn member_restarts_from_its_snapshot_and_log_tail() {
    let mut cluster = TestQuorum::start().await;
    for n in 0..30 {
        cluster.commit(format!("batch {n}")).await;
    }
    let (leader, _) = cluster.leader().await;
    cluster.members[leader]
        .as_ref()
        .unwrap()
        .quorum
        .take_snapshot()
        .await;
    cluster.members[leader]
        .as_ref()
        .unwrap()
        .wait_until_purged(20)
        .await;
    cluster.commit("behind the snapshot".into()).await;
    let expected = cluster.members[leader]
        .as_ref()
        .unwrap()
        .wait_for_batches(31)
        .await
        .batches;
    cluster.stop(leader).await;

    cluster.restart(leader, &format!("disk-{leader}")).await;

    assert_eq!(
        cluster.members[leader]
            .as_ref()
            .unwrap()
            .wait_for_batches(31)
            .await
            .batches,
        expected
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn voter_demoted_by_an_earlier_leader_is_promoted_again() {
    let cluster = TestQuorum::start().await;
    cluster.commit("first".into()).await;
    let (leader, _) = cluster.leader().await;
    let left = u64::try_from((leader + 1) % 3).unwrap();
    let quorum = &cluster.members[leader].as_ref().unwrap().quorum;
    let before = quorum.raft.metrics().borrow_watched().membership_config.clone();
    let voters = before.voter_ids().filter(|id| *id != left).collect();
    let nodes: BTreeMap<_, _> = before.nodes().map(|(id, node)| (*id, node.clone())).collect();
    let demoted = openraft::Membership::new(vec![voters], nodes).unwrap();
    // One entry, because the leader itself ends a joint configuration, and would race with a change in two.
    let demotion = quorum.raft.append_membership(demoted, EntryPayload::Blank, []);
    let demoted_at = Some(demotion.await.unwrap().log_id);

    let is_whole = |raft_metrics: &super::types::RaftMetrics| {
        let now = &raft_metrics.committed_membership_config;
        *now.log_id() > demoted_at && now.membership() == before.membership()
    };
    let waiting = quorum.raft.wait(Some(TEST_TIMEOUT));
    waiting.metrics(is_whole, "it votes again").await.unwrap();
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target)
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// Simulates restoring a backup or a VM snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn disk_restored_from_an_older_copy_is_detected() {
    let mut cluster = TestQuorum::start().await;
    cluster.commit("before the copy".into()).await;
    let (leader, _) = cluster.leader().await;
    let (at, directory) = ((leader + 1) % 3, format!("disk-{}", (leader + 1) % 3));
    cluster.stop(at).await;
    let (disk, older) = (
        cluster.dir.path().join(at.to_string()),
        cluster.dir.path().join("older"),
    );
    copy(&disk, &older);
    cluster.commit("meanwhile".into()).await;
    cluster.restart(at, &directory).await;
    cluster.commit("behind it".into()).await;
    cluster.wait_until_caught_up(at).await;
    cluster.stop(at).await;
    std::fs::remove_dir_all(&disk).unwrap();
    copy(&older, &disk);

    cluster.restart(at, &directory).await;

    let ended = cluster.members[at].as_ref().unwrap().quorum.wait_for_failure();
    let reason = tokio::time::timeout(TEST_TIMEOUT, ended)
        .await
        .expect("it does not go on");
    assert!(
        reason.contains("the directory was restored from an older copy"),
        "{reason}"
    );
}

/// The log is that of another directory, or came from a leader that failed before the controller caught up.
#[tokio::test(flavor = "multi_thread")]
async fn non_voter_with_a_partial_log_becomes_a_voter() {
    let mut cluster = TestQuorum::start().await;
    cluster.commit("first".into()).await;
    let (leader, _) = cluster.leader().await;
    let at = (leader + 1) % 3;
    cluster.members[at].as_ref().unwrap().wait_for_batches(1).await;
    cluster.stop(at).await;
    cluster.commit("second".into()).await;

    cluster.restart(at, "a new id").await;

    let votes = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(5));
        let votes = |member: &super::MemberStatus| member.is_voter && member.directory == "a new id";
        while !cluster
            .running()
            .any(|one| one.quorum.member_statuses().iter().any(votes))
        {
            ticks.tick().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, votes).await.expect("it votes");
}

impl TestQuorum {
    /// Waits until the leader knows that a member has its whole log.
    async fn wait_until_caught_up(&self, at: usize) {
        let id = ControllerId(i32::try_from(at).unwrap());
        let waiting = async {
            let mut ticks = tokio::time::interval(Duration::from_millis(5));
            loop {
                ticks.tick().await;
                let (leader, _) = self.leader().await;
                let quorum = &self.members[leader].as_ref().unwrap().quorum;
                let end = quorum.status().log_end;
                let has_all =
                    |member: &super::MemberStatus| member.id == id && member.progress.matched == Some(end);
                if quorum.member_statuses().iter().any(has_all) {
                    return;
                }
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, waiting)
            .await
            .expect("it catches up");
    }
}

impl TestNode {
    /// Waits until the log is purged up to `index`.
    async fn wait_until_purged(&self, index: u64) {
        let waiting = async {
            let mut ticks = tokio::time::interval(Duration::from_millis(5));
            while self
                .quorum
                .store
                .purged()
                .is_none_or(|purged| purged.index < index)
            {
                ticks.tick().await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, waiting)
            .await
            .expect("the log is purged behind a snapshot");
    }
}

/// A leader that is deposed between the two entries of a change leaves two voter sets, each of which needs a majority.
#[tokio::test(flavor = "multi_thread")]
async fn interrupted_voter_change_is_completed() {
    let cluster = TestQuorum::start().await;
    cluster.commit("first".into()).await;
    let (leader, _) = cluster.leader().await;
    let left = (leader + 1) % 3;
    let quorum = &cluster.members[leader].as_ref().unwrap().quorum;
    let removal = openraft::ChangeMembers::RemoveVoters([left as u64].into());
    let before = quorum.raft.metrics().borrow_watched().membership_config.clone();
    // The future that awaits the first entry proposes the second.
    assert!(futures::FutureExt::now_or_never(quorum.raft.change_membership(removal, true)).is_none());

    let waiting = quorum.raft.wait(Some(TEST_TIMEOUT));
    let is_whole = |raft_metrics: &super::types::RaftMetrics| {
        let now = &raft_metrics.committed_membership_config;
        now.log_id() != before.log_id() && now.membership() == before.membership()
    };
    waiting.metrics(is_whole, "all three vote again").await.unwrap();
}

/// This happens when a follower shuts down, because its driver stops before its Raft node.
#[tokio::test(flavor = "multi_thread")]
async fn commit_after_the_driver_exits_is_not_an_error() {
    let mut cluster = TestQuorum::start().await;
    let driver = cluster.members[0].as_mut().unwrap().tasks.remove(0);
    driver.abort();
    assert!(driver.await.is_err());
    cluster.commit("late".into()).await;
    cluster.members[1].as_ref().unwrap().wait_for_batches(1).await;
    let raft = &cluster.members[0].as_ref().unwrap().quorum.raft;
    let end = cluster.members[1].as_ref().unwrap().quorum.store.next_index();
    raft.wait(Some(TEST_TIMEOUT))
        .applied_index_at_least(Some(end - 1), "it goes on")
        .await
        .unwrap();
}

/// A snapshot is due at every check.
const BUSY_TIMING: RaftTiming = RaftTiming {
    snapshot_bytes: 1,
    ..TIMING
};

impl TestNode {
    /// Blocks the member's writes, as a slow disk does, until the result is dropped.
    fn stall_disk(&self) -> std::sync::mpsc::Sender<()> {
        let (release, released) = std::sync::mpsc::channel();
        let wait = Box::new(move |_| released.recv().unwrap_or_default());
        self.quorum.store.queue(StoreChange::Append(Vec::new()), wait);
        release
    }

    /// Returns the index of the first entry that the member would send to a follower.
    fn replication_start(&self) -> u64 {
        let requested = self.quorum.replication_start.load(Ordering::Relaxed);
        requested.max(self.log_start())
    }

    fn log_start(&self) -> u64 {
        super::types::position(self.quorum.store.purged())
    }
}

impl TestQuorum {
    /// Returns the leader and the two followers, once all have the first batch.
    async fn roles(&self) -> [&TestNode; 3] {
        self.commit("first".into()).await;
        for member in self.running() {
            member.wait_for_batches(1).await;
        }
        let (leader, _) = self.leader().await;
        [0, 1, 2].map(|after| self.members[(leader + after) % 3].as_ref().unwrap())
    }

    /// Commits small batches until the condition holds.
    async fn commit_until(&self, condition: impl Fn() -> bool) {
        let committing = async {
            let mut ticks = tokio::time::interval(Duration::from_millis(50));
            while !condition() {
                ticks.tick().await;
                self.commit("more".into()).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, committing)
            .await
            .expect("the log is purged");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_log_is_purged_although_a_snapshot_is_always_due_and_a_voter_is_down() {
    let mut cluster = TestQuorum::start_with(BUSY_TIMING).await;
    cluster.roles().await;
    let (leader, _) = cluster.leader().await;
    let end = cluster.members[leader]
        .as_ref()
        .unwrap()
        .quorum
        .store
        .next_index();

    cluster.stop((leader + 1) % 3).await;

    cluster
        .commit_until(|| cluster.running().all(|member| member.log_start() > end + 10))
        .await;
}

/// Regression test: the leader kept every entry that a slow follower lacked, however far it fell behind.
#[tokio::test(flavor = "multi_thread")]
async fn follower_that_holds_up_a_purge_gets_a_snapshot() {
    let cluster = TestQuorum::start_with(BUSY_TIMING).await;
    let [leader, healthy, slow] = cluster.roles().await;
    let stall = slow.stall_disk();
    let is_beyond_slow = |member: &TestNode| member.replication_start() > slow.quorum.store.next_index();
    cluster
        .commit_until(|| is_beyond_slow(leader) && is_beyond_slow(healthy))
        .await;
    let end = slow.quorum.store.next_index();
    let count = healthy.applied.borrow().batches.len();

    drop(stall);

    assert!(slow.wait_for_batches(count).await.replaced);
    leader.wait_until_purged(end).await;
}

/// Regression test: the policy waited for the postponed purge forever, and took no more snapshots.
#[tokio::test(flavor = "multi_thread")]
async fn deposed_leader_purges_although_its_last_purge_was_postponed() {
    let cluster = TestQuorum::start_with(BUSY_TIMING).await;
    let [leader, healthy, slow] = cluster.roles().await;
    let _stall = slow.stall_disk();
    cluster.commit_until(|| healthy.log_start() > 10).await;
    let start = healthy.log_start();
    cluster.commit_until(|| healthy.log_start() > start).await;

    leader.quorum.transfer_leadership(TEST_TIMEOUT).await;

    cluster.commit_until(|| leader.log_start() > start).await;
}
