//! Feature level changes: what blocks one, and which records it writes. The controller decides with this module, and
//! the CLI previews with it.

use std::collections::BTreeMap;
use std::fmt;

use crate::balancer::PREFERRED_LEADER_RACK;
use crate::diskless::{self, DISKLESS_ENABLE};
use crate::drain::can_drain;
use crate::feature::{
    ELIGIBLE_LEADER_REPLICAS, MIN_ISR_CONFIG, RequiredLevel, SupportedFeatures, first_release_features,
    format_level,
};
use crate::image::Image;
use crate::min_isr;
use crate::mirror::MirrorImage;
use crate::reassignment_keys::{ALL, CORDONED_LOG_DIRS};
use crate::record::{ConfigResource, LevelRange, PartitionChanged, Record};
use crate::remote_log::{REMOTE_STORAGE_ENABLE, RemoteImage, RemoteLog};
use crate::schema_registry;
use crate::snapshot::snapshot_records;
use crate::tiering::{is_enabled, pointer_records};
use crate::wal::WalImage;
use ids::{ControllerId, StorageMode};

/// The features that each controller supports. `None` for a controller that did not respond.
pub type ControllerFeatures = BTreeMap<ControllerId, Option<SupportedFeatures>>;

/// A node that prevents a level from being finalized (R4.80).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocker {
    pub node: String,
    pub reason: String,
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.node, self.reason)
    }
}

/// Returns every registered broker, including fenced ones, and every controller that does not support a level. A
/// broker whose `min.insync.replicas` is unknown blocks the ELR, because enabling it could lower that value.
#[must_use]
pub fn blockers(image: &Image, controllers: &ControllerFeatures, name: &str, level: i16) -> Vec<Blocker> {
    let unsupported_reason = |ranges: &SupportedFeatures| {
        let listed = ranges.iter().find(|(listed, _)| listed == name);
        let range = listed.map_or(LevelRange { min: 0, max: 0 }, |(_, range)| *range);
        let supported = match listed {
            None => format!("does not support {name}"),
            Some(_) => format!(
                "supports {name} {} to {}",
                format_level(name, range.min),
                format_level(name, range.max)
            ),
        };
        (!range.contains(level)).then(|| format!("{supported}: restart it with a newer release"))
    };
    let brokers = image.brokers.iter().filter_map(|(id, broker)| {
        let if_gone = if broker.fenced && can_drain(image, *id) {
            format!(", or if it is permanently lost, run `millrace broker drain {id}`")
        } else {
            String::new()
        };
        let reason = unsupported_reason(&broker.features)? + &if_gone;
        Some((format!("broker {id}"), reason))
    });
    let controllers = controllers.iter().filter_map(|(id, ranges)| {
        let reason = match ranges {
            Some(ranges) => unsupported_reason(ranges)?,
            None if level <= image.feature_level(name)
                || unsupported_reason(&first_release_features()).is_none() =>
            {
                return None;
            }
            // Only a majority of the controllers can remove one.
            None if 2 * controllers.values().flatten().count() <= controllers.len() => {
                "does not respond, so its release is unknown: start it".to_owned()
            }
            None => format!(
                "does not respond, so its release is unknown: start it, or run `millrace controller remove {id}`"
            ),
        };
        Some((format!("controller {id}"), reason))
    });
    let unknown = min_isr::by_broker(image).filter(|(_, value)| value.is_none() && enables_elr(name, level));
    let unknown = unknown.map(|(id, _)| {
        let reason = format!(
            "has not reported its {MIN_ISR_CONFIG}, which this upgrade could lower: restart it with this \
             release, or choose the value with `millrace config set brokers {MIN_ISR_CONFIG}=N`"
        );
        (format!("broker {id}"), reason)
    });
    brokers
        .chain(controllers)
        .chain(unknown)
        .map(|(node, reason)| Blocker { node, reason })
        .collect()
}

/// The records of one kind that a lower feature level cannot represent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DowngradeLoss {
    pub requirement: RequiredLevel,
    /// The records in their snapshot form.
    pub records: Vec<Record>,
}

impl fmt::Display for DowngradeLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = |record: &Record| match record {
            Record::LossesChanged(losses) => losses.len(),
            _ => 1,
        };
        let count: usize = self.records.iter().map(entries).sum();
        write!(f, "{} ({count})", self.requirement.description)
    }
}

