//! Applies configuration changes (R4.10–R4.17) and their immediate effects: clearing the ELR when `min.insync.replicas`
//! changes (R3.34–R3.36), retaining a value that is lowered, and running elections that have become allowed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::{
    Scope, SubscriptionRefusal, ValueType, catalogue, validate_group, validate_override,
    validate_subscription, validate_topic,
};
use ids::ControllerId;
use metadata::diskless::DISKLESS_ENABLE;
use metadata::feature::{MIN_ISR_CONFIG, RequiredLevel};
use metadata::image::Image;
use metadata::min_isr;
use metadata::reassignment_keys::{ALL, CORDONED_LOG_DIRS};
use metadata::record::{ConfigResource, Record};
use metadata::security::{Operation, ResourceType};

use crate::command::{AlterConfigs, ConfigAlteration, ConfigChange, ConfigOperation, Reply};
use crate::decision::{Decision, DecisionContext, image_after};
use crate::election_config::{UNCLEAN_LEADER_ELECTION_ENABLE, is_elr_enabled};
use crate::features::gate;
use crate::leaders::broker_changes;
use crate::mutants::{self, Mutant};
use crate::policies::PolicyEnforcer;
use crate::refusal::Refusal;
use crate::remote_log;
use crate::schema_registry;

/// The maximum length of a value, in bytes (R4.13).
const VALUE_BYTES_MAX: usize = 32_767;

type Overrides = BTreeMap<String, String>;

/// Changes configurations.
///
/// # Errors
/// The request as a whole exceeds what one request may write. Errors for single resources are in the reply.
pub fn alter(context: &DecisionContext<'_>, command: &AlterConfigs) -> Result<Decision, Refusal> {
    let duplicates = duplicate_resources(&command.resources);
    let mut records = Vec::new();
    let mut refusals = Vec::new();
    let mut policies = PolicyEnforcer::new(context);
    for alteration in &command.resources {
        let result = if duplicates.contains(&alteration.resource) {
            Err(Refusal::InvalidRequest(
                "the resource appears twice in the request".to_owned(),
            ))
        } else {
            alter_one(context, command, alteration, &mut policies)
        };
        refusals.push(match result {
            Ok(new) => {
                records.extend(new);
                None
            }
            Err(refusal) => Some(refusal),
        });
    }
    if command.validate_only {
        records.clear();
    }
    records.splice(..0, retention_records(context.image, &records));
    records.extend(election_records(context, &records));
    Ok(Decision::with_records(records, Reply::ConfigsAltered(refusals)))
}

fn duplicate_resources(resources: &[ConfigAlteration]) -> BTreeSet<&ConfigResource> {
    let mut seen = BTreeSet::new();
    let all = resources.iter().map(|alteration| &alteration.resource);
    all.filter(|resource| !seen.insert(*resource)).collect()
}

/// Authorizes the change, validates it in the order of R4.14, and returns records for the keys that differ.
fn alter_one(
    context: &DecisionContext<'_>,
    command: &AlterConfigs,
    alteration: &ConfigAlteration,
    policies: &mut PolicyEnforcer<'_>,
) -> Result<Vec<Record>, Refusal> {
    let resource = &alteration.resource;
    authorize(context, resource)?;
    let none = Arc::default();
    let before: &Overrides = context.image.configs.get(resource).unwrap_or(&none);
    let mut after = apply_change(resource, before, &alteration.change)?;
    if metadata::tiering::is_enabled(before, DISKLESS_ENABLE)
        && !matches!(alteration.change, ConfigChange::Incremental(_))
    {
        // A client that replaces all overrides may not know the one that the controller has added.
        after
            .entry(DISKLESS_ENABLE.to_owned())
            .or_insert_with(|| true.to_string());
    }
    if let ConfigResource::Topic(name) = resource {
        remote_log::drop_unfinalised_keys(context.image, &mut after)?;
        schema_registry::check_overrides(context.image, name, &mut after)?;
        gate::check_leader_rack(context.image, &mut after)?;
    }
    let changed: BTreeMap<&String, Option<&String>> = before
        .keys()
        .chain(after.keys())
        .filter(|key| before.get(*key) != after.get(*key))
        .map(|key| (key, after.get(key)))
        .collect();
    validate_min_isr_change(context.image, resource, &alteration.change, &changed)?;
    validate_cordon_change(context.image, resource, before, &after)?;
    if let Some((key, _)) = after.iter().find(|(_, value)| value.len() > VALUE_BYTES_MAX) {
        let reason = format!("{key}: the value must not exceed {VALUE_BYTES_MAX} bytes");
        return Err(Refusal::InvalidConfig(reason));
    }
    validate_configs(context, resource, &after, &alteration.change)?;
    check_resource_exists(context, command, resource)?;
    let mut records: Vec<Record> = changed
        .iter()
        .map(|(key, value)| Record::ConfigChanged {
            resource: resource.clone(),
            key: (*key).clone(),
            value: value.cloned(),
        })
        .collect();
    if let ConfigResource::Topic(name) = resource {
        records.extend(remote_log::alter_topic(context.image, name, before, &after)?);
    }
    if changed.keys().any(|key| *key == MIN_ISR_CONFIG) {
        records.extend(clear_elr_record(context.image, resource));
    }
    policies.admit_configs(resource, after)?;
    Ok(records)
}

