//! Converts stored messages to records. An invalid field is rejected with an error that names it.

use bytes::Bytes;
use prost::Message;

use super::encoded::RecordType;
use super::error::{DecodeError, malformed};
use super::fields::FieldReader;
use super::messages;
use super::{mirror, remote, restart, rollback, security, wal};
use crate::image::Partition;
use crate::record::{
    BrokerRegistered, BrokerRegistrationChanged, ConfigResource, Endpoint, LeaderChange, LeaderRecovery,
    LevelRange, PartitionChanged, PartitionCreated, Record, SecurityProtocol,
};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, PartitionEpoch,
    PartitionId, PartitionIndex, ProducerId, TopicId, Uuid,
};

/// Decodes a record of the given type.
pub(super) fn record(kind: RecordType, bytes: &Bytes) -> Result<Record, DecodeError> {
    let fields = FieldReader { kind };
    Ok(match kind {
        RecordType::NoOp => rollback::decode_no_op(fields, &decode_message(bytes)?)?,
        RecordType::BrokerRegistered => {
            Record::BrokerRegistered(fields.broker_registered(decode_message(bytes)?)?)
        }
        RecordType::BrokerRegistrationChanged => {
            Record::BrokerRegistrationChanged(fields.registration_changed(decode_message(bytes)?)?)
        }
        RecordType::BrokerUnregistered => {
            let it: messages::BrokerUnregistered = decode_message(bytes)?;
            Record::BrokerUnregistered {
                broker: fields.broker("broker", it.broker)?,
                epoch: BrokerEpoch(fields.non_negative_i64("epoch", it.epoch)?),
            }
        }
        RecordType::TopicCreated => {
            let it: messages::TopicCreated = decode_message(bytes)?;
            Record::TopicCreated {
                topic: fields.topic(&it.topic)?,
                name: it.name,
            }
        }
        RecordType::TopicDeleted => Record::TopicDeleted {
            topic: fields.topic(&decode_message::<messages::TopicDeleted>(bytes)?.topic)?,
        },
        RecordType::PartitionCreated => {
            Record::PartitionCreated(fields.partition_created(&decode_message(bytes)?)?)
        }
        RecordType::PartitionChanged => {
            Record::PartitionChanged(fields.partition_changed(decode_message(bytes)?)?)
        }
        RecordType::ConfigChanged => fields.config_changed(decode_message(bytes)?)?,
        RecordType::FeatureLevelSet => {
            let it: messages::FeatureLevelSet = decode_message(bytes)?;
            Record::FeatureLevelSet {
                name: it.name,
                level: fields.level("level", it.level)?,
            }
        }
        RecordType::ProducerIdsAllocated => producer_ids_allocated(fields, &decode_message(bytes)?)?,
        RecordType::EligibleReplicasCleared => {
            let it: messages::EligibleReplicasCleared = decode_message(bytes)?;
            let topic = it.topic.map(|topic| fields.topic(&topic)).transpose()?;
            Record::EligibleReplicasCleared { topic }
        }
        RecordType::MinIsrRetained => min_isr_retained(fields, &decode_message(bytes)?)?,
        RecordType::AclAdded => Record::AclAdded(security::decode_acl(fields, decode_message(bytes)?)?),
        RecordType::AclRemoved => Record::AclRemoved(security::decode_acl(fields, decode_message(bytes)?)?),
        RecordType::QuotaSet => security::decode_quota(fields, decode_message(bytes)?)?,
        RecordType::ScramCredentialSet => security::decode_credential(fields, decode_message(bytes)?)?,
        RecordType::DirectoriesCordoned => fields.directories_cordoned(&decode_message(bytes)?)?,
        RecordType::DelegationTokenSet => super::token::decode(fields, decode_message(bytes)?)?,
        RecordType::PolicySet => super::topic_policy::decode(decode_message(bytes)?)?,
        RecordType::AccessBegun => decode_message(bytes).map(|messages::Empty {}| Record::AccessBegun)?,
        RecordType::EpochsRaised => rollback::decode_epochs_raised(fields, decode_message(bytes)?)?,
        RecordType::RestartLeaseSet => restart::decode_lease(decode_message(bytes)?),
        RecordType::MaintenanceSet => restart::decode_maintenance(&decode_message(bytes)?),
        RecordType::RemoteLogsChanged => remote::decode_logs(&decode_message(bytes)?)?,
        RecordType::ObjectStoreSet => Record::ObjectStoreSet(remote::decode_store(&decode_message(bytes)?)?),
        RecordType::WalChanged => Record::WalChanged(wal::decode_change(&decode_message(bytes)?)?),
        RecordType::MirrorChanged => mirror::decode_change(decode_message(bytes)?)?,
        RecordType::BalancerMoveSet => super::balancer::decode(decode_message(bytes)?)?,
        RecordType::LossesChanged => super::loss::decode_changes(decode_message(bytes)?)?,
        RecordType::RollbackSet => rollback::decode_rollback(fields, &decode_message(bytes)?)?,
        RecordType::ElectionDeferred => rollback::decode_deferred(fields, &decode_message(bytes)?)?,
    })
}

