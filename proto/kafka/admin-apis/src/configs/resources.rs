//! Config resources as requests name them, and the forwarding of config changes to the controller (R4.1, R4.2).
//!
//! This module must not validate a key or value that the controller can validate from the config catalogue.

use std::collections::{BTreeMap, BTreeSet};

use config::{cordoned_indexes, match_patterns};
use grpc::v1;
use grpc::v1::config_alteration::Wish;
use ids::BrokerId;
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::ConfigResource;
use metadata::security::{self, CLUSTER_NAME, ResourceType};
use observe::log_level;
use wire::ErrorCode;

use super::{threads, tiering_defaults};
use crate::context::AdminContext;
use crate::context::NodeRole;
use crate::errors;
use crate::topic_names;

/// A topic, by name.
pub const TOPIC: i8 = 2;
/// A broker, by ID. An empty name means all brokers.
pub const BROKER: i8 = 4;
/// The loggers of a broker, by ID.
pub const LOGGER: i8 = 8;
/// A client metrics subscription.
pub const CLIENT_METRICS: i8 = 16;
/// A group.
pub const GROUP: i8 = 32;
/// All resource types.
pub const RESOURCE_TYPES: [i8; 5] = [TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP];

/// The maximum wait for this node's metadata to show the change. These requests have no timeout.
const METADATA_WAIT_TIMEOUT_MS: i32 = 10_000;

/// A small compile limit, because only the syntax of a pattern is checked.
const PATTERN_BYTES_MAX: usize = 1024;

/// The error for one resource.
#[derive(Clone, Debug)]
pub struct ResourceError {
    pub code: ErrorCode,
    pub message: Option<String>,
}

impl ResourceError {
    /// Creates an error with a message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> ResourceError {
        ResourceError {
            code,
            message: Some(message.into()),
        }
    }

    /// Creates an INVALID_REQUEST error.
    pub fn invalid(message: impl Into<String>) -> ResourceError {
        ResourceError::new(ErrorCode::INVALID_REQUEST, message)
    }

    /// Converts a result to a response's error code and message.
    pub fn code_and_message(result: Result<(), ResourceError>) -> (ErrorCode, Option<String>) {
        match result {
            Ok(()) => (ErrorCode::NONE, None),
            Err(rejected) => (rejected.code, rejected.message),
        }
    }
}

/// Parses a request's entry for each key, in order. Rejects a repeated key (R4.10).
pub fn parse_by_key<'a, C, T>(
    configs: &'a [C],
    name: impl Fn(&'a C) -> &'a String,
    read: impl Fn(&'a C) -> Result<T, ResourceError>,
) -> Result<Vec<(String, T)>, ResourceError> {
    let mut seen = BTreeSet::new();
    let keyed = configs.iter().map(|config| {
        let key = name(config);
        if seen.insert(key) {
            Ok((key.clone(), read(config)?))
        } else {
            Err(ResourceError::invalid(format!("{key:?} is given more than once")))
        }
    });
    keyed.collect()
}

/// Returns the value, or an error if it is null.
pub fn require_value(key: &str, value: Option<&String>) -> Result<String, ResourceError> {
    let value = value.cloned();
    value.ok_or_else(|| ResourceError::invalid(format!("{key:?} has no value")))
}

/// Authorizes an operation on a resource. Resources other than topics and groups are authorized against the cluster.
///
/// # Errors
/// The authorization error of the resource type.
pub fn authorize_resource(
    ctx: &impl AdminContext,
    operation: security::Operation,
    kind: i8,
    name: &str,
) -> Result<(), ResourceError> {
    let (resource_type, name, code) = match kind {
        TOPIC => (ResourceType::Topic, name, ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        GROUP => (ResourceType::Group, name, ErrorCode::GROUP_AUTHORIZATION_FAILED),
        _ => (
            ResourceType::Cluster,
            CLUSTER_NAME,
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        ),
    };
    if ctx.authorize(operation, resource_type, name) {
        Ok(())
    } else {
        Err(ResourceError::new(
            code,
            format!("not authorized for operation {operation}"),
        ))
    }
}

/// One resource of a request.
pub struct RequestedResource<'a> {
    pub kind: i8,
    pub name: &'a str,
    /// The change, or the error from parsing it.
    pub change: Result<ConfigChange, ResourceError>,
}

/// A change to one resource.
pub enum ConfigChange {
    /// Replaces all overrides.
    Replace(Vec<(String, String)>),
    /// Changes only the listed keys.
    Incremental(Vec<(String, AlterConfigOp)>),
}

impl ConfigChange {
    /// Returns the keys with their set or appended values.
    fn new_values(&self) -> Box<dyn Iterator<Item = (&String, &String)> + Send + '_> {
        match self {
            Self::Replace(pairs) => Box::new(pairs.iter().map(|(key, value)| (key, value))),
            Self::Incremental(operations) => {
                Box::new(operations.iter().filter_map(|(key, operation)| match operation {
                    AlterConfigOp::Set(value) | AlterConfigOp::Append(value) => Some((key, value)),
                    AlterConfigOp::Delete | AlterConfigOp::Subtract(_) => None,
                }))
            }
        }
    }
}

