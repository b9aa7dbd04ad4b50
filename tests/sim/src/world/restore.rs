//! Every disk is lost, and the cluster continues from the object store alone, as after `millrace cluster restore`.

use ids::Offset;
use metadata::rollback::recovery_term;

use super::World;
use super::rollback::Point;
use crate::coverage::Mark;
use crate::plan::Fault;
use crate::rng::Rng;

impl World {
    /// Restores a cluster whose topics are all diskless. It may lose nothing.
    pub(super) fn restore_from_store(&mut self, fault: Fault) -> Option<String> {
        let point = self.newest_copy()?;
        if !self.needs_no_disks() || !self.diskless_topics_missing_in(&point.image).is_empty() {
            return None;
        }
        Some(self.restore(point, fault))
    }

    /// Restores a cluster with tiered topics. It may lose only the records that are not in a remote log.
    pub(super) fn restore_tiered_topics(&mut self, fault: Fault) -> Option<String> {
        let point = self.newest_copy()?;
        let partitions = self.live_partitions();
        if !self.plan.unclean || partitions.iter().any(|id| !point.image.is_tiered(id.topic)) {
            return None;
        }
        for id in partitions {
            let batches = self.remote_batches(id, Offset(i64::MAX));
            self.tiering.restored.entry(id).or_default().extend(batches);
            self.accept_data_loss(id, None);
        }
        self.coverage.hit(Mark::TieredTopicsRestored);
        Some(self.restore(point, fault))
    }

    /// Returns the point of the newest metadata copy, if the checkers can follow a restore from it.
    fn newest_copy(&self) -> Option<Point> {
        let copied = self.tiering.store.bucket.newest_copy()?.lineage();
        let mut points = self.earlier_points().into_iter();
        let point = points.find(|point| point.image.lineage() == copied)?;
        let is_promised =
            self.has_last_recovery(&point.image) && self.is_safe_with_these_clocks(&point.image);
        (self.unaccepted_rollback.is_none() && is_promised).then_some(point)
    }

    fn restore(&mut self, mut point: Point, fault: Fault) -> String {
        self.replace_all_disks(fault);
        point.term = recovery_term(point.term, self.sim_time(0).wall_ms);
        let offset = self.continue_from(point, fault, &mut Rng::new(fault.entropy, "restore"));
        self.coverage.hit(Mark::ClusterRestored);
        format!("all disks are lost, and the metadata copy {offset} is restored")
    }

    /// Describes a retained batch that was remote at a restore, and that its leader does not serve.
    pub(super) fn lost_by_restore(&self) -> Option<String> {
        self.tiering.restored.iter().find_map(|(id, batches)| {
            let leader = self.latest_image.partition(*id)?.leader?;
            let served = self.served_batches(*id, self.log_of(leader, *id)?);
            let lost = batches.iter().find(|batch| {
                let is_retained = self.retained_from(*id).0 <= batch.header.last_offset();
                is_retained && served.iter().all(|other| other.bytes != batch.bytes)
            })?;
            Some(format!("{id} lacks its batch at {}", lost.header.base_offset))
        })
    }
}
