//! The steps of a compaction that use the disk. They block, and may run on any thread.

use std::error::Error;

use bytes::Bytes;
use ids::Offset;
use local_log::{BatchBuffer, LogExcerpt, ScratchEnvironment, ScratchLog};

use crate::format::CopyJob;
use crate::step::{Outcome, StoreRequest};

/// An operation on a partition's scratch log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CompactionStep {
    /// Starts a new scratch log at this offset.
    Begin(Offset),
    Append {
        batches: Bytes,
        segment_end: Option<Offset>,
    },
    Clean {
        first_dirty: Offset,
    },
    /// Encodes the next compacted segment.
    Rewrite(CopyJob, RangeEnd),
}

/// What the last compacted segment takes over from the segment that it replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeEnd {
    pub(super) offset: Offset,
    /// The scratch log's own snapshot lacks the producers whose batches an earlier compaction has removed.
    pub(super) producer_snapshot: Bytes,
    /// A consumer reaches the end offset only through this batch, so it is kept even if it has expired.
    pub(super) last_batch: Bytes,
}

impl CompactionStep {
    /// Executes the step. The caller keeps `scratch` while [`crate::LeaderTask::is_compacting`] is true.
    ///
    /// # Errors
    /// The disk failed or is full, or a batch is invalid.
    pub fn execute(
        self,
        scratch: &mut Option<ScratchLog>,
        env: &ScratchEnvironment,
    ) -> Result<Outcome, Box<dyn Error + Send + Sync>> {
        match (self, scratch.as_mut()) {
            (Self::Begin(start), _) => *scratch = Some(ScratchLog::create(env, start)?),
            (_, None) => return Ok(Outcome::Rejected),
            (Self::Append { batches, segment_end }, Some(log)) => {
                log.append(&batches, segment_end, env.now)?
            }
            (Self::Clean { first_dirty }, Some(log)) => {
                return Ok(log
                    .clean(first_dirty, env)?
                    .map_or(Outcome::Done, Outcome::Cleaned));
            }
            (Self::Rewrite(job, end), Some(log)) => {
                let excerpt = log
                    .excerpt(job.from, job.max_bytes)?
                    .ok_or("the compacted log ends too early")?;
                let (parts, segment) = job.encode(end.complete(excerpt));
                return Ok(Outcome::Rewritten(
                    StoreRequest::Put {
                        key: job.key(),
                        parts,
                    },
                    segment,
                ));
            }
        }
        Ok(Outcome::Done)
    }
}

impl RangeEnd {
    fn complete(self, mut excerpt: LogExcerpt) -> LogExcerpt {
        let last_base = |batches: &Bytes| {
            BatchBuffer(batches.clone())
                .headers()
                .last()
                .map(|(_, header)| Offset(header.base_offset))
        };
        let original = last_base(&self.last_batch);
        if original.is_some_and(|base| excerpt.offsets.contains(&base))
            && last_base(&excerpt.batches) < original
        {
            excerpt.batches = [excerpt.batches, self.last_batch].concat().into();
        }
        excerpt.producer_snapshot = if excerpt.offsets.end == self.offset {
            self.producer_snapshot
        } else {
            Bytes::new()
        };
        excerpt
    }
}
