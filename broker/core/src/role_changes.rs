//! Summarises what one metadata change does to this broker's replicas, so that it logs one line and not one for each.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, PartitionId};
use metadata::image::Image;
use metadata::wal::HandoverStage;

use crate::replica_changes::ReplicaChange;

/// The changed partitions, counted by the kind of change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoleChanges {
    /// This broker leads them in a new leader epoch.
    pub leading: usize,
    /// This broker follows in a new leader epoch, possibly without a leader.
    pub following: usize,
    /// They have moved to other brokers.
    pub removed: usize,
    /// This broker keeps leading them, and their ISR has lost a member.
    pub isr_shrunk: usize,
    /// The brokers that those ISRs have lost.
    pub left_isr: BTreeSet<BrokerId>,
    /// This broker keeps leading them, and their ISR has gained a member.
    pub isr_expanded: usize,
    /// The diskless partitions that got another leader before this broker had handed them over, by cause.
    pub failed_handovers: BTreeMap<String, usize>,
}

impl RoleChanges {
    /// Summarises the `changes` between two images.
    #[must_use]
    pub fn new(changes: &[ReplicaChange], before: &Image, after: &Image, me: BrokerId) -> Self {
        let mut summary = Self::default();
        for change in changes {
            let id = change.partition();
            match change {
                ReplicaChange::Create(assignment) if assignment.is_local_leader() => summary.leading += 1,
                ReplicaChange::MakeLeader(_) => summary.leading += 1,
                ReplicaChange::Create(_) | ReplicaChange::MakeFollower(_) => summary.following += 1,
                ReplicaChange::Stop(_) => {
                    summary.removed += 1;
                    if let Some(cause) = handover_failure(before, after, id, me) {
                        *summary.failed_handovers.entry(cause).or_default() += 1;
                    }
                }
                ReplicaChange::Update(assignment) if assignment.is_local_leader() => {
                    let old = before.partition(id).map_or(&[][..], |state| &state.isr);
                    let new = &assignment.state.isr;
                    let left = || old.iter().filter(|member| !new.contains(member));
                    summary.isr_shrunk += usize::from(left().next().is_some());
                    summary.left_isr.extend(left());
                    summary.isr_expanded += usize::from(new.iter().any(|member| !old.contains(member)));
                }
                ReplicaChange::Update(_) | ReplicaChange::Delete(_) | ReplicaChange::Reconfigure(_) => {}
            }
        }
        summary
    }
}

fn handover_failure(before: &Image, after: &Image, id: PartitionId, me: BrokerId) -> Option<String> {
    let handover = before.wal.running_handover(id)?;
    let stage_after = after.wal.handovers.get(&id).map(|handover| handover.stage);
    if before.partition(id)?.leader != Some(me) || matches!(stage_after, Some(HandoverStage::Done(_))) {
        return None;
    }
    Some(match handover.stage {
        HandoverStage::Flushed(_) => {
            format!("broker {} had not read them from the object store", handover.to)
        }
        HandoverStage::Requested => "this broker had not flushed them to the object store".to_owned(),
        _ => "the object store had not confirmed this broker's last records".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use ids::MetadataOffset;
    use metadata::wal::{Handover, WalId, WalPosition};

    use super::*;
    use crate::replica::MinIsr;
    use crate::replica_changes::replica_changes;
    use crate::testing::{brokers, changed, cluster, led_by, partition, with_orders};

    const ME: BrokerId = BrokerId(1);

    #[test]
    fn elections_and_isr_changes_are_counted() {
        let before = with_orders(cluster(3), &[&[1, 2], &[2, 1], &[2, 1], &[1, 2], &[2, 3]]);
        let after = led_by(&led_by(&led_by(&before, 0, 2), 1, 1), 2, 1);
        let after = changed(&after, 3, |record| record.isr = Some(brokers(&[1])));
        let changes = replica_changes(&before, &after, ME, MinIsr(1));

        let summary = RoleChanges::new(&changes, &before, &after, ME);

        assert_eq!((summary.leading, summary.following), (2, 1));
        assert_eq!((summary.isr_shrunk, summary.isr_expanded), (1, 0));
        assert_eq!(summary.left_isr, [BrokerId(2)].into());
    }

    #[test]
    fn only_an_election_before_the_end_of_a_handover_is_a_failure() {
        let wal = WalId {
            opened_at: MetadataOffset(1),
            writer: 1,
        };
        let position = WalPosition { wal, number: 0 };
        let idle = with_orders(cluster(2), &[&[1]]);
        let at = |stage| {
            let mut image = idle.clone();
            let handover = Handover {
                to: BrokerId(2),
                is_reassignment: false,
                stage,
            };
            image.wal.handovers.insert(partition(0), handover);
            image
        };
        let failures = |before: &Image, after: &Image| {
            RoleChanges::new(&[ReplicaChange::Stop(partition(0))], before, after, ME).failed_handovers
        };

        assert_eq!(
            failures(&at(HandoverStage::Flushed(position)), &idle),
            [("broker 2 had not read them from the object store".to_owned(), 1)].into()
        );
        assert!(failures(&at(HandoverStage::Prepared), &at(HandoverStage::Done(position))).is_empty());
        assert!(failures(&idle, &idle).is_empty());
    }
}
