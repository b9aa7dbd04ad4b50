//! Starts the web console of a local cluster.

use cli_client::connection_config::ConnectionConfig;
use cli_console::settings::ConsoleSettings;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use config::Role;
use net::BoundSockets;

use super::plan::ClusterPlan;

/// Starts the console on this port or, if it is taken, on any free one. Returns the address to open. A failure is only
/// reported, because the cluster works without its console.
pub fn start(plan: &ClusterPlan, conn_config: &ConnectionConfig, port: u16) -> Option<String> {
    let controllers = plan
        .nodes
        .iter()
        .filter(|node| node.role == Role::Controller)
        .map(|node| node.address.clone());
    let mut settings = ConsoleSettings::local(
        conn_config.clone(),
        plan.client_properties(),
        controllers.collect(),
    );
    settings.cluster_name = Some("local".to_owned());
    let bind = |port| net::bind(Some("127.0.0.1"), port).and_then(BoundSockets::listen_early);
    let sockets = bind(port)
        .or_else(|_| bind(0))
        .map_err(|error| CliError::io("cannot start the console", &error));
    let started = sockets.and_then(|sockets| cli_console::start(settings, sockets));
    started
        .inspect_err(|error| eprint(&format!("warning: {error}")))
        .ok()
}
