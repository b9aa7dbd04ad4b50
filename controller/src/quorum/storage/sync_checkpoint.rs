//! The sync checkpoint: a small synced file with the last vote and a lower bound on the synced entries. A store that is
//! behind its checkpoint has lost acknowledged data. No checksum can detect that if the tail was lost cleanly.
//! The file is named `metadata.floor`, so messages call it the floor file.
//!
//! Two slots are written alternately, so that one survives a torn write. The checkpoint must not be raised before the
//! store is synced, and must be lowered before the store is truncated.

use std::io;
use std::path::Path;
use std::sync::Arc;

use host::{Disk, File, OpenMode};

use super::corruption::classify_io_error;
use crate::quorum::types::{Vote, corrupt_data};

/// The slots are one disk block apart, so that a torn write cannot damage both.
const SLOT_STRIDE_BYTES: u64 = 4096;
const SLOT_BYTES: usize = 48;
const MAGIC: &[u8; 4] = b"MFL1";

/// The minimum that a store must contain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SyncCheckpoint {
    /// The last vote cast.
    pub vote: Option<Vote>,
    /// Every entry up to and including this index was synced.
    pub index: Option<u64>,
}

/// The file that keeps a [`SyncCheckpoint`].
#[derive(Debug)]
pub struct CheckpointFile {
    file: Arc<dyn File>,
    sequence: u64,
    current: SyncCheckpoint,
}

impl CheckpointFile {
    /// Opens or creates the file.
    ///
    /// # Errors
    /// `InvalidData` if the file is not empty and neither slot is valid; `Unsupported` if a newer release wrote it;
    /// otherwise I/O errors.
    pub fn open(disk: &dyn Disk, path: &Path) -> io::Result<CheckpointFile> {
        let file = disk
            .open(path, OpenMode::CreateOrWrite)
            .map_err(classify_io_error)?;
        let length = file.len()?;
        let mut newest: Option<(u64, SyncCheckpoint)> = None;
        for slot in 0..2 {
            let at = slot * SLOT_STRIDE_BYTES;
            if length < at + SLOT_BYTES as u64 {
                continue;
            }
            let mut bytes = [0; SLOT_BYTES];
            file.read_exact_at(&mut bytes, at)?;
            reject_newer_format(&bytes)?;
            if let Some((sequence, checkpoint)) = decode_slot(&bytes)
                && newest
                    .as_ref()
                    .is_none_or(|(newest_sequence, _)| *newest_sequence < sequence)
            {
                newest = Some((sequence, checkpoint));
            }
        }
        if newest.is_none() && length > 0 {
            return Err(corrupt_data("both slots of the floor file are corrupt"));
        }
        let fresh = newest.is_none();
        let (sequence, current) = newest.unwrap_or_default();
        let mut checkpoint_file = CheckpointFile {
            file,
            sequence,
            current,
        };
        if fresh {
            // Write both slots now, so that later writes do not change the file length.
            checkpoint_file.write(SyncCheckpoint::default())?;
            checkpoint_file.write(SyncCheckpoint::default())?;
            if let Some(dir) = path.parent() {
                disk.sync_dir(dir)?;
            }
        }
        Ok(checkpoint_file)
    }

    /// Returns the current checkpoint.
    pub fn current(&self) -> &SyncCheckpoint {
        &self.current
    }

    /// Returns true if the checkpoint file exists and is not empty. An empty file was never written, or lost its contents.
    ///
    /// # Errors
    /// I/O errors.
    pub fn is_written(disk: &dyn Disk, path: &Path) -> io::Result<bool> {
        match disk.open(path, OpenMode::Read) {
            Ok(file) => Ok(!file.is_empty()?),
            Err(fault) if fault.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(fault) => Err(classify_io_error(fault)),
        }
    }

    /// Rewrites both slots, so that the checkpoint that was read is certainly on disk.
    ///
    /// # Errors
    /// I/O errors.
    pub fn rewrite(&mut self) -> io::Result<()> {
        self.write(self.current.clone())?;
        self.write(self.current.clone())
    }

    /// Durably replaces the checkpoint, unless it is unchanged.
    ///
    /// # Errors
    /// I/O errors.
    pub fn set(&mut self, checkpoint: SyncCheckpoint) -> io::Result<()> {
        if checkpoint == self.current {
            return Ok(());
        }
        self.write(checkpoint)
    }

