//! The durable store on sled. Crash tests led to these workarounds:
//!
//! - `flush` in sled 0.34 never calls `fsync`, so a second handle on its file does after every flush;
//! - the next segment is preallocated, in case another process fills the disk;
//! - values above a quarter segment go to files that are never synced, so segments are 4 MiB and values at most 16 KiB;
//! - only writes to one tree are atomic, so the log and the small values share a tree, with different key prefixes;
//! - a damaged tail can open with gaps, so every entry has a length and a checksum, and indexes must be contiguous;
//! - a store that failed, or is far larger than its contents, is rebuilt (see `sled_dir`).
//!
//! Log keys are `l`, the first index and the part (big-endian `u64`, `u32`). The concatenated parts of one first index
//! are a sequence of frames, `[length u32][crc32c u32][entry]`. The key of a small value is `m` and its name.
//!
//! This module must not be called from an async task: every call may block on the disk.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use host::{Disk, File, OpenMode};

use super::corruption::classify_io_error;
use super::log_backend::{
    COMMITTED, LoadedLog, LogBackend, LogContents, MetaKey, PURGED, VOTE, WriteBatch, check_contiguous,
};
use super::reserve::DiskReserve;
use super::rewrite_files::rewrite_dir;
use super::sled_dir::{self, SEGMENT_BYTES, call_sled};
use crate::quorum::types::corrupt_data;

const VALUE_BYTES_MAX: usize = 16 * 1024;
const FRAME_HEADER_BYTES: usize = 8;
/// A new store is filled in batches of about this size.
const BATCH_BYTES: usize = 1024 * 1024;
const LOG: u8 = b'l';
const META: u8 = b'm';

/// A [`LogBackend`] on sled.
pub struct SledBackend {
    // Dropped before `file`, because closing sled writes to it.
    tree: sled::Tree,
    db: sled::Db,
    file: Arc<dyn File>,
    /// First index of every chunk, with its last index and its number of parts.
    chunks: BTreeMap<u64, Chunk>,
    /// The last observed file length. `allocated` is the preallocated length.
    length: u64,
    allocated: u64,
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    reserve: DiskReserve,
}

#[derive(Clone, Copy, Debug)]
struct Chunk {
    last: u64,
    parts: u32,
}

impl SledBackend {
    /// Opens or creates the store in `dir`. Its contents are durable afterwards, even if an earlier process's fsync
    /// failed.
    ///
    /// # Errors
    /// `InvalidData` if the store is damaged; otherwise I/O errors.
    pub fn open(disk: &Arc<dyn Disk>, dir: &Path, reserve: DiskReserve) -> io::Result<SledBackend> {
        sled_dir::recover_swap(disk.as_ref(), dir)?;
        if disk.exists(dir)? {
            // The rewrite replaces the locked file with a copy, which would lack the later writes of an open handle.
            sled_dir::wait_until_closed(disk.as_ref(), dir).map_err(classify_io_error)?;
            rewrite_dir(disk.as_ref(), dir).map_err(classify_io_error)?;
        }
        SledBackend::open_without_rewrite(disk, dir, reserve)
    }

    fn open_without_rewrite(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        reserve: DiskReserve,
    ) -> io::Result<SledBackend> {
        let (db, tree) = reserve.release_if_full(|| sled_dir::open(disk.as_ref(), dir))?;
        let open = |name: &str| {
            disk.open(&dir.join(name), OpenMode::Write)
                .map_err(classify_io_error)
        };
        let file = open("db")?;
        file.sync_all()?;
        // Sled never syncs this file.
        open("conf")?.sync_all()?;
        disk.sync_dir(dir)?;
        sled_dir::sync_parent(disk.as_ref(), dir)?;
        let mut backend = SledBackend {
            tree,
            db,
            file,
            chunks: BTreeMap::new(),
            length: 0,
            allocated: 0,
            disk: disk.clone(),
            dir: dir.to_owned(),
            reserve,
        };
        backend.preallocate();
        Ok(backend)
    }

    /// Durably writes a new store with `contents` next to this one.
    fn build_replacement(&self, contents: &LogContents) -> io::Result<SledBackend> {
        let dir = sled_dir::next_dir(&self.dir);
        if self.disk.exists(&dir)? {
            self.disk.remove_dir_all(&dir)?;
        }
        let mut next = SledBackend::open_without_rewrite(&self.disk, &dir, self.reserve.clone())?;
        let LoadedLog { entries, meta } = contents.to_loaded();
        let mut batch = WriteBatch::default();
        let mut size_bytes = 0;
        for (index, entry) in entries {
            size_bytes += entry.len();
            batch.append.push((index, entry));
            if size_bytes >= BATCH_BYTES {
                next.apply(&std::mem::take(&mut batch))?;
                size_bytes = 0;
            }
        }
        batch.meta = meta;
        next.apply(&batch)?;
        next.sync()?;
        Ok(next)
    }

