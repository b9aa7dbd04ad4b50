//! `empty-log-checkpoint`: the logs of a log directory that have no directory of their own, because they have no record yet.
//!
//! The list is what tells an empty log from a lost one. It may be out of date after a crash: a log that it lacks counts
//! as missing, and a directory takes precedence over an entry.

use std::collections::BTreeMap;

use ids::TopicId;

use super::{EMPTY_LOGS, LogDir};
use crate::checkpoint;
use crate::errors::LogFault;
use crate::types::TopicPartition;

impl LogDir {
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
        let text = if self.empty_logs.is_empty() {
            String::new()
        } else {
            checkpoint::format_empty_logs(&self.empty_logs)
        };
        self.write_checkpoint(EMPTY_LOGS, &text)?;
        self.empty_logs_changed = false;
        Ok(())
    }
}
