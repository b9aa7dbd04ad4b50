//! A broker that ends in the middle of a cleaning, at any of its writes, syncs and renames.

use host::DiskOp;

use crate::marks::Mark;
use crate::plan::Fault;

use super::World;

/// About as many changes as it takes to replace two groups of segments.
const CHANGES_MAX: u64 = 70;

impl World {
    /// So that there is something to clean when the fault is over.
    pub(super) fn rest_cleaner(&mut self, broker: i32) -> Option<String> {
        self.plan.compaction?;
        self.brokers.get_mut(&broker)?.process.as_mut()?.cleaner_rests = true;
        Some(format!("the cleaner of broker {broker} rests"))
    }

    pub(super) fn end_while_cleaning(&mut self, broker: i32, fault: Fault) -> Option<String> {
        let may_end = !self.healed && self.may_kill(broker);
        let at = self.at(self.brokers.get(&broker)?.wall_offset_ms);
        let process = self.brokers.get_mut(&broker)?.process.as_mut()?;
        if !std::mem::take(&mut process.cleaner_rests) || !may_end {
            return None;
        }
        let changes = u32::try_from((fault.dice >> 32) % CHANGES_MAX).expect("few");
        let stopped_at = process.clean_until(at, &self.disks[&broker], changes);
        match stopped_at {
            Some(DiskOp::Create | DiskOp::Write) => self.marks.reached(Mark::EndedAtCleanersWrite),
            Some(DiskOp::Sync) => self.marks.reached(Mark::EndedAtCleanersSync),
            Some(DiskOp::Rename | DiskOp::Remove) => self.marks.reached(Mark::EndedAtCleanersRename),
            None => {}
        }
        let ended = self.lose_power(broker, fault)?;
        Some(format!(
            "{ended} after {changes} changes of its cleaner, at {stopped_at:?}"
        ))
    }
}
