//! Moves logs between the log directories of this broker, one after the other (AlterReplicaLogDirs, L-1).
//!
//! A move is its `-future` directory: one that a start finds is begun again. Must not: wait for a disk on a network worker.

pub mod assigning;

use std::sync::Arc;
use std::time::Duration;

use ids::PartitionId;
use metadata::config::broker_value;
use metadata::record::ConfigResource;
use partition_log::{CopyProgress, FutureLog, LogFault};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tracing::{error, info, warn};

use crate::node::Node;
use crate::storage::dirs::DirIndex;
use crate::storage::event::Event;
use crate::storage::hosted::Hosted;
use crate::storage::moves::{LastStep, Move};

/// Bounds of what is copied at a time; between them it is what the throttle allows in [`LOOKED_AFTER`].
const PIECE_BYTES: (u64, u64) = (4 << 10, 1 << 20);
/// How soon a move that is held back notices another throttle, or that it is called off.
const LOOKED_AFTER: Duration = Duration::from_millis(100);
/// A move that takes longer says so often how far it is.
const TOLD_EVERY: Duration = Duration::from_secs(30);

/// Has a log moved to `to`; where it lies there, a move elsewhere is called off. Asks the disk.
///
/// # Errors
/// Faults of that disk.
pub fn accept(node: &Node, hosted: &Hosted, to: DirIndex) -> Result<(), LogFault> {
    if hosted.dir() == to {
        node.moves.wish(hosted.id, None);
    } else if node.moves.destination(hosted.id) != Some(to) {
        let copy = node.dirs.begin_copy(&hosted.name, to)?;
        info!(partition = %hosted.name, copy = %copy.path.display(), "a log is to be moved to another directory");
        let progress = CopyProgress::default();
        node.moves.wish(hosted.id, Some(Move { to, copy, progress }));
    }
    Ok(())
}

/// Carries out moves for as long as it is polled.
pub async fn run(node: Arc<Node>) {
    let mut visible = node.visible();
    // The logs are open then.
    let _ = visible.wait_for(|offset| 0 < offset.0).await;
    blocking(&node, resume).await;
    loop {
        let awaited = node.moves.take_awaited(|id| {
            node.partitions.get(id).is_some() || node.published.load().image.partition(id).is_none()
        });
        let abandoned = node.moves.take_abandoned();
        if !awaited.is_empty() || !abandoned.is_empty() {
            blocking(&node, move |node| tidy(node, awaited, abandoned)).await;
        }
        let Some((id, wish)) = node.moves.next() else {
            tokio::select! {
                () = node.moves.changed.notified() => {}
                _ = visible.changed() => {}
            }
            continue;
        };
        let hosted = node.partitions.get(id);
        if let Some(hosted) = &hosted
            && let Err(fault) = carry_out(&node, hosted, wish.clone()).await
        {
            give_up(&node, hosted, &wish, &fault);
        }
        node.moves.ended(id, &wish);
        // Beside a directory that has failed, the copy may be all that is left of the log: the next start sees to it.
        if hosted.is_none_or(|hosted| !node.dirs.has_failed(hosted.dir())) {
            node.moves.abandon(wish.to, wish.copy.path);
        }
    }
}

async fn blocking<T: Send + 'static>(node: &Arc<Node>, work: impl FnOnce(&Node) -> T + Send + 'static) -> T {
    let node = Arc::clone(node);
    match spawn_blocking(move || work(&node))
        .await
        .map_err(|error| error.try_into_panic())
    {
        Ok(done) => done,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The process is ending.
        Err(Err(_)) => std::future::pending().await,
    }
}

/// Begins again what an earlier process, or Apache Kafka, was moving.
fn resume(node: &Node) {
    let hosted = node.partitions.all();
    for (dir, copy, topic) in node.dirs.unfinished_moves() {
        let is_of = |hosted: &&Arc<Hosted>| {
            hosted.name == copy.partition && topic.is_none_or(|topic| topic == hosted.id.topic)
        };
        match hosted.iter().find(is_of) {
            Some(hosted) => accept_or_tell(node, hosted, dir),
            // It may be all that is left of some log.
            None if topic.is_some() => continue,
            None => {}
        }
        node.moves.abandon(dir, copy.path);
    }
}

