//! `millrace produce --encode`: converts keys and values from JSON by their schemas.

use std::fmt;

use cli_client::client::Client;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use schema_formats::framing::{RecordPart, prefix};
use schema_formats::{ParsedSchema, SchemaType};

use super::args::ProduceArgs;
use super::constraints::Constraints;
use crate::producer::ProducerRecord;
use crate::subjects::{self, subject_name};

/// The encoders that a command asks for.
#[derive(Debug, Default)]
pub struct Encoders(Vec<Encoder>);

/// The Protobuf messages of one record, where they are not the first of their schemas.
#[derive(Debug, Default)]
pub struct Messages {
    pub key: Option<String>,
    pub value: Option<String>,
}

/// The version of a subject with which keys or values are encoded.
#[derive(Clone, Debug)]
pub struct UsedSchema {
    pub part: RecordPart,
    pub subject: String,
    pub version: i32,
    pub id: i32,
    pub schema_type: SchemaType,
}

struct Encoder {
    used: UsedSchema,
    schema: ParsedSchema,
    message: Option<String>,
    constraints: Option<Constraints>,
}

impl fmt::Debug for Encoder {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Encoder")
            .field("used", &self.used)
            .finish_non_exhaustive()
    }
}

impl Encoders {
    /// Fetches the schemas.
    ///
    /// # Errors
    /// A subject or a version does not exist, or cannot be read.
    pub async fn fetch(
        client: &mut Client,
        args: &ProduceArgs,
        warn: &mut dyn FnMut(&str),
    ) -> Result<Self, CliError> {
        let mut registry = Registry(client);
        let mut encoders = Vec::new();
        for part in [RecordPart::Key, RecordPart::Value] {
            if part.select(args.encode_key, args.encode) {
                encoders.push(Box::pin(Encoder::fetch(&mut registry, part, args, warn)).await?);
            }
        }
        Ok(Self(encoders))
    }

    /// Returns the schemas.
    pub fn used(&self) -> Vec<UsedSchema> {
        self.0.iter().map(|encoder| encoder.used.clone()).collect()
    }

    /// Encodes the parts that have a schema, and leaves the others.
    ///
    /// # Errors
    /// The reason why a part does not match its schema.
    pub fn encode(&self, record: &mut ProducerRecord, messages: &Messages) -> Result<(), String> {
        for encoder in &self.0 {
            if let Some(text) = encoder.used.part.select(&mut record.key, &mut record.value) {
                let message = encoder.used.part.select(&messages.key, &messages.value);
                *text = encoder.encode(text, message.as_deref())?.into();
            }
        }
        Ok(())
    }
}

impl Encoder {
    async fn fetch(
        registry: &mut Registry<'_>,
        part: RecordPart,
        args: &ProduceArgs,
        warn: &mut dyn FnMut(&str),
    ) -> Result<Self, CliError> {
        let subject = match part.select(&args.key_subject, &args.subject) {
            Some(subject) => subject.clone(),
            None => topic_subject(registry, &args.topic, part).await?,
        };
        let number = part.select(args.key_schema_version, args.schema_version);
        let version = registry.version(&subject, number).await?;
        let used = UsedSchema {
            part,
            subject: version.subject,
            version: version.version,
            id: version.id,
            schema_type: version.schema.schema_type,
        };
        // An alias may lead to another context, and the references are in that one.
        let resolved = registry.resolve(&used.subject, version.schema).await?;
        let schema = resolved
            .parse()
            .map_err(|reason| CliError::Failed(format!("cannot use the schema of {subject}: {reason}")))?;
        let mut constraints = None;
        if used.schema_type == SchemaType::Json {
            match Constraints::compile(&resolved, &schema, warn) {
                Ok(compiled) => constraints = Some(compiled),
                Err(reason) => warn(&format!(
                    "the records are not checked against the schema of {subject}: {reason}"
                )),
            }
        }
        Ok(Self {
            used,
            schema,
            message: part.select(None, args.message.clone()),
            constraints,
        })
    }

    /// `--message` replaces the record's own, which means nothing to a schema of another type.
    fn encode(&self, text: &[u8], own_message: Option<&str>) -> Result<Vec<u8>, String> {
        let mut message = self.message.as_deref();
        if message.is_none() && self.used.schema_type == SchemaType::Protobuf {
            message = own_message;
        }
        let mut encoded = prefix(self.used.id);
        let result = str::from_utf8(text)
            .map_err(|error| error.to_string())
            .and_then(|text| {
                self.schema.encode(text, message, &mut encoded)?;
                self.constraints
                    .as_ref()
                    .map_or(Ok(()), |constraints| constraints.check(text))
            });
        result.map_err(|reason| {
            format!(
                "the {} does not match schema {}: {reason}",
                self.used.part.name(),
                self.used.id
            )
        })?;
        Ok(encoded)
    }
}

async fn topic_subject(
    registry: &mut Registry<'_>,
    topic: &str,
    part: RecordPart,
) -> Result<String, CliError> {
    let mut found = subjects::for_encoding(registry, topic, part).await?;
    if 1 < found.len() {
        return Err(CliError::Failed(format!(
            "{topic} has subjects in several contexts; choose one of {} with {}",
            found.join(", "),
            part.select("--key-subject", "--subject")
        )));
    }
    Ok(found.pop().unwrap_or_else(|| subject_name(topic, part)))
}
