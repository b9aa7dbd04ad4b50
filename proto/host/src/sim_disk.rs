//! A disk in memory that forgets what was not synced.
//!
//! Every inode keeps its *live* bytes, which any reader sees, and its *durable* bytes, which a crash leaves,
//! with the writes in between in order; names likewise. Two kinds of end exist: a killed process loses nothing
//! (drop the handles, keep the disk), a power loss is [`SimDisk::crash`]. Deterministic: the same calls and
//! seeds give the same bytes.
//!
//! Must not: be more forgiving than a real disk.

mod contents;
mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use self::contents::Contents;
use self::names::{Inode, Name, NameChange};
use crate::{Disk, Entropy, EntryKind, File, LockGuard, OpenHow, PathEntry, SeededEntropy, WallMs};

/// What the next sync of a file does, see [`SimDisk::fail_next_sync`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncFault {
    /// It fails, once: what it should have saved counts as clean from then on, and no later sync saves it.
    Fails,
    /// It reports success and saves nothing, as a lying drive does.
    Lies,
}

/// What changes a disk, see [`SimDisk::stop_after`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// A file is made.
    Create,
    /// Bytes are written, or cut off.
    Write,
    /// A file or a directory is synced.
    Sync,
    /// A name is changed.
    Rename,
    /// A file is removed.
    Remove,
}

/// A file system in memory. Clones share the same disk.
#[derive(Clone, Debug, Default)]
pub struct SimDisk {
    state: Arc<Mutex<State>>,
}

/// What an operating system says of a device that does not do its work.
const EIO: i32 = 5;

fn io_error() -> io::Error {
    io::Error::from_raw_os_error(EIO)
}

#[derive(Debug, Default)]
struct State {
    names: BTreeMap<PathBuf, Name>,
    durable_names: BTreeMap<PathBuf, Name>,
    unsynced_names: Vec<NameChange>,
    files: BTreeMap<Inode, Contents>,
    next_inode: Inode,
    /// Raised by a crash: handles and locks of an earlier boot are dead.
    boot: u64,
    locked: BTreeSet<PathBuf>,
    capacity_bytes: Option<u64>,
    /// There is no room for another name.
    names_full: bool,
    /// Whatever is asked fails.
    broken: bool,
    /// It breaks after so many more changes.
    changes_left: Option<u32>,
    /// The change at which it did.
    stopped_at: Option<Change>,
    /// What the next sync of a file does whose name ends so.
    sync_fault: Option<(&'static str, SyncFault)>,
    /// The next write to a file whose name ends so is damaged: this bit of its last byte.
    damage: Option<(&'static str, u8)>,
    wall: WallMs,
    counts: Counts,
}

/// How often the disk was asked; for tests that must see a path taken.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    writes: u64,
    syncs: u64,
}

impl SimDisk {
    /// An empty disk without a limit.
    pub fn new() -> SimDisk {
        SimDisk::default()
    }

    /// Power loss and restart. Of every file the synced bytes stay, and of the unsynced writes a prefix that the
    /// seed chooses, the last of them sometimes torn; of the unsynced names likewise a prefix. Handles and locks
    /// from before are dead.
    pub fn crash(&self, seed: u64) {
        let entropy = SeededEntropy::new(seed);
        let mut state = self.state();
        let state = &mut *state;
        for contents in state.files.values_mut() {
            contents.crash(|bound| entropy.below(bound));
        }
        let changes = std::mem::take(&mut state.unsynced_names);
        let kept = entropy.below(changes.len() as u64 + 1) as usize;
        for change in &changes[..kept] {
            change.apply(&mut state.durable_names);
        }
        state.names.clone_from(&state.durable_names);
        state.locked.clear();
        state.sync_fault = None;
        state.boot += 1;
    }

    /// From now on writes that would need more than this many bytes in all files together fail with
    /// `StorageFull`, after a prefix was written; `None` lifts the limit.
    pub fn set_capacity(&self, capacity_bytes: Option<u64>) {
        self.state().capacity_bytes = capacity_bytes;
    }

    /// Whether there is no room for another name, as where a directory cannot grow or the inodes are used up: nothing can
    /// be created then, and nothing renamed to a name that is not there. What is there can be replaced and removed.
    pub fn set_names_full(&self, full: bool) {
        self.state().names_full = full;
    }

    /// Whether the device is gone: whatever is asked fails, and nothing changes.
    pub fn set_broken(&self, broken: bool) {
        self.state().broken = broken;
    }

