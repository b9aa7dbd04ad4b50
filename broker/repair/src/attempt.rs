//! One attempt to repair a damaged segment or to fill a gap.
//!
//! It first looks for the missing records without writing anything, so that an attempt that cannot succeed costs little.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use broker_core::copy_search::{CopySearch, Shortfall, Source, Verdict, Wanted};
use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::repairs::{Obstacle, RepairStep, SkipPermit};
use broker_remote_log::Storage;
use ids::Offset;
use local_log::{
    CleaningError, LogFault, MissingRange, RepairScope, RepairStart, SegmentRepair, SegmentRewrite,
};
use tracing::{info, warn};
use wire::batch::{Batch, BatchHeader};

use crate::lane;
use crate::sources::Sources;

const SYNC_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A longer sync ends the attempt, so that it does not keep the repairs of other logs waiting.
const SYNC_POLLS_MAX: u32 = 500;

/// The reason why an attempt has ended without a repair.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The log has changed, or is busy.
    Interrupted,
    /// The follower's fetcher truncates the log at these offsets instead.
    LeftToFetcher(Range<Offset>),
    /// The disk has not stored the new files as they were written.
    NotStored(String),
    Blocked(Obstacle),
}

/// The repair of one target.
pub(crate) struct Attempt<'a> {
    storage: &'a Storage,
    handle: &'a Arc<PartitionHandle>,
    sources: Sources<'a>,
    permit: Option<SkipPermit>,
    /// The offsets that the new segments lack, because the permit covers them.
    skipped: Vec<Range<Offset>>,
}

impl<'a> Attempt<'a> {
    pub(crate) fn new(
        storage: &'a Storage,
        handle: &'a Arc<PartitionHandle>,
        permit: Option<SkipPermit>,
    ) -> Self {
        Attempt {
            storage,
            handle,
            sources: Sources::new(storage, handle),
            permit,
            skipped: Vec::new(),
        }
    }

    pub(crate) async fn run(mut self, target: Range<Offset>) -> Result<(), Failure> {
        let job = self.start(RepairScope::Segments(target.clone())).await?;
        let wanted = if job.is_compacted() {
            Wanted::SameBatches
        } else {
            Wanted::EveryOffset
        };
        let sources = self.sources.all.clone();
        let searched = self.search_all(&job, wanted, &sources, &mut None).await;
        let first_missing = job.missing().first().map(|range| range.offsets.clone());
        match searched {
            Ok(()) => return self.rewrite(job, wanted, &sources).await,
            Err(Failure::Blocked(Obstacle::CompactedDifferently)) => drop(job),
            Err(failure) => return Err(failure),
        }
        let mut failure = Failure::Blocked(Obstacle::CompactedDifferently);
        for source in self.sources.in_sync.clone() {
            let job = self.start(RepairScope::WholeLog(target.end)).await?;
            match self.rewrite(job, Wanted::WholeLog, &[source]).await {
                Err(Failure::Blocked(Obstacle::NoCopy { .. })) => {}
                Err(Failure::LeftToFetcher(_)) => {
                    failure = first_missing.clone().map_or(failure, Failure::LeftToFetcher)
                }
                done => return done,
            }
        }
        Err(failure)
    }

    async fn start(&self, scope: RepairScope) -> Result<Arc<SegmentRepair>, Failure> {
        for _ in 0..SYNC_POLLS_MAX {
            let started = lane::call(self.handle, |reply| RepairStep::Start(scope.clone(), reply)).await;
            let started = started.ok_or(Failure::Interrupted)?;
            match started.map_err(|fault| Failure::Blocked(Obstacle::Disk(fault)))? {
                RepairStart::Started(mut job) => {
                    let find_missing = move || {
                        job.find_missing();
                        Arc::from(job)
                    };
                    return Ok(task::run_blocking(find_missing).await);
                }
                RepairStart::NeedsSync => task::sleep(SYNC_POLL_INTERVAL).await,
                RepairStart::NotNow => break,
                RepairStart::NoDirectory => {
                    return Err(Failure::Blocked(Obstacle::Disk(
                        "its folder has disappeared".to_owned(),
                    )));
                }
            }
        }
        Err(Failure::Interrupted)
    }

    async fn rewrite(
        &mut self,
        job: Arc<SegmentRepair>,
        wanted: Wanted,
        sources: &[Source],
    ) -> Result<(), Failure> {
        let started = Arc::clone(&job);
        let created = task::run_blocking(move || SegmentRewrite::new(started)).await;
        let mut rewrite = Some(created.map_err(|error| self.failure_of(&job, error))?);
        self.search_all(&job, wanted, sources, &mut rewrite).await?;
        let rewrite = rewrite.expect("a search that succeeds must keep its output");
        let finished = task::run_blocking(move || rewrite.finish()).await;
        let replacement = finished.map_err(|error| self.failure_of(&job, error))?;
        for offsets in std::mem::take(&mut self.skipped) {
            lane::send(self.handle, RepairStep::ReportLoss(offsets));
        }
        let replaced = lane::call(self.handle, |reply| RepairStep::Finish(replacement, reply)).await;
        let (replacement, old_files) = replaced.ok_or(Failure::Interrupted)?;
        let old_files = old_files.map_err(|_| Failure::Interrupted)?;
        self.storage.node.metrics.storage.repairs.inc();
        let offsets = job.offsets();
        info!(partition = %self.handle.name, from = offsets.start.0, to = offsets.end.0, "repaired the log");
        // Closing a large file that is removed takes long.
        let remove = move || {
            let removed = old_files.remove();
            drop((job, replacement));
            removed
        };
        if let Err(fault) = task::run_blocking(remove).await {
            warn!(partition = %self.handle.name, %fault, "cannot remove the replaced segments; the next start does");
        }
        Ok(())
    }

