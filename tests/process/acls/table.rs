//! The ACLs that each API requires, and the response when one is missing. There is one case per check. Add a case for
//! every new API.
#![cfg(feature = "ci")]

use std::fmt::Debug;

use harness::single_broker::Connection;
use metadata::security::Operation::{
    Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read,
    Write,
};
use metadata::security::ResourceType::{Cluster, Group, Topic, TransactionalId};
use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType};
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
    ApiVersionsRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, CreateAclsRequest,
    CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest,
    DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest, DescribeAclsRequest,
    DescribeClientQuotasRequest, DescribeClusterRequest, DescribeConfigsRequest,
    DescribeDelegationTokenRequest, DescribeGroupsRequest, DescribeLogDirsRequest, DescribeQuorumRequest,
    DescribeTopicPartitionsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest,
    ExpireDelegationTokenRequest, FetchRequest, FindCoordinatorRequest, HeartbeatRequest,
    IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
    ListConfigResourcesRequest, ListGroupsRequest, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest,
    OffsetFetchRequest, OffsetForLeaderEpochRequest, RenewDelegationTokenRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest, SyncGroupRequest,
};
use wire::{ApiKey, ErrorCode, Request};

use crate::protocol::frames::produce_request;

/// The only transactional ID that the ACLs name.
pub const TRANSACTIONAL_ID: &str = "payments";

/// Matches any value in an ACL filter.
const ANY: i8 = 1;

/// The resources that a request names. They need not exist.
pub struct Target {
    pub topic: &'static str,
    pub group: &'static str,
}

/// A permission that a request needs.
pub struct RequiredAcl {
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub when_denied: WhenDenied,
}

/// The response to a client that lacks a permission.
pub enum WhenDenied {
    /// The response carries only this error code.
    Code(ErrorCode),
    /// The response omits the topic or group.
    Omitted,
}

/// One authorization check of an API.
pub struct AclCase {
    pub api: ApiKey,
    pub required: &'static [RequiredAcl],
    /// Sends the request and returns the response as text.
    pub send: fn(&mut Connection, &Target) -> String,
}

type SendFn = fn(&mut Connection, &Target) -> String;

pub const fn case(api: ApiKey, required: &'static [RequiredAcl], send: SendFn) -> AclCase {
    AclCase { api, required, send }
}

