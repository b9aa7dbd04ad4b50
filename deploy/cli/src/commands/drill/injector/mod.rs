//! Injects faults and restores nodes, through signals to the processes of a `millrace up`, a hook, or Kubernetes.

mod hook;
mod pods;
mod processes;

use std::collections::BTreeMap;

use self::hook::Hook;
use self::pods::Pods;
use self::processes::Processes;
use super::args::DrillArgs;
use super::health::HealthyCluster;
use super::plan::{DrillNode, FaultKind, Topology};
use crate::cluster::connection_config::ConnectionConfig;
use crate::error::CliError;

/// One of the three backends, and the nodes that it has faulted.
pub struct FaultInjector {
    backend: Backend,
    faulted: BTreeMap<DrillNode, FaultKind>,
}

enum Backend {
    Processes(Processes),
    Hook(Hook),
    Pods(Pods),
}

impl FaultInjector {
    /// Returns the connection configuration from the options, or from the directory of a `millrace up`.
    pub fn conn_config(args: &DrillArgs) -> Result<ConnectionConfig, CliError> {
        match args.hook.is_some() || args.pods {
            true => args.at.bootstrap.conn_config(),
            false => processes::conn_config(args.dir.as_deref(), &args.at.bootstrap),
        }
    }

    /// Creates the injector that the options select.
    pub fn from_args(args: &DrillArgs, cluster: &HealthyCluster) -> Result<Self, CliError> {
        let backend = match &args.hook {
            Some(program) => Backend::Hook(Hook::from_program(program)?),
            None if args.pods => Backend::Pods(Pods::new(node_hosts(cluster), args.limit)?),
            None => Backend::Processes(Processes::discover(
                args.dir.as_deref(),
                &cluster.cluster_id,
                node_hosts(cluster).into_keys(),
            )?),
        };
        Ok(Self {
            backend,
            faulted: BTreeMap::new(),
        })
    }

    /// Returns the host of every node.
    pub async fn topology(&self, cluster: &HealthyCluster) -> Result<Topology, CliError> {
        let mut machines = node_hosts(cluster);
        if let Backend::Pods(pods) = &self.backend {
            for (node, host) in &mut machines {
                *host = pods.worker_node(*node).await?;
            }
        }
        let on = |node: DrillNode| (node.id, machines[&node].clone());
        Ok(Topology {
            controllers: cluster
                .controllers
                .keys()
                .map(|id| on(DrillNode::controller(*id)))
                .collect(),
            brokers: cluster
                .brokers
                .keys()
                .map(|id| on(DrillNode::broker(*id)))
                .collect(),
            active: cluster.active,
        })
    }

    /// Does the slow preparation for a fault, so that the fault takes effect right after this returns.
    pub async fn prepare(&mut self, fault: FaultKind, nodes: &[DrillNode]) -> Result<(), CliError> {
        let Backend::Pods(pods) = &mut self.backend else {
            return Ok(());
        };
        self.faulted.extend(nodes.iter().map(|node| (*node, fault)));
        pods.prepare(fault, nodes).await
    }

    /// Injects the fault into all nodes at once. Returns when it has taken effect; for a graceful shutdown, when the
    /// node has exited.
    pub async fn inject(&mut self, fault: FaultKind, nodes: &[DrillNode]) -> Result<(), CliError> {
        self.faulted.extend(nodes.iter().map(|node| (*node, fault)));
        match &mut self.backend {
            Backend::Processes(processes) => processes.inject(fault, nodes).await,
            Backend::Hook(hook) => hook.inject(fault, nodes).await,
            Backend::Pods(pods) => pods.inject(fault, nodes).await,
        }
    }

    /// Restores the faulted nodes that match `filter`, controllers first. Continues with the others if one fails.
    pub async fn restore(&mut self, filter: impl Fn(DrillNode) -> bool) -> Result<(), CliError> {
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

fn node_hosts(cluster: &HealthyCluster) -> BTreeMap<DrillNode, String> {
    let controllers = cluster
        .controllers
        .iter()
        .map(|(id, host)| (DrillNode::controller(*id), host.clone()));
    let brokers = cluster
        .brokers
        .iter()
        .map(|(id, address)| (DrillNode::broker(*id), address.host.clone()));
    controllers.chain(brokers).collect()
}
