//! The controllers lose their newest metadata and continue from a random earlier point. An operator then accepts the
//! rollback, while every other fault goes on.

use std::sync::Arc;
use std::time::Duration;

use controller_core::command::{AcceptRollback, AdoptionPolicy, Command};
use controller_core::driver::event::Entry;
use controller_core::rollback::adoption::may_have_unlisted_topics;
use ids::{MetadataOffset, ProducerId, Term};
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::record::ConfigResource;
use metadata::rollback::recovery_term;
use metadata::tiering::INTERNAL_TOPICS;

use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::{DEAD_LETTERS, NodeId};
use crate::node::{ClientCommand, Input};
use crate::observation::Observation;
use crate::plan::Fault;
use crate::rng::Rng;
use crate::setup;
use crate::streams::Address;
use crate::timeline::Fact;

const OPERATOR_RETRY: Duration = Duration::from_millis(400);
/// The time that the operator takes to check the retention settings.
const RESUME_DELAY: Duration = Duration::from_secs(3);
/// Every failed disk works again this long after the faults have ended.
const REPAIR_DELAY: Duration = Duration::from_secs(10);

/// A point in the committed log.
pub(super) struct Point {
    position: usize,
    pub term: Term,
    pub image: Image,
}

impl World {
    pub(super) fn roll_back(&mut self, fault: Fault) -> Option<String> {
        // A `LossyRecovery` combines the two.
        if !(self.lost_data.is_empty() && self.corrupted.is_empty()) && !self.needs_no_disks() {
            return None;
        }
        self.roll_back_despite_losses(fault)
    }

    pub(super) fn roll_back_despite_losses(&mut self, fault: Fault) -> Option<String> {
        if self.unaccepted_rollback.is_some() {
            return None;
        }
        let mut rng = Rng::new(fault.entropy, "rollback");
        let mut points = self.earlier_points();
        points.retain(|point| self.is_safe_with_these_clocks(&point.image));
        if self.has_wrong_clock()
            || self.coverage.count(Mark::ClusterRestored) > 0
            || (self.needs_no_disks() && self.coverage.count(Mark::DiskWiped) > 0)
        {
            points.retain(|point| self.has_last_recovery(&point.image));
        }
        // Most rollbacks keep the diskless topics, because the loss of one can end the run.
        if !fault.entropy.is_multiple_of(3) {
            points.retain(|point| self.diskless_topics_missing_in(&point.image).is_empty());
        }
        let index = usize::try_from(rng.below(points.len().max(1) as u64)).expect("few");
        let point = (index < points.len()).then(|| points.swap_remove(index))?;
        // Only a broker that has seen the lost metadata can reveal a restored volume, so every broker must have.
        let is_noticed = self
            .lineages
            .values()
            .all(|file| point.image.next_offset < file.get().lineage.next_offset);
        let is_restored_volume = is_noticed && rng.per_mille(500);
        let (mark, how, term) = if is_restored_volume {
            (Mark::VolumeRestored, "a restored volume", point.term)
        } else {
            (
                Mark::QuorumRecovered,
                "a recovery",
                recovery_term(point.term, self.sim_time(0).wall_ms),
            )
        };
        let offset = self.continue_from(Point { term, ..point }, fault, &mut rng);
        self.coverage.hit(mark);
        Some(format!("{how} rolls the metadata back to offset {offset}"))
    }

    /// Until a broker reports the lost counters, only the clock keeps two recoveries from choosing the same epochs. That
    /// needs right clocks, and without the brokers' disks also more time than a run has.
    pub(super) fn has_last_recovery(&self, image: &Image) -> bool {
        let raised_offset = |image: &Image| image.rollback.last.map(|last| last.raised_to.next_offset);
        raised_offset(image) == raised_offset(&self.latest_image)
    }

    /// The first mirror moves the producer IDs to a reading of the clock. A recovery from before it continues above them only
    /// if the clock is right.
    pub(super) fn is_safe_with_these_clocks(&self, image: &Image) -> bool {
        let has_moved = |image: &Image| image.next_producer_id >= ProducerId::FIRST_UNIQUE;
        !self.has_wrong_clock() || has_moved(image) || !has_moved(&self.latest_image)
    }

    fn has_wrong_clock(&self) -> bool {
        self.controllers.values().any(|slot| slot.wall_offset_ms != 0)
    }

    /// Restarts the controllers from a point, and returns its offset.
    pub(super) fn continue_from(&mut self, point: Point, fault: Fault, rng: &mut Rng) -> MetadataOffset {
        let Point {
            position,
            term,
            image,
        } = point;
        for id in self.controllers.keys().copied().collect::<Vec<_>>() {
            self.crash(
                NodeId::Controller(id),
                rng.duration(Duration::ZERO, fault.duration / 2),
            );
        }
        self.snapshots
            .retain(|_, (_, covered)| *covered <= position as u64);
        self.quorum.roll_back(position, term);
        self.upgrade_all_brokers();
        self.tiering.rolled_back_topics = self.diskless_topics_missing_in(&image);
        let offset = image.next_offset;
        self.note_rollback(&image);
        self.latest_image = Arc::new(image);
        self.unaccepted_rollback = Some(offset);
        self.observe(&Observation::RolledBack(Arc::clone(&self.latest_image)));
        self.queue
            .schedule(self.now + fault.duration, WorldEvent::AcceptRollback);
        offset
    }

