//! Lists a partition's directory, and cleans up operations that an earlier process left unfinished (L-18).

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::swap;
use crate::errors::LogFault;
use crate::files::{CLEANED, DELETED, LogHost, file_name, parse_file_name, read_if_exists, remove_if_exists};
use crate::roll_markers::ROLL_MARKER;
use crate::segment::FileSizes;
use crate::segment::txn_index_checkpoint::{self, TXN_INDEX_CHECKPOINT, TxnIndexChecksums};
use crate::segment_checkpoint::{SEGMENT_CHECKPOINT, SegmentCheckpoint};
use ids::Offset;

/// The contents of a partition's directory after cleanup.
#[derive(Default)]
pub(super) struct DirListing {
    pub segments: BTreeMap<Offset, (FileSizes, IndexPresence)>,
    pub snapshots: Vec<Offset>,
    /// The base offsets of segments before which a gap means lost records.
    pub roll_markers: BTreeSet<Offset>,
    /// The index files whose segment is gone.
    pub orphaned_indexes: Vec<OrphanedIndex>,
    /// The new paths of files that were renamed as strays.
    pub stray_files: Vec<PathBuf>,
    /// The contents of the segment checkpoint. Empty if there is none.
    pub segment_checkpoint: Vec<u8>,
    /// True if `txnindex-checkpoint` exists.
    has_txn_checkpoint: bool,
}

pub(super) struct OrphanedIndex {
    pub base: Offset,
    pub path: PathBuf,
    /// False if the index is empty, or is one that retention removes after its segment.
    proves_records: bool,
}

impl DirListing {
    /// Returns the base offsets of the missing segments whose indexes show that they had records.
    pub(super) fn missing_segments(&self) -> BTreeSet<Offset> {
        let indexes = self.orphaned_indexes.iter();
        indexes
            .filter(|index| index.proves_records)
            .map(|index| index.base)
            .collect()
    }

    /// A checkpoint that is missing or damaged lists nothing.
    pub(super) fn parse_segment_checkpoint(&self) -> SegmentCheckpoint {
        let text = str::from_utf8(&self.segment_checkpoint).ok();
        text.and_then(SegmentCheckpoint::parse).unwrap_or_default()
    }

    pub(super) fn read_txn_checksums(
        &self,
        host: &LogHost,
        dir: &Path,
    ) -> Result<TxnIndexChecksums, LogFault> {
        if self.has_txn_checkpoint {
            txn_index_checkpoint::read(host, dir)
        } else {
            Ok(TxnIndexChecksums::new())
        }
    }
}

/// The presence of a segment's offset index (L-10).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IndexPresence {
    Present,
    Missing,
}

/// Lists the directory, after finishing or undoing operations that an earlier process left unfinished (L-18).
pub(super) fn list_and_clean_up(host: &LogHost, dir: &Path) -> Result<DirListing, LogFault> {
    let mut listing = DirListing::default();
    let mut by_suffix: BTreeMap<(Offset, &str), u64> = BTreeMap::new();
    let list = || host.disk.list(dir).map_err(LogFault::io("list", dir));
    let mut entries = list()?;
    if let Some(stray_files) = swap::complete_swap(host, dir, &entries)? {
        listing.stray_files = stray_files;
        entries = list()?;
    }
    for entry in &entries {
        let name = entry.name.as_str();
        listing.has_txn_checkpoint |= name == TXN_INDEX_CHECKPOINT;
        if let Some(base) = parse_file_name(name, ROLL_MARKER) {
            listing.roll_markers.insert(base);
        } else if name == SEGMENT_CHECKPOINT {
            listing.segment_checkpoint = read_if_exists(host, &dir.join(name))?.unwrap_or_default();
        } else if [DELETED, CLEANED, ".tmp"]
            .iter()
            .any(|suffix| name.ends_with(suffix))
        {
            // The name records an earlier decision to delete, or marks a copy whose original is still in place.
            remove_if_exists(&*host.disk, &dir.join(name))?;
        }
        for suffix in [".log", ".index", ".timeindex", ".txnindex"] {
            if let Some(base) = parse_file_name(name, suffix) {
                by_suffix.insert((base, suffix), entry.size_bytes);
            }
        }
        listing.snapshots.extend(parse_file_name(name, ".snapshot"));
    }
    for ((base, suffix), size_bytes) in &by_suffix {
        let size = |suffix| by_suffix.get(&(*base, suffix)).copied();
        let Some(log) = size(".log") else {
            listing.orphaned_indexes.push(OrphanedIndex {
                base: *base,
                path: dir.join(file_name(*base, suffix)),
                proves_records: *size_bytes > 0 && *suffix != ".txnindex",
            });
            continue;
        };
        let log = u32::try_from(log).map_err(|_| LogFault::Corrupt {
            path: dir.join(file_name(*base, ".log")),
            position: u64::from(u32::MAX),
            reason: "the segment is 4 GiB or larger".to_owned(),
        })?;
        let index = size(".index");
        let time_index = size(".timeindex");
        let is_aligned = |size: Option<u64>, entry| size.is_some_and(|size| size % entry == 0);
        let indexes = if is_aligned(index, 8) && is_aligned(time_index, 12) {
            IndexPresence::Present
        } else {
            IndexPresence::Missing
        };
        let sizes = FileSizes {
            log,
            index: index.unwrap_or(0),
            time_index: time_index.unwrap_or(0),
            txn_index: size(".txnindex").unwrap_or(0),
        };
        listing.segments.insert(*base, (sizes, indexes));
    }
    Ok(listing)
}
