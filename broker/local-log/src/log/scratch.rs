//! A temporary log in which the cleaner compacts a part of a remote log. It is a directory inside the partition's own.
//!
//! Its methods block, and may run on any thread.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use host::{Entropy, WallMs};
use ids::{LeaderEpoch, Offset, TopicId};

use super::cleaner_state::DeleteHorizon;
use super::{IdentityState, Log, LogExcerpt, ReadView};
use crate::cleaner::{CleanerLimits, CleanerStats, CleaningPass, CleaningProgress, TombstonePolicy};
use crate::config::LogConfig;
use crate::errors::{AppendError, CleaningError, LogFault};
use crate::files::LogHost;

/// What a scratch log needs from the broker.
pub struct ScratchEnvironment {
    /// The partition's own log.
    pub parent: ReadView,
    pub topic: TopicId,
    pub config: LogConfig,
    pub limits: CleanerLimits,
    pub entropy: Arc<dyn Entropy>,
    pub now: WallMs,
}

/// A temporary log. Dropping it removes its files.
pub struct ScratchLog {
    log: Log,
    pass: Option<CleaningPass>,
}

impl Drop for ScratchLog {
    fn drop(&mut self) {
        // What remains is deleted with the partition's directory, at the broker's next start at the latest.
        let _ = self.log.host.disk.remove_dir_all(&self.log.dir);
    }
}

impl ScratchLog {
    /// Creates an empty log at `start`.
    ///
    /// # Errors
    /// I/O errors.
    pub fn create(env: &ScratchEnvironment, start: Offset) -> Result<Self, LogFault> {
        let parent = env.parent.current.load();
        let file = &parent.segments[0].log;
        let host = LogHost {
            disk: Arc::clone(file.disk()),
            entropy: Arc::clone(&env.entropy),
        };
        let dir = file
            .path()
            .with_file_name(format!("compaction-{:016x}", env.entropy.next_u64()));
        let mut config = LogConfig {
            remote: None,
            ..env.config.clone()
        };
        // The caller has chosen the records, and has decided that they are due.
        config.compaction.min_dirty_ppm = 0;
        config.compaction.min_lag_ms = 0;
        let mut scratch = Self {
            log: Log::create(&host, &dir, config, env.topic, env.now)?,
            pass: None,
        };
        scratch.log.identity_state = IdentityState::Durable;
        scratch.log.reset_to(start)?;
        Ok(scratch)
    }

    /// Appends batches. If they end a remote segment, the active segment is closed at `segment_end`.
    ///
    /// # Errors
    /// I/O errors, or an invalid batch.
    pub fn append(
        &mut self,
        batches: &Bytes,
        segment_end: Option<Offset>,
        now: WallMs,
    ) -> Result<(), AppendError> {
        let log = &mut self.log;
        let end = log
            .append_as_follower(batches, LeaderEpoch(i32::MAX), now)?
            .log_end;
        let end = segment_end.map_or(end, |segment_end| segment_end.max(end));
        log.bounds.log_end = end;
        log.recovery_point = end;
        log.publish(end, log.last_stable_offset(end));
        if segment_end.is_some() {
            log.roll_for_flush(now)?;
        }
        Ok(())
    }

    /// Cleans one group of segments, and returns the statistics after the last. Below `first_dirty`, no key has two records.
    ///
    /// # Errors
    /// The reason why the pass cannot continue.
    pub fn clean(
        &mut self,
        first_dirty: Offset,
        env: &ScratchEnvironment,
    ) -> Result<Option<CleanerStats>, CleaningError> {
        let log = &mut self.log;
        if self.pass.is_none() {
            log.cleaner_state.first_dirty_offset = first_dirty;
            log.cleaner_state.delete_horizon = DeleteHorizon::Unknown;
            self.pass = log.start_cleaning(env.now, TombstonePolicy::Expire, env.limits)?;
        }
        let Some(pass) = &mut self.pass else {
            return Ok(Some(CleanerStats::default()));
        };
        match pass.advance(&mut |_| ControlFlow::Continue(()))? {
            CleaningProgress::Replace(mut replacement) => {
                log.replace_segments(&mut replacement)?.remove()?;
                Ok(None)
            }
            CleaningProgress::Done(stats) => {
                // The segments with open transactions are uploaded again too.
                log.publish(log.bounds.log_end, log.bounds.log_end);
                Ok(Some(stats))
            }
        }
    }

    /// Reads the cleaned log, as [`ReadView::excerpt`] does.
    ///
    /// # Errors
    /// I/O errors.
    pub fn excerpt(&self, from: Offset, max_bytes: u32) -> Result<Option<LogExcerpt>, LogFault> {
        self.log.view().excerpt(from, max_bytes)
    }
}
