//! What each API needs, and what a client is told who lacks it: a row for each thing that an API asks for. Whoever serves
//! another API adds its row.

use std::fmt::Debug;

use metadata::access::Operation::{
    Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read,
    Write,
};
use metadata::access::ResourceType::{Cluster, Group, Topic, TransactionalId};
use metadata::access::{Acl, Operation, PatternType, Permission, ResourceType};
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use wire::messages::create_acls::AclCreation;
use wire::messages::create_partitions::CreatePartitionsTopic;
use wire::messages::create_topics::CreatableTopic;
use wire::messages::delete_acls::DeleteAclsFilter;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsTopic};
use wire::messages::describe_configs::DescribeConfigsResource;
use wire::messages::fetch::{FetchPartition, FetchTopic};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::metadata::MetadataRequestTopic;
use wire::messages::offset_commit::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_delete::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use wire::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::offset_for_leader_epoch::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use wire::messages::{
    self, AlterClientQuotasRequest, AlterConfigsRequest, AlterUserScramCredentialsRequest,
    ApiVersionsRequest, CreateAclsRequest, CreateDelegationTokenRequest, CreatePartitionsRequest,
    CreateTopicsRequest, DeleteAclsRequest, DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest,
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeClusterRequest, DescribeConfigsRequest,
    DescribeDelegationTokenRequest, DescribeGroupsRequest, DescribeLogDirsRequest, DescribeQuorumRequest,
    DescribeTopicPartitionsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest,
    ExpireDelegationTokenRequest, FetchRequest, FindCoordinatorRequest, HeartbeatRequest,
    IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
    ListConfigResourcesRequest, ListGroupsRequest, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest,
    OffsetFetchRequest, OffsetForLeaderEpochRequest, RenewDelegationTokenRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest, SyncGroupRequest,
};
use wire::{ApiKey, ErrorCode, Request};

use crate::frames::produced;
use crate::harness::Peer;

/// The only transactional id that rules name.
pub const TRANSACTION: &str = "payments";

/// In a filter of rules, whatever it is.
const ANY: i8 = 1;

/// What a request is about; the same request can be made about what does not exist.
pub struct Target {
    pub topic: &'static str,
    pub group: &'static str,
}

/// A right that a request needs.
pub struct Need {
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub without: Without,
}

/// What a client sees who lacks a right.
pub enum Without {
    /// This code, and no more.
    Code(ErrorCode),
    /// An answer that does not name the topic or the group.
    LeftOut,
}

/// One thing that an API asks for.
pub struct Row {
    pub api: ApiKey,
    pub needs: &'static [Need],
    /// Asks for it, and gives the answer as text.
    pub ask: fn(&mut Peer, &Target) -> String,
}

type Ask = fn(&mut Peer, &Target) -> String;

pub const fn row(api: ApiKey, needs: &'static [Need], ask: Ask) -> Row {
    Row { api, needs, ask }
}

