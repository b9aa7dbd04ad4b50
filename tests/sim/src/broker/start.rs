//! Assembles the shipped broker on simulated disks.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use broker::components::Components;
use broker_controller_client::ControllerClient;
use broker_coordinator::{CoordinatorLane, Coordinators};
use broker_core::lifecycle::BrokerLifecycle;
use broker_core::metadata_loader::MetadataLoader;
use broker_lifecycle::events::LifecycleInput;
use broker_metrics::BrokerMonitor;
use broker_partitions::dirs::{self, LogDirs, LogDirsError};
use broker_partitions::settings::TopicConfigs;
use broker_remote_log::{OpenStore, RemoteStorage};
use broker_state::{Node, NodeParts};
use config::BrokerSettings;
use host::{Clock, SeededEntropy, SimClock, SimDisk, WallMs};
use ids::{BrokerId, IncarnationId, MetadataOffset, Moment};
use local_log::{DirOwner, LogHost, LogSummary, TopicPartition};
use metadata::feature::SupportedFeatures;
use task::TaskGuard;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::lanes::{LANES, Lanes};
use super::lineage_file::LineageFile;
use super::state::{Broker, Cleaner, MetadataStream, Phase, Session};
use super::{handlers, metadata_stream};
use crate::executor::Executor;
use crate::mirror_source::SharedSource;
use crate::mounts::Mounts;
use crate::node::SimTime;
use crate::observation::Incarnation;
use crate::plan::Plan;
use crate::ports::Ports;
use crate::rng::Rng;
use crate::segment_files::SegmentFiles;
use crate::setup::{self, CLUSTER};
use crate::watch::{Watcher, log_lines};

/// What a broker process starts with.
pub struct Config {
    pub incarnation: Incarnation,
    pub plan: Arc<Plan>,
    /// The feature levels that its release supports.
    pub levels: SupportedFeatures,
    pub lineage: LineageFile,
    pub source: Option<SharedSource>,
    /// One for each log directory.
    pub disks: Vec<SimDisk>,
    pub(crate) segment_files: SegmentFiles,
}

impl Config {
    fn rng(&self, purpose: &str) -> Rng {
        Rng::new(
            self.plan.order_seed(),
            &format!("{purpose} of {:?}", self.incarnation),
        )
    }
}

impl Broker {
    /// Starts a process.
    ///
    /// # Errors
    /// A log directory cannot be used.
    pub fn start(config: Config, at: SimTime) -> Result<Self, LogDirsError> {
        let executor = Rc::new(Executor::new(at.elapsed, config.rng("tasks")));
        log_lines::clear();
        let broker = task::with_executor(Rc::<Executor>::clone(&executor), || {
            Self::assemble(config, at, executor)
        })?;
        broker.watcher.report_log_lines();
        Ok(broker)
    }

    fn assemble(config: Config, at: SimTime, executor: Rc<Executor>) -> Result<Self, LogDirsError> {
        let plan = Arc::clone(&config.plan);
        let clock = Arc::new(SimClock::new(WallMs(at.wall_ms)));
        let ports = Ports::new(config.incarnation, at, config.source.clone(), config.rng("ports"));
        let (node, coordinator_lane) = new_node(&config, Arc::<SimClock>::clone(&clock), &ports)?;
        let id = node.incarnation;
        let watcher = Watcher::new(ports.clone(), Arc::clone(&plan), &node, &config.segment_files);
        node.metrics.observer.get_or_init(|| Box::new(watcher.clone()));
        let remote = open_store(&plan, &ports).map(|store| RemoteStorage::new(&node, store));
        let share_config = plan.share_group().map(|group| group.config());
        let components = Components::new(Arc::clone(&node), remote, share_config);
        let (lanes, outbox) = Lanes::new(&node, &plan, &watcher, at.elapsed, config.rng("disks"));
        let (lifecycle_tx, inputs) = unbounded_channel();
        let mut housekeeping = components.start_tasks(
            &lanes.handles(),
            outbox,
            None,
            &lifecycle_tx,
            plan.checkpoint_interval,
        );
        housekeeping.extend(start_optional_tasks(&plan, &components));
        let (signal_tx, signals) = unbounded_channel();
        let lane_count = NonZeroUsize::new(LANES).expect("there are lanes");
        let loader = MetadataLoader::new(
            Some(CLUSTER.to_owned()),
            lane_count,
            setup::IDLE_INTERVAL,
            Moment::START,
        );
        let metadata = MetadataStream {
            loader: loader.with_incarnation(node.id, id),
            stream: None,
            next_controller: config.incarnation.boot as usize + 1,
            images: metadata_stream::start_publisher(&node, lanes.handles(), signal_tx.clone()),
            lane_offsets: vec![MetadataOffset(0); LANES],
            applied: Arc::default(),
        };
        Ok(Self {
            cleaner: Cleaner {
                next_step_at: plan.compaction.map(|_| at.elapsed),
                pass: None,
            },
            disks: config.disks.clone(),
            session: new_session(config, id, inputs),
            plan,
            started: at.elapsed,
            clock,
            ports,
            watcher,
            executor,
            node,
            dispatcher: broker::admin_apis::dispatcher(&components),
            components,
            lanes,
            coordinator_lane,
            housekeeping,
            signal_tx,
            signals,
            metadata,
            connections: BTreeMap::new(),
            peer_connection: handlers::new_connection(),
            phase: Phase::Starting,
            cleaner_paused: false,
            disk_delay: std::time::Duration::ZERO,
        })
    }
}

