//! Fencing brokers that are not heard any more (R1.30–R1.32). Who that is finds [`crate::liveness`].

use ids::{BrokerEpoch, BrokerId};

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::leaders::broker_changes;
use crate::refusal::Refusal;

/// A broker that is not heard any more. One that is fenced already, or that came back as another incarnation, is left alone
/// (R1.31).
///
/// # Errors
/// When it is not registered under this epoch.
pub fn fence_broker(
    context: &DecisionContext<'_>,
    broker: BrokerId,
    epoch: BrokerEpoch,
) -> Result<Decision, Refusal> {
    let current = check_broker_epoch(context.image, broker, epoch)?;
    let records = match current.fenced {
        true => Vec::new(),
        false => broker_changes::handle_broker_fenced(context.image, context.settings, broker, epoch),
    };
    Ok(Decision {
        records,
        ..Decision::new(Reply::Done).splittable()
    })
}
