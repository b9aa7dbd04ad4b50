//! Converts records to stored messages. This cannot fail.

use bytes::Bytes;
use prost::Message;

use super::encoded::RecordType;
use super::messages;
use super::rollback::{encode_deferred, encode_epochs_raised};
use super::{mirror, remote, restart, rollback, security, token, topic_policy, wal};
use crate::record::{
    BrokerRegistered, BrokerRegistrationChanged, ConfigResource, LeaderChange, LeaderRecovery,
    PartitionChanged, PartitionCreated, Record, SecurityProtocol,
};
use ids::{BrokerEpoch, BrokerId, DirectoryId, TopicId};

/// Returns the type of a record and its encoded fields.
pub(super) fn record(record: &Record) -> (RecordType, Bytes) {
    use RecordType as Type;
    match record {
        Record::NoOp => typed(Type::NoOp, &messages::Empty {}),
        Record::BrokerRegistered(it) => typed(Type::BrokerRegistered, &broker_registered(it)),
        Record::BrokerRegistrationChanged(it) => {
            typed(Type::BrokerRegistrationChanged, &registration_changed(it))
        }
        Record::BrokerUnregistered { broker, epoch } => {
            typed(Type::BrokerUnregistered, &broker_unregistered(*broker, *epoch))
        }
        Record::TopicCreated { topic, name } => typed(Type::TopicCreated, &topic_created(*topic, name)),
        Record::TopicDeleted { topic } => typed(Type::TopicDeleted, &topic_deleted(*topic)),
        Record::PartitionCreated(it) => typed(Type::PartitionCreated, &partition_created(it)),
        Record::PartitionChanged(it) => typed(Type::PartitionChanged, &partition_changed(it)),
        Record::ConfigChanged { resource, key, value } => typed(
            Type::ConfigChanged,
            &config_changed(resource, key, value.as_ref()),
        ),
        Record::FeatureLevelSet { name, level } => {
            typed(Type::FeatureLevelSet, &feature_level_set(name, *level))
        }
        Record::ProducerIdsAllocated {
            broker,
            broker_epoch,
            next,
        } => producer_ids_allocated(*broker, *broker_epoch, *next),
        Record::EligibleReplicasCleared { topic } => elr_cleared(*topic),
        Record::MinIsrRetained { topic, lowered_to } => min_isr_retained(*topic, *lowered_to),
        Record::AclAdded(acl) => typed(Type::AclAdded, &security::encode_acl(acl)),
        Record::AclRemoved(acl) => typed(Type::AclRemoved, &security::encode_acl(acl)),
        Record::QuotaSet { entity, key, rate } => {
            typed(Type::QuotaSet, &security::encode_quota(entity, *key, *rate))
        }
        Record::ScramCredentialSet {
            user,
            mechanism,
            credential,
        } => {
            let message = security::encode_credential(user, *mechanism, credential.as_ref());
            typed(Type::ScramCredentialSet, &message)
        }
        Record::DelegationTokenSet(id, new) => token::encode(id, new.as_deref()),
        Record::PolicySet(name, new) => typed(Type::PolicySet, &topic_policy::encode(name, new.as_deref())),
        Record::AccessBegun => typed(Type::AccessBegun, &messages::Empty {}),
        Record::DirectoriesCordoned { broker, directories } => typed(
            Type::DirectoriesCordoned,
            &directories_cordoned(*broker, directories),
        ),
        Record::DeletedTopicsListed(topics) => typed(Type::NoOp, &rollback::encode_deleted_topics(topics)),
        Record::TermsListed(terms) => typed(Type::NoOp, &rollback::encode_terms(terms)),
        Record::EpochsRaised { to, distrusted } => {
            typed(Type::EpochsRaised, &encode_epochs_raised(to, distrusted))
        }
        Record::RestartLeaseSet { node, lease } => restart::encode_lease(*node, lease.as_ref()),
        Record::MaintenanceSet { broker, is_on } => restart::encode_maintenance(*broker, *is_on),
        Record::RemoteLogsChanged(logs) => typed(Type::RemoteLogsChanged, &remote::encode_logs(logs)),
        Record::ObjectStoreSet(store) => typed(Type::ObjectStoreSet, &remote::encode_store(*store)),
        Record::WalChanged(change) => typed(Type::WalChanged, &wal::encode_change(change)),
        Record::MirrorChanged(name, it) => typed(Type::MirrorChanged, &mirror::encode_change(name, it)),
        Record::BalancerMoveSet(partition, running) => super::balancer::encode(*partition, *running),
        Record::LossesChanged(changes) => typed(Type::LossesChanged, &super::loss::encode_changes(changes)),
        Record::RollbackSet(last) => typed(Type::RollbackSet, &rollback::encode_rollback(last.as_ref())),
        Record::ElectionDeferred { partition, logs } => {
            typed(Type::ElectionDeferred, &encode_deferred(*partition, logs))
        }
    }
}

