//! A backup of the metadata: the image at one offset, and the cluster that it belongs to.
//!
//! `format` has the file format, and `error` the reasons why a file cannot be used.

mod error;
mod format;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use ids::Term;

use metadata::codec::DecodeError;
use metadata::image::Image;
use metadata::record::Record;
use metadata::rollback::recovery_term;
use metadata::snapshot::SnapshotHeader;

pub use error::BackupError;
pub use format::{PREAMBLE_BYTES, file_size_bytes};

/// The contents of a backup file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    pub cluster_id: String,
    /// Empty if the cluster has no founding ID.
    pub founding_id: String,
    /// The release of the program that took the backup.
    pub release: String,
    /// The time at which it was taken, in milliseconds since 1970.
    pub created_ms: i64,
    pub position: SnapshotHeader,
    /// The records of a snapshot. They stay encoded, so that any release can back up the records of a later one.
    pub records: Vec<Bytes>,
}

impl Backup {
    /// Replays the records.
    ///
    /// # Errors
    /// This release does not know a record, or the records are inconsistent.
    pub fn image(&self) -> Result<Image, BackupError> {
        let mut undecodable: Option<DecodeError> = None;
        let records = self.records.iter().map_while(|bytes| {
            Record::decode(bytes)
                .map_err(|error| undecodable = Some(error))
                .ok()
        });
        let image = Image::from_snapshot(self.position, records);
        match undecodable {
            Some(error) => Err(error.to_string()),
            None => image.map_err(|error| error.to_string()),
        }
        .map_err(|reason| BackupError::NotReplayable {
            release: self.release.clone(),
            reason,
        })
    }

    /// Returns true if this backup continues the history of `earlier`, which may then be deleted.
    ///
    /// Controllers that lose their disks bootstrap an empty cluster, possibly with the same cluster ID. A scheduled
    /// backup of that cluster must not displace the backups that the operator is about to need.
    #[must_use]
    pub fn supersedes(&self, earlier: &Backup) -> bool {
        let was_restored = recovery_term(Term(0), 0) <= self.position.last_term;
        // A restored quorum keeps the backup's term until it writes its first batch.
        let is_unchanged = self.position == earlier.position && self.records == earlier.records;
        self.cluster_id == earlier.cluster_id
            && (self.founding_id == earlier.founding_id || was_restored || is_unchanged)
            && earlier.order() <= self.order()
    }

    /// Returns a key that sorts the backups of one cluster from oldest to newest, whatever the clocks showed.
    #[must_use]
    pub fn order(&self) -> (u64, i64) {
        (self.position.last_term.0, self.position.next_offset.0)
    }
}
