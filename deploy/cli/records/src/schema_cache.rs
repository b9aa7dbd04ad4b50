//! The schemas that records name, fetched when they first appear.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::schemas::Registry;
use cli_io::error::CliError;
use schema_formats::framing::{Framed, RecordPart, SchemaId};
use schema_formats::{JsonValue, ParsedSchema};

use crate::schema_lookup::{Found, SchemaLookup};

/// Other binary data can look like it starts with an ID. After this many unknown IDs in a row, no more are looked up.
const MISSES_MAX: usize = 100;

/// The keys or the values of a topic. The same ID can mean another schema elsewhere, because each context has its own IDs.
#[derive(Clone, Copy, Debug)]
pub struct TopicPart<'a> {
    pub topic: &'a str,
    pub part: RecordPart,
}

/// The schemas of the topics that one reader has seen.
#[derive(Debug)]
pub struct SchemaCache {
    /// For the keys and for the values.
    topics: BTreeMap<String, (PartSchemas, PartSchemas)>,
    chosen_context: Option<String>,
    /// Tells the user how to choose a context.
    advice: &'static str,
    contexts: Option<BTreeSet<String>>,
}

/// The schemas by ID, or the reason why one cannot be used.
#[derive(Debug, Default)]
struct PartSchemas {
    by_id: BTreeMap<SchemaId, Result<ParsedSchema, String>>,
    misses: usize,
}

impl SchemaCache {
    /// Creates a cache that looks for IDs only in the given context, if there is one. Its name may lack the leading dot.
    pub fn new(context: Option<&str>, advice: &'static str) -> Self {
        let with_dot = |name: &str| format!(".{}", name.trim_matches(':').trim_start_matches('.'));
        Self {
            topics: BTreeMap::new(),
            chosen_context: context.map(with_dot),
            advice,
            contexts: None,
        }
    }

    /// Must be called for each fetch, whose records may be of a context that is new.
    pub fn forget_contexts(&mut self) {
        self.contexts = None;
    }

    /// Returns true if [`Self::load`] must run before a record with this ID is decoded.
    pub fn lacks(&self, place: TopicPart<'_>, id: SchemaId) -> bool {
        self.schemas(place)
            .is_none_or(|schemas| schemas.misses < MISSES_MAX && !schemas.by_id.contains_key(&id))
    }

    /// Fetches a schema. If its context is unclear, it returns that reason, which [`Self::decode`] then gives too.
    ///
    /// # Errors
    /// The registry does not say whether it has the schema. The ID is then still lacking.
    pub async fn load(
        &mut self,
        registry: &mut Registry<'_>,
        place: TopicPart<'_>,
        id: SchemaId,
    ) -> Result<Option<String>, CliError> {
        let contexts = match self.contexts.take() {
            Some(contexts) => contexts,
            None => registry.get("/contexts").await?,
        };
        let mut lookup = SchemaLookup {
            registry,
            contexts: self.contexts.insert(contexts),
            chosen: self.chosen_context.as_deref(),
            topic: place.topic,
            part: place.part,
        };
        let (schema, ambiguity) = match lookup.find(id).await? {
            Found::Schema(schema) => (schema.parse(), None),
            Found::Ambiguous(reason) => {
                let reason = format!("{reason}; {}", self.advice);
                (Err(reason.clone()), Some(reason))
            }
            Found::Nothing => {
                let reason = match &self.chosen_context {
                    Some(context) => format!("the context {context:?} has no such schema"),
                    None => "the registry has no such schema".to_owned(),
                };
                self.give_up(place, id, reason);
                return Ok(None);
            }
        };
        let schemas = self.schemas_mut(place);
        schemas.by_id.insert(id, schema);
        schemas.misses = 0;
        Ok(ambiguity)
    }

    /// Records that a schema is not available.
    pub fn give_up(&mut self, place: TopicPart<'_>, id: SchemaId, reason: String) {
        let schemas = self.schemas_mut(place);
        schemas.by_id.insert(id, Err(reason));
        schemas.misses += 1;
    }

    /// Converts a key or a value to JSON.
    ///
    /// # Errors
    /// The reason why its schema is not available, or does not match.
    pub fn decode(&self, place: TopicPart<'_>, framed: Framed<'_>) -> Result<JsonValue, String> {
        match self
            .schemas(place)
            .and_then(|schemas| schemas.by_id.get(&framed.id))
        {
            Some(Ok(schema)) => schema.decode(framed),
            Some(Err(reason)) => Err(reason.clone()),
            None => Err(format!(
                "the last {MISSES_MAX} IDs were unknown, so this one was not looked up"
            )),
        }
    }

    fn schemas(&self, place: TopicPart<'_>) -> Option<&PartSchemas> {
        let (keys, values) = self.topics.get(place.topic)?;
        Some(place.part.select(keys, values))
    }

    fn schemas_mut(&mut self, place: TopicPart<'_>) -> &mut PartSchemas {
        let (keys, values) = self.topics.entry(place.topic.to_owned()).or_default();
        place.part.select(keys, values)
    }
}
