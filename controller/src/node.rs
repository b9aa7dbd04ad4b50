//! The controller's lifecycle: opens its resources, starts its tasks, and shuts down gracefully.
//!
//! Nothing on disk changes until all startup checks have passed. This module must not read a configuration file: `main`
//! does that.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use audit::AuditLog;
use config::{ControllerListener, ControllerSettings, MetricsListener, NodeConfig, format_host_port, keys};
use controller_core::driver::Driver;
use controller_core::driver::event::LogPosition;
use controller_core::settings::Settings;
use host::{Clock, Disk, Entropy};
use metadata::image::Image;
use net::{Listener, NodeSecurity, SuperUsers};
use observe::service;
use parking_lot::Mutex;
use tls::Tls;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tonic::transport::Server;

use crate::apis::{self, ControllerAcceptor, KafkaSettings, ServiceContext};
use crate::credentials::NodeCredentials;
use crate::disk_space::{DiskSpace, monitor};
use crate::driver::{DriverOutputs, DriverTask, image_from_snapshot};
use crate::duplicate_id::{DuplicateController, external_address, find_duplicate, watch_for_duplicate};
use crate::history::History;
use crate::inbox::{CommandQueue, DriverInput};
use crate::initial_credentials::InitialCredentials;
use crate::metadata_dir::{MetadataDir, MetadataDirError};
use crate::metrics::{ControllerHealth, ControllerMetrics, register_gauges};
use crate::private_data;
use crate::published::PublishedMetadata;
use crate::quorum::{self, Committed, RaftNode, SnapshotContents, StoreOpenError};
use crate::restart_lease::RestartLeaseClient;
use crate::restore::{self, RestoreTarget};
use crate::security::Security;
use crate::settings;
use crate::startup_recovery::{DirectoryContents, LOG_DIR, RecoveryError, StartupRecovery};
use crate::tasks::{abort_and_join, spawn_critical};

/// The time that a stopping leader waits for another controller to take over.
const LEADERSHIP_TRANSFER_TIMEOUT: Duration = Duration::from_millis(250);
/// The time that open calls have to finish after the leadership transfer.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(50);
/// The pause between attempts to transfer leadership away from a full disk.
const DISK_FULL_BACKOFF: Duration = Duration::from_secs(5);

/// The reason why a controller cannot start. It displays as one line.
#[derive(Debug)]
pub enum StartError {
    /// The keys, certificates, SASL settings or the audit log cannot be used.
    Security(String),
    /// A plaintext listener is reachable from other machines.
    InsecureListener(String),
    /// A listener that cannot be opened.
    Listen(String, io::Error),
    /// Another process runs with this controller's ID.
    DuplicateId(DuplicateController),
    /// The listener for metrics cannot be opened.
    ListenForMetrics(String, io::Error),
    /// The metadata directory cannot be used.
    MetadataDir(MetadataDirError),
    /// The metadata log cannot be opened or recovered.
    MetadataLog(PathBuf, RecoveryError),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Security(reason) => f.write_str(reason),
            Self::InsecureListener(listener) => write!(
                f,
                "listeners={listener}: this plaintext listener is reachable from other machines, so \
                 anyone who connects could change the cluster. Enable TLS with \
                 listener.security.protocol.map=…:SSL, ssl.keystore.location, ssl.truststore.location \
                 and super.users (`millrace certificates` creates the files). If the network admits only \
                 cluster nodes, as a service mesh does, set controller.listener.trusted.network=true"
            ),
            Self::Listen(listener, fault) => {
                write!(f, "listeners={listener}: {}", host::describe_bind_error(fault))
            }
            Self::DuplicateId(duplicate) => duplicate.fmt(f),
            Self::ListenForMetrics(listener, fault) => {
                write!(
                    f,
                    "metrics.listener={listener}: {}",
                    host::describe_bind_error(fault)
                )
            }
            Self::MetadataDir(error) => error.fmt(f),
            Self::MetadataLog(dir, reason) => write!(f, "{}: the metadata log {reason}", dir.display()),
        }
    }
}

impl std::error::Error for StartError {}

