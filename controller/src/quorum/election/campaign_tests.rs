//! Tests of which disks may stand for election. Time is virtual, so a minute passes instantly.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, SeededEntropy, SimDisk};
use ids::ControllerId;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::quorum::storage::mem_backend::MemMedium;
use crate::quorum::{PeerRegistry, QuorumConfig, RaftNode, RaftStorage, RaftTiming, StorageLayout};

const TIMING: RaftTiming = RaftTiming {
    election_timeout_min: Duration::from_millis(150),
    election_timeout_max: Duration::from_millis(300),
    snapshot_bytes: u64::MAX,
    snapshot_age: None,
    retained_entries: 3,
};
/// Long enough for hundreds of elections.
const MINUTE: Duration = Duration::from_secs(60);

/// A disk that outlives the nodes that run on it.
#[derive(Default)]
struct TestDisk {
    medium: MemMedium,
    disk: SimDisk,
}

struct TestNode {
    quorum: Arc<RaftNode>,
    tasks: Vec<JoinHandle<()>>,
}

impl TestDisk {
    async fn start(&self, directory: &str, voters: &BTreeMap<ControllerId, String>) -> TestNode {
        let disk: Arc<dyn Disk> = Arc::new(self.disk.clone());
        let latency = || Duration::from_millis(1);
        let layout = StorageLayout::in_dir(Path::new("/metadata"));
        let storage = RaftStorage::in_memory(&self.medium, &disk, &layout, latency).unwrap();
        let adopt = Box::new(|_: &str| Ok(()));
        let (me, cluster_id) = (ControllerId(1), Some("ours".to_owned()));
        let peers = PeerRegistry::new(
            me,
            directory.into(),
            QuorumConfig::from_voters(voters.clone(), me),
            cluster_id,
            adopt,
        );
        let (committed_tx, mut committed) = mpsc::unbounded_channel();
        let entropy = Arc::new(SeededEntropy::new(7));
        let (quorum, _) = RaftNode::start(storage, Arc::new(peers), TIMING, entropy, committed_tx)
            .await
            .unwrap();
        let (bootstrapper, maintainer) = (quorum.clone(), quorum.clone());
        let tasks = vec![
            tokio::spawn(async move { while committed.recv().await.is_some() {} }),
            tokio::spawn(async move { bootstrapper.bootstrap().await.unwrap() }),
            tokio::spawn(async move { maintainer.maintain_membership().await }),
        ];
        TestNode { quorum, tasks }
    }
}

impl TestNode {
    /// Returns true if the node becomes leader within a minute.
    async fn becomes_leader(&self) -> bool {
        let mut changes = self.quorum.watch_status();
        let leading = async {
            while self.quorum.status().leader_term().is_none() {
                changes.changed().await;
            }
        };
        tokio::time::timeout(MINUTE, leading).await.is_ok()
    }

    async fn stop(self) {
        self.tasks.iter().for_each(JoinHandle::abort);
        self.quorum.stop().await;
    }
}

fn alone() -> BTreeMap<ControllerId, String> {
    BTreeMap::from([(ControllerId(1), "nowhere".to_owned())])
}

/// The first entries of a quorum that started with one controller list it as the sole voter. A controller on a new disk
/// may have only those entries when the others fail.
#[tokio::test(start_paused = true)]
async fn node_does_not_lead_if_the_voter_is_another_directory() {
    let test_disk = TestDisk::default();
    let node = test_disk.start("the old disk", &alone()).await;
    assert!(node.becomes_leader().await);
    node.stop().await;

    let learner = test_disk.start("a new disk", &alone()).await;
    assert!(!learner.becomes_leader().await);
    learner.stop().await;

    let node = test_disk.start("the old disk", &alone()).await;
    assert!(node.becomes_leader().await, "on its own disk it does");
}

/// The directory may be a copy from when the controller was the sole voter.
#[tokio::test(start_paused = true)]
async fn one_of_three_does_not_lead_on_an_old_single_voter_log() {
    let test_disk = TestDisk::default();
    let node = test_disk.start("disk", &alone()).await;
    assert!(node.becomes_leader().await);
    node.stop().await;
    // The peers listen but never respond.
    let silent = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let mut voters = alone();
    for (id, listener) in (2..).zip(&silent) {
        voters.insert(ControllerId(id), listener.local_addr().unwrap().to_string());
    }

    let one = test_disk.start("disk", &voters).await;

    assert!(!one.becomes_leader().await);
}
