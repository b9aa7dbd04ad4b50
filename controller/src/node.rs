//! A controller from its settings to its last word: opens what it needs, starts its tasks, and stops in order.
//!
//! Nothing is changed on disk before everything that can be refused was looked at. Must not read a configuration
//! file: that is `main`'s.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use controller_core::driver::Driver;
use controller_core::driver::event::LogPosition;
use controller_core::settings::Settings;
use host::{Clock, Disk, Entropy};
use metadata::config::{
    ControllerListener, ControllerSettings, MetricsListener, NodeConfig, format_host_port,
};
use metadata::image::Image;
use net::{Listener, NodeSecurity};
use parking_lot::Mutex;
use tls::Tls;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tonic::transport::Server;

use crate::directory::{Directory, Unfit};
use crate::driver::{Outlets, Shell, image_of};
use crate::history::History;
use crate::inbox::{Inbox, Input};
use crate::initial::Initial;
use crate::metrics::{ControllerMetrics, Watch, gauges};
use crate::opening::{Found, LOG_DIR, Opening, Refused};
use crate::protection::Protection;
use crate::published::Published;
use crate::quorum::{self, Committed, Dump, Quorum, Unusable};
use crate::second_process::{SecondProcess, known_elsewhere, second_process, stay_the_only_one};
use crate::services::{self, Desk, Entrance};
use crate::settings;
use crate::space::{Space, keep_watch};
use crate::users::Users;

/// How long a leader that stops waits for another to take over.
const HAND_OVER_TIME: Duration = Duration::from_millis(250);
/// How long open calls may take to end once the lead is handed over.
const FAREWELL_TIME: Duration = Duration::from_millis(50);
/// Pause between two attempts to hand the lead to a controller that has room on its disk.
const NO_ROOM_PAUSE: Duration = Duration::from_secs(5);

/// Why a controller does not start. The display is one line.
#[derive(Debug)]
pub enum StartError {
    /// Keys, certificates and logins that protect nothing.
    Unprotected(String),
    /// A listener that may not be opened.
    Exposed(String),
    /// A listener that cannot be opened.
    Listen(String, io::Error),
    /// Another process is this controller.
    Taken(SecondProcess),
    /// The listener for metrics cannot be opened.
    ListenForMetrics(String, io::Error),
    /// The metadata directory is not this node's.
    Unfit(Unfit),
    /// The metadata log may not be started on.
    Unusable(PathBuf, Refused),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unprotected(why) => f.write_str(why),
            Self::Exposed(listener) => write!(
                f,
                "listeners={listener}: other machines can reach it, and it speaks plain text: whoever connects could change the \
                 cluster. Protect it with TLS: listener.security.protocol.map=…:SSL, ssl.keystore.location, \
                 ssl.truststore.location and super.users (`millrace certificates` makes the files). Where the network \
                 itself lets only nodes in, as a service mesh does, set controller.listener.trusted.network=true"
            ),
            Self::Listen(listener, fault) => {
                write!(f, "listeners={listener}: {}", host::describe_bind_error(fault))
            }
            Self::Taken(second) => second.fmt(f),
            Self::ListenForMetrics(listener, fault) => {
                write!(
                    f,
                    "metrics.listener={listener}: {}",
                    host::describe_bind_error(fault)
                )
            }
            Self::Unfit(unfit) => unfit.fmt(f),
            Self::Unusable(dir, why) => write!(f, "{}: the metadata log {why}", dir.display()),
        }
    }
}

impl std::error::Error for StartError {}

impl From<Unfit> for StartError {
    fn from(unfit: Unfit) -> Self {
        Self::Unfit(unfit)
    }
}

/// The machine that a controller runs on.
#[derive(Clone)]
pub struct Machine {
    /// Its disk.
    pub disk: Arc<dyn Disk>,
    /// Its clocks.
    pub clock: Arc<dyn Clock>,
    /// Its randomness.
    pub entropy: Arc<dyn Entropy>,
}

/// A controller that runs.
pub struct Node {
    quorum: Arc<Quorum>,
    inbox: Inbox,
    addresses: Vec<SocketAddr>,
    stopping: watch::Sender<bool>,
    /// Tasks that this node cannot live without, once one has ended.
    ended: mpsc::UnboundedReceiver<String>,
    servers: Vec<JoinHandle<()>>,
    tasks: Vec<JoinHandle<()>>,
}

