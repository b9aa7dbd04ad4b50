//! ApiVersions: the supported APIs and the cluster's finalized features.
//!
//! This module must not advertise an API without a handler.

use std::ops::RangeInclusive;

use config::{NodeConfig, keys};
use ids::BrokerId;
use wire::messages::api_versions::{
    ApiVersionRange, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use wire::{ApiKey, ApiVersion, Encoded, ErrorCode, Message as _, Reader, RequestHeader};

use crate::context::NodeRole;
use crate::context::{AdminContext, ErrorResponse};
use crate::response::encode;

/// First version that carries the client's name, tagged fields and features.
const CLIENT_SOFTWARE_MIN_VERSION: i16 = 3;
/// First version whose clients can read a feature that begins at level 0.
const FEATURE_LEVEL_0_MIN_VERSION: i16 = 4;
/// First version that carries the cluster and node that the client expects.
const TARGET_NODE_MIN_VERSION: i16 = 5;

/// Responds to an undecoded request of any version. Returns `None` if the request is malformed.
pub fn respond(
    ctx: &impl AdminContext,
    header: &RequestHeader,
    mut body: Reader,
    served: impl Iterator<Item = ApiKey>,
) -> Option<Encoded> {
    let version = header.api_version;
    if !supported_versions(ApiKey::ApiVersions, ctx.node().config).contains(&version) {
        return encode(header, ApiVersion(0), &unsupported_version_response());
    }
    let request = ApiVersionsRequest::decode(version, &mut body).ok()?;
    encode(header, version, &handle(ctx, &request, served))
}

/// Handles a request in a supported version. `served` lists every API that has a handler, in key order.
pub fn handle(
    ctx: &impl AdminContext,
    request: &ApiVersionsRequest,
    served: impl Iterator<Item = ApiKey>,
) -> ApiVersionsResponse {
    let version = ctx.version().0;
    if version >= CLIENT_SOFTWARE_MIN_VERSION
        && !(is_valid_software_name(&request.client_software_name)
            && is_valid_software_name(&request.client_software_version))
    {
        return error_response(ErrorCode::INVALID_REQUEST);
    }
    if version >= TARGET_NODE_MIN_VERSION {
        if request.cluster_id.is_some() != (request.node_id != -1) {
            return error_response(ErrorCode::INVALID_REQUEST);
        }
        // Kafka's controllers accept any cluster and node.
        if let (Some(cluster), NodeRole::Broker { .. }) = (&request.cluster_id, ctx.node().role)
            && (cluster != ctx.cluster_id() || request.node_id != ctx.node().id.0)
        {
            return error_response(ErrorCode::REBOOTSTRAP_REQUIRED);
        }
    }
    if version >= CLIENT_SOFTWARE_MIN_VERSION {
        ctx.set_client_software(&request.client_software_name, &request.client_software_version);
    }
    // Stock tools print the keys that they do not know.
    let served = served.filter(|api| request.include_private_apis || !api.is_private());
    let id = BrokerId(ctx.node().id.0);
    let names_process = request.include_private_apis && matches!(ctx.node().role, NodeRole::Broker { .. });
    let registration = ctx.image().brokers.get(&id).filter(|_| names_process);
    ApiVersionsResponse {
        broker_id: registration.map_or(-1, |_| id.0),
        broker_epoch: registration.map_or(-1, |broker| broker.epoch.0),
        api_keys: version_ranges(served, |api| supported_versions(api, ctx.node().config)),
        supported_features: supported_features(ctx),
        finalized_features_epoch: ctx.image().next_offset.0 - 1,
        finalized_features: finalized_features(ctx),
        ..Default::default()
    }
}

/// Returns the version 0 response to an unsupported version, which lists the versions to retry with.
pub fn unsupported_version_response() -> ApiVersionsResponse {
    let versions = ApiKey::ApiVersions.versions();
    ApiVersionsResponse {
        error_code: ErrorCode::UNSUPPORTED_VERSION,
        api_keys: vec![ApiVersionRange {
            api_key: ApiKey::ApiVersions.code(),
            min_version: versions.start().0,
            max_version: versions.end().0,
        }],
        ..Default::default()
    }
}

/// Returns a response that advertises only ApiVersions.
pub fn api_versions_only_response() -> ApiVersionsResponse {
    ApiVersionsResponse {
        api_keys: version_ranges([ApiKey::ApiVersions].into_iter(), ApiKey::stable_versions),
        ..Default::default()
    }
}

/// Returns the versions of an API that this node supports.
pub fn supported_versions(api: ApiKey, config: &NodeConfig) -> RangeInclusive<ApiVersion> {
    let stable = api.stable_versions();
    let all = api.versions();
    if stable != all && config.get(keys::UNSTABLE_API_VERSIONS_ENABLE) {
        all
    } else {
        stable
    }
}

/// Returns the advertised version range of each served API.
pub fn version_ranges(
    served: impl Iterator<Item = ApiKey>,
    versions: impl Fn(ApiKey) -> RangeInclusive<ApiVersion>,
) -> Vec<ApiVersionRange> {
    served
        .map(|api| {
            let versions = versions(api);
            // Released librdkafka enables compression only if Produce v0 is advertised; v0 to v2 are still rejected
            //
            let min_version = if api == ApiKey::Produce {
                0
            } else {
                versions.start().0
            };
            ApiVersionRange {
                api_key: api.code(),
                min_version,
                max_version: versions.end().0,
            }
        })
        .collect()
}

fn supported_features(ctx: &impl AdminContext) -> Vec<SupportedFeatureKey> {
    metadata::feature::supported_features()
        .into_iter()
        .filter(|(_, levels)| levels.min != 0 || ctx.version().0 >= FEATURE_LEVEL_0_MIN_VERSION)
        .map(|(name, levels)| SupportedFeatureKey {
            name,
            min_version: levels.min,
            max_version: levels.max,
        })
        .collect()
}

fn finalized_features(ctx: &impl AdminContext) -> Vec<FinalizedFeatureKey> {
    let features = ctx.image().features.iter().filter(|(_, level)| **level != 0);
    features
        .map(|(name, level)| FinalizedFeatureKey {
            name: name.clone(),
            max_version_level: *level,
            min_version_level: *level,
        })
        .collect()
}

/// Returns true for letters and digits, with `-` and `.` allowed between them.
fn is_valid_software_name(text: &str) -> bool {
    let ends = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = text.as_bytes();
    let inner = bytes
        .iter()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'));
    ends(bytes.first()) && ends(bytes.last()) && inner
}

fn error_response(code: ErrorCode) -> ApiVersionsResponse {
    ApiVersionsResponse {
        error_code: code,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for ApiVersionsRequest {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<ApiVersionsResponse> {
        Some(error_response(code))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_name_begins_and_ends_with_a_letter_or_digit() {
        for good in ["a", "A9", "a.b-c", "a--b", "9", &"a".repeat(5000)] {
            assert!(is_valid_software_name(good), "{good}");
        }
        for bad in ["", "-a", "a-", ".a", "a.", " ", "a b", "a_b", "a/b", "é", "a\n"] {
            assert!(!is_valid_software_name(bad), "{bad}");
        }
    }
}
