//! Moves logs between this broker's log directories, one at a time (AlterReplicaLogDirs, L-1). A move that does not gain
//! on its log lets the others go first.
//!
//! A move's only persistent state is its `-future` directory; startup restarts any move that it finds.
//!
//! This module must not wait for a disk on a network thread.

pub mod directory_assignment;
mod gain;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::dirs::DirIndex;
use broker_partitions::event::Event;
use broker_partitions::moves::{FinishMove, LogMove};
use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::stalled_work::Work;
use broker_state::Node;
use config::keys;
use ids::PartitionId;
use local_log::{CopyProgress, FutureLog, LogFault};
use task::TaskGuard;
use tokio::sync::oneshot;
use tracing::{error, info};

use self::gain::Gain;

/// The minimum and maximum chunk size. Within these bounds, a chunk is what the throttle allows in
/// [`THROTTLE_CHECK_INTERVAL`].
const CHUNK_BYTES: (u64, u64) = (4 << 10, 1 << 20);
/// The interval at which a throttled move checks for a new rate or cancellation.
const THROTTLE_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The interval between progress messages during a long move.
const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Starts moving a log to `to`. If the log is already there, cancels any move elsewhere. Blocks on the disk.
///
/// # Errors
/// Disk errors in the destination.
pub fn start_move(node: &Node, handle: &PartitionHandle, to: DirIndex) -> Result<(), LogFault> {
    if handle.dir() == to {
        node.moves.set(handle.id, None);
    } else if node.moves.destination(handle.id) != Some(to) {
        let copy = node.dirs.create_future_log(&handle.name, to)?;
        info!(partition = %handle.name, copy = %copy.path.display(), "starting to move a log to another log directory");
        handle.stalled.clear(Work::DirectoryMove);
        let progress = CopyProgress::default();
        node.moves.set(
            handle.id,
            Some(LogMove {
                to,
                future_dir: copy,
                progress,
            }),
        );
    }
    Ok(())
}

/// Runs moves for as long as the future is polled.
pub fn start(node: &Arc<Node>) -> TaskGuard {
    task::spawn_guarded(run(Arc::clone(node)))
}

async fn run(node: Arc<Node>) {
    let mut visible = node.applied_offset();
    // The logs are open once the first metadata is applied.
    let _ = visible.wait_for(|offset| offset.0 > 0).await;
    run_blocking(&node, resume).await;
    // The copies of the moves that have let others go first, and the last of those moves.
    let mut paused: BTreeMap<PartitionId, (PathBuf, FutureLog)> = BTreeMap::new();
    let mut last_paused = None;
    loop {
        let deferred = node.moves.take_deferred(|id| {
            node.partitions.get(id).is_some() || node.published.load().image.partition(id).is_none()
        });
        let abandoned = node.moves.take_abandoned();
        if !deferred.is_empty() || !abandoned.is_empty() {
            run_blocking(&node, move |node| process_pending(node, deferred, abandoned)).await;
        }
        paused.retain(|id, _| node.moves.destination(*id).is_some());
        let after = if paused.is_empty() { None } else { last_paused };
        let Some((id, log_move)) = node.moves.next(after) else {
            tokio::select! {
                biased;
                () = node.moves.changed.notified() => {}
                _ = visible.changed() => {}
            }
            continue;
        };
        let handle = node.partitions.get(id);
        if let Some(handle) = &handle {
            let path = &log_move.future_dir.path;
            let copy = match paused.remove(&id) {
                Some((paused_path, copy)) if paused_path == *path => copy,
                _ => FutureLog::new(node.dirs.host(), path),
            };
            match run_move(&node, handle, log_move.clone(), copy).await {
                Ok(Some(copy)) => {
                    paused.insert(id, (path.clone(), copy));
                    last_paused = Some(id);
                    continue;
                }
                Ok(None) => {}
                Err(fault) => abort_move(&node, handle, &log_move, &fault),
            }
        }
        node.moves.finish(id, &log_move);
        // If the source directory failed, the copy may be all that is left. The next start handles it.
        if handle.is_none_or(|handle| !node.dirs.is_offline(handle.dir())) {
            node.moves.abandon(log_move.to, log_move.future_dir.path);
        }
    }
}

