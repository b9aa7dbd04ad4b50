//! The commands that stop and start the package's systemd units, on the servers of a `cluster init` directory.

use std::collections::BTreeMap;
use std::path::Path;

use cli_io::config_files::is_cluster_dir;
use cli_io::error::CliError;
use metadata::restart::ClusterNode;
use tokio::process::Command;

use crate::init::dir::{ClusterDir, Mode};
use crate::init::topology::Topology;
use crate::server;

/// The servers of a cluster's nodes.
pub struct Units {
    hosts: BTreeMap<ClusterNode, String>,
    start_command: Option<String>,
}

/// Returns a directory and its machines, or `None` if `cluster init` has not written it.
pub fn open_dir(path: Option<&Path>) -> Result<Option<(ClusterDir, Topology)>, CliError> {
    let Some(path) = path.filter(|path| is_cluster_dir(path)) else {
        return Ok(None);
    };
    let dir = ClusterDir::new(path, Mode::DryRun)?;
    Ok(dir.load_topology()?.map(|topology| (dir, topology)))
}

impl Units {
    /// Fails unless the topology is that of this cluster, and has all of these nodes.
    pub fn new(
        topology: &Topology,
        cluster_id: &str,
        mut nodes: impl Iterator<Item = ClusterNode>,
        start_command: Option<String>,
    ) -> Result<Self, CliError> {
        if topology.cluster_id != cluster_id {
            return Err(CliError::usage(format!(
                "--dir is for cluster {}, but cluster {cluster_id} responds",
                topology.cluster_id
            )));
        }
        let known = [topology.nodes(), topology.removed_nodes()].concat();
        let hosts = BTreeMap::from_iter(known.iter().map(|node| (node.cluster_node(), node.host())));
        if let Some(unknown) = nodes.find(|node| !hosts.contains_key(node)) {
            return Err(CliError::usage(format!(
                "--dir has no machine for {unknown}; use --hook for this cluster"
            )));
        }
        Ok(Self { hosts, start_command })
    }

    /// Returns the command for one of a hook's actions, and a description of it.
    pub fn command(&self, action: &str, node: ClusterNode) -> Result<(String, Command), CliError> {
        let host = self.hosts.get(&node);
        let host = host.ok_or_else(|| CliError::Failed(format!("--dir has no machine for {node}")))?;
        let (role, _) = node.role_and_id();
        let unit = format!("millrace-{role}");
        let line = match (action, &self.start_command) {
            // The stop keeps systemd from starting it again.
            ("kill", _) => format!("systemctl kill --signal=KILL {unit}; systemctl stop {unit}"),
            ("term", _) => format!("systemctl stop {unit}"),
            ("pause", _) => format!("systemctl kill --signal=STOP {unit}"),
            ("resume", _) => format!("systemctl kill --signal=CONT {unit}"),
            (_, Some(start)) => format!("{start} {role}"),
            (_, None) => format!("systemctl start {unit}"),
        };
        Ok((format!("{action} {node} on {host}"), server::command(host, &line)))
    }
}
