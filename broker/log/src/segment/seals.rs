//! `txnindex-checkpoint`: size and checksum of each index of aborted transactions, as they were when the file was written.
//!
//! ```text
//! base offset, bytes, CRC-32C        one segment a line; segments without aborted transactions have none
//! ```
//! An index has no checksum of its own, and one that is missing looks like that of a segment without aborted transactions: either
//! way readers would be given aborted records. A start makes an index anew from the log where it differs from its line, or has
//! none. So this file is never relied on: where it is old, torn or gone, a start takes longer. Must not: be synced for.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use host::Disk;

use super::Segment;
use super::aborted::Seal;
use crate::errors::LogFault;
use crate::files::{LogHost, read_text, remove_if_there, write_whole};
use ids::Offset;

/// The name of the file.
pub(crate) const SEALS: &str = "txnindex-checkpoint";

/// What the file says, by base offset.
pub(crate) type Seals = BTreeMap<Offset, Seal>;

pub(crate) fn read(host: &LogHost, dir: &Path) -> Result<Seals, LogFault> {
    let text = read_text(host, &dir.join(SEALS))?.unwrap_or_default();
    Ok(text.lines().filter_map(parse).collect())
}

fn parse(line: &str) -> Option<(Offset, Seal)> {
    let mut words = line.split(' ');
    let base = Offset(words.next()?.parse().ok()?);
    let (size_bytes, crc) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    Some((base, Seal { size_bytes, crc }))
}

/// What is to be said of these segments.
pub(crate) fn of(segments: &[Arc<Segment>]) -> Result<Seals, LogFault> {
    let indexed = segments
        .iter()
        .filter(|segment| segment.aborted.size_bytes() != 0);
    indexed
        .map(|segment| Ok((segment.base, segment.aborted.seal()?)))
        .collect()
}

pub(crate) fn write(disk: &dyn Disk, dir: &Path, seals: &Seals) -> Result<(), LogFault> {
    if seals.is_empty() {
        return remove_if_there(disk, &dir.join(SEALS));
    }
    let mut text = String::new();
    for (base, Seal { size_bytes, crc }) in seals {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{base} {size_bytes} {crc}");
    }
    write_whole(disk, &dir.join(SEALS), text.as_bytes())
}
