//! An in-memory disk that loses unsynced data in a crash.
//!
//! Every inode keeps its *live* bytes, which readers see, its *durable* bytes, which survive a crash, and the ordered
//! writes between the two. Directory entries work the same way. A killed process loses nothing (drop the handles and
//! keep the disk); [`SimDisk::crash`] simulates a power loss. The disk is deterministic: the same calls and seeds give
//! the same bytes.
//!
//! This module must not be more forgiving than a real disk.

mod contents;
mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Barrier, Mutex, MutexGuard};

use self::contents::FileContents;
use self::names::{Inode, NameChange, NameEntry};
use crate::{DirEntry, Disk, Entropy, EntryKind, File, LockGuard, OpenMode, SeededEntropy, WallMs};

/// A fault injected into the next sync of a file. See [`SimDisk::fail_next_sync`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncFault {
    /// The sync fails once. Its dirty pages are marked clean, so no later sync persists them.
    Fails,
    /// Like `Fails`, but with ENOSPC, as on a thinly provisioned volume.
    NoSpace,
    /// The sync reports success but persists nothing, like a faulty drive.
    Lies,
}

/// An operation that modifies the disk. See [`SimDisk::fail_after`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskOp {
    Create,
    /// A write or a truncation.
    Write,
    /// A sync of a file or a directory.
    Sync,
    Rename,
    Remove,
}

/// A file system in memory. Clones share the same disk.
#[derive(Clone, Debug, Default)]
pub struct SimDisk {
    state: Arc<Mutex<State>>,
}

/// The OS error code of a failed device.
const EIO: i32 = 5;

fn io_error() -> io::Error {
    io::Error::from_raw_os_error(EIO)
}

