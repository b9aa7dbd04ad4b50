//! DescribeClientQuotas: the quotas in this broker's metadata image that match a filter (R4.30, R4.42).

use std::collections::{BTreeMap, BTreeSet};

use broker_requests::context::RequestContext;
use metadata::security::{EntityKind, EntityName, Operation, QuotaEntity, QuotaKey, Rate, canonical_ip};
use server::ErrorResponse;
use server::security::{ApiError, check_cluster_access};
use wire::ErrorCode;
use wire::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData, EntryData,
    ValueData,
};

use crate::admin_apis::local::Local;

/// Kafka's match type for an exact name.
const EXACT: i8 = 0;
/// The match type for the default entity.
const DEFAULT: i8 = 1;
/// The match type for any name.
const ANY: i8 = 2;

/// The filter for one component of an entity.
enum EntityMatch {
    Exact(EntityName),
    Any,
    /// The name cannot match any entity.
    Never,
}

/// Handles the request.
pub fn handle(ctx: &RequestContext, request: &DescribeClientQuotasRequest) -> DescribeClientQuotasResponse {
    if let Some(error) = check_cluster_access(ctx, Operation::DescribeConfigs) {
        return error_response(error);
    }
    let filter = match parse_filter(&request.components) {
        Ok(filter) => filter,
        Err((code, error)) => return error_response((code, Some(error))),
    };
    let stored = ctx.image.security.quotas.iter();
    let found = stored.filter(|(entity, _)| matches_filter(entity, &filter, request.strict));
    DescribeClientQuotasResponse {
        entries: Some(
            found
                .map(|(entity, limits)| describe_entry(entity, limits))
                .collect(),
        ),
        ..Default::default()
    }
}

fn parse_filter(
    components: &[ComponentData],
) -> Result<BTreeMap<EntityKind, EntityMatch>, (ErrorCode, String)> {
    let invalid = |error: String| Err((ErrorCode::INVALID_REQUEST, error));
    let mut filter = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for component in components {
        let entity_type = &component.entity_type;
        let name = component.r#match.as_deref();
        if entity_type.is_empty() {
            return invalid("a filter component has an empty entity type".to_owned());
        }
        if !seen.insert(entity_type) {
            return invalid(format!(
                "the filter lists entity type {entity_type:?} more than once"
            ));
        }
        let kind = EntityKind::from_name(entity_type).ok_or_else(|| {
            let error = format!("unknown quota entity type {entity_type:?}; use user, client-id or ip");
            (ErrorCode::UNSUPPORTED_VERSION, error)
        })?;
        let part = match (component.match_type, name) {
            (EXACT, Some(name)) if kind == EntityKind::Ip => canonical_ip(name)
                .map_or(EntityMatch::Never, |name| {
                    EntityMatch::Exact(EntityName::Named(name))
                }),
            (EXACT, Some(name)) => EntityMatch::Exact(EntityName::Named(name.to_owned())),
            (DEFAULT, None) => EntityMatch::Exact(EntityName::Default),
            (ANY, None) => EntityMatch::Any,
            (EXACT, None) => return invalid(format!("{entity_type}: an exact match requires a name")),
            (DEFAULT | ANY, Some(_)) => {
                return invalid(format!("{entity_type}: only an exact match can have a name"));
            }
            (unknown, _) => {
                return invalid(format!("{entity_type}: unknown match type {unknown}"));
            }
        };
        filter.insert(kind, part);
    }
    if filter.contains_key(&EntityKind::Ip) && filter.len() > 1 {
        invalid("an ip filter cannot be combined with user or client-id".to_owned())
    } else {
        Ok(filter)
    }
}

/// Returns true if the entity has every filter component and, in strict mode, no others.
fn matches_filter(entity: &QuotaEntity, filter: &BTreeMap<EntityKind, EntityMatch>, is_strict: bool) -> bool {
    EntityKind::ALL
        .into_iter()
        .all(|kind| match (filter.get(&kind), entity.component(kind)) {
            (Some(EntityMatch::Exact(name)), Some(stored)) => name == stored,
            (Some(EntityMatch::Any), Some(_)) | (None, None) => true,
            (Some(_), _) => false,
            (None, Some(_)) => !is_strict,
        })
}

fn describe_entry(entity: &QuotaEntity, limits: &BTreeMap<QuotaKey, Rate>) -> EntryData {
    let parts = EntityKind::ALL.into_iter().filter_map(|kind| {
        Some(EntityData {
            entity_type: kind.name().to_owned(),
            entity_name: match entity.component(kind)? {
                EntityName::Default => None,
                EntityName::Named(name) => Some(name.clone()),
            },
        })
    });
    let values = limits.iter().map(|(key, rate)| ValueData {
        key: key.name().to_owned(),
        value: rate.get(),
    });
    EntryData {
        entity: parts.collect(),
        values: values.collect(),
    }
}

fn error_response((error_code, error_message): ApiError) -> DescribeClientQuotasResponse {
    DescribeClientQuotasResponse {
        error_code,
        error_message,
        entries: None,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeClientQuotasRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeClientQuotasResponse> {
        Some(error_response((code, None)))
    }
}