impl DowngradeLoss {
    /// Returns the records that delete this metadata, or `None` if it cannot be deleted.
    #[must_use]
    pub fn removal_records(&self, image: &Image) -> Option<Vec<Record>> {
        let mut removals = Vec::new();
        for mut record in self.records.iter().cloned() {
            match &mut record {
                Record::AclAdded(acl) => record = Record::AclRemoved(acl.clone()),
                Record::RollbackSet(rollback) => *rollback = None,
                Record::BalancerMoveSet(_, running) => *running = None,
                Record::MaintenanceSet { is_on, .. } => *is_on = false,
                Record::LossesChanged(losses) => {
                    for (_, loss) in losses {
                        *loss = None;
                    }
                }
                Record::DelegationTokenSet(_, token) => *token = None,
                Record::PolicySet(_, policy) => *policy = None,
                Record::QuotaSet { rate, .. } => *rate = None,
                Record::ScramCredentialSet { credential, .. } => *credential = None,
                Record::DirectoriesCordoned { broker, directories } => {
                    directories.clear();
                    let resource = ConfigResource::Broker(*broker);
                    if image
                        .config(&resource, CORDONED_LOG_DIRS)
                        .is_some_and(|given| given.trim() != ALL)
                    {
                        removals.push(config_record(resource, CORDONED_LOG_DIRS, None));
                    }
                }
                _ => return None,
            }
            removals.push(record);
        }
        Some(removals)
    }
}

/// Returns the metadata that would be lost if the feature were downgraded to `level`.
#[must_use]
pub fn downgrade_losses(image: &Image, name: &str, level: i16) -> Vec<DowngradeLoss> {
    let is_dropped = |requirement: &RequiredLevel| {
        requirement.feature == name
            && level < requirement.level
            && requirement.level <= image.feature_level(name)
    };
    if !RequiredLevel::ALL.iter().any(is_dropped) {
        return Vec::new();
    }
    // No topic record requires a level, and there may be a million partitions.
    let mut rest = image.clone();
    rest.topics.clear();
    // A lease is temporary, so a downgrade releases it and loses nothing.
    rest.restarts.leases.clear();
    // Without a tiered topic, every pointer and every WAL is empty.
    rest.remote = RemoteImage::default();
    rest.wal = WalImage::default();
    // A mirror counts once, however many topics and ACLs it has.
    rest.mirrors = MirrorImage {
        by_name: image.mirrors.by_name.clone(),
        ..MirrorImage::default()
    };
    let mut lost: BTreeMap<RequiredLevel, Vec<Record>> = BTreeMap::new();
    for topic in image.topics.values() {
        let (requirement, key) = match image.storage_mode(topic.id) {
            StorageMode::Local => continue,
            StorageMode::Tiered => (RequiredLevel::FOR_TIERING, REMOTE_STORAGE_ENABLE),
            StorageMode::Diskless => (RequiredLevel::FOR_DISKLESS, DISKLESS_ENABLE),
        };
        if is_dropped(&requirement) {
            let enabled = config_record(
                ConfigResource::Topic(topic.name.clone()),
                key,
                Some(true.to_string()),
            );
            lost.entry(requirement).or_default().push(enabled);
        }
    }
    if is_dropped(&RequiredLevel::FOR_SCHEMAS) {
        let switches = schema_switches(image);
        lost.extend((!switches.is_empty()).then_some((RequiredLevel::FOR_SCHEMAS, switches)));
    }
    if is_dropped(&RequiredLevel::FOR_AWAITED_SYNCS) {
        let waiting = leaderless_with_retained_min_isr(image);
        lost.extend((!waiting.is_empty()).then_some((RequiredLevel::FOR_AWAITED_SYNCS, waiting)));
    }
    let mirror_history = image
        .mirrors
        .history()
        .map(|(name, change)| Record::MirrorChanged(name.clone(), change));
    for record in snapshot_records(&rest).chain(mirror_history) {
        if let Some(requirement) = RequiredLevel::for_record(&record)
            .iter()
            .find(|requirement| is_dropped(requirement))
        {
            lost.entry(*requirement).or_default().push(record);
        }
    }
    lost.into_iter()
        .map(|(requirement, records)| DowngradeLoss { requirement, records })
        .collect()
}

/// Returns true if setting this level enables the ELR, which needs a single cluster-wide `min.insync.replicas` (R3.37).
#[must_use]
pub fn enables_elr(name: &str, level: i16) -> bool {
    name == ELIGIBLE_LEADER_REPLICAS && level > 0
}

