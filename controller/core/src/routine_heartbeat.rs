//! The reply to a heartbeat that changes nothing, which need not wait for a busy driver.

use metadata::image::Image;
use metadata::rollback::BrokerLineage;

use crate::command::{Heartbeat, HeartbeatReply};
use crate::decision::check_broker_epoch;
use crate::rollback::admission::has_diverged;

/// Returns the reply to a heartbeat that requests nothing, from a broker that the committed metadata shows as serving.
/// Such a reply need not wait for the decisions before it, because it reveals nothing uncommitted. The heartbeat must
/// still be passed to the driver.
#[must_use]
pub fn routine_reply(
    committed: &Image,
    lineage: Option<&BrokerLineage>,
    command: &Heartbeat,
) -> Option<HeartbeatReply> {
    let broker = check_broker_epoch(committed, command.broker, command.epoch).ok()?;
    // A reply also confirms that the offline directories and the losses were recorded.
    let asks_for_nothing = !command.want_fence
        && !command.want_shutdown
        && command.offline_directories.is_empty()
        && command.losses.is_empty();
    let is_admitted = committed.rollback.deferred.is_empty()
        && lineage.is_none_or(|lineage| !has_diverged(committed, lineage));
    (asks_for_nothing && is_admitted && broker.is_active()).then_some(HeartbeatReply {
        is_caught_up: command.applied_end.is_some_and(|end| end > broker.registered_at),
        is_fenced: false,
        should_shut_down: false,
    })
}
