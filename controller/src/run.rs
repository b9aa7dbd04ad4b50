//! Runs a controller process from its configuration until it exits.

use std::sync::Arc;

use config::{ConfigError, ControllerSettings, NodeConfig, keys};
use host::{Clock, ExitReason, OsClock, OsDisk, OsEntropy};
use observe::Signals;

use crate::node::{ControllerServer, Platform};

/// Runs a controller until it receives a stop signal.
pub fn run(config: NodeConfig) -> ExitReason {
    let lines = |errors: Vec<ConfigError>| errors.iter().map(ToString::to_string).collect();
    let settings = match ControllerSettings::from_config(&config) {
        Ok(settings) => settings,
        Err(errors) => return ExitReason::StartupFailed(lines(errors)),
    };
    #[cfg(feature = "mutants")]
    if let Some(name) = &host::env_var("MILLRACE_MUTANT")
        && !crate::mutants::select(name)
    {
        return ExitReason::StartupFailed(vec![format!("MILLRACE_MUTANT={name}: unknown mutant")]);
    }
    host::create_files_as_private();
    if let Err(error) = host::raise_fd_limit() {
        tracing::warn!(%error, "cannot raise the open file limit");
    }
    for warning in config::startup_warnings(&config) {
        tracing::warn!("{warning}");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    match runtime {
        Ok(runtime) => runtime.block_on(run_until_stopped(&settings, Arc::new(config))),
        Err(fault) => ExitReason::Failed(format!("cannot start the async runtime: {fault}")),
    }
}

async fn run_until_stopped(settings: &ControllerSettings, config: Arc<NodeConfig>) -> ExitReason {
    let clock = Arc::new(OsClock::new());
    let start = clock.now();
    let platform = Platform {
        disk: Arc::new(OsDisk),
        clock: clock.clone(),
        entropy: Arc::new(OsEntropy),
    };
    let mut signals = match Signals::install() {
        Ok(signals) => signals,
        Err(error) => return ExitReason::Failed(format!("cannot install signal handlers: {error}")),
    };
    let lease_wait = config.millis(keys::RESTART_LEASE_WAIT_MS);
    let started = tokio::select! {
        started = ControllerServer::start(settings, config, platform) => started,
        // An interrupted startup is like a crash, and the next start recovers from it.
        () = signals.wait_for_stop() => return ExitReason::Stopped,
    };
    let mut node = match started {
        Ok(node) => node,
        Err(error) => return ExitReason::StartupFailed(vec![error.to_string()]),
    };
    let start_ms = clock.now().since(start).as_millis();
    tracing::info!(id = %settings.node_id, addresses = ?node.addresses(), start_ms, "ready");
    let seeded = node.wait_for_seed();
    let exit = tokio::select! {
        reason = node.wait_for_failure() => {
            tracing::error!(why = reason, "fatal error; the controller is exiting");
            node.abort().await;
            return ExitReason::Failed(reason);
        }
        () = signals.wait_for_stop() => ExitReason::Stopped,
        () = seeded => ExitReason::Restart,
    };
    if exit == ExitReason::Stopped {
        tokio::select! {
            () = node.wait_for_restart_lease(lease_wait) => {}
            () = signals.wait_for_stop() => {}
        }
    }
    tracing::info!("stopping");
    node.stop().await;
    tracing::info!("stopped");
    exit
}
