//! What the image, the controller, followers, a disk and the time change in the role of a partition.

use std::time::Duration;

use broker_core::produce::WaiterId;
use broker_core::replica::{AlterPartitionResult, FollowerFetch, ReplicaAssignment};
use ids::{BrokerId, Moment};
use partition_log::Log;

use super::super::dirs::DirIndex;
use super::super::shared::{LaneContext, LogConfigs};
use super::super::waiter::Waiters;
use super::LocalPartition;
use super::lifecycle::assigned_directory;

/// A log without traffic for so long gives its files back.
const IDLE_RELEASE_AFTER: Duration = Duration::from_secs(30);

/// And is synced before, while they are open: of a closed file the kernel may forget that it could not write it.
const IDLE_SYNC_AFTER: Duration = Duration::from_secs(20);

impl LocalPartition {
    /// The image says this now.
    pub fn apply_assignment(
        &mut self,
        shared: &LaneContext,
        waiters: &mut Waiters,
        assignment: ReplicaAssignment,
        configs: &mut LogConfigs<'_>,
    ) {
        if self.awaits_sync() || self.needs_sync {
            self.sync_and_respond(shared, waiters);
            self.fail_unsynced_appends(shared, waiters);
        }
        self.log.update_config(configs.get(shared, assignment.partition));
        // What the controller was told of an earlier move may come late.
        shared
            .dirs
            .is_in_assigned_dir(self.handle.id, self.dir, assigned_directory(&assignment));
        let effects = self.replica.apply_assignment(assignment, shared.now());
        self.apply_effects(shared, waiters, effects);
        self.publish_role();
    }

    /// Something else is configured for the log from now on.
    pub fn configure(&mut self, shared: &LaneContext, configs: &mut LogConfigs<'_>) {
        self.log.update_config(configs.get(shared, self.handle.id));
    }

    /// A follower fetched here.
    pub fn on_follower_fetch(
        &mut self,
        shared: &LaneContext,
        waiters: &mut Waiters,
        follower: BrokerId,
        fetch: FollowerFetch,
    ) {
        // What makes a fetch not count was told to the follower when it was read; here it may only have changed since.
        if let Ok(effects) = self.replica.on_follower_fetch(follower, fetch) {
            self.apply_effects(shared, waiters, effects);
        }
    }

    /// The controller answered.
    pub fn on_alter_partition_response(
        &mut self,
        shared: &LaneContext,
        waiters: &mut Waiters,
        response: AlterPartitionResult,
    ) {
        let effects = self.replica.on_alter_partition_response(response, shared.now());
        self.apply_effects(shared, waiters, effects);
    }

    /// Nobody waits for this any more.
    pub fn cancel_wait(&mut self, waiter: WaiterId) {
        self.replica.cancel_waiter(waiter);
    }

    /// A directory failed: what lies there is neither served nor fetched for any more, whether or not the disk would still
    /// answer for it (L-55). A replica that went on would be taken back into in-sync sets.
    pub fn on_directory_failed(&mut self, dir: DirIndex, shared: &LaneContext, waiters: &mut Waiters) {
        if self.dir == dir {
            self.go_offline(shared, waiters);
        }
    }

    /// Time has passed.
    pub fn tick(&mut self, shared: &LaneContext, waiters: &mut Waiters, now: Moment) {
        if self.is_offline() {
            return;
        }
        if self.replica.next_tick().is_some_and(|due| due <= now) {
            let effects = self.replica.tick(now);
            self.apply_effects(shared, waiters, effects);
        }
        self.publish_producers(shared);
        if !self.files_are_open && self.log.has_open_files() {
            // Somebody read.
            self.touch(shared);
        }
        let idle = now.since(self.last_used);
        if self.files_are_open && IDLE_RELEASE_AFTER < idle {
            self.release_files(shared, Log::release_idle);
        } else if self.files_are_open && IDLE_SYNC_AFTER < idle {
            self.sync_idle(shared);
        }
        self.sync_when_due(shared, now);
        self.maybe_retry_sync(shared, waiters, now);
    }
}
