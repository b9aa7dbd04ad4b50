//! Decides which faults stay within the guarantee of `acks=all`: any number of kills, together with data loss on fewer than
//! `min.insync.replicas` brokers.

use std::collections::BTreeSet;

use ids::BrokerId;
use metadata::feature::RequiredLevel;
use metadata::image::Partition;

use super::World;

impl World {
    /// Returns true if this broker may lose its unsynced data. The metadata has no say, because it may be what is wrong.
    pub(super) fn may_lose_power(&self, broker: i32) -> bool {
        if self.tolerates_kills() {
            self.is_within_guarantee(broker)
        } else {
            self.may_lose_data_unnoticed(broker)
        }
    }

    /// Returns true if this broker may lose its whole disk. The last replica that counts as complete keeps it, because its
    /// partition would need an operator.
    pub(super) fn may_lose_disk(&self, broker: i32) -> bool {
        if !self.tolerates_kills() {
            return self.may_lose_data_unnoticed(broker);
        }
        self.leaves_complete_replica(broker, |state| {
            [&state.isr[..], &state.elr, &state.last_known_elr].concat()
        })
    }

    /// Returns true if this broker may lose data in a way that no comparison of logs shows. Another replica must then stay
    /// eligible, so no other broker may be recovering from a kill.
    pub(super) fn may_lose_data_unnoticed(&self, broker: i32) -> bool {
        let mut may_be_killed = self
            .killed
            .keys()
            .chain(self.may_exit.iter().map(|(id, _)| id))
            .chain(self.with_failed_dir());
        self.leaves_complete_replica(broker, |state| [&state.isr[..], &state.elr].concat())
            && (self.needs_no_disks() || may_be_killed.all(|id| *id == broker))
    }

    /// Returns true if a broker may be killed.
    pub(super) fn may_kill(&self, broker: i32) -> bool {
        self.needs_no_disks() || self.tolerates_kills() || self.lost_data.keys().all(|id| *id == broker)
    }

    /// Returns true if any replicas may be damaged, as long as each committed batch stays intact on one of them.
    pub(super) fn may_damage_replicas(&self) -> bool {
        self.lost_data.is_empty()
            && self.corrupted.is_empty()
            && self.killed.is_empty()
            && self.may_exit.is_empty()
            && self.with_failed_dir().next().is_none()
            && self.unaccepted_rollback.is_none()
            && !self.plan.unclean
    }

    /// A log with bit rot has its full length. Without the last known ELR, an empty disk can need an operator.
    fn tolerates_kills(&self) -> bool {
        self.corrupted.is_empty() && RequiredLevel::FOR_LAST_KNOWN_ELR.is_met(&self.latest_image)
    }

    fn is_within_guarantee(&self, broker: i32) -> bool {
        let affected: BTreeSet<_> = self.lost_data.keys().chain(&self.corrupted).collect();
        let others = affected.into_iter().filter(|id| **id != broker).count();
        // After a rollback, the latest image does not show which replicas are needed.
        self.unaccepted_rollback.is_none() && (self.needs_no_disks() || others + 1 < self.min_isr)
    }

    /// `complete` returns the replicas that count as having all committed records. The last of them must keep its data.
    fn leaves_complete_replica(&self, broker: i32, complete: impl Fn(&Partition) -> Vec<BrokerId>) -> bool {
        let me = BrokerId(broker);
        let image = &self.latest_image;
        let is_needed = image.partitions().any(|(id, state)| {
            !image.is_diskless(id.topic)
                && state.replicas.contains(&me)
                && complete(state).iter().all(|other| *other == me)
        });
        self.is_within_guarantee(broker) && (self.needs_no_disks() || !is_needed)
    }

    /// Returns the brokers with an offline log directory that have not restarted yet. Any stop of theirs counts as a
    /// kill.
    fn with_failed_dir(&self) -> impl Iterator<Item = &i32> {
        let failed = self.brokers.iter().filter(|(id, slot)| match &slot.process {
            Some(process) => process.has_failed_directory(),
            None => self.restarted.get(id) == Some(&slot.boot),
        });
        failed.map(|(id, _)| id)
    }
}
