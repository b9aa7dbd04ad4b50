//! Creates the features of a broker, gives each what it needs from the others, and starts their tasks.
//!
//! This module must not start a thread or open a socket, because the simulator runs it.

mod coordinator_services;

use std::sync::Arc;

use broker_groups::activity::GroupWatcher;
use std::time::Duration;

use broker_connections::Clients;
use broker_lifecycle::events::LifecycleInput;
use broker_lifecycle::{coordinator_elections, directories, reports};
use broker_log_maintenance::{housekeeping, log_mover};
use broker_mirrors::reserved::find_reserved;
use broker_mirrors::state::RunningMirrors;
use broker_partitions::event::LaneHandle;
use broker_partitions::outbox::OutboxReceivers;
use broker_produce_fetch::fetch_sessions::FetchSessions;
use broker_remote_log::{RemoteStorage, Storage};
use broker_repair::Repairer;
use broker_repair::scrub::Scrubber;
use broker_replication::{alter_partition, replica_fetcher, witness};
use broker_schema_registry::SchemaRegistry;
use broker_share_groups::registry::ShareRegistry;
use broker_state::Node;
use broker_status::outages;
use broker_status::outages::clients::Listeners;
use broker_telemetry::Telemetry;
use broker_topics::auto_create::TopicCreator;
use broker_transactions::markers::MarkerSender;
use broker_transactions::verify::Verifier;
use share_groups_core::ShareConfig;
use task::{RunQueue, TaskGuard};
use tokio::sync::mpsc::UnboundedSender;

use self::coordinator_services::NodeServices;

/// The state of every feature.
pub struct Components {
    pub node: Arc<Node>,
    pub storage: Arc<Storage>,
    pub clients: Arc<Clients>,
    pub fetch_sessions: Arc<FetchSessions>,
    pub creator: Arc<TopicCreator>,
    pub verifier: Arc<Verifier>,
    /// The share sessions, and the share partitions that this broker leads.
    pub share: Arc<ShareRegistry>,
    pub mirrors: Arc<RunningMirrors>,
    /// `None` unless `schema.registry.listener` is set.
    pub schemas: Option<Arc<SchemaRegistry>>,
    pub telemetry: Arc<Telemetry>,
    /// Its task is started separately, because most runs of the simulator have none.
    pub scrubber: Arc<Scrubber>,
    pub groups: Arc<GroupWatcher>,
}

impl Components {
    /// The simulator gives all share groups one `share_config`, whose limits no valid config has.
    pub fn new(
        node: Arc<Node>,
        remote: Option<Arc<RemoteStorage>>,
        share_config: Option<ShareConfig>,
    ) -> Arc<Components> {
        let mirrors = Arc::default();
        let creator = Arc::new(TopicCreator::new(&node, find_reserved(&node, &mirrors)));
        let has_registry = node.settings.schema_registry.is_some();
        let sessions_max = usize::try_from(node.settings.limits.fetch_sessions_max).unwrap_or(usize::MAX);
        let storage = Arc::new(Storage {
            node: Arc::clone(&node),
            remote: remote.clone(),
        });
        Arc::new(Components {
            clients: Arc::new(Clients::new(&node)),
            fetch_sessions: Arc::new(FetchSessions::new(sessions_max)),
            verifier: Arc::new(Verifier::new(&node)),
            schemas: has_registry.then(|| SchemaRegistry::new(&node, remote.clone(), &creator)),
            share: Arc::new(ShareRegistry::new(&node, remote.clone(), &creator, share_config)),
            telemetry: Arc::new(Telemetry::new(&node.config)),
            scrubber: Scrubber::new(&node),
            groups: GroupWatcher::new(&storage),
            storage,
            creator,
            mirrors,
            node,
        })
    }

    /// Returns the state that explains why clients fail.
    pub fn listeners(&self) -> Listeners {
        Listeners {
            clients: Arc::clone(&self.clients),
            creator: Arc::clone(&self.creator),
        }
    }

    /// Starts the background tasks. Returns those that must end before the logs are closed. Those that talk to other
    /// brokers all the time run in `run_queue`, which the simulator does not have.
    pub fn start_tasks(
        &self,
        lanes: &[LaneHandle],
        outbox: OutboxReceivers,
        run_queue: Option<Arc<RunQueue>>,
        lifecycle_tx: &UnboundedSender<LifecycleInput>,
        recovery_point_interval: Duration,
    ) -> Vec<TaskGuard> {
        let node = &self.node;
        let remote = &self.storage.remote;
        self.start_witness(lifecycle_tx.clone(), run_queue.as_ref());
        directories::start(&node.dirs, lanes, lifecycle_tx);
        task::detach(reports::watch(Arc::clone(&node.partitions), lifecycle_tx.clone()));
        alter_partition::start(node, outbox.proposals);
        let repairer = Repairer::new(Arc::clone(&self.storage));
        replica_fetcher::start(&self.storage, outbox.fetcher_commands, run_queue, move |id| {
            repairer.start(id)
        });
        let services = NodeServices {
            node: Arc::clone(node),
            remote: remote.clone(),
            markers: Arc::new(MarkerSender::new(node)),
            share: Arc::clone(&self.share),
        };
        coordinator_elections::start(node, Arc::new(services));
        let mut tasks = housekeeping::start(node, lanes, outbox.deletions, recovery_point_interval);
        tasks.push(broker_mirrors::supervisor::start(
            Arc::clone(&self.storage),
            Arc::clone(&self.creator),
            Arc::clone(&self.mirrors),
        ));
        tasks.push(outages::probe::start(&self.storage, self.listeners()));
        tasks.push(broker_status::missing_files::start(&self.node));
        tasks.push(log_mover::start(node));
        tasks.push(log_mover::directory_assignment::start(node));
        tasks.extend(remote.as_ref().map(broker_remote_log::supervisor::start));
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
            witness::start(&self.node, Box::new(report), run_queue);
        }
    }
}
