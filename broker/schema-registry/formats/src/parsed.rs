//! A parsed schema of any type.

use crate::avro::{self, AvroSchema};
use crate::framing::Framed;
use crate::incompatibility::{CompatibilityPolicy, Incompatibility, incompatible};
use crate::json::Json;
use crate::json_schema::{self, JsonSchema};
use crate::limits::{Budget, SchemaError};
use crate::protobuf::{self, ProtobufSchema};
use crate::source::{Import, Normalization, SchemaType};

/// A schema together with those that it references.
#[derive(Debug)]
pub struct ParsedSchema(Parsed);

/// A key or a value as JSON.
#[derive(Debug)]
pub struct JsonValue {
    /// One line.
    pub text: String,
    /// The full name of its Protobuf message, unless that is the first of the schema.
    pub message: Option<String>,
}

#[derive(Debug)]
enum Parsed {
    Avro(AvroSchema),
    Json(JsonSchema),
    Protobuf(ProtobufSchema),
}

impl ParsedSchema {
    /// Parses a schema. Each of `imports` comes after those that it references.
    ///
    /// # Errors
    /// The schema is invalid, or exceeds a limit.
    pub fn parse(
        schema_type: SchemaType,
        text: &str,
        imports: &[Import<'_>],
        budget: &mut Budget,
    ) -> Result<Self, SchemaError> {
        let text = without_byte_order_mark(text);
        let imports = &Vec::from_iter(imports.iter().map(|import| Import {
            name: import.name,
            text: without_byte_order_mark(import.text),
        }));
        budget.spend_on_parsing(text)?;
        for import in imports {
            budget.spend_on_parsing(import.text)?;
        }
        Ok(Self(match schema_type {
            SchemaType::Avro => Parsed::Avro(avro::parse(text, imports)?),
            SchemaType::Json => Parsed::Json(json_schema::parse(text, imports, budget)?),
            SchemaType::Protobuf => Parsed::Protobuf(protobuf::parse(text, imports)?),
        }))
    }

    /// Makes the checks that a new schema must pass. Other registries have stored schemas that fail them.
    ///
    /// # Errors
    /// An Avro name is invalid, the default of an enum type is not one of its symbols, or the printed text is nested too
    /// deeply. A Protobuf schema lacks an import, uses a reserved or repeated number, or has an invalid default.
    pub fn check_new(&self, budget: &mut Budget) -> Result<(), SchemaError> {
        match &self.0 {
            Parsed::Avro(schema) => avro::check_new(schema, budget),
            Parsed::Protobuf(schema) => schema.check_new(),
            Parsed::Json(_) => Ok(()),
        }
    }

    /// Checks the defaults of Avro fields. Confluent's registry does so only for a new schema that it normalizes, unless it is
    /// configured otherwise.
    ///
    /// # Errors
    /// A default is not a value of its field's type.
    pub fn check_defaults(&self, budget: &mut Budget) -> Result<(), SchemaError> {
        match &self.0 {
            Parsed::Avro(schema) => avro::check_defaults(schema, budget),
            Parsed::Json(_) | Parsed::Protobuf(_) => Ok(()),
        }
    }

    /// Returns the text that the registry stores. Schemas that differ only in layout have the same.
    pub fn print(&self, normalization: Normalization) -> String {
        match (&self.0, normalization) {
            (Parsed::Avro(schema), _) => avro::print(schema, normalization),
            (Parsed::Json(schema), Normalization::Off) => schema.source.to_string(),
            (Parsed::Json(schema), Normalization::On) => schema.source.sorted().to_string(),
            (Parsed::Protobuf(schema), _) => protobuf::print(schema, normalization),
        }
    }

    /// Returns an Avro schema with the definitions of the referenced types in it, as `print` returns one that was written so.
    /// There is none for the other types, or if the text would have more levels than a schema may have.
    pub fn print_resolved(&self, normalization: Normalization) -> Option<String> {
        match &self.0 {
            Parsed::Avro(schema) => avro::print_resolved(schema, normalization),
            Parsed::Json(_) | Parsed::Protobuf(_) => None,
        }
    }

    /// Returns an upper bound of the number of a JSON Schema's subschemas that apply to one value, each inside the last. There is
    /// none for the other types, or if the schema has dynamic references.
    pub fn longest_chain(&self) -> Option<usize> {
        match &self.0 {
            Parsed::Json(schema) => json_schema::longest_chain(schema),
            Parsed::Avro(_) | Parsed::Protobuf(_) => None,
        }
    }

    /// Returns a Protobuf schema as a descriptor in base64.
    pub fn descriptor(&self) -> Option<String> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.descriptor(),
            Parsed::Avro(_) | Parsed::Json(_) => None,
        }
    }

    /// Returns the reason why a reader with this schema cannot read all data of `writer`, if there is one.
    ///
    /// # Errors
    /// The comparison exceeds the budget.
    pub fn check_reads(
        &self,
        writer: &Self,
        policy: CompatibilityPolicy,
        budget: &mut Budget,
    ) -> Result<Option<Incompatibility>, SchemaError> {
        let comparison = match (&self.0, &writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => avro::compare(reader, writer, budget),
            (Parsed::Json(reader), Parsed::Json(writer)) => {
                json_schema::compare(reader, writer, policy, budget)
            }
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => protobuf::compare(reader, writer, budget),
            _ => incompatible("the schemas have different types"),
        };
        budget.spend(0)?;
        Ok(comparison.err())
    }

    /// Like [`Self::check_reads`], but returns up to [`crate::LISTED_MAX`] reasons.
    ///
    /// # Errors
    /// The verdict exceeds the budget.
    pub fn list_incompatibilities(
        &self,
        writer: &Self,
        policy: CompatibilityPolicy,
        budget: &mut Budget,
    ) -> Result<Vec<Incompatibility>, SchemaError> {
        let Some(first) = self.check_reads(writer, policy, budget)? else {
            return Ok(Vec::new());
        };
        // Listing takes more steps, so it has a budget of its own and cannot change the verdict.
        let mut listing = Budget::default();
        listing.lists_differences = true;
        let all = self.check_reads(writer, policy, &mut listing);
        Ok(all.ok().flatten().unwrap_or(first).into_list())
    }

    /// Converts a key or a value to JSON.
    ///
    /// # Errors
    /// The data does not match the schema.
    pub fn decode(&self, framed: Framed<'_>) -> Result<JsonValue, String> {
        let (text, message) = match &self.0 {
            Parsed::Avro(schema) => (avro::decode(schema, framed.data)?.to_string(), None),
            Parsed::Protobuf(schema) => protobuf::decode(schema, framed)?,
            Parsed::Json(_) => {
                let text = str::from_utf8(framed.data).map_err(|error| error.to_string())?;
                check_syntax(text)?;
                // Valid JSON has line breaks only between tokens. Serializing it again would round large numbers.
                (text.replace(['\n', '\r'], " "), None)
            }
        };
        Ok(JsonValue { text, message })
    }

    /// Appends the data for a JSON text. `message` names a Protobuf message other than the first. A JSON Schema's constraints
    /// are not checked.
    ///
    /// # Errors
    /// The text does not match the schema.
    pub fn encode(&self, text: &str, message: Option<&str>, out: &mut Vec<u8>) -> Result<(), String> {
        check_syntax(text)?;
        match (&self.0, message) {
            (Parsed::Protobuf(schema), _) => protobuf::encode(schema, message, text, out),
            (_, Some(_)) => Err("only a Protobuf schema has messages to choose from".to_owned()),
            (Parsed::Avro(schema), None) => avro::encode(schema, &Json::parse(text)?, out),
            (Parsed::Json(_), None) => {
                out.extend_from_slice(text.trim().as_bytes());
                Ok(())
            }
        }
    }
}

/// Editors on Windows start a file with one.
fn without_byte_order_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

fn check_syntax(text: &str) -> Result<(), String> {
    let checked = serde_json::from_str::<serde::de::IgnoredAny>(text);
    checked
        .map(drop)
        .map_err(|error| format!("invalid JSON: {error}"))
}
