//! A partition's side of compaction: the cleaner does the work, and the lane only starts a pass and installs its
//! result.
//!
//! This module must not report a disk error. The cleaner reports each one once.

use ids::PartitionId;
use local_log::{
    CleanableRange, CleanerLimits, CleaningError, CleaningPass, LogFault, SyncAction, TombstonePolicy,
};

use super::LocalPartition;
use crate::cleaning::CleaningStep;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Returns the cleanable range, or `None` if the log is not compacted.
    pub fn cleanable_range(
        &mut self,
        shared: &LaneContext,
    ) -> Option<(PartitionId, Result<CleanableRange, LogFault>)> {
        if self.is_offline() {
            return None;
        }
        let id = self.handle.id;
        let now = shared.wall();
        match self.log.prepare_cleaning(now) {
            Ok(SyncAction::None) => {}
            Ok(SyncAction::Background | SyncAction::BeforeResponse) => self.sync_in_background(shared),
            Err(fault) => return Some((id, Err(fault))),
        }
        Some((
            id,
            self.log
                .cleanable_range(now, self.tombstone_policy())
                .transpose()?,
        ))
    }

    fn tombstone_policy(&self) -> TombstonePolicy {
        let state = &self.replica.assignment().state;
        TombstonePolicy::for_isr(state.isr.len(), state.replicas.len())
    }

    /// Runs one step of a compaction pass. The reply is dropped if the cleaner is gone.
    pub fn clean(&mut self, shared: &LaneContext, step: CleaningStep) {
        match step {
            CleaningStep::Begin(limits, reply) => {
                let _ = reply.send(self.begin_pass(shared, limits));
            }
            CleaningStep::Replace(mut replacement, reply) => {
                let name = &self.handle.name;
                let topic = self.handle.id.topic;
                let is_online = !self.is_offline();
                let replace = || is_online.then(|| self.log.replace_segments(&mut replacement));
                let replaced = shared.dirs.with_name_owned(name, topic, replace).flatten();
                drop(reply.send((replacement, replaced.unwrap_or(Err(CleaningError::Cancelled)))));
            }
            CleaningStep::End(cleaning, cleaned) => self.log.finish_cleaning(&cleaning, &cleaned),
        }
    }

    fn begin_pass(
        &mut self,
        shared: &LaneContext,
        limits: CleanerLimits,
    ) -> Result<Option<CleaningPass>, LogFault> {
        // Retention is paused during a pass, and passes may run back to back.
        self.apply_retention(shared);
        if self.is_offline() {
            return Ok(None);
        }
        self.log
            .start_cleaning(shared.wall(), self.tombstone_policy(), limits)
    }
}
