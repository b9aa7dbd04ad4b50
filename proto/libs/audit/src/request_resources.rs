//! Lists what an administrative request changes. Each field is named here, so that no secret is recorded by default.

use std::collections::BTreeSet;

use config::{contains_secret, is_secret};
use ids::TopicId;
use metadata::image::Image;
use metadata::mirror::{MirrorAction, MirrorCommand};
use metadata::record::ConfigResource;
use metadata::security::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, ScramMechanism};
use metadata::topic_policy::Policy;
use wire::{ApiKey, Message, Reader, RequestHeader, messages};

use crate::event::Resource;
use crate::parts::{Part, PartIds};

/// Bounds the memory for a request that repeats a long name. The controller accepts far fewer changes at once.
const RESOURCES_MAX: usize = 100_000;

/// The changes of one request.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) resources: Vec<Resource>,
    /// The part of the request that each resource belongs to.
    pub(crate) parts: Vec<Part>,
    pub(crate) part_ids: PartIds,
    pub(crate) validate_only: bool,
    /// The parts that the request has more than once with a shared result. At most one of those entries applies.
    pub(crate) repeated: BTreeSet<Part>,
    /// True if resources are missing, because there are too many.
    pub(crate) is_cut_off: bool,
    /// The parts to leave out.
    skipped: BTreeSet<Part>,
    /// The parts that should occur only once, and have occurred.
    seen: BTreeSet<Part>,
}

impl Summary {
    /// Returns an empty summary that leaves out some parts.
    pub(crate) fn without(part_ids: PartIds, skipped: BTreeSet<Part>) -> Self {
        Self {
            part_ids,
            skipped,
            ..Self::default()
        }
    }
}

/// Fills an empty summary. Returns `None` for other requests, and for a malformed one. Only the handlers know the ID of a
/// delegation token.
pub(crate) fn summarize(
    mut summary: Summary,
    image: &Image,
    header: &RequestHeader,
    body: &Reader,
) -> Option<Summary> {
    let request = Undecoded(header, body);
    match header.api_key {
        ApiKey::CreateTopics => summary.create_topics(request.decode()?),
        ApiKey::DeleteTopics => summary.delete_topics(image, request.decode()?),
        ApiKey::CreatePartitions => summary.create_partitions(request.decode()?),
        ApiKey::DeleteRecords => summary.delete_records(request.decode()?),
        ApiKey::ElectLeaders => summary.elect_leaders(request.decode()?),
        ApiKey::AlterPartitionReassignments => summary.reassign(request.decode()?),
        ApiKey::AlterReplicaLogDirs => summary.alter_log_dirs(request.decode()?),
        ApiKey::WriteTxnMarkers => summary.write_markers(request.decode()?),
        ApiKey::AlterConfigs => summary.replace_configs(request.decode()?),
        ApiKey::IncrementalAlterConfigs => summary.alter_configs(request.decode()?),
        ApiKey::CreateAcls => summary.create_acls(request.decode()?),
        ApiKey::DeleteAcls => summary.delete_acls(request.decode()?),
        ApiKey::AlterClientQuotas => summary.alter_quotas(request.decode()?),
        ApiKey::AlterUserScramCredentials => summary.alter_users(request.decode()?),
        ApiKey::UpdateFeatures => summary.update_features(request.decode()?),
        ApiKey::DeleteGroups => summary.delete_groups(request.decode()?),
        ApiKey::OffsetDelete => summary.delete_offsets(request.decode()?),
        ApiKey::AlterShareGroupOffsets => summary.alter_share_offsets(request.decode()?),
        ApiKey::DeleteShareGroupOffsets => summary.delete_share_offsets(request.decode()?),
        ApiKey::UnregisterBroker => {
            summary.add_node(request.decode::<messages::UnregisterBrokerRequest>()?.broker_id)
        }
        ApiKey::UnregisterController => summary.add_node(
            request
                .decode::<messages::UnregisterControllerRequest>()?
                .controller_id,
        ),
        ApiKey::AddRaftVoter => summary.add_node(request.decode::<messages::AddRaftVoterRequest>()?.voter_id),
        ApiKey::RemoveRaftVoter => {
            summary.add_node(request.decode::<messages::RemoveRaftVoterRequest>()?.voter_id)
        }
        ApiKey::AlterMirror => summary.add_mirror(&request.decode::<messages::AlterMirrorRequest>()?.command),
        ApiKey::AlterPolicy => {
            let request: messages::AlterPolicyRequest = request.decode()?;
            summary.validate_only = request.validate_only;
            summary.add_policy(&request.name, &request.policy);
        }
        ApiKey::AlterRepairs => summary.alter_repairs(request.decode()?),
        _ => return None,
    }
    Some(summary)
}

