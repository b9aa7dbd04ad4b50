//! Configurable resources as requests name them, and the way of an alteration to the controller (R4.1, R4.2).
//!
//! Must not: judge a key or a value that the controller can, by the one catalogue.

use std::collections::{BTreeMap, BTreeSet};

use ids::BrokerId;
use metadata::config::{cordoned_indexes, match_patterns};
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::ConfigResource;
use metadata::security::{self, CLUSTER_NAME, ResourceType};
use millrace_proto::v1;
use millrace_proto::v1::config_alteration::Wish;
use wire::ErrorCode;

use super::threads;
use crate::errors;
use crate::handlers::context::RequestContext;
use crate::handlers::topic_names;
use crate::log_level;

/// A topic, by name.
pub const TOPIC: i8 = 2;
/// A broker, by number; every broker where there is no name.
pub const BROKER: i8 = 4;
/// The loggers of a broker, by number.
pub const LOGGER: i8 = 8;
/// A subscription of client metrics.
pub const CLIENT_METRICS: i8 = 16;
/// A group.
pub const GROUP: i8 = 32;
/// All types that there are.
pub const RESOURCE_TYPES: [i8; 5] = [TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP];

/// How long the answer waits for this broker's own image, where the request names no time.
const METADATA_WAIT_TIMEOUT_MS: i32 = 10_000;

/// Only the syntax of a pattern is of interest.
const PATTERN_BYTES_MAX: usize = 1024;

/// Why something about a resource is refused.
#[derive(Clone, Debug)]
pub struct ResourceError {
    /// The code.
    pub code: ErrorCode,
    /// What goes with it.
    pub message: Option<String>,
}

impl ResourceError {
    /// A refusal that says why.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> ResourceError {
        ResourceError {
            code,
            message: Some(message.into()),
        }
    }

    /// The request means nothing.
    pub fn invalid(message: impl Into<String>) -> ResourceError {
        ResourceError::new(ErrorCode::INVALID_REQUEST, message)
    }

    /// Code and message of an answer.
    pub fn code_and_message(result: Result<(), ResourceError>) -> (ErrorCode, Option<String>) {
        match result {
            Ok(()) => (ErrorCode::NONE, None),
            Err(rejected) => (rejected.code, rejected.message),
        }
    }
}

/// What a request asks of each key, in its order. No key may be given more than once (R4.10).
pub fn parse_by_key<'a, C, T>(
    configs: &'a [C],
    name: impl Fn(&'a C) -> &'a String,
    read: impl Fn(&'a C) -> Result<T, ResourceError>,
) -> Result<Vec<(String, T)>, ResourceError> {
    let mut seen = BTreeSet::new();
    let keyed = configs.iter().map(|config| {
        let key = name(config);
        match seen.insert(key) {
            true => Ok((key.clone(), read(config)?)),
            false => Err(ResourceError::invalid(format!("{key:?} is given more than once"))),
        }
    });
    keyed.collect()
}

/// Refuses a key that needs a value and has none.
pub fn require_value(key: &str, value: Option<&String>) -> Result<String, ResourceError> {
    let value = value.cloned();
    value.ok_or_else(|| ResourceError::invalid(format!("{key:?} has no value")))
}

/// Whether the client may do something to a resource: those that are no topics and no groups are the cluster's.
///
/// # Errors
/// The refusal of its kind.
pub fn authorize_resource(
    ctx: &RequestContext,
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
    match ctx.authorize(operation, resource_type, name) {
        true => Ok(()),
        false => Err(ResourceError::new(
            code,
            format!("not authorized for operation {operation}"),
        )),
    }
}

/// One resource of a request.
pub struct RequestedResource<'a> {
    /// Its type.
    pub kind: i8,
    /// Its name.
    pub name: &'a str,
    /// What is to change, or why that cannot even be read.
    pub change: Result<ConfigChange, ResourceError>,
}

