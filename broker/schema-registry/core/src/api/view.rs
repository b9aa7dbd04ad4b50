//! Shows a version in the format that a request asks for.

use std::sync::Arc;

use schema_formats::framing::Guid;
use schema_formats::{Normalization, SchemaType};
use serde::Serialize;

use super::context::Call;
use crate::error::{ApiError, ErrorKind};
use crate::schema::Schema;
use crate::state::Entry;
use crate::subject::{Subject, SubjectVersion};

/// A version as the API shows it.
#[derive(Serialize)]
pub struct VersionView<'a> {
    #[serde(flatten)]
    key: &'a SubjectVersion,
    id: i32,
    #[serde(serialize_with = "as_text")]
    guid: Guid,
    #[serde(flatten)]
    pub content: Schema,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<&'a Subject>,
}

/// Returns a version, with its schema in the requested format.
pub fn view<'a>(call: &mut Call<'_>, (key, version): Entry<'a>) -> Result<VersionView<'a>, ApiError> {
    Ok(VersionView {
        key,
        id: version.schema.id,
        guid: version.schema.guid,
        content: formatted(call, &version.schema.content, &key.subject.context)?,
        deleted: version.is_deleted,
        aliases: Vec::new(),
    })
}

/// Applies `format` and `referenceFormat`. A format of one schema type leaves the other types as they are, because a client that
/// asks for an ID does not know its type.
pub fn formatted(call: &mut Call<'_>, stored: &Schema, context: &Arc<str>) -> Result<Schema, ApiError> {
    let mut schema = stored.clone();
    let format = call.param("format").unwrap_or("default").to_ascii_lowercase();
    match (format.as_str(), schema.schema_type) {
        ("serialized", SchemaType::Protobuf) => {
            schema.text = call.parse(stored, context)?.descriptor().ok_or_else(|| {
                ErrorKind::InvalidSchema.because("the schema is nested too deeply for a descriptor")
            })?;
        }
        ("resolved", SchemaType::Avro) if !stored.references.is_empty() => {
            let resolved = call.parse(stored, context)?.print_resolved(Normalization::Off);
            schema.text = resolved.ok_or_else(|| {
                ErrorKind::InvalidSchema.because("the references of the schema cannot be inlined")
            })?;
        }
        ("default" | "serialized" | "resolved", _)
        | ("ignore_extensions", SchemaType::Avro | SchemaType::Json) => {}
        _ => {
            return Err(ErrorKind::BadRequest
                .because("this format is not supported; use resolved for Avro, or serialized for Protobuf"));
        }
    }
    match call.param("referenceFormat") {
        None | Some("default") => {}
        Some("qualified") => {
            for reference in schema
                .references
                .iter_mut()
                .filter(|reference| !reference.subject.starts_with(":."))
            {
                reference.subject = reference.target(context).subject.to_string();
            }
        }
        Some(_) => return Err(ErrorKind::BadRequest.because("referenceFormat must be qualified")),
    }
    Ok(schema)
}

fn as_text<S: serde::Serializer>(guid: &Guid, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(guid)
}
