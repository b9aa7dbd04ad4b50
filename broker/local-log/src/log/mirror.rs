//! Appending batches from another cluster at their own offsets.
//!
//! Only the header of a batch changes. It gets this cluster's leader epoch, and a producer ID from a range that this
//! cluster never allocates. This module must not copy or decompress records.

use std::io::IoSlice;

use bytes::Bytes;
use host::WallMs;
use ids::{LeaderEpoch, Offset, ProducerId};
use wire::batch::{Batch, BatchHeader, EndTxnMarker, HEADER_SIZE};

use super::Log;
use super::append::{FollowerAppendInfo, check_fetched};
use super::roll::Rolled;
use crate::errors::{AppendError, AppendRefusal};

/// Each batch takes two of the 1,024 buffers that one vectored write may have.
const BATCHES_PER_WRITE: usize = 512;

/// Returns the header that a source's batch has in a mirror's log, except for the leader epoch.
#[must_use]
pub fn mirrored_header(batch: &Batch) -> BatchHeader {
    let mut header = batch.header;
    if header.producer_id >= 0 {
        header.producer_id = ProducerId(header.producer_id).mirrored().0;
        header.update_length_and_checksum(&batch.bytes[HEADER_SIZE..]);
    }
    header
}

impl Log {
    /// Appends a source's batches as the leader. They may leave gaps, and no limit or producer state applies to them.
    ///
    /// # Errors
    /// As [`Log::append_as_follower`].
    pub fn append_mirrored(
        &mut self,
        batches: &Bytes,
        leader_epoch: LeaderEpoch,
        now: WallMs,
    ) -> Result<FollowerAppendInfo, AppendError> {
        let (mut stored, _) = check_fetched(batches, LeaderEpoch(i32::MAX))?;
        let log_end = self.bounds.log_end;
        if let Some((first, _)) = stored.first().filter(|(first, _)| first.base_offset < log_end.0) {
            let actual = Offset(first.base_offset);
            return Err(AppendRefusal::NotAtLogEnd { log_end, actual }.into());
        }
        let mut markers = Vec::new();
        for (header, position) in &mut stored {
            let bytes = batches.slice(*position as usize..*position as usize + header.size());
            let batch = Batch {
                header: *header,
                bytes,
            };
            *header = mirrored_header(&batch);
            header.partition_leader_epoch = leader_epoch.0;
            // Only the record of a marker is read from its batch. The producer comes from the stored header.
            markers.extend(header.attributes.is_control().then_some(batch));
        }
        let mut rolled = Rolled::No;
        let mut size_bytes = 0;
        let runs = self.split_by_segment(&stored);
        for run in runs
            .into_iter()
            .flat_map(|run| run.chunks(BATCHES_PER_WRITE))
            .filter(|run| !run.is_empty())
        {
            match self.append_with_new_headers(batches, run, &markers, now) {
                Ok(Rolled::Yes) => rolled = Rolled::Yes,
                Ok(Rolled::No) => {}
                Err(_) if size_bytes > 0 => break,
                Err(error) => return Err(error),
            }
            size_bytes += run.iter().map(|(header, _)| header.size() as u32).sum::<u32>();
        }
        Ok(FollowerAppendInfo {
            log_end: self.bounds.log_end,
            size_bytes,
            sync: self.sync_action(rolled),
        })
    }

    fn append_with_new_headers(
        &mut self,
        batches: &[u8],
        run: &[(BatchHeader, u32)],
        markers: &[Batch],
        now: WallMs,
    ) -> Result<Rolled, AppendError> {
        let heads: Vec<_> = run.iter().map(|(header, _)| header.to_bytes()).collect();
        let parts = run.iter().zip(&heads).flat_map(|((header, position), head)| {
            let records = &batches[*position as usize..][HEADER_SIZE..header.size()];
            [IoSlice::new(head), IoSlice::new(records)]
        });
        let relative: Vec<_> = run
            .iter()
            .map(|(header, position)| (*header, position - run[0].1))
            .collect();
        let marker_index = |offset| markers.partition_point(|marker| marker.header.base_offset < offset);
        let markers =
            &markers[marker_index(run[0].0.base_offset)..marker_index(run[run.len() - 1].0.base_offset + 1)];
        Ok(self.append_batches(&relative, &parts.collect::<Vec<_>>(), markers, now)?)
    }

    /// Returns the markers that abort the open transactions of mirrored producers. No coordinator of this cluster knows
    /// those producers.
    pub fn mirrored_abort_markers(&self) -> impl Iterator<Item = EndTxnMarker> {
        let open = self
            .open_transactions()
            .filter(|producer| producer.id.is_mirrored());
        open.map(|producer| EndTxnMarker {
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            committed: false,
            coordinator_epoch: producer.coordinator_epoch.map_or(0, |epoch| epoch.0),
        })
    }
}