/// What is to change about one resource.
pub enum ConfigChange {
    /// These and no others from now on.
    Replace(Vec<(String, String)>),
    /// The others stay.
    Incremental(Vec<(String, AlterConfigOp)>),
}

impl ConfigChange {
    /// Keys with what they become, or what is added to them.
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

/// What happens to the value of one key.
pub enum AlterConfigOp {
    /// It becomes this.
    Set(String),
    /// It is not overridden any more.
    Delete,
    /// These are added.
    Append(String),
    /// These are taken out.
    Subtract(String),
}

/// Alters resources; one result each, in the order of the request.
pub async fn alter(
    ctx: &RequestContext,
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
        let validated = match is_repeated {
            true => Err(ResourceError::invalid(
                "the request lists the resource more than once",
            )),
            false => validate_resource(ctx, entry, validate_only),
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

/// What is to be forwarded; nothing where this broker has dealt with it.
fn validate_resource(
    ctx: &RequestContext,
    requested: RequestedResource<'_>,
    validate_only: bool,
) -> Result<Option<v1::ConfigAlteration>, ResourceError> {
    if [BROKER, LOGGER, CLIENT_METRICS].contains(&requested.kind) {
        // Of other resources the controller knows who may alter them; these are judged here first.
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
        BROKER => ConfigResource::Broker(require_local_broker(ctx, requested.name)?),
        LOGGER => {
            require_local_broker(ctx, requested.name)?;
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
    Ok(Some(v1::ConfigAlteration {
        resource: Some((&resource).into()),
        wish: Some(to_proto_change(change)),
    }))
}

/// What the controller cannot judge: names of directories, numbers of threads, and regular expressions.
fn validate_locally(
    ctx: &RequestContext,
    resource: &ConfigResource,
    key: &str,
    value: &str,
) -> Result<(), ResourceError> {
    match resource {
        ConfigResource::Broker(_) if key == CORDONED_LOG_DIRS => {
            let indexes = cordoned_indexes(value, &ctx.node.settings.log_dirs);
            indexes
                .map(drop)
                .map_err(|reason| ResourceError::invalid(reason.to_string()))
        }
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => {
            threads::validate_thread_count_change(ctx, resource, key, value).map_err(ResourceError::invalid)
        }
        ConfigResource::ClientMetrics(_) => match_patterns(key, value).try_for_each(|pattern| {
            let built = regex::RegexBuilder::new(pattern)
                .size_limit(PATTERN_BYTES_MAX)
                .build();
            let reason = || format!("match: {pattern:?} is not a valid regular expression");
            match built {
                // It is sound, and nothing runs it.
                Ok(_) | Err(regex::Error::CompiledTooBig(_)) => Ok(()),
                Err(_) => Err(ResourceError::new(ErrorCode::INVALID_CONFIG, reason())),
            }
        }),
        _ => Ok(()),
    }
}

/// A broker is asked of itself: its own values are checked where they will hold.
fn require_local_broker(ctx: &RequestContext, name: &str) -> Result<BrokerId, ResourceError> {
    match name.parse().map(BrokerId) {
        Ok(id) if id == ctx.node.id => Ok(id),
        Ok(id) => Err(ResourceError::invalid(format!(
            "this is broker {}; send the request to broker {id}",
            ctx.node.id
        ))),
        Err(_) => Err(ResourceError::invalid(
            "the name of a broker resource must be a numeric broker ID",
        )),
    }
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
    ctx: &RequestContext,
    resources: Vec<v1::ConfigAlteration>,
    validate_only: bool,
) -> Vec<Result<(), ResourceError>> {
    let count = resources.len();
    let command = v1::AlterConfigsRequest {
        caller: Some(ctx.caller()),
        resources,
        validate_only,
    };
    let reply = match ctx.node.forward_with_default_timeout(command).await {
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
        ctx.node
            .wait_until_visible(reply.visible_at, METADATA_WAIT_TIMEOUT_MS)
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

/// Levels of the loggers of this process, of which there is one. They hold until it ends.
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
