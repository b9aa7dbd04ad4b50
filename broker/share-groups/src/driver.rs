//! The task of a share partition: loads it, runs its timers and its writes, and drops it.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::FetchIsolation;
use broker_core::replica::ServingState;
use broker_partitions::delayed_fetch::FetchWatcher;
use broker_partitions::error_codes;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use futures::future::{BoxFuture, FutureExt};
use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use metadata::image::Image;
use share_groups_core::{
    DeadLetters, EpochStarts, OffsetReset, Operation, Refusal, Reply, SharePartition, StoredState,
};
use tracing::{debug, warn};
use wire::ErrorCode;

use super::handle::{Inactive, Session, SharePartitionHandle};
use super::mutants::{self, Mutant};
use super::registry::ShareRegistry;
use super::{dead_letters, state_client};

/// The delay before a failed load is reported, because clients retry without a backoff.
const LOAD_ERROR_BACKOFF: Duration = Duration::from_millis(100);

/// Returns the local replica of a partition with its leader epoch, if this broker leads it.
///
/// # Errors
/// The code for the client.
pub fn find_leader(
    node: &Node,
    image: &Image,
    id: PartitionId,
) -> Result<(Arc<PartitionHandle>, LeaderEpoch), ErrorCode> {
    let topic = image.topics.get(&id.topic).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?;
    let state = topic
        .partitions
        .get(&id.index)
        .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let replica = node
        .partitions
        .find(id, state, node.id)
        .map_err(error_codes::code_for_unavailable)?;
    let snapshot = replica.snapshot.load();
    match snapshot.view.serving {
        ServingState::Leader { .. } => Ok((Arc::clone(&replica), snapshot.view.leader_epoch)),
        ServingState::Offline => Err(ErrorCode::KAFKA_STORAGE_ERROR),
        _ => Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
    }
}

/// Returns the share partition for a session, and starts to load it if needed.
///
/// # Errors
/// This broker does not lead the partition.
pub(super) fn open(
    share: &Arc<ShareRegistry>,
    session: &Arc<Session>,
    id: PartitionId,
) -> Result<Arc<SharePartitionHandle>, ErrorCode> {
    let leader = find_leader(&share.node, &share.node.published.load().image, id)?;
    Ok(share.get_or_create(session, leader, |handle| {
        task::detach(run(Arc::clone(share), handle))
    }))
}

async fn run(share: Arc<ShareRegistry>, handle: Arc<SharePartitionHandle>) {
    let reason = drive(&share, &handle).await;
    debug!(group = %handle.key.group, partition = %handle.replica.name, ?reason, "share partition unloaded");
    handle.set_partition(Err(reason));
    share.remove(&handle);
}

async fn drive(share: &Arc<ShareRegistry>, handle: &Arc<SharePartitionHandle>) -> Inactive {
    let watcher = FetchWatcher::new(None, Moment::START);
    let mut loading = Some(load(share, handle).boxed());
    let mut write: Option<BoxFuture<'_, Reply>> = None;
    let mut letters: Option<BoxFuture<'_, Vec<DeadLetters>>> = None;
    let mut timer = Timer::default();
    loop {
        handle
            .replica
            .delayed_fetches
            .subscribe(&watcher, &[FetchIsolation::HighWatermark], None);
        let is_leader =
            coordinator_core::is_leader_in_epoch(&handle.replica.snapshot.load().view, handle.leader_epoch);
        if !is_leader || handle.unload_if_idle() {
            return Inactive::Unloaded;
        }
        let now = share.node.now();
        handle.drive(|partition| {
            partition.tick(now);
            timer.set(partition.next_tick(), now);
            if let Some(update) = partition.start_write(now) {
                write = Some(store(share, handle, Operation::Write(update)).boxed());
            }
            if letters.is_none() {
                let due = Some(partition.next_dead_letters()).filter(|due| !due.is_empty());
                letters = due.map(|due| dead_letters::write(share, handle, due).boxed());
            }
        });
        tokio::select! {
            biased;
            reply = finish(&mut write) => match reply {
                Ok(_) => handle.drive(SharePartition::on_written).into_iter().for_each(|stored| handle.confirm(stored)),
                Err(Refusal::FencedLeaderEpoch) => return Inactive::Failed(ErrorCode::NOT_LEADER_OR_FOLLOWER),
                // An administrator has reset or deleted the group's offsets.
                Err(_) => return Inactive::Unloaded,
            },
            loaded = finish(&mut loading) => match loaded {
                Ok(partition) => handle.set_partition(Ok(partition)),
                Err(code) => return Inactive::Failed(code),
            },
            written = finish(&mut letters) => drop(handle.drive(|partition| partition.on_dead_letters_written(&written))),
            () = finish(&mut timer.sleep) => timer.due = None,
            () = handle.has_work.notified() => {}
            () = watcher.woken() => {}
        }
    }
}

