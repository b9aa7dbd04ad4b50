//! Builds the next WAL object from the local logs, so that records which wait for the store take no memory.

use std::ops::Range;

use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId};
use local_log::ReadView;

use crate::format::{WalObject, WalSlice};

/// The unwritten records of one partition.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub epoch_start: Offset,
    pub offsets: Range<Offset>,
    pub log: ReadView,
}

/// The records that may go into one object, in order of priority.
#[derive(Clone, Debug)]
pub struct EncodeJob {
    pub(super) sources: Vec<Source>,
    pub(super) max_bytes: u32,
}

impl EncodeJob {
    /// Reads the logs. This blocks, and may run on any thread.
    pub fn run(self) -> WalObject {
        let mut parts = Vec::new();
        let mut unreadable = Vec::new();
        let mut free_bytes = self.max_bytes;
        for mut source in self.sources {
            while free_bytes > 0 && !source.offsets.is_empty() {
                match source.read(free_bytes) {
                    Ok((slice, batches)) => {
                        free_bytes = free_bytes.saturating_sub(slice.size_bytes);
                        source.offsets.start = slice.offsets.end;
                        parts.push((slice, batches));
                    }
                    Err(reason) => {
                        unreadable.push((source.partition, source.leader_epoch, reason));
                        break;
                    }
                }
            }
        }
        WalObject {
            unreadable,
            ..WalObject::new(parts)
        }
    }
}

impl Source {
    fn read(&self, max_bytes: u32) -> Result<(WalSlice, Bytes), String> {
        let bounds = self.log.bounds();
        let (batches, end) = self
            .log
            .read_verified(self.offsets.clone(), max_bytes)
            .map_err(|fault| fault.to_string())?;
        if batches.is_empty() {
            return Err(format!("the log has no batch at offset {}", self.offsets.start));
        }
        let slice = WalSlice {
            partition: self.partition,
            leader_epoch: self.leader_epoch,
            epoch_start: self.epoch_start,
            committed: bounds.log_start..bounds.high_watermark,
            offsets: self.offsets.start..end,
            size_bytes: batches.len() as u32,
            crc: crc32c::crc32c(&batches),
        };
        Ok((slice, batches))
    }
}