fn start_optional_tasks(plan: &Plan, components: &Components) -> Vec<TaskGuard> {
    let mut tasks = Vec::new();
    if plan.balancer.is_some() {
        tasks.push(task::spawn_guarded(broker::balancer::run(Arc::clone(
            &components.node,
        ))));
    }
    if plan.has_damage() {
        tasks.push(components.scrubber.start());
    }
    tasks
}

fn new_session(config: Config, id: IncarnationId, inputs: UnboundedReceiver<LifecycleInput>) -> Session {
    Session {
        id,
        lifecycle: BrokerLifecycle::new(setup::lifecycle_config(&config.plan), Moment::START),
        levels: config.levels,
        lineage: config.lineage,
        inputs,
        stream: None,
        next_controller: config.incarnation.boot as usize,
        has_registered: false,
        rejoin_logs: None,
        witness_reports: Vec::new(),
    }
}

fn new_node(
    config: &Config,
    clock: Arc<dyn Clock>,
    ports: &Ports,
) -> Result<(Arc<Node>, CoordinatorLane), LogDirsError> {
    let me = config.incarnation.broker;
    let node_config = Arc::new(setup::node_config(&config.plan, me));
    let settings = BrokerSettings::from_config(&node_config).expect("a run's broker config must be valid");
    let host = LogHost {
        disk: Arc::new(Mounts(config.disks.clone())),
        entropy: Arc::new(SeededEntropy::new(config.rng("entropy").next_u64())),
    };
    let dirs = open_dirs(&host, &settings.log_dirs, &clock, me)?;
    let monitor = BrokerMonitor::new(Arc::clone(&clock));
    let mut controllers = ControllerClient::new(&settings.controllers, None);
    controllers.network = Some(Box::new(ports.clone()));
    let shard_settings = setup::coordinator_settings(&config.plan);
    let (coordinators, mut lanes) = Coordinators::new(1, &node_config, &shard_settings, &monitor.metrics);
    let plan = Arc::clone(&config.plan);
    let topics = TopicConfigs {
        node: Arc::clone(&node_config),
        adjust: Some(Box::new(move |name, settings| {
            setup::adjust_topic(&plan, name, settings)
        })),
    };
    let node = Node::new(NodeParts {
        secret: wire::BrokerSecret(config.rng("ID").next_u128().to_be_bytes()),
        super_users: net::SuperUsers::new(&node_config),
        config: node_config,
        settings,
        topics: Arc::new(topics),
        endpoints: vec![setup::endpoint(me)],
        clock,
        entropy: host.entropy,
        controllers: Arc::new(controllers),
        dirs: Arc::new(dirs),
        coordinators,
        cluster_id: CLUSTER.to_owned(),
        node_security: None,
        network: Some(Arc::new(ports.clone())),
        metrics: monitor.metrics,
        health: monitor.health,
    });
    Ok((node, lanes.remove(0)))
}

fn open_store(plan: &Plan, ports: &Ports) -> Option<OpenStore> {
    let tiering = plan.tiering?;
    Some(OpenStore {
        store: Box::new(ports.clone()),
        url: "s3://simulated".to_owned(),
        settings: tiering.settings,
        wal_settings: tiering.diskless.map(|diskless| diskless.wal).unwrap_or_default(),
        runtime: None,
    })
}

fn open_dirs(
    host: &LogHost,
    paths: &[PathBuf],
    clock: &Arc<dyn Clock>,
    me: BrokerId,
) -> Result<LogDirs, LogDirsError> {
    let owner = DirOwner {
        cluster_id: CLUSTER.to_owned(),
        node_id: me.0,
    };
    let opened = LogDirs::open(dirs::lock(host.clone(), paths)?, Arc::clone(clock), &owner);
    if let Err(LogDirsError::DuplicatePartitions(_)) = opened {
        // If this fails, the next start fails too and tries again.
        drop(remove_shorter_duplicates(host, paths));
    }
    opened
}

/// Does what the broker's error tells the operator. The destination of a move had failed after its rename.
fn remove_shorter_duplicates(host: &LogHost, paths: &[PathBuf]) -> std::io::Result<()> {
    let log_end = |path: &Path| LogSummary::read(host, path).log_end;
    let mut longest: BTreeMap<TopicPartition, PathBuf> = BTreeMap::new();
    for dir in paths {
        for name in host
            .disk
            .list(dir)?
            .iter()
            .filter_map(|entry| TopicPartition::parse(&entry.name))
        {
            let mut path = dir.join(name.to_string());
            let kept = longest.entry(name).or_insert_with(|| path.clone());
            if *kept == path {
                continue;
            }
            if log_end(kept) < log_end(&path) {
                std::mem::swap(kept, &mut path);
            }
            host.disk.remove_dir_all(&path)?;
            host.disk
                .sync_dir(path.parent().expect("a log lies in a log directory"))?;
        }
    }
    Ok(())
}