/// An operation on the value of one key.
pub enum AlterConfigOp {
    Set(String),
    /// Removes the override.
    Delete,
    /// Adds items to a list.
    Append(String),
    /// Removes items from a list.
    Subtract(String),
}

/// Alters resources and returns one result each, in request order.
pub async fn alter(
    ctx: &impl AdminContext,
    requested: Vec<RequestedResource<'_>>,
    validate_only: bool,
) -> Vec<Result<(), ResourceError>> {
    let mut counts: BTreeMap<(i8, &str), usize> = BTreeMap::new();
    for entry in &requested {
        *counts.entry((entry.kind, entry.name)).or_default() += 1;
    }
    let mut results = Vec::new();
    let mut forwarded = Vec::new();
    for (index, entry) in requested.into_iter().enumerate() {
        let is_repeated = counts[&(entry.kind, entry.name)] > 1;
        let validated = if is_repeated {
            Err(ResourceError::invalid(
                "the request lists the resource more than once",
            ))
        } else {
            validate_resource(ctx, entry, validate_only)
        };
        results.push(match validated {
            Ok(Some(alteration)) => {
                forwarded.push((index, alteration));
                Ok(())
            }
            Ok(None) => Ok(()),
            Err(rejected) => Err(rejected),
        });
    }
    if forwarded.is_empty() {
        return results;
    }
    let (indexes, resources): (Vec<usize>, Vec<v1::ConfigAlteration>) = forwarded.into_iter().unzip();
    let responses = forward(ctx, resources, validate_only).await;
    for (index, response) in indexes.into_iter().zip(responses) {
        results[index] = response;
    }
    results
}

/// Validates a resource. Returns the change to forward, or `None` if this node has applied it.
fn validate_resource(
    ctx: &impl AdminContext,
    requested: RequestedResource<'_>,
    validate_only: bool,
) -> Result<Option<v1::ConfigAlteration>, ResourceError> {
    if [BROKER, LOGGER, CLIENT_METRICS].contains(&requested.kind) {
        // The controller authorizes the other types; these are processed here first.
        authorize_resource(
            ctx,
            security::Operation::AlterConfigs,
            requested.kind,
            requested.name,
        )?;
    }
    let resource = match requested.kind {
        TOPIC if requested.name.is_empty() => {
            return Err(ResourceError::invalid("the topic name must not be empty"));
        }
        TOPIC if !topic_names::is_valid(requested.name) => {
            let code = ErrorCode::INVALID_TOPIC_EXCEPTION;
            return Err(ResourceError::new(code, "invalid topic name"));
        }
        TOPIC => ConfigResource::Topic(requested.name.to_owned()),
        BROKER if requested.name.is_empty() => ConfigResource::ClusterDefault,
        BROKER => ConfigResource::Broker(match ctx.node().role {
            NodeRole::Broker { .. } => require_local_node(ctx, requested.name)?,
            // A broker that cannot start with its dynamic config must be repairable through a controller.
            NodeRole::Controller => parse_node_id(requested.name)?,
        }),
        LOGGER => {
            require_local_node(ctx, requested.name)?;
            return alter_loggers(requested.change?, validate_only).map(|()| None);
        }
        CLIENT_METRICS | GROUP if requested.name.is_empty() => {
            return Err(ResourceError::invalid("the resource name must not be empty"));
        }
        CLIENT_METRICS => ConfigResource::ClientMetrics(requested.name.to_owned()),
        GROUP => ConfigResource::Group(requested.name.to_owned()),
        invalid => {
            return Err(ResourceError::invalid(format!("unknown resource type {invalid}")));
        }
    };
    let change = requested.change?;
    for (key, value) in change.new_values() {
        validate_locally(ctx, &resource, key, value)?;
    }
    if requested.kind == BROKER && matches!(ctx.node().role, NodeRole::Broker { .. }) {
        let changed = changed_overrides(ctx.image().configs.get(&resource).map(AsRef::as_ref), &change);
        tiering_defaults::validate_change(ctx, &resource, &changed)
            .map_err(|reason| ResourceError::invalid(reason.to_string()))?;
    }
    Ok(Some(v1::ConfigAlteration {
        resource: Some((&resource).into()),
        wish: Some(to_proto_change(change)),
    }))
}

