//! The log directories of a broker, each on a disk of its own: where each log lies, and which of them still work.
//!
//! Must not: decide what a failed directory means; [`broker_core::lifecycle`] and [`broker_core::replica`] do.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{SeededEntropy, SimDisk, WallMs};
use ids::{DirectoryId, Offset, TopicId};
use partition_log::{
    CleanShutdown, DirOwner, Log, LogConfig, LogDir, LogDirError, LogFault, LogHost, OpenReport,
    TopicPartition,
};

/// Place of a directory in the configured list.
pub(super) type Place = usize;

struct Dir {
    host: LogHost,
    log_dir: LogDir,
    failed: bool,
}

/// All of them, open and locked.
pub(super) struct Dirs {
    all: Vec<Dir>,
    placed: BTreeMap<TopicPartition, Place>,
}

/// What is written down about each log, and how.
type Write = fn(&mut LogDir, &[(TopicPartition, Offset)]) -> Result<(), LogFault>;

impl Dirs {
    pub fn open(disks: Vec<SimDisk>, entropy: u64, owner: &DirOwner) -> Result<Self, LogDirError> {
        let entropy = Arc::new(SeededEntropy::new(entropy));
        let (mut all, mut placed) = (Vec::new(), BTreeMap::new());
        for (place, disk) in disks.into_iter().enumerate() {
            let (disk, entropy) = (Arc::new(disk), entropy.clone());
            let host = LogHost { disk, entropy };
            let log_dir = LogDir::open(&host, Path::new("/data"), owner)?;
            for held in log_dir.partitions()? {
                let before = placed.insert(held.partition, place);
                assert!(before.is_none(), "a log lies in one directory");
            }
            all.push(Dir {
                host,
                log_dir,
                failed: false,
            });
        }
        // All of them can be used: from here on something is changed.
        for dir in &mut all {
            dir.log_dir.clear_clean_shutdown()?;
            for path in dir.log_dir.pending_deletions()? {
                dir.log_dir.remove(&path)?;
            }
        }
        Ok(Self { all, placed })
    }

    pub fn ids(&self) -> Vec<DirectoryId> {
        (0..self.all.len()).map(|place| self.id(place)).collect()
    }

    pub fn id(&self, place: Place) -> DirectoryId {
        self.all[place].log_dir.id()
    }

    /// A directory does not work any more; whether that is news.
    pub fn fail(&mut self, place: Place) -> bool {
        !std::mem::replace(&mut self.all[place].failed, true)
    }

    pub fn any_failed(&self) -> bool {
        self.all.iter().any(|dir| dir.failed)
    }

    pub fn all_failed(&self) -> bool {
        self.all.iter().all(|dir| dir.failed)
    }

    /// Those that work.
    pub fn working(&self) -> Vec<Place> {
        (0..self.all.len())
            .filter(|place| !self.all[*place].failed)
            .collect()
    }

    /// The mark that an orderly stop left in all of them; nothing if one lacks it or has another.
    pub fn clean_shutdown(&self) -> Option<&CleanShutdown> {
        let first = self.all.first()?.log_dir.clean_shutdown()?;
        let has_it = |dir: &Dir| dir.log_dir.clean_shutdown() == Some(first);
        self.all.iter().all(has_it).then_some(first)
    }

    /// Whether an orderly stop had left its mark there.
    pub fn was_clean(&self, place: Place) -> bool {
        self.all[place].log_dir.clean_shutdown().is_some()
    }

    /// The partitions that lie there.
    pub fn lying_in(&self, place: Place) -> impl Iterator<Item = &TopicPartition> {
        let there = self.placed.iter().filter(move |(_, held)| **held == place);
        there.map(|(name, _)| name)
    }

    pub fn mark_clean(&mut self, place: Place, mark: &CleanShutdown) -> Result<(), LogFault> {
        self.all[place].log_dir.write_clean_shutdown(mark)
    }

    /// The partitions that lie on the disks.
    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.placed.keys().cloned().collect()
    }

    /// Where a log lies, if there is one.
    pub fn holding(&self, name: &TopicPartition) -> Option<Place> {
        self.placed.get(name).copied()
    }

    /// Where a new log goes: to the assigned directory, else to the one with the fewest.
    pub fn choose(&self, assigned: DirectoryId) -> Place {
        let load = |place: &Place| self.placed.values().filter(|held| *held == place).count();
        let known = (0..self.all.len()).find(|place| self.id(*place) == assigned);
        known
            .or_else(|| self.working().into_iter().min_by_key(load))
            .unwrap_or(0)
    }

    fn usable(&mut self, place: Place) -> Result<&mut Dir, LogFault> {
        let dir = &mut self.all[place];
        match dir.failed {
            true => Err(LogFault::Io {
                operation: "use",
                path: dir.log_dir.path().to_owned(),
                source: std::io::Error::other("the log directory is offline"),
            }),
            false => Ok(dir),
        }
    }

    pub fn open_log(
        &mut self,
        name: &TopicPartition,
        place: Place,
        config: LogConfig,
        now: WallMs,
    ) -> Result<(Log, OpenReport), LogFault> {
        let dir = self.usable(place)?;
        let (path, opening) = (dir.log_dir.partition_path(name), dir.log_dir.open_options(name));
        Log::open(&dir.host, &path, config, opening, now)
    }

    pub fn create_log(
        &mut self,
        name: &TopicPartition,
        place: Place,
        config: LogConfig,
        topic: TopicId,
        now: WallMs,
    ) -> Result<Log, LogFault> {
        let dir = self.usable(place)?;
        dir.log_dir.remove_from_checkpoints(name)?;
        let path = dir.log_dir.partition_path(name);
        let log = Log::create(&dir.host, &path, config, topic, now)?;
        self.placed.insert(name.clone(), place);
        Ok(log)
    }

    /// Renames a partition's directory, so that its name is free; where it is then.
    pub fn take_name(
        &mut self,
        name: &TopicPartition,
        rename: fn(&mut LogDir, &TopicPartition) -> Result<PathBuf, LogFault>,
    ) -> Result<Option<(Place, PathBuf)>, LogFault> {
        let Some(place) = self.holding(name) else {
            return Ok(None);
        };
        let path = rename(&mut self.all[place].log_dir, name)?;
        self.placed.remove(name);
        Ok(Some((place, path)))
    }

    /// Deletes the files of a partition.
    pub fn delete(&mut self, name: &TopicPartition) -> Result<(), LogFault> {
        match self.take_name(name, LogDir::delete_partition)? {
            Some((place, path)) => self.all[place].log_dir.remove(&path),
            None => Ok(()),
        }
    }

    pub fn forget(&mut self, name: &TopicPartition, place: Place) -> Result<(), LogFault> {
        self.all[place].log_dir.remove_from_checkpoints(name)
    }

    pub fn lower_recovery_point(
        &mut self,
        name: &TopicPartition,
        place: Place,
        to: Offset,
    ) -> Result<(), LogFault> {
        self.all[place].log_dir.lower_recovery_point(name, to)
    }

    pub fn write(
        &mut self,
        place: Place,
        what: Write,
        marks: &[(TopicPartition, Offset)],
    ) -> Result<(), LogFault> {
        what(&mut self.all[place].log_dir, marks)
    }
}
