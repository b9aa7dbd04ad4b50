//! The records of a diskless partition that its next leader would read from write-ahead logs (WALs).

use ids::{LeaderEpoch, Offset, PartitionId};
use metadata::image::Image;
use metadata::remote_log::RemoteLog;
use metadata::wal::WalId;

use super::tail::{ObjectPlace, Piece, Tail};
use crate::format::WalDirectory;
use crate::keys::parse_wal_object;

/// The slices of one partition in the WALs that a takeover would read.
#[derive(Debug)]
pub(crate) struct WalRecords {
    partition: PartitionId,
    log: RemoteLog,
    pieces: Vec<Piece>,
}

impl WalRecords {
    pub(crate) fn new(image: &Image, partition: PartitionId) -> Self {
        Self {
            partition,
            log: image.remote.log(partition),
            pieces: Vec::new(),
        }
    }

    /// Returns the place of a listed object, if a takeover would read it.
    pub(crate) fn needed_object(&self, image: &Image, key: &str, size_bytes: u64) -> Option<ObjectPlace> {
        let (wal, number) = parse_wal_object(key)?;
        let object = ObjectPlace {
            closed_at: None,
            wal,
            number,
        };
        (size_bytes > 0 && is_needed(image, self.partition, wal, number)).then_some(object)
    }

    /// Adds the slices that the start of an object lists. A damaged object contributes nothing.
    pub(crate) fn add(&mut self, object: ObjectPlace, start: &[u8]) {
        let Ok(directory) = WalDirectory::decode(start) else {
            return;
        };
        for (slice, positions) in directory.0 {
            if slice.partition == self.partition {
                self.pieces.push(Piece {
                    object,
                    positions,
                    slice,
                    bytes: None,
                });
            }
        }
    }

    /// Returns the offset up to which the WALs continue a remote log that ends at `end`.
    pub(crate) fn continue_from(&self, end: Offset, last_epoch: Option<LeaderEpoch>) -> Offset {
        let log = RemoteLog {
            end,
            last_epoch: last_epoch.max(self.log.last_epoch),
            ..self.log
        };
        let Ok(tail) = Tail::new(log, self.pieces.clone()) else {
            return end;
        };
        match tail.pieces.last() {
            Some(piece) => piece.slice.offsets.end,
            None => tail.restart_at.unwrap_or(end),
        }
    }
}

fn is_needed(image: &Image, partition: PartitionId, wal: WalId, number: u64) -> bool {
    let state = image.wal.logs.get(&wal);
    if state.is_some_and(|state| number < state.first_live) {
        return false;
    }
    let predates_rollback = image
        .rollback
        .last
        .is_some_and(|rollback| wal.opened_at < rollback.raised_to.next_offset);
    state.is_some_and(|state| state.pending.contains(&partition))
        || (predates_rollback && image.has_lost_wals(partition))
}
