//! The thread (a task in simulations) that owns the store. It merges all queued changes into one batch and one sync;
//! this group commit makes the store fast enough.
//!
//! A commit lowers the checkpoint (if it truncates), applies, syncs, raises the checkpoint, and only then acknowledges. Must not
//! acknowledge anything that a power loss could undo.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::corruption::{is_transient, operator_hint};
use super::log_backend::{COMMITTED, LogBackend, LogContents, MetaKey, PURGED, VOTE, WriteBatch};
use super::sync_checkpoint::{CheckpointFile, SyncCheckpoint};
use crate::quorum::types::{LogId, Vote, encode_log_id, encode_vote};

/// The size at which a merged batch stops growing. Later changes go into the next batch.
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// A store is rebuilt once it exceeds this size and `LARGE_FACTOR` times the size of its contents.
const LARGE_BYTES: u64 = 32 * 1024 * 1024;
const LARGE_FACTOR: u64 = 4;
/// The pause between attempts to rebuild the store.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// After this many attempts the disk counts as failed, unless the error is transient.
const ATTEMPTS_MAX: u32 = 5;
/// The warning is repeated after this many attempts.
const ATTEMPTS_PER_WARNING: u32 = 150;

/// Called once the change is durable, or failed.
pub type WriteCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// One change to the store.
pub enum StoreChange {
    /// Appends entries.
    Append(Vec<(u64, Bytes)>),
    /// Drops entries from this index on.
    TruncateFrom(u64),
    /// Drops entries up to and including this one.
    Purge(LogId),
    /// Stores a vote.
    Vote(Vote),
    /// Stores the commit point. This is a hint: it is written with the next change, and no caller waits for it.
    Committed(LogId),
}

struct Job {
    change: StoreChange,
    done: Option<WriteCallback>,
}

/// A handle that queues changes for the store's owner. Dropping it waits until the thread exits and the store is
/// closed; a task exits by itself.
pub struct StoreWriter {
    jobs: Option<UnboundedSender<Job>>,
    thread: Option<JoinHandle<()>>,
    /// Set at shutdown, to stop retrying failed writes.
    shutting_down: Arc<AtomicBool>,
}

impl StoreWriter {
    /// Starts the writer thread on a store that is loaded and verified against its checkpoint.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub fn start(
        backend: impl LogBackend,
        checkpoint: CheckpointFile,
        contents: LogContents,
    ) -> io::Result<StoreWriter> {
        let (jobs, queue) = unbounded_channel();
        let committer = GroupCommitter::new(backend, checkpoint, contents);
        let shutting_down = committer.shutting_down.clone();
        let thread = task::spawn_thread("metadata-log", move || committer.run(queue))?;
        Ok(StoreWriter {
            jobs: Some(jobs),
            thread: Some(thread),
            shutting_down,
        })
    }

    /// Starts a task instead of a thread. Each commit sleeps for a new `latency()` of the runtime's time between the
    /// write and the sync.
    pub fn start_task(
        backend: impl LogBackend,
        checkpoint: CheckpointFile,
        contents: LogContents,
        latency: impl FnMut() -> Duration + Send + 'static,
    ) -> StoreWriter {
        let (jobs, queue) = unbounded_channel();
        let committer = GroupCommitter::new(backend, checkpoint, contents);
        let shutting_down = committer.shutting_down.clone();
        task::spawn(committer.run_simulated(queue, latency));
        StoreWriter {
            jobs: Some(jobs),
            thread: None,
            shutting_down,
        }
    }

    /// Makes failed writes return instead of retrying, because this node is shutting down.
    pub fn begin_shutdown(&self) {
        self.shutting_down.store(true, Ordering::Relaxed);
    }

    /// Queues a change; `done` is called on the writer's thread.
    pub fn write(&self, change: StoreChange, done: WriteCallback) {
        self.send(Job {
            change,
            done: Some(done),
        });
    }

    /// Queues a change without waiting for it.
    pub fn write_hint(&self, change: StoreChange) {
        self.send(Job { change, done: None });
    }

    fn send(&self, job: Job) {
        let jobs = self
            .jobs
            .as_ref()
            .expect("the sender must live until the writer is dropped");
        if let Err(unsent) = jobs.send(job)
            && let Some(done) = unsent.0.done
        {
            done(Err(io::Error::other("the metadata log writer has stopped")));
        }
    }
}