impl From<MetadataDirError> for StartError {
    fn from(error: MetadataDirError) -> Self {
        Self::MetadataDir(error)
    }
}

/// The operating system services that a controller uses.
#[derive(Clone)]
pub struct Platform {
    pub disk: Arc<dyn Disk>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
}

/// A running controller.
pub struct ControllerServer {
    pub(crate) super_users: SuperUsers,
    quorum: Arc<RaftNode>,
    inbox: CommandQueue,
    restore: Arc<RestoreTarget>,
    restart_lease: RestartLeaseClient,
    audit: AuditLog,
    addresses: Vec<SocketAddr>,
    stopping: watch::Sender<bool>,
    /// Receives a message when a critical task exits.
    task_exits: mpsc::UnboundedReceiver<String>,
    servers: Vec<JoinHandle<()>>,
    tasks: Vec<JoinHandle<()>>,
}

/// Fails if another controller with this ID already responds at the address that its peers know.
async fn check_id_is_free(
    dial: &quorum::Dialer,
    settings: &ControllerSettings,
    address: Option<&str>,
) -> Result<(), StartError> {
    if let Some(address) = address
        && let Some(duplicate) = find_duplicate(dial, settings.node_id, address, None).await
    {
        return Err(StartError::DuplicateId(duplicate));
    }
    Ok(())
}

impl ControllerServer {
    /// Starts a controller. It is serving when this returns.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start(
        settings: &ControllerSettings,
        config: Arc<NodeConfig>,
        platform: Platform,
    ) -> Result<ControllerServer, StartError> {
        let watch = start_monitoring(settings, platform.clock.clone())?;
        let initial =
            InitialCredentials::from_config(&settings.initial_credentials, platform.entropy.as_ref());
        let credentials = NodeCredentials::new(initial.clone(), settings, platform.entropy.as_ref());
        let super_users = SuperUsers::new(&config);
        let security = Security::open(settings, &super_users, &credentials, &net::fetcher())
            .map_err(StartError::Security)?;
        observe::register_certificates(&watch.metrics.metrics, security.tls_configs.clone());
        let dial = quorum::network_dialer(security.outbound.clone());
        let listeners = bind(settings)?;
        let elsewhere = external_address(settings, &listeners).await;
        check_id_is_free(&dial, settings, elsewhere.as_deref()).await?;
        let directory = open_directory(settings, &platform)?;
        let open_error = |reason| StartError::MetadataLog(settings.metadata_dir.clone(), reason);
        let mut recovery = StartupRecovery::new(settings, platform.disk.clone(), directory, dial);
        let (storage, listeners) = match recovery.inspect().await.map_err(open_error)? {
            DirectoryContents::Intact(storage) => (*storage, listeners),
            DirectoryContents::Corrupt(reason) => {
                tracing::warn!(
                    why = reason,
                    "the metadata log is damaged; it will be moved to a backup directory once the other \
                     controllers have a leader"
                );
                watch.health.awaiting_recovery(&reason);
                service::report_started("controller", slice::from_ref(&settings.metadata_dir));
                // Close the listeners, so that callers fail fast meanwhile.
                drop(listeners);
                recovery.wait_for_peer_quorum(&reason).await.map_err(open_error)?;
                let storage = recovery
                    .reinitialize(platform.entropy.as_ref())
                    .map_err(open_error)?;
                (storage, bind(settings)?)
            }
        };
        let peers = recovery.into_peers(&storage).map_err(open_error)?;
        let (committed, apply_stream) = mpsc::unbounded_channel();
        let (quorum, snapshot) = RaftNode::start(
            storage,
            peers,
            settings::timing(settings),
            platform.entropy.clone(),
            committed,
        )
        .await
        .map_err(|fault| open_error(fault.into()))?;
        let start = initial_image(snapshot).map_err(|reason| open_error(reason.into()))?;
        Ok(Components {
            settings,
            config,
            platform,
            quorum,
            position: start.0,
            image: start.1,
            external_address: elsewhere,
            monitoring: watch,
            security,
            super_users,
            initial_credentials: initial,
            credentials,
        }
        .run(listeners, apply_stream))
    }

    /// Returns the addresses that the controller listens on.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Waits until a critical component fails, and returns the reason.
    pub async fn wait_for_failure(&mut self) -> String {
        tokio::select! {
            reason = self.quorum.wait_for_failure() => reason,
            Some(reason) = self.task_exits.recv() => reason,
        }
    }

    /// Returns a future that completes when the controller has received a backup, and must restart to restore it.
    pub fn wait_for_seed(&self) -> impl Future<Output = ()> + use<> {
        self.restore.clone().wait_for_seed()
    }

    /// Keeps serving until the quorum can spare this controller, or `timeout` has passed.
    pub async fn wait_for_restart_lease(&self, timeout: Duration) {
        self.restart_lease.acquire(timeout).await;
    }

    /// Shuts down gracefully: rejects new commands, transfers leadership if it leads, and stops its tasks.
    pub async fn stop(self) {
        self.inbox.close();
        self.quorum.withdraw_from_elections();
        if !self.quorum.transfer_leadership(LEADERSHIP_TRANSFER_TIMEOUT).await {
            if self.quorum.can_elect_another().await {
                tracing::warn!(
                    timeout_ms = LEADERSHIP_TRANSFER_TIMEOUT.as_millis(),
                    "stopping as the leader, because no other controller caught up and took over in time: metadata \
                     changes wait for an election; check the disks and the network of the other controllers"
                );
            } else {
                // This is normal when all controllers stop together.
                tracing::info!("stopping as the leader: no other controller took over in time");
            }
        }
        // Brokers collect the events for the audit topic through the listeners.
        self.audit.close().await;
        self.stopping.send_replace(true);
        let drain = futures::future::join_all(self.servers);
        if tokio::time::timeout(DRAIN_TIMEOUT, drain).await.is_err() {
            tracing::debug!("in-flight calls were aborted at shutdown");
        }
        abort_and_join(self.tasks).await;
        self.quorum.stop().await;
    }

    /// Stops the tasks after a failure, without a graceful shutdown.
    pub async fn abort(self) {
        abort_and_join(self.tasks).await;
        self.audit.close().await;
    }
}

