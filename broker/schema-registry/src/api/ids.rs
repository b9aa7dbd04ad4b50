//! Looks up schemas by ID or by GUID. A soft-deleted schema is still found, because old records have its ID.

use std::collections::BTreeSet;

use metadata::security::Operation;
use schema_formats::framing::SchemaId;
use serde::Serialize;

use super::context::Call;
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::schema::Schema;
use crate::state::Entry;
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
        call.registry.highest_ids.get(&key.subject.context).copied()
    } else {
        None
    };
    Ok(Reply::json(&SchemaView {
        content: call.view((key, version))?.content,
        guid: version.schema.guid.to_string(),
        max_id,
    }))
}

/// Returns only the text of a schema.
pub fn text(call: &mut Call<'_>, id: &str) -> Result<Reply, ApiError> {
    let entry = find(call, "ids", id)?;
    Ok(Reply::text(call.view(entry)?.content.text))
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

/// Returns true if [`schema`] would succeed. It counts no denial.
pub fn is_readable(call: &Call<'_>, kind: &str, id: &str) -> bool {
    uses(call, kind, id).any(|(key, _)| permissions::may_read(call.client, call.registry, key))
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

/// Returns the versions that have an ID. Those of the parameter `subject` come first. If that subject has no context, it is
/// also searched in the other contexts, last.
fn uses<'a>(call: &Call<'a>, kind: &str, id: &str) -> impl Iterator<Item = Entry<'a>> + use<'a> {
    let registry = call.registry;
    let id = if kind == "ids" {
        id.parse().map(SchemaId::Id)
    } else {
        id.parse().map(SchemaId::Guid)
    };
    let hint = call.subject(call.param("subject").unwrap_or_default());
    id.into_iter().flat_map(move |id| {
        let subject = hint.clone();
        let hint = hint.clone();
        let in_context = registry.with_id(id, &hint.context);
        let in_subject = registry
            .with_id_from(id, &subject)
            .take_while(move |(key, _)| key.subject == subject);
        let is_guid = matches!(id, SchemaId::Guid(_));
        let anywhere = registry.with_id_from(id, &Subject::default());
        let elsewhere = anywhere
            .filter(move |(key, _)| is_guid || (hint.context.is_empty() && key.subject.name == hint.name));
        // An ID means another schema in another context, so those count only if this context lacks it.
        let mut in_context = in_context.peekable();
        let is_missing = in_context.peek().is_none();
        in_subject
            .chain(in_context)
            .chain(elsewhere.take_while(move |_| is_guid || is_missing))
    })
}
