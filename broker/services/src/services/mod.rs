//! Connects the node with tiered storage, share groups and mirrors, and starts the tasks of all of them.
//!
//! This module must not start a thread or open a socket, because the simulator runs it.

mod closing;
mod coordinators;
mod housekeeping;

use std::sync::Arc;
use std::time::Duration;

use ::coordinators::share::ShareConfig;
use broker_node::node::Node;
use broker_partitions::event::LaneHandle;
use broker_partitions::fetcher_command::FetcherCommand;
use broker_partitions::outbox::{OutboxReceivers, PendingDeletion};
use broker_partitions::partition_handle::PartitionHandle;
use config::keys;
use task::{RunQueue, TaskGuard};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};

pub use self::closing::close_logs;
use crate::lifecycle::directories;
use crate::lifecycle::events::LifecycleInput;
use crate::lifecycle::reports;
use crate::log_mover;
use crate::mirror;
use crate::mirror::state::RunningMirrors;
use crate::outages;
use crate::remote_log;
use crate::remote_log::RemoteStorage;
use crate::remote_log::reads::TieredLog;
use crate::replication::{alter_partition, witness};
use crate::schema_registry::SchemaRegistry;
use crate::share::registry::ShareRegistry;

/// Everything that a request can use.
pub struct Services {
    pub node: Arc<Node>,
    /// `None` unless tiered storage is enabled.
    pub remote: Option<Arc<RemoteStorage>>,
    /// The share sessions, and the share partitions that this broker leads.
    pub share: Arc<ShareRegistry>,
    pub mirrors: Arc<RunningMirrors>,
    /// `None` unless `schema.registry.listener` is set.
    pub schemas: Option<Arc<SchemaRegistry>>,
}

impl Services {
    /// Creates the services. The simulator gives all share groups one `share_config`, whose limits no valid config has.
    pub fn new(
        node: Arc<Node>,
        remote: Option<Arc<RemoteStorage>>,
        share_config: Option<ShareConfig>,
    ) -> Arc<Services> {
        let mirrors = Arc::default();
        let has_registry = node.settings.schema_registry.is_some();
        Arc::new(Services {
            schemas: has_registry.then(|| SchemaRegistry::new(&node, remote.clone(), &mirrors)),
            share: Arc::new(ShareRegistry::new(&node, remote.clone(), share_config)),
            mirrors,
            node,
            remote,
        })
    }

    /// Returns both tiers of a replica's log.
    pub fn tiered_log<'a>(&'a self, handle: &'a Arc<PartitionHandle>) -> TieredLog<'a> {
        TieredLog {
            remote: self.remote.as_ref(),
            handle,
        }
    }

    /// Starts the background tasks. Returns those that must end before the logs are closed. Those that talk to other
    /// brokers all the time run in `run_queue`, which the simulator does not have.
    pub fn start_tasks(
        self: &Arc<Self>,
        lanes: &[LaneHandle],
        outbox: OutboxReceivers,
        start_fetchers: fn(&Services, UnboundedReceiver<FetcherCommand>, Option<Arc<RunQueue>>),
        run_queue: Option<Arc<RunQueue>>,
        lifecycle_tx: &UnboundedSender<LifecycleInput>,
        recovery_point_interval: Duration,
    ) -> Vec<TaskGuard> {
        let node = &self.node;
        self.start_witness(lifecycle_tx.clone(), run_queue.as_ref());
        directories::start(&node.dirs, lanes, lifecycle_tx);
        task::detach(reports::watch(Arc::clone(&node.partitions), lifecycle_tx.clone()));
        task::detach(alter_partition::run(Arc::clone(node), outbox.proposals));
        start_fetchers(self, outbox.fetcher_commands, run_queue);
        task::detach(coordinators::run(Arc::clone(node), Arc::clone(&self.share)));
        let mirrors =
            mirror::supervisor::run(Arc::clone(node), self.remote.clone(), Arc::clone(&self.mirrors));
        let mut tasks = self.start_housekeeping(lanes, outbox.deletions, recovery_point_interval);
        tasks.push(task::spawn_guarded(mirrors));
        tasks.push(task::spawn_guarded(outages::probe::run(
            Arc::clone(node),
            self.remote.clone(),
        )));
        tasks.push(task::spawn_guarded(log_mover::run(Arc::clone(node))));
        tasks.push(task::spawn_guarded(log_mover::directory_assignment::run(
            Arc::clone(node),
        )));
        if let Some(remote) = &self.remote {
            tasks.push(task::spawn_guarded(remote_log::supervisor::run(Arc::clone(
                remote,
            ))));
        }
        tasks
    }

    /// Starts probing the neighbours, and passes the witness reports to the lifecycle manager.
    fn start_witness(
        &self,
        lifecycle_tx: UnboundedSender<LifecycleInput>,
        run_queue: Option<&Arc<RunQueue>>,
    ) {
        // The receiver is gone only if the session has ended.
        let report = move |witness_reports, is_urgent| {
            drop(lifecycle_tx.send(LifecycleInput::WitnessReports {
                witness_reports,
                is_urgent,
            }))
        };
        if self.node.settings.is_witness {
            task::detach_in(run_queue, witness::run(Arc::clone(&self.node), report));
        }
    }

    fn start_housekeeping(
        &self,
        lanes: &[LaneHandle],
        deletions: UnboundedReceiver<(Duration, PendingDeletion)>,
        recovery_point_interval: Duration,
    ) -> Vec<TaskGuard> {
        let node = &self.node;
        let dirs = || Arc::clone(&node.dirs);
        let checkpoint_interval = node.settings.high_watermark_checkpoint_interval;
        let retention_interval = node.config.millis(keys::LOG_RETENTION_CHECK_INTERVAL_MS);
        let expiry_interval = node.config.millis(keys::PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS);
        vec![
            task::spawn_guarded(housekeeping::checkpoint_high_watermarks(
                lanes.to_vec(),
                dirs(),
                checkpoint_interval,
            )),
            task::spawn_guarded(housekeeping::checkpoint_recovery_points(
                lanes.to_vec(),
                dirs(),
                recovery_point_interval,
            )),
            task::spawn_guarded(housekeeping::run_producer_expiry(lanes.to_vec(), expiry_interval)),
            task::spawn_guarded(housekeeping::run_retention(
                lanes.to_vec(),
                dirs(),
                retention_interval,
            )),
            task::spawn_guarded(housekeeping::run_deletions(dirs(), deletions)),
            task::spawn_guarded(housekeeping::retry_removals(dirs())),
        ]
    }
}
