//! The broker's decisions in the recovery from a metadata rollback.

use std::collections::BTreeSet;

use config::is_secret;
use ids::{BrokerId, PartitionId};
use metadata::delta::Delta;
use metadata::image::Image;
use metadata::record::Record;
use metadata::snapshot::snapshot_records;

/// Returns the partitions that are new on this broker and whose records the metadata expects it to have. If it has only a
/// stray log of such a partition, an operator has adopted that log, and it must be restored before the partition is opened.
#[must_use]
pub fn adopted_partitions(before: &Image, after: &Image, me: BrokerId) -> BTreeSet<PartitionId> {
    let Some(rollback) = after.rollback.last else {
        return BTreeSet::new();
    };
    let changed = Delta::between(before, after).partitions.into_iter();
    let adopted = changed.filter(|(id, change)| {
        let was_here = change
            .before
            .as_ref()
            .is_some_and(|before| before.replicas.contains(&me));
        let reported = after.rollback.deferred.get(id).and_then(|logs| logs.get(&me));
        let has_records = reported.is_some_and(|report| report.log().is_some())
            || change.after.is_in_isr_or_elr(me)
            || change.after.last_known_leader == Some(me);
        // A partition that was created empty since the rollback has a lower leader epoch.
        !was_here && has_records && change.after.leader_epoch >= rollback.raised_to.leader_epoch
    });
    adopted.map(|(id, _)| id).collect()
}

/// Returns the snapshot records with which an operator sees what a rollback lost. They contain no secrets, because the
/// receiving controller may belong to another cluster.
pub fn inventory_records(image: &Image) -> impl Iterator<Item = Record> + '_ {
    snapshot_records(image).filter(|record| match record {
        Record::ConfigChanged { resource, key, .. } => !is_secret(resource, key),
        Record::FeatureLevelSet { .. }
        | Record::RollbackSet(_)
        | Record::TopicCreated { .. }
        | Record::PartitionCreated(_)
        | Record::AclAdded(_)
        | Record::PolicySet(..)
        | Record::QuotaSet { .. } => true,
        _ => false,
    })
}
