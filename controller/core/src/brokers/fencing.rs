//! Fences unresponsive brokers (R1.30–R1.32). [`crate::liveness`] detects them.

use ids::{BrokerEpoch, BrokerId};

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::leaders::broker_changes;
use crate::refusal::Refusal;

/// Fences an unresponsive broker. A broker that is already fenced, or has come back as a new incarnation, is left
/// unchanged (R1.31).
///
/// # Errors
/// The broker is not registered with this epoch.
pub fn fence_broker(
    context: &DecisionContext<'_>,
    broker: BrokerId,
    epoch: BrokerEpoch,
) -> Result<Decision, Refusal> {
    let current = check_broker_epoch(context.image, broker, epoch)?;
    let records = if current.fenced {
        Vec::new()
    } else {
        broker_changes::handle_broker_fenced(context.image, context.settings, broker, epoch)
    };
    Ok(Decision::with_records(records, Reply::Done).splittable())
}
