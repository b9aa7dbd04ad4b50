//! Lists and shows subjects and their versions.

use std::collections::{BTreeMap, BTreeSet};

use metadata::security::Operation;
use serde_json::json;

use super::context::{Call, subject_not_found};
use super::request::Reply;
use super::view::view;
use crate::error::{ApiError, ErrorKind};
use crate::settings::LEVEL_KEY;
use crate::state::Entry;
use crate::subject::Subject;
use crate::{contract, permissions};

/// The number of schemas in a list without a `limit`, as in Confluent's registry.
const SCHEMAS_LISTED: usize = 1000;
const LIST_BYTES_MAX: usize = 64 << 20;

/// Returns the test of the parameter `subjectPrefix`.
fn prefix_test(call: &Call<'_>) -> impl Fn(&Subject) -> bool + use<> {
    let given = call
        .param("subjectPrefix")
        .unwrap_or(if call.context.is_empty() { ":*:" } else { "" });
    let in_all_contexts = given.strip_prefix(":*:");
    let is_for_all_contexts = in_all_contexts.is_some();
    let prefix = Subject::parse(in_all_contexts.unwrap_or(given), &call.context);
    move |subject| {
        (is_for_all_contexts || subject.context == prefix.context) && subject.name.starts_with(&*prefix.name)
    }
}

/// Returns the versions of each selected subject that the client may read.
fn selected<'a>(
    call: &Call<'a>,
    is_selected: impl Fn(&Subject) -> bool,
) -> BTreeMap<&'a Subject, Vec<Entry<'a>>> {
    let mut subjects: BTreeMap<&Subject, Vec<Entry<'a>>> = BTreeMap::new();
    for entry @ (key, _) in &call.registry.versions {
        if is_selected(&key.subject) && call.includes(&entry) {
            subjects.entry(&key.subject).or_default().push(entry);
        }
    }
    subjects.retain(|subject, _| call.sees(subject));
    subjects
}

/// Returns the aliases that the request asks for, by their targets.
fn selected_aliases<'a>(call: &Call<'a>) -> BTreeMap<Subject, Vec<&'a Subject>> {
    let mut by_target: BTreeMap<Subject, Vec<&Subject>> = BTreeMap::new();
    if !call.flag("aliases") {
        return by_target;
    }
    let has_prefix = prefix_test(call);
    for alias in call.registry.configs.keys() {
        let target = call.registry.follow_alias(alias);
        if target != *alias && has_prefix(alias) && call.sees(alias) {
            by_target.entry(target).or_default().push(alias);
        }
    }
    by_target
}

/// Lists the names of the subjects.
pub fn list(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    let is_listed = |subject: &&Subject| {
        !call.flag("deletedOnly") || call.registry.live_versions(subject).next().is_none()
    };
    call.page(selected(call, prefix_test(call)).into_keys().filter(is_listed))
}

/// Lists the subjects with their latest versions and their levels, but without schemas.
pub fn summaries(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    call.page(selected(call, prefix_test(call)).into_iter().filter_map(|(subject, versions)| {
        let (key, latest) = versions.last()?;
        Some(json!({
            "subject": subject,
            "type": latest.schema.content.schema_type,
            "version": key.version,
            "id": latest.schema.id,
            "versions": versions.len(),
            "deleted": versions.iter().all(|(_, version)| version.is_deleted),
            "compatibility": call.registry.effective_config(subject).get(LEVEL_KEY),
            "has_own_compatibility": call.registry.configs.get(subject).is_some_and(|config| config.contains_key(LEVEL_KEY)),
        }))
    }))
}

