//! Snapshot files: a header and the records of an image, each with a length and a checksum.
//!
//! A snapshot is written under a temporary name, synced and renamed, so a file with a final name is complete. Must not
//! interpret a record. All functions here block on disk I/O.
//!
//! The format is `MRSNAP01`, then [frames](crate::frames): the Raft metadata; the offset, term and record count; then
//! the records.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use host::{Disk, EntryKind, OpenMode};

use super::corruption::{classify_io_error, is_disk_full, operator_hint};
use super::rewrite_files::rewrite_file;
use crate::frames::{FrameReader, FrameWriter};
use crate::quorum::types::{SnapshotMeta, corrupt_data, decode_snapshot_meta, encode_snapshot_meta};

const MAGIC: &[u8; 8] = b"MRSNAP01";
const SUFFIX: &str = ".snapshot";
/// The newest snapshot, and the previous one for a reader that is still using it.
const RETAINED_SNAPSHOTS: usize = 2;
/// The suffix for an unreadable snapshot, so that it does not count toward the retained ones.
const DAMAGED_SUFFIX: &str = ".damaged";
/// The pause between retries after an I/O or resource error.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
/// The warning is repeated after this many attempts.
const ATTEMPTS_PER_WARNING: u32 = 60;

/// The encoded contents of an image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotContents {
    /// The image's next offset.
    pub next_offset: i64,
    /// The term of the last batch.
    pub last_term: u64,
    /// Encoded records, in snapshot order.
    pub records: Vec<Bytes>,
}

/// A complete snapshot on disk.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    pub path: PathBuf,
}

/// A snapshot's Raft metadata, file and contents.
pub type LoadedSnapshot = (SnapshotMeta, SnapshotFile, SnapshotContents);

/// The place where blocking disk I/O runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockingMode {
    /// On the runtime's blocking threads.
    Threads,
    /// On the calling task, for simulations with an in-memory disk, which must not use threads.
    Inline,
}

/// The directory of snapshots of one node.
#[derive(Clone, Debug)]
pub struct SnapshotStore {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    mode: BlockingMode,
}

