//! Looks up schemas by ID or by GUID. A soft-deleted schema is still found, because old records have its ID.

use std::collections::BTreeSet;

use metadata::security::Operation;
use schema_formats::framing::SchemaId;
use serde::Serialize;
use serde_json::json;

use super::context::Call;
use super::request::Reply;
use super::view::formatted;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::schema::Schema;
use crate::state::{Entry, Registry};
use crate::subject::Subject;

#[derive(Serialize)]
struct SchemaView {
    #[serde(flatten)]
    content: Schema,
    guid: String,
    #[serde(rename = "maxId", skip_serializing_if = "Option::is_none")]
    max_id: Option<i32>,
}

/// Returns a schema. `kind` is the path's word for the type of the ID.
pub fn schema(call: &mut Call<'_>, kind: &str, id: &str) -> Result<Reply, ApiError> {
    let (key, version) = find(call, kind, id)?;
    let max_id = if call.flag("fetchMaxId") {
        Some(call.registry.highest_ids.of(&key.subject.context))
    } else {
        None
    };
    Ok(Reply::json(&SchemaView {
        content: formatted(call, &version.schema.content, &key.subject.context)?,
        guid: version.schema.guid.to_string(),
        max_id,
    }))
}

/// Returns only the text of a schema.
pub fn text(call: &mut Call<'_>, id: &str) -> Result<Reply, ApiError> {
    let (key, version) = find(call, "ids", id)?;
    Ok(Reply::text(
        formatted(call, &version.schema.content, &key.subject.context)?.text,
    ))
}

/// Lists the subjects that have a schema.
pub fn subjects(call: &mut Call<'_>, id: &str) -> Result<Reply, ApiError> {
    call.page(BTreeSet::from_iter(
        visible_uses(call, id)?.map(|(key, _)| &key.subject),
    ))
}

/// Lists the versions that have a schema.
pub fn versions(call: &mut Call<'_>, id: &str) -> Result<Reply, ApiError> {
    call.page(visible_uses(call, id)?.map(|(key, _)| key))
}

/// Lists the ID that a GUID has in each context.
pub fn of_guid(call: &mut Call<'_>, guid: &str) -> Result<Reply, ApiError> {
    let readable =
        uses(call, "guids", guid).filter(|(key, _)| permissions::may_read(call.client, call.registry, key));
    let ids = BTreeSet::from_iter(readable.map(|(key, version)| (&*key.subject.context, version.schema.id)));
    call.page(
        ids.into_iter().map(
            |(context, id)| json!({ "context": if context.is_empty() { "." } else { context }, "id": id }),
        ),
    )
}

/// Returns true if [`schema`] would succeed, and a newer state could not give another response. It counts no denial.
pub fn is_settled(call: &Call<'_>, kind: &str, id: &str) -> bool {
    let hint = hint(call);
    // The subject may just have got this ID in another context.
    let may_be_elsewhere = kind == "ids" && hint.context.is_empty() && !hint.name.is_empty();
    uses(call, kind, id)
        .take_while(|(key, _)| !may_be_elsewhere || key.subject == hint)
        .any(|(key, _)| permissions::may_read(call.client, call.registry, key))
}

fn visible_uses<'a, 'c>(
    call: &'c Call<'a>,
    id: &str,
) -> Result<impl Iterator<Item = Entry<'a>> + use<'a, 'c>, ApiError> {
    let (key, version) = find(call, "ids", id)?;
    let all = call
        .registry
        .with_id(SchemaId::Id(version.schema.id), &key.subject.context);
    Ok(all.filter(|entry| call.includes(entry) && call.sees(&entry.0.subject)))
}

fn find<'a>(call: &Call<'a>, kind: &str, id: &str) -> Result<Entry<'a>, ApiError> {
    if let Some(found) =
        uses(call, kind, id).find(|(key, _)| permissions::may_read(call.client, call.registry, key))
    {
        return Ok(found);
    }
    match uses(call, kind, id).next() {
        // The message must not name the subject.
        Some((key, _)) if permissions::authorize(call.client, Operation::Describe, &key.subject).is_err() => {
            Err(ErrorKind::Forbidden.because(format!(
                "schema {id} needs the permission to describe one of the topics that use it"
            )))
        }
        _ => Err(ErrorKind::SchemaNotFound.because(format!("Schema {id} not found"))),
    }
}

fn hint(call: &Call<'_>) -> Subject {
    call.subject(call.param("subject").unwrap_or_default())
}

/// Returns versions that have the schema of an ID or a GUID. Those of the parameter `subject` come first.
fn uses<'a>(call: &Call<'a>, kind: &str, id: &str) -> Box<dyn Iterator<Item = Entry<'a>> + 'a> {
    let registry = call.registry;
    let hint = hint(call);
    match (kind, id.parse(), id.parse()) {
        ("ids", Ok(id), _) => Box::new(uses_of_id(registry, id, &hint).into_iter().flatten()),
        ("guids", _, Ok(guid)) => {
            let id = SchemaId::Guid(guid);
            let nearest = registry
                .with_id_in(id, &hint)
                .chain(registry.with_id(id, &hint.context));
            Box::new(nearest.chain(registry.with_guid(guid)))
        }
        _ => Box::new(std::iter::empty()),
    }
}

/// An ID means another schema in each context. It is that of the subject in the first context where the subject has the ID, and
/// otherwise that of the subject's own context.
fn uses_of_id<'a>(
    registry: &'a Registry,
    id: i32,
    hint: &Subject,
) -> Option<impl Iterator<Item = Entry<'a>> + use<'a>> {
    let in_subject = registry.with_id_in_namesakes(id, hint);
    let first @ (key, version) = in_subject.or_else(|| registry.holder_of(id, &hint.context))?;
    let others = registry.with_id(SchemaId::Id(id), &key.subject.context);
    let equal = others.filter(|(_, other)| other.schema.content.is_same(&version.schema.content));
    Some([first].into_iter().chain(equal))
}