#[derive(Debug, Default)]
struct State {
    names: BTreeMap<PathBuf, NameEntry>,
    durable_names: BTreeMap<PathBuf, NameEntry>,
    unsynced_names: Vec<NameChange>,
    files: BTreeMap<Inode, FileContents>,
    next_inode: Inode,
    /// Incremented by a crash, which invalidates all earlier handles and locks.
    boot: u64,
    locked: BTreeSet<PathBuf>,
    capacity_bytes: Option<u64>,
    /// No new directory entry can be created.
    inodes_exhausted: bool,
    /// Every operation fails.
    broken: bool,
    /// The number of operations that succeed before the disk breaks.
    ops_left: Option<u32>,
    /// The only kind of operation that counts towards `ops_left`, or `None` if all do.
    counted_op: Option<DiskOp>,
    stopped_at: Option<DiskOp>,
    /// The fault for the next sync of a file whose name has this suffix.
    sync_fault: Option<(&'static str, SyncFault)>,
    /// A file name suffix, and the bit to flip in the last byte of the next write to such a file.
    corrupt_write: Option<(&'static str, u8)>,
    stalled_write: Option<Arc<Barrier>>,
    wall: WallMs,
    counts: IoCounts,
}

/// I/O counters, for tests that check which code path was taken.
#[derive(Clone, Copy, Debug, Default)]
struct IoCounts {
    writes: u64,
    syncs: u64,
}

impl SimDisk {
    /// Creates an empty disk of unlimited capacity.
    pub fn new() -> SimDisk {
        SimDisk::default()
    }

    /// Simulates a power loss and restart. Each file keeps its synced bytes and a prefix of its unsynced writes, chosen
    /// by the seed; the last write may be torn. A prefix of the unsynced directory changes survives too. Existing
    /// handles and locks become invalid.
    pub fn crash(&self, seed: u64) {
        let entropy = SeededEntropy::new(seed);
        self.crash_with(&|bound| entropy.below(bound));
    }

    /// Simulates the worst power loss, which keeps only what was synced.
    pub fn crash_and_lose_unsynced(&self) {
        self.crash_with(&|_| 0);
    }

    fn crash_with(&self, random_below: &dyn Fn(u64) -> u64) {
        let mut state = self.state();
        let state = &mut *state;
        for contents in state.files.values_mut() {
            contents.crash(random_below);
        }
        let changes = std::mem::take(&mut state.unsynced_names);
        let kept = random_below(changes.len() as u64 + 1) as usize;
        for change in &changes[..kept] {
            change.apply(&mut state.durable_names);
        }
        state.names.clone_from(&state.durable_names);
        state.locked.clear();
        state.sync_fault = None;
        state.boot += 1;
    }

    /// Limits the total size of all files. A write past the limit writes a prefix and fails with `StorageFull`. `None`
    /// removes the limit.
    pub fn set_capacity(&self, capacity_bytes: Option<u64>) {
        self.state().capacity_bytes = capacity_bytes;
    }

    /// Simulates exhausted inodes or a directory that cannot grow: creating a file, or renaming to a new name, fails.
    /// Existing entries can still be replaced and removed.
    pub fn set_inodes_exhausted(&self, full: bool) {
        self.state().inodes_exhausted = full;
    }

    /// Simulates a lost device: every operation fails and changes nothing.
    pub fn set_broken(&self, broken: bool) {
        self.state().broken = broken;
    }

    /// Breaks the disk after `changes` more modifications. This leaves the state of a process that exits at that point.
    pub fn fail_after(&self, changes: u32) {
        self.state().ops_left = Some(changes);
    }

    /// Like [`SimDisk::fail_after`], but counts only operations of one kind, and breaks the disk at one of them.
    pub fn fail_after_only(&self, op: DiskOp, count: u32) {
        self.fail_after(count);
        self.state().counted_op = Some(op);
    }

    /// Cancels [`SimDisk::fail_after`]. Returns the operation that failed, if the limit was reached.
    pub fn resume(&self) -> Option<DiskOp> {
        let mut state = self.state();
        state.ops_left = None;
        state.counted_op = None;
        state.broken &= state.stopped_at.is_none();
        state.stopped_at.take()
    }

    /// Returns the total size of all files, including removed files that are still open.
    pub fn used_bytes(&self) -> u64 {
        self.state().used_bytes()
    }

    /// Injects a fault into the next sync of any file.
    pub fn fail_next_sync(&self, fault: SyncFault) {
        self.fail_next_sync_for("", fault);
    }

    /// Injects a fault into the next sync of a file whose name ends with `suffix`.
    pub fn fail_next_sync_for(&self, suffix: &'static str, fault: SyncFault) {
        self.state().sync_fault = Some((suffix, fault));
    }

    /// Simulates a failed background writeback of all unsynced data. The pages are marked clean, and the next sync of
    /// each file reports the error once.
    pub fn fail_writeback(&self) {
        self.state()
            .files
            .values_mut()
            .for_each(|contents| contents.fail_writeback(false));
    }

    /// Returns true if the synced contents of any file include these bytes, which must not be empty.
    #[must_use]
    pub fn has_durable(&self, bytes: &[u8]) -> bool {
        self.state()
            .files
            .values()
            .any(|contents| contents.has_durable(bytes))
    }

    /// Evicts all clean pages, as under memory pressure. Later reads see the durable bytes.
    pub fn drop_caches(&self) {
        let mut state = self.state();
        state.files.values_mut().for_each(FileContents::evict_clean_pages);
    }

    /// Flips one bit of a file, both in its live and in its durable bytes, as a failing medium does.
    ///
    /// # Errors
    /// `NotFound` if the file does not exist, `UnexpectedEof` if `at` is past its end.
    pub fn flip_bit(&self, path: &Path, at: u64, bit: u8) -> io::Result<()> {
        let mut state = self.state();
        let contents = state.contents_of(path)?;
        let at = usize::try_from(at).map_err(io::Error::other)?;
        if contents.flip_bit(at, bit) {
            Ok(())
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// Silently flips one bit in the last byte of the next write to a file whose name ends with `suffix`.
    pub fn corrupt_next_write(&self, suffix: &'static str, bit: u8) {
        self.state().corrupt_write = Some((suffix, bit));
    }

    /// Blocks the next write, while the rest of the disk works. The caller's first wait on the barrier returns when the write
    /// is blocked, and its second wait releases the write.
    pub fn stall_next_write(&self) -> Arc<Barrier> {
        Arc::clone(self.state().stalled_write.insert(Arc::new(Barrier::new(2))))
    }

    /// Sets the modification time that later writes record.
    pub fn set_wall(&self, wall: WallMs) {
        self.state().wall = wall;
    }

    /// Returns the number of file writes and file syncs so far.
    pub fn writes_and_syncs(&self) -> (u64, u64) {
        let counts = self.state().counts;
        (counts.writes, counts.syncs)
    }

    /// Locks the state, or fails if the disk is broken.
    fn usable_state(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.state();
        if state.broken { Err(io_error()) } else { Ok(state) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state
            .lock()
            .expect("a caller must not panic while it holds the disk")
    }
}

impl State {
    fn count_op(&mut self, change: DiskOp) -> io::Result<()> {
        if self.counted_op.is_some_and(|op| op != change) {
            return Ok(());
        }
        if self.ops_left == Some(0) {
            self.broken = true;
            self.stopped_at = Some(change);
            return Err(io_error());
        }
        self.ops_left = self.ops_left.map(|left| left - 1);
        Ok(())
    }

    fn apply_name_change(&mut self, change: NameChange) {
        change.apply(&mut self.names);
        self.unsynced_names.push(change);
    }

    fn contents_of(&mut self, path: &Path) -> io::Result<&mut FileContents> {
        match self.names.get(path) {
            Some(NameEntry::File(inode)) => Ok(self
                .files
                .get_mut(inode)
                .expect("a file name must refer to an existing inode")),
            Some(NameEntry::Directory) => Err(io::ErrorKind::IsADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    /// A removed file uses space until its last handle is closed.
    fn used_bytes(&self) -> u64 {
        let named: BTreeSet<Inode> = self.names.values().filter_map(NameEntry::inode).collect();
        let allocated = self
            .files
            .iter()
            .filter(|(inode, contents)| contents.handles > 0 || named.contains(inode));
        allocated.map(|(_, contents)| contents.live().len() as u64).sum()
    }

    /// Fails if no new directory entry can be created.
    fn check_free_inode(&self) -> io::Result<()> {
        if self.inodes_exhausted {
            Err(io::ErrorKind::StorageFull.into())
        } else {
            Ok(())
        }
    }

    fn has_name_suffix(&self, inode: Inode, suffix: &str) -> bool {
        self.names.iter().any(|(path, name)| {
            let file_name = path.file_name().and_then(|name| name.to_str());
            *name == NameEntry::File(inode) && file_name.is_some_and(|name| name.ends_with(suffix))
        })
    }

    /// Takes the injected sync fault, if it applies to this file.
    fn take_sync_fault(&mut self, inode: Inode) -> Option<SyncFault> {
        let (suffix, fault) = self.sync_fault?;
        // An empty suffix also matches a removed file.
        if !suffix.is_empty() && !self.has_name_suffix(inode, suffix) {
            return None;
        }
        self.sync_fault = None;
        Some(fault)
    }

    /// Returns how many of the bytes `[at, end)` fit on the disk, for a file of length `len`.
    fn writable_bytes(&self, len: u64, at: u64, end: u64) -> u64 {
        let Some(capacity) = self.capacity_bytes else {
            return end - at;
        };
        let free = capacity.saturating_sub(self.used_bytes());
        (len + free).clamp(at, end.max(at)) - at
    }

    /// Applies the injected write corruption, if it applies to this file.
    fn maybe_corrupt(&mut self, inode: Inode, bytes: &mut [u8]) {
        let (Some((suffix, bit)), Some(last)) = (self.corrupt_write, bytes.last_mut()) else {
            return;
        };
        if self.has_name_suffix(inode, suffix) {
            *last ^= 1 << (bit % 8);
            self.corrupt_write = None;
        }
    }

    fn check_parent(&self, path: &Path) -> io::Result<()> {
        match path.parent() {
            None => Ok(()),
            Some(parent) if parent.as_os_str().is_empty() || parent == Path::new("/") => Ok(()),
            Some(parent) => match self.names.get(parent) {
                Some(NameEntry::Directory) => Ok(()),
                Some(NameEntry::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
                None => Err(io::ErrorKind::NotFound.into()),
            },
        }
    }
}

#[derive(Debug)]
struct SimFile {
    disk: SimDisk,
    inode: Inode,
    boot: u64,
    writable: bool,
    /// The number of writeback errors already reported through this handle.
    seen_errors: Mutex<u64>,
}

impl Drop for SimFile {
    fn drop(&mut self) {
        let Ok(mut state) = self.disk.state.lock() else {
            return;
        };
        if state.boot == self.boot {
            self.contents(&mut state).handles -= 1;
        }
    }
}

impl SimFile {
    fn with_state<T>(&self, operation: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.disk.usable_state()?;
        if state.boot != self.boot {
            return Err(io::Error::other(
                "the file handle was opened before the simulated crash",
            ));
        }
        operation(&mut state)
    }

    fn contents<'a>(&self, state: &'a mut State) -> &'a mut FileContents {
        state
            .files
            .get_mut(&self.inode)
            .expect("an open handle must keep its inode")
    }

    fn write(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        if !self.writable {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let stall = self.disk.state().stalled_write.take();
        if let Some(barrier) = stall {
            barrier.wait();
            barrier.wait();
        }
        self.with_state(|state| {
            state.count_op(DiskOp::Write)?;
            let len = self.contents(state).live().len() as u64;
            let writable = state.writable_bytes(len, at, at + bytes.len() as u64) as usize;
            let wall = state.wall;
            state.counts.writes += 1;
            let mut bytes_kept = bytes[..writable].to_vec();
            state.maybe_corrupt(self.inode, &mut bytes_kept);
            let at = usize::try_from(at).map_err(io::Error::other)?;
            let contents = self.contents(state);
            if writable > 0 {
                contents.write(at, bytes_kept);
                contents.modified = wall;
            }
            if writable < bytes.len() {
                Err(io::ErrorKind::StorageFull.into())
            } else {
                Ok(())
            }
        })
    }
}

impl File for SimFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        self.with_state(|state| {
            let live = self.contents(state).live();
            let start = usize::try_from(at).unwrap_or(usize::MAX).min(live.len());
            let read = buf.len().min(live.len() - start);
            buf[..read].copy_from_slice(&live[start..start + read]);
            Ok(read)
        })
    }

    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.write(bytes, at)
    }

    fn write_vectored_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        self.write(
            &parts
                .iter()
                .flat_map(|part| part.iter().copied())
                .collect::<Vec<u8>>(),
            at,
        )
    }

    fn len(&self) -> io::Result<u64> {
        self.with_state(|state| Ok(self.contents(state).live().len() as u64))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        if !self.writable {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let to = usize::try_from(len).map_err(io::Error::other)?;
        self.with_state(|state| {
            state.count_op(DiskOp::Write)?;
            let from = self.contents(state).live().len() as u64;
            if from < len && state.writable_bytes(from, from, len) < len - from {
                return Err(io::ErrorKind::StorageFull.into());
            }
            let wall = state.wall;
            let contents = self.contents(state);
            contents.set_len(to);
            contents.modified = wall;
            Ok(())
        })
    }

    fn allocate(&self, _at: u64, _size_bytes: u64) -> io::Result<()> {
        self.with_state(|_| Ok(()))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.with_state(|state| {
            state.count_op(DiskOp::Sync)?;
            state.counts.syncs += 1;
            let fault = state.take_sync_fault(self.inode);
            let mut seen = self
                .seen_errors
                .lock()
                .expect("a caller must not panic while it holds the error counter");
            let contents = self.contents(state);
            if matches!(fault, Some(SyncFault::Fails | SyncFault::NoSpace)) {
                contents.fail_writeback(fault == Some(SyncFault::NoSpace));
            }
            let has_error = contents.report_error(&mut seen);
            match fault {
                Some(SyncFault::Lies) => Ok(()),
                Some(SyncFault::NoSpace) => Err(io::ErrorKind::StorageFull.into()),
                None if has_error && contents.lacked_space() => Err(io::ErrorKind::StorageFull.into()),
                _ if has_error || fault.is_some() => Err(io_error()),
                _ => {
                    contents.sync();
                    Ok(())
                }
            }
        })
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync_data()
    }

    fn modified(&self) -> io::Result<WallMs> {
        self.with_state(|state| Ok(self.contents(state).modified))
    }

    fn set_modified(&self, time: WallMs) -> io::Result<()> {
        self.with_state(|state| {
            self.contents(state).modified = time;
            Ok(())
        })
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut state = self.usable_state()?;
        let inode = match (state.names.get(path).copied(), mode) {
            (Some(NameEntry::Directory), _) => return Err(io::ErrorKind::IsADirectory.into()),
            (Some(NameEntry::File(_)), OpenMode::CreateNew) => {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            (Some(NameEntry::File(inode)), _) => inode,
            (None, OpenMode::Read | OpenMode::ReadDirect | OpenMode::Write) => {
                return Err(io::ErrorKind::NotFound.into());
            }
            (None, OpenMode::CreateOrWrite | OpenMode::CreateNew) => {
                state.check_parent(path)?;
                state.check_free_inode()?;
                state.count_op(DiskOp::Create)?;
                let inode = state.next_inode;
                state.next_inode += 1;
                let contents = FileContents::new(state.wall);
                state.files.insert(inode, contents);
                state.apply_name_change(NameChange::Create(path.to_owned(), NameEntry::File(inode)));
                inode
            }
        };
        let boot = state.boot;
        let contents = state
            .files
            .get_mut(&inode)
            .expect("the inode must exist, because it was just found or created");
        contents.handles += 1;
        let seen_errors = Mutex::new(contents.seen_errors());
        drop(state);
        Ok(Arc::new(SimFile {
            disk: self.clone(),
            inode,
            boot,
            writable: !matches!(mode, OpenMode::Read | OpenMode::ReadDirect),
            seen_errors,
        }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.usable_state()?;
        let name = *state.names.get(from).ok_or(io::ErrorKind::NotFound)?;
        state.check_parent(to)?;
        match (name, state.names.get(to)) {
            (_, None) => state.check_free_inode()?,
            (NameEntry::File(_), Some(NameEntry::File(_))) => {}
            (NameEntry::File(_), Some(NameEntry::Directory)) => {
                return Err(io::ErrorKind::IsADirectory.into());
            }
            (NameEntry::Directory, Some(_)) => return Err(io::ErrorKind::AlreadyExists.into()),
        }
        state.count_op(DiskOp::Rename)?;
        state.apply_name_change(NameChange::Rename(from.to_owned(), to.to_owned()));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.usable_state()?;
        state.contents_of(path)?;
        state.count_op(DiskOp::Remove)?;
        state.apply_name_change(NameChange::Remove(path.to_owned()));
        Ok(())
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.usable_state()?;
        match state.names.get(path) {
            None => Err(io::ErrorKind::NotFound.into()),
            Some(NameEntry::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            Some(NameEntry::Directory) => {
                state.apply_name_change(NameChange::Remove(path.to_owned()));
                Ok(())
            }
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.usable_state()?;
        if dir != Path::new("/") && state.names.get(dir) != Some(&NameEntry::Directory) {
            return Err(io::ErrorKind::NotFound.into());
        }
        let mut entries = Vec::new();
        for (path, name) in state
            .names
            .range(dir.to_owned()..)
            .take_while(|(p, _)| p.starts_with(dir))
        {
            let Some(text) = path.file_name().and_then(|n| n.to_str()) else {
                continue;
            };
            if path.parent() != Some(dir) {
                continue;
            }
            let (kind, size_bytes) = match name {
                NameEntry::Directory => (EntryKind::Directory, 0),
                NameEntry::File(inode) => (EntryKind::File, state.files[inode].live().len() as u64),
            };
            entries.push(DirEntry {
                name: text.to_owned(),
                kind,
                size_bytes,
            });
        }
        Ok(entries)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(self.usable_state()?.names.contains_key(path))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.usable_state()?;
        let ancestors: Vec<_> = dir.ancestors().filter(|a| a.file_name().is_some()).collect();
        for ancestor in ancestors.into_iter().rev() {
            match state.names.get(ancestor) {
                Some(NameEntry::Directory) => {}
                Some(NameEntry::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => {
                    state.check_free_inode()?;
                    state.apply_name_change(NameChange::Create(ancestor.to_owned(), NameEntry::Directory));
                }
            }
        }
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.usable_state()?;
        let state = &mut *state;
        if state.names.get(dir) != Some(&NameEntry::Directory) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.count_op(DiskOp::Sync)?;
        // Journalling file systems commit directory changes in order: syncing one directory persists every change up to
        // the last one that affects it.
        let affects = |path: &Path| path.parent() == Some(dir) || path == dir;
        let last = state.unsynced_names.iter().rposition(|change| match change {
            NameChange::Create(path, _) | NameChange::Remove(path) => affects(path),
            NameChange::Rename(from, to) => affects(from) || affects(to),
        });
        if let Some(last) = last {
            for change in state.unsynced_names.drain(..=last) {
                change.apply(&mut state.durable_names);
            }
        }
        Ok(())
    }

    fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        let state = self.usable_state()?;
        Ok(state
            .capacity_bytes
            .map_or(u64::MAX, |capacity| capacity.saturating_sub(state.used_bytes())))
    }

    fn total_bytes(&self, _path: &Path) -> io::Result<u64> {
        Ok(self.usable_state()?.capacity_bytes.unwrap_or(u64::MAX))
    }

    fn lock(&self, path: &Path) -> io::Result<LockGuard> {
        drop(self.open(path, OpenMode::CreateOrWrite)?);
        let mut state = self.usable_state()?;
        if !state.locked.insert(path.to_owned()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(LockGuard::new(SimLock {
            disk: self.clone(),
            path: path.to_owned(),
            boot: state.boot,
        }))
    }
}

struct SimLock {
    disk: SimDisk,
    path: PathBuf,
    boot: u64,
}

impl Drop for SimLock {
    fn drop(&mut self) {
        let Ok(mut state) = self.disk.state.lock() else {
            return;
        };
        if state.boot == self.boot {
            state.locked.remove(&self.path);
        }
    }
}
