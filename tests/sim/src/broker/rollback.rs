//! A broker's reports after a metadata rollback.

use ids::{PartitionId, PartitionIndex};
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::rollback::{BrokerLineage, ReplicaLog, StoredLog, StoredLogs};
use partition_log::{LogDir, StoredEnd};

use super::Broker;
use crate::node::{Output, SimTime};

impl Broker {
    /// Returns the lineage for a request.
    pub(super) fn lineage(&self) -> BrokerLineage {
        BrokerLineage {
            is_discarded: self.dirs.partitions().is_empty(),
            ..self.config.lineage.get()
        }
    }

    /// Returns what the broker would send to `millrace metadata restore`.
    #[must_use]
    pub fn inventory(&self) -> Inventory {
        Inventory {
            broker: self.config.me,
            lineage: self.lineage(),
            logs: self.stored_logs(|_, _| Some(StoredEnd::default())),
            image: Some(Image::clone(self.image())).filter(|image| !image.is_empty()),
        }
    }

    pub(super) fn prepare_rejoin(&mut self, at: SimTime) {
        if self.rejoin_logs.is_none() {
            let logs = self.stored_logs(|dir, name| dir.recover_end(name, Self::wall(at)).ok());
            self.rejoin_logs = Some(logs);
        }
    }

    fn stored_logs(
        &self,
        end_of: impl Fn(&LogDir, &partition_log::TopicPartition) -> Option<StoredEnd>,
    ) -> StoredLogs {
        let mut is_incomplete = self.dirs.any_failed();
        let logs = self.dirs.partitions().into_iter().filter_map(|name| {
            let dir = self.dirs.log_dir(self.dirs.dir_of(&name)?);
            let stored = partition_log::PartitionDir {
                path: dir.partition_path(&name),
                partition: name,
            };
            let topic = dir.read_topic_id(&stored);
            is_incomplete |= topic.is_err();
            let topic = topic.ok()??;
            let Some(end) = end_of(dir, &stored.partition) else {
                is_incomplete = true;
                return None;
            };
            Some(StoredLog {
                partition: PartitionId {
                    topic,
                    index: PartitionIndex(stored.partition.partition),
                },
                has_remote_records: dir.has_remote_records(&stored),
                size_bytes: dir.segment_bytes(&stored),
                topic_name: stored.partition.topic,
                directory: dir.id(),
                is_stray: false,

                log: ReplicaLog {
                    last_epoch: end.last_epoch,
                    last_epoch_start: end.last_epoch_start,
                    log_end: end.log_end,
                    high_watermark: end.high_watermark,
                    is_after_crash: false,
                },
            })
        });
        let found = logs.collect();
        StoredLogs { found, is_incomplete }
    }

    /// Sets aside the logs that the controller names, and adopts its history.
    pub(super) fn complete_rejoin(
        &mut self,
        set_aside: &[PartitionId],
        joined: metadata::rollback::Lineage,
        out: &mut Vec<Output>,
    ) {
        let logs = self.rejoin_logs.clone().unwrap_or_default();
        for stored in logs
            .found
            .into_iter()
            .filter(|it| set_aside.contains(&it.partition))
        {
            let name = partition_log::TopicPartition {
                topic: stored.topic_name,
                partition: stored.partition.index.0,
            };
            if let Err(fault) = self.dirs.rename_log(&name, LogDir::rename_to_stray) {
                return self.fail(format!("cannot set a log aside: {fault}"), out);
            }
        }
        self.config.lineage.rejoin(joined);
    }
}
