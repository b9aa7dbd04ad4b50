//! Replays the journal of a log directory before its logs are opened.

use std::collections::BTreeSet;
use std::path::PathBuf;

use ids::Offset;

use super::LogDir;
use crate::errors::LogFault;
use crate::journal::{self, Journal};
use crate::types::TopicPartition;

impl LogDir {
    /// Returns true if an earlier process has left a journal.
    pub fn has_journal(&self) -> bool {
        journal::exists(&*self.host.disk, &self.path)
    }

    /// Replays and removes the journal of the previous process, and returns the writer of the next. If a log cannot be
    /// replayed, for example on a full disk, the journal stays until the next start, and the writer accepts nothing.
    /// `other_dirs` are the broker's other log directories, to which an operator may have moved a log.
    ///
    /// # Errors
    /// The journal cannot be read or removed.
    pub fn open_journal(&mut self, other_dirs: &[PathBuf]) -> Result<Journal, LogFault> {
        self.replay = journal::replay_all(&*self.host.disk, &self.path, other_dirs)?;
        let is_replayed = self.replay.failed.is_empty();
        if is_replayed {
            journal::remove_files(&*self.host.disk, &self.path)?;
        }
        Ok(Journal::new(&self.host, &self.path, is_replayed))
    }

    /// Returns the names of the logs that still need the journal of the previous process.
    pub fn unreplayed_logs(&self) -> &BTreeSet<String> {
        &self.replay.failed
    }

    /// Returns the end of the log's last entry in the journal of the previous process.
    pub fn journaled_end(&self, partition: &TopicPartition) -> Option<Offset> {
        self.replay.ends.get(&partition.to_string()).copied()
    }

    /// Repeats the replay for a log for which it failed. Call it before the log is opened, recovered or renamed.
    ///
    /// # Errors
    /// I/O errors. The log may then lack acknowledged records.
    pub fn finish_replay(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        let name = partition.to_string();
        if self.replay.failed.contains(&name) {
            journal::replay_log(&*self.host.disk, &self.path, &self.replay.log_dirs, &name)?;
            self.replay.failed.remove(&name);
        }
        Ok(())
    }
}