/// Checks that the requester may alter the resource's configuration (R4.1).
fn authorize(context: &DecisionContext<'_>, resource: &ConfigResource) -> Result<(), Refusal> {
    let operation = Operation::AlterConfigs;
    match resource {
        ConfigResource::Topic(name) => context.authorize_topic(operation, name),
        ConfigResource::Group(name) if !context.is_authorized(operation, ResourceType::Group, name) => {
            Err(Refusal::GroupAuthorizationFailed {
                operation,
                name: name.clone(),
            })
        }
        ConfigResource::Group(_) => Ok(()),
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault | ConfigResource::ClientMetrics(_) => {
            context.authorize_cluster(operation)
        }
    }
}

/// Returns the overrides after the change.
fn apply_change(
    resource: &ConfigResource,
    before: &Overrides,
    change: &ConfigChange,
) -> Result<Overrides, Refusal> {
    let operations = match change {
        ConfigChange::Replace(pairs) => return Ok(pairs.iter().cloned().collect()),
        ConfigChange::Incremental(operations) => operations,
    };
    let mut after = before.clone();
    for (key, operation) in operations {
        match operation {
            ConfigOperation::Set(value) => {
                after.insert(key.clone(), value.clone());
            }
            ConfigOperation::Delete => {
                after.remove(key);
            }
            ConfigOperation::Append(items) => {
                let mut list = current_list(resource, before, key)?;
                // Use a set: a value may have ten thousand items, and a request a thousand such values.
                let mut current: BTreeSet<String> = list.iter().cloned().collect();
                list.extend(
                    split_list(items)
                        .into_iter()
                        .filter(|item| current.insert(item.clone())),
                );
                after.insert(key.clone(), list.join(","));
            }
            ConfigOperation::Subtract(items) => {
                let removed: BTreeSet<String> = split_list(items).into_iter().collect();
                let mut list = current_list(resource, before, key)?;
                list.retain(|item| !removed.contains(item));
                after.insert(key.clone(), list.join(","));
            }
        }
    }
    Ok(after)
}

/// Returns the resource's list for a key, or the default list. Only topic and broker lists can be appended to.
fn current_list(resource: &ConfigResource, before: &Overrides, key: &str) -> Result<Vec<String>, Refusal> {
    let scope = match resource {
        ConfigResource::Topic(_) => Some(Scope::Topic),
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => Some(Scope::Node),
        ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => None,
    };
    let definition = scope.and_then(|scope| catalogue().find(scope, key));
    let definition = definition.filter(|definition| definition.value_type == ValueType::List);
    let definition = definition.ok_or_else(|| {
        Refusal::InvalidConfig(format!(
            "cannot append to or subtract from {key:?}: it is not a list"
        ))
    })?;
    let text = before.get(key).cloned();
    let text = text
        .or_else(|| definition.default_value().text())
        .unwrap_or_default();
    Ok(if text.is_empty() {
        Vec::new()
    } else {
        split_list(&text)
    })
}

fn split_list(items: &str) -> Vec<String> {
    items.split(',').map(|item| item.trim().to_owned()).collect()
}

/// Enforces R3.36: with ELR enabled, all brokers share one `min.insync.replicas`, which is always stored in the
/// metadata.
fn validate_min_isr_change(
    image: &Image,
    resource: &ConfigResource,
    change: &ConfigChange,
    changed: &BTreeMap<&String, Option<&String>>,
) -> Result<(), Refusal> {
    if !is_elr_enabled(image) {
        return Ok(());
    }
    let sets_min_isr = match change {
        ConfigChange::Replace(pairs) => pairs.iter().any(|(key, _)| key == MIN_ISR_CONFIG),
        ConfigChange::Incremental(operations) => operations.iter().any(|(key, _)| key == MIN_ISR_CONFIG),
    };
    let is_deleted = changed
        .iter()
        .any(|(key, value)| *key == MIN_ISR_CONFIG && value.is_none());
    let problem = match resource {
        ConfigResource::Broker(_) if sets_min_isr || is_deleted => "cannot be set per broker",
        ConfigResource::ClusterDefault if is_deleted => "cannot be removed from the cluster-wide defaults",
        _ => return Ok(()),
    };
    Err(Refusal::InvalidConfig(format!(
        "{MIN_ISR_CONFIG} {problem} while eligible leader replicas are enabled"
    )))
}

