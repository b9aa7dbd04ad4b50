//! Future logs: the copies made while moving a log to another log directory, named `<topic>-<partition>.<id>-future`
//! (L-1).
//!
//! Startup uses the original log if it exists. Otherwise a copy with a matching topic ID becomes the log.
//!
//! This module must not give a topic another topic's records.

use std::path::PathBuf;

use broker_core::log_trust::Distrust;
use ids::{DirectoryId, PartitionId, TopicId};
use local_log::{LogFault, LogSummary, PartitionDir, TopicPartition};
use tracing::{info, warn};

use super::LogDirs;
use super::directory::DirIndex;

impl LogDirs {
    /// Creates the directory of a future log.
    ///
    /// # Errors
    /// Disk errors.
    pub fn create_future_log(
        &self,
        partition: &TopicPartition,
        to: DirIndex,
    ) -> Result<PartitionDir, LogFault> {
        self.dirs[to.0].log_dir.lock().create_future_dir(partition)
    }

    /// Replaces the log with its complete copy. Returns the old path in `from`, for [`LogDirs::remove`].
    ///
    /// # Errors
    /// Errors of either disk. The log then stays where it was.
    pub fn swap_future_log(
        &self,
        id: PartitionId,
        from: DirIndex,
        to: DirIndex,
        copy: &PartitionDir,
    ) -> Result<PathBuf, LogFault> {
        let owners = self.owners.lock();
        if self.is_offline(to) || !owners.is_owned_by(&copy.partition, id.topic) {
            return Err(self.offline_fault(to));
        }
        // The only place that locks two directories, and only while holding `owners`.
        let mut source = self.dirs[from.0].log_dir.lock();
        let mut target = self.dirs[to.0].log_dir.lock();
        self.truncations.lock().invalidate(&copy.partition);
        let old_path = source.move_partition(&mut target, copy)?;
        drop((source, target));
        self.locations.lock().insert(copy.partition.clone(), to);
        self.mark_misplaced(id, to);
        Ok(old_path)
    }

    /// Returns the future logs found at startup, with their topic IDs.
    pub fn unfinished_moves(&self) -> Vec<(DirIndex, PartitionDir, Option<TopicId>)> {
        let copies: Vec<_> = self.future_logs.lock().values().flatten().cloned().collect();
        let with_topic = |(dir, copy): (DirIndex, PartitionDir)| {
            let topic = LogSummary::read(&self.host, &copy.path).topic_id;
            (dir, copy, topic)
        };
        copies.into_iter().map(with_topic).collect()
    }

    /// Promotes each future log that is all that a partition has, as opening the partition would. Returns false if one
    /// remains, because its log may be in an offline directory or a disk has failed.
    pub(super) fn promote_future_logs(&self) -> bool {
        let is_any_offline = !self.offline_dirs().is_empty();
        let mut is_complete = true;
        for (_, copy, topic) in self.unfinished_moves() {
            let Some(topic) = topic else { continue };
            let owners = self.owners.lock();
            if !is_any_offline
                && !owners.contains(&copy.partition)
                && let Err(fault) = self.promote_future_log(&copy.partition, topic, DirectoryId::UNASSIGNED)
            {
                warn!(partition = %copy.partition, %fault, "cannot use the copy from an unfinished move as the log");
            }
            is_complete &= self.locations.lock().contains_key(&copy.partition);
        }
        is_complete
    }

    /// Promotes a future log if the partition has no log.
    pub(super) fn promote_future_log(
        &self,
        partition: &TopicPartition,
        topic: TopicId,
        assigned: DirectoryId,
    ) -> Result<(), LogFault> {
        if self.locations.lock().contains_key(partition) {
            return Ok(());
        }
        let best = self
            .future_logs_for(partition, topic)
            .into_iter()
            .max_by_key(|(dir, copy)| {
                let log_end = LogSummary::read(&self.host, &copy.path).log_end;
                (log_end, self.id(*dir) == assigned)
            });
        let Some((dir, copy)) = best.filter(|(dir, _)| !self.is_offline(*dir)) else {
            return Ok(());
        };
        self.dirs[dir.0].log_dir.lock().promote_future_dir(&copy)?;
        info!(%partition, copy = %copy.path.display(), "using the copy from an unfinished move as the log, because the original log is missing");
        let is_promoted = |other: &(DirIndex, PartitionDir)| other.1 == copy;
        if let Some(copies) = self.future_logs.lock().get_mut(partition) {
            copies.retain(|other| !is_promoted(other));
        }
        self.locations.lock().insert(partition.clone(), dir);
        self.distrust(partition, Distrust::Unproven);
        Ok(())
    }

    /// Removes the future logs of a deleted topic's partition.
    pub(super) fn remove_future_logs(&self, partition: &TopicPartition, topic: TopicId) {
        for (dir, copy) in self.future_logs_for(partition, topic) {
            self.remove_directory(dir, &copy.path);
        }
    }

    fn future_logs_for(&self, partition: &TopicPartition, topic: TopicId) -> Vec<(DirIndex, PartitionDir)> {
        let copies = self
            .future_logs
            .lock()
            .get(partition)
            .cloned()
            .unwrap_or_default();
        let matches_topic = |(_, copy): &(DirIndex, PartitionDir)| {
            LogSummary::read(&self.host, &copy.path).topic_id == Some(topic)
        };
        copies.into_iter().filter(matches_topic).collect()
    }
}

#[cfg(test)]
mod tests {

    use std::path::{Path, PathBuf};
    use std::sync::Arc;

    use host::{Disk, SimClock, SimDisk, WallMs};
    use ids::{LeaderEpoch, Offset};
    use local_log::{DirOwner, Log, LogConfig};