    /// So many more changes are made; from the next one on the disk is broken. It is then as a process leaves it that ends at
    /// that very point.
    pub fn stop_after(&self, changes: u32) {
        self.state().changes_left = Some(changes);
    }

    /// Ends what [`SimDisk::stop_after`] began. Tells the change that was not made, if it came to that.
    pub fn go_on(&self) -> Option<Change> {
        let mut state = self.state();
        state.changes_left = None;
        state.broken &= state.stopped_at.is_none();
        state.stopped_at.take()
    }

    /// Bytes in all files together, with those that have no name any more and are still open.
    pub fn used_bytes(&self) -> u64 {
        self.state().used_bytes()
    }

    /// Sets what the next sync of a file does; it is used up by it.
    pub fn fail_next_sync(&self, fault: SyncFault) {
        self.fail_next_sync_of("", fault);
    }

    /// The same for files whose name ends so.
    pub fn fail_next_sync_of(&self, name_ends: &'static str, fault: SyncFault) {
        self.state().sync_fault = Some((name_ends, fault));
    }

    /// The kernel writes out by itself what was not synced, and the disk refuses it all. The next sync of each file tells of
    /// it, once; what was refused counts as clean by then.
    pub fn fail_writeback(&self) {
        self.state().files.values_mut().for_each(Contents::refuse);
    }

    /// Memory is short: what counts as clean is forgotten, and read from the disk again.
    pub fn drop_caches(&self) {
        let mut state = self.state();
        state.files.values_mut().for_each(Contents::forget_clean_pages);
    }