/// Locks the data directory and, once it is known to belong to this node, makes its metadata private.
fn open_directory(settings: &ControllerSettings, platform: &Platform) -> Result<MetadataDir, StartError> {
    let directory = MetadataDir::open(
        platform.disk.clone(),
        &settings.metadata_dir,
        settings.node_id,
        settings.cluster_id.as_deref(),
        platform.entropy.as_ref(),
    )?;
    private_data::restrict(platform.disk.as_ref(), directory.path());
    Ok(directory)
}

/// The audit log, metrics and health endpoint of this node.
struct Monitoring {
    audit: AuditLog,
    metrics: Arc<ControllerMetrics>,
    health: Arc<ControllerHealth>,
    endpoint: Option<JoinHandle<()>>,
}

/// Starts serving metrics and probes before anything else is opened, so that a controller that is loading its log is
/// not mistaken for a dead one.
fn start_monitoring(settings: &ControllerSettings, clock: Arc<dyn Clock>) -> Result<Monitoring, StartError> {
    let metrics = ControllerMetrics::new(clock.clone());
    let watch = Arc::new(ControllerHealth::new(
        metrics.clone(),
        clock,
        settings.idle_interval,
    ));
    let audit = AuditLog::default();
    audit
        .start(
            settings.audit.as_ref(),
            format!("controller-{}", settings.node_id),
            &metrics.metrics,
        )
        .map_err(StartError::Security)?;
    metrics.metrics.register_readiness(Arc::downgrade(&watch));
    let endpoint = match &settings.metrics {
        None => None,
        Some(MetricsListener { host, port }) => {
            let bound = observe::bind(host, *port)
                .map_err(|fault| StartError::ListenForMetrics(format!("{host}:{port}"), fault))?;
            tracing::info!(address = ?bound.addresses(), "metrics and probes are served");
            Some(task::spawn(bound.serve(watch.clone())))
        }
    };
    Ok(Monitoring {
        audit,
        metrics,
        health: watch,
        endpoint,
    })
}