    /// Preallocates the next segment. Truncating the file releases earlier preallocations, so they are repeated then.
    fn preallocate(&mut self) {
        let length = self.file.len().unwrap_or(self.length);
        let requested = length.next_multiple_of(SEGMENT_BYTES as u64) + SEGMENT_BYTES as u64;
        if (requested != self.allocated || length < self.length) && self.file.allocate(0, requested).is_ok() {
            self.allocated = requested;
        }
        self.length = length;
    }

    /// Returns the concatenated parts of one chunk.
    fn chunk(&self, first: u64, chunk: Chunk) -> io::Result<Bytes> {
        let mut joined = BytesMut::new();
        for part in 0..chunk.parts {
            let value = call_sled(|| self.tree.get(log_key(first, part)))?;
            joined.put_slice(&value.ok_or_else(|| corrupt_data("a part of a log chunk is missing"))?);
        }
        Ok(joined.freeze())
    }

    /// Removes the entries from `from` on.
    fn truncate(&mut self, from: u64, out: &mut sled::Batch) -> io::Result<()> {
        for (first, chunk) in self.chunks.split_off(&from) {
            remove_chunk(out, first, chunk);
        }
        let straddling = self
            .chunks
            .last_key_value()
            .map(|(first, chunk)| (*first, *chunk));
        if let Some((first, chunk)) = straddling
            && from <= chunk.last
        {
            let mut kept = decode_frames(&self.chunk(first, chunk)?, first)?;
            kept.retain(|(index, _)| *index < from);
            remove_chunk(out, first, chunk);
            self.chunks.remove(&first);
            self.append(&kept, out);
        }
        Ok(())
    }

    /// Removes the chunks that end at or before `upto`. A chunk that extends beyond it stays whole.
    fn purge(&mut self, upto: u64, out: &mut sled::Batch) {
        let purged: Vec<_> = self
            .chunks
            .iter()
            .take_while(|(_, chunk)| chunk.last <= upto)
            .map(|(first, chunk)| (*first, *chunk))
            .collect();
        for (first, chunk) in purged {
            remove_chunk(out, first, chunk);
            self.chunks.remove(&first);
        }
    }

    /// Packs entries into chunks. An entry larger than a value gets its own chunk, split into parts.
    fn append(&mut self, entries: &[(u64, Bytes)], out: &mut sled::Batch) {
        let mut open = BytesMut::new();
        let mut first = None;
        for (index, entry) in entries {
            let framed = FRAME_HEADER_BYTES + entry.len();
            if let Some(start) = first
                && open.len() + framed > VALUE_BYTES_MAX
            {
                self.put_chunk(start, index - 1, &open.split(), out);
                first = None;
            }
            first.get_or_insert(*index);
            open.put_u32(
                u32::try_from(entry.len())
                    .expect("the entry length must fit in a u32, because an entry is limited to a few MiB"),
            );
            open.put_u32(crc32c::crc32c(entry));
            open.put_slice(entry);
        }
        if let (Some(start), Some((last, _))) = (first, entries.last()) {
            self.put_chunk(start, *last, &open, out);
        }
    }

    fn put_chunk(&mut self, first: u64, last: u64, bytes: &[u8], out: &mut sled::Batch) {
        let mut parts = 0;
        for chunk in bytes.chunks(VALUE_BYTES_MAX) {
            out.insert(&log_key(first, parts), chunk);
            parts += 1;
        }
        self.chunks.insert(first, Chunk { last, parts });
    }
}

impl LogBackend for SledBackend {
    fn load(&mut self) -> io::Result<LoadedLog> {
        let tree = self.tree.clone();
        let pairs = call_sled(|| tree.iter().collect::<Result<Vec<_>, _>>())?;
        let mut loaded = LoadedLog::default();
        let mut joined: BTreeMap<u64, (u32, BytesMut)> = BTreeMap::new();
        for (key, value) in pairs {
            match key.split_first() {
                Some((&LOG, rest)) => {
                    let (first, part) = parse_log_key(rest)?;
                    let chunk = joined.entry(first).or_default();
                    if chunk.0 != part {
                        return Err(corrupt_data(&format!(
                            "log chunk {first} is missing part {}",
                            chunk.0
                        )));
                    }
                    chunk.0 += 1;
                    chunk.1.put_slice(&value);
                }
                Some((&META, name)) => loaded
                    .meta
                    .push((meta_key(name)?, Bytes::copy_from_slice(&value))),
                _ => return Err(corrupt_data("the store contains a key of an unknown type")),
            }
        }
        self.chunks.clear();
        for (first, (parts, bytes)) in joined {
            let entries = decode_frames(&bytes.freeze(), first)?;
            let (last, _) = entries
                .last()
                .ok_or_else(|| corrupt_data("the store contains an empty log chunk"))?;
            self.chunks.insert(first, Chunk { last: *last, parts });
            loaded.entries.extend(entries);
        }
        check_contiguous(&loaded.entries)?;
        Ok(loaded)
    }