impl Node {
    /// Starts a controller; it serves when this returns.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start(
        settings: &ControllerSettings,
        config: Arc<NodeConfig>,
        machine: Machine,
    ) -> Result<Node, StartError> {
        let watch = watch(settings, machine.clock.clone())?;
        let initial = Initial::hashed(&settings.initial_credentials, machine.entropy.as_ref());
        let users = Users::new(initial.clone(), settings, machine.entropy.as_ref());
        let protection =
            Protection::open(settings, &users, &net::fetcher()).map_err(StartError::Unprotected)?;
        observe::register_certificates(&watch.metrics.metrics, protection.held.clone());
        let dial = quorum::dialling(protection.dialling.clone());
        let listeners = bind(settings)?;
        let elsewhere = known_elsewhere(settings, &listeners).await;
        if let Some(address) = &elsewhere
            && let Some(second) = second_process(&dial, settings.node_id, address, None).await
        {
            return Err(StartError::Taken(second));
        }
        let directory = Directory::open(
            machine.disk.clone(),
            &settings.metadata_dir,
            settings.node_id,
            settings.cluster_id.as_deref(),
            machine.entropy.as_ref(),
        )?;
        let unusable = |why| StartError::Unusable(settings.metadata_dir.clone(), why);
        let mut opening = Opening::new(settings, machine.disk.clone(), directory, dial);
        let (opened, listeners) = match opening.look().await.map_err(unusable)? {
            Found::Whole(opened) => (opened, listeners),
            Found::Damaged(why) => {
                tracing::warn!(
                    why,
                    "the metadata log is damaged: it is set aside once the other controllers lead"
                );
                watch.watch.waits(&why);
                // Whoever asks here meanwhile is refused at once.
                drop(listeners);
                opening.wait_for_others(&why).await.map_err(unusable)?;
                let opened = opening.begin_anew(machine.entropy.as_ref()).map_err(unusable)?;
                (opened, bind(settings)?)
            }
        };
        let addressing = opening.into_addressing(&opened).map_err(unusable)?;
        let (committed, apply_stream) = mpsc::unbounded_channel();
        let (quorum, snapshot) = Quorum::start(
            opened,
            addressing,
            settings::timing(settings),
            machine.entropy.clone(),
            committed,
        )
        .await
        .map_err(|fault| unusable(fault.into()))?;
        let start = starting_image(snapshot).map_err(|why| unusable(why.into()))?;
        Ok(Parts {
            settings,
            config,
            machine,
            quorum,
            position: start.0,
            image: start.1,
            elsewhere,
            watch,
            protection,
            initial,
            users,
        }
        .run(listeners, apply_stream))
    }

    /// Where it listens.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Resolves when something that this node cannot live without has died, with what is known of it.
    pub async fn died(&mut self) -> String {
        tokio::select! {
            why = self.quorum.died() => why,
            Some(why) = self.ended.recv() => why,
        }
    }

    /// Stops in order: takes no more commands, hands the lead over if it has it, and leaves.
    pub async fn stop(self) {
        self.inbox.close();
        if !self.quorum.hand_over(HAND_OVER_TIME).await {
            // Nothing is wrong when all stop together.
            tracing::info!("stopping as the leader: no other controller took over in time");
        }
        self.stopping.send_replace(true);
        let farewell = futures::future::join_all(self.servers);
        if tokio::time::timeout(FAREWELL_TIME, farewell).await.is_err() {
            tracing::debug!("calls were cut off");
        }
        self.tasks.iter().for_each(JoinHandle::abort);
        self.quorum.stop().await;
    }
}

/// How this node is watched.
struct Watching {
    metrics: Arc<ControllerMetrics>,
    watch: Arc<Watch>,
    endpoint: Option<JoinHandle<()>>,
}

/// Serves metrics and probes before anything else is opened: a probe must not take a controller that reads its log for
/// a dead one.
fn watch(settings: &ControllerSettings, clock: Arc<dyn Clock>) -> Result<Watching, StartError> {
    let metrics = ControllerMetrics::new(clock.clone());
    let watch = Arc::new(Watch::new(metrics.clone(), clock, settings.idle_interval));
    metrics.metrics.register_readiness(Arc::downgrade(&watch));
    let endpoint = match &settings.metrics {
        None => None,
        Some(MetricsListener { host, port }) => {
            let bound = observe::bind(host, *port)
                .map_err(|fault| StartError::ListenForMetrics(format!("{host}:{port}"), fault))?;
            tracing::info!(address = ?bound.addresses(), "metrics and probes are served");
            Some(tokio::spawn(bound.serve(watch.clone())))
        }
    };
    Ok(Watching {
        metrics,
        watch,
        endpoint,
    })
}

