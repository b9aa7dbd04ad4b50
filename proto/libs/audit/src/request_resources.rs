//! Lists what an administrative request changes. Each field is named here, so that no secret is recorded by default.

use config::is_secret;
use metadata::mirror::{MirrorAction, MirrorCommand};
use metadata::record::ConfigResource;
use metadata::security::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, ScramMechanism};
use metadata::topic_policy::Policy;
use wire::{ApiKey, Message, Reader, RequestHeader, messages};

use crate::event::Resource;

/// Bounds the memory for a request that repeats a long name. The controller accepts far fewer changes at once.
const RESOURCES_MAX: usize = 100_000;

/// The changes of one request.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) resources: Vec<Resource>,
    pub(crate) validate_only: bool,
}

/// Returns `None` for other requests, and for a malformed one. Only the handlers know the ID of a delegation token.
pub(crate) fn summarize(header: &RequestHeader, body: &Reader) -> Option<Summary> {
    let request = Undecoded(header, body);
    let mut summary = Summary::default();
    match header.api_key {
        ApiKey::CreateTopics => summary.create_topics(request.decode()?),
        ApiKey::DeleteTopics => summary.delete_topics(request.decode()?),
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
        ApiKey::OffsetDelete => {
            summary.add_group(&request.decode::<messages::OffsetDeleteRequest>()?.group_id)
        }
        ApiKey::AlterShareGroupOffsets => summary.add_group(
            &request
                .decode::<messages::AlterShareGroupOffsetsRequest>()?
                .group_id,
        ),
        ApiKey::DeleteShareGroupOffsets => summary.add_group(
            &request
                .decode::<messages::DeleteShareGroupOffsetsRequest>()?
                .group_id,
        ),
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

const TOPIC: &str = ResourceType::Topic.name();
const TOPIC_CONFIGS: i8 = 2;

impl Summary {
    fn add(&mut self, kind: &'static str, name: &str, change: &str) {
        if self.resources.len() < RESOURCES_MAX {
            self.resources
                .push(Resource::new(kind, &name).with_change(change));
        }
    }

    fn add_group(&mut self, group: &str) {
        self.add("GROUP", group, "");
    }

    fn add_node(&mut self, id: i32) {
        self.add("NODE", &id.to_string(), "");
    }

    fn add_config(&mut self, (resource_type, name): (i8, &str), verb: &str, key: &str, value: Option<&str>) {
        let (kind, resource) = config_resource(resource_type);
        // A mistyped key may contain its value.
        let shown_key = key.split(['=', ':', ' ']).next().unwrap_or_default();
        let change = match value {
            Some(_) if is_secret(&resource, key) => format!("{verb} {shown_key}=[hidden]"),
            Some(value) => format!("{verb} {shown_key}={value}"),
            None => format!("{verb} {shown_key}"),
        };
        self.add(kind, name, &change);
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
            self.add(TOPIC, &topic.name, &size);
            for config in topic.configs {
                self.add_config(
                    (TOPIC_CONFIGS, &topic.name),
                    "set",
                    &config.name,
                    config.value.as_deref(),
                );
            }
        }
    }

    fn delete_topics(&mut self, request: messages::DeleteTopicsRequest) {
        for name in request.topic_names {
            self.add(TOPIC, &name, "");
        }
        for topic in request.topics {
            self.add(
                TOPIC,
                &topic.name.unwrap_or_else(|| topic.topic_id.to_string()),
                "",
            );
        }
    }

    fn create_partitions(&mut self, request: messages::CreatePartitionsRequest) {
        self.validate_only = request.validate_only;
        for topic in request.topics {
            self.add(TOPIC, &topic.name, &format!("partitions={}", topic.count));
        }
    }

    fn delete_records(&mut self, request: messages::DeleteRecordsRequest) {
        for topic in request.topics {
            for partition in topic.partitions {
                self.add(
                    TOPIC,
                    &topic.name,
                    &format!(
                        "partition={} offset={}",
                        partition.partition_index, partition.offset
                    ),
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
            return self.add("CLUSTER", CLUSTER_NAME, kind);
        };
        for topic in topics {
            self.add(
                TOPIC,
                &topic.topic,
                &format!("{kind} partitions={:?}", topic.partitions),
            );
        }
    }

    fn reassign(&mut self, request: messages::AlterPartitionReassignmentsRequest) {
        for topic in request.topics {
            for partition in topic.partitions {
                let target = partition
                    .replicas
                    .map_or("cancel".to_owned(), |replicas| format!("replicas={replicas:?}"));
                self.add(
                    TOPIC,
                    &topic.name,
                    &format!("partition={} {target}", partition.partition_index),
                );
            }
        }
    }

    fn alter_log_dirs(&mut self, request: messages::AlterReplicaLogDirsRequest) {
        for dir in request.dirs {
            for topic in dir.topics {
                self.add(
                    TOPIC,
                    &topic.name,
                    &format!("directory={:.255} partitions={:?}", dir.path, topic.partitions),
                );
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
            for topic in marker.topics {
                self.add(
                    TOPIC,
                    &topic.name,
                    &format!(
                        "{verb} producer={} partitions={:?}",
                        marker.producer_id, topic.partition_indexes
                    ),
                );
            }
        }
    }

    fn replace_configs(&mut self, request: messages::AlterConfigsRequest) {
        self.validate_only = request.validate_only;
        for resource in request.resources {
            let target = (resource.resource_type, resource.resource_name.as_str());
            self.add(config_resource(target.0).0, target.1, "replace all overrides");
            for config in resource.configs {
                self.add_config(target, "set", &config.name, config.value.as_deref());
            }
        }
    }

    fn add_mirror(&mut self, command: &[u8]) {
        if let Ok(command) = MirrorCommand::decode(command) {
            self.add("MIRROR", &command.mirror, &mirror_change(&command.action));
        }
    }

    fn add_policy(&mut self, name: &str, encoded: &[u8]) {
        let change = match Policy::decode(encoded) {
            Ok(_) if encoded.is_empty() => "delete".to_owned(),
            policy => format!("set {}", policy.unwrap_or_default()),
        };
        self.add("POLICY", name, &change);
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
            for config in resource.configs {
                let verb = match config.config_operation {
                    1 => "delete",
                    2 => "append",
                    3 => "subtract",
                    _ => "set",
                };
                self.add_config(
                    (resource.resource_type, &resource.resource_name),
                    verb,
                    &config.name,
                    config.value.as_deref(),
                );
            }
        }
    }

    fn create_acls(&mut self, request: messages::CreateAclsRequest) {
        for acl in request.creations {
            let codes = [
                acl.resource_type,
                acl.resource_pattern_type,
                acl.permission_type,
                acl.operation,
            ];
            self.add_acl(codes, [acl.resource_name, acl.principal, acl.host].map(Some));
        }
    }

    fn delete_acls(&mut self, request: messages::DeleteAclsRequest) {
        for filter in request.filters {
            let codes = [
                filter.resource_type_filter,
                filter.pattern_type_filter,
                filter.permission_type,
                filter.operation,
            ];
            self.add_acl(
                codes,
                [
                    filter.resource_name_filter,
                    filter.principal_filter,
                    filter.host_filter,
                ],
            );
        }
    }

    fn add_acl(&mut self, [kind, pattern, permission, operation]: [i8; 4], names: [Option<String>; 3]) {
        const ANY: &str = "ANY";
        let [name, principal, host] = names.each_ref().map(|name| name.as_deref().unwrap_or(ANY));
        let change = format!(
            "{} {} pattern={} principal={principal} host={host}",
            Permission::from_number(permission).map_or(ANY, Permission::name),
            Operation::from_number(operation).map_or(ANY, Operation::name),
            PatternType::from_number(pattern).map_or(ANY, PatternType::name),
        );
        self.add(
            ResourceType::from_number(kind).map_or(ANY, ResourceType::name),
            name,
            &change,
        );
    }

    fn alter_quotas(&mut self, request: messages::AlterClientQuotasRequest) {
        self.validate_only = request.validate_only;
        for entry in request.entries {
            let parts = entry.entity.iter().map(|part| {
                format!(
                    "{}={}",
                    part.entity_type,
                    part.entity_name.as_deref().unwrap_or("<default>")
                )
            });
            let changes = entry.ops.iter().map(|op| {
                if op.remove {
                    format!("delete {}", op.key)
                } else {
                    format!("set {}={}", op.key, op.value)
                }
            });
            self.add(
                "QUOTA",
                &Vec::from_iter(parts).join(","),
                &Vec::from_iter(changes).join(", "),
            );
        }
    }

    fn alter_users(&mut self, request: messages::AlterUserScramCredentialsRequest) {
        let name = |mechanism| ScramMechanism::from_number(mechanism).map_or("UNKNOWN", ScramMechanism::name);
        for deletion in request.deletions {
            self.add(
                "USER",
                &deletion.name,
                &format!("delete {}", name(deletion.mechanism)),
            );
        }
        for upsertion in request.upsertions {
            self.add(
                "USER",
                &upsertion.name,
                &format!("set {}", name(upsertion.mechanism)),
            );
        }
    }

    fn update_features(&mut self, request: messages::UpdateFeaturesRequest) {
        self.validate_only = request.validate_only;
        for update in request.feature_updates {
            self.add(
                "FEATURE",
                &update.feature,
                &format!("level={}", update.max_version_level),
            );
        }
    }

    fn delete_groups(&mut self, request: messages::DeleteGroupsRequest) {
        for group in request.groups_names {
            self.add_group(&group);
        }
    }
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
