//! Fencing brokers that are not heard any more (R1.30–R1.32). Who that is finds [`crate::liveness`].

use ids::{BrokerEpoch, BrokerId};

use crate::command::Reply;
use crate::decision::{Decision, View, registered};
use crate::leaders::departure;
use crate::refusal::Refusal;

/// A broker that is not heard any more. One that is fenced already, or that came back as another incarnation, is left alone
/// (R1.31).
///
/// # Errors
/// When it is not registered under this epoch.
pub fn fence_gone(view: &View<'_>, broker: BrokerId, epoch: BrokerEpoch) -> Result<Decision, Refusal> {
    let held = registered(view.image, broker, epoch)?;
    let records = match held.fenced {
        true => Vec::new(),
        false => departure::fence(view.image, view.settings, broker, epoch),
    };
    Ok(Decision {
        records,
        ..Decision::of(Reply::Done).splittable()
    })
}
