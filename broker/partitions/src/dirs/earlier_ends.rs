//! The ends that the logs had reached in an earlier process, by which a replica notices that it has lost records.

use std::collections::BTreeSet;

use broker_core::short_log::EarlierEnds;
use ids::{Offset, TopicId};
use local_log::{LogDir, LogFault, TopicPartition};
use tracing::warn;

use super::LogDirs;

impl LogDirs {
    /// Reads the ends from the checkpoints and the replayed journals, also those of logs whose directory is missing.
    pub(super) fn load_earlier_ends(&mut self) -> Result<(), LogFault> {
        let ends = self.earlier_ends.get_mut();
        let locations = self.locations.get_mut();
        for (partition, dir) in &*locations {
            let mut found = stored_ends(self.dirs[dir.0].log_dir.get_mut(), partition);
            // An operator may have moved the log away from its journal.
            let journaled = self
                .dirs
                .iter()
                .map(|dir| dir.log_dir.lock().journaled_end(partition));
            found.journaled = journaled.max().flatten().unwrap_or_default();
            if Offset::ZERO < found.committed.max(found.journaled) {
                ends.insert(partition.clone(), found);
            }
        }
        let mut renamed = BTreeSet::new();
        for dir in &mut self.dirs {
            let logs = dir.log_dir.get_mut().renamed_logs()?;
            renamed.extend(logs.into_iter().map(|log| log.partition));
        }
        for dir in &mut self.dirs {
            let log_dir = dir.log_dir.get_mut();
            for (partition, committed) in log_dir.high_watermarks() {
                if *committed == Offset::ZERO
                    || locations.contains_key(partition)
                    || (!dir.was_clean && renamed.contains(partition))
                {
                    continue;
                }
                // After a crash, the checkpoint may still list the log of a deleted topic.
                if dir.was_clean {
                    warn!(%partition, directory = %dir.path.display(), high_watermark = committed.0,
                        "the directory of a log is missing; its records are lost unless another replica has them");
                }
                let found = stored_ends(log_dir, partition);
                if found.topic.is_some() {
                    ends.insert(partition.clone(), found);
                }
            }
        }
        Ok(())
    }

    /// Returns the logs that have a checkpoint but no directory. It may be on a disk that is not mounted.
    pub(super) fn missing_logs(&self) -> Vec<TopicPartition> {
        let mut names: Vec<TopicPartition> = self.earlier_ends.lock().keys().cloned().collect();
        let locations = self.locations.lock();
        names.retain(|name| !locations.contains_key(name));
        names
    }

    /// Forgets the ends of the logs that the first image does not assign, because a later topic may get their names.
    pub fn retain_earlier_ends(&self, is_assigned: impl Fn(&TopicPartition) -> bool) {
        self.earlier_ends
            .lock()
            .retain(|partition, _| is_assigned(partition));
    }

    /// Returns true if an earlier process had committed records of this topic under the name.
    pub(super) fn has_earlier_ends(&self, partition: &TopicPartition, topic: TopicId) -> bool {
        let ends = self.earlier_ends.lock();
        ends.get(partition).is_some_and(|ends| ends.topic == Some(topic))
    }

    /// Returns the ends of a log that has just been opened, unless they are those of another topic. They apply only once.
    pub fn take_earlier_ends(&self, partition: &TopicPartition, topic: TopicId) -> EarlierEnds {
        let ends = self.earlier_ends.lock().remove(partition);
        ends.filter(|ends| ends.topic.is_none_or(|stored| stored == topic))
            .unwrap_or_default()
    }
}

fn stored_ends(log_dir: &LogDir, partition: &TopicPartition) -> EarlierEnds {
    let committed_epoch = log_dir.committed_epoch(partition);
    EarlierEnds {
        committed: log_dir.high_watermark(partition).unwrap_or_default(),
        committed_epoch: committed_epoch.and_then(|stored| stored.epoch),
        log_start: committed_epoch.map_or(Offset::ZERO, |stored| stored.log_start),
        topic: committed_epoch.map(|stored| stored.topic),
        journaled: log_dir.journaled_end(partition).unwrap_or_default(),
    }
}
