//! Decides whether tiered storage may be turned on or off for a topic, and whether a new topic is diskless.

use std::collections::BTreeMap;

use config::{NodeConfig, keys, topic_keys};
use ids::PartitionId;
use metadata::diskless::{DISKLESS_ENABLE, LEADER_RACK};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::Record;
use metadata::remote_log::{REMOTE_STORAGE_ENABLE, RemoteLog};
use metadata::tiering::{is_enabled, pointer_records};

use crate::features::gate;
use crate::refusal::Refusal;

const DELETE_ON_DISABLE: &str = topic_keys::REMOTE_LOG_DELETE_ON_DISABLE.name;

/// Stores the default as an override of a new topic, so that the topic keeps its kind when the default changes.
pub fn apply_diskless_default(image: &Image, node: &NodeConfig, overrides: &mut BTreeMap<String, String>) {
    let has_no_disks = !image.brokers.is_empty() && image.brokers.values().all(|broker| broker.is_ephemeral);
    if (node.get(keys::LOG_DISKLESS_ENABLE) || has_no_disks) && !is_enabled(overrides, REMOTE_STORAGE_ENABLE)
    {
        overrides
            .entry(DISKLESS_ENABLE.to_owned())
            .or_insert_with(|| true.to_string());
    }
}

/// Keeps the keys of diskless topics out of a topic's overrides until their feature level is finalised. After a rollback,
/// an older release would reject every change to that topic.
///
/// # Errors
/// The overrides name a rack, which would take effect for no topic.
pub fn drop_unfinalised_keys(image: &Image, overrides: &mut BTreeMap<String, String>) -> Result<(), Refusal> {
    if RequiredLevel::FOR_DISKLESS.is_met(image) || is_enabled(overrides, DISKLESS_ENABLE) {
        return Ok(());
    }
    let rack = overrides.remove(LEADER_RACK).unwrap_or_default();
    if !rack.trim().is_empty() {
        gate::require_levels(image, &[RequiredLevel::FOR_DISKLESS])
            .map_err(|refusal| Refusal::InvalidConfig(format!("{LEADER_RACK}: {refusal}")))?;
    }
    // The value is false, as it is for every topic at this level.
    overrides.retain(|key, value| key != DISKLESS_ENABLE || !value.trim().eq_ignore_ascii_case("false"));
    Ok(())
}

/// Checks that the cluster has tiered storage, if these topic overrides enable it.
///
/// # Errors
/// An unfenced broker has no object store, or the feature level is too low.
pub fn check_available(image: &Image, overrides: &BTreeMap<String, String>) -> Result<(), Refusal> {
    let kinds = [
        (DISKLESS_ENABLE, RequiredLevel::FOR_DISKLESS),
        (REMOTE_STORAGE_ENABLE, RequiredLevel::FOR_TIERING),
    ];
    let Some((key, level)) = kinds.into_iter().find(|(key, _)| is_enabled(overrides, key)) else {
        return Ok(());
    };
    let none_has_store = image.brokers.values().all(|broker| !broker.has_object_store);
    let mut brokers = image.brokers.iter();
    if let Some((id, _)) =
        brokers.find(|(_, broker)| !broker.has_object_store && (none_has_store || !broker.fenced))
    {
        return Err(Refusal::InvalidConfig(format!(
            "{key}=true: tiered storage is disabled on broker {id}; restart every broker with \
             remote.log.storage.system.enable=true and object.store.url"
        )));
    }
    gate::require_levels(image, &[level]).map_err(|refusal| Refusal::InvalidConfig(refusal.to_string()))
}

/// Validates a change of a topic's overrides, and returns the records that must commit with it.
///
/// # Errors
/// Tiered storage is not available, or turning it off would delete records without the user's consent.
pub fn alter_topic(
    image: &Image,
    name: &str,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<Vec<Record>, Refusal> {
    if is_enabled(before, DISKLESS_ENABLE) != is_enabled(after, DISKLESS_ENABLE) {
        return Err(Refusal::InvalidConfig(format!(
            "{DISKLESS_ENABLE} cannot be changed; create a new topic and copy the records"
        )));
    }
    let was_tiered = is_enabled(before, REMOTE_STORAGE_ENABLE);
    let is_tiered = is_enabled(after, REMOTE_STORAGE_ENABLE);
    match (was_tiered, is_tiered) {
        (false, true) => check_available(image, after).map(|()| Vec::new()),
        (false, false) | (true, true) => Ok(Vec::new()),
        (true, false) if is_enabled(after, DELETE_ON_DISABLE) => Ok(empty_pointers(image, name)),
        (true, false) => Err(Refusal::InvalidConfig(format!(
            "turning {REMOTE_STORAGE_ENABLE} off deletes the topic's remote records: confirm that with \
             {DELETE_ON_DISABLE}=true, or keep them and stop copying with remote.log.copy.disable=true"
        ))),
    }
}

/// Every partition gets a new version, which rejects the commits in flight and makes its leader delete the objects.
fn empty_pointers(image: &Image, name: &str) -> Vec<Record> {
    let Some(topic) = image.topic_by_name(name) else {
        return Vec::new();
    };
    let empty = RemoteLog {
        version: image.next_offset,
        ..RemoteLog::default()
    };
    let partitions = topic.partitions.keys().map(|index| PartitionId {
        topic: topic.id,
        index: *index,
    });
    pointer_records(partitions.map(|id| (id, Some(empty))))
}
