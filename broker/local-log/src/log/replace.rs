//! Replaces old segments with compacted or repaired ones (L-42).
//!
//! Readers switch atomically to files that are already open. The files are then renamed in Kafka's order, shown in
//! `recovery/swap.rs`, so that recovery finds either the old or the new log after a crash at any step. This module must
//! not wait for the disk. The cleaner's thread removes the large old files.

use std::path::PathBuf;
use std::sync::Arc;

use host::OpenMode;

use super::{DirState, Log, PendingRename};
use crate::cleaner::{SegmentReplacement, SourceSegment};
use crate::errors::{CleaningError, LogFault};
use crate::files::{CLEANED, DELETED, LogHost, SWAP, file_name, remove_if_exists, with_suffix};
use crate::roll_markers::ROLL_MARKER;
use crate::segment::Segment;
use crate::segment::txn_index_checkpoint::TXN_INDEX_CHECKPOINT;
use crate::segment_checkpoint::SEGMENT_CHECKPOINT;

/// The files of segments that were replaced.
#[derive(Debug)]
#[must_use = "the files use disk space until they are removed"]
pub struct ReplacedFiles {
    host: LogHost,
    dir: PathBuf,
    paths: Vec<PathBuf>,
}

impl ReplacedFiles {
    /// Makes the new names and the checkpoints that list them durable, and removes the old files. Readers with open handles
    /// are unaffected. Blocks on the disk, and may run on any thread.
    ///
    /// # Errors
    /// I/O errors. Leftover files are removed at the next startup.
    pub fn remove(self) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        for checkpoint in [TXN_INDEX_CHECKPOINT, SEGMENT_CHECKPOINT].map(|name| self.dir.join(name)) {
            match disk.open(&checkpoint, OpenMode::Write) {
                Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
                opened => opened
                    .and_then(|file| file.sync_data())
                    .map_err(LogFault::io("sync", &checkpoint))?,
            }
        }
        disk.sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))?;
        self.paths
            .iter()
            .try_for_each(|path| remove_if_exists(disk, path))
    }
}

impl Log {
    /// Swaps in the output of a compaction pass. The cleaner's thread should drop the rest of `replacement`.
    ///
    /// # Errors
    /// `Cancelled` if the log has changed since the pass started. After an I/O error the log may already use the new
    /// segments, and retries their renames later.
    pub fn replace_segments(
        &mut self,
        replacement: &mut SegmentReplacement,
    ) -> Result<ReplacedFiles, CleaningError> {
        if !self.cleaner_state.is_current(&replacement.cancel_token) {
            return Err(CleaningError::Cancelled);
        }
        let end = replacement.offsets().end;
        assert!(
            end <= self.bounds.high_watermark,
            "only committed segments may be compacted"
        );
        self.empty_batches_below = end.max(self.empty_batches_below);
        Ok(self.swap_segments(replacement)?)
    }

    pub(super) fn swap_segments(
        &mut self,
        replacement: &mut SegmentReplacement,
    ) -> Result<ReplacedFiles, LogFault> {
        self.leave_journal_before_compaction()?;
        let SegmentReplacement { old, new, files, .. } = replacement;
        let first = self
            .segments
            .partition_point(|segment| segment.base < old[0].segment.base);
        let indexes = first..first + old.len();
        let is_present = |(current, old): (&Arc<Segment>, &SourceSegment)| Arc::ptr_eq(current, &old.segment);
        assert!(
            self.segments[indexes.clone()].iter().zip(&*old).all(is_present),
            "source segments must stay in the log until they are replaced"
        );
        assert!(
            old[old.len() - 1].end <= self.recovery_point,
            "only durable segments may be replaced"
        );
        self.checkpoint_segments_except(indexes.clone())?;
        // The segments are durable. A leftover roll marker would make compaction gaps look like lost records.
        for source in &*old {
            remove_if_exists(
                &*self.host.disk,
                &self.dir.join(file_name(source.end, ROLL_MARKER)),
            )?;
        }
        self.invalidate_delete_horizon()?;
        files.keep();
        self.segments.splice(indexes, new.iter().cloned());
        let shared = Arc::clone(&self.shared);
        let renaming = shared.rename_lock.lock();
        self.publish_snapshot();
        old.iter().for_each(|source| source.segment.retire());
        let paths = self.queue_renames(old, new);
        self.apply_pending_renames()?;
        drop(renaming);
        self.checkpoint_txn_indexes()?;
        self.checkpoint_segments()?;
        new.iter().for_each(|segment| segment.release());
        Ok(ReplacedFiles {
            host: self.host.clone(),
            dir: self.dir.clone(),
            paths,
        })
    }

    /// Queues the renames of a replacement. Returns the paths that the old files will have.
    fn queue_renames(&mut self, old: &[SourceSegment], new: &[Arc<Segment>]) -> Vec<PathBuf> {
        let files = |segment: &Arc<Segment>| Segment::paths(&self.dir, segment.base);
        let rename = |path: PathBuf, from: &str, to: &str| PendingRename {
            from: with_suffix(&path, from),
            to: with_suffix(&path, to),
        };
        // The producer snapshot at the first base offset is still valid. The others no longer match a segment.
        let snapshots = old[1..]
            .iter()
            .map(|source| self.dir.join(file_name(source.segment.base, ".snapshot")));
        let removed: Vec<PathBuf> = old
            .iter()
            .flat_map(|source| files(&source.segment))
            .chain(snapshots)
            .collect();
        #[allow(unused_mut, reason = "only a mutant changes the order")]
        let mut steps: [Vec<PendingRename>; 3] = [
            new.iter()
                .rev()
                .flat_map(files)
                .map(|path| rename(path, CLEANED, SWAP))
                .collect(),
            removed
                .iter()
                .map(|path| rename(path.clone(), "", DELETED))
                .collect(),
            new.iter()
                .flat_map(files)
                .map(|path| rename(path, SWAP, ""))
                .collect(),
        ];
        #[cfg(feature = "mutants")]
        if crate::mutants::old_segments_go_first() {
            steps.swap(0, 1);
        }
        self.pending_renames.extend(steps.into_iter().flatten());
        removed.iter().map(|path| with_suffix(path, DELETED)).collect()
    }

    /// Performs the pending renames. Call it before any other operation on older segments and before releasing their
    /// handles, because they cannot be reopened until then.
    pub(super) fn apply_pending_renames(&mut self) -> Result<(), LogFault> {
        if self.pending_renames.is_empty() {
            return Ok(());
        }
        while let Some(PendingRename { from, to }) = self.pending_renames.front() {
            self.unsynced.dir_state = DirState::Changed;
            match self.host.disk.rename(from, to) {
                // A transaction index, a snapshot or a damaged segment may be missing, but a new `.log` file must exist.
                Err(e) if e.kind() == std::io::ErrorKind::NotFound && !is_new_log_file(from) => {}
                renamed => renamed.map_err(LogFault::io("rename", from))?,
            }
            self.pending_renames.pop_front();
        }
        self.pending_renames.shrink_to_fit();
        self.segments
            .iter()
            .for_each(|segment| segment.log.confirm_name());
        Ok(())
    }
}

fn is_new_log_file(path: &std::path::Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.contains(".log."))
}
