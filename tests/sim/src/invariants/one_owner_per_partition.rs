//! The coordinator never gives a member a partition that another member owns, whatever the type of the group and
//! whichever broker is the coordinator.
//!
//! A member owns a partition from when it receives it until it reports that it has revoked it, or a record removes the
//! member. So a crashed member stays the owner until it is removed, and so does a member that a new coordinator has
//! merely forgotten. A coordinator that does not yet know of its successor may repeat an old assignment, which makes
//! the member no owner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::group::{MemberId, Partitions};
use ids::{LeaderEpoch, TopicId};
use metadata::image::Image;

use super::Invariant;
use crate::observation::Observation;

/// Tracks what each member of the consumer group was told and what it reports.
#[derive(Default)]
pub struct OneOwnerPerPartition {
    /// The leader epoch of the newest coordinator.
    epoch: Option<LeaderEpoch>,
    /// The members in that coordinator's log.
    stored: BTreeSet<MemberId>,
    members: BTreeMap<MemberId, Member>,
    newest: Arc<Image>,
    /// A classic member names its partitions by topic name, so it cannot report those of a deleted topic.
    deleted_topics: BTreeSet<TopicId>,
}

#[derive(Default)]
struct Member {
    /// The partitions that were sent to the member, and that it has not revoked since.
    assigned: Partitions,
    reported: Partitions,
    is_removed: bool,
    /// Some replica's log has a record that removes the member. The current coordinator's log may lack it.
    has_removal_record: bool,
}

impl Member {
    fn owned(&self) -> Partitions {
        match self.is_removed {
            true => Partitions::new(),
            false => &self.assigned & &self.reported,
        }
    }
}

impl OneOwnerPerPartition {
    fn member(&mut self, id: &MemberId) -> &mut Member {
        self.members.entry(id.clone()).or_default()
    }

    fn is_replaced(&self, epoch: LeaderEpoch) -> bool {
        Some(epoch) < self.epoch
    }

    /// An uncommitted removal is lost in a failover, and returns if its replica leads again before it is truncated.
    fn on_loaded(&mut self, epoch: LeaderEpoch, members: &BTreeSet<MemberId>) {
        self.epoch = Some(epoch);
        self.stored.clone_from(members);
        for (id, member) in &mut self.members {
            member.is_removed = member.has_removal_record && !members.contains(id);
        }
    }

    fn on_stored(&mut self, members: &BTreeSet<MemberId>) {
        let before = std::mem::replace(&mut self.stored, members.clone());
        for removed in before.difference(members) {
            let member = self.member(removed);
            (member.is_removed, member.has_removal_record) = (true, true);
        }
        // A member that rejoins under its old ID does not get its partitions back.
        for added in members.difference(&before) {
            let member = self.member(added);
            (member.is_removed, member.has_removal_record) = (false, false);
            member.assigned.clear();
        }
    }

    fn on_assigned(
        &mut self,
        epoch: LeaderEpoch,
        id: &MemberId,
        partitions: &Partitions,
    ) -> Result<(), String> {
        let is_replaced = self.is_replaced(epoch);
        let member = self.member(id);
        if is_replaced || member.is_removed {
            // The member has one request in flight, so it has missed the earlier assignments that it has not reported.
            member.assigned = &member.assigned & &member.reported;
            return Ok(());
        }
        member.assigned.extend(partitions);
        self.check_no_other_owner(id, partitions)
    }

    /// Checks again on receipt, because two responses with the same partition may be in flight at once.
    fn on_reported(&mut self, id: &MemberId, partitions: &Partitions) -> Result<(), String> {
        let member = self.member(id);
        let revoked = &member.reported - partitions;
        member.assigned = &member.assigned - &revoked;
        member.reported.clone_from(partitions);
        let owned = member.owned();
        self.check_no_other_owner(id, &owned)
    }

    fn check_no_other_owner(&self, id: &MemberId, partitions: &Partitions) -> Result<(), String> {
        for (other, member) in self.members.iter().filter(|(other, _)| *other != id) {
            let shared = &member.owned() & partitions;
            if let Some(partition) = shared.iter().find(|it| !self.deleted_topics.contains(&it.topic)) {
                return Err(format!(
                    "{} gets {partition}, which {} still owns",
                    id.as_str(),
                    other.as_str()
                ));
            }
        }
        Ok(())
    }
}

impl Invariant for OneOwnerPerPartition {
    fn name(&self) -> &'static str {
        "one owner per partition"
    }

    fn source(&self) -> &'static str {
        "G-2, G-35, G-40"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::MembersLoaded { epoch, members } if !self.is_replaced(*epoch) => {
                self.on_loaded(*epoch, members)
            }
            Observation::MembersStored { epoch, members } if !self.is_replaced(*epoch) => {
                self.on_stored(members)
            }
            Observation::PartitionsAssigned {
                epoch,
                member,
                partitions,
            } => self.on_assigned(*epoch, member, partitions)?,
            Observation::PartitionsOwned { member, partitions } => self.on_reported(member, partitions)?,
            Observation::RolledBack(image) => self.newest = Arc::clone(image),
            Observation::Committed { image, .. } if self.newest.next_offset < image.next_offset => {
                let before = std::mem::replace(&mut self.newest, Arc::clone(image));
                let is_deleted = |topic: &&TopicId| !image.topics.contains_key(*topic);
                self.deleted_topics
                    .extend(before.topics.keys().filter(is_deleted));
            }
            _ => {}
        }
        Ok(())
    }
}
