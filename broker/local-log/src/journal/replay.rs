//! Writes the journal's entries to their segments again, because a power loss may have taken them from there.
//!
//! This module must not touch a log that is open.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use host::{Disk, OpenMode};
use ids::Offset;

use super::entry::{SegmentKey, StoredEntry, parse_entries};
use super::marker::marker_path;
use super::{FILE_BYTES_MAX, FILE_NAMES};
use crate::errors::LogFault;
use crate::files::{PAGE_BYTES_MAX, check_link_target, file_name};

/// The result of a replay, by the names of the logs' directories.
#[derive(Debug, Default)]
pub(crate) struct Replay {
    /// The log directories in which a log may be.
    pub log_dirs: Vec<PathBuf>,
    /// The logs for which it has failed.
    pub failed: BTreeSet<String>,
    /// The end of each log's last entry. A log that recovery finds shorter has lost a damaged entry before that one.
    pub ends: BTreeMap<String, Offset>,
}

/// Replays every log of a log directory, also those that an operator has since moved to one of `other_dirs`.
///
/// # Errors
/// A journal file cannot be read.
pub(crate) fn replay_all(disk: &dyn Disk, dir: &Path, other_dirs: &[PathBuf]) -> Result<Replay, LogFault> {
    let mut replay = Replay {
        log_dirs: [&[dir.to_owned()], other_dirs].concat(),
        ..Replay::default()
    };
    for_each_segment(disk, dir, |segment, entries| {
        let name = segment.log_name.to_owned();
        match replay_segment(disk, &replay.log_dirs, segment, entries) {
            Ok(replayed_end) => {
                let end = replay.ends.entry(name).or_default();
                *end = replayed_end.max(*end);
            }
            Err(_) => {
                replay.failed.insert(name);
            }
        }
        Ok(())
    })?;
    Ok(replay)
}

/// Replays one log.
///
/// # Errors
/// I/O errors.
pub(crate) fn replay_log(
    disk: &dyn Disk,
    dir: &Path,
    log_dirs: &[PathBuf],
    log_name: &str,
) -> Result<(), LogFault> {
    for_each_segment(disk, dir, |segment, entries| {
        if segment.log_name == log_name {
            replay_segment(disk, log_dirs, segment, entries)?;
        }
        Ok(())
    })
}

fn for_each_segment(
    disk: &dyn Disk,
    dir: &Path,
    mut visit: impl FnMut(SegmentKey<'_>, &[StoredEntry<'_>]) -> Result<(), LogFault>,
) -> Result<(), LogFault> {
    for name in FILE_NAMES {
        let path = dir.join(name);
        // The last write of a file goes past the limit.
        let bytes = match disk.read_file(&path, 2 * FILE_BYTES_MAX) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            read => read.map_err(LogFault::io("read", &path))?,
        };
        let mut segments: BTreeMap<SegmentKey<'_>, Vec<StoredEntry<'_>>> = BTreeMap::new();
        for entry in parse_entries(&bytes) {
            segments.entry(entry.segment).or_default().push(entry);
        }
        for (segment, entries) in segments {
            visit(segment, &entries)?;
        }
    }
    Ok(())
}

/// Returns the directory of the log that has the segment's marker.
fn find_marked_log(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    segment: SegmentKey<'_>,
) -> Result<Option<PathBuf>, LogFault> {
    for log_dir in log_dirs {
        let log_path = log_dir.join(segment.log_name);
        let marker = marker_path(&log_path, segment.base, segment.marker_id);
        if disk.exists(&marker).map_err(LogFault::io("look for", &marker))? {
            return Ok(Some(log_path));
        }
        check_link_target(disk, &log_path)?;
    }
    Ok(None)
}

/// Returns the end of the entries, or zero if they no longer apply.
fn replay_segment(
    disk: &dyn Disk,
    log_dirs: &[PathBuf],
    segment: SegmentKey<'_>,
    entries: &[StoredEntry<'_>],
) -> Result<Offset, LogFault> {
    let Some(log_path) = find_marked_log(disk, log_dirs, segment)? else {
        return Ok(Offset::ZERO);
    };
    let end = entries.iter().map(StoredEntry::end).max().unwrap_or_default();
    let path = log_path.join(file_name(segment.base, ".log"));
    let file = match disk.open(&path, OpenMode::Write) {
        // If retention has deleted the segment, the log still reaches that end.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(end),
        opened => opened.map_err(LogFault::io("open", &path))?,
    };
    let first = entries.iter().map(|entry| entry.position).min().unwrap_or(0);
    // After a failed sync, only an evicted page is written again. A length of zero means the rest of the file.
    file.evict_page_cache((first - first % PAGE_BYTES_MAX).into(), 0)
        .map_err(LogFault::io("rewrite", &path))?;
    for entry in entries {
        file.write_at(entry.batches, entry.position.into())
            .map_err(LogFault::io("rewrite", &path))?;
    }
    file.sync_data().map_err(LogFault::io("sync", &path))?;
    Ok(end)
}
