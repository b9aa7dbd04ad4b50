//! Decides when a move in progress is given up.

use ids::PartitionId;
use metadata::balancer::{BalancerMove, Goal};
use metadata::image::Partition;

use super::input::RoundInput;
use super::model::REPAIR_FILL_PERCENT;

/// Returns the reason to cancel a move, if there is one.
pub(super) fn cancellation_reason(
    input: &RoundInput,
    id: PartitionId,
    state: &Partition,
    running: &BalancerMove,
) -> Option<String> {
    let BalancerMove { from, to, .. } = *running;
    // An unclean election can choose the target. It then has records that no other replica has.
    if !running.is_local() && state.isr.contains(&to) {
        return None;
    }
    let log_end = |broker| input.log(broker, id).map(|log| log.log_end);
    if running.goal == Goal::Repair && (state.isr.contains(&from) || log_end(to) < log_end(from)) {
        return Some(format!(
            "broker {from} has returned, and is further along than its replacement"
        ));
    }
    if input.is_down(to) {
        // A restart must not throw the copied bytes away.
        let timeout = input.settings.repair_delay.min(input.cooldown());
        return (input.down_for(to) >= timeout).then(|| format!("broker {to} is down"));
    }
    let target = input.image.brokers.get(&to)?;
    if input.image.is_cordoned(to) || target.cordoned.contains(&running.directory) {
        return Some(format!("its log directory on broker {to} is cordoned"));
    }
    if target.lacks_store_for(input.image.storage_mode(id.topic)) && !running.is_local() {
        return Some(format!("broker {to} has no object store"));
    }
    let is_full = input.is_fuller_than(to, running.directory, REPAIR_FILL_PERCENT);
    if is_full || !target.is_directory_online(running.directory) || !input.image.is_replica_online(state, to)
    {
        return Some(format!(
            "its log directory on broker {to} is almost full or has failed"
        ));
    }
    is_abandoned(input, id, running).then(|| format!("broker {to} has stopped copying the log"))
}

pub(super) fn is_abandoned(input: &RoundInput, id: PartitionId, running: &BalancerMove) -> bool {
    running.is_local() && input.log(running.to, id).is_some_and(|log| log.is_move_abandoned)
}