async fn run_blocking<T: Send + 'static>(
    node: &Arc<Node>,
    work: impl FnOnce(&Node) -> T + Send + 'static,
) -> T {
    let node = Arc::clone(node);
    task::run_blocking(move || work(&node)).await
}

/// Restarts the moves that an earlier process, or Apache Kafka, left unfinished.
fn resume(node: &Node) {
    let handles = node.partitions.all();
    for (dir, copy, topic) in node.dirs.unfinished_moves() {
        let matches_copy = |handle: &&Arc<PartitionHandle>| {
            handle.name == copy.partition && topic.is_none_or(|topic| topic == handle.id.topic)
        };
        match handles.iter().find(matches_copy) {
            Some(handle) => start_move_or_report(node, handle, dir),
            // Keep it: it may be the only copy of a log.
            None if topic.is_some() => continue,
            None => {}
        }
        node.moves.abandon(dir, copy.path);
    }
}

fn process_pending(node: &Node, deferred: Vec<(PartitionId, DirIndex)>, abandoned: Vec<(DirIndex, PathBuf)>) {
    for (id, to) in deferred {
        if let Some(handle) = node.partitions.get(id) {
            start_move_or_report(node, &handle, to);
        }
    }
    for (dir, path) in abandoned {
        node.dirs.remove_directory(dir, &path);
    }
}

/// Like [`start_move`], but reports an error as a fault of the destination.
pub fn start_move_or_report(node: &Node, handle: &PartitionHandle, to: DirIndex) {
    if let Err(fault) = start_move(node, handle, to) {
        node.dirs
            .report_fault(to, "cannot move a log", &handle.name, &fault);
    }
}

/// Returns the copy if the move has not ended, but gives way to the others.
async fn run_move(
    node: &Arc<Node>,
    handle: &Arc<PartitionHandle>,
    mut log_move: LogMove,
    mut copy: FutureLog,
) -> Result<Option<FutureLog>, LogFault> {
    let started = node.clock.now();
    let mut gain = Gain {
        at: started,
        remaining_bytes: remaining_bytes(handle, &log_move),
    };
    let mut last_logged = node.clock.now();
    while is_still_requested(node, handle, &log_move) {
        let chunk = (throttle_rate(node, handle.id) / 10).clamp(CHUNK_BYTES.0, CHUNK_BYTES.1) as u32;
        let log = handle.log.clone();
        let destination = log_move.to;
        let (returned, progress) = run_blocking(node, move |node| {
            let admitted = node.dirs.admit_records(destination, chunk as usize);
            let progress = admitted.and_then(|()| copy.advance(&log, chunk));
            (copy, progress)
        })
        .await;
        copy = returned;
        log_move.progress = progress?;
        throttle(node, handle, &log_move).await;
        if node.clock.now().since(last_logged) >= PROGRESS_LOG_INTERVAL {
            last_logged = node.clock.now();
            info!(partition = %handle.name, copied_bytes = log_move.progress.size_bytes, of = handle.log.size_bytes(),
                "log move in progress");
        }
        match gain.measure(remaining_bytes(handle, &log_move), node.now()) {
            Some(false) if !log_move.progress.has_caught_up => {
                record_no_gain(node, handle, gain.remaining_bytes);
                return Ok(Some(copy));
            }
            Some(_) => handle.stalled.clear(Work::DirectoryMove),
            None => {}
        }
        if !log_move.progress.has_caught_up || !is_still_requested(node, handle, &log_move) {
            continue;
        }
        let (reply, response) = oneshot::channel();
        let step = FinishMove {
            log_move: log_move.clone(),
            copy,
            reply,
        };
        handle.lane.send(Event::Move(handle.id, Box::new(step)));
        let Ok((returned, has_moved)) = response.await else {
            break;
        };
        copy = returned;
        if has_moved? {
            info!(partition = %handle.name, size_bytes = handle.log.size_bytes(),
                took_ms = node.clock.now().since(started).as_millis(), "log moved");
            node.dirs.request_checkpoint();
            break;
        }
    }
    Ok(None)
}

