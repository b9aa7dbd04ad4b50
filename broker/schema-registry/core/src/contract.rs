//! The metadata and the rule set of a schema, which together are its data contract. Only clients interpret them, so members that
//! this module does not know are kept.
//!
//! The members of the two have different names, so each function takes either.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest as _, Md5};
use schema_formats::json::{Json, Members};

/// The property with the number of a schema's version. It gives equal schemas different IDs.
const VERSION: &str = "confluent:version";
const RULE_LISTS: [&str; 3] = ["migrationRules", "domainRules", "encodingRules"];
const KINDS: [&str; 2] = ["TRANSFORM", "CONDITION"];
const MODES: [&str; 6] = ["WRITE", "READ", "WRITEREAD", "UPGRADE", "DOWNGRADE", "UPDOWN"];
/// The members of a rule, in the order in which the GUID covers them.
const RULE_MEMBERS: [&str; 11] = [
    "name",
    "doc",
    "kind",
    "mode",
    "type",
    "tags",
    "params",
    "expr",
    "onSuccess",
    "onFailure",
    "disabled",
];

/// Returns the form that is stored: sorted, without empty members, and with properties and parameters as the strings that
/// clients expect.
pub fn tidy(part: &Json) -> Json {
    let tidy_rule = |rule: &Json| match rule {
        Json::Object(_) => map_members(rule, |name, value| match name {
            "params" => with_text_values(value),
            _ => value.clone(),
        }),
        _ => rule.clone(),
    };
    let tidied = map_members(&without_empty_members(part), |name, value| match value {
        Json::Object(_) if name == "properties" => with_text_values(value),
        Json::Array(rules) if RULE_LISTS.contains(&name) => {
            Json::Array(rules.iter().map(tidy_rule).collect())
        }
        _ => value.clone(),
    });
    tidied.sorted()
}

/// Checks that clients can read a [`tidy`] one. Otherwise none of them could use the schema.
pub fn check(part: &Json) -> Result<(), String> {
    for (name, value) in part.members() {
        let is_valid = match name.as_str() {
            "properties" => is_map_of(value, is_text),
            "tags" => is_map_of(value, is_list_of_texts),
            "sensitive" => is_list_of_texts(value),
            _ => !RULE_LISTS.contains(&name.as_str()) || value.as_array().is_some(),
        };
        if !is_valid {
            return Err(format!("{name} has a value of the wrong type"));
        }
    }
    rules(part).try_for_each(check_rule)
}

/// Returns a form in which those with the same meaning are equal.
pub fn canonical(part: &Json) -> Json {
    let canonical = map_members(&tidy(part), |name, value| match value {
        Json::Object(_) if name == "tags" => map_members(value, |_, tags| as_set(tags)),
        Json::Array(_) if name == "sensitive" => as_set(value),
        Json::Array(rules) if RULE_LISTS.contains(&name) => {
            Json::Array(rules.iter().map(canonical_rule).collect())
        }
        _ => value.clone(),
    });
    canonical.sorted()
}

/// Returns true if there is nothing for a client to apply.
pub fn is_empty(part: Option<&Json>) -> bool {
    part.is_none_or(|part| part.members().iter().all(|(_, value)| is_blank(value)))
}

/// Returns `base` with the properties, tags and rules of `over`, which replace those with the same names.
pub fn merge(base: Option<&Json>, over: Option<&Json>) -> Option<Json> {
    let (Some(base), Some(over)) = (base, over) else {
        return over.or(base).map(tidy);
    };
    let mut merged = by_name(&tidy(base));
    for (name, value) in by_name(&tidy(over)) {
        let combined = match (merged.remove(&name), value) {
            (Some(Json::Object(old)), Json::Object(new)) => {
                let both: BTreeMap<String, Json> = old.into_iter().chain(new).collect();
                Json::Object(both.into_iter().collect())
            }
            (Some(Json::Array(old)), Json::Array(new)) if name == "sensitive" => {
                as_set(&Json::Array([old, new].concat()))
            }
            (Some(Json::Array(old)), Json::Array(new)) => Json::Array(merge_rules(old, new)),
            (_, new) => new,
        };
        merged.insert(name, combined);
    }
    Some(Json::Object(merged.into_iter().collect()))
}

/// Returns a property of the metadata.
pub fn property<'a>(metadata: Option<&'a Json>, name: &str) -> Option<&'a str> {
    metadata?.get("properties")?.get(name)?.as_str()
}

/// Returns the version number in the metadata.
pub fn version(metadata: Option<&Json>) -> Option<&str> {
    property(metadata, VERSION)
}

/// Returns the metadata with a version number.
pub fn with_version(metadata: Option<&Json>, number: i32) -> Option<Json> {
    let properties = Json::Object(vec![(VERSION.to_owned(), Json::String(number.to_string()))]);
    merge(
        metadata,
        Some(&Json::Object(vec![("properties".to_owned(), properties)])),
    )
}

/// Returns true if two have the same meaning, apart from their version numbers. An empty one equals none.
pub fn is_equivalent(one: Option<&Json>, other: Option<&Json>) -> bool {
    let comparable = |part| with_version(part, 0).as_ref().map(canonical);
    one == other || comparable(one) == comparable(other)
}

