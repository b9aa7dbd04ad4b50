//! `millrace consume --decode`: converts keys and values to JSON by their schemas.

use std::collections::BTreeSet;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use schema_formats::framing::{Framed, RecordPart, SchemaId};

use super::record::ConsumerRecord;
use crate::schema_cache::{SchemaCache, TopicPart};

const PARTS: [RecordPart; 2] = [RecordPart::Key, RecordPart::Value];
const WARNINGS_MAX: usize = 10;

/// A key or a value as JSON.
#[derive(Debug)]
pub struct Decoded {
    pub part: RecordPart,
    pub id: SchemaId,
    pub json: String,
    /// A Protobuf message other than the first of its schema.
    pub message: Option<String>,
}

/// Decodes the records of one command.
pub struct Decoder {
    conn_config: ConnectionConfig,
    schemas: SchemaCache,
    warned: BTreeSet<(String, SchemaId)>,
}

impl Decoder {
    /// Checks that the cluster has a registry.
    ///
    /// # Errors
    /// It has none, or does not respond.
    pub async fn connect(conn_config: ConnectionConfig, context: Option<&str>) -> Result<Self, CliError> {
        if !Registry(&mut Client::connect(&conn_config).await?)
            .is_enabled()
            .await?
        {
            return Err(CliError::NoSchemaRegistry);
        }
        Ok(Self {
            conn_config,
            schemas: SchemaCache::new(context, "name the context with --schema-context"),
            warned: BTreeSet::new(),
        })
    }

    /// Fetches the schemas of these records.
    ///
    /// # Errors
    /// The registry is unavailable, or denies access.
    pub async fn load_schemas(&mut self, records: &[ConsumerRecord]) -> Result<(), CliError> {
        self.schemas.forget_contexts();
        // New schemas are rare, and the broker of an older connection may have restarted since.
        let mut connection = None;
        for record in records {
            for part in PARTS {
                let place = TopicPart {
                    topic: &record.topic,
                    part,
                };
                if let Some(framed) = frame(record, part)
                    && self.schemas.lacks(place, framed.id)
                {
                    let client = match &mut connection {
                        Some(client) => client,
                        None => connection.insert(Client::connect(&self.conn_config).await?),
                    };
                    Box::pin(self.schemas.load(&mut Registry(client), place, framed.id)).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns the parts that can be decoded. It warns once for each ID that fails in a topic.
    pub fn decode(&mut self, record: &ConsumerRecord) -> Vec<Decoded> {
        let mut decoded = Vec::new();
        for part in PARTS {
            let Some(framed) = frame(record, part) else {
                continue;
            };
            let place = TopicPart {
                topic: &record.topic,
                part,
            };
            match self.schemas.decode(place, framed) {
                Ok(value) => decoded.push(Decoded {
                    part,
                    id: framed.id,
                    json: value.text,
                    message: value.message,
                }),
                Err(reason)
                    if self.warned.len() < WARNINGS_MAX
                        && self.warned.insert((record.topic.clone(), framed.id)) =>
                {
                    eprint(&format!(
                        "warning: the {} at offset {} of partition {} of {} is printed unchanged, because schema {} does not decode it: {reason}",
                        part.name(),
                        record.offset,
                        record.partition,
                        record.topic,
                        framed.id
                    ))
                }
                Err(_) => {}
            }
        }
        decoded
    }
}

fn frame(record: &ConsumerRecord, part: RecordPart) -> Option<Framed<'_>> {
    let headers = record
        .headers
        .iter()
        .map(|(name, value)| (&name[..], value.as_deref()));
    Framed::find(part, part.select(&record.key, &record.value).as_deref()?, headers)
}
