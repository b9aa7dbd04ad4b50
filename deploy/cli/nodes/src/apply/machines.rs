//! Compares every machine with its folder, and describes the difference.

use cli_io::error::CliError;
use futures::{StreamExt as _, stream};
use serde::Serialize;

use super::plan::{Action, Data, Known, NodePlan};
use super::stage::{Stage, keys_of, read_files};
use crate::init::dir::ClusterDir;
use crate::init::topology::{Node, Topology};

/// Each connection holds a copy of the package in memory.
const CONNECTIONS_MAX: usize = 8;

/// The plan for one machine.
#[derive(Serialize)]
pub struct MachinePlan<'a> {
    #[serde(skip)]
    pub stage: &'a Stage,
    pub host: &'a str,
    /// The version of the package to install.
    pub package: Option<String>,
    /// The files to copy at once. That of a node which starts or reloads is copied then.
    pub files: Vec<String>,
    pub nodes: Vec<NodePlan<'a>>,
}

impl<'a> MachinePlan<'a> {
    /// Stages a machine's files and the package, which is in base64, and plans for its nodes.
    pub async fn new(
        stage: &'a Stage,
        dir: &ClusterDir,
        topology: &'a Topology,
        package: Option<&str>,
        known: &Known<'_>,
    ) -> Result<Self, CliError> {
        let mut nodes: Vec<Node<'a>> = topology.nodes();
        nodes.retain(|node| node.host() == stage.host);
        nodes.reverse();
        let files = read_files(dir, &stage.host)?;
        let package = if nodes.is_empty() { None } else { package };
        let mut state = stage.fill(&files, package, &nodes).await?;
        let mut plans = Vec::new();
        let is_untouched = state.changed_files.is_empty() && state.new_package.is_none();
        for node in nodes {
            let wanted = keys_of(&files[&node.file_name()]);
            let mut node_state = state.nodes.remove(&node.role).unwrap_or_default();
            if is_untouched && node_state.is_running && !node_state.runs_other_program {
                node_state.errors = None;
            }
            let plan = NodePlan::new(node, &wanted, &node_state, known);
            let plan = plan.map_err(CliError::usage)?;
            if plan.action != Action::Keep {
                state.changed_files.remove(&node.file_name());
            }
            plans.push(plan);
        }
        Ok(Self {
            stage,
            host: &stage.host,
            package: state.new_package,
            files: state.changed_files.into_iter().collect(),
            nodes: plans,
        })
    }

    /// Returns one line for each difference.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(
            self.package
                .iter()
                .map(|version| format!("install package {version}")),
        );
        if !self.files.is_empty() {
            lines.push(format!("copy {}", self.files.join(", ")));
        }
        for plan in &self.nodes {
            let name = &plan.name;
            lines.extend(match (plan.action, &plan.data) {
                (Action::Keep, _) if plan.is_enabled => None,
                (Action::Keep, _) => Some(format!("start {name} at boot")),
                (Action::Reload, _) => Some(format!("reload {name}")),
                (Action::Start | Action::Restart, Data::Lost(dir)) => {
                    Some(format!("start {name} with an empty {dir}"))
                }
                (Action::Restart, _) => Some(format!("restart {name}")),
                (Action::Start, _) => Some(format!("start {name}")),
            });
            lines.extend(plan.changes.iter().map(|change| format!("  {change}")));
        }
        lines
    }

    /// Returns a warning for each copied file that a running node may have read at its start. Nodes watch their stores.
    pub fn warnings(&self) -> Vec<String> {
        let keeps_running = |plan: &NodePlan<'_>| matches!(plan.action, Action::Keep | Action::Reload);
        let is_read_once = |file: &&String| !file.starts_with("tls/") && !file.ends_with(".properties");
        let warning = |file| {
            format!(
                "the nodes of {} may read {file} only when they start; to restart them, use `millrace roll run --dir DIR`",
                self.host
            )
        };
        if !self.nodes.iter().any(keeps_running) {
            return Vec::new();
        }
        self.files.iter().filter(is_read_once).map(warning).collect()
    }
}

/// Runs a step for several machines or nodes at once, and each to its end.
///
/// # Errors
/// All errors together. They are usage errors if each of them is one.
pub async fn for_each<Item, Output>(
    items: impl IntoIterator<Item = Item>,
    step: impl AsyncFn(Item) -> Result<Output, CliError>,
) -> Result<Vec<Output>, CliError> {
    let running = stream::iter(items)
        .map(|item| step(item))
        .buffered(CONNECTIONS_MAX);
    let mut outputs = Vec::new();
    let mut errors = Vec::new();
    for result in running.collect::<Vec<_>>().await {
        match result {
            Ok(output) => outputs.push(output),
            Err(error) => errors.push(error),
        }
    }
    let lines = Vec::from_iter(errors.iter().map(ToString::to_string));
    if errors.is_empty() {
        Ok(outputs)
    } else if errors.iter().all(|error| matches!(error, CliError::Usage(_))) {
        Err(CliError::Usage(lines))
    } else {
        Err(CliError::Failed(lines.join("\n")))
    }
}
