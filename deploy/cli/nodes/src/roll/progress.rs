//! The state file from which an interrupted rolling restart continues.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;

use cli_client::restart_lease::tool_name;
use cli_io::error::CliError;
use host::{Disk as _, OsDisk};
use metadata::restart::ClusterNode;
use serde::{Deserialize, Serialize};

use super::view::ClusterView;
use crate::node_control::{broker_node, controller_node};

/// The stage of one node's restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    Pending,
    /// The node may be running, stopping or stopped.
    Stopping,
    /// The node was started again, and may not be in sync yet.
    Started,
    Done,
}

/// The progress of one rolling restart.
#[derive(Debug, Serialize, Deserialize)]
pub struct Progress {
    pub cluster_id: String,
    /// The name under which the leases are held. It stays the same when the roll continues.
    pub tool: String,
    /// The partitions that were unavailable before the roll, and therefore do not stop it.
    #[serde(default)]
    pub unavailable: BTreeSet<String>,
    nodes: Vec<NodeProgress>,
}

#[derive(Debug, Serialize, Deserialize)]
struct NodeProgress {
    id: i32,
    is_controller: bool,
    host: String,
    stage: Stage,
    /// The process that the restart must replace.
    #[serde(default)]
    previous: Option<String>,
}

impl NodeProgress {
    fn node(&self) -> ClusterNode {
        if self.is_controller {
            controller_node(self.id)
        } else {
            broker_node(self.id)
        }
    }
}

impl Progress {
    /// Begins a roll without nodes.
    pub fn new(cluster_id: String, unavailable: BTreeSet<String>) -> Progress {
        Progress {
            cluster_id,
            tool: tool_name("roll run"),
            unavailable,
            nodes: Vec::new(),
        }
    }

    /// Adds the selected nodes that the roll does not have yet.
    pub fn add_nodes(&mut self, view: &ClusterView, is_selected: impl Fn(ClusterNode) -> bool) {
        let known = self.hosts();
        for (node, host) in &view.hosts {
            if is_selected(*node) && !known.contains_key(node) {
                self.nodes.push(NodeProgress {
                    id: node.role_and_id().1,
                    is_controller: node.broker().is_none(),
                    host: host.clone(),
                    stage: Stage::Pending,
                    previous: None,
                });
            }
        }
    }

    /// Returns the incarnation that a node's restart must replace, if it is known.
    pub fn previous(&self, node: ClusterNode) -> Option<&str> {
        self.nodes
            .iter()
            .find(|entry| entry.node() == node)?
            .previous
            .as_deref()
    }

    /// Sets that incarnation. The next [`Self::advance`] stores it.
    pub fn set_previous(&mut self, node: ClusterNode, incarnation: &str) {
        if let Some(entry) = self.nodes.iter_mut().find(|entry| entry.node() == node) {
            entry.previous = Some(incarnation.to_owned());
        }
    }

    /// Returns true if any node has been touched.
    pub fn has_begun(&self) -> bool {
        self.nodes.iter().any(|entry| entry.stage != Stage::Pending)
    }

    /// Reads the file, if it exists.
    ///
    /// # Errors
    /// The file cannot be read, or is not a state file.
    pub fn load(path: &Path) -> Result<Option<Progress>, CliError> {
        let invalid = |error| {
            CliError::usage(format!(
                "--state {}: not the state of a roll ({error}); name another file",
                path.display()
            ))
        };
        match host::read_config_file(path) {
            Ok(text) => serde_json::from_str(&text).map(Some).map_err(invalid),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(file_error(path, &error)),
        }
    }

    /// Moves nodes to a stage, and replaces the file atomically.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn advance(&mut self, nodes: &[ClusterNode], stage: Stage, path: &Path) -> Result<(), CliError> {
        for entry in self
            .nodes
            .iter_mut()
            .filter(|entry| nodes.contains(&entry.node()))
        {
            entry.stage = stage;
        }
        let write = || {
            host::replace_file(
                &OsDisk,
                &std::path::absolute(path)?,
                &serde_json::to_vec_pretty(self)?,
            )
        };
        write().map_err(|error| file_error(path, &error))
    }

    /// Deletes the file.
    ///
    /// # Errors
    /// The file cannot be deleted.
    pub fn delete(path: &Path) -> Result<(), CliError> {
        OsDisk.remove_file(path).map_err(|error| file_error(path, &error))
    }

    /// Returns the nodes in a stage.
    pub fn nodes_in(&self, stage: Stage) -> Vec<ClusterNode> {
        self.nodes
            .iter()
            .filter(|entry| entry.stage == stage)
            .map(NodeProgress::node)
            .collect()
    }

    /// Returns the host name of every node of the roll.
    pub fn hosts(&self) -> BTreeMap<ClusterNode, String> {
        self.nodes
            .iter()
            .map(|entry| (entry.node(), entry.host.clone()))
            .collect()
    }
}

fn file_error(path: &Path, error: &std::io::Error) -> CliError {
    CliError::io(&format!("--state {}", path.display()), error)
}
