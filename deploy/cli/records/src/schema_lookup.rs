//! Finds the schema that a record names. IDs count from 1 in each context, and a record does not name its context, so the
//! subjects of its topic decide. Where they do not, this module must not guess.

use std::collections::BTreeSet;

use cli_client::schemas::{Registry, ResolvedSchema, Schema, encode};
use cli_io::error::CliError;
use schema_formats::framing::{Guid, RecordPart, SchemaId};
use serde::Deserialize;

use crate::subjects::{self, DEFAULT_CONTEXT, qualify, split, subject_name};

/// The versions in one response. The registry limits a list to 64 MiB, which leaves 256 KiB for the average schema.
const PAGE_VERSIONS: usize = 256;

type Contexts = BTreeSet<String>;

/// The result of a lookup.
pub enum Found {
    Schema(ResolvedSchema),
    Nothing,
    /// The reason why only the user can say which context is meant.
    Ambiguous(String),
}

/// A lookup for the keys or for the values of one topic.
pub struct SchemaLookup<'a, 'c> {
    pub registry: &'a mut Registry<'c>,
    /// The contexts that the client can see, including the default one.
    pub contexts: &'a Contexts,
    /// The context that the user has named.
    pub chosen: Option<&'a str>,
    pub topic: &'a str,
    pub part: RecordPart,
}

/// What the registry knows about a topic.
#[derive(Default)]
struct TopicSubjects {
    /// `TOPIC-key` or `TOPIC-value` in each context, and the subjects for which they are aliases.
    own: BTreeSet<String>,
    /// The contexts of those, and of the other subjects that are named after the topic.
    contexts: Contexts,
}

#[derive(Deserialize)]
struct Usage {
    subject: String,
    #[serde(default)]
    guid: String,
}

impl SchemaLookup<'_, '_> {
    /// Fetches a schema with its references.
    ///
    /// # Errors
    /// The registry is unavailable, or denies access to the schema.
    pub async fn find(&mut self, id: SchemaId) -> Result<Found, CliError> {
        match (id, self.chosen) {
            (SchemaId::Guid(guid), _) => self.find_guid(guid).await,
            (SchemaId::Id(id), Some(context)) => self.fetch(id, &scope(context)).await,
            (SchemaId::Id(id), None) if self.contexts.len() == 1 => {
                self.fetch(id, &subject_name(self.topic, self.part)).await
            }
            (SchemaId::Id(id), None) => self.find_in_contexts(id).await,
        }
    }

    /// Fetches a schema of the context of a subject.
    async fn fetch(&mut self, id: i32, subject: &str) -> Result<Found, CliError> {
        let target = format!("/schemas/ids/{id}?subject={}", encode(subject));
        Ok(match self.registry.find(&target).await? {
            Some(schema) => Found::Schema(self.registry.resolve(&scope(split(subject).0), schema).await?),
            None => Found::Nothing,
        })
    }

    async fn find_in_contexts(&mut self, id: i32) -> Result<Found, CliError> {
        let known = self.topic_subjects().await?;
        let searched = if known.contexts.is_empty() {
            self.contexts
        } else {
            &known.contexts
        };
        let mut holders = Contexts::new();
        let mut owners = Contexts::new();
        for context in searched {
            let Some(usages) = self.usages(id, context).await? else {
                continue;
            };
            holders.insert(context.clone());
            if usages.iter().any(|usage| known.own.contains(&usage.subject)) {
                owners.insert(context.clone());
            }
        }
        if holders.is_empty() {
            for other in self.contexts.difference(searched) {
                if self.usages(id, other).await?.is_some() {
                    return Ok(Found::Ambiguous(format!(
                        "the ID is unknown in the context of the subjects of {}, but the context {other:?} has it",
                        self.topic
                    )));
                }
            }
        }
        let candidates = if owners.is_empty() { holders } else { owners };
        let mut schemas = Vec::new();
        for context in &candidates {
            match self.fetch(id, &scope(context)).await {
                Ok(Found::Schema(schema)) => schemas.push(schema),
                Ok(_) => {}
                Err(CliError::Failed(_)) if 1 < candidates.len() => return Ok(ambiguous(&candidates)),
                Err(error) => return Err(error),
            }
        }
        Ok(common_schema(schemas, &candidates))
    }

    /// Returns the readable versions that have an ID, or `None` if the context lacks it.
    async fn usages(&mut self, id: i32, context: &str) -> Result<Option<Vec<Usage>>, CliError> {
        let target = format!(
            "/schemas/ids/{id}/versions?deleted=true&subject={}",
            encode(&scope(context))
        );
        match self.registry.find(&target).await {
            // A schema that the client may not read can still be the one that the record means.
            Err(CliError::Failed(_)) => Ok(Some(Vec::new())),
            result => result,
        }
    }