impl Drop for StoreWriter {
    fn drop(&mut self) {
        self.begin_shutdown();
        self.jobs = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the writer of the metadata log panicked");
        }
    }
}

struct GroupCommitter<B> {
    backend: B,
    checkpoint: CheckpointFile,
    /// The expected contents of the store.
    contents: LogContents,
    batch: WriteBatch,
    vote: Option<Vote>,
    waiting: Vec<WriteCallback>,
    /// The first fatal error. All later writes fail with it, because the disk contents are unknown.
    failed: Option<String>,
    shutting_down: Arc<AtomicBool>,
}

/// A batch that is written but not yet synced.
struct UnsyncedBatch {
    /// The checkpoint before and after the batch is durable.
    checkpoints: [SyncCheckpoint; 2],
    result: io::Result<()>,
}

impl<B: LogBackend> GroupCommitter<B> {
    fn new(backend: B, checkpoint: CheckpointFile, contents: LogContents) -> Self {
        Self {
            backend,
            checkpoint,
            contents,
            shutting_down: Arc::default(),
            batch: WriteBatch::default(),
            vote: None,
            waiting: Vec::new(),
            failed: None,
        }
    }

    fn run(mut self, mut queue: UnboundedReceiver<Job>) {
        self.maybe_compact();
        while let Some(job) = queue.blocking_recv() {
            self.drain_queue(job, &mut queue);
            if !self.waiting.is_empty() {
                let written = self.write();
                self.sync_and_acknowledge(written);
                self.maybe_compact();
            }
        }
        if !self.batch.is_empty() {
            let written = self.write();
            self.sync_and_acknowledge(written);
        }
    }

    async fn run_simulated(
        mut self,
        mut queue: UnboundedReceiver<Job>,
        mut latency: impl FnMut() -> Duration + Send,
    ) {
        while let Some(job) = queue.recv().await {
            self.drain_queue(job, &mut queue);
            if !self.waiting.is_empty() {
                let written = self.write();
                tokio::time::sleep(latency()).await;
                self.sync_and_acknowledge(written);
            }
        }
    }

    /// Merges a job and those queued behind it, up to the batch size limit.
    fn drain_queue(&mut self, job: Job, queue: &mut UnboundedReceiver<Job>) {
        let mut size_bytes = self.merge(job);
        while size_bytes < BATCH_BYTES_MAX
            && let Ok(job) = queue.try_recv()
        {
            size_bytes += self.merge(job);
        }
    }

    /// Merges a job into the open batch, so that applying the batch is applying its jobs in order.
    fn merge(&mut self, job: Job) -> usize {
        let Job { change, done } = job;
        #[cfg(feature = "mutants")]
        let done = match (done, &change) {
            (Some(done), StoreChange::Vote(_)) if crate::mutants::vote_not_synced() => {
                done(Ok(()));
                None
            }
            (done, _) => done,
        };
        let batch = &mut self.batch;
        let mut size_bytes = 0;
        match change {
            StoreChange::Append(entries) => {
                size_bytes = entries.iter().map(|(_, entry)| entry.len()).sum();
                batch.append.extend(entries);
            }
            StoreChange::TruncateFrom(from) => {
                batch.append.retain(|(index, _)| *index < from);
                batch.truncate_from = Some(batch.truncate_from.map_or(from, |other| other.min(from)));
            }
            StoreChange::Purge(upto) => {
                batch.append.retain(|(index, _)| upto.index < *index);
                batch.purge_upto = batch.purge_upto.max(Some(upto.index));
                put_meta(&mut batch.meta, PURGED, encode_log_id(&upto));
            }
            StoreChange::Vote(vote) => {
                put_meta(&mut batch.meta, VOTE, encode_vote(&vote));
                self.vote = Some(vote);
            }
            StoreChange::Committed(committed) => {
                put_meta(&mut batch.meta, COMMITTED, encode_log_id(&committed));
            }
        }
        self.waiting.extend(done);
        size_bytes
    }