/// Returns the records that set a level. `controller_min_isr` is the active controller's static `min.insync.replicas`.
#[must_use]
pub fn feature_update_records(image: &Image, name: &str, level: i16, controller_min_isr: u32) -> Vec<Record> {
    let mut records = if enables_elr(name, level) {
        min_isr::records_for_elr(image, controller_min_isr)
    } else {
        Vec::new()
    };
    if name == RequiredLevel::FOR_RESTARTS.feature && level < RequiredLevel::FOR_RESTARTS.level {
        records.extend(image.restarts.leases.keys().map(|node| Record::RestartLeaseSet {
            node: *node,
            lease: None,
        }));
    }
    if name == RequiredLevel::FOR_AWAITED_SYNCS.feature && level < RequiredLevel::FOR_AWAITED_SYNCS.level {
        records.extend(retained_min_isr_removals(image));
    }
    if name == RequiredLevel::FOR_LAST_KNOWN_ELR.feature && level < RequiredLevel::FOR_LAST_KNOWN_ELR.level {
        records.extend(last_known_elr_removals(image));
    }
    if name == RequiredLevel::FOR_KEPT_PRODUCERS.feature && level < RequiredLevel::FOR_KEPT_PRODUCERS.level {
        records.extend(kept_producer_removals(image));
    }
    if name == RequiredLevel::FOR_HANDOVERS.feature && level < RequiredLevel::FOR_HANDOVERS.level {
        let removals = image.wal.handovers.keys().map(|id| (*id, None));
        records.extend(diskless::handover_records(removals));
    }
    if name == RequiredLevel::FOR_DISKLESS.feature && level < RequiredLevel::FOR_DISKLESS.level {
        records.extend(diskless::removal_records(&image.wal));
        records.extend(topic_key_removals(image, &diskless::TOPIC_KEYS));
    }
    if name == RequiredLevel::FOR_SCHEMAS.feature && level < RequiredLevel::FOR_SCHEMAS.level {
        records.extend(topic_key_removals(image, &schema_registry::TOPIC_KEYS));
    }
    if name == RequiredLevel::FOR_BALANCER.feature && level < RequiredLevel::FOR_BALANCER.level {
        records.extend(topic_key_removals(image, &[PREFERRED_LEADER_RACK]));
    }
    if name == RequiredLevel::FOR_TIERING.feature && level < RequiredLevel::FOR_TIERING.level {
        records.extend(pointer_records(image.remote.logs.keys().map(|id| (*id, None))));
        records.extend(image.remote.store.map(|_| Record::ObjectStoreSet(None)));
    }
    let name = name.to_owned();
    records.push(Record::FeatureLevelSet { name, level });
    records
}

/// Releasing their value would end their wait for the logs of more replicas.
fn leaderless_with_retained_min_isr(image: &Image) -> Vec<Record> {
    let waiting = image
        .partitions()
        .filter(|(_, state)| state.retained_min_isr.is_some() && state.leader.is_none());
    waiting.map(|(id, _)| min_isr_release(id)).collect()
}

fn retained_min_isr_removals(image: &Image) -> impl Iterator<Item = Record> + '_ {
    let affected = image
        .partitions()
        .filter(|(_, state)| state.retained_min_isr.is_some());
    affected.map(|(id, _)| min_isr_release(id))
}

/// Under the lower value, a replica outside the ISR may miss records (R3.34).
fn min_isr_release(id: ids::PartitionId) -> Record {
    Record::PartitionChanged(PartitionChanged {
        elr: Some(Vec::new()),
        last_known_elr: Some(Vec::new()),
        releases_min_isr: true,
        ..PartitionChanged::new(id)
    })
}

/// Without its last known ELR, a partition whose replicas have all crashed waits for every replica.
fn last_known_elr_removals(image: &Image) -> impl Iterator<Item = Record> + '_ {
    let affected = image
        .partitions()
        .filter(|(_, state)| !state.last_known_elr.is_empty());
    affected.map(|(id, _)| {
        Record::PartitionChanged(PartitionChanged {
            last_known_elr: Some(Vec::new()),
            ..PartitionChanged::new(id)
        })
    })
}

/// An older release would reject every change to a topic that has these keys.
fn topic_key_removals(image: &Image, keys: &[&str]) -> Vec<Record> {
    let mut records = Vec::new();
    for (resource, values) in &image.configs {
        if matches!(resource, ConfigResource::Topic(_)) {
            let stored = keys.iter().filter(|key| values.contains_key(**key));
            records.extend(stored.map(|key| config_record(resource.clone(), key, None)));
        }
    }
    records
}

/// Returns a record for each config that protects or validates a topic.
fn schema_switches(image: &Image) -> Vec<Record> {
    let mut records = Vec::new();
    for (resource, values) in &image.configs {
        let enabled = schema_registry::SWITCHES
            .iter()
            .filter(|key| is_enabled(values, key));
        records.extend(enabled.map(|key| config_record(resource.clone(), key, Some(true.to_string()))));
    }
    records
}

fn kept_producer_removals(image: &Image) -> Vec<Record> {
    let affected = image
        .remote
        .logs
        .iter()
        .filter(|(_, log)| log.keeps_only_producers());
    pointer_records(affected.map(|(id, log)| {
        let emptied = RemoteLog {
            version: image.next_offset,
            segments: 0,
            manifest: None,
            packs: None,
            ..*log
        };
        (*id, Some(emptied))
    }))
}

fn config_record(resource: ConfigResource, key: &str, value: Option<String>) -> Record {
    let key = key.to_owned();
    Record::ConfigChanged { resource, key, value }
}

/// Returns true if any feature level was lowered. Earlier records may then be unreadable for an older release, so a
/// node that joins later must start from a snapshot.
#[must_use]
pub fn is_downgrade(before: &Image, after: &Image) -> bool {
    before
        .features
        .iter()
        .any(|(name, level)| after.feature_level(name) < *level)
}