fn starting_image(snapshot: Option<(u64, Dump)>) -> Result<(LogPosition, Image), Unusable> {
    match snapshot {
        None => Ok((LogPosition(0), Image::default())),
        Some((position, dump)) => {
            let image = image_of(dump).map_err(Unusable::Damaged)?;
            Ok((LogPosition(position), image))
        }
    }
}

/// Binds every listener. In plain text none may be reachable from elsewhere, unless the network is trusted.
fn bind(settings: &ControllerSettings) -> Result<Vec<Listener>, StartError> {
    let mut listeners = Vec::new();
    for ControllerListener { bind, tls, .. } in &settings.listeners {
        let host = bind.host.as_deref();
        let shown = format!(
            "{}://{}",
            bind.name,
            format_host_port(host.unwrap_or_default(), bind.port)
        );
        let failed = |fault| StartError::Listen(shown.clone(), fault);
        let bound = net::bind(host, bind.port).map_err(failed)?;
        let is_open = bound
            .addresses()
            .iter()
            .any(|address| !address.ip().to_canonical().is_loopback());
        if is_open && tls.is_none() && !settings.trusts_network {
            return Err(StartError::Exposed(shown));
        }
        listeners.push(bound.listen().map_err(failed)?);
    }
    Ok(listeners)
}

/// Everything that was opened.
struct Parts<'a> {
    settings: &'a ControllerSettings,
    config: Arc<NodeConfig>,
    machine: Machine,
    quorum: Arc<Quorum>,
    position: LogPosition,
    image: Image,
    /// Where the others look for this controller, when that is none of its own listeners.
    elsewhere: Option<String>,
    watch: Watching,
    protection: Protection,
    /// Whom the cluster begins with.
    initial: Initial,
    /// What nodes log in with.
    users: Arc<Users>,
}

impl Parts<'_> {
    fn run(mut self, listeners: Vec<Listener>, committed: mpsc::UnboundedReceiver<Committed>) -> Node {
        let (active, is_active) = watch::channel(None);
        let (telling, space) = watch::channel(Space::Enough);
        let (inbox, inputs) = Inbox::new(self.machine.clock.clone(), is_active, space.clone());
        let published = Arc::new(Published::new(self.image.clone()));
        self.users.follow(&published);
        let history = self.history(space.clone(), published.image());
        let desk = Arc::new(Desk {
            inbox: inbox.clone(),
            published: published.clone(),
            history: history.clone(),
            quorum: self.quorum.clone(),
            entropy: self.machine.entropy.clone(),
            clock: self.machine.clock.clone(),
            quarantine: Arc::default(),
            doubted: Arc::default(),
            progress_interval: settings::progress_interval(self.settings),
            held: self.protection.held.clone(),
            denials: self.watch.metrics.denials.clone(),
            observers: Mutex::default(),
            strangers: Mutex::default(),
        });
        gauges(&self.watch.metrics, &desk);
        self.watch.watch.works(&desk);
        let outlets = Outlets {
            doubted: desk.doubted.clone(),
            published,
            history,
            active,
            quarantine: desk.quarantine.clone(),
            metrics: self.watch.metrics.clone(),
        };
        let mut tasks = self.background();
        tasks.extend(self.watch.endpoint.take());
        let (disk, dir) = (self.machine.disk.clone(), self.settings.metadata_dir.clone());
        tasks.push(tokio::spawn(keep_watch(disk, dir, telling)));
        tasks.push(tokio::spawn(lead_only_with_room(self.quorum.clone(), space)));
        let (stopping, stop) = watch::channel(false);
        let (quorum, entrances) = (self.quorum.clone(), self.entrances(listeners));
        let addresses = entrances
            .iter()
            .flat_map(|entrance| entrance.listener.addresses().to_vec())
            .collect();
        let (ending, ended) = mpsc::unbounded_channel();
        tasks.extend(self.guard_its_id(&ending));
        tasks.push(watched(
            "the driver's task",
            ending.clone(),
            self.drive(outlets, committed, inputs),
        ));
        let servers = entrances
            .into_iter()
            .map(|entrance| {
                watched(
                    "a listener",
                    ending.clone(),
                    serve(entrance, desk.clone(), stop.clone()),
                )
            })
            .collect();
        Node {
            quorum,
            inbox,
            addresses,
            stopping,
            ended,
            servers,
            tasks,
        }
    }

    /// It lies beside the log, and is set aside with it.
    fn history(&self, space: watch::Receiver<Space>, image: Arc<Image>) -> History {
        let Machine { disk, clock, .. } = self.machine.clone();
        let dir = self.settings.metadata_dir.join(LOG_DIR).join("history");
        History::keep(disk, clock, dir, self.settings.history, space, image)
    }

    /// The listeners, with who may come in there.
    fn entrances(&self, listeners: Vec<Listener>) -> Vec<Entrance> {
        let configured = self.settings.listeners.iter().zip(&self.protection.listeners);
        let entrance =
            |(listener, (configured, nodes)): (Listener, (&ControllerListener, &Option<NodeSecurity>))| {
                Entrance {
                    listener,
                    name: configured.bind.name.clone(),
                    nodes: nodes.clone(),
                    turned_away: self.watch.metrics.turned_away.clone(),
                }
            };
        listeners.into_iter().zip(configured).map(entrance).collect()
    }

    /// Watches for a second process under this id, if there can be one.
    fn guard_its_id(&self, ending: &mpsc::UnboundedSender<String>) -> Option<JoinHandle<()>> {
        let address = self.elsewhere.clone()?;
        let addressing = self.quorum.addressing().clone();
        Some(tokio::spawn(stay_the_only_one(
            addressing,
            address,
            ending.clone(),
        )))
    }

    fn background(&self) -> Vec<JoinHandle<()>> {
        let (founder, keeper, snapshots) = (self.quorum.clone(), self.quorum.clone(), self.quorum.clone());
        let founding = tokio::spawn(async move {
            if let Err(fault) = founder.found().await {
                tracing::error!(%fault, "the cluster cannot be founded");
            }
        });
        vec![
            founding,
            tokio::spawn(async move { keeper.keep_membership().await }),
            tokio::spawn(async move { snapshots.keep_snapshots().await }),
            tokio::spawn(Tls::reload_loop(self.protection.held.clone())),
        ]
    }

    /// Starts the driver as soon as the cluster has its id.
    fn drive(
        self,
        outlets: Outlets,
        committed: mpsc::UnboundedReceiver<Committed>,
        inputs: mpsc::Receiver<Input>,
    ) -> impl Future<Output = ()> + Send + 'static {
        let (settings, config) = (self.settings.clone(), self.config);
        async move {
            let cluster_id = self.quorum.addressing().known_cluster_id().await;
            let core = Settings {
                initial_credentials: self.initial.all().to_vec(),
                ..Settings::from_config(cluster_id, &settings, config)
            };
            let driver = Driver::new(core, self.image, self.position);
            Shell::new(driver, self.quorum, self.machine.clock, outlets)
                .run(committed, inputs)
                .await;
        }
    }
}