fn min_isr_retained(fields: FieldReader, it: &messages::MinIsrRetained) -> Result<Record, DecodeError> {
    Ok(Record::MinIsrRetained {
        topic: it.topic.as_ref().map(|topic| fields.topic(topic)).transpose()?,
        lowered_to: it.lowered_to,
    })
}

fn producer_ids_allocated(
    fields: FieldReader,
    it: &messages::ProducerIdsAllocated,
) -> Result<Record, DecodeError> {
    Ok(Record::ProducerIdsAllocated {
        broker: fields.broker("broker", it.broker)?,
        broker_epoch: BrokerEpoch(fields.non_negative_i64("broker_epoch", it.broker_epoch)?),
        next: ProducerId(fields.non_negative_i64("next", it.next)?),
    })
}

fn decode_message<M: Message + Default>(bytes: &Bytes) -> Result<M, DecodeError> {
    M::decode(bytes.as_ref()).map_err(malformed)
}

impl FieldReader {
    fn directories_cordoned(self, it: &messages::DirectoriesCordoned) -> Result<Record, DecodeError> {
        Ok(Record::DirectoriesCordoned {
            broker: self.broker("broker", it.broker)?,
            directories: self.directories(&it.directories)?,
        })
    }

    pub(super) fn non_negative_i64(self, field: &'static str, number: i64) -> Result<i64, DecodeError> {
        (number >= 0).then_some(number).ok_or(self.invalid(field))
    }

    pub(super) fn non_negative_i32(self, field: &'static str, number: i32) -> Result<i32, DecodeError> {
        (number >= 0).then_some(number).ok_or(self.invalid(field))
    }

    fn level(self, field: &'static str, number: i32) -> Result<i16, DecodeError> {
        i16::try_from(number)
            .ok()
            .filter(|level| *level >= 0)
            .ok_or(self.invalid(field))
    }

    pub(super) fn broker(self, field: &'static str, number: i32) -> Result<BrokerId, DecodeError> {
        self.non_negative_i32(field, number).map(BrokerId)
    }

    pub(super) fn brokers(
        self,
        field: &'static str,
        numbers: Vec<i32>,
    ) -> Result<Vec<BrokerId>, DecodeError> {
        numbers
            .into_iter()
            .map(|number| self.broker(field, number))
            .collect()
    }

    fn optional_brokers(
        self,
        field: &'static str,
        list: Option<messages::BrokerList>,
    ) -> Result<Option<Vec<BrokerId>>, DecodeError> {
        list.map(|list| self.brokers(field, list.ids)).transpose()
    }

    pub(super) fn uuid(self, field: &'static str, bytes: &[u8]) -> Result<Uuid, DecodeError> {
        let bytes = <[u8; 16]>::try_from(bytes).map_err(|_| self.invalid(field))?;
        Ok(Uuid::from_bytes(bytes))
    }

    pub(super) fn topic(self, bytes: &[u8]) -> Result<TopicId, DecodeError> {
        self.uuid("topic", bytes).map(TopicId)
    }

    pub(super) fn partition(self, topic: &[u8], index: i32) -> Result<PartitionId, DecodeError> {
        Ok(PartitionId {
            topic: self.topic(topic)?,
            index: PartitionIndex(self.non_negative_i32("index", index)?),
        })
    }

    fn directories(self, bytes: &[u8]) -> Result<Vec<DirectoryId>, DecodeError> {
        let (ids, rest) = bytes.as_chunks::<16>();
        if !rest.is_empty() {
            return Err(self.invalid("directories"));
        }
        Ok(ids.iter().map(|id| DirectoryId(Uuid::from_bytes(*id))).collect())
    }

    fn recovery(self, number: u32) -> Result<LeaderRecovery, DecodeError> {
        match number {
            0 => Ok(LeaderRecovery::Recovered),
            1 => Ok(LeaderRecovery::Recovering),
            _ => Err(self.invalid("recovery")),
        }
    }

    fn security(self, number: u32) -> Result<SecurityProtocol, DecodeError> {
        match number {
            0 => Ok(SecurityProtocol::Plaintext),
            1 => Ok(SecurityProtocol::Ssl),
            2 => Ok(SecurityProtocol::SaslPlaintext),
            3 => Ok(SecurityProtocol::SaslSsl),
            _ => Err(self.invalid("security")),
        }
    }

    fn endpoint(self, it: messages::Endpoint) -> Result<Endpoint, DecodeError> {
        Ok(Endpoint {
            listener: it.listener,
            host: it.host,
            port: u16::try_from(it.port).map_err(|_| self.invalid("port"))?,
            security: self.security(it.security)?,
        })
    }

    fn feature(self, it: messages::Feature) -> Result<(String, LevelRange), DecodeError> {
        let range = LevelRange {
            min: self.level("features", it.min)?,
            max: self.level("features", it.max)?,
        };
        Ok((it.name, range))
    }

