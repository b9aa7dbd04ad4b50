//! Checks and repairs the small files of a log, whose contents follow from its memory or its batches.

use std::path::{Path, PathBuf};

use host::{Disk, OpenMode};
use ids::{Offset, TopicId};

use crate::checkpoint::{format_epochs, format_partition_metadata, parse_epochs, parse_partition_metadata};
use crate::errors::LogFault;
use crate::files::{EPOCH_CHECKPOINT, PARTITION_METADATA, file_name, parse_file_name, remove_if_exists};
use crate::log::Log;
use crate::log::view::ReadView;
use crate::producer_state::snapshot;

/// A file that describes a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sidecar {
    TopicId(TopicId),
    LeaderEpochs,
    ProducerSnapshot(Offset),
}

impl Sidecar {
    fn path_in(self, dir: &Path) -> PathBuf {
        match self {
            Sidecar::TopicId(_) => dir.join(PARTITION_METADATA),
            Sidecar::LeaderEpochs => dir.join(EPOCH_CHECKPOINT),
            Sidecar::ProducerSnapshot(offset) => dir.join(file_name(offset, ".snapshot")),
        }
    }
}

impl ReadView {
    /// Reads the small files from the disk, and returns those that seem damaged. The owner may be changing one.
    ///
    /// # Errors
    /// I/O errors.
    pub fn damaged_sidecars(&self, topic: TopicId) -> Result<Vec<Sidecar>, LogFault> {
        if self.size_bytes() == 0 {
            return Ok(Vec::new());
        }
        let log = self.current.load_full();
        let dir = log.segments[0].log.path().with_file_name("");
        let entries = log.segments[0]
            .log
            .disk()
            .list(&dir)
            .map_err(LogFault::io("list", &dir))?;
        let snapshots = entries
            .iter()
            .filter_map(|entry| parse_file_name(&entry.name, ".snapshot"));
        let sidecars = [Sidecar::TopicId(topic), Sidecar::LeaderEpochs].into_iter();
        let mut damaged = Vec::new();
        for sidecar in sidecars.chain(snapshots.map(Sidecar::ProducerSnapshot)) {
            if self.is_sidecar_damaged(sidecar, &dir)? {
                damaged.push(sidecar);
            }
        }
        Ok(damaged)
    }

    fn is_sidecar_damaged(&self, sidecar: Sidecar, dir: &Path) -> Result<bool, LogFault> {
        let log = self.current.load_full();
        let disk = &**log.segments[0].log.disk();
        let path = sidecar.path_in(dir);
        let bytes = read_unless_damaged(disk, &path)?;
        let text = str::from_utf8(&bytes).unwrap_or_default();
        Ok(match sidecar {
            Sidecar::TopicId(topic) => parse_partition_metadata(text) != Some(topic),
            Sidecar::LeaderEpochs => {
                // An epoch reaches the file with its first record.
                let mut stored = parse_epochs(text).unwrap_or_default();
                let mut known = log.epochs.entries().to_vec();
                stored.retain(|entry| entry.start < log.bounds.log_end);
                known.retain(|entry| entry.start < log.bounds.log_end);
                stored != known
            }
            Sidecar::ProducerSnapshot(_) => {
                snapshot::decode(&bytes).is_none()
                    && disk.exists(&path).map_err(LogFault::io("look for", &path))?
            }
        })
    }
}

impl Log {
    /// Writes a file again if it is damaged, and returns its path if it was.
    ///
    /// # Errors
    /// I/O errors.
    pub fn repair_sidecar(&mut self, sidecar: Sidecar) -> Result<Option<PathBuf>, LogFault> {
        let disk = &*self.host.disk;
        if self.has_lost_directory()? || !self.view().is_sidecar_damaged(sidecar, &self.dir)? {
            return Ok(None);
        }
        let path = sidecar.path_in(&self.dir);
        let bytes = match sidecar {
            Sidecar::TopicId(topic) => format_partition_metadata(topic).into_bytes(),
            Sidecar::LeaderEpochs => format_epochs(self.epochs.entries()).into_bytes(),
            Sidecar::ProducerSnapshot(offset) => match self.view().producer_snapshot_at(offset)? {
                Some(rebuilt) => rebuilt.to_vec(),
                // It is from a shutdown. The next one writes a new snapshot.
                None => {
                    self.snapshot_offset.take_if(|newest| *newest == offset);
                    return remove_if_exists(disk, &path).map(|()| Some(path));
                }
            },
        };
        host::replace_file(disk, &path, &bytes).map_err(LogFault::io("write", &path))?;
        Ok(Some(path))
    }
}

/// A file that is missing or unreadable counts as empty.
fn read_unless_damaged(disk: &dyn Disk, path: &Path) -> Result<Vec<u8>, LogFault> {
    let read = disk.open(path, OpenMode::ReadDirect).and_then(|file| {
        let mut bytes = vec![0; file.len()?.min(snapshot::MAX_SNAPSHOT_BYTES) as usize];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    });
    match read.map_err(LogFault::io("read", path)) {
        Err(fault) if fault.is_damage() => Ok(Vec::new()),
        read => read,
    }
}