    fn write(&mut self, checkpoint: SyncCheckpoint) -> io::Result<()> {
        let sequence = self.sequence + 1;
        let at = (sequence % 2) * SLOT_STRIDE_BYTES;
        self.file.write_at(&encode_slot(sequence, &checkpoint), at)?;
        self.file.sync_data()?;
        self.sequence = sequence;
        self.current = checkpoint;
        Ok(())
    }
}

fn encode_slot(sequence: u64, checkpoint: &SyncCheckpoint) -> [u8; SLOT_BYTES] {
    let mut out = [0; SLOT_BYTES];
    out[..4].copy_from_slice(MAGIC);
    out[4..12].copy_from_slice(&sequence.to_be_bytes());
    if let Some(vote) = &checkpoint.vote {
        out[12] = 1 + u8::from(vote.committed);
        out[13..21].copy_from_slice(&vote.leader_id.term.to_be_bytes());
        out[21..29].copy_from_slice(&vote.leader_id.voted_for.to_be_bytes());
    }
    if let Some(index) = checkpoint.index {
        out[29] = 1;
        out[30..38].copy_from_slice(&index.to_be_bytes());
    }
    let crc = crc32c::crc32c(&out[..44]);
    out[44..].copy_from_slice(&crc.to_be_bytes());
    out
}

fn has_valid_checksum(bytes: &[u8; SLOT_BYTES]) -> bool {
    bytes.last_chunk::<4>() == Some(&crc32c::crc32c(&bytes[..44]).to_be_bytes())
}

/// Rejects a slot of a newer format. If it were treated as corruption, the directory would be replaced and its vote
/// forgotten (BC-042).
fn reject_newer_format(bytes: &[u8; SLOT_BYTES]) -> io::Result<()> {
    if !has_valid_checksum(bytes) || bytes.starts_with(MAGIC) {
        return Ok(());
    }
    let found = bytes[..4].escape_ascii();
    let known = MAGIC.escape_ascii();
    let reason = format!(
        "the floor file has format {found}, but this release reads only {known}; start the newer \
         release that wrote it"
    );
    Err(io::Error::new(io::ErrorKind::Unsupported, reason))
}

fn decode_slot(bytes: &[u8; SLOT_BYTES]) -> Option<(u64, SyncCheckpoint)> {
    let number = |at: usize| bytes[at..].first_chunk::<8>().copied().map(u64::from_be_bytes);
    if !has_valid_checksum(bytes) {
        return None;
    }
    let term = number(13)?;
    let node = number(21)?;
    let vote = match bytes[12] {
        0 => None,
        1 => Some(Vote::new(term, node)),
        _ => Some(Vote::new_committed(term, node)),
    };
    let index = (bytes[29] != 0).then(|| number(30)).flatten();
    Some((number(4)?, SyncCheckpoint { vote, index }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::OsDisk;

    #[test]
    fn the_checkpoint_survives_a_torn_write_of_either_slot() {
        for torn in 0..2_u64 {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("floor");
            let older = SyncCheckpoint {
                vote: Some(Vote::new(3, 1)),
                index: Some(7),
            };
            let newer = SyncCheckpoint {
                vote: Some(Vote::new_committed(4, 2)),
                index: Some(9),
            };
            let mut file = CheckpointFile::open(&OsDisk, &path).unwrap();
            file.set(older.clone()).unwrap();
            file.set(newer.clone()).unwrap();
            let newest_slot = file.sequence % 2;
            file.file.write_at(&[0xFF; 20], torn * SLOT_STRIDE_BYTES).unwrap();

            let reopened = CheckpointFile::open(&OsDisk, &path).unwrap();

            let expected = if torn == newest_slot { older } else { newer };
            assert_eq!(*reopened.current(), expected);
        }
    }

    #[test]
    fn checkpoint_file_without_a_valid_slot_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("floor");
        let file = CheckpointFile::open(&OsDisk, &path).unwrap();
        file.file.write_at(&[0xFF; 20], 0).unwrap();
        file.file.write_at(&[0xFF; 20], SLOT_STRIDE_BYTES).unwrap();

        assert_eq!(
            CheckpointFile::open(&OsDisk, &path).unwrap_err().kind(),
            io::ErrorKind::InvalidData
        );
    }
}
