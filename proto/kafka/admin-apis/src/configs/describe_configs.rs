//! DescribeConfigs for topics, this node, the cluster-wide broker default, groups and client metrics subscriptions,
//! all from the config catalogue (D-8, R4.20 to R4.23).
//!
//! This module must not know individual keys.

use std::collections::{BTreeMap, BTreeSet};

use config::{
    ConfigDescription, ConfigLayer, ConfigLayers, ConfigSource, ValueType, describe_broker,
    describe_cluster_default, describe_group, describe_subscription, describe_topic,
};
use metadata::record::ConfigResource;
use metadata::security::Operation;
use observe::log_level;
use wire::ErrorCode;
use wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResponse,
    DescribeConfigsResult, DescribeConfigsSynonym,
};

use super::resources::{self, BROKER, GROUP, LOGGER, RESOURCE_TYPES, ResourceError, TOPIC};
use crate::context::{AdminContext, ErrorResponse};
use crate::topic_names;

/// The config source reported for a logger's level.
const LOGGER_SOURCE: i8 = 6;

/// The maximum number of times one resource is described in a response, so that a small request cannot repeat the work
/// ten thousand times.
const REPEATED_MAX: usize = 16;

/// Handles the request on a blocking thread, because describing all topics of a large cluster is slow.
pub async fn handle(ctx: impl AdminContext, request: DescribeConfigsRequest) -> DescribeConfigsResponse {
    task::run_blocking(move || describe(&ctx, &request)).await
}

fn describe(ctx: &impl AdminContext, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
    // An unknown resource type fails the whole request.
    let unknown = |resource: &DescribeConfigsResource| !RESOURCE_TYPES.contains(&resource.resource_type);
    if let Some(other) = request.resources.iter().find(|resource| unknown(resource)) {
        let message = format!("unknown resource type {}", other.resource_type);
        let results = request
            .resources
            .iter()
            .map(|resource| error_result(resource, ResourceError::invalid(message.as_str())))
            .collect();
        return DescribeConfigsResponse {
            results,
            ..Default::default()
        };
    }
    let mut named: BTreeMap<(i8, String), usize> = BTreeMap::new();
    let mut describe_limited = |resource: &DescribeConfigsResource| {
        let count = named
            .entry((resource.resource_type, resource.resource_name.clone()))
            .or_default();
        *count += 1;
        if *count > REPEATED_MAX {
            let reason = format!("the request lists the resource more than {REPEATED_MAX} times");
            return Err(ResourceError::invalid(reason));
        }
        describe_resource(ctx, resource)
    };
    let results = request
        .resources
        .iter()
        .map(|resource| match describe_limited(resource) {
            Ok(_) if resource.resource_type == LOGGER => describe_loggers(resource),
            Ok(configs) => DescribeConfigsResult {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                configs: filter_by_keys(configs, resource.configuration_keys.as_deref())
                    .map(|config| to_response(config, request))
                    .collect(),
                ..Default::default()
            },
            Err(rejected) => error_result(resource, rejected),
        })
        .collect();
    DescribeConfigsResponse {
        results,
        ..Default::default()
    }
}