struct Undecoded<'a>(&'a RequestHeader, &'a Reader);

impl Undecoded<'_> {
    fn decode<M: Message>(&self) -> Option<M> {
        M::decode(self.0.api_version, &mut self.1.clone()).ok()
    }
}

pub(crate) const TOPIC: &str = ResourceType::Topic.name();
const GROUP: &str = ResourceType::Group.name();
const TOPIC_CONFIGS: i8 = 2;

impl Summary {
    fn push(&mut self, part: Part, resource: impl FnOnce() -> Resource) {
        if self.skipped.contains(&part) {
            return;
        }
        if self.resources.len() < RESOURCES_MAX {
            self.resources.push(resource());
            self.parts.push(part);
        } else {
            self.is_cut_off = true;
        }
    }

    fn add(&mut self, part: Part, kind: &'static str, name: &str, change: &str) {
        self.push(part, || Resource::new(kind, &name).with_change(change));
    }

    /// Like [`Self::add`], for a part with a single change.
    fn add_once(&mut self, part: Part, kind: &'static str, name: &str, change: &str) {
        if !self.seen.insert(part) {
            self.repeated.insert(part);
        }
        self.add(part, kind, name, change);
    }

    fn add_partition(&mut self, topic: &str, partition: i32, change: &str) {
        self.add_once(self.part_ids.in_topic(topic, partition), TOPIC, topic, change);
    }

    fn add_node(&mut self, id: i32) {
        self.add(self.part_ids.whole(), "NODE", &id.to_string(), "");
    }

    fn add_config(
        &mut self,
        part: Part,
        (resource_type, name): (i8, &str),
        verb: &str,
        key: &str,
        value: Option<&str>,
    ) {
        let (kind, resource) = config_resource(resource_type);
        // A mistyped key may contain its value.
        let shown_key = key.split(['=', ':', ' ']).next().unwrap_or_default();
        let change = match value {
            Some(value) if is_secret(&resource, key) || may_contain_secret(value) => {
                format!("{verb} {shown_key}=[hidden]")
            }
            Some(value) => format!("{verb} {shown_key}={value}"),
            None => format!("{verb} {shown_key}"),
        };
        self.add(part, kind, name, &change);
    }

    fn create_topics(&mut self, request: messages::CreateTopicsRequest) {
        self.validate_only = request.validate_only;
        for topic in request.topics {
            let size = match topic.assignments.first() {
                Some(first) => format!(
                    "partitions={} replication-factor={}",
                    topic.assignments.len(),
                    first.broker_ids.len()
                ),
                None => format!(
                    "partitions={} replication-factor={}",
                    topic.num_partitions, topic.replication_factor
                ),
            };
            let part = self.part_ids.of(&topic.name);
            self.add(part, TOPIC, &topic.name, &size);
            for config in topic.configs {
                let target = (TOPIC_CONFIGS, topic.name.as_str());
                self.add_config(part, target, "set", &config.name, config.value.as_deref());
            }
        }
    }

    fn delete_topics(&mut self, image: &Image, request: messages::DeleteTopicsRequest) {
        for name in request.topic_names {
            self.add(self.part_ids.of(&name), TOPIC, &name, "");
        }
        for topic in request.topics {
            if let Some(name) = topic.name {
                self.add(self.part_ids.of(&name), TOPIC, &name, "");
                continue;
            }
            let id = topic.topic_id;
            let known = image.topics.get(&TopicId(id));
            let name = known.map_or_else(|| id.to_string(), |topic| topic.name.clone());
            self.add(self.part_ids.of(id), TOPIC, &name, &format!("id={id}"));
        }
    }

