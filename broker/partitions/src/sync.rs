//! The queues of work that waits for a disk. Each log directory has its own, so that a slow disk only delays itself.
//!
//! ```text
//!  journal     the syncs that appends wait for, as one group commit of all that have queued up
//!  flush       those that the journal does not take, in parallel
//!  sync        background syncs and writebacks, which may be long
//! ```
//! This module must not touch a log's state. The lane is notified instead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use host::Clock;
use ids::{Moment, PartitionId};
use local_log::{Journal, LogFault, SyncJob, SyncReceipt, Writeback};
use parking_lot::Mutex;

use crate::dirs::{DirIndex, LogDirs};
use crate::event::{Event, LaneHandle};
use crate::metrics::StorageMetrics;
use crate::writeback_delay::WritebackDelay;

/// With this many syncs queued, no optional sync is submitted, because each keeps its log's files open.
const IDLE_SYNC_QUEUE_MAX: usize = 32;
/// The segments of a log directory that are synced at once for waiting appends.
const FLUSH_THREADS: usize = 8;
/// The interval at which a journal is checked for old entries.
const JOURNAL_EXPIRY_INTERVAL: Duration = Duration::from_secs(5);

/// Work that waits for the disk of one log directory.
pub struct DiskJob(Job);

enum Job {
    GroupCommit(Arc<GroupCommit>),
    /// With the time since the last such job.
    ExpireJournal(Arc<GroupCommit>, Duration),
    Flush(Box<SyncRequest>),
    /// With the count of the queued background syncs.
    Sync(Box<SyncRequest>, Arc<AtomicUsize>),
    Writeback(Writeback),
}

/// A sync of one log.
pub(crate) struct SyncRequest {
    pub partition: PartitionId,
    pub job: SyncJob,
    /// The lane to notify.
    pub lane: LaneHandle,
}

impl SyncRequest {
    fn complete_flush(&self, result: Result<SyncReceipt, LogFault>) {
        self.lane
            .send_or_run_inline(Event::RecordsSynced(self.partition, result));
    }
}

impl DiskJob {
    /// Runs the job, and reports the result of each sync to its lane. Blocks on the disk.
    pub fn run(self, clock: &dyn Clock, metrics: &StorageMetrics) {
        match self.0 {
            Job::GroupCommit(group_commit) => group_commit.run(clock, metrics),
            Job::ExpireJournal(group_commit, elapsed) => group_commit.expire(elapsed),
            Job::Flush(request) => request.complete_flush(run_sync(&request.job, clock, metrics)),
            Job::Sync(request, queued) => {
                let result = run_sync(&request.job, clock, metrics);
                queued.fetch_sub(1, Ordering::Relaxed);
                request.lane.send(Event::Synced(request.partition, result));
            }
            Job::Writeback(chunk) => chunk.start(),
        }
    }
}

/// The receiving end of a queue.
pub struct DiskQueue {
    /// The name of its threads.
    pub name: String,
    /// The number of its jobs that may run at once.
    pub threads: usize,
    pub jobs: Receiver<DiskJob>,
}

/// The sending ends of the queues. Their receivers end with the process.
pub struct SyncQueues {
    dirs: Vec<DirQueues>,
    /// The number of background syncs that have not finished.
    queued: Arc<AtomicUsize>,
}

struct DirQueues {
    journal: Sender<DiskJob>,
    group_commit: Arc<GroupCommit>,
    background: Sender<DiskJob>,
    delayed: Mutex<WritebackDelay<Writeback>>,
}

impl SyncQueues {
    /// Creates the queues of all log directories. Together, they delay the writeback of up to `delayed_bytes_max`.
    pub fn new(log_dirs: &Arc<LogDirs>, delayed_bytes_max: u64) -> (SyncQueues, Vec<DiskQueue>) {
        let mut dirs = Vec::new();
        let mut receivers = Vec::new();
        for index in 0..log_dirs.count() {
            let mut add_queue = |name: &str, threads| {
                let (sender, jobs) = channel();
                let name = format!("{name}-{index}");
                receivers.push(DiskQueue { name, threads, jobs });
                sender
            };
            dirs.push(DirQueues {
                journal: add_queue("journal", 1),
                group_commit: Arc::new(GroupCommit {
                    dirs: Arc::clone(log_dirs),
                    dir: DirIndex(index),
                    waiting: Mutex::default(),
                    in_active_file: Mutex::default(),
                    expired_at: Mutex::default(),
                    flush_queue: add_queue("flush", FLUSH_THREADS),
                }),
                background: add_queue("sync", 1),
                delayed: Mutex::new(WritebackDelay::new(delayed_bytes_max / log_dirs.count() as u64)),
            });
        }
        let queued = Arc::default();
        (SyncQueues { dirs, queued }, receivers)
    }

    /// Returns true if an optional sync may be submitted.
    pub(crate) fn has_capacity(&self) -> bool {
        self.queued.load(Ordering::Relaxed) < IDLE_SYNC_QUEUE_MAX
    }

