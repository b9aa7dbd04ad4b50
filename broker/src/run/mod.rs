//! The order in which a broker comes up and goes down.
//!
//! ```text
//!  ports bound ─► directories checked ─► cluster known ─► directories locked ─► session, metadata, lanes
//!              ─► unfenced ─► listening ("ready") ─► asked to stop ─► let go ─► logs closed ─► marked clean
//! ```
//! Must not: decide when a broker may serve or stop; [`broker_core::lifecycle`] does.

mod addresses;
mod checkpoints;
mod ending;
mod full_disks;
mod protection;
mod running;
mod start;

use std::sync::Arc;

use host::{Clock, Entropy, ExitReason, OsClock, OsDisk, OsEntropy};
use metadata::config::{BrokerSettings, NodeConfig, ReplicaSelector};
use net::BoundSockets;
use observe::{HealthSource, Signals};
use partition_log::{DirOwner, LogHost};
use tracing::{info, warn};

use self::addresses::{bind, bind_metrics, endpoints, own_name};
use self::protection::{Protection, expect_named_brokers};
use self::running::Running;
use crate::clients::credentials;
use crate::controllers::{Controllers, cluster};
use crate::coordinator::Coordinators;
use crate::metrics::{Watch, gauges};
use crate::node::{Node, Parts};
use crate::storage::dirs::{self, Dirs, DirsError};