    fn create_partitions(&mut self, request: messages::CreatePartitionsRequest) {
        self.validate_only = request.validate_only;
        for topic in request.topics {
            self.add(
                self.part_ids.of(&topic.name),
                TOPIC,
                &topic.name,
                &format!("partitions={}", topic.count),
            );
        }
    }

    fn delete_records(&mut self, request: messages::DeleteRecordsRequest) {
        for topic in request.topics {
            for partition in topic.partitions {
                let index = partition.partition_index;
                self.add_partition(
                    &topic.name,
                    index,
                    &format!("partition={index} offset={}", partition.offset),
                );
            }
        }
    }

    fn elect_leaders(&mut self, request: messages::ElectLeadersRequest) {
        let kind = if request.election_type == 0 {
            "preferred"
        } else {
            "unclean"
        };
        let Some(topics) = request.topic_partitions else {
            return self.add(self.part_ids.whole(), "CLUSTER", CLUSTER_NAME, kind);
        };
        for topic in topics {
            for index in topic.partitions {
                self.add_partition(&topic.topic, index, &format!("{kind} partition={index}"));
            }
        }
    }

    fn reassign(&mut self, request: messages::AlterPartitionReassignmentsRequest) {
        for topic in request.topics {
            for partition in topic.partitions {
                let index = partition.partition_index;
                let target = partition
                    .replicas
                    .map_or("cancel".to_owned(), |replicas| format!("replicas={replicas:?}"));
                self.add_partition(&topic.name, index, &format!("partition={index} {target}"));
            }
        }
    }

    fn alter_log_dirs(&mut self, request: messages::AlterReplicaLogDirsRequest) {
        for dir in request.dirs {
            for topic in dir.topics {
                for index in topic.partitions {
                    self.add_partition(
                        &topic.name,
                        index,
                        &format!("directory={:.255} partition={index}", dir.path),
                    );
                }
            }
        }
    }

    fn write_markers(&mut self, request: messages::WriteTxnMarkersRequest) {
        for marker in request.markers {
            let verb = if marker.transaction_result {
                "commit"
            } else {
                "abort"
            };
            let producer = marker.producer_id;
            for topic in marker.topics {
                for index in topic.partition_indexes {
                    let part = self.part_ids.in_topic(&topic.name, (producer, index));
                    self.add(
                        part,
                        TOPIC,
                        &topic.name,
                        &format!("{verb} producer={producer} partition={index}"),
                    );
                }
            }
        }
    }

    fn replace_configs(&mut self, request: messages::AlterConfigsRequest) {
        self.validate_only = request.validate_only;
        for resource in request.resources {
            let target = (resource.resource_type, resource.resource_name.as_str());
            let part = self.part_ids.of(target);
            self.add(
                part,
                config_resource(target.0).0,
                target.1,
                "replace all overrides",
            );
            for config in resource.configs {
                self.add_config(part, target, "set", &config.name, config.value.as_deref());
            }
        }
    }

    fn add_mirror(&mut self, command: &[u8]) {
        let whole = self.part_ids.whole();
        match MirrorCommand::decode(command) {
            Ok(command) => self.add(whole, "MIRROR", &command.mirror, &mirror_change(&command.action)),
            Err(_) => self.add(whole, "MIRROR", "", "invalid command"),
        }
    }

    fn add_policy(&mut self, name: &str, encoded: &[u8]) {
        let change = match Policy::decode(encoded) {
            Ok(_) if encoded.is_empty() => "delete".to_owned(),
            policy => format!("set {}", policy.unwrap_or_default()),
        };
        self.add(self.part_ids.whole(), "POLICY", name, &change);
    }