fn describe_resource(
    ctx: &impl AdminContext,
    resource: &DescribeConfigsResource,
) -> Result<Vec<ConfigDescription>, ResourceError> {
    let kind = resource.resource_type;
    let name = resource.resource_name.as_str();
    resources::authorize_resource(ctx, Operation::DescribeConfigs, kind, name)?;
    let overrides = |resource: &ConfigResource| ctx.image().configs.get(resource).map(AsRef::as_ref);
    let broker_config = overrides(&ConfigResource::Broker(ctx.node().id));
    let cluster: Option<&BTreeMap<String, String>> = overrides(&ConfigResource::ClusterDefault);
    match kind {
        TOPIC => {
            if !topic_names::is_valid(name) {
                let message = Some("invalid topic name".to_owned());
                return Err(ResourceError {
                    code: ErrorCode::INVALID_TOPIC_EXCEPTION,
                    message,
                });
            }
            if ctx.image().topic_by_name(name).is_none() {
                return Err(ResourceError {
                    code: ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                    message: None,
                });
            }
            let topic = overrides(&ConfigResource::Topic(name.to_owned()));
            let layers = ConfigLayers {
                topic: &topic,
                node_dynamic: &broker_config,
                cluster: &cluster,
                node: ctx.node().config,
            };
            Ok(describe_topic(&layers))
        }
        BROKER if name.is_empty() => Ok(describe_cluster_default(&cluster as &dyn ConfigLayer)),
        BROKER => resources::require_local_node(ctx, name)
            .map(|_| describe_broker(ctx.node().config, &broker_config, &cluster)),
        LOGGER => resources::require_local_node(ctx, name).map(|_| Vec::new()),
        _ if name.is_empty() => Err(ResourceError::invalid("the resource name must not be empty")),
        GROUP => Ok(describe_group(
            &overrides(&ConfigResource::Group(name.to_owned())),
            &ConfigLayers {
                topic: &(),
                node_dynamic: &broker_config,
                cluster: &cluster,
                node: ctx.node().config,
            },
        )),
        _ => Ok(describe_subscription(&overrides(&ConfigResource::ClientMetrics(
            name.to_owned(),
        )))),
    }
}

/// Describes the process's single log level under the name of Kafka's root logger.
fn describe_loggers(resource: &DescribeConfigsResource) -> DescribeConfigsResult {
    let root = DescribeConfigsResourceResult {
        name: log_level::ROOT.to_owned(),
        value: Some(log_level::current()),
        config_source: LOGGER_SOURCE,
        ..Default::default()
    };
    let keys = resource.configuration_keys.as_deref().unwrap_or_default();
    let is_requested = keys.is_empty() || keys.contains(&root.name);
    DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        configs: if is_requested { vec![root] } else { Vec::new() },
        ..Default::default()
    }
}

/// Keeps the requested keys, or all if none are requested.
fn filter_by_keys(
    configs: Vec<ConfigDescription>,
    keys: Option<&[String]>,
) -> impl Iterator<Item = ConfigDescription> {
    let keys: Option<BTreeSet<String>> = keys
        .filter(|keys| !keys.is_empty())
        .map(|keys| keys.iter().cloned().collect());
    configs
        .into_iter()
        .filter(move |config| keys.as_ref().is_none_or(|keys| keys.contains(&config.name)))
}

fn to_response(config: ConfigDescription, request: &DescribeConfigsRequest) -> DescribeConfigsResourceResult {
    let synonym = |synonym: config::Synonym| DescribeConfigsSynonym {
        name: synonym.name,
        value: synonym.value,
        source: synonym.source.code(),
    };
    DescribeConfigsResourceResult {
        synonyms: if request.include_synonyms {
            config.synonyms.into_iter().map(synonym).collect()
        } else {
            Vec::new()
        },
        documentation: request
            .include_documentation
            .then(|| config.documentation.to_owned()),
        name: config.name,
        value: config.value,
        read_only: config.read_only,
        config_source: ConfigSource::code(config.source),
        is_sensitive: config.sensitive,
        config_type: config.value_type.map_or(0, ValueType::code),
    }
}

fn error_result(resource: &DescribeConfigsResource, rejected: ResourceError) -> DescribeConfigsResult {
    DescribeConfigsResult {
        error_code: rejected.code,
        error_message: Some(rejected.message.unwrap_or_default()),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        ..Default::default()
    }
}

fn error_response(request: &DescribeConfigsRequest, code: ErrorCode) -> DescribeConfigsResponse {
    let entry = |resource| error_result(resource, ResourceError { code, message: None });
    DescribeConfigsResponse {
        results: request.resources.iter().map(entry).collect(),
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for DescribeConfigsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<DescribeConfigsResponse> {
        Some(error_response(self, code))
    }
}