    fn apply(&mut self, batch: &WriteBatch) -> io::Result<()> {
        let mut out = sled::Batch::default();
        if let Some(from) = batch.truncate_from {
            self.truncate(from, &mut out)?;
        }
        if let Some(upto) = batch.purge_upto {
            self.purge(upto, &mut out);
        }
        self.append(&batch.append, &mut out);
        for (name, value) in &batch.meta {
            let mut key = vec![META];
            key.extend_from_slice(name.as_bytes());
            out.insert(key, value.as_ref());
        }
        let tree = &self.tree;
        call_sled(|| tree.apply_batch(out))
    }

    fn sync(&mut self) -> io::Result<()> {
        let db = &self.db;
        call_sled(|| db.flush())?;
        self.file.sync_data()?;
        self.preallocate();
        Ok(())
    }

    fn rebuild(&mut self, contents: &LogContents) -> io::Result<()> {
        let reserve = self.reserve.clone();
        let mut next = reserve.release_if_full(|| self.build_replacement(contents))?;
        sled_dir::swap(self.disk.as_ref(), &self.dir)?;
        next.dir.clone_from(&self.dir);
        sled_dir::close(std::mem::replace(self, next));
        // The next startup deletes any remains of the old store.
        if let Err(fault) = sled_dir::recover_swap(self.disk.as_ref(), &self.dir) {
            tracing::debug!(%fault, "cannot delete the replaced store");
        }
        Ok(())
    }

    fn size_bytes(&self) -> u64 {
        self.length
    }
}

fn remove_chunk(out: &mut sled::Batch, first: u64, chunk: Chunk) {
    for part in 0..chunk.parts {
        out.remove(&log_key(first, part));
    }
}

fn log_key(first: u64, part: u32) -> [u8; 13] {
    let mut key = [LOG; 13];
    key[1..9].copy_from_slice(&first.to_be_bytes());
    key[9..].copy_from_slice(&part.to_be_bytes());
    key
}

fn parse_log_key(rest: &[u8]) -> io::Result<(u64, u32)> {
    let (Some(first), Some(part), 12) = (rest.first_chunk::<8>(), rest.last_chunk::<4>(), rest.len()) else {
        return Err(corrupt_data("a log key has the wrong length"));
    };
    Ok((u64::from_be_bytes(*first), u32::from_be_bytes(*part)))
}

fn meta_key(name: &[u8]) -> io::Result<MetaKey> {
    [VOTE, PURGED, COMMITTED]
        .into_iter()
        .find(|key| key.as_bytes() == name)
        .ok_or_else(|| corrupt_data("the store contains an unknown metadata key"))
}

/// Splits a chunk into entries and verifies each checksum.
fn decode_frames(chunk: &Bytes, first: u64) -> io::Result<Vec<(u64, Bytes)>> {
    let mut entries = Vec::new();
    let mut index = first;
    let mut at = 0;
    while at < chunk.len() {
        let word = |at: usize| {
            chunk
                .get(at..at + 4)
                .and_then(|bytes| bytes.first_chunk::<4>().copied())
        };
        let (Some(length), Some(crc)) = (word(at), word(at + 4)) else {
            return Err(corrupt_data(&format!("entry {index} has a truncated header")));
        };
        let begin = at + FRAME_HEADER_BYTES;
        let length = usize::try_from(u32::from_be_bytes(length)).map_err(io::Error::other)?;
        let end = begin.checked_add(length).filter(|end| *end <= chunk.len());
        let end = end.ok_or_else(|| corrupt_data(&format!("entry {index} is truncated")))?;
        let entry = chunk.slice(begin..end);
        if crc32c::crc32c(&entry) != u32::from_be_bytes(crc) {
            return Err(corrupt_data(&format!("checksum mismatch in entry {index}")));
        }
        entries.push((index, entry));
        index += 1;
        at = end;
    }
    Ok(entries)
}