    fn alter_repairs(&mut self, request: messages::AlterRepairsRequest) {
        let whole = self.part_ids.whole();
        for skip in request.skips {
            let ranges = skip.unreadable.iter();
            let offsets = Vec::from_iter(ranges.map(|range| range.start_offset..range.end_offset));
            let change = format!(
                "skip partition={} without-missing-brokers={} offsets={offsets:?}",
                skip.partition_index, skip.ignore_unavailable
            );
            self.add(whole, TOPIC, &skip.topic, &change);
        }
        if request.start_scrub {
            if request.scrub_topics.is_empty() {
                self.add(whole, "CLUSTER", CLUSTER_NAME, "scrub");
            }
            for topic in request.scrub_topics {
                self.add(whole, TOPIC, &topic, "scrub");
            }
        }
    }

    fn alter_configs(&mut self, request: messages::IncrementalAlterConfigsRequest) {
        if !request.mirror_command.is_empty() {
            return self.add_mirror(&request.mirror_command);
        }
        self.validate_only = request.validate_only;
        if !request.policy_name.is_empty() {
            return self.add_policy(&request.policy_name, &request.policy);
        }
        for resource in request.resources {
            let target = (resource.resource_type, resource.resource_name.as_str());
            let part = self.part_ids.of(target);
            for config in resource.configs {
                let verb = match config.config_operation {
                    1 => "delete",
                    2 => "append",
                    3 => "subtract",
                    _ => "set",
                };
                self.add_config(part, target, verb, &config.name, config.value.as_deref());
            }
        }
    }

    fn create_acls(&mut self, request: messages::CreateAclsRequest) {
        for (index, acl) in request.creations.into_iter().enumerate() {
            let codes = [
                acl.resource_type,
                acl.resource_pattern_type,
                acl.permission_type,
                acl.operation,
            ];
            let names = [acl.resource_name, acl.principal, acl.host].map(Some);
            self.push(self.part_ids.of(index), || acl_resource(codes, names));
        }
    }

    fn delete_acls(&mut self, request: messages::DeleteAclsRequest) {
        for (index, filter) in request.filters.into_iter().enumerate() {
            let codes = [
                filter.resource_type_filter,
                filter.pattern_type_filter,
                filter.permission_type,
                filter.operation,
            ];
            let names = [
                filter.resource_name_filter,
                filter.principal_filter,
                filter.host_filter,
            ];
            self.push(self.part_ids.of(index), || acl_resource(codes, names));
        }
    }

    fn alter_quotas(&mut self, request: messages::AlterClientQuotasRequest) {
        self.validate_only = request.validate_only;
        for entry in request.entries {
            let components = entry.entity.iter().map(|component| {
                format!(
                    "{}={}",
                    component.entity_type,
                    component.entity_name.as_deref().unwrap_or("<default>")
                )
            });
            let changes = entry.ops.iter().map(|op| {
                if op.remove {
                    format!("delete {}", op.key)
                } else {
                    format!("set {}={}", op.key, op.value)
                }
            });
            self.add_once(
                self.part_ids.of_entity(&entry.entity),
                "QUOTA",
                &Vec::from_iter(components).join(","),
                &Vec::from_iter(changes).join(", "),
            );
        }
    }

    fn alter_users(&mut self, request: messages::AlterUserScramCredentialsRequest) {
        let deletions = request
            .deletions
            .into_iter()
            .map(|user| ("delete", user.name, user.mechanism));
        let upsertions = request
            .upsertions
            .into_iter()
            .map(|user| ("set", user.name, user.mechanism));
        for (verb, user, mechanism) in deletions.chain(upsertions) {
            let mechanism = ScramMechanism::from_number(mechanism).map_or("UNKNOWN", ScramMechanism::name);
            self.add(
                self.part_ids.of(&user),
                "USER",
                &user,
                &format!("{verb} {mechanism}"),
            );
        }
    }

    fn update_features(&mut self, request: messages::UpdateFeaturesRequest) {
        self.validate_only = request.validate_only;
        for update in request.feature_updates {
            let change = format!("level={}", update.max_version_level);
            self.add(self.part_ids.whole(), "FEATURE", &update.feature, &change);
        }
    }