async fn store(share: &Arc<ShareRegistry>, handle: &SharePartitionHandle, write: Operation) -> Reply {
    if mutants::is_selected(Mutant::ShareAcknowledgementNotStored) {
        return Ok(None);
    }
    call_coordinator(share, handle, write).await
}

async fn call_coordinator(
    share: &Arc<ShareRegistry>,
    handle: &SharePartitionHandle,
    operation: Operation,
) -> Reply {
    let call = state_client::call_until_decided(share, &handle.key, operation);
    let error = "its share coordinator is unavailable";
    let outages = share.node.outages();
    outages
        .watch(handle.key.partition, handle.activity(), error, call)
        .await
}

/// A sleep that is restarted only when its deadline changes.
#[derive(Default)]
struct Timer {
    due: Option<Moment>,
    sleep: Option<BoxFuture<'static, ()>>,
}

impl Timer {
    fn set(&mut self, due: Option<Moment>, now: Moment) {
        if std::mem::replace(&mut self.due, due) != due {
            self.sleep = due.map(|due| task::sleep(due.since(now)).boxed());
        }
    }
}

/// Waits for a future and removes it. Waits for ever if there is none.
async fn finish<T>(slot: &mut Option<BoxFuture<'_, T>>) -> T {
    let output = match slot {
        Some(future) => future.await,
        None => pending().await,
    };
    *slot = None;
    output
}

async fn load(
    share: &Arc<ShareRegistry>,
    handle: &SharePartitionHandle,
) -> Result<SharePartition, ErrorCode> {
    let read = Operation::Read(handle.leader_epoch, epoch_starts(handle));
    let reply = call_coordinator(share, handle, read).await;
    let config = share.config(&share.node.published.load().image, &handle.key.group);
    let loaded = match reply {
        Ok(Some(stored)) => start_offset(share, handle, &stored, config.offset_reset)
            .await
            .map(|start| SharePartition::new(config, &stored, handle.leader_epoch, start, share.node.now())),
        Err(Refusal::FencedLeaderEpoch) => Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
        // The group coordinator has not assigned this partition to any member yet.
        Ok(None) | Err(_) => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
    };
    if loaded.is_err() {
        task::sleep(LOAD_ERROR_BACKOFF).await;
    }
    loaded
}

fn epoch_starts(handle: &SharePartitionHandle) -> EpochStarts {
    let epochs = handle.replica.log.epochs();
    EpochStarts::new(epochs.entries().iter().map(|entry| (entry.epoch, entry.start)))
}

async fn start_offset(
    share: &ShareRegistry,
    handle: &SharePartitionHandle,
    stored: &StoredState,
    reset: OffsetReset,
) -> Result<Offset, ErrorCode> {
    let log = &handle.replica.log;
    let bounds = log.bounds();
    match (stored.progress.start(), reset) {
        (Some(start), _) => {
            if bounds.log_end < start {
                warn!(
                    group = %handle.key.group, partition = %handle.replica.name, start = start.0, log_end = bounds.log_end.0,
                    "a share group's start offset is beyond the end of the log, so the group skips the records up to it. \
                     Stop its members and run `millrace group reset-offsets` to change that"
                );
            }
            Ok(start)
        }
        (None, OffsetReset::Latest) => Ok(bounds.high_watermark),
        (None, OffsetReset::Earliest) => Ok(bounds.log_start),
        (None, OffsetReset::ByDuration(age)) => {
            let since_ms = share
                .node
                .clock
                .wall()
                .0
                .saturating_sub(age.as_millis().try_into().unwrap_or(i64::MAX));
            let log = log.clone();
            let search = move || log.offset_for_timestamp(since_ms.max(0), bounds.high_watermark);
            let found = task::run_blocking(search).await;
            let found = found.map_err(|fault| error_codes::code_for_fault(&fault))?;
            let remote = share
                .tiered_log(&handle.replica)
                .remote_offset_for_timestamp(since_ms.max(0));
            Ok(remote
                .await?
                .or(found)
                .map_or(bounds.high_watermark, |record| record.offset))
        }
    }
}
