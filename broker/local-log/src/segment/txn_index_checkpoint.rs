//! `txnindex-checkpoint`: the size and checksum of each transaction index at the time the file was written.
//!
//! ```text
//! base offset, bytes, CRC-32C        one line per segment that has aborted transactions
//! ```
//! An index has no checksum of its own, and a missing index looks like a segment without aborted transactions. In both
//! cases consumers would receive aborted records. Startup therefore rebuilds an index from the log if it differs from
//! its line or has none. Correctness never depends on this file: if it is stale, torn or missing, startup only takes
//! longer.
//!
//! This module must not trigger an fsync. The log syncs the file with its other sidecar files.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use host::Disk;

use super::Segment;
use super::txn_index::IndexChecksum;
use crate::errors::LogFault;
use crate::files::{LogHost, read_text, remove_if_exists, replace_unsynced};
use ids::Offset;

pub(crate) const TXN_INDEX_CHECKPOINT: &str = "txnindex-checkpoint";

/// The checkpoint's entries by base offset.
pub(crate) type TxnIndexChecksums = BTreeMap<Offset, IndexChecksum>;

pub(crate) fn read(host: &LogHost, dir: &Path) -> Result<TxnIndexChecksums, LogFault> {
    let text = read_text(host, &dir.join(TXN_INDEX_CHECKPOINT))?.unwrap_or_default();
    Ok(text.lines().filter_map(parse).collect())
}

fn parse(line: &str) -> Option<(Offset, IndexChecksum)> {
    let mut fields = line.split(' ');
    let base = Offset(fields.next()?.parse().ok()?);
    let size_bytes = fields.next()?.parse().ok()?;
    let crc = fields.next()?.parse().ok()?;
    Some((base, IndexChecksum { size_bytes, crc }))
}

/// Computes the checkpoint entries for these segments.
pub(crate) fn compute(segments: &[Arc<Segment>]) -> Result<TxnIndexChecksums, LogFault> {
    let indexed = segments
        .iter()
        .filter(|segment| segment.txn_index.size_bytes() != 0);
    indexed
        .map(|segment| Ok((segment.base, segment.txn_index.checksum()?)))
        .collect()
}

pub(crate) fn write(disk: &dyn Disk, dir: &Path, checksums: &TxnIndexChecksums) -> Result<(), LogFault> {
    if checksums.is_empty() {
        return remove_if_exists(disk, &dir.join(TXN_INDEX_CHECKPOINT));
    }
    replace_unsynced(
        disk,
        &dir.join(TXN_INDEX_CHECKPOINT),
        format(checksums).as_bytes(),
    )
}

pub(crate) fn format(checksums: &TxnIndexChecksums) -> String {
    let mut text = String::new();
    for (base, IndexChecksum { size_bytes, crc }) in checksums {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{base} {size_bytes} {crc}");
    }
    text
}
