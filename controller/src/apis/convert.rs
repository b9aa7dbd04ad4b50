//! Converts gRPC messages to commands.

use controller_core::command::{
    AlterPartitionEntry, AssignDirectories, ConfigAlteration, ConfigChange, ConfigOperation, IsrMember,
    NewPartitions, NewTopic, ReplicaAssignment, TopicRef,
};
use grpc::convert::{self, MalformedField};
use grpc::v1;
use ids::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, TopicId};
use metadata::record::{ConfigResource, LeaderRecovery};

/// Converts a topic to create.
pub fn new_topic(message: v1::NewTopic) -> NewTopic {
    let brokers = |ids: Vec<i32>| ids.into_iter().map(BrokerId).collect();
    let assignments = message.assignments.into_iter().map(|given| ReplicaAssignment {
        partition: given.partition,
        replicas: brokers(given.replicas),
    });
    let configs = message.configs.into_iter().map(|entry| (entry.key, entry.value));
    NewTopic {
        name: message.name,
        partitions: message.partitions,
        replication_factor: message.replication_factor,
        assignments: assignments.collect(),
        configs: configs.collect(),
    }
}

/// Converts a topic name or ID.
pub fn topic_ref(message: v1::TopicRef) -> Result<TopicRef, MalformedField> {
    match message.topic {
        Some(v1::topic_ref::Topic::Name(name)) => Ok(TopicRef::Name(name)),
        Some(v1::topic_ref::Topic::Id(id)) => Ok(TopicRef::Id(TopicId(convert::parse_id("id", &id)?))),
        None => Err(MalformedField::new("topic", "neither a name nor an ID is set")),
    }
}

/// Converts a leader's proposed ISR change.
pub fn proposal(message: v1::PartitionProposal) -> Result<AlterPartitionEntry, MalformedField> {
    let members = message.in_sync.into_iter().map(|member| IsrMember {
        broker: BrokerId(member.broker),
        epoch: member.broker_epoch.map(BrokerEpoch),
    });
    Ok(AlterPartitionEntry {
        partition: convert::parse_partition(&message.topic_id, message.partition)?,
        leader_epoch: LeaderEpoch(message.leader_epoch),
        partition_epoch: PartitionEpoch(message.partition_epoch),
        isr: members.collect(),
        recovery: if message.recovering {
            LeaderRecovery::Recovering
        } else {
            LeaderRecovery::Recovered
        },
    })
}

/// Converts a broker's directory assignments.
pub fn directories(message: &v1::AssignDirectoriesRequest) -> Result<AssignDirectories, MalformedField> {
    let replicas = message.replicas.iter().map(|replica| {
        let partition = convert::parse_partition(&replica.topic_id, replica.partition)?;
        Ok((
            partition,
            DirectoryId(convert::parse_id("directory", &replica.directory)?),
        ))
    });
    Ok(AssignDirectories {
        broker: BrokerId(message.broker),
        epoch: BrokerEpoch(message.broker_epoch),
        replicas: replicas.collect::<Result<_, MalformedField>>()?,
    })
}

/// Converts a request to add partitions to a topic.
pub fn more_partitions(message: v1::MorePartitions) -> NewPartitions {
    let brokers = |replicas: v1::Replicas| replicas.brokers.into_iter().map(BrokerId).collect();
    let manual = message.assignments;
    NewPartitions {
        name: message.name,
        count: message.count,
        assignments: manual.map(|manual| manual.partitions.into_iter().map(brokers).collect()),
    }
}

/// Converts the configuration change for one resource.
pub fn config_alteration(message: v1::ConfigAlteration) -> Result<ConfigAlteration, MalformedField> {
    use v1::config_alteration::Wish;
    let resource = message.resource.unwrap_or_default();
    let change = match message.wish {
        Some(Wish::Replace(pairs)) => {
            let value = |entry: v1::ConfigEntry| {
                let value = entry
                    .value
                    .ok_or_else(|| MalformedField::new("value", format!("{:?} has no value", entry.key)))?;
                Ok((entry.key, value))
            };
            ConfigChange::Replace(pairs.entries.into_iter().map(value).collect::<Result<_, _>>()?)
        }
        Some(Wish::Adjust(adjust)) => {
            let operations = adjust.operations.into_iter().map(config_operation);
            ConfigChange::Incremental(operations.collect::<Result<_, _>>()?)
        }
        None => return Err(MalformedField::new("wish", "the field is missing")),
    };
    Ok(ConfigAlteration {
        resource: ConfigResource::try_from(resource)?,
        change,
    })
}

fn config_operation(message: v1::ConfigOperation) -> Result<(String, ConfigOperation), MalformedField> {
    use v1::config_operation::Operation;
    let operation = match message.operation {
        Some(Operation::Set(value)) => ConfigOperation::Set(value),
        Some(Operation::Delete(_)) => ConfigOperation::Delete,
        Some(Operation::Append(items)) => ConfigOperation::Append(items),
        Some(Operation::Subtract(items)) => ConfigOperation::Subtract(items),
        None => {
            return Err(MalformedField::new(
                "operation",
                format!("{:?} has no operation", message.key),
            ));
        }
    };
    Ok((message.key, operation))
}