/// Validates what the controller cannot: directory names, thread counts and regular expressions.
fn validate_locally(
    ctx: &impl AdminContext,
    resource: &ConfigResource,
    key: &str,
    value: &str,
) -> Result<(), ResourceError> {
    match (resource, ctx.node().role) {
        (ConfigResource::Broker(id), NodeRole::Controller)
            if key == CORDONED_LOG_DIRS && adds_cordon(ctx.image().config(resource, key), value) =>
        {
            Err(ResourceError::new(
                ErrorCode::INVALID_CONFIG,
                format!(
                    "only broker {id} can validate a new directory in {key}; send the request to that broker"
                ),
            ))
        }
        (ConfigResource::Broker(_), NodeRole::Broker { log_dirs }) if key == CORDONED_LOG_DIRS => {
            let indexes = cordoned_indexes(value, log_dirs);
            indexes
                .map(drop)
                .map_err(|reason| ResourceError::invalid(reason.to_string()))
        }
        (ConfigResource::Broker(_) | ConfigResource::ClusterDefault, NodeRole::Broker { .. }) => {
            threads::validate_thread_count_change(ctx, resource, key, value).map_err(ResourceError::invalid)
        }
        (ConfigResource::ClientMetrics(_), _) => match_patterns(key, value).try_for_each(|pattern| {
            let built = regex::RegexBuilder::new(pattern)
                .size_limit(PATTERN_BYTES_MAX)
                .build();
            let reason = || format!("match: {pattern:?} is not a valid regular expression");
            match built {
                // The syntax is valid. Brokers compile the pattern with a larger limit.
                Ok(_) | Err(regex::Error::CompiledTooBig(_)) => Ok(()),
                Err(_) => Err(ResourceError::new(ErrorCode::INVALID_CONFIG, reason())),
            }
        }),
        _ => Ok(()),
    }
}

/// Returns true if `value` names a directory that the current value does not (R4.16).
fn adds_cordon(current: Option<&str>, value: &str) -> bool {
    let cordoned: Vec<&str> = current.unwrap_or_default().split(',').map(str::trim).collect();
    value
        .split(',')
        .map(str::trim)
        .any(|directory| !directory.is_empty() && !cordoned.contains(&directory))
}

/// Requires `name` to be this node's ID, because only a node knows its own static config and loggers.
pub(super) fn require_local_node(ctx: &impl AdminContext, name: &str) -> Result<BrokerId, ResourceError> {
    let id = parse_node_id(name)?;
    let node = ctx.node();
    if id == node.id {
        return Ok(id);
    }
    Err(ResourceError::invalid(match node.role {
        NodeRole::Broker { .. } => format!("this is broker {}; send the request to broker {id}", node.id),
        NodeRole::Controller => format!("this is controller {}; send the request to node {id}", node.id),
    }))
}

fn parse_node_id(name: &str) -> Result<BrokerId, ResourceError> {
    let invalid = |_| ResourceError::invalid("the name of a broker resource must be a numeric broker ID");
    name.parse().map(BrokerId).map_err(invalid)
}