impl SnapshotStore {
    /// Opens the directory and deletes unfinished snapshots.
    ///
    /// # Errors
    /// I/O errors.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path, work: BlockingMode) -> io::Result<SnapshotStore> {
        disk.create_dir_all(dir).map_err(classify_io_error)?;
        for entry in disk.list(dir).map_err(classify_io_error)? {
            if entry.name.ends_with(".incoming") && entry.kind == EntryKind::File {
                disk.remove_file(&dir.join(entry.name))?;
            }
        }
        Ok(SnapshotStore {
            disk,
            dir: dir.to_owned(),
            mode: work,
        })
    }

    /// Runs blocking disk I/O.
    ///
    /// # Errors
    /// The error from `work`.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        match self.mode {
            BlockingMode::Inline => work(),
            BlockingMode::Threads => task::run_blocking(work).await,
        }
    }

    /// Runs blocking disk I/O, and retries on I/O and resource errors, because the caller is openraft, which stops at
    /// the first error.
    ///
    /// # Errors
    /// The error from `work`, if it indicates corruption.
    pub async fn blocking_with_retry<T: Send + 'static>(
        &self,
        work: impl Fn(&SnapshotStore) -> io::Result<T> + Send + Sync + 'static,
    ) -> io::Result<T> {
        let work = Arc::new(work);
        let mut attempts = 0_u32;
        loop {
            let snapshots = self.clone();
            let attempt = work.clone();
            let fault = match self.blocking(move || attempt(&snapshots)).await {
                Err(fault) if fault.kind() != io::ErrorKind::InvalidData => fault,
                done => return done,
            };
            if attempts.is_multiple_of(ATTEMPTS_PER_WARNING) {
                let next_step = operator_hint(&fault);
                tracing::warn!(%fault, next_step, "cannot write a metadata snapshot; retrying");
            }
            attempts += 1;
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Returns the size of the newest snapshot, or 0 if there is none.
    pub async fn latest_size_bytes(&self) -> u64 {
        let disk = self.disk.clone();
        let dir = self.dir.clone();
        let listed = self.blocking(move || disk.list(&dir)).await.unwrap_or_default();
        let newest = listed.iter().rfind(|entry| entry.name.ends_with(SUFFIX));
        newest.map_or(0, |entry| entry.size_bytes)
    }

    /// Returns the disk that holds the snapshots.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Loads the newest readable snapshot, if any. It is durable afterwards, even if an earlier process's fsync failed.
    /// Newer unreadable snapshots are renamed and kept.
    ///
    /// # Errors
    /// `InvalidData` if snapshots exist and none is readable; otherwise I/O errors.
    pub fn load_latest(&self) -> io::Result<Option<LoadedSnapshot>> {
        let mut unreadable = Vec::new();
        for name in self.names()?.into_iter().rev() {
            let path = self.dir.join(&name);
            match read(self.disk.as_ref(), &path) {
                Ok((meta, contents)) => {
                    for damaged in unreadable {
                        let kept_as = self.dir.join(format!("{damaged}{DAMAGED_SUFFIX}"));
                        self.disk.rename(&self.dir.join(damaged), &kept_as)?;
                    }
                    rewrite_file(self.disk.as_ref(), &path)?;
                    self.disk.sync_dir(&self.dir)?;
                    return Ok(Some((meta, SnapshotFile { path }, contents)));
                }
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    tracing::warn!(snapshot = name, %error, "a snapshot cannot be read");
                    unreadable.push(name);
                }
                Err(error) => return Err(error),
            }
        }
        match unreadable.first() {
            None => Ok(None),
            Some(name) => Err(corrupt_data(&format!(
                "no snapshot is readable; the newest is {name}"
            ))),
        }
    }

    /// Writes a snapshot and gives it its final name.
    ///
    /// # Errors
    /// I/O errors. No snapshot is created in that case.
    pub fn write(&self, meta: &SnapshotMeta, contents: &SnapshotContents) -> io::Result<SnapshotFile> {
        let temp_path = self.temp_path("own");
        let written = self.write_to(&temp_path, meta, contents);
        if let Err(fault) = written {
            // Free the partial file first. On a full disk also drop the older snapshot, since readers can use the
            // newest.
            self.discard(&temp_path)?;
            if is_disk_full(&fault) {
                self.retain_latest(1)?;
            }
            return Err(fault);
        }
        self.finalize(meta, &temp_path)
    }

    fn write_to(&self, temp_path: &Path, meta: &SnapshotMeta, contents: &SnapshotContents) -> io::Result<()> {
        let mut out = FrameWriter::create(self.disk.open(temp_path, OpenMode::CreateOrWrite)?, MAGIC)?;
        out.write_frame(&encode_snapshot_meta(meta))?;
        let mut position = BytesMut::new();
        position.put_i64(contents.next_offset);
        position.put_u64(contents.last_term);
        position.put_u64(contents.records.len() as u64);
        out.write_frame(&position)?;
        for record in &contents.records {
            out.write_frame(record)?;
        }
        out.sync()
    }

    /// Gives a complete, synced file its final name, and deletes all but the two newest snapshots.
    ///
    /// # Errors
    /// I/O errors.
    pub fn finalize(&self, meta: &SnapshotMeta, from: &Path) -> io::Result<SnapshotFile> {
        let path = self.dir.join(file_name(meta));
        // A failed attempt may already have renamed the file.
        if self.disk.exists(from)? {
            self.disk.rename(from, &path)?;
        }
        self.disk.sync_dir(&self.dir)?;
        self.retain_latest(RETAINED_SNAPSHOTS)?;
        Ok(SnapshotFile { path })
    }

    fn retain_latest(&self, count: usize) -> io::Result<()> {
        for old in self.names()?.iter().rev().skip(count) {
            self.disk.remove_file(&self.dir.join(old))?;
        }
        Ok(())
    }

    /// Returns the temporary path for a snapshot that is being written or received.
    pub fn temp_path(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.incoming"))
    }

    /// Deletes a temporary snapshot file if it still exists.
    ///
    /// # Errors
    /// I/O errors.
    pub fn discard(&self, temp_path: &Path) -> io::Result<()> {
        match self.disk.remove_file(temp_path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    /// Reads a whole snapshot file.
    ///
    /// # Errors
    /// `InvalidData` if the file is corrupt; otherwise I/O errors.
    pub fn read(&self, path: &Path) -> io::Result<(SnapshotMeta, SnapshotContents)> {
        read(self.disk.as_ref(), path)
    }

    /// Returns the final names, oldest first. The zero-padded index and term sort numerically.
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = self.disk.list(&self.dir)?;
        Ok(entries
            .into_iter()
            .map(|entry| entry.name)
            .filter(|name| name.ends_with(SUFFIX))
            .collect())
    }
}

fn file_name(meta: &SnapshotMeta) -> String {
    let (term, index) = meta
        .last_log_id
        .map_or((0, 0), |id| (id.leader_id.term, id.index));
    format!("{index:020}-{term:010}{SUFFIX}")
}

fn read(disk: &dyn Disk, path: &Path) -> io::Result<(SnapshotMeta, SnapshotContents)> {
    let file = disk.open(path, OpenMode::Read).map_err(classify_io_error)?;
    let mut frames = FrameReader::open(file, MAGIC).map_err(classify_read_error)?;
    let mut frame = || frames.read_frame().map_err(classify_read_error);
    let meta = decode_snapshot_meta(&frame()?)?;
    let position = frame()?;
    let word = |from: usize| {
        let bytes = position.get(from..).and_then(|rest| rest.first_chunk::<8>());
        bytes
            .copied()
            .ok_or_else(|| corrupt_data("the snapshot has no valid position header"))
    };
    let next_offset = i64::from_be_bytes(word(0)?);
    let last_term = u64::from_be_bytes(word(8)?);
    let count = u64::from_be_bytes(word(16)?);
    let mut records = Vec::new();
    for _ in 0..count {
        records.push(frame()?);
    }
    if !frames.is_at_end() {
        return Err(corrupt_data("the snapshot has trailing bytes"));
    }
    let contents = SnapshotContents {
        next_offset,
        last_term,
        records,
    };
    Ok((meta, contents))
}

fn classify_read_error(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => corrupt_data("the snapshot is truncated"),
        _ => classify_io_error(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::types::{CommittedLeader, LogId};
    use host::{OsDisk, SimDisk};

    fn snapshots(dir: &Path) -> SnapshotStore {
        SnapshotStore::open(Arc::new(OsDisk), dir, BlockingMode::Threads).unwrap()
    }

    fn meta(term: u64, index: u64) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: Some(LogId::new(CommittedLeader::new(term), index)),
            ..SnapshotMeta::default()
        }
    }

    fn contents(marker: u8) -> SnapshotContents {
        SnapshotContents {
            next_offset: i64::from(marker),
            last_term: 3,
            records: vec![Bytes::from(vec![marker; 700]), Bytes::new()],
        }
    }

    #[test]
    fn the_newest_snapshot_is_found_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        for index in [5, 9, 100] {
            let marker = u8::try_from(index).unwrap();
            snapshots(dir.path())
                .write(&meta(2, index), &contents(marker))
                .unwrap();
        }

        let (loaded_meta, _, loaded_contents) = snapshots(dir.path()).load_latest().unwrap().unwrap();

        assert_eq!((loaded_meta, loaded_contents), (meta(2, 100), contents(100)));
        assert_eq!(snapshots(dir.path()).names().unwrap().len(), RETAINED_SNAPSHOTS);
    }

    #[test]
    fn damaged_snapshot_falls_back_to_the_previous_one() {
        let dir = tempfile::tempdir().unwrap();
        snapshots(dir.path()).write(&meta(2, 5), &contents(5)).unwrap();
        let newest = snapshots(dir.path()).write(&meta(2, 9), &contents(9)).unwrap();
        let file = OsDisk.open(&newest.path, OpenMode::Write).unwrap();
        file.set_len(file.len().unwrap() - 1).unwrap();

        let (loaded_meta, _, loaded_contents) = snapshots(dir.path()).load_latest().unwrap().unwrap();

        assert_eq!((loaded_meta, loaded_contents), (meta(2, 5), contents(5)));
    }

    /// openraft stops at the first error, and the controller exits with it.
    #[tokio::test(start_paused = true)]
    async fn snapshot_write_is_retried_until_disk_space_is_available() {
        let disk = SimDisk::new();
        let dir = Path::new("/log/snapshots");
        let snapshots = SnapshotStore::open(Arc::new(disk.clone()), dir, BlockingMode::Inline).unwrap();
        disk.set_capacity(Some(100));
        let writing = snapshots
            .blocking_with_retry(|snapshots: &SnapshotStore| snapshots.write(&meta(2, 5), &contents(5)));
        let room = async {
            tokio::time::sleep(Duration::from_secs(90)).await;
            assert_eq!(snapshots.names().unwrap(), [""; 0]);
            disk.set_capacity(None);
        };

        let (written, ()) = tokio::join!(writing, room);

        written.unwrap();
        assert_eq!(snapshots.load_latest().unwrap().unwrap().2, contents(5));
    }

    #[test]
    fn snapshots_that_are_folders_or_empty_are_damaged() {
        let dir = tempfile::tempdir().unwrap();
        OsDisk
            .create_dir_all(&dir.path().join("00000000000000000009-0000000002.snapshot"))
            .unwrap();
        OsDisk
            .open(
                &dir.path().join("00000000000000000007-0000000002.snapshot"),
                OpenMode::CreateNew,
            )
            .unwrap();

        let error = snapshots(dir.path()).load_latest().unwrap_err();

        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }
}
