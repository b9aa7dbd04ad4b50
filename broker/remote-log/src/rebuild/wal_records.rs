//! Finds the records of a diskless partition that its next leader reads from write-ahead logs (WALs). This module only reads.

use ids::{LeaderEpoch, Offset, PartitionId};
use metadata::image::Image;
use metadata::remote_log::RemoteLog;
use metadata::wal::WalId;

use super::client::{RebuildClient, RebuildError, read_object_start};
use crate::format::{WalDirectory, directory_bytes};
use crate::keys::{WAL, parse_wal_object};
use crate::wal::{ObjectPlace, Piece, Tail};

/// The slices of one partition in the WALs that a takeover would read.
pub(super) struct WalRecords {
    log: RemoteLog,
    pieces: Vec<Piece>,
}

impl WalRecords {
    /// An object that is missing or damaged contributes nothing.
    pub(super) fn find(
        client: &mut dyn RebuildClient,
        image: &Image,
        partition: PartitionId,
    ) -> Result<Self, RebuildError> {
        let mut pieces = Vec::new();
        for (key, size_bytes) in client.list(WAL)? {
            let Some((wal, number)) = parse_wal_object(&key) else {
                continue;
            };
            if size_bytes == 0 || !is_needed(image, partition, wal, number) {
                continue;
            }
            let start = read_object_start(client, &key, directory_bytes)?;
            let Some(Ok(directory)) = start.map(|start| WalDirectory::decode(&start)) else {
                continue;
            };
            let object = ObjectPlace {
                closed_at: None,
                wal,
                number,
            };
            for (slice, positions) in directory.0 {
                if slice.partition == partition {
                    pieces.push(Piece {
                        object,
                        positions,
                        slice,
                        bytes: None,
                    });
                }
            }
        }
        let log = image.remote.log(partition);
        Ok(Self { log, pieces })
    }

    /// Returns the offset up to which the WALs continue a remote log that ends at `end`.
    pub(super) fn continue_from(&self, end: Offset, last_epoch: Option<LeaderEpoch>) -> Offset {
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
