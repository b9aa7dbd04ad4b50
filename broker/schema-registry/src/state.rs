//! The state that results from applying the records of `_schemas`. Copies share structure, so each request has its own.

use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use schema_formats::framing::{Guid, SchemaId};
use schema_formats::json::Json;

use crate::record::{Key, ModeValue, Numbers, Record, Version, parse_json};
use crate::settings::{Config, LEVEL_KEY, Level, Mode};
use crate::subject::{Subject, SubjectVersion};

/// A version with its key.
pub type Entry<'a> = (&'a SubjectVersion, &'a Version);

/// All subjects and settings.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    pub(crate) versions: OrdMap<SubjectVersion, Version>,
    pub(crate) configs: OrdMap<Subject, Config>,
    pub(crate) modes: OrdMap<Subject, Mode>,
    /// By context. It never decreases.
    pub(crate) highest_ids: OrdMap<Arc<str>, i32>,
    /// The number of records applied.
    pub(crate) revision: u64,
    /// The versions by ID and by GUID.
    by_id: OrdSet<(SchemaId, SubjectVersion)>,
    /// Each referenced version, with a version that references it.
    referrers: OrdSet<(SubjectVersion, SubjectVersion)>,
    /// The keys that another registry has spelled differently. Compaction removes a record only for a tombstone with its bytes.
    foreign_keys: OrdMap<Key, OrdSet<Bytes>>,
    /// By key, so that a later record or a tombstone ends the damage.
    damage: OrdMap<Bytes, Damage>,
}

/// A record that could not be applied, or that contradicts another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    pub offset: i64,
    pub reason: String,
}

impl Registry {
    /// Applies the record at an offset. One that cannot be read is skipped, and listed by [`Self::damage`].
    pub fn apply(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>) {
        self.revision += 1;
        self.damage.remove(key);
        if let Err(reason) = self.try_apply(key, value)
            && value.is_some()
        {
            self.damage
                .insert(Bytes::copy_from_slice(key), Damage { offset, reason });
        }
    }

    /// Returns an empty registry that gives out none of this one's IDs, for reading a log again that has lost records.
    pub fn emptied(&self) -> Registry {
        Registry {
            highest_ids: self.highest_ids.clone(),
            revision: self.revision,
            ..Registry::default()
        }
    }

    /// Returns the records that need an operator.
    pub fn damage(&self) -> impl ExactSizeIterator<Item = &Damage> {
        self.damage.values()
    }

    /// Returns the number of versions of all subjects, with the soft-deleted ones.
    pub fn version_count(&self) -> usize {
        self.versions.len()
    }

    fn try_apply(&mut self, key_bytes: &[u8], value: Option<&[u8]>) -> Result<(), String> {
        let Some(key) = Key::parse(key_bytes)? else {
            return Ok(());
        };
        let Some(value) = value else {
            self.remove(&key);
            return Ok(());
        };
        if key.encode() != key_bytes {
            self.foreign_keys
                .entry(key.clone())
                .or_default()
                .insert(Bytes::copy_from_slice(key_bytes));
        }
        match key {
            Key::Schema(key) => return self.apply_schema(key, value),
            Key::Config(scope) => {
                let mut config: Config = parse_json(value)?;
                config.retain(|name, value| name != "subject" && *value != Json::Null);
                self.configs.insert(scope, config);
            }
            Key::Mode(scope) => {
                self.modes.insert(scope, parse_json::<ModeValue>(value)?.mode);
            }
            Key::DeleteSubject(subject) => {
                let last = parse_json::<Numbers>(value)?.version.unwrap_or(i32::MAX);
                let deleted = self.versions_of(&subject).filter(|(key, _)| key.version <= last);
                for key in Vec::from_iter(deleted.map(|(key, _)| key.clone())) {
                    self.versions[&key].is_deleted = true;
                }
            }
            Key::ClearSubject(scope) => {
                let cleared = self.versions_in(&scope).filter(|(_, version)| version.is_deleted);
                for key in Vec::from_iter(cleared.map(|(key, _)| key.clone())) {
                    self.remove_version(&key);
                }
            }
            Key::Context(context) => self.raise_highest_id(&context, 0),
            Key::HighestId(context) => {
                self.raise_highest_id(&context, parse_json::<Numbers>(value)?.id.unwrap_or(0))
            }
        }
        Ok(())
    }

    fn apply_schema(&mut self, key: SubjectVersion, value: &[u8]) -> Result<(), String> {
        let context = Arc::clone(&key.subject.context);
        let parsed = Version::parse(value);
        // Producers may use the ID of a record that cannot be read.
        let id = parsed.as_ref().map_or_else(
            |_| parse_json::<Numbers>(value).ok()?.id,
            |version| Some(version.schema.id),
        );
        self.raise_highest_id(&context, id.unwrap_or(0));
        let mut version = parsed?;
        self.remove_version(&key);
        let id = version.schema.id;
        let mut result = Ok(());
        match self.with_id(SchemaId::Id(id), &context).next() {
            Some((_, other)) if other.schema.content == version.schema.content => {
                version.schema = Arc::clone(&other.schema)
            }
            Some((other, _)) => {
                result = Err(format!(
                    "{key} has the ID {id}, which {other} has for another schema"
                ))
            }
            None => {}
        }
        self.by_id.insert((SchemaId::Id(id), key.clone()));
        self.by_id
            .insert((SchemaId::Guid(version.schema.guid), key.clone()));
        for reference in &version.schema.content.references {
            self.referrers.insert((reference.target(&context), key.clone()));
        }
        self.versions.insert(key, version);
        result
    }

