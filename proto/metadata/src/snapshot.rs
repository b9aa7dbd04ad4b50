//! Conversion between an image and the records of a snapshot.
//!
//! The order is: features, brokers, each topic with its partitions and configuration, other configuration, ACLs,
//! quotas, credentials, producer IDs, tiered storage, write-ahead logs, mirrors, restart leases, losses, the most
//! recent rollback, the term history.
//!
//! Equal images must give equal snapshots.

use std::collections::BTreeMap;

use crate::diskless::wal_records;
use crate::image::{Broker, Image, Topic};
use crate::record::{BrokerRegistered, ConfigResource, PartitionCreated, Record, loss_records};
use crate::remote_log::COMMIT_CHANGES_MAX;
use crate::replay::{ChangedKeys, ReplayError};
use crate::security::SecurityImage;
use crate::tiering::pointer_records;
use ids::{BrokerEpoch, BrokerId, MetadataOffset, PartitionId, ProducerId, Term, TopicId};

/// The log position of a snapshot, which contains every record below `next_offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotHeader {
    /// The offset that follows the last record contained.
    pub next_offset: MetadataOffset,
    /// The term of the last batch contained.
    pub last_term: Term,
}

impl Image {
    /// Returns the header for a snapshot of this image.
    #[must_use]
    pub fn snapshot_header(&self) -> SnapshotHeader {
        SnapshotHeader {
            next_offset: self.next_offset,
            last_term: self.last_term,
        }
    }

    /// Builds an image from a snapshot.
    ///
    /// # Errors
    /// The records are inconsistent.
    pub fn from_snapshot(
        header: SnapshotHeader,
        records: impl IntoIterator<Item = Record>,
    ) -> Result<Self, ReplayError> {
        let mut image = Self {
            next_offset: header.next_offset,
            last_term: header.last_term,
            ..Self::default()
        };
        let mut touched = ChangedKeys::default();
        #[cfg(feature = "mutants")]
        if crate::mutants::snapshot_without_next_offset() {
            image.next_offset = MetadataOffset(0);
            for record in records {
                image.replay(&record)?;
            }
            return Ok(image);
        }
        for record in records {
            image.apply_record(&record, &mut touched)?;
            // The changed keys are not needed here, and tracking a million of them is slow.
            touched.partitions.clear();
        }
        Ok(image)
    }
}

/// Returns the records of a snapshot of this image.
pub fn snapshot_records(image: &Image) -> impl Iterator<Item = Record> + '_ {
    let features = image
        .features
        .iter()
        .map(|(name, level)| Record::FeatureLevelSet {
            name: name.clone(),
            level: *level,
        });
    let brokers = image.brokers.iter().flat_map(|(id, broker)| {
        let cordoned = (!broker.cordoned.is_empty()).then(|| Record::DirectoriesCordoned {
            broker: *id,
            directories: broker.cordoned.clone(),
        });
        std::iter::once(registration_record(*id, broker)).chain(cordoned)
    });
    let topics = image
        .topics
        .values()
        .flat_map(|topic| topic_records(image, topic));
    let others = image
        .configs
        .iter()
        .filter(|(resource, _)| !matches!(resource, ConfigResource::Topic(_)))
        .flat_map(|(resource, values)| config_records(resource, values));
    // The owner of the last block is not part of the image, and nothing reads it.
    let producer_ids = (image.next_producer_id > ProducerId(0)).then_some(Record::ProducerIdsAllocated {
        broker: BrokerId(0),
        broker_epoch: BrokerEpoch(0),
        next: image.next_producer_id,
    });
    features
        .chain(brokers)
        .chain(topics)
        .chain(others)
        .chain(security_records(&image.security))
        .chain(producer_ids)
        .chain(
            image
                .remote
                .store
                .map(|store| Record::ObjectStoreSet(Some(store))),
        )
        .chain(pointer_records(
            image.remote.logs.iter().map(|(id, log)| (*id, Some(*log))),
        ))
        .chain(wal_records(&image.wal))
        .chain(
            image
                .mirrors
                .snapshot()
                .map(|(name, change)| Record::MirrorChanged(name.clone(), change)),
        )
        .chain(restart_records(image))
        .chain(balancer_records(image))
        .chain(loss_records(
            image
                .losses
                .iter()
                .map(|(scope, loss)| (*scope, Some(loss.clone()))),
        ))
        .chain(rollback_records(image))
}

