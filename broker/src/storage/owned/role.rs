//! What the image, the controller, followers, a disk and the time change in the role of a partition.

use std::time::Duration;

use broker_core::produce::WaiterId;
use broker_core::replica::{AlterPartitionResult, FollowerFetch, ReplicaAssignment};
use ids::{BrokerId, Moment};
use partition_log::Log;

use super::super::dirs::DirIndex;
use super::super::shared::{LogConfigs, Shared};
use super::super::told::Waits;
use super::Owned;
use super::lifetime::directory_of;

/// A log without traffic for so long gives its files back.
const IDLE_AFTER: Duration = Duration::from_secs(30);

/// And is synced before, while they are open: of a closed file the kernel may forget that it could not write it.
const SAVED_AFTER: Duration = Duration::from_secs(20);

impl Owned {
    /// The image says this now.
    pub fn assigned(
        &mut self,
        shared: &Shared,
        waits: &mut Waits,
        assignment: ReplicaAssignment,
        configs: &mut LogConfigs<'_>,
    ) {
        if self.awaits_sync() || self.owes_sync {
            self.sync_and_answer(shared, waits);
            self.give_up_answers(shared, waits);
        }
        self.log.update_config(configs.get(shared, assignment.partition));
        // What the controller was told of an earlier move may come late.
        shared
            .dirs
            .placed_well(self.hosted.id, self.dir, directory_of(&assignment));
        let effects = self.replica.apply_assignment(assignment, shared.now());
        self.carry_out(shared, waits, effects);
        self.publish_role();
    }

    /// Something else is configured for the log from now on.
    pub fn configure(&mut self, shared: &Shared, configs: &mut LogConfigs<'_>) {
        self.log.update_config(configs.get(shared, self.hosted.id));
    }

    /// A follower fetched here.
    pub fn follower_fetched(
        &mut self,
        shared: &Shared,
        waits: &mut Waits,
        follower: BrokerId,
        fetch: FollowerFetch,
    ) {
        // What makes a fetch not count was told to the follower when it was read; here it may only have changed since.
        if let Ok(effects) = self.replica.on_follower_fetch(follower, fetch) {
            self.carry_out(shared, waits, effects);
        }
    }

    /// The controller answered.
    pub fn isr_answered(&mut self, shared: &Shared, waits: &mut Waits, answer: AlterPartitionResult) {
        let effects = self.replica.on_alter_partition_response(answer, shared.now());
        self.carry_out(shared, waits, effects);
    }

    /// Nobody waits for this any more.
    pub fn forget(&mut self, waiter: WaiterId) {
        self.replica.cancel_waiter(waiter);
    }

    /// A directory failed: what lies there is neither served nor fetched for any more, whether or not the disk would still
    /// answer for it (L-55). A replica that went on would be taken back into in-sync sets.
    pub fn directory_failed(&mut self, dir: DirIndex, shared: &Shared, waits: &mut Waits) {
        if self.dir == dir {
            self.leave_service(shared, waits);
        }
    }

    /// Time has passed.
    pub fn tick(&mut self, shared: &Shared, waits: &mut Waits, now: Moment) {
        if self.is_offline() {
            return;
        }
        if self.replica.next_tick().is_some_and(|due| due <= now) {
            let effects = self.replica.tick(now);
            self.carry_out(shared, waits, effects);
        }
        self.publish_producers(shared);
        if !self.files_are_open && self.log.has_open_files() {
            // Somebody read.
            self.used(shared);
        }
        let idle = now.since(self.last_used);
        if self.files_are_open && IDLE_AFTER < idle {
            self.put_away(shared, Log::release_idle);
        } else if self.files_are_open && SAVED_AFTER < idle {
            self.save_idle(shared);
        }
        self.sync_when_due(shared, now);
        self.sync_if_owed(shared, waits, now);
    }
}
