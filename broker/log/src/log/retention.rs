//! Deleting old segments: by a raised log start, by size, by age (L-30 to L-33).
//!
//! Must not: delete what is not committed, or part of a segment.

use std::path::PathBuf;

use host::WallMs;

use super::expiry::{Retention, RetentionRule, deletable};
use super::{Log, Names};
use crate::errors::{LogFault, ReadError};
use crate::files::{DELETED, file_name, with_ending};
use crate::segment::Segment;
use ids::Offset;

/// A segment that was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedSegment {
    /// Its base offset.
    pub base: Offset,
    /// Its size.
    pub size_bytes: u32,
    /// Why it went.
    pub rule: RetentionRule,
    /// Its files, renamed; to be removed after `file.delete.delay.ms`.
    pub paths: Vec<PathBuf>,
}

impl Log {
    /// Deletes the segments that retention allows, oldest first; the log start moves up to the first that stays. Their
    /// files are renamed; the caller removes the returned paths after `file.delete.delay.ms`. None goes during a cleaning.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn delete_old_segments(&mut self, now: WallMs) -> Result<Vec<DeletedSegment>, LogFault> {
        if self.cleanliness.is_being_cleaned() {
            return Ok(Vec::new());
        }
        self.settle_renames()?;
        let limits = match self.config.cleanup.deletes() {
            true => Retention {
                bytes: self.config.retention_bytes,
                ms: self.config.retention_ms,
            },
            false => Retention::default(),
        };
        let mut rules = deletable(&self.segments, self.bounds, limits, now)?;
        if rules.len() == self.segments.len() {
            match self.leave_segment(now) {
                // On a full disk the others go all the same: that makes room for it.
                Err(fault) if fault.passes() => drop(rules.pop()),
                rolled => rolled?,
            }
        }
        if rules.is_empty() {
            return Ok(Vec::new());
        }
        let first_kept = self.segments[rules.len()].base;
        let start = self
            .bounds
            .log_start
            .max(first_kept)
            .min(self.bounds.high_watermark);
        match self.raise_log_start(start) {
            Ok(_) => {}
            Err(ReadError::Fault(fault)) => return Err(fault),
            Err(e) => unreachable!("only committed segments are deletable: {e}"),
        }
        let gone: Vec<_> = self.segments.drain(..rules.len()).collect();
        self.publish_now();
        let mut deleted = Vec::new();
        for (segment, rule) in gone.iter().zip(rules) {
            let paths = self.rename_segment_files(segment)?;
            deleted.push(DeletedSegment {
                base: segment.base,
                size_bytes: segment.size(),
                rule,
                paths,
            });
        }
        Ok(deleted)
    }

    /// Renames the files of a segment that is no longer part of the log; readers that have them open go on.
    fn rename_segment_files(&mut self, segment: &Segment) -> Result<Vec<PathBuf>, LogFault> {
        self.unsynced.names = Names::Changed;
        let snapshot = self.dir.join(file_name(segment.base, ".snapshot"));
        let mut renamed = Vec::new();
        for path in Segment::paths(&self.dir, segment.base)
            .into_iter()
            .chain([snapshot])
        {
            let deleted = with_ending(&path, DELETED);
            match self.host.disk.rename(&path, &deleted) {
                Ok(()) => renamed.push(deleted),
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
                Err(e) => return Err(LogFault::io("rename", &path)(e)),
            }
        }
        Ok(renamed)
    }
}
