//! Chooses the slices that continue each remote log, and the order in which a takeover downloads them.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use ids::{MetadataOffset, Offset};
use local_log::BatchBuffer;
use metadata::remote_log::RemoteLog;
use metadata::wal::WalId;

use crate::format::WalSlice;

/// An object of a WAL. A partition's records are in the order of these, unless a rollback has lost `closed_at`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectPlace {
    pub closed_at: Option<MetadataOffset>,
    pub wal: WalId,
    pub number: u64,
}

/// A slice in the store. Its `offsets` shrink to the part that is needed.
#[derive(Clone, Debug)]
pub(crate) struct Piece {
    pub object: ObjectPlace,
    pub positions: Range<u64>,
    pub slice: WalSlice,
    /// The bytes at these positions, if they came with the directory.
    pub bytes: Option<Bytes>,
}

/// The records of one partition that only WALs have.
#[derive(Debug)]
pub(crate) struct Tail {
    /// The offset at which the log starts again, because all earlier records were deleted.
    pub restart_at: Option<Offset>,
    /// The WAL may know a newer log start offset than the pointer.
    pub log_start: Offset,
    pub pieces: Vec<Piece>,
}

/// One request, and the pieces in it. The range is empty if every piece already has its bytes.
#[derive(Debug)]
pub(super) struct Read {
    pub object: ObjectPlace,
    pub range: Range<u64>,
    pub pieces: Vec<Piece>,
}

impl Tail {
    /// # Errors
    /// The committed offsets that neither the remote log nor a WAL has.
    pub(crate) fn new(log: RemoteLog, mut found: Vec<Piece>) -> Result<Self, Range<Offset>> {
        found.retain(|piece| log.last_epoch <= Some(piece.slice.leader_epoch));
        found.sort_by_key(|piece| (piece.slice.leader_epoch, piece.slice.offsets.start));
        let committed = found
            .last()
            .map(|piece| piece.slice.committed.clone())
            .unwrap_or_default();
        let flushed_end = log.start.max(log.end);
        let mut end = flushed_end;
        // A rollback can lose the commit of a log start offset beyond the remote log.
        for start in [flushed_end, flushed_end.max(committed.start)] {
            let pieces = chain(start, &found);
            end = pieces.last().map_or(start, |piece| piece.slice.offsets.end);
            if committed.end <= end {
                return Ok(Self {
                    restart_at: (flushed_end < start).then_some(start),
                    log_start: log.start.max(committed.start),
                    pieces,
                });
            }
        }
        Err(end..committed.end)
    }
}

/// Returns the longest unbroken log from `start`. A leader epoch truncates what earlier ones have beyond its start.
fn chain(start: Offset, sorted: &[Piece]) -> Vec<Piece> {
    let mut chain: Vec<Piece> = Vec::new();
    for piece in sorted {
        let WalSlice {
            leader_epoch,
            epoch_start,
            offsets,
            ..
        } = &piece.slice;
        while let Some(last) = chain.last_mut()
            && last.slice.leader_epoch < *leader_epoch
            && *epoch_start < last.slice.offsets.end
        {
            last.slice.offsets.end = *epoch_start;
            chain.pop_if(|piece| piece.slice.offsets.is_empty());
        }
        let end = chain.last().map_or(start, |piece| piece.slice.offsets.end);
        if offsets.contains(&end) {
            let mut needed = piece.clone();
            needed.slice.offsets.start = end;
            chain.push(needed);
        }
    }
    chain
}

/// Groups the pieces of all partitions by object, and keeps each partition's order.
pub(super) fn plan_reads(tails: Vec<Vec<Piece>>) -> Vec<Read> {
    let mut by_first_object: BTreeMap<ObjectPlace, Vec<VecDeque<Piece>>> = BTreeMap::new();
    let mut reads = Vec::new();
    let mut unfiled: Vec<VecDeque<Piece>> = tails.into_iter().map(VecDeque::from).collect();
    loop {
        for tail in unfiled.into_iter().filter(|tail| !tail.is_empty()) {
            by_first_object.entry(tail[0].object).or_default().push(tail);
        }
        let Some((object, mut tails)) = by_first_object.pop_first() else {
            return reads;
        };
        let mut pieces = Vec::new();
        for tail in &mut tails {
            let count = tail.iter().take_while(|piece| piece.object == object).count();
            pieces.extend(tail.drain(..count));
        }
        let missing = pieces.iter().filter(|piece| piece.bytes.is_none());
        let positions = missing.map(|piece| piece.positions.clone());
        let range = positions
            .reduce(|one, other| one.start.min(other.start)..one.end.max(other.end))
            .unwrap_or_default();
        reads.push(Read {
            object,
            range,
            pieces,
        });
        unfiled = tails;
    }
}

impl Read {
    /// Returns the needed batches of a piece from the downloaded range, or `None` if they are damaged.
    pub(super) fn batches(&self, piece: &Piece, downloaded: &Bytes) -> Option<Bytes> {
        let bytes = match &piece.bytes {
            Some(bytes) => bytes.clone(),
            None => {
                let start = (piece.positions.start - self.range.start) as usize;
                let end = (piece.positions.end - self.range.start) as usize;
                downloaded.slice_ref(downloaded.get(start..end)?)
            }
        };
        if crc32c::crc32c(&bytes) != piece.slice.crc {
            return None;
        }
        let buffer = BatchBuffer(bytes);
        let position = |offset: Offset| {
            buffer
                .headers()
                .find(|(_, header)| offset.0 <= header.last_offset())
                .map_or(buffer.0.len(), |(position, _)| position)
        };
        Some(
            buffer
                .0
                .slice(position(piece.slice.offsets.start)..position(piece.slice.offsets.end)),
        )
    }
}