/// Returns true if a rule has this type.
pub fn has_rule_type(rule_set: Option<&Json>, rule_type: &str) -> bool {
    rule_set.is_some_and(|rule_set| {
        rules(rule_set).any(|rule| rule.get("type").and_then(Json::as_str) == Some(rule_type))
    })
}

/// Adds what Confluent's registry derives a GUID from.
pub fn update_digest(part: &Json, md5: &mut Md5) {
    let part = canonical(part);
    md5.update([1]);
    let of_metadata = ["tags", "properties", "sensitive"]
        .into_iter()
        .filter_map(|name| part.get(name));
    let of_rules = rules(&part).flat_map(|rule| RULE_MEMBERS.into_iter().filter_map(|name| rule.get(name)));
    for value in of_metadata.chain(of_rules) {
        digest_value(value, md5);
    }
}

/// Java sorts strings by their UTF-16 code units.
fn digest_value(value: &Json, md5: &mut Md5) {
    let sort_key = |text: &str| Vec::from_iter(text.encode_utf16());
    match value {
        Json::String(text) => md5.update(text),
        Json::Bool(true) => md5.update([1]),
        Json::Array(items) => {
            let mut texts = Vec::from_iter(items.iter().filter_map(Json::as_str));
            texts.sort_by_cached_key(|text| sort_key(text));
            texts.into_iter().for_each(|text| md5.update(text));
        }
        Json::Object(members) => {
            let mut members = Vec::from_iter(members);
            members.sort_by_cached_key(|(name, _)| sort_key(name));
            for (name, value) in members {
                md5.update(name);
                digest_value(value, md5);
            }
        }
        Json::Null | Json::Bool(false) | Json::Number(_) => {}
    }
}

fn rules(rule_set: &Json) -> impl Iterator<Item = &Json> {
    RULE_LISTS
        .into_iter()
        .filter_map(|name| rule_set.get(name)?.as_array())
        .flatten()
}

fn check_rule(rule: &Json) -> Result<(), String> {
    let Json::Object(members) = rule else {
        return Err("a rule must be an object".to_owned());
    };
    for (name, value) in members.iter().filter(|(_, value)| *value != Json::Null) {
        let is_one_of = |names: &[&str]| value.as_str().is_some_and(|text| names.contains(&text));
        let (is_valid, expected) = match name.as_str() {
            "kind" => (is_one_of(&KINDS), KINDS.join(" or ")),
            "mode" => (is_one_of(&MODES), MODES.join(" or ")),
            "tags" => (is_list_of_texts(value), "a list of strings".to_owned()),
            "params" => (is_map_of(value, is_text), "an object of strings".to_owned()),
            _ => continue,
        };
        if !is_valid {
            return Err(format!("a rule's {name} must be {expected}"));
        }
    }
    Ok(())
}

fn is_text(value: &Json) -> bool {
    value.as_str().is_some()
}

fn is_list_of_texts(value: &Json) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(is_text))
}

fn is_map_of(value: &Json, is_valid: fn(&Json) -> bool) -> bool {
    matches!(value, Json::Object(members) if members.iter().all(|(_, member)| is_valid(member)))
}

fn canonical_rule(rule: &Json) -> Json {
    let mut members = by_name(&without_empty_members(rule));
    members.entry("kind".to_owned()).or_insert("TRANSFORM".into());
    members.entry("mode".to_owned()).or_insert("WRITEREAD".into());
    members.entry("disabled".to_owned()).or_insert(Json::Bool(false));
    if let Some(tags) = members.get_mut("tags") {
        *tags = as_set(tags);
    }
    Json::Object(members.into_iter().collect())
}

fn merge_rules(mut old: Vec<Json>, new: Vec<Json>) -> Vec<Json> {
    let name = |rule: &Json| rule.get("name").map(Json::to_string);
    let replaced: BTreeSet<Option<String>> = new.iter().map(name).collect();
    old.retain(|rule| !replaced.contains(&name(rule)));
    old.extend(new);
    old
}

fn is_blank(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
        _ => false,
    }
}

fn without_empty_members(object: &Json) -> Json {
    let mut members: Members = object.members().to_vec();
    members.retain(|(_, value)| !is_blank(value));
    Json::Object(members)
}

fn with_text_values(object: &Json) -> Json {
    if !matches!(object, Json::Object(_)) {
        return object.clone();
    }
    map_members(object, |_, value| match value {
        Json::Bool(_) | Json::Number(_) => Json::String(value.to_string()),
        _ => value.clone(),
    })
}

fn as_set(array: &Json) -> Json {
    let Some(items) = array.as_array() else {
        return array.clone();
    };
    let mut items = items.to_vec();
    items.sort_by_cached_key(Json::to_string);
    items.dedup();
    Json::Array(items)
}

fn by_name(object: &Json) -> BTreeMap<String, Json> {
    object.members().iter().cloned().collect()
}

fn map_members(object: &Json, map: impl Fn(&str, &Json) -> Json) -> Json {
    let members = object.members().iter();
    Json::Object(
        members
            .map(|(name, value)| (name.clone(), map(name, value)))
            .collect(),
    )
}
