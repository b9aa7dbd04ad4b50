//! Registers a schema under a subject, or looks it up there.

use std::sync::{Arc, OnceLock};

use metadata::security::Operation;
use schema_formats::SchemaType;
use schema_formats::framing::{Guid, SchemaId};
use schema_formats::json::Json;
use serde_json::json;

use super::candidate::Candidate;
use super::compatibility;
use super::context::{Call, subject_not_found};
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::record::Record;
use crate::schema::{Schema, StoredSchema, text_digest};
use crate::settings::Mode;
use crate::state::Registry;
use crate::subject::{Subject, SubjectVersion};

/// The settings of another registry that would change a new version. Ignoring them could, for example, drop a rule that encrypts
/// a field.
const UNSUPPORTED_SETTINGS: [&str; 5] = [
    "compatibilityGroup",
    "defaultMetadata",
    "defaultRuleSet",
    "overrideMetadata",
    "overrideRuleSet",
];

/// Finds the version that has a schema. A live one comes before a soft-deleted one.
pub fn look_up(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let subject = call.subject(name);
    let mut versions: Vec<_> = call
        .registry
        .versions_of(&subject)
        .rev()
        .filter(|entry| call.includes(entry))
        .collect();
    versions.retain(|(key, _)| permissions::may_read(call.client, call.registry, key));
    if versions.is_empty() {
        call.authorized_subject(name, Operation::Describe)?;
        return Err(subject_not_found(&subject));
    }
    versions.sort_by_key(|(_, version)| version.is_deleted);
    let found = Candidate::read(call, &subject)?.find_in(call, versions.into_iter())?;
    let found = found.ok_or_else(|| ErrorKind::SchemaNotFound.because("Schema not found"))?;
    Ok(Reply::json(&call.view(found)?))
}

/// Adds a version, unless the subject has the schema already.
pub fn register(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let subject = call.subject(name);
    let may_write = permissions::allows(call.client, Operation::Write, &subject);
    // Serializers register the files that a schema imports, and those often belong to others.
    let mut versions: Vec<_> = call.registry.live_versions(&subject).rev().collect();
    versions.retain(|(key, _)| may_write || permissions::may_read(call.client, call.registry, key));
    if versions.is_empty() {
        call.authorized_subject(name, Operation::Write)?;
    }
    let mut candidate = Candidate::read(call, &subject)?;
    versions.retain(|(key, version)| {
        candidate.id.is_none_or(|id| id == version.schema.id)
            && candidate.version.is_none_or(|number| number == key.version)
    });
    if let Some((key, version)) = candidate.find_in(call, versions.into_iter())? {
        return Ok(response(key, &version.schema));
    }
    call.authorized_subject(name, Operation::Write)?;
    subject.check()?;
    call.check_writable(&subject)?;
    check_references(call, &subject, &candidate.content)?;
    let last = call
        .registry
        .versions_of(&subject)
        .next_back()
        .map_or(0, |(key, _)| key.version);
    let next = last
        .checked_add(1)
        .ok_or_else(|| ErrorKind::NotPermitted.because("the subject has used up its versions"))?;
    let key = subject.at(candidate.version.unwrap_or(next));
    let schema = if call.registry.effective_mode(&subject) == Mode::Import {
        import(call, &key, candidate)?
    } else {
        if candidate.id.is_some() || key.version != next {
            return Err(ErrorKind::NotPermitted
                .because("only a subject in the mode IMPORT takes a given ID or version"));
        }
        check_new_version(call, &subject, &candidate)?;
        inherit(call.registry, &subject, &mut candidate.content);
        assign_id(call.registry, &subject.context, candidate.content)?
    };
    let is_new_context =
        !subject.context.is_empty() && !call.registry.highest_ids.contains_key(&subject.context);
    let context = is_new_context.then(|| Record::context(&subject.context));
    Ok(response(&key, &schema).after(
        context
            .into_iter()
            .chain([Record::schema(&key, &schema, false)])
            .collect(),
    ))
}

/// Clients cache a schema in the response in place of their own, so it is there only if it has rules that they must apply.
fn response(key: &SubjectVersion, schema: &StoredSchema) -> Reply {
    let mut body = if schema.content.metadata.is_some() || schema.content.rule_set.is_some() {
        json!(schema.content)
    } else {
        json!({})
    };
    body["id"] = schema.id.into();
    body["guid"] = schema.guid.to_string().into();
    body["version"] = key.version.into();
    Reply::json(&body)
}

fn check_references(call: &Call<'_>, subject: &Subject, schema: &Schema) -> Result<(), ApiError> {
    let is_importing = call.registry.effective_mode(subject) == Mode::Import;
    for target in schema
        .references
        .iter()
        .map(|reference| reference.target(&subject.context))
    {
        if call
            .registry
            .versions
            .get(&target)
            .is_none_or(|version| version.is_deleted && !is_importing)
        {
            return Err(ErrorKind::InvalidSchema.because(format!(
                "the schema references {target}, which is deleted or does not exist"
            )));
        }
    }
    Ok(())
}