pub const fn on_topic(operation: Operation) -> Need {
    Need {
        operation,
        resource_type: Topic,
        without: Without::Code(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
    }
}

pub const fn on_group(operation: Operation) -> Need {
    Need {
        operation,
        resource_type: Group,
        without: Without::Code(ErrorCode::GROUP_AUTHORIZATION_FAILED),
    }
}

pub const fn on_cluster(operation: Operation) -> Need {
    Need {
        operation,
        resource_type: Cluster,
        without: Without::Code(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
    }
}

pub const fn on_transaction(operation: Operation) -> Need {
    Need {
        operation,
        resource_type: TransactionalId,
        without: Without::Code(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
    }
}

pub const fn to_see(resource_type: ResourceType) -> Need {
    Need {
        operation: Describe,
        resource_type,
        without: Without::LeftOut,
    }
}

/// In the order in which they can be asked for: what deletes comes last.
pub const ROWS: &[Row] = &[
    row(ApiKey::ApiVersions, &[], |peer, _| {
        say(peer, 0, &ApiVersionsRequest::default())
    }),
    row(ApiKey::DescribeCluster, &[], |peer, _| {
        say(peer, 0, &DescribeClusterRequest::default())
    }),
    row(ApiKey::Produce, &[on_topic(Write)], |peer, at| {
        say(peer, 9, &produced(at.topic, b"a"))
    }),
    row(ApiKey::Fetch, &[on_topic(Read)], |peer, at| {
        say(peer, 12, &fetch(at, -1))
    }),
    row(ApiKey::Fetch, &[on_cluster(ClusterAction)], |peer, at| {
        say(peer, 12, &fetch(at, 2))
    }),
    row(ApiKey::ListOffsets, &[on_topic(Describe)], |peer, at| {
        let partition = ListOffsetsPartition {
            timestamp: -1,
            ..Default::default()
        };
        let topic = ListOffsetsTopic {
            name: at.topic.into(),
            partitions: vec![partition],
        };
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![topic],
            ..Default::default()
        };
        say(peer, 5, &request)
    }),
    row(ApiKey::OffsetForLeaderEpoch, &[on_topic(Describe)], of_epoch),
    row(
        ApiKey::OffsetForLeaderEpoch,
        &[on_cluster_or_topic(ClusterAction)],
        of_epoch,
    ),
    row(ApiKey::Metadata, &[on_topic(Describe)], |peer, at| {
        let topic = MetadataRequestTopic {
            name: Some(at.topic.into()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        say(peer, 9, &request)
    }),
    row(ApiKey::Metadata, &[to_see(Topic)], |peer, _| {
        let request = MetadataRequest {
            topics: None,
            ..Default::default()
        };
        say(peer, 9, &request)
    }),
    row(
        ApiKey::DescribeTopicPartitions,
        &[on_topic(Describe)],
        |peer, at| {
            let topic = messages::describe_topic_partitions::TopicRequest {
                name: at.topic.into(),
            };
            say(peer, 0, &pages(vec![topic]))
        },
    ),
    row(ApiKey::DescribeTopicPartitions, &[to_see(Topic)], |peer, _| {
        say(peer, 0, &pages(Vec::new()))
    }),
    row(
        ApiKey::OffsetCommit,
        &[on_group(Read), on_topic(Read)],
        |peer, at| say(peer, 8, &commit(at)),
    ),
    row(
        ApiKey::OffsetFetch,
        &[on_group(Describe), on_topic(Describe)],
        |peer, at| {
            let topic = OffsetFetchRequestTopics {
                name: at.topic.into(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            say(peer, 8, &committed(at, Some(vec![topic])))
        },
    ),
    row(
        ApiKey::OffsetFetch,
        &[on_group(Describe), to_see(Topic)],
        |peer, at| say(peer, 8, &committed(at, None)),
    ),
    row(ApiKey::FindCoordinator, &[on_group(Describe)], |peer, at| {
        say(peer, 4, &coordinator(0, at.group))
    }),
    row(ApiKey::FindCoordinator, &[on_transaction(Describe)], |peer, _| {
        say(peer, 4, &coordinator(1, TRANSACTION))
    }),
    row(
        ApiKey::FindCoordinator,
        &[on_cluster(ClusterAction)],
        |peer, _| say(peer, 6, &coordinator(2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0")),
    ),
    row(ApiKey::JoinGroup, &[on_group(Read)], |peer, at| {
        let request = JoinGroupRequest {
            group_id: at.group.into(),
            session_timeout_ms: 10_000,
            member_id: "stranger".into(),
            ..Default::default()
        };
        say(peer, 5, &request)
    }),
    row(ApiKey::SyncGroup, &[on_group(Read)], |peer, at| {
        let request = SyncGroupRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        say(peer, 4, &request)
    }),
    row(ApiKey::Heartbeat, &[on_group(Read)], |peer, at| {
        let request = HeartbeatRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        say(peer, 4, &request)
    }),
    row(ApiKey::LeaveGroup, &[on_group(Read)], |peer, at| {
        let request = LeaveGroupRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        say(peer, 4, &request)
    }),
    row(ApiKey::DescribeGroups, &[on_group(Describe)], |peer, at| {
        let request = DescribeGroupsRequest {
            groups: vec![at.group.into()],
            ..Default::default()
        };
        say(peer, 5, &request)
    }),
    row(ApiKey::ListGroups, &[to_see(Group)], |peer, _| {
        say(peer, 4, &ListGroupsRequest::default())
    }),
    row(
        ApiKey::InitProducerId,
        &[on_cluster(IdempotentWrite)],
        |peer, _| {
            let request = InitProducerIdRequest {
                transactional_id: None,
                ..Default::default()
            };
            say(peer, 4, &request)
        },
    ),
    row(ApiKey::InitProducerId, &[on_transaction(Write)], |peer, _| {
        let request = InitProducerIdRequest {
            transactional_id: Some(TRANSACTION.into()),
            ..Default::default()
        };
        say(peer, 4, &request)
    }),
    row(
        ApiKey::DescribeConfigs,
        &[on_topic(DescribeConfigs)],
        |peer, at| say(peer, 4, &configs(2, at.topic)),
    ),
    row(
        ApiKey::DescribeConfigs,
        &[on_cluster(DescribeConfigs)],
        |peer, _| say(peer, 4, &configs(4, "1")),
    ),
    row(
        ApiKey::ListConfigResources,
        &[on_cluster(DescribeConfigs)],
        |peer, _| say(peer, 1, &ListConfigResourcesRequest::default()),
    ),
    row(ApiKey::AlterReplicaLogDirs, &[on_cluster(Alter)], |peer, at| {
        let topics = vec![AlterReplicaLogDirTopic {
            name: at.topic.to_owned(),
            partitions: vec![0],
        }];
        let path = "/no/such/directory".to_owned();
        let dirs = vec![AlterReplicaLogDir { path, topics }];
        say(peer, 2, &AlterReplicaLogDirsRequest { dirs })
    }),
    row(ApiKey::DescribeLogDirs, &[on_cluster(Describe)], |peer, _| {
        say(peer, 4, &DescribeLogDirsRequest::default())
    }),
    row(ApiKey::DescribeQuorum, &[on_cluster(Describe)], |peer, _| {
        say(peer, 0, &DescribeQuorumRequest::default())
    }),
    row(ApiKey::AlterConfigs, &[on_cluster(AlterConfigs)], |peer, _| {
        say(peer, 1, &replaced(8, "1"))
    }),
    row(ApiKey::AlterConfigs, &[on_topic(AlterConfigs)], |peer, at| {
        say(peer, 1, &replaced(2, at.topic))
    }),
    row(
        ApiKey::IncrementalAlterConfigs,
        &[on_cluster(AlterConfigs)],
        |peer, _| say(peer, 1, &adjusted(8, "1")),
    ),
    row(
        ApiKey::IncrementalAlterConfigs,
        &[on_topic(AlterConfigs)],
        |peer, at| say(peer, 1, &adjusted(2, at.topic)),
    ),
    row(
        ApiKey::AlterPartitionReassignments,
        &[on_cluster(Alter)],
        |peer, _| say(peer, 1, &messages::AlterPartitionReassignmentsRequest::default()),
    ),
    row(
        ApiKey::ListPartitionReassignments,
        &[on_cluster(Describe)],
        |peer, _| say(peer, 0, &messages::ListPartitionReassignmentsRequest::default()),
    ),
    row(ApiKey::AddRaftVoter, &[on_cluster(Alter)], |peer, _| {
        say(peer, 1, &messages::AddRaftVoterRequest::default())
    }),
    row(ApiKey::RemoveRaftVoter, &[on_cluster(Alter)], |peer, _| {
        say(peer, 0, &messages::RemoveRaftVoterRequest::default())
    }),
    row(ApiKey::UpdateFeatures, &[on_cluster(Alter)], |peer, _| {
        say(peer, 2, &messages::UpdateFeaturesRequest::default())
    }),
    row(ApiKey::UnregisterBroker, &[on_cluster(Alter)], |peer, _| {
        say(peer, 0, &messages::UnregisterBrokerRequest::default())
    }),
    row(ApiKey::UnregisterController, &[on_cluster(Alter)], |peer, _| {
        say(peer, 0, &messages::UnregisterControllerRequest::default())
    }),
    row(ApiKey::ElectLeaders, &[on_cluster(Alter)], |peer, _| {
        let request = ElectLeadersRequest {
            timeout_ms: 60_000,
            ..Default::default()
        };
        say(peer, 1, &request)
    }),
    row(ApiKey::CreateTopics, &[on_topic(Create)], |peer, at| {
        let topic = CreatableTopic {
            name: at.topic.into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 60_000,
            validate_only: true,
        };
        say(peer, 5, &request)
    }),
    row(ApiKey::CreatePartitions, &[on_topic(Alter)], |peer, at| {
        let topic = CreatePartitionsTopic {
            name: at.topic.into(),
            count: 1,
            ..Default::default()
        };
        let request = CreatePartitionsRequest {
            topics: vec![topic],
            timeout_ms: 60_000,
            validate_only: true,
        };
        say(peer, 2, &request)
    }),
    row(ApiKey::SaslHandshake, &[], |peer, _| {
        say(peer, 1, &SaslHandshakeRequest::default())
    }),
    row(ApiKey::SaslAuthenticate, &[], |peer, _| {
        say(peer, 2, &SaslAuthenticateRequest::default())
    }),
    row(ApiKey::DescribeAcls, &[on_cluster(Describe)], |peer, _| {
        let request = DescribeAclsRequest {
            resource_type_filter: ANY,
            pattern_type_filter: ANY,
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        say(peer, 2, &request)
    }),
    row(ApiKey::CreateAcls, &[on_cluster(Alter)], |peer, _| {
        let unused = rule("somebody", Read, Topic, "nowhere");
        let creations = vec![creation(&unused)];
        say(peer, 2, &CreateAclsRequest { creations })
    }),
    row(ApiKey::DeleteAcls, &[on_cluster(Alter)], |peer, _| {
        let filter = DeleteAclsFilter {
            resource_type_filter: ANY,
            resource_name_filter: Some("nowhere".into()),
            pattern_type_filter: ANY,
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        let filters = vec![filter];
        say(peer, 2, &DeleteAclsRequest { filters })
    }),
    row(
        ApiKey::DescribeClientQuotas,
        &[on_cluster(DescribeConfigs)],
        |peer, _| say(peer, 1, &DescribeClientQuotasRequest::default()),
    ),
    row(
        ApiKey::AlterClientQuotas,
        &[on_cluster(AlterConfigs)],
        |peer, _| {
            let user = messages::alter_client_quotas::EntityData {
                entity_type: "user".into(),
                entity_name: Some("nobody".into()),
            };
            let entry = messages::alter_client_quotas::RequestEntryData {
                entity: vec![user],
                ops: Vec::new(),
            };
            let request = AlterClientQuotasRequest {
                entries: vec![entry],
                validate_only: true,
            };
            say(peer, 1, &request)
        },
    ),
    row(
        ApiKey::DescribeUserScramCredentials,
        &[on_cluster(Describe)],
        |peer, _| say(peer, 0, &DescribeUserScramCredentialsRequest::default()),
    ),
    row(
        ApiKey::AlterUserScramCredentials,
        &[on_cluster(Alter)],
        |peer, _| {
            let deletion = messages::alter_user_scram_credentials::ScramCredentialDeletion {
                name: "nobody".into(),
                mechanism: 1,
            };
            let request = AlterUserScramCredentialsRequest {
                deletions: vec![deletion],
                ..Default::default()
            };
            say(peer, 0, &request)
        },
    ),
    // Refused to everybody: there are no tokens.
    row(ApiKey::CreateDelegationToken, &[], |peer, _| {
        say(peer, 2, &CreateDelegationTokenRequest::default())
    }),
    row(ApiKey::RenewDelegationToken, &[], |peer, _| {
        say(peer, 2, &RenewDelegationTokenRequest::default())
    }),
    row(ApiKey::ExpireDelegationToken, &[], |peer, _| {
        say(peer, 2, &ExpireDelegationTokenRequest::default())
    }),
    row(ApiKey::DescribeDelegationToken, &[], |peer, _| {
        say(peer, 2, &DescribeDelegationTokenRequest::default())
    }),
    row(ApiKey::DeleteRecords, &[on_topic(Delete)], |peer, at| {
        let partition = DeleteRecordsPartition {
            partition_index: 0,
            offset: 0,
        };
        let topic = DeleteRecordsTopic {
            name: at.topic.into(),
            partitions: vec![partition],
        };
        let request = DeleteRecordsRequest {
            topics: vec![topic],
            timeout_ms: 60_000,
        };
        say(peer, 2, &request)
    }),
    row(
        ApiKey::OffsetDelete,
        &[on_group(Delete), on_topic(Read)],
        |peer, at| {
            let topics = vec![OffsetDeleteRequestTopic {
                name: at.topic.into(),
                partitions: vec![OffsetDeleteRequestPartition::default()],
            }];
            say(
                peer,
                0,
                &messages::OffsetDeleteRequest {
                    group_id: at.group.into(),
                    topics,
                },
            )
        },
    ),
    row(ApiKey::DeleteGroups, &[on_group(Delete)], |peer, at| {
        let request = DeleteGroupsRequest {
            groups_names: vec![at.group.into()],
        };
        say(peer, 2, &request)
    }),
    row(ApiKey::DeleteTopics, &[on_topic(Delete)], |peer, at| {
        let request = DeleteTopicsRequest {
            topic_names: vec![at.topic.into()],
            timeout_ms: 60_000,
            ..Default::default()
        };
        say(peer, 5, &request)
    }),
];

/// The answer to a request as text; error codes stand in it by their names.
pub fn say<R: Request>(peer: &mut Peer, version: i16, request: &R) -> String
where
    R::Response: Debug,
{
    format!("{:?}", peer.ask(version, request))
}

/// A right on the cluster in place of one on each topic.
const fn on_cluster_or_topic(operation: Operation) -> Need {
    Need {
        without: Without::Code(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        ..on_cluster(operation)
    }
}

/// A rule that lets somebody do something to one resource.
pub fn rule(user: &str, operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
    Acl {
        resource_type,
        pattern_type: PatternType::Literal,
        name: name.into(),
        principal: format!("User:CN={user}"),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    }
}

/// A rule as a request has it.
pub fn creation(acl: &Acl) -> AclCreation {
    AclCreation {
        resource_type: acl.resource_type.number(),
        resource_name: acl.name.clone(),
        resource_pattern_type: acl.pattern_type.number(),
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.number(),
        permission_type: acl.permission.number(),
    }
}

fn of_epoch(peer: &mut Peer, at: &Target) -> String {
    let topic = OffsetForLeaderTopic {
        topic: at.topic.into(),
        partitions: vec![OffsetForLeaderPartition::default()],
    };
    let request = OffsetForLeaderEpochRequest {
        topics: vec![topic],
        ..Default::default()
    };
    say(peer, 4, &request)
}

fn fetch(at: &Target, replica_id: i32) -> FetchRequest {
    let partition = FetchPartition {
        partition_max_bytes: 1,
        ..Default::default()
    };
    let topic = FetchTopic {
        topic: at.topic.into(),
        partitions: vec![partition],
        ..Default::default()
    };
    FetchRequest {
        replica_id,
        max_bytes: 1,
        topics: vec![topic],
        ..Default::default()
    }
}

fn pages(topics: Vec<messages::describe_topic_partitions::TopicRequest>) -> DescribeTopicPartitionsRequest {
    DescribeTopicPartitionsRequest {
        topics,
        ..Default::default()
    }
}

/// Commits an offset, which makes the group.
pub fn commit(at: &Target) -> OffsetCommitRequest {
    let topic = OffsetCommitRequestTopic {
        name: at.topic.into(),
        partitions: vec![OffsetCommitRequestPartition::default()],
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id: at.group.into(),
        topics: vec![topic],
        ..Default::default()
    }
}

fn committed(at: &Target, topics: Option<Vec<OffsetFetchRequestTopics>>) -> OffsetFetchRequest {
    let group = OffsetFetchRequestGroup {
        group_id: at.group.into(),
        topics,
        ..Default::default()
    };
    OffsetFetchRequest {
        groups: vec![group],
        ..Default::default()
    }
}

/// Looks for a coordinator.
pub fn coordinator(key_type: i8, key: &str) -> FindCoordinatorRequest {
    FindCoordinatorRequest {
        key_type,
        coordinator_keys: vec![key.into()],
        ..Default::default()
    }
}

fn configs(resource_type: i8, name: &str) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: None,
    };
    DescribeConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    }
}

fn replaced(resource_type: i8, name: &str) -> AlterConfigsRequest {
    let resource = messages::alter_configs::AlterConfigsResource {
        resource_type,
        resource_name: name.into(),
        configs: Vec::new(),
    };
    AlterConfigsRequest {
        resources: vec![resource],
        validate_only: true,
    }
}

fn adjusted(resource_type: i8, name: &str) -> IncrementalAlterConfigsRequest {
    let resource = messages::incremental_alter_configs::AlterConfigsResource {
        resource_type,
        resource_name: name.into(),
        configs: Vec::new(),
    };
    IncrementalAlterConfigsRequest {
        resources: vec![resource],
        validate_only: true,
    }
}