fn tidy(node: &Node, awaited: Vec<(PartitionId, DirIndex)>, abandoned: Vec<(DirIndex, std::path::PathBuf)>) {
    for (id, to) in awaited {
        if let Some(hosted) = node.partitions.get(id) {
            accept_or_tell(node, &hosted, to);
        }
    }
    for (dir, path) in abandoned {
        if let Err(fault) = node.dirs.remove(dir, &path) {
            warn!(%fault, "the copy of a log that is not moved any more stays behind");
        }
    }
}

fn accept_or_tell(node: &Node, hosted: &Hosted, to: DirIndex) {
    if let Err(fault) = accept(node, hosted, to) {
        node.dirs
            .report(to, "a log cannot be moved", &hosted.name, &fault);
    }
}

async fn carry_out(node: &Arc<Node>, hosted: &Arc<Hosted>, mut wish: Move) -> Result<(), LogFault> {
    let mut copy = FutureLog::new(node.dirs.host(), &wish.copy.path);
    let (begun, mut told) = (node.clock.now(), node.clock.now());
    while is_wished(node, hosted, &wish) {
        let piece = (rate(node) / 10).clamp(PIECE_BYTES.0, PIECE_BYTES.1) as u32;
        let log = hosted.log.clone();
        let (back, progress) = blocking(node, move |_| {
            let progress = copy.advance(&log, piece);
            (copy, progress)
        })
        .await;
        (copy, wish.progress) = (back, progress?);
        pay(node, hosted, &wish).await;
        if TOLD_EVERY <= node.clock.now().since(told) {
            told = node.clock.now();
            info!(partition = %hosted.name, copied_bytes = wish.progress.size_bytes, of = hosted.log.size_bytes(),
                "a log is being moved");
        }
        if !wish.progress.has_caught_up || !is_wished(node, hosted, &wish) {
            continue;
        }
        let (reply, answer) = oneshot::channel();
        let step = LastStep {
            wish: wish.clone(),
            copy,
            reply,
        };
        hosted.lane.send(Event::Move(hosted.id, Box::new(step)));
        let Ok((back, has_moved)) = answer.await else {
            break;
        };
        copy = back;
        if has_moved? {
            info!(partition = %hosted.name, size_bytes = hosted.log.size_bytes(),
                took_ms = node.clock.now().since(begun).as_millis(), "log moved");
            node.dirs.checkpoints_are_due();
            break;
        }
    }
    Ok(())
}

fn is_wished(node: &Node, hosted: &Arc<Hosted>, wish: &Move) -> bool {
    let is_here = node
        .partitions
        .get(hosted.id)
        .is_some_and(|here| Arc::ptr_eq(&here, hosted));
    is_here && hosted.dir() != wish.to && node.moves.has_come(hosted.id, wish)
}

/// `replica.alter.log.dirs.io.max.bytes.per.second`.
fn rate(node: &Node) -> u64 {
    let image = &node.published.load().image;
    let given = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
    let (own, cluster) = (
        given(ConfigResource::Broker(node.id)),
        given(ConfigResource::ClusterDefault),
    );
    let rate = broker_value(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        &node.config,
        &own,
        &cluster,
    );
    rate.integer()
        .and_then(|rate| rate.try_into().ok())
        .unwrap_or(u64::MAX)
}

/// Waits as long as the last step takes at the rate that is allowed.
async fn pay(node: &Node, hosted: &Arc<Hosted>, wish: &Move) {
    let mut owed_bytes = wish.progress.step_bytes as f64;
    while 0.0 < owed_bytes && is_wished(node, hosted, wish) {
        let rate = rate(node) as f64;
        let wait = (owed_bytes / rate).min(LOOKED_AFTER.as_secs_f64());
        // No timer is so short.
        if wait < 1e-4 {
            return;
        }
        tokio::time::sleep(Duration::from_secs_f64(wait)).await;
        owed_bytes -= wait * rate;
    }
}

fn give_up(node: &Node, hosted: &Arc<Hosted>, wish: &Move, fault: &LogFault) {
    // A log that was deleted meanwhile has lost its files, and the disk is well.
    if !is_wished(node, hosted, wish) || !node.dirs.has_name(&hosted.name, hosted.id.topic) {
        return;
    }
    if fault.is_log_dir_failure() {
        let is_of_copy = fault.path().starts_with(node.dirs.path(wish.to));
        let dir = if is_of_copy { wish.to } else { hosted.dir() };
        node.dirs
            .report(dir, "a log cannot be moved", &hosted.name, fault);
    }
    error!(partition = %hosted.name, why = %fault, "a log stays in its directory; ask for the move again when that is mended");
}
