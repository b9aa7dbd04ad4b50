//! Stops, pauses and restores nodes for drills and rolling restarts: through signals to the processes of a
//! `millrace up`, systemd on the servers of a `cluster init`, a hook, or Kubernetes.

mod hook;
mod pods;
mod processes;
mod target;
mod units;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use metadata::restart::ClusterNode;

use self::hook::Hook;
use self::pods::Pods;
use self::processes::Processes;
pub use self::target::{FaultKind, broker_node, controller_node};
use self::units::Units;
use crate::init;
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;

/// The options that select how nodes are stopped and started.
#[derive(Debug, Args)]
pub struct NodeControlArgs {
    /// Directory of the `cluster init` whose servers are targeted through ssh, or of a `millrace up`; it also provides the cluster's address [default:
    /// ./millrace-data, or wherever the one runs that --bootstrap names]
    #[arg(long, value_name = "DIR", group = "hands")]
    pub dir: Option<PathBuf>,
    /// A program that stops and starts the nodes instead. It is run as `PROGRAM kill|term|start|pause|resume
    /// broker|controller ID` and must exit when the action is complete.
    #[arg(long, value_name = "PROGRAM", group = "hands")]
    pub hook: Option<PathBuf>,
    /// Target the pods of the Helm chart instead. Run this inside the chart's drill pod.
    #[arg(long, group = "hands")]
    pub pods: bool,
    /// Replaces `systemctl start` on servers. It gets the node's role as an argument.
    #[arg(skip)]
    pub start_command: Option<String>,
}

impl NodeControlArgs {
    /// Returns the connection configuration from the options, or from the directory.
    pub fn conn_config(&self, bootstrap: &BootstrapArgs) -> Result<ConnectionConfig, CliError> {
        if self.hook.is_some() || self.pods {
            bootstrap.conn_config()
        } else if let Some((dir, topology)) = units::open_dir(self.dir.as_deref())? {
            init::operator_connection(&dir, &topology, bootstrap)
        } else {
            processes::conn_config(self.dir.as_deref(), bootstrap)
        }
    }
}

/// One of the three backends, and the nodes that it has faulted.
pub struct NodeControl {
    backend: Backend,
    faulted: BTreeMap<ClusterNode, FaultKind>,
}

enum Backend {
    Processes(Processes),
    Hook(Hook),
    Pods(Pods),
}

impl NodeControl {
    /// Creates the backend that the options select, for the nodes of a cluster and their host names. No pause lasts much
    /// longer than `pause_limit`.
    pub fn new(
        args: &NodeControlArgs,
        cluster_id: &str,
        hosts: BTreeMap<ClusterNode, String>,
        pause_limit: Duration,
    ) -> Result<Self, CliError> {
        let backend = match &args.hook {
            Some(program) => Backend::Hook(Hook::from_program(program)?),
            None if args.pods => Backend::Pods(Pods::new(hosts, pause_limit)?),
            None if let Some((_, topology)) = units::open_dir(args.dir.as_deref())? => {
                let units = Units::new(
                    &topology,
                    cluster_id,
                    hosts.into_keys(),
                    args.start_command.clone(),
                )?;
                Backend::Hook(Hook::from_units(units))
            }
            None => Backend::Processes(Processes::discover(
                args.dir.as_deref(),
                cluster_id,
                hosts.into_keys(),
            )?),
        };
        Ok(Self {
            backend,
            faulted: BTreeMap::new(),
        })
    }

    /// Returns the machine of a node: its pod's worker node, or else `host`.
    pub async fn machine(&self, node: ClusterNode, host: String) -> Result<String, CliError> {
        match &self.backend {
            Backend::Pods(pods) => pods.worker_node(node).await,
            _ => Ok(host),
        }
    }

    /// Does the slow preparation for a fault, so that the fault takes effect right after this returns.
    pub async fn prepare(&mut self, fault: FaultKind, nodes: &[ClusterNode]) -> Result<(), CliError> {
        let Backend::Pods(pods) = &mut self.backend else {
            return Ok(());
        };
        self.faulted.extend(nodes.iter().map(|node| (*node, fault)));
        pods.prepare(fault, nodes).await
    }

    /// Injects the fault into all nodes at once. Returns when it has taken effect; for a graceful shutdown, when the
    /// node has exited.
    pub async fn inject(&mut self, fault: FaultKind, nodes: &[ClusterNode]) -> Result<(), CliError> {
        self.faulted.extend(nodes.iter().map(|node| (*node, fault)));
        match &mut self.backend {
            Backend::Processes(processes) => processes.inject(fault, nodes).await,
            Backend::Hook(hook) => hook.inject(fault, nodes).await,
            Backend::Pods(pods) => pods.inject(fault, nodes).await,
        }
    }

    /// Restores the faulted nodes that match `filter`, controllers first. Continues with the others if one fails.
    pub async fn restore(&mut self, filter: impl Fn(ClusterNode) -> bool) -> Result<(), CliError> {
        let mut outcome = Ok(());
        for (node, fault) in self.faulted.clone().into_iter().filter(|(node, _)| filter(*node)) {
            let restored = match &mut self.backend {
                Backend::Processes(processes) => processes.restore(fault, node).await,
                Backend::Hook(hook) => hook.restore(fault, node).await,
                Backend::Pods(pods) => pods.restore(node).await,
            };
            if restored.is_ok() {
                self.faulted.remove(&node);
            }
            outcome = outcome.and(restored);
        }
        outcome
    }

    /// Returns one line for each node that has not been restored.
    pub fn unrestored_report(&self) -> String {
        self.faulted
            .keys()
            .map(|node| format!("{node} may still be down: restore it manually\n"))
            .collect()
    }
}