fn initial_image(snapshot: Option<(u64, SnapshotContents)>) -> Result<(LogPosition, Image), StoreOpenError> {
    match snapshot {
        None => Ok((LogPosition(0), Image::default())),
        Some((position, contents)) => {
            let image = image_from_snapshot(contents).map_err(StoreOpenError::Corrupt)?;
            Ok((LogPosition(position), image))
        }
    }
}

/// Binds every listener. A plaintext listener must not be reachable from other machines, unless the network is trusted.
fn bind(settings: &ControllerSettings) -> Result<Vec<Listener>, StartError> {
    let mut listeners = Vec::new();
    for listener in &settings.listeners {
        let bind = &listener.bind;
        let host = bind.host.as_deref();
        let display = format!(
            "{}://{}",
            bind.name,
            format_host_port(host.unwrap_or_default(), bind.port)
        );
        let failed = |fault| StartError::Listen(display.clone(), fault);
        let bound = net::bind(host, bind.port).map_err(failed)?;
        let is_exposed = bound
            .addresses()
            .iter()
            .any(|address| !address.ip().to_canonical().is_loopback());
        let accepts_plaintext = listener.tls.is_none() || listener.also_accepts_plaintext;
        if is_exposed && accepts_plaintext && !settings.trusts_network {
            return Err(StartError::InsecureListener(display));
        }
        listeners.push(bound.listen().map_err(failed)?);
    }
    Ok(listeners)
}

fn listening_addresses(acceptors: &[ControllerAcceptor]) -> Vec<SocketAddr> {
    let addresses = acceptors
        .iter()
        .flat_map(|acceptor| acceptor.listener.addresses());
    addresses.copied().collect()
}

/// The components opened at startup.
struct Components<'a> {
    settings: &'a ControllerSettings,
    config: Arc<NodeConfig>,
    platform: Platform,
    quorum: Arc<RaftNode>,
    position: LogPosition,
    image: Image,
    /// This controller's voter address, if it is not one of its own listeners.
    external_address: Option<String>,
    monitoring: Monitoring,
    security: Security,
    super_users: SuperUsers,
    initial_credentials: InitialCredentials,
    /// The credentials that nodes authenticate with.
    credentials: Arc<NodeCredentials>,
}

