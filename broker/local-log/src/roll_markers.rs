//! Roll markers: files that record a segment roll until the earlier segment is durable.
//!
//! A power loss may keep the later segment but only part of the earlier one. That looks like a harmless gap from
//! compaction or a tool. The marker tells the two cases apart, because it exists whenever the later segment does. Must
//! not: outlive its sync by more than one startup.

use std::path::Path;
use std::sync::Arc;

use host::{Disk, OpenMode};

use crate::errors::LogFault;
use crate::files::{file_name, remove_if_exists};
use crate::segment::Segment;
use ids::Offset;

/// Kafka ignores files with this suffix, and earlier versions of Millrace remove them at startup.
pub(crate) const ROLL_MARKER: &str = ".joint.tmp";

/// Creates the marker for a new segment at `base`, whose predecessor has unsynced records up to that offset.
pub(crate) fn create(disk: &dyn Disk, dir: &Path, base: Offset) -> Result<(), LogFault> {
    let path = dir.join(file_name(base, ROLL_MARKER));
    disk.open(&path, OpenMode::CreateOrWrite)
        .map(drop)
        .map_err(LogFault::io("create", &path))
}

/// Removes the markers between two offsets that became durable. A leftover marker is harmless, because no records are
/// missing before it.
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
