//! Wrappers that give the shards of all coordinator types one set of requests, replies, records and effects.

use coordinator_shard::{BatchLimit, ReplyId, WriteId};
use groups_core::{TxnCommit, TxnWrite};
use ids::ProducerId;
use transactions_core::{MarkerRequest, TxnMarker, TxnNotice, TxnResult};

use super::partitioning::CoordinatorType;

/// The configuration of all coordinator types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    pub groups: groups_core::Settings,
    pub transactions: transactions_core::Settings,
    pub share: share_groups_core::Settings,
}

/// The state built from one partition of an internal topic.
#[derive(Clone, Debug)]
#[doc(alias = "CoordinatorShard")]
pub enum Shard {
    Groups(Box<groups_core::Shard>),
    Transactions(Box<transactions_core::Shard>),
    Share(Box<share_groups_core::Shard>),
}

impl Shard {
    /// Creates an empty shard.
    #[must_use]
    pub fn new(kind: CoordinatorType, settings: Settings) -> Self {
        match kind {
            CoordinatorType::Groups => Self::Groups(Box::new(groups_core::Shard::new(settings.groups))),
            CoordinatorType::Transactions => {
                Self::Transactions(Box::new(transactions_core::Shard::new(settings.transactions)))
            }
            CoordinatorType::Share => Self::Share(Box::new(share_groups_core::Shard::new(settings.share))),
        }
    }

    /// Sets the size limit for later writes.
    pub fn set_batch_limit(&mut self, limit: BatchLimit) {
        match self {
            Self::Groups(shard) => shard.set_batch_limit(limit),
            Self::Transactions(shard) => shard.set_batch_limit(limit),
            // Each of its writes is a single record.
            Self::Share(_) => {}
        }
    }

    /// Replays a record from the log. `producer` is set if the record was written in a transaction.
    ///
    /// # Panics
    /// The record belongs to another coordinator type.
    pub fn replay(&mut self, record: Record, producer: Option<ProducerId>) {
        match (self, record, producer) {
            (Self::Groups(shard), Record::Group(record), None) => shard.replay(record),
            (Self::Groups(shard), Record::Group(record), Some(producer)) => {
                shard.replay_txn_offset(producer, record)
            }
            (Self::Transactions(shard), Record::Transaction(record), _) => shard.replay(record),
            (Self::Share(shard), Record::Share(record), _) => shard.replay(record),
            (Self::Groups(_) | Self::Transactions(_) | Self::Share(_), ..) => {
                panic!("a record must be decoded for the type of its shard")
            }
        }
    }

    /// Replays a transaction marker from the log.
    pub fn replay_marker(&mut self, producer: ProducerId, txn_result: TxnResult) {
        if let Self::Groups(shard) = self {
            shard.replay_marker(producer, txn_result);
        }
    }

    /// Returns the number of groups, transactional IDs or share partitions.
    #[must_use]
    pub fn count(&self) -> usize {
        match self {
            Self::Groups(shard) => shard.group_count(),
            Self::Transactions(shard) => shard.id_count(),
            Self::Share(shard) => shard.partition_count(),
        }
    }
}

/// A request to a coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Group(groups_core::Request),
    Transaction(transactions_core::Request),
    Share(share_groups_core::Request),
}

impl Request {
    /// Returns the group ID or transactional ID that the request is about, if it is about one.
    #[must_use]
    pub fn owner(&self) -> Option<&str> {
        use transactions_core::Request::{Add, Describe, End, Init, List};
        match self {
            Self::Group(request) => request.group().map(groups_core::GroupId::as_str),
            Self::Transaction(Init(id, _) | Add(id, _) | End(id, _) | Describe(id)) => Some(id.as_str()),
            Self::Transaction(List) => None,
            Self::Share(request) => Some(request.key.group.as_str()),
        }
    }
}

/// The reply to a [`Request`] of the same variant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Group(groups_core::Reply),
    Transaction(transactions_core::Reply),
    Share(share_groups_core::Reply),
}

/// A record of an internal topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    Group(groups_core::Record),
    Transaction(transactions_core::Record),
    Share(share_groups_core::Record),
}

/// The contents of one write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteEntry {
    /// Records that may share a batch with the records of other writes.
    Records(Vec<Record>),
    /// Offsets committed in a transaction. They need a batch of their own.
    TxnOffsets(TxnCommit, Vec<Record>),
    /// The marker that ends a transaction.
    Marker(TxnMarker),
}

/// An action for the shell to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append the entry in write order, and report the outcome.
    Append(WriteId, WriteEntry),
    Reply(ReplyId, Reply),
    /// Tell the client to look for its coordinator again, because this one may have been deposed.
    Unconfirmed(ReplyId),
    /// Write transaction markers, and report the result once for each partition.
    WriteMarkers(MarkerRequest),
    /// Log that a group's offsets have expired.
    Expired(groups_core::ExpiredOffsets),
    /// Run the job off the coordinator's lane, and report its result.
    Assign(Box<groups_core::AssignmentJob>),
    /// Send the job to the share coordinators, and report its result.
    ChangeShareState(groups_core::ShareStateJob),
    Prune(share_groups_core::PruneStep),
    /// Log and count an event of a group.
    GroupNotice(groups_core::GroupId, groups_core::GroupNotice),
    /// Log a transaction event.
    Notice(TxnNotice),
}

impl From<groups_core::Effect> for Effect {
    fn from(effect: groups_core::Effect) -> Self {
        match effect {
            groups_core::Effect::Append {
                write,
                records,
                transactional,
            } => {
                let records = records.into_iter().map(Record::Group).collect();
                let entry = match transactional {
                    None => WriteEntry::Records(records),
                    Some(TxnWrite::Offsets(txn_commit)) => WriteEntry::TxnOffsets(txn_commit, records),
                    Some(TxnWrite::Marker(marker)) => WriteEntry::Marker(marker),
                };
                Self::Append(write, entry)
            }
            groups_core::Effect::Reply { to, reply } => Self::Reply(to, Reply::Group(reply)),
            groups_core::Effect::Expired(expired) => Self::Expired(expired),
            groups_core::Effect::Assign(job) => Self::Assign(job),
            groups_core::Effect::ChangeShareState(job) => Self::ChangeShareState(job),
            groups_core::Effect::Notice(group, notice) => Self::GroupNotice(group, notice),
        }
    }
}

impl From<transactions_core::Effect> for Effect {
    fn from(effect: transactions_core::Effect) -> Self {
        match effect {
            transactions_core::Effect::Append { write, records } => {
                let records = records.into_iter().map(Record::Transaction);
                Self::Append(write, WriteEntry::Records(records.collect()))
            }
            transactions_core::Effect::Reply { to, reply } => Self::Reply(to, Reply::Transaction(reply)),
            transactions_core::Effect::WriteMarkers(marker_request) => Self::WriteMarkers(marker_request),
            transactions_core::Effect::Notice(notice) => Self::Notice(notice),
        }
    }
}

impl From<share_groups_core::Effect> for Effect {
    fn from(effect: share_groups_core::Effect) -> Self {
        match effect {
            share_groups_core::Effect::Append(write, record) => {
                Self::Append(write, WriteEntry::Records(vec![Record::Share(record)]))
            }
            share_groups_core::Effect::Reply(to, reply) => Self::Reply(to, Reply::Share(reply)),
            share_groups_core::Effect::Prune(step) => Self::Prune(step),
        }
    }
}
