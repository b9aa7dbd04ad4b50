//! Moves of logs between log directories, and a broker crash at any write, sync or rename of a move.

use crate::plan::Fault;

use super::World;

/// About as many changes as it takes to move two short logs.
const CHANGES_MAX: u64 = 90;

impl World {
    pub(super) fn move_logs(&mut self, broker: i32) -> Option<String> {
        self.brokers.get_mut(&broker)?.process.as_mut()?.move_logs();
        Some(format!("broker {broker} moves its logs to other directories"))
    }

    /// Ends half of the faults with a crash.
    pub(super) fn crash_while_moving(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if self.healed || !self.may_kill(broker) || (fault.entropy >> 24).is_multiple_of(2) {
            return None;
        }
        let changes = u32::try_from((fault.entropy >> 32) % CHANGES_MAX).expect("few");
        let at = self.sim_time(self.brokers.get(&broker)?.wall_offset_ms);
        let process = self.brokers.get_mut(&broker)?.process.as_mut()?;
        process.move_logs_until(at, changes);
        let ended = self.lose_power(broker, fault)?;
        Some(format!("{ended} after {changes} changes of its log mover"))
    }
}
