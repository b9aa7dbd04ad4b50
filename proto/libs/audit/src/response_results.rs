//! Reads the result of each part of an administrative request from its response.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use wire::{ApiKey, ApiVersion, ErrorCode, Message, Reader, ResponseHeader, frame, messages};

use crate::event::Resource;
use crate::parts::{Part, PartIds};
use crate::request_resources::{TOPIC, acl_resource};

/// The results in one response.
pub(crate) struct ResponseResults<'a> {
    ids: &'a PartIds,
    /// The error of the request as a whole.
    top_level: ErrorCode,
    codes: BTreeMap<Part, ErrorCode>,
    /// The resources that a part has turned out to concern, where the request could not name them.
    affected: BTreeMap<Part, Vec<(Resource, ErrorCode)>>,
}

struct Undecoded(ApiVersion, Reader);

impl Undecoded {
    fn decode<M: Message>(mut self) -> Option<M> {
        M::decode(self.0, &mut self.1).ok()
    }
}

impl<'a> ResponseResults<'a> {
    /// Decodes a frame with its length prefix.
    pub(crate) fn decode(
        ids: &'a PartIds,
        api: ApiKey,
        version: ApiVersion,
        response: Bytes,
    ) -> Option<Self> {
        let mut body = Reader::new(response.slice(frame::PREFIX..));
        ResponseHeader::decode(api, version, &mut body).ok()?;
        let response = Undecoded(version, body);
        let mut results = Self {
            ids,
            top_level: ErrorCode::NONE,
            codes: BTreeMap::new(),
            affected: BTreeMap::new(),
        };
        match api {
            ApiKey::CreateTopics => results.create_topics(response.decode()?),
            ApiKey::DeleteTopics => results.delete_topics(response.decode()?),
            ApiKey::CreatePartitions => results.create_partitions(response.decode()?),
            ApiKey::DeleteRecords => results.delete_records(response.decode()?),
            ApiKey::ElectLeaders => results.elect_leaders(response.decode()?),
            ApiKey::AlterPartitionReassignments => results.reassign(response.decode()?),
            ApiKey::AlterReplicaLogDirs => results.alter_log_dirs(response.decode()?),
            ApiKey::WriteTxnMarkers => results.write_markers(response.decode()?),
            ApiKey::AlterConfigs => results.replace_configs(response.decode()?),
            ApiKey::IncrementalAlterConfigs => results.alter_configs(response.decode()?),
            ApiKey::CreateAcls => results.create_acls(response.decode()?),
            ApiKey::DeleteAcls => results.delete_acls(response.decode()?),
            ApiKey::AlterClientQuotas => results.alter_quotas(response.decode()?),
            ApiKey::AlterUserScramCredentials => results.alter_users(response.decode()?),
            ApiKey::DeleteGroups => results.delete_groups(response.decode()?),
            ApiKey::OffsetDelete => results.delete_offsets(response.decode()?),
            ApiKey::AlterShareGroupOffsets => results.alter_share_offsets(response.decode()?),
            ApiKey::DeleteShareGroupOffsets => results.delete_share_offsets(response.decode()?),
            _ => results.set_top_level(single_result(api, response)?),
        }
        Some(results)
    }

    /// Returns the result of a part, or `None` if the response does not have it.
    pub(crate) fn code_of(&self, part: Part) -> Option<ErrorCode> {
        match self.codes.get(&part) {
            Some(code) if code.is_error() || !self.top_level.is_error() => Some(*code),
            _ => self.top_level.is_error().then_some(self.top_level),
        }
    }

    /// Returns the parts that have an error of their own.
    pub(crate) fn failed_parts(&self) -> BTreeSet<Part> {
        let failed = self.codes.iter().filter(|(_, code)| code.is_error());
        failed.map(|(part, _)| *part).collect()
    }

    /// Returns the resources that a part has turned out to concern, if there are any.
    pub(crate) fn take_affected(&mut self, part: Part) -> Vec<(Resource, ErrorCode)> {
        self.affected.remove(&part).unwrap_or_default()
    }

