//! Begins a roll, or continues the one in the state file if that is the roll which the command asks for.

use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::eprint;
use host::{Clock as _, Disk as _, OpenMode, OsClock, OsDisk};
use metadata::restart::ClusterNode;

use super::args::RunArgs;
use super::obstacles::unavailable_partitions;
use super::plan;
use super::progress::{Progress, Stage};
use super::view::ClusterView;

/// An older file is probably left from another change, which its restarts do not include.
const STATE_AGE_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns a new roll of the selected nodes.
///
/// # Errors
/// An option cannot be met.
pub fn begin(args: &RunArgs, view: &ClusterView) -> Result<Progress, CliError> {
    let mut progress = Progress::new(view.cluster_id.clone(), unavailable_partitions(view));
    progress.add_nodes(view, |node| args.plan.selects(node));
    let without = args.plan.without.nodes(view)?;
    let mut nodes = progress.nodes_in(Stage::Pending);
    nodes.retain(|node| !without.contains(node));
    if args.release.is_some() && view.reports.is_empty() && nodes.iter().any(|node| node.broker().is_some()) {
        return Err(CliError::usage(
            "--release needs to ask the brokers, and none responds; name one with --bootstrap",
        ));
    }
    for warning in plan::warnings(view, &nodes) {
        eprint(&format!("warning: {warning}"));
    }
    if let Some(first) = progress.unavailable.first() {
        eprint(&format!(
            "warning: {first} is already unavailable, and the roll does not wait for such partitions"
        ));
    }
    Ok(progress)
}

/// Checks that the stored roll is the one to continue. `view` is `None` if no controller is active.
///
/// # Errors
/// It belongs to another cluster, has other nodes, or is too old.
pub fn check(args: &RunArgs, progress: &Progress, view: Option<&ClusterView>) -> Result<(), CliError> {
    let path = args.state.display();
    let reject = |problem: String| Err(CliError::usage(problem));
    let mut pending = progress.nodes_in(Stage::Pending).into_iter();
    if let Some(node) = pending.find(|node| !args.plan.selects(*node)) {
        return reject(format!(
            "the unfinished roll in {path} includes {node}; omit --only, or delete the file"
        ));
    }
    if let Some(view) = view {
        check_cluster(args, progress, view)?;
        let role = |node: &ClusterNode| node.role_and_id().0;
        let stored = progress.hosts();
        let mut selected = view.hosts.keys().filter(|node| args.plan.selects(**node));
        if let Some(node) = selected.find(|node| !stored.keys().any(|other| role(other) == role(node))) {
            return reject(format!(
                "the unfinished roll in {path} has no {}s; finish it with its --only, or delete the file",
                role(node)
            ));
        }
    }
    // A node that may be stopped must be started, however old the roll is.
    if is_old(args) && progress.has_begun() && progress.nodes_in(Stage::Stopping).is_empty() {
        return reject(format!(
            "the unfinished roll in {path} is more than a day old; delete the file to restart all nodes, or touch it to \
             continue"
        ));
    }
    Ok(())
}

fn is_old(args: &RunArgs) -> bool {
    let Ok(modified) = OsDisk
        .open(&args.state, OpenMode::Read)
        .and_then(|file| file.modified())
    else {
        return false;
    };
    let age_ms = OsClock::new().wall().0.saturating_sub(modified.0);
    Duration::from_millis(age_ms.try_into().unwrap_or(0)) > STATE_AGE_MAX
}

/// Checks that the roll belongs to this cluster.
///
/// # Errors
/// It does not.
pub fn check_cluster(args: &RunArgs, progress: &Progress, view: &ClusterView) -> Result<(), CliError> {
    if progress.cluster_id == view.cluster_id {
        return Ok(());
    }
    Err(CliError::usage(format!(
        "--state {}: this roll belongs to cluster {}, not to {}; name another file",
        args.state.display(),
        progress.cluster_id,
        view.cluster_id
    )))
}
