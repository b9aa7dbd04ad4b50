//! Lists and shows subjects and their versions.

use std::collections::{BTreeMap, BTreeSet};

use metadata::security::Operation;
use schema_formats::json::Json;
use serde_json::json;

use super::context::{Call, subject_not_found};
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::settings::LEVEL_KEY;
use crate::state::Entry;
use crate::subject::Subject;

/// The number of schemas in a list without a `limit`, as in Confluent's registry.
const SCHEMAS_LISTED: usize = 1000;
const LIST_BYTES_MAX: usize = 64 << 20;

/// Lists the contexts.
pub fn contexts(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    let is_visible = |context| {
        let scope = Subject::of_context(context);
        call.sees(&scope)
            || call
                .registry
                .versions_in(&scope)
                .any(|(key, _)| call.sees(&key.subject))
    };
    let named = call
        .registry
        .highest_ids
        .keys()
        .filter(|context| !context.is_empty() && is_visible(context));
    call.page(["."].into_iter().chain(named.map(|context| &**context)))
}

/// Returns the versions of each subject that `subjectPrefix` selects and that the client may read.
fn selected<'a>(call: &Call<'a>) -> BTreeMap<&'a Subject, Vec<Entry<'a>>> {
    let given = call
        .param("subjectPrefix")
        .unwrap_or(if call.context.is_empty() { ":*:" } else { "" });
    let in_all_contexts = given.strip_prefix(":*:");
    let prefix = Subject::parse(in_all_contexts.unwrap_or(given), &call.context);
    let mut subjects: BTreeMap<&Subject, Vec<Entry<'a>>> = BTreeMap::new();
    for entry @ (key, _) in &call.registry.versions {
        let is_in_context = in_all_contexts.is_some() || key.subject.context == prefix.context;
        if is_in_context && key.subject.name.starts_with(&*prefix.name) && call.includes(&entry) {
            subjects.entry(&key.subject).or_default().push(entry);
        }
    }
    subjects.retain(|subject, _| call.sees(subject));
    subjects
}

/// Lists the names of the subjects.
pub fn list(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    let is_listed = |subject: &&Subject| {
        !call.flag("deletedOnly") || call.registry.live_versions(subject).next().is_none()
    };
    call.page(selected(call).into_keys().filter(is_listed))
}

/// Lists the subjects with their latest versions and their levels, but without schemas.
pub fn summaries(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    call.page(selected(call).into_iter().filter_map(|(subject, versions)| {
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
    let entries = selected(call)
        .into_values()
        .flat_map(|mut versions| versions.split_off(versions.len().saturating_sub(kept)));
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
        views.push(call.view(entry)?);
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

fn readable_version<'a>(call: &Call<'a>, name: &str, version: &str) -> Result<Entry<'a>, ApiError> {
    let found = call.version(&call.subject(name), version, |entry| call.includes(entry));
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
    Ok(Reply::json(&call.view(entry)?))
}

/// Returns only the text of a version.
pub fn text(call: &mut Call<'_>, name: &str, version: &str) -> Result<Reply, ApiError> {
    let entry = readable_version(call, name, version)?;
    Ok(Reply::text(call.view(entry)?.content.text))
}

/// Lists the IDs of the schemas that reference a version.
pub fn referenced_by(call: &mut Call<'_>, name: &str, version: &str) -> Result<Reply, ApiError> {
    let (key, _) = readable_version(call, name, version)?;
    let referrers = call
        .registry
        .referrers_of(key)
        .filter(|(_, version)| !version.is_deleted);
    call.page(BTreeSet::from_iter(
        referrers.map(|(_, version)| version.schema.id),
    ))
}

/// Shows the latest version whose metadata has the properties of the parameters `key` and `value`.
pub fn with_metadata(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let subject = call.authorized_subject(name, Operation::Describe)?;
    let has_properties = |(_, version): &Entry<'_>| {
        let properties = version
            .schema
            .content
            .metadata
            .as_ref()
            .and_then(|metadata| metadata.get("properties"));
        let mut wanted = call.params("key").zip(call.params("value"));
        wanted
            .all(|(key, value)| properties.and_then(|all| all.get(key)).and_then(Json::as_str) == Some(value))
    };
    let found = call
        .registry
        .versions_of(&subject)
        .rfind(|entry| call.includes(entry) && has_properties(entry));
    let found = found.ok_or_else(|| ErrorKind::SchemaNotFound.because("Schema not found"))?;
    Ok(Reply::json(&call.view(found)?))
}
