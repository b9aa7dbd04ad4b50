//! Allocates blocks of producer IDs. A block is never reused, even if the response is lost (R4.70).

use ids::{BrokerEpoch, BrokerId, ProducerId};
use metadata::record::Record;
use metadata::rollback::Counters;

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::refusal::Refusal;

/// The number of producer IDs in a block.
pub const BLOCK_SIZE: i32 = 1000;

/// Allocates the next block of producer IDs to a broker. It starts at `min_id` or later.
///
/// # Errors
/// The broker is not registered with this epoch, or the IDs are exhausted.
pub fn allocate(
    context: &DecisionContext<'_>,
    broker: BrokerId,
    epoch: BrokerEpoch,
    min_id: ProducerId,
) -> Result<Decision, Refusal> {
    check_broker_epoch(context.image, broker, epoch)?;
    let first = context.image.next_producer_id.max(min_id);
    let next = first
        .0
        .checked_add(i64::from(BLOCK_SIZE))
        .filter(|next| !ProducerId(*next).is_mirrored())
        .ok_or(Refusal::ProducerIdsExhausted)?;
    let record = Record::ProducerIdsAllocated {
        broker,
        broker_epoch: epoch,
        next: ProducerId(next),
    };
    let reply = Reply::ProducerIds {
        first,
        count: BLOCK_SIZE,
    };
    Ok(Decision::with_records(vec![record], reply))
}

/// Returns the record that moves the allocation to IDs that no other cluster has, unless it is there already. The
/// producers of a mirror's source may keep their IDs and write to this cluster.
pub fn skip_to_unique_ids(context: &DecisionContext<'_>) -> Option<Record> {
    if context.image.next_producer_id >= ProducerId::FIRST_UNIQUE {
        return None;
    }
    let by_clock = Counters::default().raised(context.wall_time_ms)?.next_producer_id;
    Some(Record::ProducerIdsAllocated {
        broker: BrokerId(0),
        broker_epoch: BrokerEpoch(0),
        next: by_clock.max(ProducerId::FIRST_UNIQUE),
    })
}
