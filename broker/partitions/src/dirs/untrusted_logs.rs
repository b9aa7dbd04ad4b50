//! The logs that do not count in an election, by the rule of [`broker_core::log_trust`].

use std::collections::BTreeMap;

use broker_core::log_trust::Distrust;
use local_log::TopicPartition;

use super::LogDirs;
use super::directory::DirIndex;

impl LogDirs {
    /// Reads what the last clean shutdown has stored. The logs of any other directory may have lost records.
    pub(super) fn load_untrusted_logs(&mut self) {
        let untrusted = self.untrusted.get_mut();
        for (partition, dir) in &*self.locations.get_mut() {
            let stored = self.dirs[dir.0].log_dir.get_mut().untrusted_logs();
            let reason = stored.map(|logs| logs.get(partition).map(String::as_str));
            untrusted.extend(Distrust::at_start(reason).map(|reason| (partition.clone(), reason)));
        }
    }

    /// Returns why a log does not count, if it does not.
    pub fn distrust_of(&self, partition: &TopicPartition) -> Option<Distrust> {
        self.untrusted.lock().get(partition).copied()
    }

    /// Returns the logs that are known to lack records.
    pub fn incomplete_logs(&self) -> Vec<TopicPartition> {
        let untrusted = self.untrusted.lock();
        let incomplete = untrusted
            .iter()
            .filter(|(_, reason)| **reason == Distrust::Incomplete);
        incomplete.map(|(partition, _)| partition.clone()).collect()
    }

    /// Records that a log no longer counts.
    pub fn distrust(&self, partition: &TopicPartition, reason: Distrust) {
        let mut untrusted = self.untrusted.lock();
        let current = untrusted.entry(partition.clone()).or_insert(reason);
        *current = reason.max(*current);
    }

    /// Replaces the reason why a log does not count, if there is one. Without a reason it counts again.
    pub fn review_distrust(
        &self,
        partition: &TopicPartition,
        review: impl FnOnce(Distrust) -> Option<Distrust>,
    ) {
        let mut untrusted = self.untrusted.lock();
        let Some(reason) = untrusted.get_mut(partition) else {
            return;
        };
        match review(*reason) {
            Some(remaining) => *reason = remaining,
            None => drop(untrusted.remove(partition)),
        }
    }

    /// Returns the list to store in one directory.
    pub(super) fn untrusted_logs_in(&self, dir: DirIndex) -> BTreeMap<TopicPartition, String> {
        let mut untrusted = self.untrusted.lock().clone();
        let locations = self.locations.lock();
        untrusted.retain(|partition, _| locations.get(partition) == Some(&dir));
        let named = untrusted
            .into_iter()
            .map(|(partition, reason)| (partition, reason.name().to_owned()));
        named.collect()
    }
}
