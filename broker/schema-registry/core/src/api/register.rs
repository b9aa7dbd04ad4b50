//! Registers a schema under a subject.

use std::sync::Arc;

use metadata::security::Operation;
use schema_formats::framing::{Guid, SchemaId};
use schema_formats::json::Json;
use serde_json::json;

use super::candidate::{Body, Candidate, LATEST};
use super::compatibility;
use super::context::Call;
use super::request::Reply;
use super::search::{Tolerance, Wanted};
use super::view::formatted;
use crate::error::{ApiError, ErrorKind};
use crate::printed::text_digest;
use crate::record::Record;
use crate::schema::{Schema, StoredSchema};
use crate::scopes::Additions;
use crate::state::{Entry, Registry};
use crate::subject::{GLOBAL_CONTEXT, Subject, SubjectVersion};
use crate::{contract, permissions};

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
    let mut body: Body = call.body()?;
    if let Some((_, latest)) = versions.first() {
        body.check_no_tags_from(&latest.schema.content)?;
        if body.lacks_schema() {
            body.take_schema_of(&latest.schema.content);
        }
    }
    let candidate = Candidate::read(call, &subject, body)?;
    versions.retain(|entry| satisfies(call, entry, &candidate));
    // In a batch, a schema without rules stands for the latest version with any, as a cluster file needs it.
    if !call.is_batched {
        versions.sort_by_key(|entry| candidate.lacks_contract_of(entry));
    }
    let additions = if call.registry.effective_mode(&subject).is_import() {
        [Additions::NONE; 2]
    } else {
        call.registry.additions(&subject)
    };
    let wanted = Wanted {
        tolerance: Tolerance::Layout,
        additions: &[additions],
    };
    if let Some((key, version)) = candidate.find(call, &versions, wanted)? {
        return response(call, key, &version.schema, &candidate.submitted_text);
    }
    call.authorized_subject(name, Operation::Write)?;
    add_version(call, &subject, &candidate)
}

/// Returns true if a version with the schema, the metadata and the rules of a request makes a new one unnecessary.
fn satisfies(call: &Call<'_>, (key, version): &Entry<'_>, candidate: &Candidate) -> bool {
    let Some((latest_key, latest)) = call.registry.live_versions(&key.subject).next_back() else {
        return false;
    };
    let has_number = |number| number == key.version || (number == LATEST && key == &latest_key);
    // A version from before the rules were added must not keep a request from removing them, unless the CLI asks for
    // just such a version.
    let is_from_before = |part: fn(&Schema) -> Option<&Json>| {
        let removes = part(&candidate.content).is_some() && contract::is_empty(part(&candidate.content));
        removes
            && !call.flag("earlierVersion")
            && part(&version.schema.content).is_none()
            && !contract::is_empty(part(&latest.schema.content))
    };
    candidate.id.is_none_or(|id| id == version.schema.id)
        && candidate.version.is_none_or(has_number)
        && !is_from_before(|schema| schema.metadata.as_ref())
        && !is_from_before(|schema| schema.rule_set.as_ref())
}

fn add_version(call: &mut Call<'_>, subject: &Subject, candidate: &Candidate) -> Result<Reply, ApiError> {
    subject.check()?;
    if &*subject.context == GLOBAL_CONTEXT {
        return Err(
            ErrorKind::InvalidSubject.because(format!("the context {GLOBAL_CONTEXT} has only settings"))
        );
    }
    call.check_writable(subject)?;
    check_references(call, subject, &candidate.content)?;
    let next = call.next_version(subject)?;
    let key = subject.at(candidate
        .version
        .filter(|number| *number != LATEST)
        .unwrap_or(next));
    let schema = if call.registry.effective_mode(subject).is_import() {
        import(call, &key, candidate)?
    } else {
        if candidate.id.is_some() || key.version != next {
            return Err(ErrorKind::NotPermitted
                .because("only a subject in the mode IMPORT takes a given ID or version"));
        }
        call.registry.check_ids_known()?;
        check_new_version(call, subject, candidate)?;
        let content = candidate.to_version(call.registry, subject, next);
        assign_id(call.registry, &subject.context, content)?
    };
    let mut records = Vec::new();
    if !subject.context.is_empty() && !call.registry.contexts.contains(&subject.context) {
        records.push(Record::context(&subject.context));
    }
    records.push(Record::schema(&key, &schema, false));
    Ok(response(call, &key, &schema, &candidate.submitted_text)?.after(records))
}

