//! A shard of either kind, and what goes into it and comes out.

use ids::ProducerId;

use super::partitioning::CoordinatorType;
use crate::group::{self, TxnCommit, TxnWrite};
use crate::shard::{ReplyId, WriteId};
use crate::transaction::{self, MarkerRequest, TxnMarker, TxnNotice, TxnResult};

/// What the shell configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// For groups.
    pub groups: group::Settings,
    /// For transactions.
    pub transactions: transaction::Settings,
}

/// What one partition of an internal topic adds up to.
#[derive(Clone, Debug)]
#[doc(alias = "CoordinatorShard")]
pub enum Shard {
    /// Of `__consumer_offsets`.
    Groups(Box<group::Shard>),
    /// Of `__transaction_state`.
    Transactions(Box<transaction::Shard>),
}

impl Shard {
    /// One that has read nothing yet.
    #[must_use]
    pub fn new(kind: CoordinatorType, settings: Settings) -> Self {
        match kind {
            CoordinatorType::Groups => Self::Groups(Box::new(group::Shard::new(settings.groups))),
            CoordinatorType::Transactions => {
                Self::Transactions(Box::new(transaction::Shard::new(settings.transactions)))
            }
        }
    }

    /// Takes in a record from the log, with the producer in whose transaction it was written.
    pub fn replay(&mut self, record: Record, producer: Option<ProducerId>) {
        match (self, record, producer) {
            (Self::Groups(shard), Record::Group(record), None) => shard.replay(record),
            (Self::Groups(shard), Record::Group(record), Some(producer)) => {
                shard.replay_txn_offset(producer, record)
            }
            (Self::Transactions(shard), Record::Transaction(record), _) => shard.replay(record),
            _ => {}
        }
    }

    /// Takes in a marker from the log.
    pub fn replay_marker(&mut self, producer: ProducerId, txn_result: TxnResult) {
        if let Self::Groups(shard) = self {
            shard.replay_marker(producer, txn_result);
        }
    }

    /// How many groups, or transactional ids, there are.
    #[must_use]
    pub fn count(&self) -> usize {
        match self {
            Self::Groups(shard) => shard.group_count(),
            Self::Transactions(shard) => shard.id_count(),
        }
    }
}

/// A question to a post.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// About a group.
    Group(group::Request),
    /// About a transactional id.
    Transaction(transaction::Request),
}

/// Its answer, of the same kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// About a group.
    Group(group::Reply),
    /// About a transactional id.
    Transaction(transaction::Reply),
}

/// One record of an internal topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// Of `__consumer_offsets`.
    Group(group::Record),
    /// Of `__transaction_state`.
    Transaction(transaction::Record),
}

/// What one write appends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteEntry {
    /// Records, which may share their batch with those of other writes.
    Records(Vec<Record>),
    /// Records of a producer's transaction, in a batch of their own.
    TxnOffsets(TxnCommit, Vec<Record>),
    /// The end of one.
    Marker(TxnMarker),
}

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append this, in the order of the writes, and say what became of it.
    Append(WriteId, WriteEntry),
    /// Answer.
    Reply(ReplyId, Reply),
    /// Write markers, and say of each partition once what became of it.
    WriteMarkers(MarkerRequest),
    /// Tell the operator of a group.
    Expired(group::ExpiredOffsets),
    /// Tell the operator of transactions.
    Notice(TxnNotice),
}

impl From<group::Effect> for Effect {
    fn from(effect: group::Effect) -> Self {
        match effect {
            group::Effect::Append {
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
            group::Effect::Reply { to, reply } => Self::Reply(to, Reply::Group(reply)),
            group::Effect::Expired(expired) => Self::Expired(expired),
        }
    }
}

impl From<transaction::Effect> for Effect {
    fn from(effect: transaction::Effect) -> Self {
        match effect {
            transaction::Effect::Append { write, records } => {
                let records = records.into_iter().map(Record::Transaction);
                Self::Append(write, WriteEntry::Records(records.collect()))
            }
            transaction::Effect::Reply { to, reply } => Self::Reply(to, Reply::Transaction(reply)),
            transaction::Effect::WriteMarkers(marker_request) => Self::WriteMarkers(marker_request),
            transaction::Effect::Notice(notice) => Self::Notice(notice),
        }
    }
}
