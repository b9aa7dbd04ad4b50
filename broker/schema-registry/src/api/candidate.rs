//! The schema in the body of a request, and the search for a stored one that equals it.

use std::collections::BTreeSet;

use metadata::security::Operation;
use schema_formats::framing::Guid;
use schema_formats::json::Json;
use schema_formats::{Normalization, ParsedSchema};
use serde::Deserialize;

use super::context::Call;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::schema::{Reference, Schema, text_digest};
use crate::state::Entry;
use crate::subject::Subject;

/// The version of a reference to the latest one.
const LATEST: i32 = -1;

#[derive(Deserialize)]
struct Body {
    id: Option<i32>,
    version: Option<i32>,
    #[serde(flatten)]
    content: Schema,
}

/// A valid schema that may or may not be registered.
pub struct Candidate {
    /// With the text as this registry prints it.
    pub content: Schema,
    pub submitted_text: String,
    pub parsed: ParsedSchema,
    /// The ID and the version that the request asks for.
    pub id: Option<i32>,
    pub version: Option<i32>,
    normalization: Normalization,
    text_digest: Guid,
}

impl Candidate {
    /// Parses the schema of a request for a subject.
    pub fn read(call: &mut Call<'_>, subject: &Subject) -> Result<Candidate, ApiError> {
        let Body {
            id,
            version,
            mut content,
        } = call.body()?;
        if content.text.trim().is_empty() {
            return Err(ErrorKind::InvalidSchema.because("the schema is empty"));
        }
        // Clients send empty objects for what they do not use.
        for optional in [&mut content.metadata, &mut content.rule_set] {
            *optional = optional.as_ref().and_then(without_empty_members);
        }
        for reference in &mut content.references {
            resolve_reference(call, subject, reference)?;
        }
        let is_configured =
            call.registry.effective_config(subject).get("normalize") == Some(&Json::Bool(true));
        let normalization = if is_configured || call.flag("normalize") {
            Normalization::On
        } else {
            Normalization::Off
        };
        let parsed = call.parse(&content, &subject.context)?;
        if normalization == Normalization::On {
            content.references.sort();
            content.references.dedup();
        }
        let submitted_text = std::mem::replace(&mut content.text, parsed.print(normalization));
        // Clients send 0 or -1 for none.
        let [id, version] = [id, version].map(|number| number.filter(|number| *number > 0));
        Ok(Candidate {
            text_digest: text_digest(&content.text),
            content,
            submitted_text,
            parsed,
            id,
            version,
            normalization,
        })
    }

    /// Returns the first of these versions that has this schema. A request without metadata or rules matches any.
    pub fn find_in<'a>(
        &self,
        call: &mut Call<'_>,
        versions: impl Iterator<Item = Entry<'a>>,
    ) -> Result<Option<Entry<'a>>, ApiError> {
        let wanted = &self.content;
        let references: BTreeSet<&Reference> = wanted.references.iter().collect();
        let agrees = |wanted: &Option<Json>, stored: &Option<Json>| {
            wanted.is_none() || *wanted == stored.as_ref().and_then(without_empty_members)
        };
        let similar: Vec<Entry<'a>> = versions
            .filter(|(_, version)| {
                let stored = &version.schema.content;
                stored.schema_type == wanted.schema_type
                    && BTreeSet::from_iter(&stored.references) == references
                    && agrees(&wanted.metadata, &stored.metadata)
                    && agrees(&wanted.rule_set, &stored.rule_set)
            })
            .collect();
        let has_text = |(_, version): &&Entry<'a>| {
            [&wanted.text, &self.submitted_text].contains(&&version.schema.content.text)
        };
        if let Some(found) = similar.iter().find(has_text) {
            return Ok(Some(*found));
        }
        for entry in similar {
            if self.prints_like(call, entry)? {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    /// Returns true if a stored schema has this one's text once this registry has printed it.
    pub fn prints_like(&self, call: &mut Call<'_>, entry: Entry<'_>) -> Result<bool, ApiError> {
        let digests = printed_digests(call, entry)?;
        let index = usize::from(self.normalization == Normalization::On);
        Ok(digests.is_some_and(|digests| digests[index] == self.text_digest))
    }
}

/// Returns `None` for a stored schema that cannot be parsed, and so equals no valid one.
fn printed_digests(call: &mut Call<'_>, (key, version): Entry<'_>) -> Result<Option<[Guid; 2]>, ApiError> {
    let schema = &version.schema;
    if schema.printed.get().is_none()
        && let Ok(parsed) = call.parse(&schema.content, &key.subject.context)
    {
        schema.printed.get_or_init(|| {
            [Normalization::Off, Normalization::On].map(|form| text_digest(&parsed.print(form)))
        });
    }
    call.budget.spend(1)?;
    Ok(schema.printed.get().copied())
}

/// Checks that the client may read the target of a reference, and replaces "latest" by its number.
fn resolve_reference(call: &Call<'_>, subject: &Subject, reference: &mut Reference) -> Result<(), ApiError> {
    let mut target = reference.target(&subject.context);
    if reference.version == LATEST
        && let Some((latest, _)) = call.registry.live_versions(&target.subject).next_back()
    {
        target.version = latest.version;
        reference.version = latest.version;
    }
    if !permissions::may_read(call.client, call.registry, &target) {
        permissions::authorize(call.client, Operation::Describe, &target.subject)?;
    }
    Ok(())
}

/// Returns an object with sorted members and without the empty ones, or `None` if nothing remains.
fn without_empty_members(json: &Json) -> Option<Json> {
    let is_empty = |value: &Json| {
        *value == Json::Null || *value == Json::Object(Vec::new()) || *value == Json::Array(Vec::new())
    };
    let members: Vec<_> = json
        .members()
        .iter()
        .filter(|(_, value)| !is_empty(value))
        .cloned()
        .collect();
    (!members.is_empty()).then(|| Json::Object(members).sorted())
}