pub const fn on_topic(operation: Operation) -> RequiredAcl {
    RequiredAcl {
        operation,
        resource_type: Topic,
        when_denied: WhenDenied::Code(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
    }
}

pub const fn on_group(operation: Operation) -> RequiredAcl {
    RequiredAcl {
        operation,
        resource_type: Group,
        when_denied: WhenDenied::Code(ErrorCode::GROUP_AUTHORIZATION_FAILED),
    }
}

pub const fn on_cluster(operation: Operation) -> RequiredAcl {
    RequiredAcl {
        operation,
        resource_type: Cluster,
        when_denied: WhenDenied::Code(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
    }
}

pub const fn on_transaction(operation: Operation) -> RequiredAcl {
    RequiredAcl {
        operation,
        resource_type: TransactionalId,
        when_denied: WhenDenied::Code(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
    }
}

pub const fn to_list(resource_type: ResourceType) -> RequiredAcl {
    RequiredAcl {
        operation: Describe,
        resource_type,
        when_denied: WhenDenied::Omitted,
    }
}

/// All cases in execution order. Deletions come last.
pub const CASES: &[AclCase] = &[
    case(ApiKey::ApiVersions, &[], |peer, _| {
        call_debug(peer, 0, &ApiVersionsRequest::default())
    }),
    case(ApiKey::DescribeCluster, &[], |peer, _| {
        call_debug(peer, 0, &DescribeClusterRequest::default())
    }),
    case(ApiKey::Produce, &[on_topic(Write)], |peer, at| {
        call_debug(peer, 9, &produce_request(at.topic, b"a"))
    }),
    case(ApiKey::Fetch, &[on_topic(Read)], |peer, at| {
        call_debug(peer, 12, &fetch_request(at, -1))
    }),
    case(ApiKey::Fetch, &[on_cluster(ClusterAction)], |peer, at| {
        call_debug(peer, 12, &fetch_request(at, 2))
    }),
    case(ApiKey::ListOffsets, &[on_topic(Describe)], |peer, at| {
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
        call_debug(peer, 5, &request)
    }),
    case(
        ApiKey::OffsetForLeaderEpoch,
        &[on_topic(Describe)],
        offset_for_leader_epoch,
    ),
    case(
        ApiKey::OffsetForLeaderEpoch,
        &[on_cluster_or_topic(ClusterAction)],
        offset_for_leader_epoch,
    ),
    case(ApiKey::Metadata, &[on_topic(Describe)], |peer, at| {
        let topic = MetadataRequestTopic {
            name: Some(at.topic.into()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        call_debug(peer, 9, &request)
    }),
    case(ApiKey::Metadata, &[to_list(Topic)], |peer, _| {
        let request = MetadataRequest {
            topics: None,
            ..Default::default()
        };
        call_debug(peer, 9, &request)
    }),
    case(
        ApiKey::DescribeTopicPartitions,
        &[on_topic(Describe)],
        |peer, at| {
            let topic = messages::describe_topic_partitions::TopicRequest {
                name: at.topic.into(),
            };
            call_debug(peer, 0, &describe_partitions_request(vec![topic]))
        },
    ),
    case(ApiKey::DescribeTopicPartitions, &[to_list(Topic)], |peer, _| {
        call_debug(peer, 0, &describe_partitions_request(Vec::new()))
    }),
    case(
        ApiKey::OffsetCommit,
        &[on_group(Read), on_topic(Read)],
        |peer, at| call_debug(peer, 8, &offset_commit_request(at)),
    ),
    case(
        ApiKey::OffsetFetch,
        &[on_group(Describe), on_topic(Describe)],
        |peer, at| {
            let topic = OffsetFetchRequestTopics {
                name: at.topic.into(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            call_debug(peer, 8, &offset_fetch_request(at, Some(vec![topic])))
        },
    ),
    case(
        ApiKey::OffsetFetch,
        &[on_group(Describe), to_list(Topic)],
        |peer, at| call_debug(peer, 8, &offset_fetch_request(at, None)),
    ),
    case(ApiKey::FindCoordinator, &[on_group(Describe)], |peer, at| {
        call_debug(peer, 4, &find_coordinator_request(0, at.group))
    }),
    case(ApiKey::FindCoordinator, &[on_transaction(Describe)], |peer, _| {
        call_debug(peer, 4, &find_coordinator_request(1, TRANSACTIONAL_ID))
    }),
    case(
        ApiKey::FindCoordinator,
        &[on_cluster(ClusterAction)],
        |peer, _| {
            call_debug(
                peer,
                6,
                &find_coordinator_request(2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0"),
            )
        },
    ),
    case(ApiKey::JoinGroup, &[on_group(Read)], |peer, at| {
        let request = JoinGroupRequest {
            group_id: at.group.into(),
            session_timeout_ms: 10_000,
            member_id: "stranger".into(),
            ..Default::default()
        };
        call_debug(peer, 5, &request)
    }),
    case(ApiKey::SyncGroup, &[on_group(Read)], |peer, at| {
        let request = SyncGroupRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        call_debug(peer, 4, &request)
    }),
    case(ApiKey::Heartbeat, &[on_group(Read)], |peer, at| {
        let request = HeartbeatRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        call_debug(peer, 4, &request)
    }),
    case(ApiKey::LeaveGroup, &[on_group(Read)], |peer, at| {
        let request = LeaveGroupRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        call_debug(peer, 4, &request)
    }),
    case(ApiKey::ConsumerGroupHeartbeat, &[on_group(Read)], |peer, at| {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: at.group.into(),
            ..Default::default()
        };
        call_debug(peer, 1, &request)
    }),
    case(
        ApiKey::ConsumerGroupDescribe,
        &[on_group(Describe)],
        |peer, at| {
            let request = ConsumerGroupDescribeRequest {
                group_ids: vec![at.group.into()],
                ..Default::default()
            };
            call_debug(peer, 1, &request)
        },
    ),
    case(ApiKey::DescribeGroups, &[on_group(Describe)], |peer, at| {
        let request = DescribeGroupsRequest {
            groups: vec![at.group.into()],
            ..Default::default()
        };
        call_debug(peer, 5, &request)
    }),
    case(ApiKey::ListGroups, &[to_list(Group)], |peer, _| {
        call_debug(peer, 4, &ListGroupsRequest::default())
    }),
    case(
        ApiKey::InitProducerId,
        &[on_cluster(IdempotentWrite)],
        |peer, _| {
            let request = InitProducerIdRequest {
                transactional_id: None,
                ..Default::default()
            };
            call_debug(peer, 4, &request)
        },
    ),
    case(ApiKey::InitProducerId, &[on_transaction(Write)], |peer, _| {
        let request = InitProducerIdRequest {
            transactional_id: Some(TRANSACTIONAL_ID.into()),
            ..Default::default()
        };
        call_debug(peer, 4, &request)
    }),
    case(
        ApiKey::DescribeConfigs,
        &[on_topic(DescribeConfigs)],
        |peer, at| call_debug(peer, 4, &describe_configs_request(2, at.topic)),
    ),
    case(
        ApiKey::DescribeConfigs,
        &[on_cluster(DescribeConfigs)],
        |peer, _| call_debug(peer, 4, &describe_configs_request(4, "1")),
    ),
    case(
        ApiKey::ListConfigResources,
        &[on_cluster(DescribeConfigs)],
        |peer, _| call_debug(peer, 1, &ListConfigResourcesRequest::default()),
    ),
    case(ApiKey::AlterReplicaLogDirs, &[on_cluster(Alter)], |peer, at| {
        let topics = vec![AlterReplicaLogDirTopic {
            name: at.topic.to_owned(),
            partitions: vec![0],
        }];
        let path = "/no/such/directory".to_owned();
        let dirs = vec![AlterReplicaLogDir { path, topics }];
        call_debug(peer, 2, &AlterReplicaLogDirsRequest { dirs })
    }),
    case(ApiKey::DescribeLogDirs, &[on_cluster(Describe)], |peer, _| {
        call_debug(peer, 4, &DescribeLogDirsRequest::default())
    }),
    case(ApiKey::DescribeQuorum, &[on_cluster(Describe)], |peer, _| {
        call_debug(peer, 0, &DescribeQuorumRequest::default())
    }),
    case(ApiKey::AlterConfigs, &[on_cluster(AlterConfigs)], |peer, _| {
        call_debug(peer, 1, &alter_configs_request(8, "1"))
    }),
    case(ApiKey::AlterConfigs, &[on_topic(AlterConfigs)], |peer, at| {
        call_debug(peer, 1, &alter_configs_request(2, at.topic))
    }),
    case(
        ApiKey::IncrementalAlterConfigs,
        &[on_cluster(AlterConfigs)],
        |peer, _| call_debug(peer, 1, &incremental_alter_request(8, "1")),
    ),
    case(
        ApiKey::IncrementalAlterConfigs,
        &[on_topic(AlterConfigs)],
        |peer, at| call_debug(peer, 1, &incremental_alter_request(2, at.topic)),
    ),
    case(
        ApiKey::AlterPartitionReassignments,
        &[on_cluster(Alter)],
        |peer, _| call_debug(peer, 1, &messages::AlterPartitionReassignmentsRequest::default()),
    ),
    case(
        ApiKey::ListPartitionReassignments,
        &[on_cluster(Describe)],
        |peer, _| call_debug(peer, 0, &messages::ListPartitionReassignmentsRequest::default()),
    ),
    case(ApiKey::AddRaftVoter, &[on_cluster(Alter)], |peer, _| {
        call_debug(peer, 1, &messages::AddRaftVoterRequest::default())
    }),
    case(ApiKey::RemoveRaftVoter, &[on_cluster(Alter)], |peer, _| {
        call_debug(peer, 0, &messages::RemoveRaftVoterRequest::default())
    }),
    case(ApiKey::UpdateFeatures, &[on_cluster(Alter)], |peer, _| {
        call_debug(peer, 2, &messages::UpdateFeaturesRequest::default())
    }),
    case(ApiKey::UnregisterBroker, &[on_cluster(Alter)], |peer, _| {
        call_debug(peer, 0, &messages::UnregisterBrokerRequest::default())
    }),
    case(ApiKey::UnregisterController, &[on_cluster(Alter)], |peer, _| {
        call_debug(peer, 0, &messages::UnregisterControllerRequest::default())
    }),
    case(ApiKey::ElectLeaders, &[on_cluster(Alter)], |peer, _| {
        let request = ElectLeadersRequest {
            timeout_ms: 60_000,
            ..Default::default()
        };
        call_debug(peer, 1, &request)
    }),
    case(ApiKey::CreateTopics, &[on_topic(Create)], |peer, at| {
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
        call_debug(peer, 5, &request)
    }),
    case(ApiKey::CreatePartitions, &[on_topic(Alter)], |peer, at| {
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
        call_debug(peer, 2, &request)
    }),
    case(ApiKey::SaslHandshake, &[], |peer, _| {
        call_debug(peer, 1, &SaslHandshakeRequest::default())
    }),
    case(ApiKey::SaslAuthenticate, &[], |peer, _| {
        call_debug(peer, 2, &SaslAuthenticateRequest::default())
    }),
    case(ApiKey::DescribeAcls, &[on_cluster(Describe)], |peer, _| {
        let request = DescribeAclsRequest {
            resource_type_filter: ANY,
            pattern_type_filter: ANY,
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        call_debug(peer, 2, &request)
    }),
    case(ApiKey::CreateAcls, &[on_cluster(Alter)], |peer, _| {
        let unused = allow_acl("somebody", Read, Topic, "nowhere");
        let creations = vec![acl_creation(&unused)];
        call_debug(peer, 2, &CreateAclsRequest { creations })
    }),
    case(ApiKey::DeleteAcls, &[on_cluster(Alter)], |peer, _| {
        let filter = DeleteAclsFilter {
            resource_type_filter: ANY,
            resource_name_filter: Some("nowhere".into()),
            pattern_type_filter: ANY,
            operation: ANY,
            permission_type: ANY,
            ..Default::default()
        };
        let filters = vec![filter];
        call_debug(peer, 2, &DeleteAclsRequest { filters })
    }),
    case(
        ApiKey::DescribeClientQuotas,
        &[on_cluster(DescribeConfigs)],
        |peer, _| call_debug(peer, 1, &DescribeClientQuotasRequest::default()),
    ),
    case(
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
            call_debug(peer, 1, &request)
        },
    ),
    case(
        ApiKey::DescribeUserScramCredentials,
        &[on_cluster(Describe)],
        |peer, _| call_debug(peer, 0, &DescribeUserScramCredentialsRequest::default()),
    ),
    case(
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
            call_debug(peer, 0, &request)
        },
    ),
    // Delegation tokens are disabled here, so these fail for every principal.
    case(ApiKey::CreateDelegationToken, &[], |peer, _| {
        call_debug(peer, 2, &CreateDelegationTokenRequest::default())
    }),
    case(ApiKey::RenewDelegationToken, &[], |peer, _| {
        call_debug(peer, 2, &RenewDelegationTokenRequest::default())
    }),
    case(ApiKey::ExpireDelegationToken, &[], |peer, _| {
        call_debug(peer, 2, &ExpireDelegationTokenRequest::default())
    }),
    case(ApiKey::DescribeDelegationToken, &[], |peer, _| {
        call_debug(peer, 2, &DescribeDelegationTokenRequest::default())
    }),
    case(ApiKey::DeleteRecords, &[on_topic(Delete)], |peer, at| {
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
        call_debug(peer, 2, &request)
    }),
    case(
        ApiKey::OffsetDelete,
        &[on_group(Delete), on_topic(Read)],
        |peer, at| {
            let topics = vec![OffsetDeleteRequestTopic {
                name: at.topic.into(),
                partitions: vec![OffsetDeleteRequestPartition::default()],
            }];
            call_debug(
                peer,
                0,
                &messages::OffsetDeleteRequest {
                    group_id: at.group.into(),
                    topics,
                },
            )
        },
    ),
    case(ApiKey::DeleteGroups, &[on_group(Delete)], |peer, at| {
        let request = DeleteGroupsRequest {
            groups_names: vec![at.group.into()],
        };
        call_debug(peer, 2, &request)
    }),
    case(ApiKey::DeleteTopics, &[on_topic(Delete)], |peer, at| {
        let request = DeleteTopicsRequest {
            topic_names: vec![at.topic.into()],
            timeout_ms: 60_000,
            ..Default::default()
        };
        call_debug(peer, 5, &request)
    }),
];

/// Sends a request and returns the response as debug text, with error codes by name.
pub fn call_debug<R: Request>(peer: &mut Connection, version: i16, request: &R) -> String
where
    R::Response: Debug,
{
    format!("{:?}", peer.call(version, request))
}

/// A cluster permission that substitutes for one on each topic.
const fn on_cluster_or_topic(operation: Operation) -> RequiredAcl {
    RequiredAcl {
        when_denied: WhenDenied::Code(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        ..on_cluster(operation)
    }
}

/// Returns an ACL that allows a user one operation on one resource.
pub fn allow_acl(user: &str, operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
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

/// Converts an ACL to its CreateAcls form.
pub fn acl_creation(acl: &Acl) -> AclCreation {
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

fn offset_for_leader_epoch(peer: &mut Connection, target: &Target) -> String {
    let topic = OffsetForLeaderTopic {
        topic: target.topic.into(),
        partitions: vec![OffsetForLeaderPartition::default()],
    };
    let request = OffsetForLeaderEpochRequest {
        topics: vec![topic],
        ..Default::default()
    };
    call_debug(peer, 4, &request)
}

fn fetch_request(target: &Target, replica_id: i32) -> FetchRequest {
    let partition = FetchPartition {
        partition_max_bytes: 1,
        ..Default::default()
    };
    let topic = FetchTopic {
        topic: target.topic.into(),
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

fn describe_partitions_request(
    topics: Vec<messages::describe_topic_partitions::TopicRequest>,
) -> DescribeTopicPartitionsRequest {
    DescribeTopicPartitionsRequest {
        topics,
        ..Default::default()
    }
}

/// Builds an offset commit, which creates the group.
pub fn offset_commit_request(target: &Target) -> OffsetCommitRequest {
    let topic = OffsetCommitRequestTopic {
        name: target.topic.into(),
        partitions: vec![OffsetCommitRequestPartition::default()],
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id: target.group.into(),
        topics: vec![topic],
        ..Default::default()
    }
}

fn offset_fetch_request(
    target: &Target,
    topics: Option<Vec<OffsetFetchRequestTopics>>,
) -> OffsetFetchRequest {
    let group = OffsetFetchRequestGroup {
        group_id: target.group.into(),
        topics,
        ..Default::default()
    };
    OffsetFetchRequest {
        groups: vec![group],
        ..Default::default()
    }
}

/// Builds a FindCoordinator request.
pub fn find_coordinator_request(key_type: i8, key: &str) -> FindCoordinatorRequest {
    FindCoordinatorRequest {
        key_type,
        coordinator_keys: vec![key.into()],
        ..Default::default()
    }
}

fn describe_configs_request(resource_type: i8, name: &str) -> DescribeConfigsRequest {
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

fn alter_configs_request(resource_type: i8, name: &str) -> AlterConfigsRequest {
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

fn incremental_alter_request(resource_type: i8, name: &str) -> IncrementalAlterConfigsRequest {
    let resource = messages::incremental_alter_configs::AlterConfigsResource {
        resource_type,
        resource_name: name.into(),
        configs: Vec::new(),
    };
    IncrementalAlterConfigsRequest {
        resources: vec![resource],
        validate_only: true,
        ..Default::default()
    }
}
