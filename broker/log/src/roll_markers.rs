//! Where one segment ended and the next one began, noted until the earlier one is durable.
//!
//! A power loss may leave the later segment and only a part of the earlier one. That looks like a gap that compaction or a tool
//! left, in which nothing is missing. The note tells them apart: its name is there whenever that of the later segment is.
//! Must not: outlive the sync that it waits for by more than one start.

use std::path::Path;
use std::sync::Arc;

use host::{Disk, OpenMode};

use crate::errors::LogFault;
use crate::files::{file_name, remove_if_exists};
use crate::segment::Segment;
use ids::Offset;

/// Kafka does not look at such a file, and earlier versions of this program remove it at their start.
pub(crate) const ROLL_MARKER: &str = ".joint.tmp";

/// A segment is about to begin at `base`, up to which the one before holds records that are not durable.
pub(crate) fn create(disk: &dyn Disk, dir: &Path, base: Offset) -> Result<(), LogFault> {
    let path = dir.join(file_name(base, ROLL_MARKER));
    disk.open(&path, OpenMode::CreateOrWrite)
        .map(drop)
        .map_err(LogFault::io("create", &path))
}

/// What lies between the two offsets became durable. A note that cannot be removed does no harm: nothing is missing before it.
pub(crate) fn remove_synced(
    disk: &dyn Disk,
    dir: &Path,
    segments: &[Arc<Segment>],
    from: Offset,
    to: Offset,
) {
    let first = segments.partition_point(|segment| segment.base <= from);
    let durable = segments[first..].iter().take_while(|segment| segment.base <= to);
    for segment in durable {
        let _: Result<(), LogFault> = remove_if_exists(disk, &dir.join(file_name(segment.base, ROLL_MARKER)));
    }
}
