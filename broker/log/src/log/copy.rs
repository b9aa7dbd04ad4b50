//! Moving a log to another log directory while it is used: its files are copied beside it, and it goes on in the copy.
//!
//! Any thread copies, piece by piece, whatever the log holds just then; what was cut or cleaned meanwhile is copied again. The
//! owner copies the last bit. Only then does the copy say whose it is, so no start takes a part of a log for one (L-1).
//! Must not: write to the directory that the log leaves, which may be full.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{File, OpenMode};

use super::view::{ReadView, Snapshot};
use super::{Identity, Log, SmallFiles, Unsynced};
use crate::checkpoint;
use crate::errors::LogFault;
use crate::files::{
    EPOCH_CHECKPOINT, LogHost, PARTITION_METADATA, file_name, read_if_there, remove_if_there,
};
use crate::producers::snapshot;
use crate::segment::Segment;
use ids::{Offset, TopicId};

/// What the owner copies itself at most; its other logs wait meanwhile.
const LAST_BIT_BYTES: u64 = 4 << 20;
/// A copy leaves so much room on its disk, or as much as it has taken.
const ROOM_LEFT_BYTES: u64 = 64 << 20;

/// The copy of a log, as far as it has come.
#[derive(Debug)]
pub struct LogCopy {
    host: LogHost,
    dir: PathBuf,
    segments: BTreeMap<Offset, Copied>,
}

#[derive(Debug)]
struct Copied {
    /// One that was cut or cleaned is another one.
    of: Arc<Segment>,
    size: u32,
    /// It is not written any more, and all its files are durable in the copy.
    is_whole: bool,
}

/// How far a copy has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyProgress {
    /// Bytes that this step copied.
    pub step_bytes: u64,
    /// Bytes of the copy.
    pub size_bytes: u64,
    /// About where it ends: at the beginning of the segment that is being copied.
    pub upto: Offset,
    /// It has all that the log had, durably: time for [`Log::complete_copy`].
    pub has_caught_up: bool,
}

impl LogCopy {
    /// Nothing is copied yet into `dir`, which exists and is empty.
    pub fn new(host: &LogHost, dir: &Path) -> LogCopy {
        LogCopy {
            host: host.clone(),
            dir: dir.to_owned(),
            segments: BTreeMap::new(),
        }
    }

    /// Copies up to `size_bytes_max` more. Blocks as long as the disks take; may run on any thread.
    ///
    /// # Errors
    /// Faults of either disk. The copy is of no use then.
    pub fn advance(&mut self, log: &ReadView, size_bytes_max: u32) -> Result<CopyProgress, LogFault> {
        let now = log.current.load_full();
        match self.step(&now, size_bytes_max) {
            // What could not be read is no part of the log any more.
            Err(fault) if !fault.path().starts_with(&self.dir) && log.newer_than(&now).is_some() => {
                Ok(self.progress(&now, 0))
            }
            stepped => stepped,
        }
    }

    fn step(&mut self, log: &Snapshot, size_bytes_max: u32) -> Result<CopyProgress, LogFault> {
        self.forget_what_is_gone(log)?;
        let is_whole =
            |segment: &Arc<Segment>| self.segments.get(&segment.base).is_some_and(|it| it.is_whole);
        let place = log.segments.iter().position(|segment| !is_whole(segment));
        let place = place.unwrap_or(log.segments.len() - 1);
        let (segment, end) = (&log.segments[place], log.size_of(place));
        let copied = self.segments.entry(segment.base).or_insert_with(|| Copied {
            of: segment.clone(),
            size: 0,
            is_whole: false,
        });
        let (from, to) = (copied.size, end.min(copied.size.saturating_add(size_bytes_max)));
        let file = self.copy_records(segment, from, to)?;
        let is_last = place + 1 == log.segments.len();
        if to == end {
            self.save_records(segment, &*file)?;
        }
        if to == end && !is_last {
            self.copy_small_files(segment)?;
        }
        let copied = self
            .segments
            .get_mut(&segment.base)
            .expect("it was entered above");
        (copied.size, copied.is_whole) = (to, to == end && !is_last);
        Ok(CopyProgress {
            has_caught_up: to == end && is_last,
            ..self.progress(log, u64::from(to - from))
        })
    }

    fn progress(&self, log: &Snapshot, step_bytes: u64) -> CopyProgress {
        let upto = self.segments.keys().next_back().copied().unwrap_or_default();
        CopyProgress {
            step_bytes,
            size_bytes: self.size_bytes(),
            upto: upto.max(log.bounds.log_start),
            has_caught_up: false,
        }
    }

    fn size_bytes(&self) -> u64 {
        self.segments.values().map(|copied| u64::from(copied.size)).sum()
    }

    fn forget_what_is_gone(&mut self, log: &Snapshot) -> Result<(), LogFault> {
        let is_gone =
            |base: &Offset, copied: &mut Copied| !Arc::ptr_eq(&log.segments[log.place_of(*base)], &copied.of);
        for (base, _) in self.segments.extract_if(.., is_gone) {
            let snapshot = self.dir.join(file_name(base, ".snapshot"));
            for path in Segment::paths(&self.dir, base).iter().chain([&snapshot]) {
                remove_if_there(&*self.host.disk, path)?;
            }
        }
        Ok(())
    }

