//! Requests that describe and change client quotas.

use std::collections::BTreeMap;

use cli_io::error::CliError;
use metadata::security::{EntityKind, EntityName, QuotaEntity, QuotaKey, Rate};
use wire::messages::alter_client_quotas::{EntityData, OpData, RequestEntryData};
use wire::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};

use super::client::Client;
use super::errors::{check_error, check_write_error, collect_errors};

/// The quotas of one entity.
pub type Limits = BTreeMap<QuotaKey, Rate>;

/// Returns all quotas.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn describe(client: &mut Client) -> Result<BTreeMap<QuotaEntity, Limits>, CliError> {
    let (_, response) = client.call(1, &DescribeClientQuotasRequest::default()).await?;
    check_error(response.error_code, response.error_message.as_deref(), "quotas")?;
    let entries = response.entries.into_iter().flatten().filter_map(|entry| {
        let [user, client, ip] = EntityKind::ALL.map(|kind| {
            let part = entry.entity.iter().find(|part| part.entity_type == kind.name())?;
            Some(
                part.entity_name
                    .clone()
                    .map_or(EntityName::Default, EntityName::Named),
            )
        });
        let limits = entry
            .values
            .iter()
            .filter_map(|limit| QuotaKey::from_name(&limit.key).zip(Rate::new(limit.value)));
        Some((QuotaEntity::from_parts(user, client, ip)?, limits.collect()))
    });
    Ok(entries.collect())
}

/// Sets quotas of an entity, and removes those without a rate.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn alter(
    client: &mut Client,
    entity: &QuotaEntity,
    changes: &[(QuotaKey, Option<Rate>)],
    validate_only: bool,
) -> Result<(), CliError> {
    let part = |(kind, name): (EntityKind, Option<&str>)| EntityData {
        entity_type: kind.name().to_owned(),
        entity_name: name.map(str::to_owned),
    };
    let operation = |(key, rate): &(QuotaKey, Option<Rate>)| OpData {
        key: key.name().to_owned(),
        value: rate.map_or(0.0, Rate::get),
        remove: rate.is_none(),
    };
    let entry = RequestEntryData {
        entity: components(entity).map(part).collect(),
        ops: changes.iter().map(operation).collect(),
    };
    let request = AlterClientQuotasRequest {
        entries: vec![entry],
        validate_only,
    };
    let (_, response) = client.call(1, &request).await?;
    let results = response.entries.iter();
    let what = format!("quota of {}", entity_text(entity));
    collect_errors(
        results.map(|result| check_write_error(result.error_code, result.error_message.as_deref(), &what)),
    )
}

/// Returns the parts of an entity. A part without a name is the default.
pub fn components(entity: &QuotaEntity) -> impl Iterator<Item = (EntityKind, Option<&str>)> {
    EntityKind::ALL
        .into_iter()
        .filter_map(|kind| match entity.component(kind)? {
            EntityName::Default => Some((kind, None)),
            EntityName::Named(name) => Some((kind, Some(name.as_str()))),
        })
}

/// Formats an entity, such as `user alice, default client-id`.
pub fn entity_text(entity: &QuotaEntity) -> String {
    let part = |(kind, name): (EntityKind, Option<&str>)| match name {
        Some(name) => format!("{} {name}", kind.name()),
        None => format!("default {}", kind.name()),
    };
    components(entity).map(part).collect::<Vec<_>>().join(", ")
}
