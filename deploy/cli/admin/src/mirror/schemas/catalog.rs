//! The versions of one registry, and their conflicts with those of another.

use std::collections::BTreeMap;

use cli_client::schema_versions::StoredVersion;
use schema_formats::framing::SchemaId;
use schema_formats::json::Json;

/// All versions, with the soft-deleted ones.
#[derive(Default)]
pub struct Catalog {
    pub versions: Vec<StoredVersion>,
    /// The exported records with the highest ID of each context. Only a catalog that was read from the topic has them.
    pub highest_ids: Vec<Json>,
    /// The positions in `versions`, by subject and version.
    by_key: BTreeMap<(String, i32), usize>,
    by_id: BTreeMap<SchemaId, Vec<usize>>,
}

impl Catalog {
    /// Indexes the versions.
    pub fn new(versions: Vec<StoredVersion>) -> Self {
        let mut catalog = Self::default();
        for (position, version) in versions.iter().enumerate() {
            catalog
                .by_key
                .insert((version.subject.clone(), version.version), position);
            let guid = version.guid.parse().ok().map(SchemaId::Guid);
            for id in guid.into_iter().chain([SchemaId::Id(version.id)]) {
                catalog.by_id.entry(id).or_default().push(position);
            }
        }
        Self { versions, ..catalog }
    }

    /// Returns a version of a subject.
    pub fn get(&self, key: &(String, i32)) -> Option<&StoredVersion> {
        Some(&self.versions[*self.by_key.get(key)?])
    }

    /// Returns the versions of all contexts that have an ID.
    pub fn with_id(&self, id: SchemaId) -> impl Iterator<Item = &StoredVersion> {
        let positions = self.by_id.get(&id).into_iter().flatten();
        positions.map(|position| &self.versions[*position])
    }

    /// Returns the version that has the ID of another registry's version, in the same context.
    pub fn holder_of_id(&self, other: &StoredVersion) -> Option<&StoredVersion> {
        let (context, _) = split_context(&other.subject);
        self.with_id(SchemaId::Id(other.id))
            .find(|version| split_context(&version.subject).0 == context)
    }

    /// Returns the version that has another schema under the ID of another registry's version.
    pub fn rival_for_id(&self, other: &StoredVersion) -> Option<&StoredVersion> {
        self.holder_of_id(other)
            .filter(|holder| holder.content != other.content)
    }

    /// Returns the version with the subject and the number of another registry's version, if it has another ID.
    pub fn rival_for_number(&self, other: &StoredVersion) -> Option<&StoredVersion> {
        self.get(&other.key()).filter(|version| version.id != other.id)
    }

    /// Returns the versions that an ID can mean in a topic's record: those of the topic's subjects, or else of the default
    /// context.
    pub fn meanings(&self, topic: &str, id: SchemaId) -> Vec<&StoredVersion> {
        let is_of_topic = |version: &&StoredVersion| topic_of(&version.subject) == Some(topic);
        let own = Vec::from_iter(self.with_id(id).filter(is_of_topic));
        if !own.is_empty() {
            return own;
        }
        let is_guid = matches!(id, SchemaId::Guid(_));
        let mut others = self.with_id(id);
        Vec::from_iter(others.find(|version| is_guid || split_context(&version.subject).0.is_empty()))
    }
}

/// Returns the topic after which a subject is named, as in `TOPIC-key`, `TOPIC-value` and `TOPIC-RECORD`.
pub fn topic_of(subject: &str) -> Option<&str> {
    let (_, name) = split_context(subject);
    name.rsplit_once('-').map(|(topic, _)| topic)
}

/// The default context is empty.
fn split_context(subject: &str) -> (&str, &str) {
    let qualified = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
    qualified.unwrap_or(("", subject))
}