    fn copy_records(&self, segment: &Segment, from: u32, to: u32) -> Result<Arc<dyn File>, LogFault> {
        let mut piece = vec![0; (to - from) as usize];
        (segment.log.peek()?)
            .read_exact_at(&mut piece, from.into())
            .map_err(LogFault::io("read", segment.log.path()))?;
        let path = self.dir.join(file_name(segment.base, ".log"));
        let free = (self.host.disk.free_bytes(&self.dir)).map_err(LogFault::io("look at", &self.dir))?;
        if free < piece.len() as u64 + self.size_bytes().min(ROOM_LEFT_BYTES) {
            return Err(LogFault::DiskFull { path });
        }
        let file = self.host.disk.open(&path, OpenMode::CreateOrWrite);
        let file = file.map_err(LogFault::io("open", &path))?;
        (file.write_at(&piece, from.into())).map_err(LogFault::io("write to", &path))?;
        file.start_writeback(from.into(), piece.len() as u64);
        Ok(file)
    }

    /// With their time: retention may go by it.
    fn save_records(&self, segment: &Segment, file: &dyn File) -> Result<(), LogFault> {
        let modified = segment.log.peek()?.modified();
        let modified = modified.map_err(LogFault::io("look at", segment.log.path()))?;
        (file.set_modified(modified).and_then(|()| file.sync_all()))
            .map_err(LogFault::io("sync a file of", &self.dir))
    }

    /// Its indexes, and the producers as they were where it begins.
    fn copy_small_files(&self, segment: &Segment) -> Result<(), LogFault> {
        for (suffix, bytes) in segment.indexes()? {
            self.save(&file_name(segment.base, suffix), &bytes)?;
        }
        let snapshot = file_name(segment.base, ".snapshot");
        match read_if_there(&self.host, &segment.log.path().with_file_name(&snapshot))? {
            Some(bytes) => self.save(&snapshot, &bytes),
            None => Ok(()),
        }
    }

    fn save(&self, name: &str, bytes: &[u8]) -> Result<(), LogFault> {
        let path = self.dir.join(name);
        let write = || {
            let file = self.host.disk.open(&path, OpenMode::CreateOrWrite)?;
            file.set_len(0)?;
            file.write_at(bytes, 0)?;
            file.sync_data()
        };
        write().map_err(LogFault::io("write", &path))
    }
}

/// Proof that a copy is the log, durably, as long as nothing is done to the log. Give it to [`Log::go_on_in`].
#[derive(Debug)]
#[must_use = "the log has not moved yet"]
pub struct WholeCopy(());

impl Log {
    /// Copies what is left, unless that has become much again.
    ///
    /// # Errors
    /// Faults of either disk. The copy is of no use then, and must be removed.
    pub fn complete_copy(
        &mut self,
        copy: &mut LogCopy,
        topic: TopicId,
    ) -> Result<Option<WholeCopy>, LogFault> {
        self.settle_renames()?;
        let now = self.published.load_full();
        copy.forget_what_is_gone(&now)?;
        if copy.size_bytes() + LAST_BIT_BYTES < self.view().size_bytes() {
            return Ok(None);
        }
        self.cleanliness.call_off();
        while !copy.step(&now, u32::MAX)?.has_caught_up {}
        copy.copy_small_files(self.active_segment())?;
        copy.save(
            &file_name(self.bounds.log_end, ".snapshot"),
            &snapshot::encode(&self.producers),
        )?;
        copy.save(
            EPOCH_CHECKPOINT,
            checkpoint::write_epochs(self.epochs.entries()).as_bytes(),
        )?;
        let identity = checkpoint::write_topic(topic);
        let path = copy.dir.join(PARTITION_METADATA);
        let disk = &*copy.host.disk;
        disk.sync_dir(&copy.dir)
            .map_err(LogFault::io("sync", &copy.dir))?;
        host::replace_file(disk, &path, identity.as_bytes()).map_err(LogFault::io("write", &path))?;
        Ok(Some(WholeCopy(())))
    }

    /// Goes on in a copy, which `rename` gives the path `dir`, taking the present one away. Readers wait meanwhile where they
    /// find a file missing.
    ///
    /// # Errors
    /// Those of `rename`, which must have undone what it did. The log is then where it was.
    pub fn go_on_in(
        &mut self,
        _: WholeCopy,
        dir: &Path,
        rename: impl FnOnce() -> Result<(), LogFault>,
    ) -> Result<(), LogFault> {
        let renaming = self.renaming.clone();
        let _renaming = renaming.lock().expect("nobody panics while renaming");
        let renamed = rename();
        if renamed.is_ok() {
            for segment in &mut self.segments {
                segment.retire();
                *segment = Arc::new(segment.in_another(&self.host.disk, dir));
            }
            self.dir = dir.to_owned();
            self.is_all_durable();
        }
        // Whoever missed a file asks again, also where all is as it was.
        self.show(self.segments.clone().into());
        renamed
    }

    /// Whatever was owed to the disk, or is on its way there, concerns files that are left.
    fn is_all_durable(&mut self) {
        self.timeline += 1;
        self.syncs = Arc::default();
        self.unsynced = Unsynced::default();
        self.recovery_point = self.bounds.log_end;
        self.snapshot_at = Some(self.bounds.log_end);
        (self.identity, self.small_files) = (Identity::Durable, SmallFiles::AsWritten);
        self.seals.clear();
        self.active.torn = false;
    }
}
