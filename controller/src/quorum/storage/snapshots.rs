//! Snapshots as files: a description and the records of an image, each with length and checksum.
//!
//! A snapshot is written under a temporary name, synced and renamed, so that whatever carries a final name is whole.
//! Must not know what a record means. Everything here blocks on the disk.
//!
//! `MRSNAP01`, then [frames](crate::frames): the description; offset, term and number of records;
//! then the records.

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
/// The newest, and the one before it for a reader that is still on its way.
const RETAINED_SNAPSHOTS: usize = 2;
/// What a snapshot that cannot be read is called, so that no other has to give way to it.
const DAMAGED_SUFFIX: &str = ".damaged";
/// Pause between two attempts at what the disk or the process lacked something for.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
/// Who waits long is told of again after so many.
const ATTEMPTS_PER_WARNING: u32 = 60;

/// The records that an image adds up from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotContents {
    /// The image's next offset.
    pub next_offset: i64,
    /// Term of the batch before it.
    pub last_term: u64,
    /// Encoded records, in dump order.
    pub records: Vec<Bytes>,
}

/// A whole snapshot on disk.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    /// Where it lies.
    pub path: PathBuf,
}

/// A snapshot with what it stands for and holds.
pub type LoadedSnapshot = (SnapshotMeta, SnapshotFile, SnapshotContents);

/// Where work that blocks on the disk is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockingMode {
    /// On threads of their own, off the runtime's workers.
    Threads,
    /// Where it comes up: for a disk in memory, whose simulation no thread may disturb.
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
    /// Opens the directory and clears away what was never finished.
    ///
    /// # Errors
    /// The disk's.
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

    /// Does what blocks on the disk.
    ///
    /// # Errors
    /// The work's; also when it panicked.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        match self.mode {
            BlockingMode::Inline => work(),
            BlockingMode::Threads => tokio::task::spawn_blocking(work)
                .await
                .unwrap_or_else(|error| Err(io::Error::other(error))),
        }
    }

    /// Does what blocks on the disk, and does it again for as long as the disk or this process lacks something for it:
    /// whoever waits is the consensus library, which ends at the first error.
    ///
    /// # Errors
    /// The work's, when it speaks of damage.
    pub async fn blocking_with_retry<T: Send + 'static>(
        &self,
        work: impl Fn(&SnapshotStore) -> io::Result<T> + Send + Sync + 'static,
    ) -> io::Result<T> {
        let work = Arc::new(work);
        let mut attempts = 0_u32;
        loop {
            let (snapshots, attempt) = (self.clone(), work.clone());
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

    /// The size of the newest snapshot; 0 if there is none.
    pub async fn latest_size_bytes(&self) -> u64 {
        let (disk, dir) = (self.disk.clone(), self.dir.clone());
        let listed = self.blocking(move || disk.list(&dir)).await.unwrap_or_default();
        let newest = listed.iter().rfind(|entry| entry.name.ends_with(SUFFIX));
        newest.map_or(0, |entry| entry.size_bytes)
    }

    /// The disk that it lies on.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// The newest snapshot that can be read, if there is any. It is on the disk then, whatever an earlier process was told
    /// about that; newer ones that cannot be read are kept under another name.
    ///
    /// # Errors
    /// `InvalidData` if there are snapshots and none can be read; the disk's otherwise.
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
    /// The disk's; no snapshot is then there.
    pub fn write(&self, meta: &SnapshotMeta, contents: &SnapshotContents) -> io::Result<SnapshotFile> {
        let temp_path = self.temp_path("own");
        let written = self.write_to(&temp_path, meta, contents);
        if let Err(fault) = written {
            // What it took is given back first; the older snapshot serves nobody who could not take the newest.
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

    /// Gives a whole, synced file its final name and drops the snapshots that are older than the last two.
    ///
    /// # Errors
    /// The disk's.
    pub fn finalize(&self, meta: &SnapshotMeta, from: &Path) -> io::Result<SnapshotFile> {
        let path = self.dir.join(file_name(meta));
        // An attempt that failed may have come as far as the name.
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

    /// Where a snapshot that comes from elsewhere is put together.
    pub fn temp_path(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.incoming"))
    }

    /// Drops a file that was put together and did not become a snapshot, if it is still there.
    ///
    /// # Errors
    /// The disk's.
    pub fn discard(&self, temp_path: &Path) -> io::Result<()> {
        match self.disk.remove_file(temp_path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    /// Reads a snapshot file whole.
    ///
    /// # Errors
    /// `InvalidData` if it is not exactly what was written; the disk's otherwise.
    pub fn read(&self, path: &Path) -> io::Result<(SnapshotMeta, SnapshotContents)> {
        read(self.disk.as_ref(), path)
    }

    /// Final names, oldest first: zero-padded index and term sort as numbers do.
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

        let (probe, _, current) = snapshots(dir.path()).load_latest().unwrap().unwrap();

        assert_eq!((probe, current), (meta(2, 100), contents(100)));
        assert_eq!(snapshots(dir.path()).names().unwrap().len(), RETAINED_SNAPSHOTS);
    }

    #[test]
    fn damaged_snapshot_falls_back_to_the_previous_one() {
        let dir = tempfile::tempdir().unwrap();
        snapshots(dir.path()).write(&meta(2, 5), &contents(5)).unwrap();
        let newest = snapshots(dir.path()).write(&meta(2, 9), &contents(9)).unwrap();
        let file = OsDisk.open(&newest.path, OpenMode::Write).unwrap();
        file.set_len(file.len().unwrap() - 1).unwrap();

        let (probe, _, current) = snapshots(dir.path()).load_latest().unwrap().unwrap();

        assert_eq!((probe, current), (meta(2, 5), contents(5)));
    }

    /// The consensus library ends at the first error, and the controller with it.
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

        let refused = snapshots(dir.path()).load_latest().unwrap_err();

        assert_eq!(refused.kind(), io::ErrorKind::InvalidData);
    }
}