/// Lists versions with their schemas.
pub fn schemas(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    let kept = if call.flag("latestOnly") { 1 } else { usize::MAX };
    let aliases = selected_aliases(call);
    let has_prefix = prefix_test(call);
    let rule_type = call.param("ruleType").map(str::to_owned);
    let has_rule = |(_, version): &Entry<'_>| {
        let rule_set = version.schema.content.rule_set.as_ref();
        rule_type
            .as_ref()
            .is_none_or(|wanted| contract::has_rule_type(rule_set, wanted))
    };
    let entries = selected(call, |subject| {
        has_prefix(subject) || aliases.contains_key(subject)
    })
    .into_values()
    .flat_map(|mut versions| versions.split_off(versions.len().saturating_sub(kept)))
    .filter(has_rule);
    let mut views = Vec::new();
    let mut size = 0;
    for entry in entries
        .skip(call.count("offset")?.unwrap_or(0))
        .take(call.count("limit")?.unwrap_or(SCHEMAS_LISTED))
    {
        size += entry.1.schema.content.text.len();
        if size > LIST_BYTES_MAX {
            return Err(ErrorKind::TooLarge.because(format!(
                "the list has more than {LIST_BYTES_MAX} bytes; set limit and offset"
            )));
        }
        let mut shown = view(call, entry)?;
        shown.aliases = aliases.get(&entry.0.subject).cloned().unwrap_or_default();
        views.push(shown);
    }
    Ok(Reply::json(&views))
}

/// Lists the version numbers of a subject.
pub fn versions(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let subject = call.authorized_subject(name, Operation::Describe)?;
    let included = call
        .registry
        .versions_of(&subject)
        .filter(|entry| call.includes(entry));
    let numbers: Vec<i32> = included.map(|(key, _)| key.version).collect();
    if numbers.is_empty() {
        return Err(subject_not_found(&subject));
    }
    call.page(numbers)
}

/// A subject without a context is searched in the default one, and then in the others, unless the CLI declines that.
fn readable_version<'a>(call: &Call<'a>, name: &str, version: &str) -> Result<Entry<'a>, ApiError> {
    let subject = call.subject(name);
    // The latest version is a soft-deleted one only if there is no other.
    let find = |subject: &Subject| {
        let live = call.version(subject, version, |entry| {
            call.includes(entry) && !entry.1.is_deleted
        });
        live.or_else(|_| call.version(subject, version, |entry| call.includes(entry)))
    };
    let found = find(&subject).or_else(|error| {
        if call.param("otherContexts") == Some("false") {
            return Err(error);
        }
        let mut found = call
            .registry
            .namesakes(&subject)
            .filter_map(|other| find(&other).ok());
        found
            .find(|entry| call.registry.stands_in_for(entry, &subject))
            .ok_or(error)
    });
    if !found
        .as_ref()
        .is_ok_and(|(key, _)| permissions::may_read(call.client, call.registry, key))
    {
        call.authorized_subject(name, Operation::Describe)?;
    }
    found
}

/// Shows a version.
pub fn version(call: &mut Call<'_>, name: &str, version: &str) -> Result<Reply, ApiError> {
    let entry = readable_version(call, name, version)?;
    Ok(Reply::json(&view(call, entry)?))
}

/// Returns only the text of a version.
pub fn text(call: &mut Call<'_>, name: &str, version: &str) -> Result<Reply, ApiError> {
    let entry = readable_version(call, name, version)?;
    Ok(Reply::text(view(call, entry)?.content.text))
}

/// Lists the IDs of the schemas that reference a version.
pub fn referenced_by(call: &mut Call<'_>, name: &str, version: &str) -> Result<Reply, ApiError> {
    let (key, _) = readable_version(call, name, version)?;
    let referrers = call
        .registry
        .referrers_of(key)
        .filter(|entry| call.includes(entry));
    call.page(BTreeSet::from_iter(
        referrers.map(|(_, version)| version.schema.id),
    ))
}

/// Shows the latest version whose metadata has the properties of the parameters `key` and `value`.
pub fn with_metadata(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let subject = call.authorized_subject(name, Operation::Describe)?;
    let has_properties = |(_, version): &Entry<'_>| {
        let metadata = version.schema.content.metadata.as_ref();
        let mut wanted = call.params("key").zip(call.params("value"));
        wanted.all(|(key, value)| contract::property(metadata, key) == Some(value))
    };
    let found = call
        .registry
        .versions_of(&subject)
        .rfind(|entry| call.includes(entry) && has_properties(entry));
    let found = found.ok_or_else(|| ErrorKind::SchemaNotFound.because("Schema not found"))?;
    Ok(Reply::json(&view(call, found)?))
}
