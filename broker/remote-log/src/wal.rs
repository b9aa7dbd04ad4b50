//! Executes the steps of [`remote_log::WalManager`].

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_core::replica::ServingState;
use broker_partitions::event::Event;
use broker_state::Node;
use futures::future::BoxFuture;
use ids::{LeaderEpoch, PartitionId};
use metadata::remote_log::RemoteChange;
use remote_log::format::FormatError;
use remote_log::{
    EncodeJob, LocalReplica, LogCommand, Outcome, RemoteError, RemoteReader, StoreRequest, UnreadableObject,
    WalContext, WalManager, WalStatus, WalStep,
};
use task::sleep_or_pending;
use tokio::sync::{mpsc, oneshot};
use tracing::{error, warn};

use super::commits::Committer;
use super::reads::TieredLog;
use super::remote_storage::RemoteStorage;

/// Under load, appends are collected for this long, so that the cost of a poll does not fall on each of them.
const APPEND_BATCHING: Duration = Duration::from_millis(5);
/// After this time, the other partitions of a takeover continue without the one whose manifest does not arrive.
const RESTART_TIMEOUT: Duration = Duration::from_secs(10);
/// A partition without a local replica is not notified of its downloads.
const PREFETCH_INTERVAL: Duration = Duration::from_millis(25);

/// Runs until it is cancelled.
pub(super) async fn run(remote: Arc<RemoteStorage>, committer: Arc<Committer>) {
    let node = Arc::clone(&remote.node);
    let mut manager = WalManager::new(node.id, remote.wal_settings, node.entropy.next_u64());
    let (completions, mut completed) = mpsc::unbounded_channel();
    let mut appends = Vec::new();
    let mut outcomes = Vec::new();
    loop {
        // The image is loaded after the appends, so that it has their partitions.
        node.wal.swap(&mut appends);
        for check in node.wal.take_checks() {
            manager.check_leadership(check);
        }
        let is_busy = !appends.is_empty();
        let image = Arc::clone(&node.published.load().image);
        appends
            .drain(..)
            .for_each(|appended| manager.on_appended(&appended));
        let steps = manager.poll(WalContext {
            image: &image,
            replicas: &|id| local_replica(&node, id),
            is_store_verified: remote.is_verified.load(Ordering::Relaxed),
            is_disk_full: node.dirs.is_any_full(),
            now: node.now(),
        });
        let mut commits = Vec::new();
        for (ticket, step) in steps {
            let outcome = start(Arc::clone(&remote), step, &mut commits);
            let completions = completions.clone();
            remote.detach(async move { drop(completions.send((ticket, outcome.await))) });
        }
        committer.enqueue(commits);
        let status = manager.status();
        committer.set_hurried(status.is_handing_over);
        publish_status(&node, status);
        let timers = [
            manager.next_poll_at().map(|at| at.since(node.now())),
            is_busy.then_some(APPEND_BATCHING),
        ];
        tokio::select! {
            biased;
            _ = completed.recv_many(&mut outcomes, usize::MAX) => {}
            () = node.wal.appended.notified(), if !is_busy => {}
            () = node.wait_for_next_image(image.next_offset) => {}
            () = sleep_or_pending(timers.into_iter().flatten().min()) => {}
        }
        outcomes
            .drain(..)
            .for_each(|(ticket, outcome)| manager.complete(ticket, outcome, node.now()));
    }
}

fn local_replica(node: &Node, id: PartitionId) -> Option<LocalReplica> {
    let handle = node.partitions.get(id)?;
    let view = &handle.snapshot.load().view;
    (view.serving != ServingState::Offline).then(|| LocalReplica {
        leader_epoch: view.leader_epoch,
        is_serving: matches!(view.serving, ServingState::Leader { .. }),
        log: handle.log.clone(),
    })
}

