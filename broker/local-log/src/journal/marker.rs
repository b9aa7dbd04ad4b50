//! Journal markers: empty files in a partition's directory that allow the replay of a segment's journal entries.
//!
//! A log removes its marker before it changes the segment other than by an append. That works on a full disk, where no
//! entry could be written. A deleted or moved log takes its marker along.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};

use host::OpenMode;
use ids::Offset;

use crate::errors::LogFault;
use crate::files::{LogHost, file_name};

/// A marker, shared by its log and the journal.
#[derive(Debug)]
pub(crate) struct JournalMarker {
    /// Random, so that neither an earlier marker nor a client's record can pass for it.
    pub id: u64,
    /// The name of the partition's directory.
    pub log_name: String,
    /// The base offset of the segment.
    pub base: Offset,
    /// The offset below which the segment files themselves are durable. It is zero until the marker is durable.
    synced_end: AtomicI64,
}

impl JournalMarker {
    /// Creates the file of a new marker in a partition's directory, without syncing it.
    pub fn create(host: &LogHost, dir: &Path, base: Offset) -> Result<JournalMarker, LogFault> {
        let marker = JournalMarker {
            id: host.entropy.next_u64(),
            log_name: dir.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            base,
            synced_end: AtomicI64::new(0),
        };
        let path = marker_path(dir, base, marker.id);
        host.disk
            .open(&path, OpenMode::CreateOrWrite)
            .map_err(LogFault::io("create", &path))?;
        Ok(marker)
    }

    /// Returns the path of the file.
    pub fn path(&self, dir: &Path) -> PathBuf {
        marker_path(dir, self.base, self.id)
    }

    /// Returns true if a sync has covered the file.
    pub fn is_durable(&self) -> bool {
        self.is_synced_to(Offset(1))
    }

    /// Returns true if the records below `end` no longer depend on the journal.
    pub fn is_synced_to(&self, end: Offset) -> bool {
        end.0 <= self.synced_end.load(Ordering::Acquire)
    }

    /// Records a sync of the segments that began after the marker was created.
    pub fn on_synced(&self, end: Offset) {
        self.synced_end.fetch_max(end.0, Ordering::Release);
    }

    /// Lets the journal overwrite all entries of this marker.
    pub fn release(&self) {
        self.on_synced(Offset(i64::MAX));
    }
}

/// Every release removes files that end in `.tmp` when it opens a log, and Kafka ignores them.
pub(super) fn marker_path(dir: &Path, base: Offset, id: u64) -> PathBuf {
    dir.join(file_name(base, &format!(".{id:016x}.journal.tmp")))
}
