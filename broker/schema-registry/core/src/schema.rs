//! A schema as the registry stores it. It is parsed only when a request needs that, so that loading is fast and never fails.

use std::sync::{Arc, OnceLock};

use md5::{Digest as _, Md5};
use schema_formats::SchemaType;
use schema_formats::framing::Guid;
use schema_formats::json::Json;
use serde::{Deserialize, Deserializer, Serialize};

use crate::contract;
use crate::printed::PrintedDigests;
use crate::subject::{Subject, SubjectVersion};

/// Everything that makes up the identity of a schema, with the field names of the API and of the topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Schema {
    #[serde(
        default,
        deserialize_with = "null_as_default",
        skip_serializing_if = "is_avro"
    )]
    pub schema_type: SchemaType,
    #[serde(
        default,
        deserialize_with = "null_as_default",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub references: Vec<Reference>,
    /// Only clients interpret the metadata and the rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Json>,
    #[serde(rename = "schema")]
    pub text: String,
}

/// A schema that another one imports under a name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    /// Without a context, it is in that of the importing schema.
    pub subject: String,
    pub version: i32,
}

/// A schema with its ID.
#[derive(Debug)]
pub struct StoredSchema {
    pub id: i32,
    pub guid: Guid,
    pub content: Schema,
    /// Set when a request first needs it.
    pub printed: OnceLock<PrintedDigests>,
}

impl Schema {
    /// Returns the digest from which Confluent's registry derives the GUID. It only finds candidates: a collision proves nothing.
    pub fn digest(&self) -> Guid {
        self.digest_with(|part, md5| {
            contract::update_digest(part, md5);
            md5.update(part.get("enableAt").and_then(Json::as_str).unwrap_or_default());
        })
    }

    /// Returns the GUIDs under which clients may know this schema although its record has another, or none.
    pub fn alias_guids(&self) -> Vec<Guid> {
        if self.metadata.is_none() && self.rule_set.is_none() {
            return Vec::new();
        }
        // Earlier releases derived the GUID from the JSON text of the metadata and the rules.
        let earlier = self.digest_with(|part, md5| md5.update(part.sorted().to_string()));
        // Confluent's registry has `enableAt` since 8.2, but its GUIDs cover that only since 8.3.
        vec![self.digest(), earlier, self.digest_with(contract::update_digest)]
    }

    /// Returns true if the two differ at most in the spelling of their metadata and rules.
    pub fn is_same(&self, other: &Schema) -> bool {
        let is_same_part = |one: &Option<Json>, other: &Option<Json>| {
            one == other || one.as_ref().map(contract::canonical) == other.as_ref().map(contract::canonical)
        };
        self.schema_type == other.schema_type
            && self.text == other.text
            && self.references == other.references
            && is_same_part(&self.metadata, &other.metadata)
            && is_same_part(&self.rule_set, &other.rule_set)
    }

    fn digest_with(&self, add_part: impl Fn(&Json, &mut Md5)) -> Guid {
        let mut md5 = Md5::new_with_prefix(&self.text);
        for reference in &self.references {
            md5.update(&reference.name);
            md5.update(&reference.subject);
            md5.update(reference.version.to_be_bytes());
        }
        for part in self.metadata.iter().chain(&self.rule_set) {
            add_part(part, &mut md5);
        }
        Guid(u128::from_be_bytes(md5.finalize().into()))
    }
}

impl StoredSchema {
    /// Gives a schema its ID and GUID.
    pub fn new(id: i32, guid: Guid, content: Schema) -> Arc<StoredSchema> {
        Arc::new(StoredSchema {
            id,
            guid,
            content,
            printed: OnceLock::new(),
        })
    }
}

impl Reference {
    /// Returns the version that a schema of this context refers to.
    pub fn target(&self, context: &Arc<str>) -> SubjectVersion {
        Subject::parse(&self.subject, context).at(self.version)
    }
}

fn is_avro(schema_type: &SchemaType) -> bool {
    *schema_type == SchemaType::Avro
}

/// Reads null as the default value.
pub fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    input: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(input)?.unwrap_or_default())
}