    /// Flips one bit of a file, as a failing medium does: readers and crashes see it alike.
    ///
    /// # Errors
    /// `NotFound` without such a file, `UnexpectedEof` behind its end.
    pub fn flip_bit(&self, path: &Path, at: u64, bit: u8) -> io::Result<()> {
        let mut state = self.state();
        let contents = state.contents_of(path)?;
        let at = usize::try_from(at).map_err(io::Error::other)?;
        match contents.flip_bit(at, bit) {
            true => Ok(()),
            false => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    /// The next write to a file whose name ends so arrives with one bit of its last byte flipped, and nobody is told.
    pub fn damage_next_write(&self, name_ends: &'static str, bit: u8) {
        self.state().damage = Some((name_ends, bit));
    }

    /// Sets the time that changed files get.
    pub fn set_wall(&self, wall: WallMs) {
        self.state().wall = wall;
    }

    /// Writes and syncs of file contents so far.
    pub fn writes_and_syncs(&self) -> (u64, u64) {
        let counts = self.state().counts;
        (counts.writes, counts.syncs)
    }

    /// The disk, as a process may ask it.
    fn working(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.state();
        match state.broken {
            true => Err(io_error()),
            false => Ok(state),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state
            .lock()
            .expect("no caller panics while it holds the disk")
    }
}

impl State {
    fn count(&mut self, change: Change) -> io::Result<()> {
        if self.changes_left == Some(0) {
            (self.broken, self.stopped_at) = (true, Some(change));
            return Err(io_error());
        }
        self.changes_left = self.changes_left.map(|left| left - 1);
        Ok(())
    }

    fn change(&mut self, change: NameChange) {
        change.apply(&mut self.names);
        self.unsynced_names.push(change);
    }

    fn contents_of(&mut self, path: &Path) -> io::Result<&mut Contents> {
        match self.names.get(path) {
            Some(Name::File(inode)) => Ok(self
                .files
                .get_mut(inode)
                .expect("a name of a file always has its inode")),
            Some(Name::Directory) => Err(io::ErrorKind::IsADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    /// A removed file gives its room back when nobody has it open any more.
    fn used_bytes(&self) -> u64 {
        let named: BTreeSet<Inode> = self.names.values().filter_map(Name::inode).collect();
        let there = self
            .files
            .iter()
            .filter(|(inode, contents)| 0 < contents.handles || named.contains(inode));
        there.map(|(_, contents)| contents.live().len() as u64).sum()
    }

    /// Whether there is room for a name that is not there yet.
    fn has_room_for_name(&self) -> io::Result<()> {
        match self.names_full {
            true => Err(io::ErrorKind::StorageFull.into()),
            false => Ok(()),
        }
    }

    fn is_named(&self, inode: Inode, name_ends: &str) -> bool {
        self.names.iter().any(|(path, name)| {
            let file_name = path.file_name().and_then(|name| name.to_str());
            *name == Name::File(inode) && file_name.is_some_and(|name| name.ends_with(name_ends))
        })
    }

    /// What the sync of a file is to do, if anything was asked for it.
    fn take_sync_fault(&mut self, inode: Inode) -> Option<SyncFault> {
        let (name_ends, fault) = self.sync_fault?;
        // Also a file that has lost its name.
        if !name_ends.is_empty() && !self.is_named(inode, name_ends) {
            return None;
        }
        self.sync_fault = None;
        Some(fault)
    }

    /// How many of the bytes `[at, end)` may be written to a file of this length.
    fn room(&self, len: u64, at: u64, end: u64) -> u64 {
        let Some(capacity) = self.capacity_bytes else {
            return end - at;
        };
        let free = capacity.saturating_sub(self.used_bytes());
        (len + free).clamp(at, end.max(at)) - at
    }

    /// Damages what is written to a file, if that was asked for.
    fn damage_once(&mut self, inode: Inode, bytes: &mut [u8]) {
        let (Some((name_ends, bit)), Some(last)) = (self.damage, bytes.last_mut()) else {
            return;
        };
        if self.is_named(inode, name_ends) {
            *last ^= 1 << (bit % 8);
            self.damage = None;
        }
    }

    fn parent_exists(&self, path: &Path) -> io::Result<()> {
        match path.parent() {
            None => Ok(()),
            Some(parent) if parent.as_os_str().is_empty() || parent == Path::new("/") => Ok(()),
            Some(parent) => match self.names.get(parent) {
                Some(Name::Directory) => Ok(()),
                Some(Name::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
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
    /// The errors of this file that it knows of.
    known_errors: Mutex<u64>,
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
    fn with<T>(&self, ask: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.disk.working()?;
        if state.boot != self.boot {
            return Err(io::Error::other(
                "this handle was opened before the machine crashed",
            ));
        }
        ask(&mut state)
    }

    fn contents<'a>(&self, state: &'a mut State) -> &'a mut Contents {
        state
            .files
            .get_mut(&self.inode)
            .expect("an open handle keeps its inode")
    }

    fn write(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        if !self.writable {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        self.with(|state| {
            state.count(Change::Write)?;
            let len = self.contents(state).live().len() as u64;
            let room = state.room(len, at, at + bytes.len() as u64) as usize;
            let wall = state.wall;
            state.counts.writes += 1;
            let mut bytes_kept = bytes[..room].to_vec();
            state.damage_once(self.inode, &mut bytes_kept);
            let at = usize::try_from(at).map_err(io::Error::other)?;
            let contents = self.contents(state);
            if 0 < room {
                contents.write(at, bytes_kept);
                contents.modified = wall;
            }
            if room < bytes.len() {
                Err(io::ErrorKind::StorageFull.into())
            } else {
                Ok(())
            }
        })
    }
}

impl File for SimFile {
    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        self.with(|state| {
            let live = self.contents(state).live();
            let start = usize::try_from(at).unwrap_or(usize::MAX).min(live.len());
            let read = into.len().min(live.len() - start);
            into[..read].copy_from_slice(&live[start..start + read]);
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
        self.with(|state| Ok(self.contents(state).live().len() as u64))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        if !self.writable {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let to = usize::try_from(len).map_err(io::Error::other)?;
        self.with(|state| {
            state.count(Change::Write)?;
            let from = self.contents(state).live().len() as u64;
            if from < len && state.room(from, from, len) < len - from {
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
        self.with(|_| Ok(()))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.with(|state| {
            state.count(Change::Sync)?;
            state.counts.syncs += 1;
            let fault = state.take_sync_fault(self.inode);
            let mut known = self.known_errors.lock().expect("nobody panics with it");
            let contents = self.contents(state);
            if fault == Some(SyncFault::Fails) {
                contents.refuse();
            }
            let is_told = contents.tell_error(&mut known);
            match fault {
                Some(SyncFault::Lies) => Ok(()),
                _ if is_told || fault.is_some() => Err(io_error()),
                _ => {
                    contents.save();
                    Ok(())
                }
            }
        })
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync_data()
    }

    fn modified(&self) -> io::Result<WallMs> {
        self.with(|state| Ok(self.contents(state).modified))
    }

    fn set_modified(&self, time: WallMs) -> io::Result<()> {
        self.with(|state| {
            self.contents(state).modified = time;
            Ok(())
        })
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, how: OpenHow) -> io::Result<Arc<dyn File>> {
        let mut state = self.working()?;
        let inode = match (state.names.get(path).copied(), how) {
            (Some(Name::Directory), _) => return Err(io::ErrorKind::IsADirectory.into()),
            (Some(Name::File(_)), OpenHow::CreateNew) => return Err(io::ErrorKind::AlreadyExists.into()),
            (Some(Name::File(inode)), _) => inode,
            (None, OpenHow::Read | OpenHow::Write) => return Err(io::ErrorKind::NotFound.into()),
            (None, OpenHow::CreateOrWrite | OpenHow::CreateNew) => {
                state.parent_exists(path)?;
                state.has_room_for_name()?;
                state.count(Change::Create)?;
                let inode = state.next_inode;
                state.next_inode += 1;
                let contents = Contents::new(state.wall);
                state.files.insert(inode, contents);
                state.change(NameChange::Create(path.to_owned(), Name::File(inode)));
                inode
            }
        };
        let boot = state.boot;
        let contents = state.files.get_mut(&inode).expect("it was found, or made");
        contents.handles += 1;
        let known_errors = Mutex::new(contents.known_errors());
        drop(state);
        Ok(Arc::new(SimFile {
            disk: self.clone(),
            inode,
            boot,
            writable: how != OpenHow::Read,
            known_errors,
        }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.working()?;
        let name = *state.names.get(from).ok_or(io::ErrorKind::NotFound)?;
        state.parent_exists(to)?;
        match (name, state.names.get(to)) {
            (_, None) => state.has_room_for_name()?,
            (Name::File(_), Some(Name::File(_))) => {}
            (Name::File(_), Some(Name::Directory)) => return Err(io::ErrorKind::IsADirectory.into()),
            (Name::Directory, Some(_)) => return Err(io::ErrorKind::AlreadyExists.into()),
        }
        state.count(Change::Rename)?;
        state.change(NameChange::Rename(from.to_owned(), to.to_owned()));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.working()?;
        state.contents_of(path)?;
        state.count(Change::Remove)?;
        state.change(NameChange::Remove(path.to_owned()));
        Ok(())
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.working()?;
        match state.names.get(path) {
            None => Err(io::ErrorKind::NotFound.into()),
            Some(Name::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            Some(Name::Directory) => {
                state.change(NameChange::Remove(path.to_owned()));
                Ok(())
            }
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathEntry>> {
        let state = self.working()?;
        if dir != Path::new("/") && state.names.get(dir) != Some(&Name::Directory) {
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
                Name::Directory => (EntryKind::Directory, 0),
                Name::File(inode) => (EntryKind::File, state.files[inode].live().len() as u64),
            };
            entries.push(PathEntry {
                name: text.to_owned(),
                kind,
                size_bytes,
            });
        }
        Ok(entries)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(self.working()?.names.contains_key(path))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.working()?;
        let ancestors: Vec<_> = dir.ancestors().filter(|a| a.file_name().is_some()).collect();
        for ancestor in ancestors.into_iter().rev() {
            match state.names.get(ancestor) {
                Some(Name::Directory) => {}
                Some(Name::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => {
                    state.has_room_for_name()?;
                    state.change(NameChange::Create(ancestor.to_owned(), Name::Directory));
                }
            }
        }
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.working()?;
        let state = &mut *state;
        if state.names.get(dir) != Some(&Name::Directory) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.count(Change::Sync)?;
        // Journalling file systems commit names in order: syncing one directory makes every earlier change
        // durable up to the last one that concerns it.
        let concerns = |path: &Path| path.parent() == Some(dir) || path == dir;
        let last = state.unsynced_names.iter().rposition(|change| match change {
            NameChange::Create(path, _) | NameChange::Remove(path) => concerns(path),
            NameChange::Rename(from, to) => concerns(from) || concerns(to),
        });
        if let Some(last) = last {
            for change in state.unsynced_names.drain(..=last) {
                change.apply(&mut state.durable_names);
            }
        }
        Ok(())
    }

    fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        let state = self.working()?;
        Ok(state
            .capacity_bytes
            .map_or(u64::MAX, |capacity| capacity.saturating_sub(state.used_bytes())))
    }

    fn total_bytes(&self, _path: &Path) -> io::Result<u64> {
        Ok(self.working()?.capacity_bytes.unwrap_or(u64::MAX))
    }

    fn lock(&self, path: &Path) -> io::Result<LockGuard> {
        drop(self.open(path, OpenHow::CreateOrWrite)?);
        let mut state = self.working()?;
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
