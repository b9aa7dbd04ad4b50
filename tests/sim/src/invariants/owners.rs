//! Tracks which member of a group owns which partitions or tasks.
//!
//! A member owns an item from when it receives it until it reports that it has revoked it, or a record removes the
//! member. So a crashed member stays the owner until it is removed, and so does a member that a new coordinator has
//! merely forgotten. A coordinator that does not yet know of its successor may repeat an old assignment, which makes
//! the member no owner.

use std::collections::{BTreeMap, BTreeSet};

use groups_core::MemberId;
use ids::LeaderEpoch;

/// What each member was told and what it reports.
pub struct Owners<T> {
    /// The leader epoch of the newest coordinator.
    epoch: Option<LeaderEpoch>,
    /// The members in the log of each coordinator.
    stored: BTreeMap<LeaderEpoch, BTreeSet<MemberId>>,
    members: BTreeMap<MemberId, Member<T>>,
}

/// A member gets an item that another one still owns.
pub struct Conflict<T> {
    pub member: MemberId,
    pub item: T,
    pub owner: MemberId,
}

struct Member<T> {
    /// The items that were sent to the member, and that it has not revoked since.
    assigned: BTreeSet<T>,
    reported: BTreeSet<T>,
    is_removed: bool,
    /// Some replica's log has a record that removes the member. The current coordinator's log may lack it.
    has_removal_record: bool,
}

impl<T: Ord + Clone> Member<T> {
    fn owned(&self) -> BTreeSet<T> {
        if self.is_removed {
            BTreeSet::new()
        } else {
            &self.assigned & &self.reported
        }
    }
}

impl<T> Default for Owners<T> {
    fn default() -> Self {
        Self {
            epoch: None,
            stored: BTreeMap::new(),
            members: BTreeMap::new(),
        }
    }
}

impl<T: Ord + Clone> Owners<T> {
    /// An uncommitted removal is lost in a failover, and returns if its replica leads again before it is truncated.
    pub fn on_loaded(&mut self, epoch: LeaderEpoch, members: &BTreeSet<MemberId>) {
        self.stored.insert(epoch, members.clone());
        if self.is_replaced(epoch) {
            return;
        }
        self.epoch = Some(epoch);
        for (id, member) in &mut self.members {
            member.is_removed = member.has_removal_record && !members.contains(id);
        }
    }

    /// Notes the members that the coordinator's log has after a record.
    pub fn on_stored(&mut self, epoch: LeaderEpoch, members: &BTreeSet<MemberId>) {
        let is_replaced = self.is_replaced(epoch);
        let before = self.stored.insert(epoch, members.clone()).unwrap_or_default();
        for removed in before.difference(members) {
            let member = self.member(removed);
            member.is_removed |= !is_replaced;
            // The log of a replaced coordinator can still be elected, if its successors commit nothing.
            member.has_removal_record = true;
        }
        if is_replaced {
            return;
        }
        // A member that rejoins under its old ID does not get its items back.
        for added in members.difference(&before) {
            let member = self.member(added);
            member.is_removed = false;
            member.has_removal_record = false;
            member.assigned.clear();
        }
    }

    /// Notes an assignment in a coordinator's response.
    pub fn on_assigned(
        &mut self,
        epoch: LeaderEpoch,
        id: &MemberId,
        items: &BTreeSet<T>,
    ) -> Vec<Conflict<T>> {
        let is_replaced = self.is_replaced(epoch);
        let member = self.member(id);
        if is_replaced || member.is_removed {
            // The member has one request in flight, so it has missed the earlier assignments that it has not reported.
            member.assigned = &member.assigned & &member.reported;
            return Vec::new();
        }
        member.assigned.extend(items.iter().cloned());
        self.conflicts(id, items)
    }

    /// Checks again on receipt, because two responses with the same item may be in flight at once.
    pub fn on_reported(&mut self, id: &MemberId, items: &BTreeSet<T>) -> Vec<Conflict<T>> {
        let member = self.member(id);
        let revoked = &member.reported - items;
        member.assigned = &member.assigned - &revoked;
        member.reported.clone_from(items);
        let owned = member.owned();
        self.conflicts(id, &owned)
    }

    fn member(&mut self, id: &MemberId) -> &mut Member<T> {
        self.members.entry(id.clone()).or_insert_with(|| Member {
            assigned: BTreeSet::new(),
            reported: BTreeSet::new(),
            is_removed: false,
            has_removal_record: false,
        })
    }

    fn is_replaced(&self, epoch: LeaderEpoch) -> bool {
        Some(epoch) < self.epoch
    }

    fn conflicts(&self, id: &MemberId, items: &BTreeSet<T>) -> Vec<Conflict<T>> {
        let others = self.members.iter().filter(|(other, _)| *other != id);
        let conflicts = others.flat_map(|(owner, member)| {
            (&member.owned() & items).into_iter().map(|item| Conflict {
                member: id.clone(),
                item,
                owner: owner.clone(),
            })
        });
        conflicts.collect()
    }
}
