//! The stored form of the balancer's moves.

use bytes::Bytes;
use ids::{BrokerId, DirectoryId, PartitionId};
use prost::Message;

use super::encoded::RecordType;
use super::error::DecodeError;
use super::fields::FieldReader;
use crate::balancer::{BalancerMove, Goal};
use crate::record::Record;

const FIELDS: FieldReader = FieldReader {
    kind: RecordType::BalancerMoveSet,
};

#[derive(Clone, PartialEq, Message)]
pub(super) struct BalancerMoveSet {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(message, optional, tag = "3")]
    running: Option<StoredMove>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredMove {
    #[prost(uint32, tag = "1")]
    goal: u32,
    #[prost(int32, tag = "2")]
    from: i32,
    #[prost(int32, tag = "3")]
    to: i32,
    #[prost(bytes = "bytes", tag = "4")]
    directory: Bytes,
    #[prost(uint64, tag = "5")]
    throttle: u64,
}

pub(super) fn encode(partition: PartitionId, running: Option<BalancerMove>) -> (RecordType, Bytes) {
    let stored = BalancerMoveSet {
        topic: Bytes::copy_from_slice(&partition.topic.0.to_bytes()),
        index: partition.index.0,
        running: running.map(|running| StoredMove {
            goal: running.goal as u32,
            from: running.from.0,
            to: running.to.0,
            directory: Bytes::copy_from_slice(&running.directory.0.to_bytes()),
            throttle: running.throttle,
        }),
    };
    (RecordType::BalancerMoveSet, stored.encode_to_vec().into())
}

pub(super) fn decode(stored: BalancerMoveSet) -> Result<Record, DecodeError> {
    let partition = FIELDS.partition(&stored.topic, stored.index)?;
    Ok(Record::BalancerMoveSet(
        partition,
        stored.running.map(decode_move).transpose()?,
    ))
}

fn decode_move(stored: StoredMove) -> Result<BalancerMove, DecodeError> {
    let goal = Goal::ALL.into_iter().find(|goal| *goal as u32 == stored.goal);
    Ok(BalancerMove {
        goal: goal.ok_or(FIELDS.invalid("goal"))?,
        from: BrokerId(stored.from),
        to: BrokerId(stored.to),
        directory: DirectoryId(FIELDS.uuid("directory", &stored.directory)?),
        throttle: stored.throttle,
    })
}
