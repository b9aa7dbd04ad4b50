//! The requests to a source cluster, other than Metadata and Fetch. All of them only read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Offset};
use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType};
use mirror::configs::{ConfigLevel, SourceConfig};
use wire::ApiVersion;
use wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use wire::messages::list_groups::{ListGroupsRequest, ListedGroup};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup};
use wire::messages::{DescribeAclsRequest, ListPartitionReassignmentsRequest};

use super::source::{REQUEST_TIMEOUT, Source, check};

/// The number of topics or groups in one request.
const REQUEST_ITEMS_MAX: usize = 200;
const LIST_TIMEOUT_MS: i32 = 2_000;
const CONSUMER_REPLICA_ID: i32 = -1;
const TOPIC_RESOURCE: i8 = 2;
/// The code that matches everything in an ACL filter.
const ANY: i8 = 1;
/// The first OffsetFetch version that takes several groups.
const MANY_GROUPS_VERSION: ApiVersion = ApiVersion(8);

/// A topic name and a partition index.
pub(super) type NamedPartition = (String, i32);

/// The offsets that a group has committed, each with its metadata string.
pub(super) type CommittedOffsets = Vec<(NamedPartition, Offset, String)>;

/// Lists one offset of each partition. The results have the order of the partitions.
pub(super) async fn list_offsets(
    source: &Source,
    broker: BrokerId,
    partitions: &[(NamedPartition, LeaderEpoch)],
    timestamp: i64,
) -> Vec<Result<Offset, String>> {
    let mut by_topic: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for ((topic, index), epoch) in partitions {
        by_topic.entry(topic).or_default().push(ListOffsetsPartition {
            partition_index: *index,
            current_leader_epoch: epoch.0,
            timestamp,
        });
    }
    let topics = by_topic.into_iter().map(|(name, partitions)| ListOffsetsTopic {
        name: name.to_owned(),
        partitions,
    });
    let request = ListOffsetsRequest {
        replica_id: CONSUMER_REPLICA_ID,
        topics: topics.collect(),
        ..Default::default()
    };
    let response = match source.call(broker, 7, |_| request, REQUEST_TIMEOUT).await {
        Ok(response) => response,
        Err(reason) => return vec![Err(reason); partitions.len()],
    };
    let mut found = BTreeMap::new();
    for topic in &response.topics {
        found.extend(
            topic
                .partitions
                .iter()
                .map(|partition| ((topic.name.as_str(), partition.partition_index), partition)),
        );
    }
    let result =
        |((topic, index), _): &(NamedPartition, LeaderEpoch)| match found.get(&(topic.as_str(), *index)) {
            Some(listed) if listed.error_code.is_error() || listed.offset >= 0 => {
                check(listed.error_code).map(|()| Offset(listed.offset))
            }
            _ => Err("the response has no offset".to_owned()),
        };
    partitions.iter().map(result).collect()
}

/// Describes the configs of topics. It always queries the same broker, because brokers may differ in their defaults.
pub(super) async fn topic_configs(
    source: &Source,
    topics: &[&String],
) -> Result<BTreeMap<String, Result<Vec<SourceConfig>, String>>, String> {
    let broker = first_broker(source)?;
    let mut described = BTreeMap::new();
    for names in topics.chunks(REQUEST_ITEMS_MAX) {
        let resources = names.iter().map(|name| DescribeConfigsResource {
            resource_type: TOPIC_RESOURCE,
            resource_name: (*name).clone(),
            configuration_keys: None,
        });
        let request = DescribeConfigsRequest {
            resources: resources.collect(),
            ..Default::default()
        };
        for result in source
            .call(broker, 4, |_| request, REQUEST_TIMEOUT)
            .await?
            .results
        {
            let configs = result.configs.into_iter().filter_map(|config| {
                Some(SourceConfig {
                    key: config.name,
                    value: config.value?,
                    level: ConfigLevel::from_number(config.config_source),
                })
            });
            described.insert(
                result.resource_name,
                check(result.error_code).map(|()| configs.collect()),
            );
        }
    }
    Ok(described)
}

/// Returns the `delete.retention.ms` of each topic, in the order of the topics.
pub(super) async fn tombstone_retentions(
    source: &Source,
    topics: &[&String],
) -> Vec<Result<Duration, String>> {
    let distinct = Vec::from_iter(BTreeSet::from_iter(topics.iter().copied()));
    let described = topic_configs(source, &distinct).await;
    let retention_of = |topic: &&String| {
        let missing = "the response has no delete.retention.ms";
        let configs = described.as_ref()?.get(*topic).ok_or(missing)?.as_ref()?;
        let config = configs.iter().find(|config| config.key == "delete.retention.ms");
        let millis = config
            .and_then(|config| config.value.trim().parse().ok())
            .ok_or(missing)?;
        Ok(Duration::from_millis(millis))
    };
    topics.iter().map(retention_of).collect()
}

