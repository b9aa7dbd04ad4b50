//! Holds back the replies that a client takes as final, until a later write is committed.
//!
//! A coordinator that was deposed during a pause still has its old state. It cannot commit a write, so a write that starts
//! after the request shows that no newer coordinator contradicts the reply.

use std::collections::BTreeMap;

use coordinator_shard::{ReplyId, WriteId, WriteOutcome};
use transactions_core::{TransactionVersion, TxnResponse};

use super::any_shard::{Effect, Record, Reply, WriteEntry};

/// The replies that wait for their writes.
#[derive(Clone, Debug, Default)]
pub(super) struct FinalReplies {
    held: BTreeMap<WriteId, (ReplyId, Reply)>,
    write_count: u64,
}

impl FinalReplies {
    /// Replaces each final reply with a write.
    pub fn hold(&mut self, mut effects: Vec<Effect>) -> Vec<Effect> {
        for effect in &mut effects {
            if let Effect::Reply(to, reply) = effect
                && let Some(record) = confirming_record(reply)
            {
                // The shard numbers its writes from the other end.
                let write = WriteId(u64::MAX - self.write_count);
                self.write_count += 1;
                self.held.insert(write, (*to, reply.clone()));
                *effect = Effect::Append(write, WriteEntry::Records(vec![record]));
            }
        }
        effects
    }

    /// Returns the effects of a write's outcome, or `None` if it is a write of the shard.
    pub fn on_write_completed(&mut self, write: WriteId, outcome: WriteOutcome) -> Option<Vec<Effect>> {
        if write.0 <= u64::MAX - self.write_count {
            return None;
        }
        // A write that has timed out gets a second outcome.
        let effect = self.held.remove(&write).map(|(to, reply)| match outcome {
            WriteOutcome::Committed => Effect::Reply(to, reply),
            WriteOutcome::Failed(_) | WriteOutcome::TimedOut => Effect::Unconfirmed(to),
        });
        Some(Vec::from_iter(effect))
    }
}

/// Returns a record that changes nothing, if the reply is final. No transactional ID and no topic has an empty name.
fn confirming_record(reply: &Reply) -> Option<Record> {
    match reply {
        Reply::Transaction(reply) if is_final_for_producer(reply) => {
            Some(Record::Transaction(transactions_core::Record {
                id: "".into(),
                value: None,
                txn_version: TransactionVersion::Zero,
            }))
        }
        Reply::Group(reply) if is_final_for_group(reply) => {
            Some(Record::Group(groups_core::Record::Offset {
                group: "".into(),
                topic: "".into(),
                partition: 0,
                value: None,
            }))
        }
        _ => None,
    }
}

fn is_final_for_producer(reply: &transactions_core::Reply) -> bool {
    use transactions_core::Refusal as R;
    match reply {
        Ok(TxnResponse::MissingPartitions(missing)) => !missing.is_empty(),
        Ok(_) => false,
        Err(refusal) => matches!(
            refusal,
            R::InvalidProducerIdMapping | R::ProducerFenced | R::TransactionTimedOut | R::InvalidState
        ),
    }
}

/// After any other error, a member joins again, which needs a write.
fn is_final_for_group(reply: &groups_core::Reply) -> bool {
    use groups_core::{Refusal as R, Reply};
    let refusal = match reply {
        Reply::Join(Err(error)) => &error.reason,
        // The topology or the tasks differ from those of the group.
        Reply::StreamsHeartbeat(Err(R::InvalidRequest(_))) => return true,
        Reply::Sync(Err(refusal))
        | Reply::Heartbeat(Err(refusal))
        | Reply::ConsumerHeartbeat(Err(refusal))
        | Reply::ShareHeartbeat(Err(refusal))
        | Reply::StreamsHeartbeat(Err(refusal))
        | Reply::Commit(Err(refusal))
        | Reply::Delete(Err(refusal))
        | Reply::DeleteOffsets(Err(refusal))
        | Reply::AlterShareOffsets(Err(refusal))
        | Reply::DeleteShareOffsets(Err(refusal)) => refusal,
        _ => return false,
    };
    matches!(
        refusal,
        R::FencedInstance
            | R::UnreleasedInstance
            | R::InconsistentProtocol
            | R::GroupMaxSizeReached
            | R::ConsumerGroupFull
            | R::ShareGroupFull
            | R::StreamsGroupFull
            | R::GroupNotFound
            | R::NoShareGroup
            | R::NoStreamsGroup
            | R::OtherGroupType
            | R::UpgradeNotPossible(_)
            | R::NonEmptyGroup
    )
}
