//! Quotas for users, client IDs and IP addresses (R4.30 to R4.32).

use std::collections::{BTreeMap, BTreeSet};

use metadata::record::Record;
use metadata::security::{EntityKind, EntityName, Operation, QuotaEntity, QuotaKey, Rate, canonical_ip};

use crate::command::{AlterClientQuotas, QuotaOp, QuotaOutcome, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;

/// A value this close to an integer counts as that integer.
const INTEGER_TOLERANCE: f64 = 1e-6;

/// An unvalidated entity: the name for each entity type.
type EntityParts = BTreeMap<String, Option<String>>;

/// Changes quotas.
///
/// # Errors
/// The requester is not authorized. Errors for single entities are in the reply.
pub fn alter(context: &DecisionContext<'_>, command: &AlterClientQuotas) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::AlterConfigs)?;
    let mut records = Vec::new();
    let mut outcomes: Vec<QuotaOutcome> = Vec::new();
    let mut index_by_entity: BTreeMap<EntityParts, usize> = BTreeMap::new();
    for entry in &command.entries {
        let parts: EntityParts = entry.entity.iter().cloned().collect();
        // As in Kafka, the first entry is applied and the reply reports the duplicate.
        if let Some(index) = index_by_entity.get(&parts) {
            let reason = "the entity appears more than once in the request; only its first entry is applied";
            outcomes[*index].refusal = Some(Refusal::InvalidRequest(reason.to_owned()));
            continue;
        }
        let result = records_for_entity(context, &parts, &entry.ops);
        outcomes.push(QuotaOutcome {
            entity: parts.clone().into_iter().collect(),
            refusal: result.map(|new| records.extend(new)).err(),
        });
        index_by_entity.insert(parts, outcomes.len() - 1);
    }
    if command.validate_only {
        records.clear();
    }
    Ok(Decision::with_records(records, Reply::QuotasAltered(outcomes)))
}

/// Returns records for the quotas of one entity that change.
fn records_for_entity(
    context: &DecisionContext<'_>,
    parts: &EntityParts,
    limits: &[(String, QuotaOp)],
) -> Result<Vec<Record>, Refusal> {
    let entity = parse_entity(parts)?;
    let current = context.image.security.quotas.get(&entity);
    let mut seen = BTreeSet::new();
    let mut records = Vec::new();
    for (name, op) in limits {
        if !seen.insert(name) {
            return Err(Refusal::InvalidRequest(format!(
                "{name:?} appears more than once in the request"
            )));
        }
        let key = QuotaKey::from_name(name);
        let rate = match op {
            QuotaOp::Remove => None,
            QuotaOp::Set(rate) => Some(validate_quota_value(&entity, name, key, *rate)?),
            QuotaOp::Invalid(given) => {
                let reason =
                    format!("{name}: {given} is not a valid quota; use a number above 0, or remove the key");
                return Err(Refusal::InvalidRequest(reason));
            }
        };
        // Removing an unknown key is not an error.
        let Some(key) = key else { continue };
        if current.and_then(|current| current.get(&key)).copied() != rate {
            records.push(Record::QuotaSet {
                entity: entity.clone(),
                key,
                rate,
            });
        }
    }
    Ok(records)
}

fn parse_entity(parts: &EntityParts) -> Result<QuotaEntity, Refusal> {
    let mut names = BTreeMap::new();
    for (kind, name) in parts {
        let entity_kind = EntityKind::from_name(kind).ok_or_else(|| {
            Refusal::InvalidRequest(format!(
                "{kind:?} is not a quota entity type; use user, client-id, both, or ip"
            ))
        })?;
        let name = match name.as_deref() {
            None => EntityName::Default,
            Some("") => {
                let reason = format!("the {kind} name is empty; omit the name to set the default quota");
                return Err(Refusal::InvalidRequest(reason));
            }
            Some(name) if entity_kind == EntityKind::Ip => {
                let address = canonical_ip(name);
                EntityName::Named(address.ok_or_else(|| {
                    Refusal::InvalidRequest(format!("{name:?} is not an IP address, such as 10.1.2.3"))
                })?)
            }
            Some(name) => EntityName::Named(name.to_owned()),
        };
        names.insert(entity_kind, name);
    }
    let mut part = |kind| names.remove(&kind);
    let entity = QuotaEntity::from_parts(
        part(EntityKind::User),
        part(EntityKind::Client),
        part(EntityKind::Ip),
    );
    entity.ok_or_else(|| {
        Refusal::InvalidRequest(
            "a quota entity must be a user, a client ID, both, or an IP address".to_owned(),
        )
    })
}

/// Checks that the key and value are valid for the entity (R4.31).
fn validate_quota_value(
    entity: &QuotaEntity,
    name: &str,
    key: Option<QuotaKey>,
    rate: Rate,
) -> Result<Rate, Refusal> {
    let is_address = matches!(entity, QuotaEntity::Ip(_));
    let Some(key) = key.filter(|key| key.is_ip_quota() == is_address) else {
        let all = QuotaKey::ALL.iter();
        let valid_keys = all.filter(|key| key.is_ip_quota() == is_address);
        let valid_keys: Vec<&str> = valid_keys.map(|key| key.name()).collect();
        return Err(Refusal::InvalidRequest(format!(
            "{name:?} is not a quota key for this entity type; valid keys are {}",
            valid_keys.join(", ")
        )));
    };
    let value = rate.get();
    if let Some(highest) = key.integer_max() {
        let rounded = value.round();
        let is_integer = (value - rounded).abs() <= INTEGER_TOLERANCE && rounded >= 1.0 && rounded <= highest;
        if !is_integer {
            let reason = format!("{name}: {value} is not an integer from 1 to {highest}");
            return Err(Refusal::InvalidRequest(reason));
        }
    }
    Ok(rate)
}
