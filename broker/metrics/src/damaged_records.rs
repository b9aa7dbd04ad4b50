//! The records of internal topics that this broker's coordinators could not load, for `status` and the readiness probe.

use std::collections::BTreeMap;

use config::SkipOffsets;
use grpc::v1;
use ids::{Offset, PartitionId};
use parking_lot::Mutex;

/// A log that a newer release wrote may have any number of them, and a few examples show that.
const REPORTED_PER_PARTITION_MAX: usize = 20;

/// A record or a batch that cannot be loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedRecord {
    pub offset: Offset,
    /// The group or transactional ID that is unavailable. If that is unknown, the whole partition is.
    pub owner: Option<String>,
    pub reason: String,
}

/// The damaged records of the partitions that this broker leads, each with its partition's name.
#[derive(Debug, Default)]
pub struct DamagedRecords(Mutex<BTreeMap<PartitionId, (String, Vec<DamagedRecord>)>>);

impl DamagedRecords {
    /// Replaces what is known about a partition.
    pub fn set(&self, id: PartitionId, name: String, mut records: Vec<DamagedRecord>) {
        records.truncate(REPORTED_PER_PARTITION_MAX);
        if records.is_empty() {
            self.0.lock().remove(&id);
        } else {
            self.0.lock().insert(id, (name, records));
        }
    }

    /// Returns why a whole partition is unavailable, if one is.
    pub fn failed_partition(&self) -> Option<String> {
        let problem = self
            .problems()
            .into_iter()
            .find(|problem| problem.owner.is_none())?;
        Some(format!(
            "cannot load {} at offset {}; run `millrace status`",
            problem.partition, problem.offset
        ))
    }

    /// Returns why the first damaged record of a partition cannot be loaded.
    pub fn first_reason(&self, id: PartitionId) -> Option<String> {
        let partitions = self.0.lock();
        let record = partitions.get(&id)?.1.first()?;
        Some(format!("at offset {}, {}", record.offset, record.reason))
    }

    /// Returns all records.
    pub fn problems(&self) -> Vec<v1::CoordinatorProblem> {
        let partitions = self.0.lock();
        let records = partitions
            .values()
            .flat_map(|(name, records)| records.iter().map(move |record| (name, record)));
        records.map(|(name, record)| record.to_problem(name)).collect()
    }
}

impl DamagedRecord {
    fn to_problem(&self, partition: &str) -> v1::CoordinatorProblem {
        let offset = self.offset.0;
        let first_step = match self.owner {
            Some(_) => "if a newer release wrote the record, run that release again",
            None => "stop this broker, so that another replica tries to load the partition",
        };
        v1::CoordinatorProblem {
            partition: partition.to_owned(),
            offset,
            owner: self.owner.clone(),
            reason: self.reason.clone(),
            next_step: format!(
                "{first_step}. Otherwise run `millrace config set brokers {}={partition}:{offset}`, with any entries that this \
                 key has already, and restart this broker. This gives up the offset or the state that the record holds",
                SkipOffsets::KEY
            ),
        }
    }
}
