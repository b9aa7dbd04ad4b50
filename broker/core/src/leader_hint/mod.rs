//! Leader hints in error responses (KIP-951), and the short delay of a Produce request that arrives before this broker
//! learns that it is the new leader.

#[cfg(test)]
mod tests;

use std::time::Duration;

use ids::{BrokerId, Moment, PartitionId};
use metadata::image::Image;
use metadata::record::Endpoint;
use metadata::wal::HandoverStage;

use crate::fetch::LeaderHint;

/// The time that a Produce request may wait for metadata that makes this broker the leader. A client learns of a leader
/// change from the first broker to see it. The other brokers follow within one controller round trip.
pub const MAX_PRODUCE_DELAY: Duration = Duration::from_millis(50);

/// The same for a diskless partition that is being handed over to this broker, which has to read the last WAL objects.
pub const MAX_HANDOVER_DELAY: Duration = Duration::from_millis(500);

/// Returns true if a Produce request should wait for a handover. A rejection would cost the client its retry backoff.
#[must_use]
pub fn awaits_handover(
    image: &Image,
    partition: PartitionId,
    me: BrokerId,
    is_starting: impl FnOnce() -> bool,
) -> bool {
    match image.wal.handovers.get(&partition) {
        Some(handover) if handover.to == me => match handover.stage {
            HandoverStage::Requested | HandoverStage::Flushed(_) => false,
            HandoverStage::Prepared => true,
            HandoverStage::Done(_) => is_starting(),
        },
        _ => false,
    }
}

/// Returns a broker's endpoint for a listener, and its rack. A hint includes only endpoints that exist (F-6, A-20).
#[must_use]
pub fn leader_endpoint<'a>(
    image: &'a Image,
    leader: BrokerId,
    listener: &str,
) -> Option<(&'a Endpoint, Option<&'a str>)> {
    let broker = image.brokers.get(&leader)?;
    Some((broker.endpoint(listener)?, broker.rack.as_deref()))
}

/// The handling of a Produce request for a partition that this broker may not lead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProduceRouting {
    /// Wait for the next image, at most until `until`, and then decide again.
    Delay {
        until: Moment,
    },
    /// Reject the request with a leader hint.
    Reject(LeaderHint),
    UnknownPartition,
    /// This broker is the leader.
    Accept,
}

/// Routes a Produce request that arrived at `arrived`. The request is delayed only if this broker could have become the
/// leader without knowing it yet, that is, if `me` is in the ISR or ELR. A broker that has just lost leadership already
/// has the newest metadata, and redirects the client immediately. `last_led_epoch` is the last epoch in which it was
/// leader.
#[must_use]
pub fn route_produce(
    image: &Image,
    partition: PartitionId,
    me: BrokerId,
    last_led_epoch: Option<ids::LeaderEpoch>,
    arrived: Moment,
    now: Moment,
) -> ProduceRouting {
    let Some(state) = image.partition(partition) else {
        return ProduceRouting::UnknownPartition;
    };
    if state.leader == Some(me) {
        return ProduceRouting::Accept;
    }
    let until = arrived.after(MAX_PRODUCE_DELAY);
    let electable = state.isr.contains(&me) || state.elr.contains(&me);
    // If this broker led the previous epoch, it already knows of the latest leader change.
    let has_newer_metadata =
        last_led_epoch.is_some_and(|ours| state.leader_epoch <= ours.next() && state.leader.is_some());
    if electable && !has_newer_metadata && now < until {
        return ProduceRouting::Delay { until };
    }
    ProduceRouting::Reject(LeaderHint {
        leader: state.leader,
        epoch: state.leader_epoch,
    })
}