/// Hands the lead over for as long as this node's disk has no room to propose anything: others may have it. Ends with
/// the watch over the disk.
async fn lead_only_with_room(quorum: Arc<Quorum>, mut space: watch::Receiver<Space>) {
    while space.wait_for(|space| *space == Space::Exhausted).await.is_ok() {
        if !quorum.hand_over(HAND_OVER_TIME).await {
            tracing::warn!("nobody took the lead over in time");
        }
        tokio::time::sleep(NO_ROOM_PAUSE).await;
    }
}

/// Spawns a task and tells when it has ended, be it by a panic.
fn watched(
    name: &'static str,
    ending: mpsc::UnboundedSender<String>,
    task: impl Future<Output = ()> + Send + 'static,
) -> JoinHandle<()> {
    struct Told(&'static str, mpsc::UnboundedSender<String>);
    impl Drop for Told {
        fn drop(&mut self) {
            // Nobody listens any more when the node stops in order.
            let _ = self.1.send(format!("{} ended", self.0));
        }
    }
    tokio::spawn(async move {
        let _told = Told(name, ending);
        task.await;
    })
}

async fn serve(entrance: Entrance, desk: Arc<Desk>, mut stop: watch::Receiver<bool>) {
    let incoming = services::callers(entrance, stop.clone());
    let stopped = async move {
        // A sender that is gone is a node that was dropped: stop as well.
        let _ = stop.wait_for(|stop| *stop).await;
    };
    let served = Server::builder()
        .http2_keepalive_interval(Some(Duration::from_secs(5)))
        .add_service(quorum::server(desk.quorum.clone()))
        .add_service(services::metadata(desk.clone()))
        .add_service(services::session(desk.clone()))
        .add_service(services::admin(desk))
        .serve_with_incoming_shutdown(incoming, stopped)
        .await;
    if let Err(fault) = served {
        tracing::error!(%fault, "a listener failed");
    }
}