impl Components<'_> {
    fn run(
        mut self,
        listeners: Vec<Listener>,
        committed: mpsc::UnboundedReceiver<Committed>,
    ) -> ControllerServer {
        let (active, is_active) = watch::channel(None);
        let (sender, space) = watch::channel(DiskSpace::Enough);
        let (inbox, inputs) = CommandQueue::new(self.platform.clock.clone(), is_active, space.clone());
        let published = Arc::new(PublishedMetadata::new(self.image.clone()));
        self.credentials.attach_metadata(&published);
        let history = self.history(space.clone(), published.image());
        let context = self.service_context(&inbox, &published, &history);
        register_gauges(&self.monitoring.metrics, &context);
        self.monitoring.health.set_running(&context);
        let outputs = DriverOutputs {
            suspected_brokers: context.suspected_brokers.clone(),
            lease_waiters: context.lease_waiters.clone(),
            balancer: context.balancer.clone(),
            published,
            history,
            active,
            quarantine: context.quarantine.clone(),
            metrics: self.monitoring.metrics.clone(),
            super_users: self.super_users.clone(),
        };
        let mut tasks = self.spawn_background_tasks();
        tasks.extend(self.monitoring.endpoint.take());
        let disk = self.platform.disk.clone();
        let dir = self.settings.metadata_dir.clone();
        let restore = RestoreTarget::new(context.clone(), self.settings, disk.as_ref(), LOG_DIR);
        tasks.push(task::spawn(monitor(disk, dir, sender)));
        tasks.push(task::spawn(resign_while_disk_full(self.quorum.clone(), space)));
        let (stopping, stop) = watch::channel(false);
        let quorum = self.quorum.clone();
        let acceptors = self.acceptors(listeners);
        let addresses = listening_addresses(&acceptors);
        let (exit_tx, ended) = mpsc::unbounded_channel();
        tasks.extend(self.spawn_duplicate_id_check(&exit_tx));
        let driver = self.run_driver(outputs, committed, inputs);
        tasks.push(spawn_critical("the driver task", exit_tx.clone(), driver));
        let spawn_server = |acceptor| {
            let server = serve(acceptor, context.clone(), restore.clone(), stop.clone());
            spawn_critical("a listener", exit_tx.clone(), server)
        };
        let servers = acceptors.into_iter().map(spawn_server).collect();
        ControllerServer {
            quorum,
            inbox,
            restore,
            audit: context.audit.clone(),
            super_users: context.super_users.clone(),
            restart_lease: RestartLeaseClient::start(context),
            addresses,
            stopping,
            task_exits: ended,
            servers,
            tasks,
        }
    }

    fn service_context(
        &self,
        inbox: &CommandQueue,
        published: &Arc<PublishedMetadata>,
        history: &History,
    ) -> Arc<ServiceContext> {
        let mut bits = [0; 16];
        self.platform.entropy.fill(&mut bits);
        Arc::new(ServiceContext {
            inbox: inbox.clone(),
            published: published.clone(),
            history: history.clone(),
            quorum: self.quorum.clone(),
            entropy: self.platform.entropy.clone(),
            clock: self.platform.clock.clone(),
            incarnation: ids::IncarnationId(ids::Uuid::from_random_bits(u128::from_be_bytes(bits))),
            quarantine: Arc::default(),
            suspected_brokers: Arc::default(),
            lease_waiters: Arc::default(),
            balancer: Arc::default(),
            restart_isr_margin: u32::try_from(self.config.get(keys::RESTART_LEASE_ISR_MARGIN)).unwrap_or(0),
            static_min_isr: self.config.min_isr(),
            progress_interval: settings::progress_interval(self.settings),
            config: self.config.clone(),
            super_users: self.super_users.clone(),
            last_backup: apis::LastBackup::open(self.platform.disk.clone(), &self.settings.metadata_dir),
            tls_configs: self.security.tls_configs.clone(),
            security: self.security.health(),
            audit: self.monitoring.audit.clone(),
            denials: self.monitoring.metrics.denials.clone(),
            inventories: Default::default(),
            observers: Mutex::default(),
            topic_defaults: Mutex::default(),
            crash_loops: Mutex::default(),
            plaintext_warning: config::plaintext_controller_warning(&self.config),
            security_settings: server::security::settings_report(&self.config),
            diverged_brokers: Mutex::default(),
        })
    }

    /// Starts the history writer. Its files are in the log directory, and are moved with a damaged log.
    fn history(&self, space: watch::Receiver<DiskSpace>, image: Arc<Image>) -> History {
        let Platform { disk, clock, .. } = self.platform.clone();
        let dir = self.settings.metadata_dir.join(LOG_DIR).join("history");
        History::start(disk, clock, dir, self.settings.history, space, image)
    }

    /// Pairs each listener with its security settings.
    fn acceptors(&self, listeners: Vec<Listener>) -> Vec<ControllerAcceptor> {
        let kafka = Arc::new(KafkaSettings::new(self.super_users.clone()));
        let configured = self.settings.listeners.iter().zip(&self.security.listeners);
        let acceptor =
            |(listener, (configured, nodes)): (Listener, (&ControllerListener, &Option<NodeSecurity>))| {
                ControllerAcceptor {
                    listener,
                    name: configured.bind.name.clone(),
                    node_security: nodes.clone(),
                    also_accepts_plaintext: configured.also_accepts_plaintext,
                    kafka: kafka.clone(),
                    rejected_connections: self.monitoring.metrics.rejected_connections.clone(),
                }
            };
        listeners.into_iter().zip(configured).map(acceptor).collect()
    }

    /// Starts watching for another process with this ID, if there can be one.
    fn spawn_duplicate_id_check(&self, exit_tx: &mpsc::UnboundedSender<String>) -> Option<JoinHandle<()>> {
        let address = self.external_address.clone()?;
        let peers = self.quorum.peers().clone();
        Some(task::spawn(watch_for_duplicate(peers, address, exit_tx.clone())))
    }

    fn spawn_background_tasks(&self) -> Vec<JoinHandle<()>> {
        let bootstrapper = self.quorum.clone();
        let maintainer = self.quorum.clone();
        let snapshots = self.quorum.clone();
        let bootstrap = task::spawn(async move {
            if let Err(fault) = bootstrapper.bootstrap().await {
                tracing::error!(%fault, "cannot bootstrap the cluster");
            }
        });
        vec![
            bootstrap,
            task::spawn(async move { maintainer.maintain_membership().await }),
            task::spawn(async move { snapshots.run_snapshot_policy().await }),
            task::spawn(Tls::reload_loop(self.security.tls_configs.clone())),
        ]
    }

    /// Starts the driver as soon as the cluster has its id.
    fn run_driver(
        self,
        outputs: DriverOutputs,
        committed: mpsc::UnboundedReceiver<Committed>,
        inputs: mpsc::Receiver<DriverInput>,
    ) -> impl Future<Output = ()> + Send + 'static {
        let settings = self.settings.clone();
        let config = self.config;
        async move {
            let cluster_id = self.quorum.peers().wait_for_cluster_id().await;
            let core = Settings {
                initial_credentials: self.initial_credentials.all().to_vec(),
                ..Settings::from_config(cluster_id, &settings, config)
            };
            let driver = Driver::new(core, self.image, self.position);
            DriverTask::new(driver, self.quorum, self.platform.clock, outputs)
                .run(committed, inputs)
                .await;
        }
    }
}