fn restart_records(image: &Image) -> impl Iterator<Item = Record> + '_ {
    let leases = image
        .restarts
        .leases
        .iter()
        .map(|(node, lease)| Record::RestartLeaseSet {
            node: *node,
            lease: Some(lease.clone()),
        });
    leases.chain(
        image
            .restarts
            .maintenance
            .iter()
            .map(|broker| Record::MaintenanceSet {
                broker: *broker,
                is_on: true,
            }),
    )
}

fn balancer_records(image: &Image) -> impl Iterator<Item = Record> + '_ {
    let moves = image.balancer_moves.iter();
    moves.map(|(partition, running)| Record::BalancerMoveSet(*partition, Some(*running)))
}

fn rollback_records(image: &Image) -> impl Iterator<Item = Record> + '_ {
    let last = image.rollback.last.map(|last| Record::RollbackSet(Some(last)));
    let deferred = image
        .rollback
        .deferred
        .iter()
        .map(|(partition, logs)| Record::ElectionDeferred {
            partition: *partition,
            logs: logs.clone(),
        });
    let terms = (!image.terms.starts().is_empty()).then(|| Record::TermsListed(image.terms.clone()));
    let deleted: Vec<TopicId> = image.rollback.deleted_topics.iter().copied().collect();
    let deleted: Vec<Record> = deleted
        .chunks(COMMIT_CHANGES_MAX)
        .map(|topics| Record::DeletedTopicsListed(topics.to_vec()))
        .collect();
    last.into_iter().chain(deferred).chain(deleted).chain(terms)
}

fn security_records(security: &SecurityImage) -> impl Iterator<Item = Record> + '_ {
    let acls = security.acls.iter().cloned().map(Record::AclAdded);
    let quotas = security.quotas.iter().flat_map(|(entity, limits)| {
        limits.iter().map(|(key, rate)| Record::QuotaSet {
            entity: entity.clone(),
            key: *key,
            rate: Some(*rate),
        })
    });
    let credentials = security
        .scram
        .iter()
        .flat_map(|(user, credentials_by_mechanism)| {
            credentials_by_mechanism
                .iter()
                .map(|(mechanism, credential)| Record::ScramCredentialSet {
                    user: user.to_owned(),
                    mechanism: *mechanism,
                    credential: Some(credential.clone()),
                })
        });
    let bootstrapped = security.is_bootstrapped.then_some(Record::AccessBegun);
    let tokens = security
        .tokens
        .iter()
        .map(|(id, token)| Record::DelegationTokenSet(id.clone(), Some(token.clone())));
    let policies = security
        .policies
        .iter()
        .map(|(name, policy)| Record::PolicySet(name.clone(), Some(policy.clone())));
    acls.chain(quotas)
        .chain(credentials)
        .chain(bootstrapped)
        .chain(tokens)
        .chain(policies)
}

fn registration_record(id: BrokerId, broker: &Broker) -> Record {
    Record::BrokerRegistered(BrokerRegistered {
        broker: id,
        epoch: broker.epoch,
        registered_at: Some(broker.registered_at),
        incarnation: broker.incarnation,
        endpoints: broker.endpoints.clone(),
        features: broker.features.clone(),
        rack: broker.rack.clone(),
        static_min_isr: broker.static_min_isr,
        has_object_store: broker.has_object_store,
        is_ephemeral: broker.is_ephemeral,
        directories: broker.directories.clone(),
        fenced: broker.fenced,
        in_controlled_shutdown: broker.in_controlled_shutdown,
    })
}

fn topic_records<'a>(image: &'a Image, topic: &'a Topic) -> impl Iterator<Item = Record> + 'a {
    let created = Record::TopicCreated {
        topic: topic.id,
        name: topic.name.clone(),
    };
    let partitions = topic.partitions.iter().map(|(index, state)| {
        Record::PartitionCreated(PartitionCreated {
            partition: PartitionId {
                topic: topic.id,
                index: *index,
            },
            state: state.as_ref().clone(),
        })
    });
    let resource = ConfigResource::Topic(topic.name.clone());
    let configs = image.configs.get_key_value(&resource);
    let configs = configs
        .into_iter()
        .flat_map(|(resource, values)| config_records(resource, values));
    std::iter::once(created).chain(partitions).chain(configs)
}

fn config_records<'a>(
    resource: &'a ConfigResource,
    values: &'a BTreeMap<String, String>,
) -> impl Iterator<Item = Record> + 'a {
    values.iter().map(|(key, value)| Record::ConfigChanged {
        resource: resource.clone(),
        key: key.clone(),
        value: Some(value.clone()),
    })
}
