//! Executes the steps of one [`remote_log::LeaderTask`].

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_core::replica::ServingState;
use broker_core::replica_fetcher::LogWriteOutcome;
use broker_log_maintenance::cleaner;
use broker_metrics::Observed;
use broker_partitions::event::Event;
use broker_partitions::metrics::RemoteCounter;
use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::remote_status::LeaderStatus;
use broker_partitions::stalled_work::Work;
use broker_state::Node;
use bytes::Bytes;
use ids::{LeaderEpoch, PartitionId};
use local_log::{CleaningError, LogFault, ReadView, ScratchEnvironment, ScratchLog};
use remote_log::format::{CopiedSegment, CopyJob};
use remote_log::{
    CompactionStep, LeaderContext, LeaderStep, LeaderTask, LocalLog, LogCommand, Outcome, StoreRequest,
    TopicPolicy,
};
use tracing::warn;

use super::commits::Committer;
use super::packs::Packer;
use super::remote_storage::RemoteStorage;
use super::{restart, wal};

/// The interval at which a task checks whether its replica is ready, or whether the copy quota was raised.
const RECHECK_INTERVAL: Duration = Duration::from_millis(200);

struct Leader {
    node: Arc<Node>,
    remote: Arc<RemoteStorage>,
    committer: Arc<Committer>,
    packer: Arc<Packer>,
    handle: Arc<PartitionHandle>,
    leader_epoch: LeaderEpoch,
}

impl Drop for Leader {
    fn drop(&mut self) {
        *self.handle.remote.leader.lock() = LeaderStatus::default();
        self.handle.stalled.clear(Work::DisklessCompaction);
    }
}

/// Runs until it is cancelled.
pub(super) async fn run(
    remote: Arc<RemoteStorage>,
    committer: Arc<Committer>,
    packer: Arc<Packer>,
    (partition, leader_epoch): (PartitionId, LeaderEpoch),
) {
    let node = Arc::clone(&remote.node);
    let handle = wait_for_replica(&node, partition, leader_epoch).await;
    let mut task = LeaderTask::new(leader_epoch, remote.settings, node.now());
    let leader = Leader {
        node,
        remote,
        committer,
        packer,
        handle,
        leader_epoch,
    };
    let mut scratch = None;
    loop {
        if !task.is_compacting() {
            scratch = None;
        }
        let changed = leader.handle.remote.changed.notified();
        let outcome = match leader.next_step(&mut task) {
            LeaderStep::Wait(until) => {
                let _ = task::timeout(until.since(leader.node.now()), changed).await;
                continue;
            }
            LeaderStep::Inspect(from) => leader
                .read_log(move |log| log.tail(from))
                .await
                .map_or(Outcome::Rejected, Outcome::Inspected),
            LeaderStep::Copy(job) => leader.copy(job).await,
            LeaderStep::Read(job) => leader
                .read_log(move |log| log.excerpt(job.from, job.max_bytes))
                .await
                .flatten()
                .map_or(Outcome::Rejected, Outcome::Excerpt),
            LeaderStep::ReadProducers(offset) => leader
                .read_log(move |log| log.producer_snapshot_at(offset))
                .await
                .map_or(Outcome::Rejected, Outcome::Read),
            LeaderStep::Roll => {
                wal::send_command(&leader.node, partition, leader_epoch, LogCommand::Roll).await
            }
            LeaderStep::Pack(item) => leader.packer.pack(item, leader.node.now()).await,
            LeaderStep::Store(request) => leader.send(&request).await,
            LeaderStep::Commit(change) => leader.committer.commit(change).await,
            LeaderStep::Restart(point) => match restart::apply(&leader.handle, leader_epoch, point).await {
                Some(LogWriteOutcome::Done(_)) => Outcome::Done,
                _ => Outcome::Rejected,
            },
            LeaderStep::Compact(step) => leader.compact(step, &mut scratch),
            LeaderStep::Evict => {
                wal::send_command(&leader.node, partition, leader_epoch, LogCommand::Evict).await
            }
            LeaderStep::RestoreEpochs(epochs) => {
                leader.handle.lane.send(Event::RestoreEpochs(partition, epochs));
                Outcome::Done
            }
        };
        task.complete(outcome, leader.node.now());
    }
}

async fn wait_for_replica(
    node: &Node,
    partition: PartitionId,
    leader_epoch: LeaderEpoch,
) -> Arc<PartitionHandle> {
    loop {
        if let Some(handle) = node.partitions.get(partition)
            && handle.snapshot.load().view.leader_epoch == leader_epoch
        {
            return handle;
        }
        task::sleep(RECHECK_INTERVAL).await;
    }
}