fn typed(record_type: RecordType, message: &impl prost::Message) -> (RecordType, Bytes) {
    (record_type, to_bytes(message))
}

fn elr_cleared(topic: Option<TopicId>) -> (RecordType, Bytes) {
    let message = messages::EligibleReplicasCleared {
        topic: topic.map(topic_id),
    };
    typed(RecordType::EligibleReplicasCleared, &message)
}

fn min_isr_retained(topic: Option<TopicId>, lowered_to: u32) -> (RecordType, Bytes) {
    let message = messages::MinIsrRetained {
        topic: topic.map(topic_id),
        lowered_to,
    };
    typed(RecordType::MinIsrRetained, &message)
}

fn topic_deleted(topic: TopicId) -> messages::TopicDeleted {
    messages::TopicDeleted {
        topic: topic_id(topic),
    }
}

fn producer_ids_allocated(
    broker: BrokerId,
    epoch: BrokerEpoch,
    next: ids::ProducerId,
) -> (RecordType, Bytes) {
    let message = messages::ProducerIdsAllocated {
        broker: broker.0,
        broker_epoch: epoch.0,
        next: next.0,
    };
    typed(RecordType::ProducerIdsAllocated, &message)
}

fn directories_cordoned(broker: BrokerId, ids: &[DirectoryId]) -> messages::DirectoriesCordoned {
    messages::DirectoriesCordoned {
        broker: broker.0,
        directories: directories(ids),
    }
}

fn feature_level_set(name: &str, level: i16) -> messages::FeatureLevelSet {
    messages::FeatureLevelSet {
        name: name.to_owned(),
        level: level.into(),
    }
}