    fn delete_groups(&mut self, request: messages::DeleteGroupsRequest) {
        for group in request.groups_names {
            self.add(self.part_ids.of(&group), GROUP, &group, "");
        }
    }

    fn delete_offsets(&mut self, request: messages::OffsetDeleteRequest) {
        for topic in request.topics {
            for partition in topic.partitions {
                let index = partition.partition_index;
                let change = format!("topic={:.255} partition={index}", topic.name);
                self.add(
                    self.part_ids.in_topic(&topic.name, index),
                    GROUP,
                    &request.group_id,
                    &change,
                );
            }
        }
    }

    fn alter_share_offsets(&mut self, request: messages::AlterShareGroupOffsetsRequest) {
        // Even a request without partitions creates the group.
        if request.topics.iter().all(|topic| topic.partitions.is_empty()) {
            self.add(self.part_ids.whole(), GROUP, &request.group_id, "");
        }
        for topic in request.topics {
            for partition in topic.partitions {
                let index = partition.partition_index;
                let change = format!(
                    "topic={:.255} partition={index} offset={}",
                    topic.topic_name, partition.start_offset
                );
                self.add_once(
                    self.part_ids.in_topic(&topic.topic_name, index),
                    GROUP,
                    &request.group_id,
                    &change,
                );
            }
        }
    }

    fn delete_share_offsets(&mut self, request: messages::DeleteShareGroupOffsetsRequest) {
        for topic in request.topics {
            let change = format!("topic={:.255}", topic.topic_name);
            self.add(
                self.part_ids.of(&topic.topic_name),
                GROUP,
                &request.group_id,
                &change,
            );
        }
    }
}

/// Describes an ACL, or a filter for ACLs.
pub(crate) fn acl_resource(
    [kind, pattern, permission, operation]: [i8; 4],
    names: [Option<String>; 3],
) -> Resource {
    const ANY: &str = "ANY";
    let [name, principal, host] = names.each_ref().map(|name| name.as_deref().unwrap_or(ANY));
    let change = format!(
        "{} {} pattern={} principal={principal} host={host}",
        Permission::from_number(permission).map_or(ANY, Permission::name),
        Operation::from_number(operation).map_or(ANY, Operation::name),
        PatternType::from_number(pattern).map_or(ANY, PatternType::name),
    );
    Resource::new(
        ResourceType::from_number(kind).map_or(ANY, ResourceType::name),
        &name,
    )
    .with_change(&change)
}

/// Returns true for an address with a user or parameters, and for a secret under a key that is not meant for one.
fn may_contain_secret(value: &str) -> bool {
    let has_parameters = value
        .split_once("://")
        .is_some_and(|(_, rest)| rest.contains(['?', '#', ';']));
    has_parameters
        || value.contains('@')
        || value.to_lowercase().contains("password")
        || contains_secret(value)
}

/// Returns the name of a config resource type, and a resource with the same keys.
fn config_resource(resource_type: i8) -> (&'static str, ConfigResource) {
    match resource_type {
        TOPIC_CONFIGS => (TOPIC, ConfigResource::Topic(String::new())),
        16 => ("CLIENT_METRICS", ConfigResource::ClientMetrics(String::new())),
        32 => ("GROUP", ConfigResource::Group(String::new())),
        _ => ("NODE", ConfigResource::ClusterDefault),
    }
}

/// The settings of a mirror contain its credentials.
fn mirror_change(action: &MirrorAction) -> String {
    match action {
        MirrorAction::Create(_) => "create".to_owned(),
        MirrorAction::SetState(state) => format!("state={}", state.name()),
        MirrorAction::Promote(promotion) => format!("promote force={}", promotion.is_forced),
        MirrorAction::Recopy(partitions) => format!("recopy {partitions:?}"),
        MirrorAction::Delete { deletes_topics } => format!("delete with-topics={deletes_topics}"),
        _ => "update".to_owned(),
    }
}
