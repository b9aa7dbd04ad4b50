//! Handles a broker's report of the log directories that hold its replicas, after the broker or an operator has moved
//! them (R3.81).

use crate::command::{AssignDirectories, Reply};
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::leaders::broker_changes;
use crate::refusal::Refusal;

/// Records the directory assignments that a broker reports. Partitions that no longer have a replica on the broker are
/// skipped; the broker learns of that from the metadata.
///
/// # Errors
/// The broker is not registered with this epoch.
pub fn assign(context: &DecisionContext<'_>, command: &AssignDirectories) -> Result<Decision, Refusal> {
    check_broker_epoch(context.image, command.broker, command.epoch)?;
    let records = broker_changes::handle_directory_assignments(
        context.image,
        context.settings,
        command.broker,
        &command.replicas,
    );
    Ok(Decision::with_records(records, Reply::Done).splittable())
}