/// Lists all ACLs.
pub(super) async fn acls(source: &Source) -> Result<Vec<Acl>, String> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let response = source
        .call(first_broker(source)?, 3, |_| request, REQUEST_TIMEOUT)
        .await?;
    check(response.error_code).map_err(|reason| format!("cannot list its ACLs: {reason}"))?;
    let acls = response.resources.iter().flat_map(|resource| {
        resource.acls.iter().filter_map(|acl| {
            Some(Acl {
                resource_type: ResourceType::from_number(resource.resource_type)?,
                pattern_type: PatternType::from_number(resource.pattern_type)?,
                name: resource.resource_name.clone(),
                principal: acl.principal.clone(),
                host: acl.host.clone(),
                operation: Operation::from_number(acl.operation)?,
                permission: Permission::from_number(acl.permission_type)?,
            })
        })
    });
    Ok(acls.collect())
}

/// Returns the lowest number of target replicas of each topic that is being reassigned.
pub(super) async fn reassignment_sizes(source: &Source) -> Result<BTreeMap<String, usize>, String> {
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: LIST_TIMEOUT_MS,
        topics: None,
    };
    let response = source
        .call(first_broker(source)?, 0, |_| request, REQUEST_TIMEOUT)
        .await?;
    check(response.error_code)?;
    let sizes = response.topics.into_iter().filter_map(|topic| {
        let partitions = topic.partitions.iter();
        let sizes = partitions.map(|item| item.replicas.len().saturating_sub(item.removing_replicas.len()));
        Some((topic.name, sizes.min()?))
    });
    Ok(sizes.collect())
}

/// Lists the groups with committed offsets that a broker coordinates.
pub(super) async fn groups(source: &Source, broker: BrokerId) -> Result<Vec<ListedGroup>, String> {
    let mut response = source
        .call(broker, 4, |_| ListGroupsRequest::default(), REQUEST_TIMEOUT)
        .await?;
    check(response.error_code)?;
    response
        .groups
        .retain(|group| mirror::GROUP_PROTOCOLS.contains(&group.protocol_type.as_str()));
    Ok(response.groups)
}

/// Fetches the offsets of groups that a broker coordinates. Those of open transactions are not included. The error of one
/// group does not affect the others.
pub(super) async fn committed_offsets(
    source: &Source,
    broker: BrokerId,
    mut groups: &[String],
) -> Result<BTreeMap<String, Result<CommittedOffsets, String>>, String> {
    let mut found = BTreeMap::new();
    while let Some(first) = groups.first() {
        let mut count = 1;
        let request = |version| {
            if version >= MANY_GROUPS_VERSION {
                count = groups.len().min(REQUEST_ITEMS_MAX);
            }
            let all_topics = |id: &String| OffsetFetchRequestGroup {
                group_id: id.clone(),
                topics: None,
                ..Default::default()
            };
            let groups = groups[..count].iter().map(all_topics).collect();
            OffsetFetchRequest {
                group_id: first.clone(),
                topics: None,
                groups,
                require_stable: false,
            }
        };
        let response = source.call(broker, 9, request, REQUEST_TIMEOUT).await?;
        // The two forms of the response have different types with the same fields.
        macro_rules! offsets_of {
            ($group:expr) => {{
                let mut offsets = Vec::new();
                for topic in $group.topics {
                    for partition in topic.partitions {
                        let name = (topic.name.clone(), partition.partition_index);
                        let metadata = partition.metadata.unwrap_or_default();
                        offsets.push((name, Offset(partition.committed_offset), metadata));
                    }
                }
                offsets.retain(|(_, offset, _)| Offset::ZERO <= *offset);
                check($group.error_code).map(|()| offsets)
            }};
        }
        if response.groups.is_empty() {
            found.insert(first.clone(), offsets_of!(response));
        }
        for group in response.groups {
            found.insert(group.group_id, offsets_of!(group));
        }
        groups = &groups[count..];
    }
    Ok(found)
}

fn first_broker(source: &Source) -> Result<BrokerId, String> {
    source
        .brokers()
        .first()
        .copied()
        .ok_or_else(|| "its metadata lists no broker".to_owned())
}
