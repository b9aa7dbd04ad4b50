//! Copies records to a [`TruncatedFile`] before they are truncated, and deletes those files at their limits.

use std::time::Duration;

use host::WallMs;
use ids::Offset;

use super::Log;
use crate::errors::LogFault;
use crate::files::remove_if_exists;
use crate::segment::{ReadAhead, Segment};
use crate::truncated::{FilePart, TruncatedFile, write_durably};

/// The copy of a log's tail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptTail {
    pub file: TruncatedFile,
    /// The bytes at the end of the tail that did not fit.
    pub omitted_bytes: u64,
}

impl Log {
    /// Copies the batches from the one that contains `from`, as far as they fit into `max_bytes` and half of the free
    /// disk space. Older copies are deleted to stay within `max_bytes`. Returns `None` if nothing was copied.
    ///
    /// # Errors
    /// I/O errors, except for a full disk.
    pub fn keep_tail(
        &mut self,
        from: Offset,
        max_bytes: u64,
        now: WallMs,
    ) -> Result<Option<KeptTail>, LogFault> {
        self.apply_pending_renames()?;
        let disk = &*self.host.disk;
        let free_bytes = disk
            .free_bytes(&self.dir)
            .map_err(LogFault::io("inspect", &self.dir))?;
        let mut allowed_bytes = max_bytes.min(free_bytes / 2);
        let mut first_offset = None;
        let mut omitted_bytes = 0;
        let mut sources = Vec::new();
        let first = self.segments.partition_point(|segment| segment.base <= from);
        for segment in &self.segments[first.saturating_sub(1)..] {
            let damaged = segment.damaged_range_of(from);
            let from = damaged.map_or(from, |range| range.offsets.end);
            let found = segment
                .find(from, segment.size())
                .map_err(|error| error.into_fault())?;
            let Some(batch) = found else {
                continue;
            };
            let available = u64::from(segment.size() - batch.position);
            let size_bytes = if available <= allowed_bytes {
                available
            } else {
                whole_batches(segment, batch.position, allowed_bytes)?
            };
            omitted_bytes += available - size_bytes;
            // The copy has no gap, so it ends with the first batch that does not fit.
            allowed_bytes = if omitted_bytes == 0 {
                allowed_bytes - size_bytes
            } else {
                0
            };
            if size_bytes > 0 {
                first_offset = first_offset.or(Some(batch.base));
                sources.push((segment.log.get()?, u64::from(batch.position), size_bytes));
            }
        }
        let Some(first_offset) = first_offset else {
            return Ok(None);
        };
        let parts: Vec<FilePart<'_>> = sources
            .iter()
            .map(|(file, position, size_bytes)| FilePart {
                file: &**file,
                position: *position,
                size_bytes: *size_bytes,
            })
            .collect();
        let file = TruncatedFile {
            path: TruncatedFile::path_for(&self.dir, first_offset, now),
            first_offset,
            truncated_at: now,
            size_bytes: parts.iter().map(|part| part.size_bytes).sum(),
        };
        self.delete_truncated_beyond(max_bytes - file.size_bytes)?;
        self.may_have_truncated_files = true;
        let is_written = write_durably(&*self.host.disk, &file.path, &parts)?;
        Ok(is_written.then_some(KeptTail { file, omitted_bytes }))
    }

    /// Deletes the copies that are older than `retention`.
    ///
    /// # Errors
    /// I/O errors.
    pub fn delete_expired_truncated(&mut self, retention: Duration, now: WallMs) -> Result<(), LogFault> {
        if !self.may_have_truncated_files {
            return Ok(());
        }
        let files = TruncatedFile::list(&*self.host.disk, &self.dir)?;
        self.may_have_truncated_files = !files.is_empty();
        for file in files {
            let age_ms = u64::try_from(now.0.saturating_sub(file.truncated_at.0)).unwrap_or(0);
            if retention < Duration::from_millis(age_ms) {
                remove_if_exists(&*self.host.disk, &file.path)?;
            }
        }
        Ok(())
    }

    /// Deletes the oldest copies until the rest have at most `max_bytes`.
    fn delete_truncated_beyond(&self, max_bytes: u64) -> Result<(), LogFault> {
        let files = TruncatedFile::list(&*self.host.disk, &self.dir)?;
        let mut total_bytes: u64 = files.iter().map(|file| file.size_bytes).sum();
        for file in files {
            if total_bytes <= max_bytes {
                break;
            }
            remove_if_exists(&*self.host.disk, &file.path)?;
            total_bytes -= file.size_bytes;
        }
        Ok(())
    }
}

/// Returns the size of the whole batches from `position` on that fit into `max_bytes`.
fn whole_batches(segment: &Segment, position: u32, max_bytes: u64) -> Result<u64, LogFault> {
    let mut scanner = segment.scan(position, segment.size(), ReadAhead::Small)?;
    let mut size_bytes = 0;
    while let Some(found) = scanner.next_header().map_err(|error| error.into_fault())? {
        if size_bytes + found.header.size() as u64 > max_bytes {
            break;
        }
        size_bytes += found.header.size() as u64;
    }
    Ok(size_bytes)
}