fn start(
    remote: Arc<RemoteStorage>,
    step: WalStep,
    commits: &mut Vec<(RemoteChange, oneshot::Sender<Outcome>)>,
) -> BoxFuture<'static, Outcome> {
    match step {
        // The manager sends the second attempt of an upload itself.
        WalStep::Store(request) if is_upload(&request) => {
            Box::pin(async move { remote.client.send_or_refuse(&request).await })
        }
        WalStep::Store(request) => Box::pin(async move { remote.client.send_hedged(&request).await }),
        WalStep::Commit(change) => {
            let (sender, outcome) = oneshot::channel();
            commits.push((change, sender));
            Box::pin(async move { outcome.await.unwrap_or(Outcome::Failed) })
        }
        WalStep::Prefetch(id) => Box::pin(async move {
            let prefetched = task::timeout(RESTART_TIMEOUT, prefetch(&remote, id)).await;
            prefetched.unwrap_or(Outcome::Failed)
        }),
        WalStep::Encode(job) => Box::pin(async move { encode(&remote.node, job) }),
        WalStep::Restart(id, epoch) => {
            Box::pin(async move { restart(&remote, id, epoch).await.unwrap_or(Outcome::Failed) })
        }
        WalStep::Log(id, epoch, command) => Box::pin(send_command(&remote.node, id, epoch, command)),
    }
}

fn is_upload(request: &StoreRequest) -> bool {
    matches!(request, StoreRequest::Create { bytes, .. } if !bytes.is_empty())
}

/// Queues the command at once, so that commands keep their order.
pub(super) fn send_command(
    node: &Node,
    id: PartitionId,
    epoch: LeaderEpoch,
    command: LogCommand,
) -> impl Future<Output = Outcome> + use<> {
    let (sender, done) = oneshot::channel();
    if let Some(handle) = node.partitions.get(id) {
        handle
            .lane
            .send(Event::Diskless(id, epoch, Box::new(command), sender));
    }
    async move { done.await.map_or(Outcome::Rejected, |()| Outcome::Done) }
}

fn encode(node: &Node, job: EncodeJob) -> Outcome {
    let object = task::block_in_place(|| job.run());
    for (id, _, why) in &object.unreadable {
        // The files of a partition that has moved away are gone.
        if let Some(handle) = node.partitions.get(*id).filter(|handle| handle.is_leader()) {
            warn!(partition = %handle.name, why, "cannot read records for the write-ahead log; giving up the leadership");
        }
    }
    Outcome::Encoded(object)
}

async fn restart(remote: &Arc<RemoteStorage>, id: PartitionId, epoch: LeaderEpoch) -> Option<Outcome> {
    let node = &remote.node;
    let handle = &node.partitions.get(id)?;
    let lookup = TieredLog {
        remote: Some(remote),
        handle,
    }
    .wait_for(|reader| match reader.restart_point(reader.end()) {
        Err(RemoteError::Unreadable(UnreadableObject {
            reason: FormatError::Refused(reason),
            ..
        })) => Ok(Err(reason)),
        found => found.map(Ok),
    });
    match task::timeout(RESTART_TIMEOUT, lookup).await.ok()?.ok()? {
        Ok(point) => Some(send_command(node, id, epoch, LogCommand::Restart(point)).await),
        Err(reason) => Some(Outcome::Refused(reason)),
    }
}

async fn prefetch(remote: &Arc<RemoteStorage>, id: PartitionId) -> Outcome {
    loop {
        let found = remote.with_cache(|cache| {
            let image = &remote.node.published.load().image;
            let mut reader = RemoteReader::new(cache, image, id, remote.node.now());
            reader.restart_point(reader.end())
        });
        match found {
            Ok(_) => return Outcome::Done,
            Err(RemoteError::Unreadable(_)) => return Outcome::Rejected,
            Err(RemoteError::Pending) => task::sleep(PREFETCH_INTERVAL).await,
        }
    }
}

fn publish_status(node: &Node, status: WalStatus) {
    let before = node.wal.with_status(WalStatus::clone);
    if status.ignores_conditions && !before.ignores_conditions {
        error!(
            "the object store ignores conditional writes, so this broker serves no diskless partition; run `millrace store check`"
        );
    }
    for (id, why) in status
        .problems
        .iter()
        .filter(|(id, _)| !before.problems.contains_key(id))
    {
        if let Some(handle) = node.partitions.get(*id) {
            error!(partition = %handle.name, why, "cannot take over a diskless partition; `millrace status` shows the next step");
        }
    }
    node.wal.set_status(status);
}
