//! Finds the partitions whose folder has disappeared under the running broker. It keeps serving from the files that it has
//! open, so nothing else shows the damage before the next start.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::dirs::DirIndex;
use broker_state::Node;
use findings::{Code, Finding};
use ids::PartitionId;
use task::TaskGuard;
use text::list::join_first;
use text::shell::shell_operand;
use tracing::error;

const INTERVAL: Duration = Duration::from_secs(5);
const NAMED_MAX: usize = 3;

/// Lists the log directories until it is cancelled.
pub fn start(node: &Arc<Node>) -> TaskGuard {
    task::spawn_guarded(run(Arc::clone(node)))
}

async fn run(node: Arc<Node>) {
    let mut suspected = BTreeSet::new();
    loop {
        task::sleep(INTERVAL).await;
        let listed = Arc::clone(&node);
        let missing = task::run_blocking(move || without_folder(&listed)).await;
        // A deletion or a move renames a folder a moment before the partition's state says so.
        let confirmed = &missing & &suspected;
        let known = std::mem::replace(&mut *node.health.missing_folders.lock(), confirmed.clone());
        if let Some(handle) = confirmed
            .difference(&known)
            .find_map(|id| node.partitions.get(*id))
        {
            error!(
                partition = %handle.name,
                partitions = confirmed.len(),
                "the folder of a log has disappeared; run `millrace status`"
            );
        }
        suspected = missing;
    }
}

/// An empty log needs no folder, and a directory that cannot be listed proves nothing.
fn without_folder(node: &Node) -> BTreeSet<PartitionId> {
    let list = |dir: DirIndex| {
        if node.dirs.is_offline(dir) {
            return None;
        }
        let entries = node.dirs.host().disk.list(node.dirs.path(dir)).ok()?;
        Some(BTreeSet::from_iter(entries.into_iter().map(|entry| entry.name)))
    };
    let folders = Vec::from_iter((0..node.dirs.count()).map(DirIndex).map(list));
    let mut missing = BTreeSet::new();
    node.partitions.for_each(|handle| {
        if handle.log.size_bytes() > 0
            && folders[handle.dir().0]
                .as_ref()
                .is_some_and(|names| !names.contains(&handle.name.to_string()))
        {
            missing.insert(handle.id);
        }
    });
    missing
}

/// Returns the finding, if a folder is missing. It names a topic only if `is_visible` accepts it.
pub fn finding(node: &Node, is_visible: impl Fn(&str) -> bool) -> Option<Finding> {
    let missing = node.health.missing_folders.lock().clone();
    let mut handles = Vec::from_iter(missing.into_iter().filter_map(|id| node.partitions.get(id)));
    if handles.is_empty() {
        return None;
    }
    handles.retain(|handle| is_visible(&handle.name.topic));
    let (names, topic) = match handles.first() {
        Some(first) => (
            join_first(handles.iter().map(|handle| &handle.name), NAMED_MAX),
            shell_operand(&first.name.topic),
        ),
        None => ("a topic that you may not describe".to_owned(), "TOPIC".to_owned()),
    };
    let id = node.id;
    let summary = format!(
        "broker {id} loses its replica of {names} when it restarts, because the folder has disappeared from its log directory"
    );
    let finding = Finding::new(Code::PartitionFilesMissing, summary)
        .broker(id.0)
        .partitions(handles.iter().map(|handle| (&*handle.name.topic, handle.name.partition)))
        .step(format!(
            "if the folder was moved, move it back. If it is deleted on every replica, restart no broker before you have saved \
             the records that are still served: for each topic, write the output of `millrace consume --from-beginning \
             --exit-at-end --json {topic}` to a file"
        ))
        .last_resort(
            format!("if another replica has its folder and is in sync, restart broker {id}, which copies the partition again"),
            "the records that no other replica has",
        );
    Some(finding)
}