fn to_bytes(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

fn topic_id(topic: TopicId) -> Bytes {
    Bytes::copy_from_slice(&topic.0.to_bytes())
}

fn directories(ids: &[DirectoryId]) -> Bytes {
    ids.iter().flat_map(|id| id.0.to_bytes()).collect()
}

fn broker_ids(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}

fn brokers(ids: &[BrokerId]) -> messages::BrokerList {
    messages::BrokerList { ids: broker_ids(ids) }
}

fn recovery(state: LeaderRecovery) -> u32 {
    match state {
        LeaderRecovery::Recovered => 0,
        LeaderRecovery::Recovering => 1,
    }
}

fn security(protocol: SecurityProtocol) -> u32 {
    match protocol {
        SecurityProtocol::Plaintext => 0,
        SecurityProtocol::Ssl => 1,
        SecurityProtocol::SaslPlaintext => 2,
        SecurityProtocol::SaslSsl => 3,
    }
}

fn broker_unregistered(broker: BrokerId, epoch: BrokerEpoch) -> messages::BrokerUnregistered {
    messages::BrokerUnregistered {
        broker: broker.0,
        epoch: epoch.0,
    }
}

fn topic_created(topic: TopicId, name: &str) -> messages::TopicCreated {
    messages::TopicCreated {
        topic: topic_id(topic),
        name: name.to_owned(),
    }
}

fn broker_registered(it: &BrokerRegistered) -> messages::BrokerRegistered {
    let endpoints = it.endpoints.iter().map(|endpoint| messages::Endpoint {
        listener: endpoint.listener.clone(),
        host: endpoint.host.clone(),
        port: u32::from(endpoint.port),
        security: security(endpoint.security),
    });
    let features = it.features.iter().map(|(name, range)| messages::Feature {
        name: name.clone(),
        min: i32::from(range.min),
        max: i32::from(range.max),
    });
    messages::BrokerRegistered {
        broker: it.broker.0,
        epoch: it.epoch.0,
        registered_at: it.registered_at.map(|offset| offset.0),
        incarnation: Bytes::copy_from_slice(&it.incarnation.0.to_bytes()),
        endpoints: endpoints.collect(),
        features: features.collect(),
        rack: it.rack.clone(),
        static_min_isr: it.static_min_isr,
        has_object_store: it.has_object_store,
        is_ephemeral: it.is_ephemeral,
        directories: directories(&it.directories),
        fenced: it.fenced,
        in_controlled_shutdown: it.in_controlled_shutdown,
    }
}

fn registration_changed(it: &BrokerRegistrationChanged) -> messages::BrokerRegistrationChanged {
    messages::BrokerRegistrationChanged {
        broker: it.broker.0,
        epoch: it.epoch.0,
        fenced: it.fenced,
        in_controlled_shutdown: it.in_controlled_shutdown,
        directories: it.directories.as_deref().map(directories),
    }
}

fn partition_created(it: &PartitionCreated) -> messages::PartitionCreated {
    let state = &it.state;
    messages::PartitionCreated {
        topic: topic_id(it.partition.topic),
        index: it.partition.index.0,
        replicas: broker_ids(&state.replicas),
        directories: directories(&state.directories),
        isr: broker_ids(&state.isr),
        elr: broker_ids(&state.elr),
        last_known_elr: broker_ids(&state.last_known_elr),
        last_known_leader: state.last_known_leader.map(|broker| broker.0),
        adding_replicas: broker_ids(&state.adding_replicas),
        removing_replicas: broker_ids(&state.removing_replicas),
        leader: state.leader.map(|broker| broker.0),
        recovery: recovery(state.recovery),
        leader_epoch: state.leader_epoch.0,
        epoch: state.epoch.0,
        last_unclean_epoch: state.last_unclean_epoch.map(|epoch| epoch.0),
        retained_min_isr: state.retained_min_isr,
    }
}

fn partition_changed(it: &PartitionChanged) -> messages::PartitionChanged {
    let leader = it.leader.map(|change| match change {
        LeaderChange::To(broker) => Some(broker.0),
        LeaderChange::Nobody => None,
    });
    messages::PartitionChanged {
        topic: topic_id(it.partition.topic),
        index: it.partition.index.0,
        isr: it.isr.as_deref().map(brokers),
        leader: leader.map(|id| messages::OptionalBroker { id }),
        elr: it.elr.as_deref().map(brokers),
        last_known_elr: it.last_known_elr.as_deref().map(brokers),
        last_known_leader: it.last_known_leader.map(|broker| messages::OptionalBroker {
            id: broker.map(|broker| broker.0),
        }),
        replicas: it.replicas.as_deref().map(brokers),
        directories: it.directories.as_deref().map(directories),
        adding_replicas: it.adding_replicas.as_deref().map(brokers),
        removing_replicas: it.removing_replicas.as_deref().map(brokers),
        recovery: it.recovery.map(recovery),
        releases_min_isr: it.releases_min_isr,
    }
}

fn config_changed(resource: &ConfigResource, key: &str, value: Option<&String>) -> messages::ConfigChanged {
    let (kind, name, broker) = match resource {
        ConfigResource::Topic(name) => (2, name.clone(), None),
        ConfigResource::Broker(broker) => (4, String::new(), Some(broker.0)),
        ConfigResource::ClusterDefault => (4, String::new(), None),
        ConfigResource::ClientMetrics(name) => (16, name.clone(), None),
        ConfigResource::Group(name) => (32, name.clone(), None),
    };
    messages::ConfigChanged {
        kind,
        name,
        broker,
        key: key.to_owned(),
        value: value.cloned(),
    }
}
