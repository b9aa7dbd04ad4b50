//! `untrusted-log-checkpoint`: the logs that did not count in an election at the last clean shutdown, each with the reason.
//!
//! After a crash no log counts, so the file is written only before the clean shutdown marker.

use std::collections::BTreeMap;

use super::{LogDir, UNTRUSTED_LOGS};
use crate::checkpoint;
use crate::errors::LogFault;
use crate::types::TopicPartition;

impl LogDir {
    /// Returns the list, or `None` if it says nothing: the file is damaged, or the shutdown was not clean.
    pub fn untrusted_logs(&self) -> Option<&BTreeMap<TopicPartition, String>> {
        let is_damaged = self.damaged_checkpoints.contains(&self.path.join(UNTRUSTED_LOGS));
        (self.clean_shutdown.is_some() && !is_damaged).then_some(&self.untrusted_logs)
    }

    /// Replaces the list. A reason must be one word.
    ///
    /// # Errors
    /// I/O errors.
    pub fn write_untrusted_logs(&mut self, logs: &BTreeMap<TopicPartition, String>) -> Result<(), LogFault> {
        self.write_checkpoint(UNTRUSTED_LOGS, &checkpoint::format_untrusted_logs(logs))
    }
}
