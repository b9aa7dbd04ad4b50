//! A leader's writes for a mirror, and the end of the mirrored transactions after a promotion.

use std::sync::Arc;

use broker_core::offsets::LogStart;
use broker_core::produce::Acks;
use bytes::Bytes;
use ids::{LeaderEpoch, Offset};
use local_log::{AppendError, AppendOrigin, FollowerAppendInfo};
use remote_log::Appended;
use tracing::info;

use super::LocalPartition;
use crate::delayed_produce::DelayedProduce;
use crate::event::{AppendOptions, MirrorWrite};
use crate::observer::Change;
use crate::shared::LaneContext;

impl LocalPartition {
    pub(super) fn on_mirror_write(&mut self, shared: &LaneContext, epoch: LeaderEpoch, write: MirrorWrite) {
        match write {
            // The fetcher may have stopped meanwhile.
            MirrorWrite::Append(log_end, batches, reply) => {
                drop(reply.send(self.append_mirrored(shared, epoch, log_end, &batches)))
            }
            MirrorWrite::LogStart(start)
                if self.replica.validate_mirror_append(epoch).is_ok() && self.log.log_start() < start =>
            {
                match self.log.increment_log_start(start) {
                    Ok(start) => self.on_log_start_moved(shared, LogStart(start)),
                    Err(error) => self.on_log_start_error(shared, &error),
                }
            }
            MirrorWrite::LogStart(_) => {}
        }
    }

    fn append_mirrored(
        &mut self,
        shared: &LaneContext,
        epoch: LeaderEpoch,
        log_end: Offset,
        batches: &Bytes,
    ) -> Result<Offset, String> {
        self.replica
            .check_wal_backlog(shared.outbox.wal.is_backlogged(), || false)
            .and_then(|()| self.replica.validate_mirror_append(epoch))
            .map_err(|refusal| refusal.to_string())?;
        if self.log.log_end() != log_end {
            return Err(format!(
                "it ends at offset {}, not at {log_end}",
                self.log.log_end()
            ));
        }
        self.touch(shared);
        let result = self.write_mirrored(shared, epoch, batches);
        if let Err(AppendError::Fault(fault)) = &result {
            self.handle_fault(shared, "an append failed", fault);
        }
        result
            .map(|appended| appended.log_end)
            .map_err(|error| error.to_string())
    }

    fn write_mirrored(
        &mut self,
        shared: &LaneContext,
        leader_epoch: LeaderEpoch,
        batches: &Bytes,
    ) -> Result<FollowerAppendInfo, AppendError> {
        self.prepare_append(shared, batches)?;
        let start = self.log.log_end();
        let appended = self.log.append_mirrored(batches, leader_epoch, shared.wall())?;
        self.observe(shared, Change::Mirrored);
        if self.replica.assignment().is_diskless() {
            shared.outbox.wal.push(Appended {
                partition: self.handle.id,
                leader_epoch,
                offsets: start..appended.log_end,
                size_bytes: appended.size_bytes,
                is_urgent: false,
            });
        }
        self.wake_followers();
        self.write_back(shared);
        if let Err(fault) = self.sync_as_needed(appended.sync, shared) {
            // The batches stay in the log, but the high watermark must not pass them before a sync succeeds.
            self.unsynced.failed_end = Some(appended.log_end);
            return Err(AppendError::Fault(fault));
        }
        self.on_log_extended(shared, appended.log_end);
        Ok(appended)
    }

    /// Returns true if this replica leads a promoted partition in which a transaction of the source is open.
    pub(super) fn has_transactions_to_abort(&self) -> bool {
        self.replica.aborts_mirrored_transactions() && self.log.mirrored_abort_markers().next().is_some()
    }

    /// A marker that cannot be appended is tried again at the next tick.
    pub(super) fn abort_mirrored_transactions(&mut self, shared: &LaneContext) {
        if !self.has_transactions_to_abort() {
            return;
        }
        let markers: Vec<_> = self.log.mirrored_abort_markers().collect();
        info!(partition = %self.handle.name, transactions = markers.len(), "aborting the transactions that were open at the promotion");
        let options = AppendOptions {
            acks: Acks::None,
            origin: AppendOrigin::Coordinator,
            leader_epoch: None,
            transaction: None,
            client: None,
        };
        for marker in markers {
            let unobserved = Arc::new(DelayedProduce::new(vec![self.handle.id]));
            self.append(
                shared,
                &marker.to_batch(shared.wall().0),
                options,
                (unobserved, 0),
            );
        }
        self.advance_flush(shared);
    }
}
