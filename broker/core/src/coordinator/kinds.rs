//! A shard of either kind, and what goes into it and comes out.

use ids::ProducerId;

use super::place::Kind;
use crate::group::{self, Staging, Transactional};
use crate::shard::{ReplyId, WriteId};
use crate::transaction::{self, Decision, Marker, Marking, Notice};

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
pub enum Shard {
    /// Of `__consumer_offsets`.
    Groups(Box<group::Shard>),
    /// Of `__transaction_state`.
    Transactions(Box<transaction::Shard>),
}

impl Shard {
    /// One that has read nothing yet.
    #[must_use]
    pub fn new(kind: Kind, settings: Settings) -> Self {
        match kind {
            Kind::Groups => Self::Groups(Box::new(group::Shard::new(settings.groups))),
            Kind::Transactions => {
                Self::Transactions(Box::new(transaction::Shard::new(settings.transactions)))
            }
        }
    }

    /// Takes in a record from the log, with the producer in whose transaction it was written.
    pub fn replay(&mut self, record: Record, producer: Option<ProducerId>) {
        match (self, record, producer) {
            (Self::Groups(shard), Record::Group(record), None) => shard.replay(record),
            (Self::Groups(shard), Record::Group(record), Some(producer)) => {
                shard.replay_staged(producer, record)
            }
            (Self::Transactions(shard), Record::Transaction(record), _) => shard.replay(record),
            _ => {}
        }
    }

    /// Takes in a marker from the log.
    pub fn replay_marker(&mut self, producer: ProducerId, decision: Decision) {
        if let Self::Groups(shard) = self {
            shard.replay_marker(producer, decision);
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
pub enum Entry {
    /// Records, which may share their batch with those of other writes.
    Records(Vec<Record>),
    /// Records of a producer's transaction, in a batch of their own.
    Staged(Staging, Vec<Record>),
    /// The end of one.
    Marker(Marker),
}

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append this, in the order of the writes, and say what became of it.
    Append(WriteId, Entry),
    /// Answer.
    Reply(ReplyId, Reply),
    /// Write markers, and say of each partition once what became of it.
    Mark(Marking),
    /// Tell the operator of a group.
    Expired(group::Expired),
    /// Tell the operator of transactions.
    Notice(Notice),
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
                    None => Entry::Records(records),
                    Some(Transactional::Offsets(staging)) => Entry::Staged(staging, records),
                    Some(Transactional::Marker(marker)) => Entry::Marker(marker),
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
                Self::Append(write, Entry::Records(records.collect()))
            }
            transaction::Effect::Reply { to, reply } => Self::Reply(to, Reply::Transaction(reply)),
            transaction::Effect::Mark(marking) => Self::Mark(marking),
            transaction::Effect::Notice(notice) => Self::Notice(notice),
        }
    }
}