fn to_proto_change(change: ConfigChange) -> Wish {
    use v1::config_operation::Operation as WireOperation;
    match change {
        ConfigChange::Replace(pairs) => Wish::Replace(v1::ConfigEntries {
            entries: pairs
                .into_iter()
                .map(|(key, value)| v1::ConfigEntry {
                    key,
                    value: Some(value),
                })
                .collect(),
        }),
        ConfigChange::Incremental(operations) => Wish::Adjust(v1::ConfigOperations {
            operations: operations
                .into_iter()
                .map(|(key, operation)| v1::ConfigOperation {
                    key,
                    operation: Some(match operation {
                        AlterConfigOp::Set(value) => WireOperation::Set(value),
                        AlterConfigOp::Delete => WireOperation::Delete(true),
                        AlterConfigOp::Append(items) => WireOperation::Append(items),
                        AlterConfigOp::Subtract(items) => WireOperation::Subtract(items),
                    }),
                })
                .collect(),
        }),
    }
}

async fn forward(
    ctx: &impl AdminContext,
    resources: Vec<v1::ConfigAlteration>,
    validate_only: bool,
) -> Vec<Result<(), ResourceError>> {
    let count = resources.len();
    let command = v1::AlterConfigsRequest {
        caller: Some(ctx.caller()),
        resources,
        validate_only,
    };
    let reply = match ctx.forward_with_default_timeout(command).await {
        Ok(reply) => reply,
        Err(error) => {
            let code = errors::code_for_forward_error(error);
            return vec![Err(ResourceError::new(code, error.to_string())); count];
        }
    };
    let to_error = |refusal: &v1::Refusal| {
        Err(ResourceError::new(
            errors::code_for_refusal(refusal),
            &refusal.message,
        ))
    };
    if let Some(refusal) = &reply.refusal {
        return vec![to_error(refusal); count];
    }
    if !validate_only {
        ctx.wait_until_visible(reply.visible_at, METADATA_WAIT_TIMEOUT_MS)
            .await;
    }
    let results = reply
        .resources
        .iter()
        .map(|result| result.refused.as_ref().map_or(Ok(()), to_error));
    let missing = Err(ResourceError::new(
        errors::HANDLER_PANICKED,
        "the controller sent no result",
    ));
    results.chain(std::iter::repeat(missing)).take(count).collect()
}

/// Changes the level of the process's only logger until the process exits.
fn alter_loggers(change: ConfigChange, validate_only: bool) -> Result<(), ResourceError> {
    let operations = match change {
        ConfigChange::Replace(pairs) => pairs
            .into_iter()
            .map(|(logger, level)| (logger, AlterConfigOp::Set(level)))
            .collect(),
        ConfigChange::Incremental(operations) => operations,
    };
    let invalid = |message: String| ResourceError::new(ErrorCode::INVALID_CONFIG, message);
    let mut requested = None;
    for (logger, operation) in operations {
        let is_root = logger == log_level::ROOT;
        match operation {
            AlterConfigOp::Append(_) | AlterConfigOp::Subtract(_) => {
                return Err(ResourceError::invalid(
                    "APPEND and SUBTRACT are not supported for log levels",
                ));
            }
            _ if !is_root => return Err(invalid(format!("unknown logger {logger:?}"))),
            AlterConfigOp::Delete => {
                return Err(ResourceError::invalid(
                    "cannot delete the level of the root logger",
                ));
            }
            AlterConfigOp::Set(level) => {
                let level = log_level::parse(&level)
                    .ok_or_else(|| invalid(format!("{level:?} is not a valid log level")))?;
                requested = Some(level);
            }
        }
    }
    match requested {
        Some(level) if !validate_only => {
            log_level::set(level).map_err(|reason| ResourceError::new(errors::HANDLER_PANICKED, reason))
        }
        _ => Ok(()),
    }
}

/// Returns the overrides after a change, except for operations on lists.
fn changed_overrides(
    current: Option<&BTreeMap<String, String>>,
    change: &ConfigChange,
) -> BTreeMap<String, String> {
    let operations = match change {
        ConfigChange::Replace(pairs) => return pairs.iter().cloned().collect(),
        ConfigChange::Incremental(operations) => operations,
    };
    let mut overrides = current.cloned().unwrap_or_default();
    for (key, operation) in operations {
        match operation {
            AlterConfigOp::Set(value) => {
                overrides.insert(key.clone(), value.clone());
            }
            AlterConfigOp::Delete => {
                overrides.remove(key);
            }
            AlterConfigOp::Append(_) | AlterConfigOp::Subtract(_) => {}
        }
    }
    overrides
}