    /// Writes the merged batch without syncing it.
    fn write(&mut self) -> UnsyncedBatch {
        let batch = std::mem::take(&mut self.batch);
        let vote = self.vote.take();
        #[cfg(feature = "mutants")]
        if crate::mutants::commit_before_sync() {
            self.waiting.drain(..).for_each(|done| done(Ok(())));
        }
        let mut lowered = self.checkpoint.current().clone();
        if let Some(from) = batch.truncate_from
            && lowered.index.is_some_and(|index| from <= index)
        {
            lowered.index = from.checked_sub(1);
        }
        let last = batch.append.last().map(|(index, _)| *index);
        let raised = SyncCheckpoint {
            vote: vote.or(lowered.vote),
            index: lowered.index.max(last).max(batch.purge_upto),
        };
        // Lower the checkpoint before truncating. In the reverse order, a crash in between would look like corruption.
        let result = match &self.failed {
            Some(reason) => Err(io::Error::other(reason.clone())),
            None => {
                let written = self.checkpoint.set(lowered.clone());
                written.and_then(|()| self.backend.apply(&batch))
            }
        };
        self.contents.apply(&batch);
        UnsyncedBatch {
            checkpoints: [lowered, raised],
            result,
        }
    }

    /// Syncs the batch, raises the checkpoint, and notifies all waiters.
    fn sync_and_acknowledge(&mut self, written: UnsyncedBatch) {
        let UnsyncedBatch { checkpoints, result } = written;
        let [_, raised] = &checkpoints;
        let durable = result
            .and_then(|()| self.backend.sync())
            .and_then(|()| self.checkpoint.set(raised.clone()));
        let result = match durable {
            Err(fault) if self.failed.is_none() => self.rebuild_with_retry(fault, &checkpoints),
            done => done,
        };
        if let Err(fault) = &result
            && self.failed.is_none()
        {
            tracing::error!(%fault, "the metadata log cannot be written");
            self.failed = Some(fault.to_string());
        }
        for done in self.waiting.drain(..) {
            done(match &result {
                Ok(()) => Ok(()),
                Err(fault) => Err(io::Error::new(fault.kind(), fault.to_string())),
            });
        }
    }

    /// Rebuilds a failed store from the in-memory contents, because its disk contents are unknown. Retries while disk
    /// space or other resources are exhausted, and acknowledges nothing meanwhile.
    fn rebuild_with_retry(&mut self, fault: io::Error, checkpoints: &[SyncCheckpoint; 2]) -> io::Result<()> {
        let mut attempts = 0_u32;
        loop {
            let again = match self.rebuild(checkpoints) {
                Ok(()) => {
                    tracing::warn!(%fault, "a write to the metadata log failed; the log was rebuilt from memory");
                    return Ok(());
                }
                Err(again) if again.kind() == io::ErrorKind::Unsupported => return Err(fault),
                Err(again) => again,
            };
            let is_fatal = attempts >= ATTEMPTS_MAX && !is_transient(&again);
            if is_fatal || self.shutting_down.load(Ordering::Relaxed) {
                return Err(again);
            }
            if attempts.is_multiple_of(ATTEMPTS_PER_WARNING) {
                let next_step = operator_hint(&again);
                tracing::warn!(%fault, %again, next_step, "cannot write the metadata log; retrying");
            }
            attempts += 1;
            std::thread::sleep(RETRY_BACKOFF);
        }
    }

    fn rebuild(&mut self, [lowered, raised]: &[SyncCheckpoint; 2]) -> io::Result<()> {
        self.checkpoint.set(lowered.clone())?;
        self.checkpoint.rewrite()?;
        self.backend.rebuild(&self.contents)?;
        self.checkpoint.set(raised.clone())
    }

    /// Rebuilds a store that is far larger than its contents. This also bounds sled's memory use.
    fn maybe_compact(&mut self) {
        let size_bytes = self.backend.size_bytes();
        if size_bytes < LARGE_BYTES || size_bytes < LARGE_FACTOR * self.contents.size_bytes() {
            return;
        }
        match self.backend.rebuild(&self.contents) {
            Ok(()) => tracing::debug!(size_bytes, "rebuilt the metadata log to reclaim disk space"),
            Err(fault) => tracing::debug!(%fault, "cannot rebuild the metadata log to reclaim disk space"),
        }
    }
}

fn put_meta(meta: &mut Vec<(MetaKey, Bytes)>, key: MetaKey, value: Bytes) {
    match meta.iter_mut().find(|(name, _)| *name == key) {
        Some((_, current)) => *current = value,
        None => meta.push((key, value)),
    }
}