fn check_new_version(call: &mut Call<'_>, subject: &Subject, candidate: &Candidate) -> Result<(), ApiError> {
    let config = call.registry.effective_config(subject);
    if let Some(key) = UNSUPPORTED_SETTINGS.iter().find(|key| config.contains_key(**key)) {
        return Err(ErrorKind::NotPermitted.because(format!(
            "the setting {key} applies to this subject, but this registry does not support it; delete that config, and set the \
             compatibility level again"
        )));
    }
    candidate.parsed.check_new(call.budget)?;
    if candidate.content.text != candidate.submitted_text {
        // The printed text is what readers get, and a forged descriptor can have one that is invalid.
        call.parse(&candidate.content, &subject.context)?;
    }
    let problems = compatibility::problems(call, subject, candidate, None)?;
    if problems.is_empty() {
        return Ok(());
    }
    // Some clients look for the first words.
    Err(ErrorKind::Incompatible.because(format!(
        "Schema being registered is incompatible with an earlier schema for subject '{subject}': {}",
        problems.join("; ")
    )))
}

/// A version without metadata or rules keeps those of the previous one, apart from its version number.
fn inherit(registry: &Registry, subject: &Subject, schema: &mut Schema) {
    let Some((_, latest)) = registry.live_versions(subject).next_back() else {
        return;
    };
    let latest = &latest.schema.content;
    schema.rule_set = schema.rule_set.take().or_else(|| latest.rule_set.clone());
    if schema.metadata.is_none() {
        schema.metadata = latest.metadata.clone();
        if let Some(Json::Object(members)) = &mut schema.metadata
            && let Some((_, Json::Object(properties))) =
                members.iter_mut().find(|(name, _)| name == "properties")
        {
            properties.retain(|(name, _)| name != "confluent:version");
        }
    }
}

/// Equal schemas of a context share their ID.
fn assign_id(
    registry: &Registry,
    context: &Arc<str>,
    content: Schema,
) -> Result<Arc<StoredSchema>, ApiError> {
    let guid = choose_guid(registry, &content);
    let mut known = registry
        .with_id(SchemaId::Guid(guid), context)
        .map(|(_, version)| &version.schema);
    // In a topic that another registry has damaged, an ID may have two schemas.
    let is_unambiguous = |id| {
        registry
            .with_id(SchemaId::Id(id), context)
            .all(|(_, version)| version.schema.content == content)
    };
    if let Some(equal) = known.find(|schema| is_unambiguous(schema.id)) {
        return Ok(Arc::clone(equal));
    }
    let highest = registry.highest_ids.get(context).copied().unwrap_or(0);
    let id = highest
        .checked_add(1)
        .ok_or_else(|| ErrorKind::NotPermitted.because("the context has used up its IDs"))?;
    Ok(Arc::new(StoredSchema {
        id,
        guid,
        content,
        printed: OnceLock::new(),
    }))
}

/// Returns the digest, unless another schema has it. `{"type":"string"}` is both Avro and JSON Schema, for example.
fn choose_guid(registry: &Registry, content: &Schema) -> Guid {
    let mut guid = content.digest();
    while registry
        .with_guid(guid)
        .next()
        .is_some_and(|(_, version)| version.schema.content != *content)
    {
        guid = text_digest(&guid.to_string());
    }
    guid
}

/// An imported schema keeps its text and its ID.
fn import(
    call: &mut Call<'_>,
    key: &SubjectVersion,
    mut candidate: Candidate,
) -> Result<Arc<StoredSchema>, ApiError> {
    permissions::authorize_cluster(call.client)?;
    let id = candidate.id.ok_or_else(|| {
        ErrorKind::NotPermitted.because("a subject in the mode IMPORT needs the ID of each schema")
    })?;
    if let Some(existing) = call
        .registry
        .versions
        .get(key)
        .filter(|existing| existing.schema.id != id)
    {
        return Err(
            ErrorKind::IdMismatch.because(format!("{key} has the ID {}, not {id}", existing.schema.id))
        );
    }
    if let Some(holder) = call
        .registry
        .with_id(SchemaId::Id(id), &key.subject.context)
        .next()
    {
        return match candidate.find_in(call, [holder].into_iter())? {
            Some(_) => Ok(Arc::clone(&holder.1.schema)),
            None => Err(ErrorKind::NotPermitted
                .because(format!("the ID {id} belongs to another schema, in {}", holder.0))),
        };
    }
    let is_descriptor = candidate.content.schema_type == SchemaType::Protobuf
        && !candidate.submitted_text.contains([';', '{']);
    if !is_descriptor {
        candidate.content.text = candidate.submitted_text;
    }
    let guid = choose_guid(call.registry, &candidate.content);
    Ok(Arc::new(StoredSchema {
        id,
        guid,
        content: candidate.content,
        printed: OnceLock::new(),
    }))
}