    async fn topic_subjects(&mut self) -> Result<TopicSubjects, CliError> {
        let own_name = subject_name(self.topic, self.part);
        let prefix = format!("{}-", self.topic);
        let mut known = TopicSubjects::default();
        for summary in subjects::list(self.registry, &prefix).await? {
            let (context, name) = split(&summary.subject);
            // The name of a record has no hyphen, so `orders-eu-value` does not belong to `orders`.
            if name.strip_prefix(&prefix).is_some_and(|rest| !rest.contains('-')) {
                known.contexts.insert(context.to_owned());
            }
            if name == own_name {
                known.own.insert(summary.subject);
            }
        }
        for context in self.contexts {
            if let Some(target) = subjects::alias(self.registry, &qualify(context, &own_name)).await? {
                known.contexts.insert(split(&target).0.to_owned());
                known.own.insert(target);
            }
        }
        Ok(known)
    }

    /// A GUID is the same in every context, but the subjects that its schema references are not.
    async fn find_guid(&mut self, guid: Guid) -> Result<Found, CliError> {
        let Some(schema) = self
            .registry
            .find::<Schema>(&format!("/schemas/guids/{guid}"))
            .await?
        else {
            return Ok(Found::Nothing);
        };
        let candidates = if schema.references.is_empty() || self.contexts.len() == 1 {
            Contexts::from([DEFAULT_CONTEXT.to_owned()])
        } else {
            self.contexts_of(guid).await?
        };
        if candidates.is_empty() {
            return Ok(match self.chosen {
                Some(context) => Found::Schema(self.registry.resolve(&scope(context), schema).await?),
                None => Found::Ambiguous("the context of its references is unknown".to_owned()),
            });
        }
        let mut schemas = Vec::new();
        for context in &candidates {
            schemas.push(self.registry.resolve(&scope(context), schema.clone()).await?);
        }
        Ok(common_schema(schemas, &candidates))
    }

    /// Returns the contexts with a GUID, preferring the chosen one and then those where a subject of the topic has it.
    async fn contexts_of(&mut self, guid: Guid) -> Result<Contexts, CliError> {
        if let Some(chosen) = self.chosen
            && !self.subjects_with(guid, &scope(chosen)).await?.is_empty()
        {
            return Ok(Contexts::from([chosen.to_owned()]));
        }
        let mut holders = BTreeSet::new();
        for own in self.topic_subjects().await?.own {
            let (context, name) = split(&own);
            if self
                .subjects_with(guid, &(scope(context) + name))
                .await?
                .contains(&own)
            {
                holders.insert(own);
            }
        }
        if holders.is_empty() {
            holders = self.subjects_with(guid, ":*:").await?;
        }
        Ok(holders
            .iter()
            .map(|subject| split(subject).0.to_owned())
            .collect())
    }

    async fn subjects_with(&mut self, guid: Guid, prefix: &str) -> Result<BTreeSet<String>, CliError> {
        let guid = guid.to_string();
        let mut found = BTreeSet::new();
        for offset in (0..).step_by(PAGE_VERSIONS) {
            let target = format!(
                "/schemas?deleted=true&offset={offset}&limit={PAGE_VERSIONS}&subjectPrefix={}",
                encode(prefix)
            );
            let page: Vec<Usage> = self.registry.get(&target).await?;
            let is_last = page.len() < PAGE_VERSIONS;
            found.extend(
                page.into_iter()
                    .filter(|usage| usage.guid == guid)
                    .map(|usage| usage.subject),
            );
            if is_last {
                break;
            }
        }
        Ok(found)
    }
}

/// Returns the subject that stands for a whole context.
fn scope(context: &str) -> String {
    format!(":{context}:")
}

/// The context does not matter if the schema is the same in all of them.
fn common_schema(mut schemas: Vec<ResolvedSchema>, contexts: &Contexts) -> Found {
    let Some(last) = schemas.pop() else {
        return Found::Nothing;
    };
    let is_same = |other: &ResolvedSchema| other.schema == last.schema && other.imports == last.imports;
    if schemas.iter().all(is_same) {
        Found::Schema(last)
    } else {
        ambiguous(contexts)
    }
}

fn ambiguous(contexts: &Contexts) -> Found {
    let names = Vec::from_iter(contexts.iter().map(|context| format!("{context:?}")));
    Found::Ambiguous(format!(
        "it could be that of any of the contexts {}",
        names.join(", ")
    ))
}
