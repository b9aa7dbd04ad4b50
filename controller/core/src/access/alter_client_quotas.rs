//! Quotas of users, client ids and addresses (R4.30 to R4.32).

use std::collections::{BTreeMap, BTreeSet};

use metadata::access::{EntityKind, EntityName, Operation, QuotaEntity, QuotaKey, Rate, canonical_ip};
use metadata::record::Record;

use crate::command::{AlterClientQuotas, LimitWish, QuotaOutcome, Reply};
use crate::decision::{Decision, View};
use crate::refusal::Refusal;

/// So far a limit may be from a whole number and still be taken for it.
const FRACTION_MAX: f64 = 1e-6;

/// An entity as it was given, by the kind of part.
type Parts = BTreeMap<String, Option<String>>;

/// Changes quotas.
///
/// # Errors
/// When whoever asks may not. Refusals of single entities are in the reply.
pub fn alter(view: &View<'_>, command: &AlterClientQuotas) -> Result<Decision, Refusal> {
    view.expect_on_cluster(Operation::AlterConfigs)?;
    let mut records = Vec::new();
    let mut outcomes: Vec<QuotaOutcome> = Vec::new();
    let mut places: BTreeMap<Parts, usize> = BTreeMap::new();
    for entry in &command.entries {
        let parts: Parts = entry.entity.iter().cloned().collect();
        // As Kafka has it: what was asked first is done, and the answer tells of the second.
        if let Some(place) = places.get(&parts) {
            let why = "the entity is given more than once: only what was asked first counts";
            outcomes[*place].refused = Some(Refusal::InvalidRequest(why.to_owned()));
            continue;
        }
        let result = changed(view, &parts, &entry.limits);
        outcomes.push(QuotaOutcome {
            entity: parts.clone().into_iter().collect(),
            refused: result.map(|new| records.extend(new)).err(),
        });
        places.insert(parts, outcomes.len() - 1);
    }
    if command.validate_only {
        records.clear();
    }
    Ok(Decision {
        records,
        ..Decision::of(Reply::QuotasAltered(outcomes))
    })
}

/// The records of one entity: only for what becomes different.
fn changed(view: &View<'_>, parts: &Parts, limits: &[(String, LimitWish)]) -> Result<Vec<Record>, Refusal> {
    let entity = entity(parts)?;
    let held = view.image.security.quotas.get(&entity);
    let mut seen = BTreeSet::new();
    let mut records = Vec::new();
    for (name, wish) in limits {
        if !seen.insert(name) {
            return Err(Refusal::InvalidRequest(format!(
                "{name:?} is given more than once"
            )));
        }
        let key = QuotaKey::from_name(name);
        let rate = match wish {
            LimitWish::Remove => None,
            LimitWish::Set(rate) => Some(limit(&entity, name, key, *rate)?),
            LimitWish::Senseless(given) => {
                let why = format!("{name}: {given} is no limit: give a number above 0, or remove the key");
                return Err(Refusal::InvalidRequest(why));
            }
        };
        // What nobody can have set can be removed all the same.
        let Some(key) = key else { continue };
        if held.and_then(|held| held.get(&key)).copied() != rate {
            records.push(Record::QuotaSet {
                entity: entity.clone(),
                key,
                rate,
            });
        }
    }
    Ok(records)
}

fn entity(parts: &Parts) -> Result<QuotaEntity, Refusal> {
    let mut names = BTreeMap::new();
    for (kind, name) in parts {
        let known = EntityKind::from_name(kind).ok_or_else(|| {
            Refusal::InvalidRequest(format!(
                "{kind:?} is nothing that a quota is for: give user, client-id, both of them, or ip"
            ))
        })?;
        let name = match name.as_deref() {
            None => EntityName::Default,
            Some("") => {
                let why = format!(
                    "the name of {kind} is empty; no name at all is for whoever has no quota of his own"
                );
                return Err(Refusal::InvalidRequest(why));
            }
            Some(name) if known == EntityKind::Ip => {
                let address = canonical_ip(name);
                EntityName::Named(address.ok_or_else(|| {
                    Refusal::InvalidRequest(format!("{name:?} is no address: give one as 10.1.2.3"))
                })?)
            }
            Some(name) => EntityName::Named(name.to_owned()),
        };
        names.insert(known, name);
    }
    let mut part = |kind| names.remove(&kind);
    let entity = QuotaEntity::from_parts(
        part(EntityKind::User),
        part(EntityKind::Client),
        part(EntityKind::Ip),
    );
    entity.ok_or_else(|| {
        Refusal::InvalidRequest("a quota is for a user, a client id, both of them, or an ip".to_owned())
    })
}

/// The limit, where the entity can have it (R4.31).
fn limit(entity: &QuotaEntity, name: &str, key: Option<QuotaKey>, rate: Rate) -> Result<Rate, Refusal> {
    let is_address = matches!(entity, QuotaEntity::Ip(_));
    let Some(key) = key.filter(|key| key.is_ip_quota() == is_address) else {
        let all = QuotaKey::ALL.iter();
        let fitting = all.filter(|key| key.is_ip_quota() == is_address);
        let fitting: Vec<&str> = fitting.map(|key| key.name()).collect();
        return Err(Refusal::InvalidRequest(format!(
            "{name:?} is no quota of such an entity: it has {}",
            fitting.join(", ")
        )));
    };
    let value = rate.get();
    if let Some(highest) = key.integer_max() {
        let whole = value.round();
        let is_whole = (value - whole).abs() <= FRACTION_MAX && 1.0 <= whole && whole <= highest;
        if !is_whole {
            let why = format!("{name}: {value} is no whole number from 1 to {highest}");
            return Err(Refusal::InvalidRequest(why));
        }
    }
    Ok(rate)
}