    /// Looks for every missing range, and passes the batches to `output` if there is one.
    async fn search_all(
        &mut self,
        job: &SegmentRepair,
        wanted: Wanted,
        sources: &[Source],
        output: &mut Option<SegmentRewrite>,
    ) -> Result<(), Failure> {
        let mut not_found = Vec::new();
        let mut unavailable = BTreeSet::new();
        let mut differs = false;
        for range in job.missing() {
            match self.search(job, range, wanted, sources, output).await? {
                Verdict::Complete => {}
                Verdict::DiffersFromLeader => return Err(Failure::LeftToFetcher(range.offsets.clone())),
                Verdict::CompactedDifferently => differs = true,
                Verdict::NotFound {
                    offsets,
                    unavailable: sources,
                } => {
                    not_found.extend(offsets);
                    unavailable.extend(sources);
                }
            }
        }
        let obstacle = if !not_found.is_empty() {
            Obstacle::NoCopy {
                offsets: not_found,
                unavailable,
            }
        } else if differs {
            Obstacle::CompactedDifferently
        } else {
            return Ok(());
        };
        match &self.permit {
            Some(permit)
                if wanted != Wanted::WholeLog && self.handle.is_leader() && permit.covers(&obstacle) =>
            {
                if let (Obstacle::NoCopy { offsets, .. }, Some(_)) = (obstacle, output) {
                    self.skipped = offsets;
                }
                Ok(())
            }
            _ => Err(Failure::Blocked(obstacle)),
        }
    }

    async fn search(
        &mut self,
        job: &SegmentRepair,
        range: &MissingRange,
        wanted: Wanted,
        sources: &[Source],
        output: &mut Option<SegmentRewrite>,
    ) -> Result<Verdict, Failure> {
        let needed = range.needed_from..range.offsets.end;
        let mut search = CopySearch::new(needed, wanted, range.size_bytes, self.sources.leader);
        while let Some(offset) = search.next_offset() {
            if job.is_cancelled() {
                return Err(Failure::Interrupted);
            }
            let mut shortfalls = Vec::new();
            let mut taken = Vec::new();
            for source in sources {
                match self.take_from(*source, job, range, offset, &mut search).await {
                    Ok(batches) => {
                        taken = batches;
                        break;
                    }
                    Err(shortfall) => shortfalls.push((*source, shortfall)),
                }
            }
            if taken.is_empty() {
                search.skip(&shortfalls);
            } else if let Some(mut rewrite) = output.take() {
                let appended = task::run_blocking(move || rewrite.append(&taken).map(|()| rewrite)).await;
                *output = Some(appended.map_err(|error| self.failure_of(job, error))?);
            }
        }
        Ok(search.verdict())
    }

    /// Returns at least one batch that the search has taken.
    async fn take_from(
        &mut self,
        source: Source,
        job: &SegmentRepair,
        range: &MissingRange,
        offset: Offset,
        search: &mut CopySearch,
    ) -> Result<Vec<Batch>, Shortfall> {
        let bytes = match self.sources.read(source, offset).await {
            // That release does not check what it serves, so this log may have the only intact copy of its later records.
            Err(Shortfall::Outdated) if self.handle.log.is_damaged() => return Err(Shortfall::Unavailable),
            read => read?,
        };
        let mut batches = job.matching_batches(&bytes, range, offset);
        let first = match batches.first() {
            Some(first) => Offset(first.header.base_offset),
            None => {
                let first = BatchHeader::parse(&bytes).map_or(offset, |header| Offset(header.base_offset));
                return Err(if range.offsets.end <= first {
                    Shortfall::Absent(first)
                } else {
                    Shortfall::Differs
                });
            }
        };
        let is_taken = |batch: &&Batch| {
            let offsets = Offset(batch.header.base_offset)..Offset(batch.header.last_offset()).next();
            search.take(source, offsets, batch.bytes.len())
        };
        batches.truncate(batches.iter().take_while(is_taken).count());
        if batches.is_empty() {
            return Err(Shortfall::Absent(first));
        }
        Ok(batches)
    }

    fn failure_of(&self, job: &SegmentRepair, error: CleaningError) -> Failure {
        match error {
            _ if job.is_cancelled() => Failure::Interrupted,
            CleaningError::Fault(fault) if self.handle.log.suspect(&fault) => Failure::Interrupted,
            CleaningError::Fault(fault @ (LogFault::Corrupt { .. } | LogFault::Io { .. })) => {
                Failure::NotStored(fault.to_string())
            }
            CleaningError::DiskFull => Failure::Blocked(Obstacle::Disk(
                "its disk lacks the space for a new segment beside the old one".to_owned(),
            )),
            error => Failure::Blocked(Obstacle::Disk(error.to_string())),
        }
    }
}
