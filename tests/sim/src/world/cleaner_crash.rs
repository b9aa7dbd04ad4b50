//! A broker crash during compaction, at any write, sync or rename.

use host::DiskOp;

use crate::coverage::Mark;
use crate::plan::Fault;

use super::World;

/// About as many changes as it takes to replace two groups of segments.
const CHANGES_MAX: u64 = 70;

/// About as many syncs as it takes to replace two groups of segments.
const SYNCS_MAX: u32 = 8;

impl World {
    /// Pauses the cleaner, so that there is something to compact when the fault ends.
    pub(super) fn pause_cleaner(&mut self, broker: i32) -> Option<String> {
        self.plan.compaction?;
        self.brokers.get_mut(&broker)?.process.as_mut()?.cleaner_paused = true;
        Some(format!("the cleaner of broker {broker} is paused"))
    }

    pub(super) fn crash_while_cleaning(&mut self, broker: i32, fault: Fault) -> Option<String> {
        let may_end = !self.healed && self.may_kill(broker);
        let at = self.sim_time(self.brokers.get(&broker)?.wall_offset_ms);
        let process = self.brokers.get_mut(&broker)?.process.as_mut()?;
        if !std::mem::take(&mut process.cleaner_paused) || !may_end {
            return None;
        }
        let changes = u32::try_from((fault.entropy >> 32) % CHANGES_MAX).expect("few");
        let (stopped_at, progress) = if self.plan.compaction?.crashes_at_syncs && changes % 3 == 0 {
            let syncs = changes % SYNCS_MAX;
            let stopped_at = process.clean_until(at, |disk| disk.fail_after_only(DiskOp::Sync, syncs));
            (stopped_at, format!("{syncs} syncs"))
        } else {
            let stopped_at = process.clean_until(at, |disk| disk.fail_after(changes));
            (stopped_at, format!("{changes} changes"))
        };
        match stopped_at {
            Some(DiskOp::Create | DiskOp::Write) => self.coverage.hit(Mark::CrashAtCleanerWrite),
            Some(DiskOp::Sync) => self.coverage.hit(Mark::CrashAtCleanerSync),
            Some(DiskOp::Rename | DiskOp::Remove) => self.coverage.hit(Mark::CrashAtCleanerRename),
            None => {}
        }
        let ended = self.lose_power(broker, fault)?;
        Some(format!(
            "{ended} after {progress} of its cleaner, at {stopped_at:?}"
        ))
    }
}