    fn broker_registered(self, it: messages::BrokerRegistered) -> Result<BrokerRegistered, DecodeError> {
        let registered_at = it
            .registered_at
            .map(|at| self.non_negative_i64("registered_at", at));
        let endpoints = it.endpoints.into_iter().map(|endpoint| self.endpoint(endpoint));
        let features = it.features.into_iter().map(|feature| self.feature(feature));
        Ok(BrokerRegistered {
            broker: self.broker("broker", it.broker)?,
            epoch: BrokerEpoch(self.non_negative_i64("epoch", it.epoch)?),
            registered_at: registered_at.transpose()?.map(MetadataOffset),
            incarnation: IncarnationId(self.uuid("incarnation", &it.incarnation)?),
            endpoints: endpoints.collect::<Result<_, _>>()?,
            features: features.collect::<Result<_, _>>()?,
            rack: it.rack,
            static_min_isr: it.static_min_isr,
            has_object_store: it.has_object_store,
            is_ephemeral: it.is_ephemeral,
            directories: self.directories(&it.directories)?,
            fenced: it.fenced,
            in_controlled_shutdown: it.in_controlled_shutdown,
        })
    }

    fn registration_changed(
        self,
        it: messages::BrokerRegistrationChanged,
    ) -> Result<BrokerRegistrationChanged, DecodeError> {
        let directories = it.directories.map(|bytes| self.directories(&bytes));
        Ok(BrokerRegistrationChanged {
            broker: self.broker("broker", it.broker)?,
            epoch: BrokerEpoch(self.non_negative_i64("epoch", it.epoch)?),
            fenced: it.fenced,
            in_controlled_shutdown: it.in_controlled_shutdown,
            directories: directories.transpose()?,
        })
    }

    fn partition_created(self, it: &messages::PartitionCreated) -> Result<PartitionCreated, DecodeError> {
        let optional = |field, id: Option<i32>| id.map(|id| self.broker(field, id)).transpose();
        let last_unclean_epoch = it
            .last_unclean_epoch
            .map(|epoch| self.non_negative_i32("last_unclean_epoch", epoch));
        Ok(PartitionCreated {
            partition: self.partition(&it.topic, it.index)?,
            state: Partition {
                replicas: self.brokers("replicas", it.replicas.clone())?,
                directories: self.directories(&it.directories)?,
                isr: self.brokers("in_sync", it.isr.clone())?,
                elr: self.brokers("eligible", it.elr.clone())?,
                last_known_elr: self.brokers("last_known_elr", it.last_known_elr.clone())?,
                last_known_leader: optional("last_known_leader", it.last_known_leader)?,
                adding_replicas: self.brokers("adding", it.adding_replicas.clone())?,
                removing_replicas: self.brokers("removing", it.removing_replicas.clone())?,
                leader: optional("leader", it.leader)?,
                recovery: self.recovery(it.recovery)?,
                leader_epoch: LeaderEpoch(self.non_negative_i32("leader_epoch", it.leader_epoch)?),
                epoch: PartitionEpoch(self.non_negative_i32("epoch", it.epoch)?),
                last_unclean_epoch: last_unclean_epoch.transpose()?.map(LeaderEpoch),
                retained_min_isr: it.retained_min_isr,
            },
        })
    }

    fn partition_changed(self, it: messages::PartitionChanged) -> Result<PartitionChanged, DecodeError> {
        let optional_broker = |field, optional: Option<messages::OptionalBroker>| {
            optional
                .map(|broker| broker.id.map(|id| self.broker(field, id)).transpose())
                .transpose()
        };
        let leader = optional_broker("leader", it.leader)?;
        let directories = it.directories.map(|bytes| self.directories(&bytes));
        Ok(PartitionChanged {
            partition: self.partition(&it.topic, it.index)?,
            isr: self.optional_brokers("in_sync", it.isr)?,
            leader: leader.map(|leader| leader.map_or(LeaderChange::Nobody, LeaderChange::To)),
            elr: self.optional_brokers("eligible", it.elr)?,
            last_known_elr: self.optional_brokers("last_known_elr", it.last_known_elr)?,
            last_known_leader: optional_broker("last_known_leader", it.last_known_leader)?,
            replicas: self.optional_brokers("replicas", it.replicas)?,
            directories: directories.transpose()?,
            adding_replicas: self.optional_brokers("adding", it.adding_replicas)?,
            removing_replicas: self.optional_brokers("removing", it.removing_replicas)?,
            recovery: it.recovery.map(|number| self.recovery(number)).transpose()?,
            releases_min_isr: it.releases_min_isr,
        })
    }

    fn config_changed(self, it: messages::ConfigChanged) -> Result<Record, DecodeError> {
        let resource = match (it.kind, it.broker) {
            (2, None) => ConfigResource::Topic(it.name),
            (4, Some(broker)) => ConfigResource::Broker(self.broker("broker", broker)?),
            (4, None) => ConfigResource::ClusterDefault,
            (16, None) => ConfigResource::ClientMetrics(it.name),
            (32, None) => ConfigResource::Group(it.name),
            _ => return Err(self.invalid("resource")),
        };
        Ok(Record::ConfigChanged {
            resource,
            key: it.key,
            value: it.value,
        })
    }
}
