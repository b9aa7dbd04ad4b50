//! `empty-log-checkpoint`: the logs of a log directory that have no directory of their own, because they have no record yet.
//!
//! The list is what tells an empty log from a lost one. It may be out of date after a crash: a log that it lacks counts
//! as missing, and a directory takes precedence over an entry.

use std::collections::BTreeMap;

use ids::TopicId;

use super::LogDir;
use crate::checkpoint;
use crate::errors::LogFault;
use crate::files::remove_if_exists;
use crate::types::TopicPartition;

const EMPTY_LOGS: &str = "empty-log-checkpoint";

impl LogDir {
    /// Reads the list. A missing or invalid file counts as empty.
    pub(super) fn load_empty_logs(&mut self) -> Result<(), LogFault> {
        self.empty_logs = self.read_checkpoint(EMPTY_LOGS, checkpoint::parse_empty_logs)?;
        // The names become paths.
        self.empty_logs.retain(|log, _| !log.topic.contains(['/', '\0']));
        Ok(())
    }

    /// Returns the logs without a directory, with their topic IDs.
    pub fn empty_logs(&self) -> &BTreeMap<TopicPartition, TopicId> {
        &self.empty_logs
    }

    /// Lists a log from [`crate::Log::create_lazily`].
    pub fn add_empty_log(&mut self, partition: &TopicPartition, topic: TopicId) {
        self.empty_logs.insert(partition.clone(), topic);
        self.empty_logs_changed = true;
    }

    /// Removes a log from the list. Returns true if it was listed.
    pub fn remove_empty_log(&mut self, partition: &TopicPartition) -> bool {
        let was_listed = self.empty_logs.remove(partition).is_some();
        self.empty_logs_changed |= was_listed;
        was_listed
    }

    /// Writes the list if it has changed.
    ///
    /// # Errors
    /// I/O errors. The next call tries again.
    pub fn checkpoint_empty_logs(&mut self) -> Result<(), LogFault> {
        if !self.empty_logs_changed {
            return Ok(());
        }
        let path = self.path.join(EMPTY_LOGS);
        if self.empty_logs().is_empty() {
            remove_if_exists(&*self.host.disk, &path)?;
        } else {
            let text = checkpoint::format_empty_logs(self.empty_logs());
            host::replace_file(&*self.host.disk, &path, text.as_bytes())
                .map_err(LogFault::io("write", &path))?;
        }
        self.empty_logs_changed = false;
        Ok(())
    }
}
