//! Starts each of the node's background components.
//!
//! This module must not know their start order.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle::{BrokerLifecycle, LifecycleConfig};
use broker_core::metadata_loader::MetadataLoader;
use broker_storage::event::{Event, LaneHandle};
use broker_storage::outbox::{OutboxReceivers, PendingDeletion};
use broker_storage::sync::SyncQueues;
use ids::{IncarnationId, Uuid};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tracing::error;

use super::{checkpoints, full_disks};
use crate::controller_client::events::LifecycleInput;
use crate::controller_client::lifecycle::{LifecycleManager, LifecycleStatus};
use crate::controller_client::metadata_loader::MetadataStream;
use crate::controller_client::rollback;
use crate::lanes::stall_watchdog::StallWatchdog;
use crate::node::Node;
use crate::replication::witness;
use crate::{cleaner, lanes, log_mover, tiering};

/// The maximum number of lanes. More threads would only contend for the disk.
const LANES_MAX: usize = 8;

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

fn lane_count() -> usize {
    cores().min(LANES_MAX)
}

/// Returns the number of network threads. One stays free even if every lane blocks a network thread on a stalled disk.
pub fn network_threads() -> usize {
    cores().max(lane_count() + 1)
}

/// Starts the lanes that own the partitions.
///
/// # Errors
/// A thread cannot be spawned.
pub fn lanes(node: &Arc<Node>) -> std::io::Result<(Vec<LaneHandle>, OutboxReceivers)> {
    let (syncs, disk_jobs) = SyncQueues::new(node.dirs.count());
    lanes::start_sync_threads(disk_jobs, &node.metrics)?;
    let (shared, receivers) = node.prepare_lanes(syncs);
    let watchdog = StallWatchdog::start(tokio::runtime::Handle::current())?;
    let handles = lanes::start(lane_count(), &Arc::new(shared), &watchdog, &node.metrics)?;
    Ok((handles, receivers))
}

/// Starts the controller session, which reports through `status`. Returns this process's incarnation ID.
pub fn session(
    node: &Arc<Node>,
    lifecycle_rx: UnboundedReceiver<LifecycleInput>,
    status: watch::Sender<LifecycleStatus>,
) -> IncarnationId {
    let timing = LifecycleConfig {
        heartbeat_interval: node.settings.heartbeat_interval,
        session_timeout: node.settings.session_timeout,
        registration_timeout: node.settings.registration_timeout,
        directory_failure_timeout: node.config.millis("log.dir.failure.timeout.ms"),
        restart_lease_wait: node.config.millis("restart.lease.wait.ms"),
    };
    let mut bits = [0; 16];
    node.entropy.fill(&mut bits);
    let incarnation = IncarnationId(Uuid::from_random_bits(u128::from_be_bytes(bits)));
    let lifecycle = BrokerLifecycle::new(timing, node.now());
    let session = LifecycleManager::new(Arc::clone(node), lifecycle, incarnation, status);
    session.forward_inputs(lifecycle_rx);
    task::spawn(session.run());
    task::spawn(rollback::offer_while_without_session(Arc::clone(node)));
    incarnation
}

/// Starts the metadata loader, which reports the applied offset to the lifecycle manager.
pub fn metadata_loader(
    node: &Arc<Node>,
    lanes: &[LaneHandle],
    incarnation: IncarnationId,
    lifecycle_tx: &UnboundedSender<LifecycleInput>,
) {
    let count = NonZeroUsize::new(lanes.len()).expect("the broker must have at least one lane");
    let idle = node.config.millis("metadata.max.idle.interval.ms");
    // Without no-op records an idle controller looks dead, so rely on the stream's keep-alive.
    let idle = if idle.is_zero() {
        Duration::from_secs(60)
    } else {
        idle
    };
    let loader = MetadataLoader::new(Some(node.known_cluster_id()), count, idle, node.now())
        .with_incarnation(node.id, incarnation);
    task::spawn(MetadataStream::new(Arc::clone(node), loader, lanes.to_vec(), lifecycle_tx.clone()).run());
}

/// Starts probing the neighbours, and passes the witness reports to the lifecycle manager.
pub fn witness_task(node: &Arc<Node>, lifecycle_tx: &UnboundedSender<LifecycleInput>) {
    let lifecycle_tx = lifecycle_tx.clone();
    // The receiver is gone only if the session has ended.
    let report = move |witness_reports, is_urgent| {
        drop(lifecycle_tx.send(LifecycleInput::WitnessReports {
            witness_reports,
            is_urgent,
        }))
    };
    if node.settings.is_witness {
        task::spawn(witness::run(Arc::clone(node), report));
    }
}

/// Starts the periodic background tasks.
pub fn housekeeping(
    node: &Arc<Node>,
    lanes: &[LaneHandle],
    removals: UnboundedReceiver<(Duration, PendingDeletion)>,
) -> Vec<JoinHandle<()>> {
    let interval = node.settings.high_watermark_checkpoint_interval;
    let retention_interval = node.config.millis("log.retention.check.interval.ms");
    let expiry_interval = node.config.millis("producer.id.expiration.check.interval.ms");
    let (lanes, dirs) = (lanes.to_vec(), Arc::clone(&node.dirs));
    let high_watermarks = checkpoints::checkpoint_high_watermarks(lanes.clone(), Arc::clone(&dirs), interval);
    let recovery = checkpoints::checkpoint_recovery_points(lanes.clone(), Arc::clone(&dirs));
    vec![
        task::spawn(high_watermarks),
        task::spawn(recovery),
        task::spawn(tiering::supervisor::run(Arc::clone(node))),
        task::spawn(crate::mirror::supervisor::run(Arc::clone(node))),
        task::spawn(cleaner::run(Arc::clone(node), lanes.clone())),
        task::spawn(log_mover::run(Arc::clone(node))),
        task::spawn(log_mover::directory_assignment::run(Arc::clone(node))),
        task::spawn(checkpoints::run_producer_expiry(lanes.clone(), expiry_interval)),
        task::spawn(checkpoints::run_retention(
            lanes,
            Arc::clone(&dirs),
            retention_interval,
        )),
        task::spawn(checkpoints::run_deletions(dirs, removals)),
    ]
}

/// Notifies the lanes and the lifecycle manager of failed log directories (R1.14, L-55), and the lifecycle manager of
/// full ones.
pub fn log_dir_watcher(
    node: &Arc<Node>,
    lanes: &[LaneHandle],
    lifecycle_tx: &UnboundedSender<LifecycleInput>,
) {
    task::spawn(full_disks::watch(Arc::clone(&node.dirs), lifecycle_tx.clone()));
    let (dirs, lanes, lifecycle_tx) = (Arc::clone(&node.dirs), lanes.to_vec(), lifecycle_tx.clone());
    task::spawn(async move {
        let mut known = 0;
        loop {
            dirs.next_failure().await;
            let failed = dirs.offline_dirs();
            if failed.len() == known {
                // Several failed together and were already reported.
                continue;
            }
            for dir in &failed[known..] {
                // Stop fetching before notifying the controller, so these replicas cannot appear in sync afterwards.
                lanes
                    .iter()
                    .for_each(|lane| lane.send(Event::DirectoryFailed(*dir)));
                // The session lives as long as the node.
                let _ = lifecycle_tx.send(LifecycleInput::DirectoryFailed(dirs.id(*dir)));
            }
            known = failed.len();
            if known == dirs.count() {
                error!(
                    "every log directory is offline, so the broker is shutting down; repair the disks \
                     in log.dirs, then restart it"
                );
                let _ = lifecycle_tx.send(LifecycleInput::AllDirectoriesFailed);
            }
        }
    });
}
