//! Test support for code that needs a service context.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, OsClock, OsDisk, OsEntropy};
use ids::{ControllerId, Term};
use metadata::image::Image;
use observe::{DenialLog, Metrics};
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

use super::context::ServiceContext;
use crate::disk_space::DiskSpace;
use crate::inbox::CommandQueue;
use crate::published::PublishedMetadata;
use crate::quorum::{PeerRegistry, QuorumConfig, RaftNode, RaftStorage, RaftTiming, StorageLayout};

/// Returns the context of a single controller that leads.
pub async fn test_context(
    dir: &Path,
    active: watch::Receiver<Option<Term>>,
    space: watch::Receiver<DiskSpace>,
) -> ServiceContext {
    let disk: Arc<dyn Disk> = Arc::new(OsDisk);
    let entropy = Arc::new(OsEntropy);
    let voters = BTreeMap::from([(ControllerId(1), "127.0.0.1:1".to_owned())]);
    let voters = QuorumConfig::from_voters(voters, ControllerId(1));
    let peers = PeerRegistry::new(ControllerId(1), "disk".into(), voters, None, Box::new(|_| Ok(())));
    let timing = RaftTiming {
        election_timeout_min: Duration::from_millis(150),
        election_timeout_max: Duration::from_millis(300),
        snapshot_bytes: u64::MAX,
        snapshot_age: None,
        retained_entries: 3,
    };
    let storage = RaftStorage::open(&disk, &StorageLayout::in_dir(dir)).unwrap();
    let (committed, mut committed_rx) = mpsc::unbounded_channel();
    // Drain committed entries, or the Raft core would stop.
    task::spawn(async move { while committed_rx.recv().await.is_some() {} });
    let starting = RaftNode::start(storage, Arc::new(peers), timing, entropy.clone(), committed);
    let (quorum, _) = starting.await.unwrap();
    quorum.bootstrap().await.unwrap();
    let mut changes = quorum.watch_status();
    // The node leads just before its bootstrap entry commits, and is not ready until then.
    while quorum.status().leader_term().is_none() || quorum.not_ready_reason().is_some() {
        changes.changed().await;
    }
    let clock = Arc::new(OsClock::new());
    ServiceContext {
        super_users: net::SuperUsers::of(&[]),
        suspected_brokers: Arc::default(),
        lease_waiters: Arc::default(),
        balancer: Arc::default(),
        audit: audit::AuditLog::default(),
        denials: Arc::new(DenialLog::new(&Metrics::new(clock.clone()), clock.clone())),
        inbox: CommandQueue::new(clock.clone(), active, space).0,
        published: Arc::new(PublishedMetadata::new(Image::default())),
        history: crate::history::History::default(),
        quorum,
        entropy,
        clock,
        incarnation: ids::IncarnationId(ids::Uuid(1)),
        quarantine: Arc::new(Mutex::new(None)),
        restart_isr_margin: 0,
        static_min_isr: 1,
        progress_interval: Duration::from_secs(1),
        config: Arc::new(config::NodeConfig::from_topic_defaults(&[])),
        last_backup: super::last_backup::LastBackup::open(disk, dir),
        tls_configs: Vec::new(),
        security: Default::default(),
        inventories: Default::default(),
        topic_defaults: Default::default(),
        crash_loops: Default::default(),
        plaintext_warning: None,
        security_settings: Default::default(),
        observers: Mutex::default(),
        diverged_brokers: Mutex::default(),
    }
}
