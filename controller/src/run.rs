//! Runs a controller process from its configuration until it exits.

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use config::{ConfigError, ControllerSettings, NodeConfig, ReadConfig, keys};
use host::{Clock, ExitReason, OsClock, OsDisk, OsEntropy};
use observe::{Signals, service};
use tokio::runtime::{Builder, Runtime};

use crate::node::{ControllerServer, Platform};

/// Each tick of the driver takes a thread from the blocking pool, which wakes its idle threads in turn. With Tokio's default
/// of 10 s, none would ever be idle for long enough to exit, and the pool would keep the size of its busiest moment.
const IDLE_THREAD_TIMEOUT: Duration = Duration::from_millis(150);

/// Runs a controller until it receives a stop signal.
pub fn run(config: NodeConfig, read_config: ReadConfig) -> ExitReason {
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
    if let Err(problem) = service::check_data_dirs("controller", slice::from_ref(&settings.metadata_dir)) {
        return ExitReason::StartupFailed(vec![problem]);
    }
    match build_runtime() {
        Ok(runtime) => runtime.block_on(run_until_stopped(&settings, Arc::new(config), read_config)),
        Err(fault) => ExitReason::Failed(format!("cannot start the async runtime: {fault}")),
    }
}

fn build_runtime() -> std::io::Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(2)
        .thread_keep_alive(IDLE_THREAD_TIMEOUT)
        .enable_all()
        .build()
}

async fn run_until_stopped(
    settings: &ControllerSettings,
    config: Arc<NodeConfig>,
    read_config: ReadConfig,
) -> ExitReason {
    let clock = Arc::new(OsClock::new());
    let start = clock.now();
    let platform = Platform {
        disk: Arc::new(OsDisk),
        clock: clock.clone(),
        entropy: Arc::new(OsEntropy),
    };
    let (mut signals, reloads) = match Signals::install_with_reload() {
        Ok(installed) => installed,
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
    task::spawn(node.super_users.clone().reload_on(reloads, read_config));
    service::report_started("controller", slice::from_ref(&settings.metadata_dir));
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

#[cfg(test)]
mod tests {
    use std::cell::OnceCell;
    use std::sync::Barrier;

    use controller_core::driver::event::TICK_INTERVAL_MS;

    use super::*;

    const BURST: usize = 30;

    thread_local! {
        /// Each thread of the burst keeps a reference until it exits.
        static BARRIER: OnceCell<Arc<Barrier>> = const { OnceCell::new() };
    }

    #[test]
    fn the_threads_of_a_burst_exit_although_the_driver_keeps_ticking() {
        let runtime = build_runtime().unwrap();
        let barrier = Arc::new(Barrier::new(BURST + 1));
        for _ in 0..BURST {
            let barrier = Arc::clone(&barrier);
            runtime.spawn_blocking(move || BARRIER.with(|cell| cell.get_or_init(|| barrier).wait()));
        }
        barrier.wait();

        let ticking = runtime.spawn(async move {
            let mut ticks = tokio::time::interval(Duration::from_millis(TICK_INTERVAL_MS));
            while Arc::strong_count(&barrier) > BURST / 3 {
                ticks.tick().await;
                task::block_in_place(|| ());
            }
        });

        let exited = runtime.block_on(async { tokio::time::timeout(Duration::from_secs(60), ticking).await });
        exited.expect("most threads have exited").unwrap();
    }
}