    /// If a request repeats a part and one result is a success, something has changed.
    fn set(&mut self, part: Part, code: ErrorCode) {
        let known = self.codes.entry(part).or_insert(code);
        if !code.is_error() {
            *known = code;
        }
    }

    fn set_top_level(&mut self, code: ErrorCode) {
        self.top_level = code;
        self.set(self.ids.whole(), code);
    }

    fn add_affected(&mut self, part: Part, resource: Resource, code: ErrorCode) {
        self.affected.entry(part).or_default().push((resource, code));
    }

    fn create_topics(&mut self, response: messages::CreateTopicsResponse) {
        for topic in response.topics {
            self.set(self.ids.of(&topic.name), topic.error_code);
        }
    }

    fn delete_topics(&mut self, response: messages::DeleteTopicsResponse) {
        for topic in response.responses {
            let by_id = self.ids.of(topic.topic_id);
            self.set(by_id, topic.error_code);
            let Some(name) = &topic.name else { continue };
            self.set(self.ids.of(name), topic.error_code);
            // The broker may not have known the ID yet.
            if !topic.error_code.is_error() {
                let resource = Resource::new(TOPIC, name).with_change(&format!("id={}", topic.topic_id));
                self.add_affected(by_id, resource, topic.error_code);
            }
        }
    }

    fn create_partitions(&mut self, response: messages::CreatePartitionsResponse) {
        for topic in response.results {
            self.set(self.ids.of(&topic.name), topic.error_code);
        }
    }

    fn delete_records(&mut self, response: messages::DeleteRecordsResponse) {
        for topic in response.topics {
            for partition in topic.partitions {
                self.set(
                    self.ids.in_topic(&topic.name, partition.partition_index),
                    partition.error_code,
                );
            }
        }
    }

    fn elect_leaders(&mut self, response: messages::ElectLeadersResponse) {
        self.top_level = response.error_code;
        // An election of all partitions succeeds only if one of them does. Version 0 cannot say that it was denied.
        if !response.error_code.is_error() {
            self.set(self.ids.whole(), ErrorCode::ELECTION_NOT_NEEDED);
        }
        for topic in response.replica_election_results {
            for partition in topic.partition_result {
                let index = partition.partition_id;
                self.set(self.ids.in_topic(&topic.topic, index), partition.error_code);
                if !partition.error_code.is_error() {
                    self.set(self.ids.whole(), partition.error_code);
                    let resource =
                        Resource::new(TOPIC, &topic.topic).with_change(&format!("partition={index}"));
                    self.add_affected(self.ids.whole(), resource, partition.error_code);
                }
            }
        }
    }

    fn reassign(&mut self, response: messages::AlterPartitionReassignmentsResponse) {
        self.set_top_level(response.error_code);
        for topic in response.responses {
            for partition in topic.partitions {
                self.set(
                    self.ids.in_topic(&topic.name, partition.partition_index),
                    partition.error_code,
                );
            }
        }
    }

    fn alter_log_dirs(&mut self, response: messages::AlterReplicaLogDirsResponse) {
        for topic in response.results {
            for partition in topic.partitions {
                self.set(
                    self.ids.in_topic(&topic.topic_name, partition.partition_index),
                    partition.error_code,
                );
            }
        }
    }

    fn write_markers(&mut self, response: messages::WriteTxnMarkersResponse) {
        for marker in response.markers {
            for topic in marker.topics {
                for partition in topic.partitions {
                    let key = (marker.producer_id, partition.partition_index);
                    self.set(self.ids.in_topic(&topic.name, key), partition.error_code);
                }
            }
        }
    }

    fn replace_configs(&mut self, response: messages::AlterConfigsResponse) {
        for resource in response.responses {
            self.set(
                self.ids.of((resource.resource_type, &resource.resource_name)),
                resource.error_code,
            );
        }
    }

