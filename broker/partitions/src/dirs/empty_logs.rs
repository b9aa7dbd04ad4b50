//! Logs that have no directory until their first record.

use ids::TopicId;
use local_log::{Log, LogFault, TopicPartition};

use super::LogDirs;
use super::directory::DirIndex;
use super::reused_names::deleted_topic_fault;

impl LogDirs {
    /// Adds the listed empty logs to those found on disk. An entry is out of date if its log has any other trace.
    pub(super) fn locate_empty_logs(&mut self) {
        let locations = self.locations.get_mut();
        for (index, dir) in self.dirs.iter_mut().enumerate() {
            let log_dir = dir.log_dir.get_mut();
            let listed: Vec<TopicPartition> = log_dir.empty_logs().keys().cloned().collect();
            for partition in listed {
                if locations.contains_key(&partition) || self.future_logs.get_mut().contains_key(&partition) {
                    log_dir.remove_empty_log(&partition);
                } else {
                    locations.insert(partition, DirIndex(index));
                }
            }
        }
    }

    /// Creates the directory of a log that has none.
    ///
    /// # Errors
    /// Disk errors, or a recreated topic has taken the name.
    pub fn create_log_directory(
        &self,
        log: &mut Log,
        partition: &TopicPartition,
        topic: TopicId,
        dir: DirIndex,
    ) -> Result<(), LogFault> {
        let owners = self.owners.lock();
        if !owners.contains(partition) || owners.is_owned_by_other(partition, topic) {
            return Err(deleted_topic_fault(log.dir().to_owned()));
        }
        log.create_directory()?;
        self.dirs[dir.0].log_dir.lock().remove_empty_log(partition);
        Ok(())
    }

    /// Frees the name of an empty log that an earlier process listed. It has no files, so it is simply created again.
    /// Returns true if it was listed.
    pub(super) fn forget_empty_log(&self, partition: &TopicPartition) -> bool {
        let Some(dir) = self.locations.lock().get(partition).copied() else {
            return false;
        };
        let was_listed = self.dirs[dir.0].log_dir.lock().remove_empty_log(partition);
        if was_listed {
            self.locations.lock().remove(partition);
        }
        was_listed
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::sync::Arc;

    use host::{SimClock, SimDisk, WallMs};
    use ids::{DirectoryId, Uuid};
    use local_log::{DirOwner, LogConfig};
    use metadata::image::Image;

    use super::*;
    use crate::testing::host_on;

    const ORDERS: TopicId = TopicId(Uuid(7));

    fn start(disk: &SimDisk) -> LogDirs {
        let owner = DirOwner {
            cluster_id: "a cluster".to_owned(),
            node_id: 1,
        };
        let locked = crate::dirs::lock(host_on(disk), &[PathBuf::from("/logs")]).unwrap();
        LogDirs::open(locked, Arc::new(SimClock::new(WallMs(1))), &owner).unwrap()
    }

    fn open(dirs: &LogDirs, topic: TopicId) -> (Log, TopicPartition) {
        let name = TopicPartition::parse("orders-0").unwrap();
        let config = LogConfig {
            lazy_creation_threshold: Some(0),
            ..LogConfig::default()
        };
        let opened = dirs.open_log(&name, topic, DirectoryId::UNASSIGNED, config, WallMs(1));
        (opened.unwrap().0, name)
    }

    #[test]
    fn an_empty_log_is_reported_after_a_restart_and_a_lost_disk_reports_nothing() {
        let disk = SimDisk::new();
        let dirs = start(&disk);
        assert!(!open(&dirs, ORDERS).0.has_directory());
        dirs.write_empty_logs().unwrap();
        disk.crash(1);

        let restarted = start(&disk);
        let found = restarted.recover_stored_logs().found;
        assert_eq!((found.len(), found[0].partition.topic), (1, ORDERS));
        assert!(restarted.may_have_logs());

        let wiped = start(&SimDisk::new());
        assert!(wiped.recover_stored_logs().found.is_empty() && !wiped.may_have_logs());
    }

    #[test]
    fn a_directory_takes_precedence_over_an_outdated_list() {
        let disk = SimDisk::new();
        let dirs = start(&disk);
        let (mut log, name) = open(&dirs, ORDERS);
        dirs.write_empty_logs().unwrap();
        dirs.create_log_directory(&mut log, &name, ORDERS, DirIndex(0))
            .unwrap();
        log.sync_identity().unwrap();
        disk.crash(1);

        let restarted = start(&disk);

        assert_eq!(restarted.recover_stored_logs().found.len(), 1);
        assert!(open(&restarted, ORDERS).0.has_directory());
    }

    #[test]
    fn a_deleted_topic_does_not_create_a_directory_under_the_name_of_its_successor() {
        let dirs = start(&SimDisk::new());
        let (mut deleted, name) = open(&dirs, ORDERS);
        open(&dirs, TopicId(Uuid(8)));

        let created = dirs.create_log_directory(&mut deleted, &name, ORDERS, DirIndex(0));

        assert!(created.unwrap_err().is_retriable());
        assert!(!dirs.host().disk.exists(deleted.dir()).unwrap());
    }

    #[test]
    fn a_deleted_topic_that_is_opened_late_leaves_the_log_of_its_successor_alone() {
        let successor = TopicId(Uuid(8));
        let dirs = start(&SimDisk::new());
        let mut image = Image::default();
        image.topic_names.insert("orders".to_owned(), successor);
        dirs.set_newest_image(Arc::new(image));
        let (mut log, name) = open(&dirs, successor);
        dirs.create_log_directory(&mut log, &name, successor, DirIndex(0))
            .unwrap();

        let late = dirs.open_log(
            &name,
            ORDERS,
            DirectoryId::UNASSIGNED,
            LogConfig::default(),
            WallMs(1),
        );
        let deleted = dirs.delete(&name, ORDERS).unwrap();

        assert!(late.is_err() && deleted.is_none());
        assert!(dirs.host().disk.exists(log.dir()).unwrap());
    }
}