    fn raise_highest_id(&mut self, context: &Arc<str>, id: i32) {
        let highest = self.highest_ids.entry(Arc::clone(context)).or_default();
        *highest = id.max(*highest);
    }

    fn remove(&mut self, key: &Key) {
        self.foreign_keys.remove(key);
        match key {
            Key::Schema(key) => self.remove_version(key),
            Key::Config(scope) => {
                self.configs.remove(scope);
            }
            Key::Mode(scope) => {
                self.modes.remove(scope);
            }
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::Context(_) | Key::HighestId(_) => {}
        }
    }

    fn remove_version(&mut self, key: &SubjectVersion) {
        let Some(Version { schema, .. }) = self.versions.remove(key) else {
            return;
        };
        self.by_id.remove(&(SchemaId::Id(schema.id), key.clone()));
        self.by_id.remove(&(SchemaId::Guid(schema.guid), key.clone()));
        for reference in &schema.content.references {
            self.referrers
                .remove(&(reference.target(&key.subject.context), key.clone()));
        }
    }

    /// Returns the records that remove a key in all of its spellings.
    pub(crate) fn tombstones(&self, key: &Key) -> Vec<Record> {
        let spellings = self.foreign_keys.get(key).into_iter().flatten().cloned();
        spellings
            .chain([key.encode()])
            .map(|key| Record { key, value: None })
            .collect()
    }

    /// Returns the versions of a subject, oldest first.
    pub(crate) fn versions_of(
        &self,
        subject: &Subject,
    ) -> impl DoubleEndedIterator<Item = Entry<'_>> + use<'_> {
        self.versions.range(subject.at(0)..=subject.at(i32::MAX))
    }

    /// Returns the versions that are not soft-deleted.
    pub(crate) fn live_versions(
        &self,
        subject: &Subject,
    ) -> impl DoubleEndedIterator<Item = Entry<'_>> + use<'_> {
        self.versions_of(subject)
            .filter(|(_, version)| !version.is_deleted)
    }

    /// Returns the versions of all subjects in a scope.
    pub(crate) fn versions_in<'a>(&'a self, scope: &'a Subject) -> impl Iterator<Item = Entry<'a>> {
        self.versions
            .range(scope.at(0)..)
            .take_while(|(key, _)| scope.covers(&key.subject))
    }

    /// Returns the versions that have an ID, starting with those of a subject.
    pub(crate) fn with_id_from(
        &self,
        id: SchemaId,
        first: &Subject,
    ) -> impl Iterator<Item = Entry<'_>> + use<'_> {
        let uses = self
            .by_id
            .range((id, first.at(0))..)
            .take_while(move |(other, _)| *other == id);
        uses.filter_map(|(_, key)| self.versions.get_key_value(key))
    }

    /// Returns the versions of a context that have an ID.
    pub(crate) fn with_id(
        &self,
        id: SchemaId,
        context: &Arc<str>,
    ) -> impl Iterator<Item = Entry<'_>> + use<'_> {
        let context = Arc::clone(context);
        self.with_id_from(id, &Subject::of_context(&context))
            .take_while(move |(key, _)| key.subject.context == context)
    }

    /// Returns the versions of all contexts that have a GUID.
    pub(crate) fn with_guid(&self, guid: Guid) -> impl Iterator<Item = Entry<'_>> {
        self.with_id_from(SchemaId::Guid(guid), &Subject::default())
    }

    /// Returns the versions that reference one.
    pub(crate) fn referrers_of<'a>(&'a self, target: &'a SubjectVersion) -> impl Iterator<Item = Entry<'a>> {
        let pairs = self
            .referrers
            .range((target.clone(), SubjectVersion::default())..);
        pairs
            .take_while(move |(other, _)| other == target)
            .filter_map(|(_, key)| self.versions.get_key_value(key))
    }

    /// Returns the settings that apply to a scope: its own, else its context's, else the global ones.
    pub(crate) fn effective_config(&self, scope: &Subject) -> Config {
        let mut config = Config::from([(LEVEL_KEY.to_owned(), Level::DEFAULT.0.into())]);
        for layer in scopes_of(scope)
            .iter()
            .rev()
            .filter_map(|scope| self.configs.get(scope))
        {
            config.extend(layer.clone());
        }
        config
    }

    /// Returns the mode that applies to a scope.
    pub(crate) fn effective_mode(&self, scope: &Subject) -> Mode {
        let modes: Vec<Mode> = scopes_of(scope)
            .iter()
            .filter_map(|scope| self.modes.get(scope).copied())
            .collect();
        if modes.contains(&Mode::ReadonlyOverride) {
            Mode::ReadonlyOverride
        } else {
            modes.first().copied().unwrap_or_default()
        }
    }
}

/// Returns the scopes that cover one, narrowest first.
fn scopes_of(scope: &Subject) -> [Subject; 3] {
    [
        scope.clone(),
        Subject::of_context(&scope.context),
        Subject::default(),
    ]
}