    /// Submits a sync that appends wait for. It ends with [`Event::RecordsSynced`].
    pub(crate) fn flush(&self, dir: DirIndex, request: SyncRequest) {
        let queues = &self.dirs[dir.0];
        if !request.job.has_journal_entry() {
            return queues.group_commit.sync_segment(request);
        }
        let mut waiting = queues.group_commit.waiting.lock();
        waiting.push(request);
        let is_first = waiting.len() == 1;
        drop(waiting);
        if is_first {
            let job = Job::GroupCommit(Arc::clone(&queues.group_commit));
            let _ = queues.journal.send(DiskJob(job));
        }
    }

    /// Submits the removal of old entries from each journal for which that is due.
    pub(crate) fn expire_journals(&self, now: Moment) {
        for queues in &self.dirs {
            let mut expired_at = queues.group_commit.expired_at.lock();
            let elapsed = expired_at.map_or(Duration::ZERO, |at| now.since(at));
            if JOURNAL_EXPIRY_INTERVAL <= elapsed {
                *expired_at = Some(now);
                let job = Job::ExpireJournal(Arc::clone(&queues.group_commit), elapsed);
                let _ = queues.journal.send(DiskJob(job));
            }
        }
    }

    /// Submits a background sync. It ends with [`Event::Synced`].
    pub(crate) fn sync(&self, dir: DirIndex, request: SyncRequest) {
        self.queued.fetch_add(1, Ordering::Relaxed);
        let job = Job::Sync(Box::new(request), Arc::clone(&self.queued));
        let _ = self.dirs[dir.0].background.send(DiskJob(job));
    }

    pub(crate) fn write_back_later(&self, dir: DirIndex, chunk: Writeback, now: Moment) {
        let size_bytes = chunk.size_bytes();
        let due = self.dirs[dir.0].delayed.lock().push(chunk, size_bytes, now);
        due.into_iter().for_each(|chunk| self.write_back(dir, chunk));
    }

    pub(crate) fn write_back(&self, dir: DirIndex, chunk: Writeback) {
        let _ = self.dirs[dir.0].background.send(DiskJob(Job::Writeback(chunk)));
    }
}

/// The syncs that wait for the journal of one log directory.
struct GroupCommit {
    dirs: Arc<LogDirs>,
    dir: DirIndex,
    waiting: Mutex<Vec<SyncRequest>>,
    /// The logs that must be synced before the journal's active file is used again.
    in_active_file: Mutex<BTreeMap<PartitionId, LaneHandle>>,
    /// The time of the last check for old entries. `None` while the journal has no file.
    expired_at: Mutex<Option<Moment>>,
    flush_queue: Sender<DiskJob>,
}

impl GroupCommit {
    fn run(&self, clock: &dyn Clock, metrics: &StorageMetrics) {
        let mut waiting = std::mem::take(&mut *self.waiting.lock()).into_iter();
        while waiting.len() > 0 {
            let group: Vec<SyncRequest> = waiting.by_ref().take(Journal::ENTRIES_PER_WRITE).collect();
            let started = clock.now();
            self.expired_at.lock().get_or_insert(started);
            let Some(receipts) = self.write(&group) else {
                group.into_iter().for_each(|request| self.sync_segment(request));
                continue;
            };
            metrics.syncs.record(clock.now().since(started));
            for (request, receipt) in group.iter().zip(receipts) {
                request.complete_flush(Ok(receipt));
            }
        }
    }

    /// Returns `None` if the journal is full or has failed.
    fn write(&self, group: &[SyncRequest]) -> Option<Vec<SyncReceipt>> {
        let mut journal = self.dirs.journal(self.dir).lock();
        if !journal.make_room() {
            return None;
        }
        let jobs: Vec<&SyncJob> = group.iter().map(|request| &request.job).collect();
        let written = SyncJob::run_in_journal(&jobs, &mut journal);
        let mut logs = self.in_active_file.lock();
        for request in group {
            logs.entry(request.partition)
                .or_insert_with(|| request.lane.clone());
        }
        drop(logs);
        self.sync_logs_of_full_file(&journal);
        // A lack of resources is reported only if the syncs of the segments meet it too.
        if let Err(fault) = &written
            && !fault.is_retriable()
        {
            self.dirs
                .report_fault(self.dir, "a sync failed", &"the journal", fault);
        }
        written.ok()
    }

    fn expire(&self, elapsed: Duration) {
        let mut journal = self.dirs.journal(self.dir).lock();
        if let Err(fault) = journal.expire(elapsed) {
            self.dirs
                .report_fault(self.dir, "cannot remove a file", &"the journal", &fault);
        }
        self.sync_logs_of_full_file(&journal);
        if !journal.has_files() {
            *self.expired_at.lock() = None;
        }
    }

    fn sync_logs_of_full_file(&self, journal: &Journal) {
        if journal.is_file_full() {
            for (partition, lane) in std::mem::take(&mut *self.in_active_file.lock()) {
                lane.send(Event::SyncLog(partition));
            }
        }
    }

    fn sync_segment(&self, request: SyncRequest) {
        let _ = self.flush_queue.send(DiskJob(Job::Flush(Box::new(request))));
    }
}

/// Runs a sync job and records its duration.
pub(crate) fn run_sync(
    job: &SyncJob,
    clock: &dyn Clock,
    metrics: &StorageMetrics,
) -> Result<SyncReceipt, LogFault> {
    let started = clock.now();
    let synced = job.run()?;
    metrics.syncs.record(clock.now().since(started));
    Ok(synced)
}
