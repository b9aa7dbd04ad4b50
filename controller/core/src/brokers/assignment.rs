//! A broker tells in which of its log directories replicas lie: it has moved them, or its operator has (R3.81).

use crate::command::{AssignDirectories, Reply};
use crate::decision::{Decision, View, registered};
use crate::leaders::departure;
use crate::refusal::Refusal;

/// Takes the broker's word. What is no replica of its any more is passed over: it will hear of that.
///
/// # Errors
/// When the broker is not registered under this epoch.
pub fn assign(view: &View<'_>, command: &AssignDirectories) -> Result<Decision, Refusal> {
    registered(view.image, command.broker, command.epoch)?;
    Ok(Decision {
        records: departure::relocate(view.image, view.settings, command.broker, &command.replicas),
        ..Decision::of(Reply::Done).splittable()
    })
}
