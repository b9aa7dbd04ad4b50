//! Ends restart leases. An expiry is safe, because a node that is still down is in no ISR and is no available voter, and a
//! node that has not stopped yet is checked again when it does.

use metadata::image::Image;
use metadata::readiness::Shortfall;
use metadata::record::Record;
use metadata::restart::{ClusterNode, RestartLease};

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::liveness::BrokerLiveness;

/// Releases the leases of brokers that are back or unregistered, and all that have expired. A controller releases its
/// own lease once it has caught up.
#[must_use]
pub fn end_leases(context: &DecisionContext<'_>, liveness: &BrokerLiveness) -> Decision {
    let mut records = Vec::new();
    let mut reasons = Vec::new();
    for (&node, lease) in &context.image.restarts.leases {
        let is_expired =
            liveness.restarts.lease_age(node, context.now) >= context.settings.restart_lease_timeout;
        let reason = match broker_release_reason(context.image, node, lease) {
            Some(reason) => reason,
            None if is_expired => "was not back within restart.lease.timeout.ms",
            None => continue,
        };
        records.push(Record::RestartLeaseSet { node, lease: None });
        reasons.push(format!("{node} {reason}"));
    }
    Decision::with_records(records, Reply::Done).with_reason(reasons.join("; "))
}

fn broker_release_reason(image: &Image, node: ClusterNode, lease: &RestartLease) -> Option<&'static str> {
    let id = node.broker()?;
    let Some(broker) = image.brokers.get(&id) else {
        return Some("was unregistered");
    };
    let has_restarted = broker.is_active() && Some(broker.epoch) != lease.broker_epoch;
    (has_restarted && Shortfall::of_broker(image, id).lagging.is_empty()).then_some("is back in every ISR")
}