    use super::*;
    use crate::testing::{batch, host_on};

    const NOW: WallMs = WallMs(1_000_000);
    const MOVED: &str = "orders-0.0123456789abcdef0123456789abcdef-future";

    fn opened(disk: &SimDisk) -> LogDirs {
        let owner = DirOwner {
            cluster_id: "a cluster".to_owned(),
            node_id: 1,
        };
        let paths = ["/a", "/b"].map(PathBuf::from);
        let locked = crate::dirs::lock(host_on(disk), &paths).unwrap();
        LogDirs::open(locked, Arc::new(SimClock::new(NOW)), &owner).unwrap()
    }

    fn orders() -> TopicPartition {
        TopicPartition::parse("orders-0").unwrap()
    }

    fn log_at(disk: &SimDisk, path: &str, topic: u8, batches: i64) {
        let config = LogConfig::default();
        let topic = ids::TopicId(ids::Uuid::from_bytes([topic; 16]));
        let mut log = Log::create(&host_on(disk), path.as_ref(), config, topic, NOW).unwrap();
        for n in 0..batches {
            log.append_as_follower(&batch(3 * n, b'a'), LeaderEpoch(0), NOW)
                .unwrap();
        }
    }

    /// Opens the partition of topic 7 and returns its log's path and end offset.
    fn served(dirs: &LogDirs) -> (PathBuf, Offset) {
        let topic = ids::TopicId(ids::Uuid::from_bytes([7; 16]));
        let opened = dirs.open_log(&orders(), topic, dirs.id(DirIndex(0)), LogConfig::default(), NOW);
        let (log, _, _) = opened.unwrap();
        (log.dir().to_owned(), log.log_end())
    }

    fn exists(disk: &SimDisk, path: &str) -> bool {
        disk.exists(Path::new(path)).unwrap()
    }

    /// Regression: the source disk of a move was lost, and an empty log was created next to the copy.
    #[test]
    fn future_log_is_promoted_when_the_log_is_missing() {
        let disk = SimDisk::new();
        drop(opened(&disk));
        log_at(&disk, &format!("/b/{MOVED}"), 7, 4);
        log_at(&disk, &format!("/a/{MOVED}"), 7, 2);

        let dirs = opened(&disk);
        assert_eq!(served(&dirs), (PathBuf::from("/b/orders-0"), Offset(12)));
        drop(dirs);
        assert_eq!(served(&opened(&disk)).1, Offset(12));
    }

    /// Regression: the report stayed incomplete until the partition was opened, which had to wait for the report.
    #[test]
    fn a_report_after_a_rollback_lists_a_future_log_whose_log_is_missing() {
        let disk = SimDisk::new();
        drop(opened(&disk));
        log_at(&disk, &format!("/b/{MOVED}"), 7, 4);
        let dirs = opened(&disk);

        let report = dirs.list_stored_logs();

        assert_eq!((report.is_incomplete, report.found.len()), (false, 1));
        assert_eq!(served(&dirs), (PathBuf::from("/b/orders-0"), Offset(12)));
    }

    /// Regression: a power loss after the restart of a diskless log made every later report incomplete.
    #[test]
    fn a_log_without_a_topic_id_makes_a_report_incomplete_only_if_it_has_records() {
        let disk = SimDisk::new();
        let dirs = opened(&disk);
        disk.create_dir_all(Path::new("/a/orders-0")).unwrap();
        let path = Path::new("/a/orders-0/00000000000000000027.log");
        let segment = disk.open(path, host::OpenMode::CreateNew).unwrap();
        assert!(!dirs.list_stored_logs().is_incomplete);

        segment.write_at(&batch(27, b'a'), 0).unwrap();

        assert!(dirs.list_stored_logs().is_incomplete);
    }

    /// Regression: a disk that could be listed but not read looked like one whose logs were never completely created.
    #[test]
    fn a_report_after_a_rollback_is_incomplete_if_a_topic_id_cannot_be_read() {
        let disk = SimDisk::new();
        let dirs = opened(&disk);
        disk.create_dir_all(Path::new("/a/orders-0")).unwrap();
        assert!(!dirs.list_stored_logs().is_incomplete);

        disk.create_dir_all(Path::new("/a/orders-0/partition.metadata"))
            .unwrap();

        assert!(dirs.list_stored_logs().is_incomplete);
    }

    #[test]
    fn log_is_preferred_to_its_future_log_and_both_are_deleted_with_the_topic() {
        let disk = SimDisk::new();
        drop(opened(&disk));
        log_at(&disk, "/a/orders-0", 7, 3);
        log_at(&disk, &format!("/b/{MOVED}"), 7, 1);
        let dirs = opened(&disk);
        assert_eq!(served(&dirs), (PathBuf::from("/a/orders-0"), Offset(9)));
        assert!(exists(&disk, &format!("/b/{MOVED}")));

        let topic = ids::TopicId(ids::Uuid::from_bytes([7; 16]));
        let (dir, path) = dirs.delete(&orders(), topic).unwrap().unwrap();
        dirs.remove(dir, &path).unwrap();
        assert!(!exists(&disk, &format!("/b/{MOVED}")));
    }

    #[test]
    fn a_copy_of_another_topics_log_is_left_alone() {
        let disk = SimDisk::new();
        drop(opened(&disk));
        log_at(&disk, &format!("/a/{MOVED}"), 8, 4);
        assert_eq!(served(&opened(&disk)), (PathBuf::from("/a/orders-0"), Offset(0)));
        assert!(exists(&disk, &format!("/a/{MOVED}")));
    }
}
