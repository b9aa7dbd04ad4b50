//! Conversions for what a broker reports about the metadata history that it has followed.

use ids::{BrokerId, DirectoryId, LeaderEpoch, MetadataOffset, Offset, PartitionEpoch, ProducerId, Term};
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::record::Record;
use metadata::rollback::{
    BrokerLineage, Counters, Lineage, ReplicaLog, StoredLog, StoredLogs, TermHistory, TermStart,
};
use metadata::snapshot::SnapshotHeader;

use super::{MalformedField, parse_id, parse_partition};
use crate::v1;

impl v1::Lineage {
    /// Encodes a broker's lineage.
    #[must_use]
    pub fn new(founding: Option<String>, lineage: &BrokerLineage) -> Self {
        let terms = lineage.lineage.terms.starts().iter().map(|start| v1::TermStart {
            term: start.term.0,
            offset: start.offset.0,
            id: start.id,
        });
        Self {
            followed: Some(v1::Followed {
                founding,
                end: lineage.lineage.next_offset.0,
                last_term: lineage.lineage.last_term.0,
            }),
            terms: terms.collect(),
            seen_offset: lineage.seen.next_offset.0,
            seen_term: lineage.seen.term.0,
            seen_producer_id: lineage.seen.next_producer_id.0,
            seen_leader_epoch: lineage.seen.leader_epoch.0,
            seen_partition_epoch: lineage.seen.partition_epoch.0,
            is_discarded: lineage.is_discarded,
        }
    }

    /// Decodes the lineage for a quorum with this founding ID, which is empty if the quorum has none.
    #[must_use]
    pub fn decode_for(&self, founding_id: &str) -> BrokerLineage {
        let followed = self.followed.clone().unwrap_or_default();
        let terms = self.terms.iter().map(|start| TermStart {
            term: Term(start.term),
            offset: MetadataOffset(start.offset),
            id: start.id,
        });
        BrokerLineage {
            lineage: Lineage {
                next_offset: MetadataOffset(followed.end.max(0)),
                last_term: Term(followed.last_term),
                terms: TermHistory::new(&terms.collect::<Vec<_>>()),
            },
            seen: Counters {
                next_offset: MetadataOffset(self.seen_offset),
                term: Term(self.seen_term),
                next_producer_id: ProducerId(self.seen_producer_id),
                leader_epoch: LeaderEpoch(self.seen_leader_epoch),
                partition_epoch: PartitionEpoch(self.seen_partition_epoch),
            },
            is_from_other_quorum: followed
                .founding
                .is_some_and(|theirs| !founding_id.is_empty() && theirs != founding_id),
            is_discarded: self.is_discarded,
        }
    }
}

impl From<v1::Followed> for v1::Lineage {
    /// Converts the lineage that an earlier release reports.
    fn from(followed: v1::Followed) -> Self {
        Self {
            followed: Some(followed),
            ..Self::default()
        }
    }
}

impl From<&StoredLog> for v1::StoredLog {
    fn from(stored: &StoredLog) -> Self {
        Self {
            topic: stored.topic_name.clone(),
            topic_id: stored.partition.topic.to_string(),
            partition: stored.partition.index.0,
            directory: stored.directory.to_string(),
            is_stray: stored.is_stray,
            has_remote_records: stored.has_remote_records,
            size_bytes: stored.size_bytes,
            last_epoch: stored.log.last_epoch.map(|epoch| epoch.0),
            last_epoch_start: stored.log.last_epoch_start.0,
            log_end: stored.log.log_end.0,
            high_watermark: stored.log.high_watermark.0,
            is_untrusted: stored.log.is_untrusted,
        }
    }
}

impl TryFrom<v1::StoredLog> for StoredLog {
    type Error = MalformedField;

    fn try_from(message: v1::StoredLog) -> Result<Self, MalformedField> {
        Ok(Self {
            partition: parse_partition(&message.topic_id, message.partition)?,
            directory: DirectoryId(parse_id("directory", &message.directory)?),
            topic_name: message.topic,
            is_stray: message.is_stray,
            has_remote_records: message.has_remote_records,
            size_bytes: message.size_bytes,
            log: ReplicaLog {
                last_epoch: message.last_epoch.map(LeaderEpoch),
                last_epoch_start: Offset(message.last_epoch_start),
                log_end: Offset(message.log_end),
                high_watermark: Offset(message.high_watermark),
                is_untrusted: message.is_untrusted,
            },
        })
    }
}

impl From<&StoredLogs> for v1::StoredLogs {
    fn from(stored: &StoredLogs) -> Self {
        Self {
            logs: stored.found.iter().map(Into::into).collect(),
            is_incomplete: stored.is_incomplete,
        }
    }
}

impl TryFrom<v1::StoredLogs> for StoredLogs {
    type Error = MalformedField;

    fn try_from(message: v1::StoredLogs) -> Result<Self, MalformedField> {
        let found = message.logs.into_iter().map(TryInto::try_into);
        Ok(Self {
            found: found.collect::<Result<_, _>>()?,
            is_incomplete: message.is_incomplete,
        })
    }
}

impl v1::Inventory {
    /// Decodes the inventory for a quorum with this founding ID.
    ///
    /// # Errors
    /// A log or the broker's metadata is invalid.
    pub fn decode_for(&self, founding_id: &str) -> Result<Inventory, MalformedField> {
        let lineage = self.lineage.clone().unwrap_or_default().decode_for(founding_id);
        let malformed = |problem: &dyn std::fmt::Display| MalformedField::new("records", problem);
        let records = self.records.iter().map(|bytes| Record::decode(bytes));
        let records: Vec<Record> = records
            .collect::<Result<_, _>>()
            .map_err(|error| malformed(&error))?;
        let header = SnapshotHeader {
            next_offset: lineage.lineage.next_offset,
            last_term: lineage.lineage.last_term,
        };
        let image = (!records.is_empty()).then(|| Image::from_snapshot(header, records));
        let logs = v1::StoredLogs {
            logs: self.logs.clone(),
            is_incomplete: self.is_incomplete,
        };
        Ok(Inventory {
            broker: BrokerId(self.broker),
            logs: logs.try_into()?,
            image: image.transpose().map_err(|error| malformed(&error))?,
            lineage,
        })
    }
}