    fn alter_configs(&mut self, response: messages::IncrementalAlterConfigsResponse) {
        // The change of a mirror or a policy has a single result.
        if let [only] = &response.responses[..] {
            self.set(self.ids.whole(), only.error_code);
        }
        for resource in response.responses {
            self.set(
                self.ids.of((resource.resource_type, &resource.resource_name)),
                resource.error_code,
            );
        }
    }

    fn create_acls(&mut self, response: messages::CreateAclsResponse) {
        for (index, result) in response.results.iter().enumerate() {
            self.set(self.ids.of(index), result.error_code);
        }
    }

    fn delete_acls(&mut self, response: messages::DeleteAclsResponse) {
        for (index, filter) in response.filter_results.into_iter().enumerate() {
            let part = self.ids.of(index);
            // A filter without a match has changed nothing.
            if filter.error_code.is_error() {
                self.set(part, filter.error_code);
            } else {
                self.set(part, ErrorCode::RESOURCE_NOT_FOUND);
            }
            for acl in filter.matching_acls {
                let codes = [
                    acl.resource_type,
                    acl.pattern_type,
                    acl.permission_type,
                    acl.operation,
                ];
                let resource = acl_resource(codes, [acl.resource_name, acl.principal, acl.host].map(Some));
                self.add_affected(part, resource, acl.error_code);
            }
        }
    }

    fn alter_quotas(&mut self, response: messages::AlterClientQuotasResponse) {
        for entry in response.entries {
            self.set(self.ids.of_entity(&entry.entity), entry.error_code);
        }
    }

    fn alter_users(&mut self, response: messages::AlterUserScramCredentialsResponse) {
        for result in response.results {
            self.set(self.ids.of(&result.user), result.error_code);
        }
    }

    fn delete_groups(&mut self, response: messages::DeleteGroupsResponse) {
        for result in response.results {
            self.set(self.ids.of(&result.group_id), result.error_code);
        }
    }

    fn delete_offsets(&mut self, response: messages::OffsetDeleteResponse) {
        self.set_top_level(response.error_code);
        for topic in response.topics {
            for partition in topic.partitions {
                self.set(
                    self.ids.in_topic(&topic.name, partition.partition_index),
                    partition.error_code,
                );
            }
        }
    }

    fn alter_share_offsets(&mut self, response: messages::AlterShareGroupOffsetsResponse) {
        self.set_top_level(response.error_code);
        for topic in response.responses {
            for partition in topic.partitions {
                self.set(
                    self.ids.in_topic(&topic.topic_name, partition.partition_index),
                    partition.error_code,
                );
            }
        }
    }

    fn delete_share_offsets(&mut self, response: messages::DeleteShareGroupOffsetsResponse) {
        self.set_top_level(response.error_code);
        for topic in response.responses {
            self.set(self.ids.of(&topic.topic_name), topic.error_code);
        }
    }
}

/// Returns the result of a request that succeeds or fails as a whole.
fn single_result(api: ApiKey, response: Undecoded) -> Option<ErrorCode> {
    Some(match api {
        ApiKey::UpdateFeatures => response.decode::<messages::UpdateFeaturesResponse>()?.error_code,
        ApiKey::UnregisterBroker => {
            response
                .decode::<messages::UnregisterBrokerResponse>()?
                .error_code
        }
        ApiKey::UnregisterController => {
            response
                .decode::<messages::UnregisterControllerResponse>()?
                .error_code
        }
        ApiKey::AddRaftVoter => response.decode::<messages::AddRaftVoterResponse>()?.error_code,
        ApiKey::RemoveRaftVoter => response.decode::<messages::RemoveRaftVoterResponse>()?.error_code,
        ApiKey::AlterMirror => response.decode::<messages::AlterMirrorResponse>()?.error_code,
        ApiKey::AlterPolicy => response.decode::<messages::AlterPolicyResponse>()?.error_code,
        ApiKey::AlterRepairs => response.decode::<messages::AlterRepairsResponse>()?.error_code,
        _ => return None,
    })
}
