//! Resumes retention after a rollback. The older metadata may have a shorter retention than the lost history had, so a
//! rollback pauses retention and compaction until the brokers prove that it does not, or an operator confirms it.

use std::collections::BTreeSet;

use config::decides_deletion;
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::record::{ConfigResource, Record};
use metadata::rollback::Rollback;

use super::admission::{followed_lost_history, has_diverged};
use crate::command::Reply;
use crate::decision::Decision;

/// Resumes retention at an operator's request.
#[must_use]
pub fn resume(image: &Image) -> Decision {
    Decision::with_records(resume_records(image), Reply::Done)
        .with_reason("an operator resumed retention after the metadata rollback")
}

pub(super) fn resume_records(image: &Image) -> Vec<Record> {
    let paused = image.rollback.last.filter(|last| last.is_retention_paused);
    let resumed = paused.map(|last| Rollback {
        is_retention_paused: false,
        ..last
    });
    Vec::from_iter(resumed.map(|rollback| Record::RollbackSet(Some(rollback))))
}

/// Returns true if the brokers prove that the lost history deleted the same records as `adopted` does. That is the
/// rolled-back metadata `older` with the topics that are adopted.
#[must_use]
pub fn is_unchanged(older: &Image, adopted: &Image, inventories: &[Inventory]) -> bool {
    let diverged = inventories
        .iter()
        .filter(|inventory| has_diverged(older, &inventory.lineage));
    let newest = diverged
        .filter_map(|inventory| inventory.image.as_ref())
        .max_by_key(|image| (image.last_term, image.next_offset));
    let Some(newest) = newest else {
        return false;
    };
    let has_reported = |id| inventories.iter().any(|inventory| inventory.broker == id);
    let has_seen_no_more = |inventory: &Inventory| {
        !followed_lost_history(older, &inventory.lineage)
            || newest.lineage().contains(&inventory.lineage.lineage)
    };
    older.brokers.keys().copied().all(has_reported)
        && inventories.iter().all(has_seen_no_more)
        && !newest.rollback.is_retention_paused()
        && has_same_deletion_settings(adopted, newest)
}

fn has_same_deletion_settings(one: &Image, other: &Image) -> bool {
    let resources: BTreeSet<&ConfigResource> = one.configs.keys().chain(other.configs.keys()).collect();
    let is_relevant = |resource: &&ConfigResource| match resource {
        ConfigResource::Topic(name) => {
            one.topic_names.contains_key(name) && other.topic_names.contains_key(name)
        }
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => true,
        ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => false,
    };
    resources
        .into_iter()
        .filter(is_relevant)
        .all(|resource| deletion_settings(one, resource).eq(deletion_settings(other, resource)))
}

fn deletion_settings<'a>(
    image: &'a Image,
    resource: &ConfigResource,
) -> impl Iterator<Item = (&'a String, &'a String)> + use<'a> {
    let values = image
        .configs
        .get(resource)
        .into_iter()
        .flat_map(|values| values.iter());
    values.filter(|(key, _)| decides_deletion(key))
}
