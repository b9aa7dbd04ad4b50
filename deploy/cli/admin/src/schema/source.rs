//! Reads a schema from a file, and finds out its type.

use std::path::{Path, PathBuf};

use clap::Args;
use cli_client::schemas::{Reference, Schema};
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use schema_formats::SchemaType;
use schema_formats::json::Json;

/// A schema for a subject.
#[derive(Debug, Args)]
pub struct SourceArgs {
    /// The subject. For the values of a topic, serializers use TOPIC-value.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub subject: String,
    /// The file with the schema; - reads standard input.
    #[arg(required_unless_present = "text")]
    file: Option<PathBuf>,
    /// The schema itself, instead of a file.
    #[arg(long = "schema", value_name = "TEXT", conflicts_with = "file")]
    text: Option<String>,
    /// avro, protobuf or json. By default, the file's name or content decides.
    #[arg(long = "type", value_name = "TYPE")]
    schema_type: Option<SchemaType>,
    /// A schema that this one imports under NAME; may be repeated. The default is the latest version.
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = parse_reference)]
    references: Vec<Reference>,
    /// Sort everything whose order has no meaning, so that such differences make no new version.
    #[arg(long)]
    pub normalize: bool,
}

impl SourceArgs {
    /// Reads the schema.
    ///
    /// # Errors
    /// Returns a usage error (exit code 2) if the file cannot be read or its type is unclear.
    pub fn read(&self) -> Result<Schema, CliError> {
        let path = self.file.as_deref().unwrap_or(Path::new("--schema"));
        let text = match &self.text {
            Some(text) => text.clone(),
            None if path == Path::new("-") => read_argument(Path::new("/dev/stdin"))?,
            None => read_argument(path)?,
        };
        let schema_type = self
            .schema_type
            .or_else(|| guess_type(path, &text))
            .ok_or_else(|| {
                CliError::usage(format!(
                    "{}: cannot tell the type of the schema; add --type avro, json or protobuf",
                    path.display()
                ))
            })?;
        Ok(Schema {
            schema_type,
            references: self.references.clone(),
            text,
        })
    }
}

/// Returns the type that a file's extension or its content shows.
pub fn guess_type(path: &Path, text: &str) -> Option<SchemaType> {
    match path.extension().unwrap_or_default().to_ascii_lowercase().to_str() {
        Some("avsc") => return Some(SchemaType::Avro),
        Some("proto") => return Some(SchemaType::Protobuf),
        _ => {}
    }
    let Ok(json) = Json::parse(text) else {
        let has_declaration = text.lines().any(|line| {
            ["syntax", "message ", "edition"]
                .iter()
                .any(|word| line.trim_start().starts_with(word))
        });
        return has_declaration.then_some(SchemaType::Protobuf);
    };
    let has_keyword = ["$schema", "$ref", "properties", "allOf", "anyOf", "oneOf"]
        .iter()
        .any(|name| json.get(name).is_some());
    match json.get("type").and_then(Json::as_str) {
        Some("record" | "enum" | "fixed" | "map") => Some(SchemaType::Avro),
        Some("object") => Some(SchemaType::Json),
        _ if has_keyword => Some(SchemaType::Json),
        _ => matches!(json, Json::Array(_) | Json::String(_)).then_some(SchemaType::Avro),
    }
}

fn parse_reference(text: &str) -> Result<Reference, String> {
    let (name, target) = text
        .split_once('=')
        .filter(|(name, target)| !name.is_empty() && !target.is_empty())
        .ok_or("expected NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let (subject, version) = match target
        .rsplit_once(':')
        .map(|(subject, version)| (subject, version, version.parse()))
    {
        Some((subject, _, Ok(number))) => (subject, number),
        Some((subject, "latest", _)) => (subject, Reference::LATEST),
        _ => (target, Reference::LATEST),
    };
    Ok(Reference {
        name: name.to_owned(),
        subject: subject.to_owned(),
        version,
    })
}

/// Parses a version on the command line.
///
/// # Errors
/// It is neither a positive number nor `latest`.
pub fn parse_version(text: &str) -> Result<VersionArg, String> {
    match text.trim().trim_start_matches('v').parse() {
        Ok(number @ 1..) => Ok(VersionArg(Some(number))),
        _ if text.eq_ignore_ascii_case("latest") => Ok(VersionArg(None)),
        _ => Err("expected a number from 1 on, or latest".to_owned()),
    }
}

/// A version's number, or `None` for the latest.
#[derive(Clone, Copy, Debug, Default)]
pub struct VersionArg(pub Option<i32>);
