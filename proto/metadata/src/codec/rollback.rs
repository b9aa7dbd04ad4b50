//! The stored form of the term history, and of the records that follow a metadata rollback.

use bytes::Bytes;
use prost::Message;

use super::error::DecodeError;
use super::fields::FieldReader;
use crate::record::Record;
use crate::rollback::{Counters, LogReport, ReplicaLog, ReportedLogs, Rollback, TermHistory, TermStart};
use ids::{
    BrokerId, LeaderEpoch, MetadataOffset, Offset, PartitionEpoch, PartitionId, ProducerId, Term, TopicId,
};

/// A no-op record. In a snapshot it may carry the term history or the deleted topics, which an earlier release skips as
/// unknown fields. They thus need no feature level.
#[derive(Clone, PartialEq, Message)]
pub(super) struct NoOp {
    #[prost(message, repeated, tag = "1")]
    terms: Vec<StoredTerm>,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    deleted_topics: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredTerm {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(int64, tag = "2")]
    offset: i64,
    #[prost(int64, tag = "3")]
    id: i64,
}

#[derive(Clone, PartialEq, Message)]
struct StoredCounters {
    #[prost(int64, tag = "1")]
    next_offset: i64,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(int64, tag = "3")]
    next_producer_id: i64,
    #[prost(int32, tag = "4")]
    leader_epoch: i32,
    #[prost(int32, tag = "5")]
    partition_epoch: i32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct EpochsRaised {
    #[prost(message, optional, tag = "1")]
    floor: Option<StoredCounters>,
    #[prost(int32, repeated, tag = "2")]
    distrusted: Vec<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RollbackSet {
    /// Absent if the record removes the rollback.
    #[prost(message, optional, tag = "1")]
    floor: Option<StoredCounters>,
    #[prost(int64, tag = "2")]
    offset: i64,
    #[prost(bool, tag = "3")]
    is_accepted: bool,
    #[prost(bool, tag = "4")]
    may_share_epochs: bool,
    #[prost(bool, tag = "5")]
    min_isr_changed: bool,
    /// Older releases skip this field.
    #[prost(bool, tag = "6")]
    is_retention_paused: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ElectionDeferred {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(message, repeated, tag = "3")]
    logs: Vec<StoredReport>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredReport {
    #[prost(int32, tag = "1")]
    broker: i32,
    /// Absent if the broker could read no log.
    #[prost(int64, optional, tag = "2")]
    log_end: Option<i64>,
    #[prost(int32, optional, tag = "3")]
    last_epoch: Option<i32>,
    #[prost(int64, tag = "4")]
    last_epoch_start: i64,
    #[prost(int64, tag = "5")]
    high_watermark: i64,
    #[prost(bool, tag = "6")]
    is_untrusted: bool,
    #[prost(bool, tag = "7")]
    is_unreadable: bool,
}

pub(super) fn encode_terms(history: &TermHistory) -> NoOp {
    let terms = history.starts().iter().map(|start| StoredTerm {
        term: start.term.0,
        offset: start.offset.0,
        id: start.id,
    });
    NoOp {
        terms: terms.collect(),
        deleted_topics: Vec::new(),
    }
}

pub(super) fn encode_deleted_topics(topics: &[TopicId]) -> NoOp {
    let ids = topics
        .iter()
        .map(|topic| Bytes::copy_from_slice(&topic.0.to_bytes()));
    NoOp {
        terms: Vec::new(),
        deleted_topics: ids.collect(),
    }
}

pub(super) fn decode_no_op(fields: FieldReader, stored: &NoOp) -> Result<Record, DecodeError> {
    if !stored.deleted_topics.is_empty() {
        let topics = stored.deleted_topics.iter().map(|id| fields.topic(id));
        return Ok(Record::DeletedTopicsListed(topics.collect::<Result<_, _>>()?));
    }
    if stored.terms.is_empty() {
        return Ok(Record::NoOp);
    }
    let starts = stored.terms.iter().map(|start| TermStart {
        term: Term(start.term),
        offset: MetadataOffset(start.offset),
        id: start.id,
    });
    Ok(Record::TermsListed(TermHistory::new(&starts.collect::<Vec<_>>())))
}

fn encode_counters(counters: &Counters) -> StoredCounters {
    StoredCounters {
        next_offset: counters.next_offset.0,
        term: counters.term.0,
        next_producer_id: counters.next_producer_id.0,
        leader_epoch: counters.leader_epoch.0,
        partition_epoch: counters.partition_epoch.0,
    }
}

fn decode_counters(fields: FieldReader, it: &StoredCounters) -> Result<Counters, DecodeError> {
    let counters = Counters {
        next_offset: MetadataOffset(fields.non_negative_i64("next_offset", it.next_offset)?),
        term: Term(it.term),
        next_producer_id: ProducerId(fields.non_negative_i64("next_producer_id", it.next_producer_id)?),
        leader_epoch: LeaderEpoch(fields.non_negative_i32("leader_epoch", it.leader_epoch)?),
        partition_epoch: PartitionEpoch(fields.non_negative_i32("partition_epoch", it.partition_epoch)?),
    };
    // Replay adds the remaining records of the batch to the offset.
    if it.next_offset < i64::MAX / 4 * 3 {
        Ok(counters)
    } else {
        Err(fields.invalid("next_offset"))
    }
}

pub(super) fn encode_epochs_raised(raised_to: &Counters, distrusted: &[BrokerId]) -> EpochsRaised {
    EpochsRaised {
        floor: Some(encode_counters(raised_to)),
        distrusted: distrusted.iter().map(|id| id.0).collect(),
    }
}

pub(super) fn decode_epochs_raised(fields: FieldReader, it: EpochsRaised) -> Result<Record, DecodeError> {
    Ok(Record::EpochsRaised {
        to: decode_counters(fields, &it.floor.ok_or(fields.invalid("floor"))?)?,
        distrusted: fields.brokers("distrusted", it.distrusted)?,
    })
}

pub(super) fn encode_rollback(rollback: Option<&Rollback>) -> RollbackSet {
    rollback.map_or_else(RollbackSet::default, |rollback| RollbackSet {
        floor: Some(encode_counters(&rollback.raised_to)),
        offset: rollback.offset.0,
        is_accepted: rollback.is_accepted,
        may_share_epochs: rollback.may_share_epochs,
        min_isr_changed: rollback.min_isr_changed,
        is_retention_paused: rollback.is_retention_paused,
    })
}

pub(super) fn decode_rollback(fields: FieldReader, it: &RollbackSet) -> Result<Record, DecodeError> {
    let Some(raised_to) = &it.floor else {
        return Ok(Record::RollbackSet(None));
    };
    Ok(Record::RollbackSet(Some(Rollback {
        offset: MetadataOffset(fields.non_negative_i64("offset", it.offset)?),
        raised_to: decode_counters(fields, raised_to)?,
        is_accepted: it.is_accepted,
        may_share_epochs: it.may_share_epochs,
        min_isr_changed: it.min_isr_changed,
        is_retention_paused: it.is_retention_paused,
    })))
}

pub(super) fn encode_deferred(partition: PartitionId, logs: &ReportedLogs) -> ElectionDeferred {
    let logs = logs.iter().map(|(broker, report)| {
        let log = report.log();
        let known = log.unwrap_or_default();
        StoredReport {
            broker: broker.0,
            log_end: log.map(|log| log.log_end.0),
            last_epoch: known.last_epoch.map(|epoch| epoch.0),
            last_epoch_start: known.last_epoch_start.0,
            high_watermark: known.high_watermark.0,
            is_untrusted: known.is_untrusted,
            is_unreadable: *report == LogReport::Unreadable,
        }
    });
    ElectionDeferred {
        topic: Bytes::copy_from_slice(&partition.topic.0.to_bytes()),
        index: partition.index.0,
        logs: logs.collect(),
    }
}

pub(super) fn decode_deferred(fields: FieldReader, it: &ElectionDeferred) -> Result<Record, DecodeError> {
    let logs = it.logs.iter().map(|stored| {
        let log = stored.log_end.map(|log_end| ReplicaLog {
            last_epoch: stored.last_epoch.map(LeaderEpoch),
            last_epoch_start: Offset(stored.last_epoch_start),
            log_end: Offset(log_end),
            high_watermark: Offset(stored.high_watermark),
            is_untrusted: stored.is_untrusted,
        });
        let report = match log {
            Some(log) => LogReport::Found(log),
            None if stored.is_unreadable => LogReport::Unreadable,
            None => LogReport::Missing,
        };
        Ok((fields.broker("broker", stored.broker)?, report))
    });
    Ok(Record::ElectionDeferred {
        partition: fields.partition(&it.topic, it.index)?,
        logs: logs.collect::<Result<_, DecodeError>>()?,
    })
}
