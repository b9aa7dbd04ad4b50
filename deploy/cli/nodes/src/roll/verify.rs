//! Checks that a step of a roll has replaced the node's process, and that the new one runs the expected release.
//!
//! This module must not touch the cluster.

use std::time::Duration;

use metadata::restart::ClusterNode;

use super::obstacles::Obstacle;
use super::progress::{Progress, Stage};
use super::view::ClusterView;

/// Stands for the process of a controller whose release reports no incarnation, once it has been seen to be gone.
pub const STOPPED: &str = "stopped";

/// A process that was killed still counts as running until its session expires.
const OLD_PROCESS_GRACE: Duration = Duration::from_secs(30);

/// Returns the reason why a running node does not count as restarted.
pub fn check(
    view: &ClusterView,
    progress: &Progress,
    node: ClusterNode,
    release: Option<&str>,
) -> Option<Obstacle> {
    if view.down.contains(&node) || !view.hosts.contains_key(&node) {
        return None;
    }
    let obstacle = |fails_after, text| Obstacle {
        node: Some(node),
        fails_after: Some(fails_after),
        text,
    };
    if runs_old_process(view, progress, node) {
        let text =
            format!("{node} still runs the process from before its restart; check what stops and starts it");
        return Some(obstacle(OLD_PROCESS_GRACE, text));
    }
    let expected = release?;
    match view.releases.get(&node) {
        Some(actual) if actual == expected => None,
        Some(actual) => Some(obstacle(
            Duration::ZERO,
            format!("{node} runs release {actual} after its restart, and not {expected}"),
        )),
        None => Some(obstacle(
            OLD_PROCESS_GRACE,
            format!("{node} does not report its release"),
        )),
    }
}

/// Returns the nodes that an earlier run has handled, and that need another restart.
pub fn needing_another_restart(
    view: &ClusterView,
    progress: &Progress,
    release: Option<&str>,
) -> Vec<ClusterNode> {
    let is_other_release = |node: &ClusterNode| {
        let actual = view.releases.get(node);
        actual
            .zip(release)
            .is_some_and(|(actual, expected)| actual != expected)
    };
    let mut started = progress.nodes_in(Stage::Started);
    started.retain(|node| {
        progress.previous(*node).is_none()
            || runs_old_process(view, progress, *node)
            || is_other_release(node)
    });
    let done = progress.nodes_in(Stage::Done).into_iter();
    started.extend(done.filter(is_other_release));
    started
}

/// Returns true if the process that the restart had to replace is still up.
pub fn runs_old_process(view: &ClusterView, progress: &Progress, node: ClusterNode) -> bool {
    let current = view.incarnations.get(&node);
    !view.down.contains(&node)
        && current.is_some_and(|current| Some(current.as_str()) == progress.previous(node))
}
