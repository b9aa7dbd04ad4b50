//! The schemas that records name, fetched when they first appear.

use std::collections::BTreeMap;

use cli_client::schemas::{Registry, Schema};
use cli_io::error::CliError;
use schema_formats::ParsedSchema;
use schema_formats::framing::{Framed, SchemaId};

/// Other binary data can look like it starts with an ID. After this many unknown IDs in a row, no more are looked up.
const MISSES_MAX: usize = 100;

/// The schemas by ID, or the reason why one cannot be used.
#[derive(Debug, Default)]
pub struct SchemaCache {
    schemas: BTreeMap<SchemaId, Result<ParsedSchema, String>>,
    misses: usize,
}

impl SchemaCache {
    /// Returns true if [`Self::load`] must run before a record with this ID is decoded.
    pub fn lacks(&self, id: SchemaId) -> bool {
        self.misses < MISSES_MAX && !self.schemas.contains_key(&id)
    }

    /// Fetches a schema of the default context.
    ///
    /// # Errors
    /// The registry does not say whether it has the schema. The ID is then still lacking.
    pub async fn load(&mut self, registry: &mut Registry<'_>, id: SchemaId) -> Result<(), CliError> {
        let kind = if matches!(id, SchemaId::Id(_)) {
            "ids"
        } else {
            "guids"
        };
        match registry.find::<Schema>(&format!("/schemas/{kind}/{id}")).await? {
            Some(schema) => {
                self.schemas
                    .insert(id, registry.resolve("", schema).await?.parse());
                self.misses = 0;
            }
            None => self.give_up(id, "the registry has no such schema".to_owned()),
        }
        Ok(())
    }

    /// Records that a schema is not available.
    pub fn give_up(&mut self, id: SchemaId, reason: String) {
        self.schemas.insert(id, Err(reason));
        self.misses += 1;
    }

    /// Converts a key or a value to JSON.
    ///
    /// # Errors
    /// The reason why its schema is not available, or does not match.
    pub fn decode(&self, framed: Framed<'_>) -> Result<String, String> {
        match self.schemas.get(&framed.id) {
            Some(Ok(schema)) => schema.decode(framed),
            Some(Err(reason)) => Err(reason.clone()),
            None => Err(format!(
                "the last {MISSES_MAX} IDs were unknown, so this one was not looked up"
            )),
        }
    }
}