impl Leader {
    fn next_step(&self, task: &mut LeaderTask) -> LeaderStep {
        let node = &self.node;
        let handle = &self.handle;
        // The role is read before the log, which a restart replaces just before the replica serves.
        let is_serving = handle.is_leader();
        let local = LocalLog::from(&handle.log);
        let view = &handle.snapshot.load().view;
        let image = &node.published.load().image;
        let epochs = [
            Some(view.leader_epoch),
            image.partition(handle.id).map(|partition| partition.leader_epoch),
        ];
        if view.serving == ServingState::Offline || epochs != [Some(self.leader_epoch); 2] {
            return LeaderStep::Wait(node.now().after(RECHECK_INTERVAL));
        }
        let policy = TopicPolicy::from(&node.topics.settings(image, handle.id.topic));
        let step = self.remote.with_cache(|cache| {
            task.next_step(&mut LeaderContext {
                partition: handle.id,
                image,
                policy,
                local,
                is_serving,
                is_store_verified: self.remote.is_verified.load(Ordering::Relaxed),
                packs: node.wal.with_status(|status| status.packs.clone()),
                cache,
                now: node.now(),
                wall_ms: node.clock.wall().0,
                random: node.entropy.next_u64(),
            })
        });
        node.metrics.observe(Observed::LeaderStep(handle.id, &step));
        if task.take_pointer_replaced() {
            handle.remote.forget_unreadable();
        }
        if !task.has_compaction_failed() {
            handle.stalled.clear(Work::DisklessCompaction);
        }
        let mut status = handle.remote.leader.lock();
        status.is_copying = policy.copy_lag.is_some();
        status.blocked_by = task.problem().cloned();
        status.delete_lag_segments = task.delete_lag_segments();
        step
    }

    async fn send(&self, request: &StoreRequest) -> Outcome {
        let outcome = self.remote.client.send(request).await;
        if let StoreRequest::Delete { .. } = request {
            self.handle
                .traffic
                .remote
                .request(RemoteCounter::DeleteRequests, outcome != Outcome::Done);
        }
        outcome
    }

    async fn copy(&self, job: CopyJob) -> Outcome {
        let Ok(mut memory) = self.remote.upload_memory.acquire_many(job.max_bytes).await else {
            return Outcome::Rejected;
        };
        // The quota is checked after the queue for memory, so that few uploads can find it free at once.
        let throttle_time = self.remote.limits.copy_quota.throttle_time(self.node.now());
        if !throttle_time.is_zero() {
            task::sleep(throttle_time.min(RECHECK_INTERVAL)).await;
            return Outcome::Throttled;
        }
        let encode = move |log: &ReadView| {
            Ok(log
                .excerpt(job.from, job.max_bytes)?
                .map(|excerpt| job.encode(excerpt)))
        };
        let Some((parts, segment)) = self.read_log(encode).await.flatten() else {
            return Outcome::Rejected;
        };
        self.handle.remote.leader.lock().log_fault = None;
        let size_bytes = segment.entry.summary.size_bytes;
        drop(memory.split(memory.num_permits().saturating_sub(size_bytes as usize)));
        self.remote.limits.copy_quota.record(size_bytes, self.node.now());
        let uploaded = self.upload(job, parts, segment).await;
        self.handle
            .traffic
            .remote
            .request(RemoteCounter::CopyRequests, uploaded.is_none());
        let Some(segment) = uploaded else {
            return Outcome::Failed;
        };
        self.handle
            .traffic
            .remote
            .add(RemoteCounter::CopyBytes, size_bytes);
        Outcome::Copied(segment)
    }

    async fn upload(&self, job: CopyJob, parts: Vec<Bytes>, segment: CopiedSegment) -> Option<CopiedSegment> {
        let outcome = if job.is_packed {
            self.packer.pack(job.pack_item(parts), self.node.now()).await
        } else {
            self.send(&StoreRequest::Put {
                key: job.key(),
                parts,
            })
            .await
        };
        match outcome {
            Outcome::Done => Some(segment),
            Outcome::Packed(position) => Some(segment.packed_at(position)),
            _ => None,
        }
    }

    fn compact(&self, step: CompactionStep, scratch: &mut Option<ScratchLog>) -> Outcome {
        let node = &self.node;
        let handle = &self.handle;
        let image = Arc::clone(&self.node.published.load().image);
        let env = ScratchEnvironment {
            parent: handle.log.clone(),
            topic: handle.id.topic,
            config: node.topics.log_config(&image, handle.id.topic),
            limits: cleaner::limits(&cleaner::effective_settings(node, &image)),
            entropy: Arc::clone(&node.entropy),
            now: node.clock.wall(),
        };
        let result = task::block_in_place(|| step.execute(scratch, &env));
        if let Err(why) = &result
            && handle.is_leader()
        {
            warn!(partition = %handle.name, %why, "cannot compact a diskless partition; it must fit on this broker's disk");
            let next_step = match why.downcast_ref() {
                Some(CleaningError::RecordTooLarge { .. } | CleaningError::TooManyKeys { .. }) => {
                    "raise log.cleaner.dedupe.buffer.size"
                }
                _ => {
                    "give this broker's disk room for the whole partition, or reassign the partition to another broker"
                }
            };
            handle.stalled.record(
                Work::DisklessCompaction,
                why.to_string(),
                next_step.to_owned(),
                node.now(),
            );
        }
        result.unwrap_or(Outcome::Rejected)
    }

    async fn read_log<T: Send + 'static>(
        &self,
        read: impl FnOnce(&ReadView) -> Result<T, LogFault> + Send + 'static,
    ) -> Option<T> {
        let log = self.handle.log.clone();
        let result = task::run_blocking(move || read(&log)).await;
        let report = |fault: &LogFault| {
            // The files of a deleted topic disappear before its task is cancelled.
            if self.node.partitions.get(self.handle.id).is_some()
                && self
                    .handle
                    .remote
                    .leader
                    .lock()
                    .log_fault
                    .replace(fault.to_string())
                    .is_none()
            {
                warn!(partition = %self.handle.name, %fault, "cannot copy a segment to the object store");
            }
        };
        result.inspect_err(report).ok()
    }
}
