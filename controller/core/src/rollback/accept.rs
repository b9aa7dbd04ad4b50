//! Records an operator's decision to continue from the rolled-back metadata.

use metadata::rollback::Counters;

use super::draft::Draft;
use super::{admission, adoption, deferred, reset, retention};
use crate::command::{AcceptRollback, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::liveness::BrokerLiveness;
use crate::refusal::Refusal;

/// Raises the counters past what the brokers report, adopts topics, and lets the brokers rejoin. The acceptance comes
/// last: no broker rejoins before its topics exist, and an interrupted command can be repeated.
///
/// # Errors
/// A counter is exhausted, or it is not yet known which brokers follow this history.
pub fn accept(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &AcceptRollback,
) -> Result<Decision, Refusal> {
    let image = context.image;
    let mut seen = Counters::default();
    let mut fork = None;
    for inventory in &command.inventories {
        if admission::has_diverged(image, &inventory.lineage) {
            seen = seen.max(inventory.lineage.seen_with(&inventory.logs.found));
            fork = fork.max(Some(image.lineage().fork_offset(&inventory.lineage.lineage)));
        }
        let adopted = inventory
            .logs
            .found
            .iter()
            .filter(|stored| stored.is_stray && command.policy.set_aside.contains(&stored.topic_name));
        let last_epoch = adopted.filter_map(|stored| stored.log.last_epoch).max();
        seen.leader_epoch = seen.leader_epoch.max(last_epoch.unwrap_or_default());
    }
    let mut draft = Draft::new(image);
    if fork.is_some() || !command.policy.set_aside.is_empty() {
        reset::reset_if_needed(context, liveness, &mut draft, seen, fork)?;
        if let Some(lost) = adoption::newest_lost_image(image, &command.inventories) {
            reset::note_raised_min_isr(&mut draft, lost);
        }
        adoption::adopt(&mut draft, image, command);
    }
    let is_first_acceptance = draft.image.rollback.last.is_some_and(|last| !last.is_accepted);
    if is_first_acceptance && retention::is_unchanged(image, &draft.image, &command.inventories) {
        draft.extend(retention::resume_records(&draft.image));
    }
    reset::mark_accepted(&mut draft);
    deferred::elect_if_all_rejoined(context.settings, &mut draft);
    Ok(draft.into_decision(Reply::Done, "an operator accepted the metadata rollback"))
}