fn remaining_bytes(handle: &PartitionHandle, log_move: &LogMove) -> u64 {
    handle
        .log
        .size_bytes()
        .saturating_sub(log_move.progress.size_bytes)
}

fn record_no_gain(node: &Node, handle: &PartitionHandle, remaining_bytes: u64) {
    let cause = format!("the log changes as fast as it is copied, and {remaining_bytes} bytes remain");
    let throttle = if balancer_throttle(node, handle.id) == Some(throttle_rate(node, handle.id)) {
        "balancer.throttle.bytes.per.second"
    } else {
        keys::REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND.name
    };
    let next_step = format!("raise {throttle} if it limits the copy, or slow the producers down");
    handle
        .stalled
        .record(Work::DirectoryMove, cause, next_step, node.now());
}

fn is_still_requested(node: &Node, handle: &Arc<PartitionHandle>, log_move: &LogMove) -> bool {
    let is_hosted = node
        .partitions
        .get(handle.id)
        .is_some_and(|here| Arc::ptr_eq(&here, handle));
    is_hosted && handle.dir() != log_move.to && node.moves.update_progress(handle.id, log_move)
}

/// Returns `replica.alter.log.dirs.io.max.bytes.per.second`, or the balancer's lower throttle for its own move.
fn throttle_rate(node: &Node, id: PartitionId) -> u64 {
    let image = &node.published.load().image;
    let rate = node.dynamic_config(image, keys::REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND);
    let rate = u64::try_from(rate).unwrap_or(u64::MAX);
    balancer_throttle(node, id).map_or(rate, |throttle| rate.min(throttle))
}

fn balancer_throttle(node: &Node, id: PartitionId) -> Option<u64> {
    let image = &node.published.load().image;
    let running = image.balancer_moves.get(&id)?;
    (running.is_local() && running.to == node.id).then_some(running.throttle)
}

/// Sleeps for the time that the last chunk takes at the allowed rate.
async fn throttle(node: &Node, handle: &Arc<PartitionHandle>, log_move: &LogMove) {
    let mut debt_bytes = log_move.progress.step_bytes as f64;
    while debt_bytes > 0.0 && is_still_requested(node, handle, log_move) {
        let rate = throttle_rate(node, handle.id) as f64;
        let wait = (debt_bytes / rate).min(THROTTLE_CHECK_INTERVAL.as_secs_f64());
        // Below the timer resolution.
        if wait < 1e-4 {
            return;
        }
        task::sleep(Duration::from_secs_f64(wait)).await;
        debt_bytes -= wait * rate;
    }
}

fn abort_move(node: &Node, handle: &Arc<PartitionHandle>, log_move: &LogMove, fault: &LogFault) {
    // If the log was deleted meanwhile, its files are gone and the disk is healthy.
    if !is_still_requested(node, handle, log_move) || !node.dirs.owns_name(&handle.name, handle.id.topic) {
        return;
    }
    // A damaged segment is repaired, and its directory stays online.
    if !handle.log.suspect(fault) && fault.is_log_dir_failure() {
        let is_destination_fault = fault.path().starts_with(node.dirs.path(log_move.to));
        let dir = if is_destination_fault {
            log_move.to
        } else {
            handle.dir()
        };
        node.dirs
            .report_fault(dir, "cannot move a log", &handle.name, fault);
    }
    error!(partition = %handle.name, why = %fault, "log move failed and the log stays in its current directory; fix the cause, then request the move \
     again");
}