    /// Returns the points since the last topic deletion. An earlier one would bring a deleted topic back without its
    /// records, which the checkers would count as lost.
    pub(super) fn earlier_points(&self) -> Vec<Point> {
        let mut image = Image::default();
        let mut points = Vec::new();
        for (index, entry) in self.quorum.committed().iter().enumerate() {
            let Entry::Batch(bytes) = &entry.entry else {
                continue;
            };
            let before = image.clone();
            let batch = MetadataBatch::decode(bytes).expect("committed batches decode");
            image.apply(&batch, entry.term).expect("committed batches replay");
            if before
                .topics
                .keys()
                .any(|topic| !image.topics.contains_key(topic))
            {
                points.clear();
            }
            points.push(Point {
                position: index + 1,
                term: entry.term,
                image: image.clone(),
            });
        }
        points
    }

    /// Does what `millrace metadata restore --execute` does, until the acceptance is committed.
    pub(super) fn accept_rollback(&mut self) {
        let Some(offset) = self.unaccepted_rollback else {
            return;
        };
        if is_accepted_since(&self.latest_image, offset) {
            self.unaccepted_rollback = None;
            self.last_acceptance = self.latest_image.next_offset;
            self.note(Fact::RollbackAccepted.into(), None, None);
            self.restart_one_producer();
            self.recreate_lost_internal_topics();
            self.queue
                .schedule(self.now + RESUME_DELAY, WorldEvent::ResumeRetention);
            return self.log_trace("the rollback is accepted".to_owned());
        }
        let inventories = self.collect_inventories();
        if let Some((active, inventories)) = self.active().zip(inventories) {
            let policy = AdoptionPolicy {
                adopts_served: true,
                ..AdoptionPolicy::default()
            };
            self.send_command(
                active,
                Command::AcceptRollback(AcceptRollback { inventories, policy }),
            );
        }
        self.queue
            .schedule(self.now + OPERATOR_RETRY, WorldEvent::AcceptRollback);
    }

    /// Returns `None` if a broker is down, or may have topics that it cannot list.
    fn collect_inventories(&mut self) -> Option<Vec<Inventory>> {
        let mut inventories = Vec::new();
        for id in self.brokers.keys().copied().collect::<Vec<_>>() {
            let inventory = self.brokers[&id].process.as_ref()?.inventory();
            let inventory = self.without_unrecognisable_leftovers(inventory);
            // Nothing repairs a damaged topic ID, so the operator uses `--without-missing-brokers` in the end.
            let is_given_up = self.lost_data.contains_key(&id) && self.plan.safety + REPAIR_DELAY < self.now;
            if may_have_unlisted_topics(&self.latest_image, &inventory) && !is_given_up {
                self.note_broker(Fact::AcceptancePostponed, id);
                return None;
            }
            let mut logs = inventory.logs.found.iter();
            if logs.any(|log| !log.is_stray && self.deleted_topics.contains(&log.partition.topic)) {
                self.note_broker(Fact::LeftoverLogReported, id);
            }
            inventories.push(inventory);
        }
        Some(inventories)
    }

    /// A topic that no broker had opened is not adopted. Real brokers create their own topics again when they need them.
    fn recreate_lost_internal_topics(&mut self) {
        for (index, (name, _)) in setup::topics(&self.plan).into_iter().enumerate() {
            let is_internal = INTERNAL_TOPICS.contains(&name.as_str()) || name == DEAD_LETTERS;
            let is_missing = self.latest_image.topic_by_name(&name).is_none();
            if is_internal && is_missing && self.topics_created.remove(&index) {
                self.queue.schedule(self.now, WorldEvent::CreateTopic(index));
            }
        }
    }

    /// Makes a producer ask for an ID, which must not be one from the lost history.
    fn restart_one_producer(&mut self) {
        if let Some(id) = self.producers.keys().next() {
            let node = NodeId::Client(*id);
            self.deliver(Address { node, boot: 0 }, Input::Client(ClientCommand::Restart));
        }
    }

    pub(super) fn track_adoption(&mut self, before: &Image, after: &Image) {
        let deleted = before.topics.keys().filter(|id| !after.topics.contains_key(*id));
        self.deleted_topics.extend(deleted);
        let is_adopted = |id| before.partition(id).is_none();
        if after.rollback.deferred.keys().copied().any(is_adopted) {
            self.coverage.hit(Mark::TopicAdopted);
            // A topic that is adopted from its logs alone has the cluster's minimum of one, so no broker may lose data.
            let has_own_minimum = |name: &String| {
                after
                    .config(&ConfigResource::Topic(name.clone()), setup::MIN_ISR)
                    .is_some()
            };
            if !after.topic_names.keys().all(has_own_minimum) {
                self.min_isr = 1;
            }
        }
    }

    /// The leftover log of a deleted topic looks like the log of a newer topic if its broker has no metadata, or has
    /// followed none since an earlier rollback. The deleted topic would come back with only some of its records, which the
    /// checkers would count as lost.
    fn without_unrecognisable_leftovers(&self, mut inventory: Inventory) -> Inventory {
        let is_outdated = |image: &Image| image.next_offset < self.last_acceptance;
        if inventory.image.as_ref().is_none_or(is_outdated) {
            inventory
                .logs
                .found
                .retain(|entry| !self.deleted_topics.contains(&entry.partition.topic));
        }
        inventory
    }
}

pub(super) fn is_accepted_since(image: &Image, offset: MetadataOffset) -> bool {
    image
        .rollback
        .last
        .is_some_and(|last| last.is_accepted && offset <= last.offset)
}
