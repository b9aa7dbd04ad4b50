//! DescribeClientQuotas: the quotas that a filter finds in this broker's image (R4.30, R4.42).

use std::collections::{BTreeMap, BTreeSet};

use metadata::access::{EntityKind, EntityName, Operation, QuotaEntity, QuotaKey, Rate, canonical_ip};
use wire::ErrorCode;
use wire::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData, EntryData,
    ValueData,
};

use super::{Told, hidden};
use crate::handlers::call::{Call, Refusable};

/// Kafka's number for a part with a certain name.
const EXACT: i8 = 0;
/// For the part of whoever has no quota of his own.
const DEFAULT: i8 = 1;
/// For a part with any name.
const ANY: i8 = 2;

/// What a part of an entity must be.
enum Wanted {
    This(EntityName),
    Any,
    /// It names what cannot be there.
    Nothing,
}

/// Answers the request.
pub fn answer(call: &Call, request: &DescribeClientQuotasRequest) -> DescribeClientQuotasResponse {
    if let Some(why) = hidden(call, Operation::DescribeConfigs) {
        return refused(why);
    }
    let wanted = match read(&request.components) {
        Ok(wanted) => wanted,
        Err((code, why)) => return refused((code, Some(why))),
    };
    let held = call.image.security.quotas.iter();
    let found = held.filter(|(entity, _)| is_wanted(entity, &wanted, request.strict));
    DescribeClientQuotasResponse {
        entries: Some(found.map(|(entity, limits)| described(entity, limits)).collect()),
        ..Default::default()
    }
}

fn read(components: &[ComponentData]) -> Result<BTreeMap<EntityKind, Wanted>, (ErrorCode, String)> {
    let invalid = |why: String| Err((ErrorCode::INVALID_REQUEST, why));
    let mut wanted = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for component in components {
        let (word, name) = (&component.entity_type, component.r#match.as_deref());
        if word.is_empty() {
            return invalid("a part of the filter does not say of what".to_owned());
        }
        if !seen.insert(word) {
            return invalid(format!("{word:?} is given more than once"));
        }
        let kind = EntityKind::from_name(word).ok_or_else(|| {
            let why = format!("{word:?} is nothing that a quota is for: give user, client-id or ip");
            (ErrorCode::UNSUPPORTED_VERSION, why)
        })?;
        let part = match (component.match_type, name) {
            (EXACT, Some(name)) if kind == EntityKind::Ip => {
                canonical_ip(name).map_or(Wanted::Nothing, |name| Wanted::This(EntityName::Named(name)))
            }
            (EXACT, Some(name)) => Wanted::This(EntityName::Named(name.to_owned())),
            (DEFAULT, None) => Wanted::This(EntityName::Default),
            (ANY, None) => Wanted::Any,
            (EXACT, None) => return invalid(format!("{word}: a name is missing")),
            (DEFAULT | ANY, Some(_)) => return invalid(format!("{word}: there is a name too much")),
            (odd, _) => return invalid(format!("{word}: there is no way {odd} to compare names")),
        };
        wanted.insert(kind, part);
    }
    match wanted.contains_key(&EntityKind::Ip) && wanted.len() > 1 {
        true => invalid("an ip goes with no user and no client-id".to_owned()),
        false => Ok(wanted),
    }
}

/// Every part that is asked for must be there; strictly, no other may.
fn is_wanted(entity: &QuotaEntity, wanted: &BTreeMap<EntityKind, Wanted>, is_strict: bool) -> bool {
    EntityKind::ALL
        .into_iter()
        .all(|kind| match (wanted.get(&kind), entity.component(kind)) {
            (Some(Wanted::This(name)), Some(held)) => name == held,
            (Some(Wanted::Any), Some(_)) | (None, None) => true,
            (Some(_), _) => false,
            (None, Some(_)) => !is_strict,
        })
}

fn described(entity: &QuotaEntity, limits: &BTreeMap<QuotaKey, Rate>) -> EntryData {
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

fn refused((error_code, error_message): Told) -> DescribeClientQuotasResponse {
    DescribeClientQuotasResponse {
        error_code,
        error_message,
        entries: None,
        ..Default::default()
    }
}

impl Refusable for DescribeClientQuotasRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DescribeClientQuotasResponse> {
        Some(refused((code, None)))
    }
}