/// Checks that the feature levels allow a change to the cordoned directories (R4.16).
fn validate_cordon_change(
    image: &Image,
    resource: &ConfigResource,
    before: &Overrides,
    after: &Overrides,
) -> Result<(), Refusal> {
    let is_new = matches!(resource, ConfigResource::Broker(_))
        && before.get(CORDONED_LOG_DIRS) != after.get(CORDONED_LOG_DIRS);
    if !is_new {
        return Ok(());
    }
    let required_levels = match after.get(CORDONED_LOG_DIRS).map(|given| given.trim()) {
        None | Some("") => return Ok(()),
        Some(ALL) => RequiredLevel::FOR_CORDONS,
        Some(_) => RequiredLevel::FOR_DIRECTORY_CORDONS,
    };
    gate::require_levels(image, required_levels)
        .map_err(|refusal| Refusal::InvalidConfig(refusal.to_string()))
}

fn validate_configs(
    context: &DecisionContext<'_>,
    resource: &ConfigResource,
    after: &Overrides,
    change: &ConfigChange,
) -> Result<(), Refusal> {
    match resource {
        ConfigResource::Topic(_) => {
            let pairs: Vec<(String, Option<String>)> = after
                .iter()
                .map(|(key, value)| (key.clone(), Some(value.clone())))
                .collect();
            validate_topic(&pairs, &context.settings.node)
                .map(drop)
                .map_err(|refusal| Refusal::InvalidConfig(refusal.to_string()))
        }
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => {
            // Existing overrides were valid when they were set, so validate only the keys in this request.
            let given: Vec<&String> = match change {
                ConfigChange::Replace(pairs) => pairs.iter().map(|(key, _)| key).collect(),
                ConfigChange::Incremental(operations) => operations.iter().map(|(key, _)| key).collect(),
            };
            given
                .into_iter()
                .filter_map(|key| after.get_key_value(key))
                .try_for_each(|(key, value)| validate_override(resource, key, value))
                .map_err(|refusal| Refusal::InvalidRequest(refusal.to_string()))
        }
        ConfigResource::Group(_) => validate_group(after, &context.settings.node)
            .map_err(|reason| Refusal::InvalidConfig(reason.to_string())),
        ConfigResource::ClientMetrics(_) => validate_subscription(after).map_err(|refusal| match refusal {
            SubscriptionRefusal::Request(reason) => Refusal::InvalidRequest(reason.to_string()),
            SubscriptionRefusal::Config(reason) => Refusal::InvalidConfig(reason.to_string()),
        }),
    }
}

/// Checks that the topic or node exists (R4.1).
fn check_resource_exists(
    context: &DecisionContext<'_>,
    command: &AlterConfigs,
    resource: &ConfigResource,
) -> Result<(), Refusal> {
    match resource {
        ConfigResource::Topic(name) if context.image.topic_by_name(name).is_none() => {
            Err(Refusal::UnknownTopic { name: name.clone() })
        }
        ConfigResource::Broker(broker)
            if !context.image.brokers.contains_key(broker)
                && !command.controllers.contains(&ControllerId(broker.0))
                && broker.0 != context.settings.node.node_id().0 =>
        {
            Err(Refusal::BrokerNotRegistered(*broker))
        }
        _ => Ok(()),
    }
}

/// Returns a record that clears the ELR. A replica that was eligible under one `min.insync.replicas` may lack records
/// committed under another (R3.34).
fn clear_elr_record(image: &Image, resource: &ConfigResource) -> Option<Record> {
    if !is_elr_enabled(image) {
        return None;
    }
    let topic = match resource {
        ConfigResource::Topic(name) => Some(image.topic_by_name(name)?.id),
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => None,
        ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => return None,
    };
    Some(Record::EligibleReplicasCleared { topic })
}

/// Returns the records that keep each lowered `min.insync.replicas` in force until the replicas have synced.
fn retention_records(image: &Image, records: &[Record]) -> Vec<Record> {
    let resources = records.iter().filter_map(|record| match record {
        Record::ConfigChanged { resource, key, .. } if key == MIN_ISR_CONFIG => Some(resource),
        _ => None,
    });
    let resources: Vec<&ConfigResource> = resources.collect();
    if resources.is_empty() || mutants::is_selected(Mutant::MinIsrLoweredAtOnce) {
        return Vec::new();
    }
    let after = image_after(image, records);
    resources
        .into_iter()
        .filter_map(|resource| min_isr::retention_record(image, &after, resource))
        .collect()
}

/// Returns elections, possibly unclean, for leaderless partitions that the new configuration allows.
fn election_records(context: &DecisionContext<'_>, records: &[Record]) -> Vec<Record> {
    let allows = |record: &Record| matches!(record, Record::ConfigChanged { key, .. } if key == UNCLEAN_LEADER_ELECTION_ENABLE);
    if !records.iter().any(allows) {
        return Vec::new();
    }
    broker_changes::elect_leaderless(&image_after(context.image, records), context.settings)
}
