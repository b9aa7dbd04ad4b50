//! Switches a partition's log to another log directory. The role is unchanged, and the switch is invisible to clients
//! and other brokers.

use ids::Offset;
use local_log::{FutureLog, LogFault};

use super::LocalPartition;
use crate::moves::{FinishMove, LogMove};
use crate::outbox::PendingDeletion;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Performs the last step of a move.
    pub fn finish_move(&mut self, shared: &LaneContext, step: FinishMove) {
        let FinishMove {
            log_move,
            mut copy,
            reply,
        } = step;
        if self.is_offline() {
            return;
        }
        let moved = self.switch_to_future_log(shared, &log_move, &mut copy);
        if self.awaits_sync() || self.needs_sync {
            self.sync_and_respond(shared);
        }
        // The broker may be stopping.
        drop(reply.send((copy, moved)));
    }

    fn switch_to_future_log(
        &mut self,
        shared: &LaneContext,
        log_move: &LogMove,
        copy: &mut FutureLog,
    ) -> Result<bool, LogFault> {
        self.ensure_directory(shared)?;
        let Some(complete) = self.log.complete_copy(copy, self.handle.id.topic)? else {
            return Ok(false);
        };
        let from = self.dir;
        let mut old_path = None;
        let path = log_move
            .future_dir
            .path
            .with_file_name(self.handle.name.to_string());
        self.log.switch_to_future(complete, &path, || {
            old_path = Some(shared.dirs.swap_future_log(
                self.handle.id,
                from,
                log_move.to,
                &log_move.future_dir,
            )?);
            Ok(())
        })?;
        self.dir = log_move.to;
        self.checkpointed_point = Offset::ZERO;
        self.handle.set_dir(log_move.to);
        if let Some(old_path) = old_path {
            shared.outbox.remove_later(
                self.log.config().file_delete_delay,
                PendingDeletion::Partition(from, old_path),
            );
        }
        Ok(true)
    }
}
