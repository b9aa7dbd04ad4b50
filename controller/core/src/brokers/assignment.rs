//! A broker tells in which of its log directories replicas lie: it has moved them, or its operator has (R3.81).

use crate::command::{AssignDirectories, Reply};
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::leaders::broker_changes;
use crate::refusal::Refusal;

/// Takes the broker's word. What is no replica of its any more is passed over: it will hear of that.
///
/// # Errors
/// When the broker is not registered under this epoch.
pub fn assign(context: &DecisionContext<'_>, command: &AssignDirectories) -> Result<Decision, Refusal> {
    check_broker_epoch(context.image, command.broker, command.epoch)?;
    Ok(Decision {
        records: broker_changes::handle_directory_assignments(
            context.image,
            context.settings,
            command.broker,
            &command.replicas,
        ),
        ..Decision::new(Reply::Done).splittable()
    })
}
