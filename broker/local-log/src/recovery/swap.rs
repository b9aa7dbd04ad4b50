//! Recovers a segment replacement that a crash interrupted (L-18). Compaction replaces segments with smaller ones, and
//! Kafka splits segments that span too many offsets.
//!
//! ```text
//! write the new files          *.cleaned
//! rename all of them           *.cleaned -> *.swap       highest offset first: one remaining .cleaned undoes all
//! rename the old segments      *         -> *.deleted
//! rename the new segments      *.swap    -> *
//! ```
//! Startup resumes this sequence, and may itself be interrupted. This module must not accept an incomplete file while
//! the segments that it replaces still exist.

use std::path::{Path, PathBuf};

use host::{DirEntry, OpenMode};

use crate::errors::LogFault;
use crate::files::{CLEANED, LogHost, SWAP, file_name, parse_file_name, remove_if_exists};
use crate::segment::{BatchScanner, ReadAhead, Segment};
use ids::Offset;

/// Finishes or undoes an interrupted replacement. Returns the new paths of stray files, or `None` if no replacement was
/// in progress.
pub(super) fn complete_swap(
    host: &LogHost,
    dir: &Path,
    entries: &[DirEntry],
) -> Result<Option<Vec<PathBuf>>, LogFault> {
    let names = |suffix: &'static str| {
        let named = entries.iter().map(|entry| entry.name.as_str());
        named.filter_map(move |name| Some((parse_base_offset(name)?, name.strip_suffix(suffix)?)))
    };
    if names(SWAP).next().is_none() {
        return Ok(None);
    }
    let disk = &*host.disk;
    let first_cleaned = names(CLEANED).map(|(base, _)| base).min();
    let mut new: Vec<(Offset, &str)> = Vec::new();
    for (base, name) in names(SWAP) {
        if first_cleaned.is_some_and(|first_cleaned| first_cleaned <= base) {
            // Remove these before the `.cleaned` files, or they would look like a completed rename.

            remove_if_exists(disk, &dir.join(format!("{name}{SWAP}")))?
        } else {
            new.push((base, name))
        }
    }
    let logs = || new.iter().filter(|(_, name)| name.ends_with(".log"));
    let mut replaced: Option<(Offset, Offset)> = None;
    let mut is_complete = true;
    for (base, name) in logs() {
        let end = scan_end_offset(host, &dir.join(format!("{name}{SWAP}")), *base)?;
        is_complete &= end.is_some_and(|end| *base < end);
        let end = end.unwrap_or(*base).max(base.next());
        replaced = Some(replaced.map_or((*base, end), |(from, to)| (from.min(*base), to.max(end))));
    }
    if let Some((from, mut to)) = replaced {
        // No checksum covers the offset of the last batch, but the active segment is never replaced.
        let segments = entries
            .iter()
            .filter_map(|entry| parse_file_name(&entry.name, ".log"));
        if let Some(active) = segments
            .clone()
            .max()
            .filter(|active| from < *active && *active < to)
        {
            is_complete = false;
            to = active;
        }
        // Old segments are removed lowest first, so all of them exist if the first one does.
        if !is_complete
            && disk
                .exists(&dir.join(file_name(from, ".log")))
                .map_err(LogFault::io("check for a segment in", dir))?
        {
            return rename_to_stray(host, dir, &new).map(Some);
        }
        // An old segment after the last new batch may be half removed. Its indexes would look like those of a lost segment.
        let next_segment = segments.filter(|base| to <= *base).min();
        remove_old(host, dir, entries, from, next_segment.unwrap_or(to))?;
    }
    for (_, name) in &new {
        let path = dir.join(format!("{name}{SWAP}"));
        disk.rename(&path, &dir.join(name))
            .map_err(LogFault::io("rename", &path))?;
    }
    disk.sync_dir(dir).map_err(LogFault::io("sync", dir))?;
    Ok(Some(Vec::new()))
}

/// Parses the base offset from the name of a segment file with any suffix.
fn parse_base_offset(name: &str) -> Option<Offset> {
    let (digits, _) = name.split_once('.')?;
    let is_offset = digits.len() == 20 && digits.bytes().all(|b| b.is_ascii_digit());
    if is_offset {
        digits.parse().ok().map(Offset)
    } else {
        None
    }
}

/// Returns the end offset of a file's batches, or `None` if the file cannot be scanned to its end.
fn scan_end_offset(host: &LogHost, path: &Path, base: Offset) -> Result<Option<Offset>, LogFault> {
    let file = host
        .disk
        .open(path, OpenMode::Read)
        .map_err(LogFault::io("open", path))?;
    let size = file.len().map_err(LogFault::io("read", path))?;
    BatchScanner::new(file, path.to_owned(), 0, size, ReadAhead::Small).end(base)
}

/// Removes the segments whose offsets a complete `.swap` file covers.
fn remove_old(
    host: &LogHost,
    dir: &Path,
    entries: &[DirEntry],
    from: Offset,
    to: Offset,
) -> Result<(), LogFault> {
    let bases = entries.iter().filter_map(|entry| parse_base_offset(&entry.name));
    let mut old: Vec<Offset> = bases.filter(|base| from <= *base && *base < to).collect();
    old.sort_unstable();
    old.dedup();
    for base in old {
        for path in Segment::paths(dir, base) {
            remove_if_exists(&*host.disk, &path)?;
        }
    }
    Ok(())
}

/// Renames an incomplete replacement as stray files. All the old segments still exist.
fn rename_to_stray(host: &LogHost, dir: &Path, new: &[(Offset, &str)]) -> Result<Vec<PathBuf>, LogFault> {
    let mut stray_files = Vec::new();
    // Rename the indexes first. On their own they would be mistaken for those of the old segment.
    let (logs, indexes): (Vec<_>, Vec<_>) = new.iter().partition(|(_, name)| name.ends_with(".log"));
    for (_, name) in indexes.into_iter().chain(logs) {
        let path = dir.join(format!("{name}{SWAP}"));
        let stray = dir.join(format!("{name}{SWAP}.stray"));
        host.disk
            .rename(&path, &stray)
            .map_err(LogFault::io("rename", &path))?;
        stray_files.push(stray);
    }
    Ok(stray_files)
}