/// Keeps transferring leadership while this node's disk is too full to propose, because other controllers may have
/// space. Ends when the disk monitor does.
async fn resign_while_disk_full(quorum: Arc<RaftNode>, mut space: watch::Receiver<DiskSpace>) {
    while space
        .wait_for(|space| *space == DiskSpace::Exhausted)
        .await
        .is_ok()
    {
        if !quorum.transfer_leadership(LEADERSHIP_TRANSFER_TIMEOUT).await {
            tracing::warn!(
                "cannot transfer leadership away from the full disk: no other controller took over in time"
            );
        }
        tokio::time::sleep(DISK_FULL_BACKOFF).await;
    }
}

async fn serve(
    acceptor: ControllerAcceptor,
    context: Arc<ServiceContext>,
    restore: Arc<RestoreTarget>,
    mut stop: watch::Receiver<bool>,
) {
    let incoming = apis::accept_connections(acceptor, context.clone(), stop.clone());
    let stopped = async move {
        // A closed channel means that the node was dropped, so stop too.
        let _ = stop.wait_for(|stop| *stop).await;
    };
    let served = Server::builder()
        .http2_keepalive_interval(Some(Duration::from_secs(5)))
        .add_service(apis::rollback(context.clone()))
        .add_service(quorum::server(context.quorum.clone()))
        .add_service(apis::metadata(context.clone()))
        .add_service(apis::backups(context.clone()))
        .add_service(apis::for_own_cluster(&context, apis::session(context.clone())))
        .add_service(apis::for_own_cluster(&context, apis::admin(context.clone())))
        .add_service(apis::for_own_cluster(&context, apis::restart(context.clone())))
        .add_service(restore::server(restore))
        .serve_with_incoming_shutdown(incoming, stopped)
        .await;
    if let Err(fault) = served {
        tracing::error!(%fault, "a listener failed");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: after an upgrade was finalised, a controller of the older release advised discarding its log.
    #[test]
    fn a_snapshot_of_a_newer_release_is_not_called_damaged() {
        let mut snapshot = crate::driver::snapshot_from_image(&Image::default());
        let name = "millrace.version".to_owned();
        snapshot
            .records
            .push(metadata::record::Record::FeatureLevelSet { name, level: 999 }.encode());

        let error = RecoveryError::from(initial_image(Some((1, snapshot))).unwrap_err()).to_string();

        assert!(
            error.starts_with("is intact") && error.contains("a newer release"),
            "{error}"
        );
    }
}