/// Clients cache a schema in the response in place of their own. So it is there only if it has rules that they must apply, or if
/// Java's serializer would otherwise count map entries that normalization has removed.
fn response(
    call: &mut Call<'_>,
    key: &SubjectVersion,
    schema: &StoredSchema,
    submitted_text: &str,
) -> Result<Reply, ApiError> {
    let stored = &schema.content;
    let entries = |text: &str| text.matches("map_entry").count();
    let has_lost_entries = entries(&stored.text) < entries(submitted_text);
    let mut body = if stored.metadata.is_some() || stored.rule_set.is_some() || has_lost_entries {
        json!(formatted(call, stored, &key.subject.context)?)
    } else {
        json!({})
    };
    body["id"] = schema.id.into();
    body["guid"] = schema.guid.to_string().into();
    body["version"] = key.version.into();
    Ok(Reply::json(&body))
}

fn check_references(call: &Call<'_>, subject: &Subject, schema: &Schema) -> Result<(), ApiError> {
    let is_importing = call.registry.effective_mode(subject).is_import();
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
    candidate.check_new(call, subject)?;
    if candidate.content.text != candidate.submitted_text {
        // The printed text is what readers get, and a forged descriptor can have one that is invalid.
        call.parse(&candidate.content, &subject.context)?;
    }
    // A cluster file has only a part of a history. The level NONE would give the subject a config, and so hide wider ones.
    if call.flag("skipCompatibility") {
        return permissions::authorize(call.client, Operation::AlterConfigs, subject);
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
            .all(|(_, version)| version.schema.content.is_same(&content))
    };
    if let Some(equal) = known.find(|schema| is_unambiguous(schema.id)) {
        return Ok(Arc::clone(equal));
    }
    let id = registry
        .highest_ids
        .of(context)
        .checked_add(1)
        .ok_or_else(|| ErrorKind::NotPermitted.because("the context has used up its IDs"))?;
    Ok(StoredSchema::new(id, guid, content))
}

/// Returns the digest, unless another schema has it. `{"type":"string"}` is both Avro and JSON Schema, for example.
fn choose_guid(registry: &Registry, content: &Schema) -> Guid {
    let mut guid = content.digest();
    while registry
        .with_guid(guid)
        .next()
        .is_some_and(|(_, version)| !version.schema.content.is_same(content))
    {
        guid = text_digest(&guid.to_string());
    }
    guid
}

/// An imported schema keeps its text and its ID.
fn import(
    call: &mut Call<'_>,
    key: &SubjectVersion,
    candidate: &Candidate,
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
    if let Some(holder) = call.registry.holder_of(id, &key.subject.context) {
        let wanted = Wanted {
            tolerance: Tolerance::Layout,
            additions: &[[Additions::NONE; 2]],
        };
        return match candidate.find(call, &[holder], wanted)? {
            Some(_) => Ok(Arc::clone(&holder.1.schema)),
            None => Err(ErrorKind::NotPermitted
                .because(format!("the ID {id} belongs to another schema, in {}", holder.0))),
        };
    }
    let mut content = candidate.content.clone();
    if !candidate.is_descriptor() {
        content.text = candidate.submitted_text.clone();
    }
    Ok(StoredSchema::new(
        id,
        choose_guid(call.registry, &content),
        content,
    ))
}
