//! Changes to a partition's role caused by metadata, the controller, followers, disk failures and timers.

use std::time::Duration;

use broker_core::produce::WaiterId;
use broker_core::replica::{AlterPartitionResult, FollowerFetch, ReplicaAssignment};
use ids::{BrokerId, Moment};
use local_log::Log;
use metadata::image::Image;

use super::LocalPartition;
use super::awaited_sync::awaited_epoch;
use super::lifecycle::assigned_directory;
use super::tiering::defer_leadership;
use crate::dirs::DirIndex;
use crate::shared::{LaneContext, LogConfigs};

/// A log closes its files after being idle for this long.
const IDLE_RELEASE_AFTER: Duration = Duration::from_secs(30);

/// An idle log is synced earlier, while its files are open, because the kernel may forget a write error on a closed
/// file.
const IDLE_SYNC_AFTER: Duration = Duration::from_secs(20);

impl LocalPartition {
    /// Applies the partition's state from a new image.
    pub fn apply_assignment(
        &mut self,
        shared: &LaneContext,
        assignment: ReplicaAssignment,
        configs: &mut LogConfigs<'_>,
    ) {
        let current = &self.replica.assignment().state;
        let is_same_leadership = current.leader == assignment.state.leader
            && current.leader_epoch == assignment.state.leader_epoch;
        if self.needs_sync || !is_same_leadership {
            self.settle_unsynced(shared);
        }
        self.update_config(shared, configs);
        // The controller may apply the report of an earlier move late.
        shared
            .dirs
            .is_in_assigned_dir(self.handle.id, self.dir, assigned_directory(&assignment));
        // A leader ignores a partition state that the controller's response has already given it.
        let awaited_epoch = awaited_epoch(&assignment);
        self.assume_role(shared, assignment, configs.image);
        self.set_awaited_sync(shared, awaited_epoch);
    }

    fn assume_role(&mut self, shared: &LaneContext, mut assignment: ReplicaAssignment, image: &Image) {
        // A leader must never truncate within its epoch, because its followers would not notice.
        if !self.handle.is_leader() || self.replica.view().leader_epoch != assignment.state.leader_epoch {
            self.deferred_leadership = defer_leadership(&mut assignment, &self.log, image);
        }
        let effects = self.replica.apply_assignment(assignment, shared.now());
        self.apply_effects(shared, effects);
        self.publish_role();
        if !self.handle.is_leader() {
            self.report_failed_appends(shared);
        }
        self.resolve_missing_records(shared);
        self.abort_mirrored_transactions(shared);
    }

    /// Applies a changed log config or remote log.
    pub fn configure(&mut self, shared: &LaneContext, configs: &mut LogConfigs<'_>) {
        self.update_config(shared, configs);
        if let Some(assignment) = self.deferred_leadership.take() {
            self.assume_role(shared, *assignment, configs.image);
        }
    }

    /// Handles a follower's fetch.
    pub fn on_follower_fetch(&mut self, shared: &LaneContext, follower: BrokerId, fetch: FollowerFetch) {
        // The read already returned any error to the follower; one here only means the state changed since.
        if let Ok(effects) = self.replica.on_follower_fetch(follower, fetch) {
            self.apply_effects(shared, effects);
            self.give_up_gaps_without_copy(shared);
        }
    }

    /// Handles the controller's response to an ISR proposal.
    pub fn on_alter_partition_response(&mut self, shared: &LaneContext, response: AlterPartitionResult) {
        let effects = self.replica.on_alter_partition_response(response, shared.now());
        self.apply_effects(shared, effects);
    }

    /// Cancels a wait whose caller timed out.
    pub fn cancel_wait(&mut self, waiter: WaiterId) {
        self.waiters.remove(&waiter);
        self.replica.cancel_waiter(waiter);
    }

    /// Takes the replica offline if it is in the failed directory, even if the disk would still serve it (L-55). A
    /// replica that kept fetching would rejoin the ISR.
    pub fn on_directory_failed(&mut self, dir: DirIndex, shared: &LaneContext) {
        if self.dir == dir {
            self.go_offline(shared);
        }
    }

    /// Returns true if [`LocalPartition::tick`] has work to do before the partition's next event.
    pub fn has_timers(&self) -> bool {
        let awaits_flush = self.sync_interval().is_some() && self.log.recovery_point() < self.log.log_end();
        let is_busy = self.files_are_open
            || self.retry_sync_at.is_some()
            || awaits_flush
            || self.has_transactions_to_abort();
        !self.is_offline() && (is_busy || !self.replica.is_settled())
    }

    /// Runs the partition's timers.
    pub fn tick(&mut self, shared: &LaneContext, now: Moment) {
        if self.is_offline() {
            return;
        }
        if self.replica.next_tick().is_some_and(|due| due <= now) {
            let effects = self.replica.tick(now);
            self.apply_effects(shared, effects);
        }
        self.abort_mirrored_transactions(shared);
        self.publish_producers(shared);
        self.log.forget_recent_appends();
        if !self.files_are_open && self.log.has_open_files() {
            // A reader reopened the files.
            self.touch(shared);
        }
        let idle = now.since(self.last_used);
        if self.files_are_open && idle > IDLE_RELEASE_AFTER {
            self.release_files(shared, Log::release_idle);
        } else if self.files_are_open && idle > IDLE_SYNC_AFTER {
            self.sync_idle(shared);
        }
        self.sync_when_due(shared, now);
        self.maybe_retry_sync(shared, now);
        self.advance_flush(shared);
    }
}
