//! `millrace produce --encode`: converts keys and values from JSON by their schemas.

use std::error::Error;
use std::fmt;

use cli_client::client::Client;
use cli_client::schemas::{Registry, ResolvedSchema};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use schema_formats::framing::{RecordPart, prefix};
use schema_formats::{ParsedSchema, SchemaType};
use serde_json::{Value, json};

use super::args::ProduceArgs;
use crate::producer::ProducerRecord;

/// The base against which a JSON Schema's references are resolved. Nothing is fetched from it.
const ROOT_URL: &str = "http://registry.invalid/schema";

/// The encoders that a command asks for.
#[derive(Debug, Default)]
pub struct Encoders {
    key: Option<Encoder>,
    value: Option<Encoder>,
}

struct Encoder {
    part: RecordPart,
    id: i32,
    schema: ParsedSchema,
    message: Option<String>,
    /// The constraints of a JSON Schema.
    constraints: Option<(boon::Schemas, boon::SchemaIndex)>,
}

impl fmt::Debug for Encoder {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Encoder")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl Encoders {
    /// Fetches the schemas.
    ///
    /// # Errors
    /// A subject or a version does not exist, or cannot be read.
    pub async fn fetch(client: &mut Client, args: &ProduceArgs) -> Result<Self, CliError> {
        let mut registry = Registry(client);
        let mut encoders = Self::default();
        let subject = |part: RecordPart, given: &Option<String>| {
            given
                .clone()
                .unwrap_or_else(|| format!("{}-{}", args.topic, part.name()))
        };
        if args.encode_key {
            let subject = subject(RecordPart::Key, &args.key_subject);
            encoders.key = Some(Encoder::fetch(&mut registry, RecordPart::Key, &subject, None).await?);
        }
        if args.encode {
            let subject = subject(RecordPart::Value, &args.subject);
            let encoder =
                Encoder::fetch(&mut registry, RecordPart::Value, &subject, args.schema_version).await?;
            encoders.value = Some(Encoder {
                message: args.message.clone(),
                ..encoder
            });
        }
        Ok(encoders)
    }

    /// Encodes the parts that have a schema, and leaves the others.
    ///
    /// # Errors
    /// The reason why a part does not match its schema.
    pub fn encode(&self, record: &mut ProducerRecord) -> Result<(), String> {
        for (encoder, part) in [(&self.key, &mut record.key), (&self.value, &mut record.value)] {
            if let (Some(encoder), Some(text)) = (encoder, part) {
                *text = encoder.encode(text)?.into();
            }
        }
        Ok(())
    }
}

impl Encoder {
    async fn fetch(
        registry: &mut Registry<'_>,
        part: RecordPart,
        subject: &str,
        number: Option<i32>,
    ) -> Result<Self, CliError> {
        let version = registry.version(subject, number).await?;
        let resolved = registry.resolve(subject, version.schema).await?;
        let schema = resolved
            .parse()
            .map_err(|reason| CliError::Failed(format!("cannot use the schema of {subject}: {reason}")))?;
        let mut constraints = None;
        if resolved.schema.schema_type == SchemaType::Json {
            match compile_constraints(resolved) {
                Ok(compiled) => constraints = Some(compiled),
                Err(error) => eprint(&format!(
                    "warning: the records are not checked against the schema of {subject}: {}",
                    one_line(&error)
                )),
            }
        }
        Ok(Self {
            part,
            id: version.id,
            schema,
            message: None,
            constraints,
        })
    }

    fn encode(&self, text: &[u8]) -> Result<Vec<u8>, String> {
        let mut encoded = prefix(self.id);
        let result = str::from_utf8(text)
            .map_err(|error| error.to_string())
            .and_then(|text| {
                self.schema.encode(text, self.message.as_deref(), &mut encoded)?;
                let Some((schemas, root)) = &self.constraints else {
                    return Ok(());
                };
                let value: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
                schemas
                    .validate(&value, *root)
                    .map_err(|error| Vec::from_iter(error.causes.iter().map(one_line)).join("; "))
            });
        result.map_err(|reason| {
            format!(
                "the {} does not match schema {}: {reason}",
                self.part.name(),
                self.id
            )
        })?;
        Ok(encoded)
    }
}

fn one_line(error: &impl fmt::Display) -> String {
    Vec::from_iter(format!("{error:#}").split_whitespace()).join(" ")
}

fn compile_constraints(
    resolved: ResolvedSchema,
) -> Result<(boon::Schemas, boon::SchemaIndex), Box<dyn Error>> {
    let read = |text: &str| {
        let mut document = serde_json::from_str(text)?;
        remove_unsupported_patterns(&mut document);
        Ok::<_, serde_json::Error>(document)
    };
    let mut imports = Vec::new();
    for (name, text) in resolved.imports {
        imports.push((name, read(&text)?));
    }
    compile(read(&resolved.schema.text)?, imports)
}

/// One pattern with a look-ahead, say, must not turn off all other checks.
fn remove_unsupported_patterns(document: &mut Value) {
    match document {
        Value::Array(items) => items.iter_mut().for_each(remove_unsupported_patterns),
        Value::Object(members) => {
            if let Some(pattern @ Value::String(_)) = members.get("pattern")
                && compile(json!({ "pattern": pattern }), Vec::new()).is_err()
            {
                eprint(&format!(
                    "warning: the records are not checked against the pattern {pattern}, whose syntax is not supported"
                ));
                members.remove("pattern");
            }
            members.values_mut().for_each(remove_unsupported_patterns);
        }
        _ => {}
    }
}

fn compile(
    root: Value,
    imports: Vec<(String, Value)>,
) -> Result<(boon::Schemas, boon::SchemaIndex), Box<dyn Error>> {
    let mut compiler = boon::Compiler::new();
    // Drafts before 2020-12 allow more spellings, and the registry of Confluent assumes this one.
    compiler.set_default_draft(boon::Draft::V7);
    compiler.use_loader(Box::new(Imports(imports)));
    compiler.add_resource(ROOT_URL, root)?;
    let mut schemas = boon::Schemas::new();
    let index = compiler.compile(ROOT_URL, &mut schemas)?;
    Ok((schemas, index))
}

/// Takes the place of the library's loader, which would open files.
struct Imports(Vec<(String, Value)>);

impl boon::UrlLoader for Imports {
    fn load(&self, url: &str) -> Result<Value, Box<dyn Error>> {
        let mut by_name: Option<(usize, &Value)> = None;
        for (name, document) in &self.0 {
            if name == url || document["$id"] == url {
                return Ok(document.clone());
            }
            let is_closer = by_name.as_ref().is_none_or(|(length, _)| *length < name.len());
            if is_closer && url.ends_with(&format!("/{}", name.trim_start_matches(['.', '/']))) {
                by_name = Some((name.len(), document));
            }
        }
        Ok(by_name.ok_or("the schema has no such reference")?.1.clone())
    }
}