/// Runs a broker until it is asked to stop.
pub fn run(config: NodeConfig) -> ExitReason {
    let settings = match BrokerSettings::from_config(&config) {
        Ok(settings) => settings,
        Err(errors) => return ExitReason::StartupFailed(errors.iter().map(ToString::to_string).collect()),
    };
    if let Err(error) = host::raise_fd_limit() {
        warn!(%error, "the limit of open files stays as low as it is");
    }
    for warning in config.warnings() {
        warn!("{warning}");
    }
    expect_named_brokers(&settings);
    if let ReplicaSelector::Unknown(class) = &settings.replica_selector {
        let known = ReplicaSelector::RACK_AWARE;
        warn!(
            class,
            known, "replica.selector.class is not known here: consumers read at leaders"
        );
    }
    if let Err(why) = select_mutant() {
        return ExitReason::StartupFailed(vec![why]);
    }
    let protection = match Protection::open(&settings, &net::fetcher()) {
        Ok(protection) => protection,
        Err(lines) => return ExitReason::StartupFailed(lines),
    };
    let bound = match bind(&settings).and_then(|bound| Ok((bound, bind_metrics(&settings)?))) {
        Ok(bound) => bound,
        Err(line) => return ExitReason::StartupFailed(vec![line]),
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(start::network_threads())
        .enable_all()
        .thread_name("net")
        .build();
    match runtime {
        Ok(runtime) => {
            let ending = runtime.block_on(live(Arc::new(config), settings, protection, bound));
            // Names that are being resolved for connections nobody needs any more must not hold the process up.
            runtime.shutdown_background();
            ending
        }
        Err(error) => ExitReason::Failed(format!("no threads: {error}")),
    }
}

/// Breaks one rule on purpose, where the build can.
fn select_mutant() -> Result<(), String> {
    let Some(name) = &host::env_var("MILLRACE_MUTANT") else {
        return Ok(());
    };
    warn!(%name, "a rule is broken on purpose");
    select(name)
}

#[cfg(feature = "mutants")]
fn select(name: &str) -> Result<(), String> {
    // Each crate has its own; a name may stand for faults in several.
    let known = [
        broker_core::mutants::select(name),
        partition_log::mutants::select(name),
        metadata::mutants::select(name),
    ];
    known
        .contains(&true)
        .then_some(())
        .ok_or_else(|| format!("MILLRACE_MUTANT={name}: there is none of that name"))
}

#[cfg(not(feature = "mutants"))]
fn select(name: &str) -> Result<(), String> {
    Err(format!("MILLRACE_MUTANT={name}: this build has no mutants"))
}

async fn live(
    config: Arc<NodeConfig>,
    settings: BrokerSettings,
    protection: Protection,
    (bound, endpoint): (Vec<BoundSockets>, Option<observe::MetricsEndpoint>),
) -> ExitReason {
    let mut signals = match Signals::install() {
        Ok(signals) => signals,
        Err(error) => return ExitReason::Failed(format!("no signals: {error}")),
    };
    let (clock, entropy): (Arc<dyn Clock>, Arc<dyn Entropy>) =
        (Arc::new(OsClock::new()), Arc::new(OsEntropy));
    let watch = Arc::new(Watch::new(Arc::clone(&clock)));
    let (held, locked) = match claim(&settings, &entropy) {
        Ok(found) => found,
        Err(error) => return unusable(&error),
    };
    be_watched(endpoint, &watch);
    protection.keep_fresh(&watch.metrics.metrics);
    let own_name = own_name(&settings);
    let nodes = protection.controllers.clone();
    let controllers = Arc::new(Controllers::new(&settings.controllers, nodes));
    let cluster_id = match held {
        Some(id) => id,
        // An empty disk takes the controllers' word.
        None => tokio::select! {
            id = cluster::ask(&controllers, &*clock) => id,
            () = signals.wait_for_stop() => return ExitReason::Stopped,
        },
    };
    let owner = DirOwner {
        cluster_id: cluster_id.clone(),
        node_id: settings.node_id.0,
    };
    let dirs = match Dirs::open(locked, Arc::clone(&clock), &owner) {
        Ok(dirs) => Arc::new(dirs),
        Err(error) => return unusable(&error),
    };
    watch.health.recovers(Arc::clone(dirs.recovery()));
    let endpoints = endpoints(&settings, &bound, own_name.await.as_deref());
    let coordinators = match Coordinators::start(&config, &watch.metrics) {
        Ok(coordinators) => coordinators,
        Err(error) => return ExitReason::Failed(format!("no threads: {error}")),
    };
    let node = Node::new(Parts {
        coordinators,
        config,
        settings,
        endpoints,
        clock,
        entropy,
        controllers,
        dirs,
        cluster_id,
        nodes: protection.brokers.clone(),
        metrics: Arc::clone(&watch.metrics),
        health: Arc::clone(&watch.health),
    });
    gauges(&watch.metrics.metrics, &node);
    match begin(node, protection) {
        Ok(running) => running.until_stopped(bound, signals).await,
        Err(ending) => ending,
    }
}

/// The cluster's id where it is known, and the directories. Before anything is waited for: a node is known by its locks.
fn claim(
    settings: &BrokerSettings,
    entropy: &Arc<dyn Entropy>,
) -> Result<(Option<String>, dirs::Locked), DirsError> {
    let host = LogHost {
        disk: Arc::new(OsDisk),
        entropy: Arc::clone(entropy),
    };
    let (paths, given) = (&settings.log_dirs, &settings.cluster_id);
    let held = dirs::cluster_of(&host, paths, settings.node_id.0, given.as_deref())?;
    Ok((held.or_else(|| given.clone()), dirs::lock(host, paths)?))
}

fn begin(node: Arc<Node>, protection: Protection) -> Result<Running, ExitReason> {
    let desks = credentials::desks(&node, &net::fetcher());
    let desks = desks.map_err(|error| ExitReason::StartupFailed(vec![error.to_string()]))?;
    let running = Running::start(node, protection, desks);
    running.map_err(|error| ExitReason::Failed(format!("no threads: {error}")))
}

/// Early: a probe must not take a broker that opens its logs for a dead one.
fn be_watched(endpoint: Option<observe::MetricsEndpoint>, watch: &Arc<Watch>) {
    if let Some(endpoint) = endpoint {
        watch.metrics.metrics.register_readiness(Arc::downgrade(watch));
        info!(address = ?endpoint.addresses(), "metrics and probes are served");
        let watched: Arc<dyn HealthSource> = Arc::clone(watch) as Arc<dyn HealthSource>;
        tokio::spawn(endpoint.serve(watched));
    }
}

/// The log directories cannot be used.
fn unusable(error: &DirsError) -> ExitReason {
    let told = format!("log.dirs: {error}");
    ExitReason::StartupFailed(told.lines().map(str::to_owned).collect())
}
