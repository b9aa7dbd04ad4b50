//! The schema in the body of a request.

use metadata::security::Operation;
use schema_formats::json::Json;
use schema_formats::{Normalization, ParsedSchema, SchemaType};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::context::Call;
use crate::error::{ApiError, ErrorKind};
use crate::schema::{Reference, Schema, null_as_default};
use crate::scopes::Additions;
use crate::state::Registry;
use crate::subject::Subject;
use crate::{contract, permissions};

/// The number that stands for the latest version.
pub const LATEST: i32 = -1;

/// The body of a request with a schema.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Body {
    id: Option<i32>,
    version: Option<i32>,
    #[serde(default, deserialize_with = "null_as_default")]
    schema_type: SchemaType,
    #[serde(default, deserialize_with = "null_as_default")]
    references: Vec<Reference>,
    #[serde(default, deserialize_with = "null_as_default")]
    schema: String,
    metadata: Option<IgnoredAny>,
    rule_set: Option<IgnoredAny>,
    #[serde(default, deserialize_with = "null_as_default")]
    schema_tags_to_add: Vec<IgnoredAny>,
    #[serde(default, deserialize_with = "null_as_default")]
    schema_tags_to_remove: Vec<IgnoredAny>,
    #[serde(default, deserialize_with = "null_as_default")]
    propagate_schema_tags: bool,
}

/// A valid schema that may or may not be registered.
pub struct Candidate {
    /// With the text as this registry prints it, and only the metadata and the rules of the request.
    pub content: Schema,
    pub submitted_text: String,
    pub parsed: ParsedSchema,
    /// The ID that the request asks for.
    pub id: Option<i32>,
    /// The version that the request asks for, which may be [`LATEST`].
    pub version: Option<i32>,
    pub normalization: Normalization,
}

impl Body {
    /// Returns true if the request changes only the metadata or the rules of the latest version.
    pub fn lacks_schema(&self) -> bool {
        self.schema.trim().is_empty()
    }

    /// Uses the text of a stored schema.
    pub fn take_schema_of(&mut self, stored: &Schema) {
        self.schema_type = stored.schema_type;
        self.references = stored.references.clone();
        self.schema = stored.text.clone();
    }

    /// Checks that the request does not ask for the tags in the text of the latest version.
    pub fn check_no_tags_from(&self, latest: &Schema) -> Result<(), ApiError> {
        let has_tags = match latest.schema_type {
            SchemaType::Avro | SchemaType::Json => latest.text.contains("confluent:tags"),
            SchemaType::Protobuf => latest.text.contains("_meta)") && latest.text.contains("tags"),
        };
        if self.propagate_schema_tags && has_tags {
            return Err(ErrorKind::NotPermitted.because(
                "propagateSchemaTags is not supported; put the tags into the schema or its metadata",
            ));
        }
        Ok(())
    }

    fn into_schema(self, call: &Call<'_>) -> Result<Schema, ApiError> {
        if self.lacks_schema() {
            return Err(ErrorKind::InvalidSchema.because("the schema is empty"));
        }
        if !self.schema_tags_to_add.is_empty() || !self.schema_tags_to_remove.is_empty() {
            return Err(ErrorKind::NotPermitted.because(
                "schemaTagsToAdd and schemaTagsToRemove are not supported; put the tags into the schema or its metadata",
            ));
        }
        let body = if self.metadata.is_some() || self.rule_set.is_some() {
            call.json_body()?
        } else {
            Json::Null
        };
        let part = |name: &str| match body.get(name) {
            None | Some(Json::Null) => Ok(None),
            Some(part @ Json::Object(_)) => {
                let part = contract::tidy(part);
                contract::check(&part)
                    .map_err(|reason| ErrorKind::BadRequest.because(format!("{name}: {reason}")))?;
                Ok(Some(part))
            }
            Some(_) => Err(ErrorKind::BadRequest.because(format!("{name} must be an object"))),
        };
        Ok(Schema {
            schema_type: self.schema_type,
            references: self.references,
            metadata: part("metadata")?,
            rule_set: part("ruleSet")?,
            text: self.schema.trim_start_matches('\u{feff}').to_owned(),
        })
    }
}

impl Candidate {
    /// Parses the schema of a request for a subject.
    pub fn read(call: &mut Call<'_>, subject: &Subject, body: Body) -> Result<Candidate, ApiError> {
        // Clients send 0 for no version, and 0 or -1 for no ID.
        let id = body.id.filter(|id| *id > 0);
        let version = body.version.filter(|number| *number > 0 || *number == LATEST);
        let mut content = body.into_schema(call)?;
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
        Ok(Candidate {
            content,
            submitted_text,
            parsed,
            id,
            version,
            normalization,
        })
    }

    /// Returns true if the request has a Protobuf descriptor instead of a text.
    pub fn is_descriptor(&self) -> bool {
        self.content.schema_type == SchemaType::Protobuf && !self.submitted_text.contains([';', '{'])
    }

    /// Returns the schema that the next version of a subject would have. Without metadata or rules of its own, it keeps those of
    /// the latest version.
    pub fn to_version(&self, registry: &Registry, subject: &Subject, number: i32) -> Schema {
        let latest = registry.live_versions(subject).next_back();
        let latest = latest.map(|(_, version)| &version.schema.content);
        let complete = |own: &Option<Json>, inherited: Option<&Json>, additions: Additions<'_>| {
            let part = additions.apply(own.as_ref().or(inherited));
            // An empty part is kept only where it ends an inheritance. Elsewhere the schema shares its ID with the plain one.
            part.filter(|part| inherited.is_some() || !contract::is_empty(Some(part)))
        };
        let [to_metadata, to_rules] = registry.additions(subject);
        let mut schema = self.content.clone();
        schema.metadata = complete(
            &schema.metadata,
            latest.and_then(|latest| latest.metadata.as_ref()),
            to_metadata,
        );
        schema.rule_set = complete(
            &schema.rule_set,
            latest.and_then(|latest| latest.rule_set.as_ref()),
            to_rules,
        );
        if self.version.is_some() || contract::version(schema.metadata.as_ref()).is_some() {
            schema.metadata = contract::with_version(schema.metadata.as_ref(), number);
        }
        schema
    }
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
