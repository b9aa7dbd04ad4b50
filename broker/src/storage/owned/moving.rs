//! A partition whose log goes on in another log directory. Its role stays what it is, and nobody outside notices.

use ids::Offset;
use partition_log::{FutureLog, LogFault};

use super::super::moves::{LastStep, Move};
use super::super::shared::{Doomed, Shared};
use super::super::told::Waits;
use super::Owned;

impl Owned {
    /// The last step of a move.
    pub fn moved(&mut self, shared: &Shared, waits: &mut Waits, step: LastStep) {
        let LastStep {
            wish,
            mut copy,
            reply,
        } = step;
        if self.is_offline() {
            return;
        }
        let moved = self.go_on_in(shared, &wish, &mut copy);
        if self.awaits_sync() || self.owes_sync {
            self.sync_and_answer(shared, waits);
        }
        // The broker may be stopping.
        drop(reply.send((copy, moved)));
    }

    fn go_on_in(&mut self, shared: &Shared, wish: &Move, copy: &mut FutureLog) -> Result<bool, LogFault> {
        let Some(whole) = self.log.complete_copy(copy, self.hosted.id.topic)? else {
            return Ok(false);
        };
        let (from, mut left) = (self.dir, None);
        let path = wish.copy.path.with_file_name(self.hosted.name.to_string());
        self.log.switch_to_future(whole, &path, || {
            left = Some(shared.dirs.exchange(self.hosted.id, from, wish.to, &wish.copy)?);
            Ok(())
        })?;
        (self.dir, self.noted) = (wish.to, Offset::ZERO);
        self.hosted.lies_in(wish.to);
        if let Some(left) = left {
            shared.remove_later(self.log.config().file_delete_delay, Doomed::Partition(from, left));
        }
        Ok(true)
    }
}
