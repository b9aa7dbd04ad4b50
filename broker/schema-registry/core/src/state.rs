//! The state that results from applying the records of `_schemas`. Copies share structure, so each request has its own.

use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use schema_formats::framing::{Guid, SchemaId};
use schema_formats::json::Json;

use crate::highest_ids::HighestIds;
use crate::record::{Key, Losses, ModeValue, Numbers, Record, Version, parse_json, unknown_type};
use crate::settings::{Config, Mode};
use crate::subject::{GLOBAL_CONTEXT, Subject, SubjectVersion};

/// A version with its key.
pub type Entry<'a> = (&'a SubjectVersion, &'a Version);

/// All subjects and settings.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    pub(crate) versions: OrdMap<SubjectVersion, Version>,
    pub(crate) configs: OrdMap<Subject, Config>,
    pub(crate) modes: OrdMap<Subject, Mode>,
    /// They never decrease.
    pub highest_ids: HighestIds,
    pub(crate) losses: Losses,
    /// The contexts that have a record. An imported one may have only versions.
    pub(crate) contexts: OrdSet<Arc<str>>,
    /// The types of the records that were skipped.
    pub(crate) unknown_types: OrdSet<String>,
    /// The number of records applied.
    pub(crate) revision: u64,
    /// The versions by ID and by GUID.
    by_id: OrdSet<(SchemaId, SubjectVersion)>,
    /// The versions by their alias GUIDs, which count only if no version has that GUID as its own.
    by_alias: OrdSet<(SchemaId, SubjectVersion)>,
    /// The versions whose ID an earlier record had given to another schema, each with its offset.
    conflicts: OrdMap<SubjectVersion, i64>,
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
        if let Err(reason) = self.try_apply(offset, key, value)
            && value.is_some()
        {
            self.damage
                .insert(Bytes::copy_from_slice(key), Damage { offset, reason });
        }
    }

    /// Returns an empty registry for reading the log again. An export in progress notices the change.
    pub fn emptied(&self) -> Registry {
        Registry {
            revision: self.revision,
            ..Registry::default()
        }
    }

    /// Returns the records that need an operator, in the order of their offsets.
    pub fn damage(&self) -> Vec<Damage> {
        let conflicts = self.conflicts.iter().filter_map(|(key, offset)| {
            let schema = &self.versions.get(key)?.schema;
            let (first, holder) = self.holder_of(schema.id, &key.subject.context)?;
            if holder.schema.content.is_same(&schema.content) {
                return None;
            }
            let reason = format!(
                "{key} has the ID {}, which {first} has for another schema",
                schema.id
            );
            Some(Damage {
                offset: *offset,
                reason,
            })
        });
        let mut all = Vec::from_iter(self.damage.values().cloned().chain(conflicts));
        all.sort_by_key(|damage| damage.offset);
        all
    }

    /// Returns the number of versions of all subjects, with the soft-deleted ones.
    pub fn version_count(&self) -> usize {
        self.versions.len()
    }

    fn try_apply(&mut self, offset: i64, key_bytes: &[u8], value: Option<&[u8]>) -> Result<(), String> {
        let Some(key) = Key::parse(key_bytes)? else {
            self.unknown_types.extend(value.and(unknown_type(key_bytes)));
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
            Key::Schema(key) => return self.apply_schema(offset, key, value),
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
            Key::Context(context) => {
                self.highest_ids.raise(&context, 0);
                self.contexts.insert(context);
            }
            Key::HighestId(context) => {
                let id = parse_json::<Numbers>(value)?.id;
                self.highest_ids.raise(&context, id.unwrap_or(0));
            }
            Key::Losses => self.losses = parse_json(value)?,
        }
        Ok(())
    }

    /// An ID keeps the schema of its first record, as in Confluent's registry.
    fn apply_schema(&mut self, offset: i64, key: SubjectVersion, value: &[u8]) -> Result<(), String> {
        let context = Arc::clone(&key.subject.context);
        let parsed = Version::parse(value);
        // Producers may use the ID of a record that cannot be read.
        let id = parsed.as_ref().map_or_else(
            |_| parse_json::<Numbers>(value).ok()?.id,
            |version| Some(version.schema.id),
        );
        self.highest_ids.raise(&context, id.unwrap_or(0));
        let mut version = parsed?;
        let id = version.schema.id;
        let holder = self.holder_of(id, &context);
        let is_conflict = match holder {
            Some((_, holder)) if holder.schema.content.is_same(&version.schema.content) => {
                if holder.schema.guid == version.schema.guid
                    && holder.schema.content == version.schema.content
                {
                    version.schema = Arc::clone(&holder.schema);
                }
                false
            }
            Some((first, holder))
                if *first == key && holder.schema.content.text != version.schema.content.text =>
            {
                return Err(format!("{key} has the ID {id} for a second schema"));
            }
            Some((first, _)) => *first != key,
            None => false,
        };
        self.remove_version(&key);
        if is_conflict {
            self.conflicts.insert(key.clone(), offset);
        }
        self.insert_version(key, version);
        Ok(())
    }

    fn insert_version(&mut self, key: SubjectVersion, version: Version) {
        let schema = &version.schema;
        self.by_id.insert((SchemaId::Id(schema.id), key.clone()));
        self.by_id.insert((SchemaId::Guid(schema.guid), key.clone()));
        for alias in schema.content.alias_guids() {
            if alias != schema.guid {
                self.by_alias.insert((SchemaId::Guid(alias), key.clone()));
            }
        }
        for reference in &schema.content.references {
            self.referrers
                .insert((reference.target(&key.subject.context), key.clone()));
        }
        self.versions.insert(key, version);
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
            Key::Context(context) => {
                self.contexts.remove(context);
            }
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::HighestId(_) | Key::Losses => {}
        }
    }

    fn remove_version(&mut self, key: &SubjectVersion) {
        let Some(Version { schema, .. }) = self.versions.remove(key) else {
            return;
        };
        self.by_id.remove(&(SchemaId::Id(schema.id), key.clone()));
        self.by_id.remove(&(SchemaId::Guid(schema.guid), key.clone()));
        for alias in schema.content.alias_guids() {
            self.by_alias.remove(&(SchemaId::Guid(alias), key.clone()));
        }
        self.conflicts.remove(key);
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
        let first = if scope.is_whole_registry() {
            SubjectVersion::default()
        } else {
            scope.at(0)
        };
        self.versions
            .range(first..)
            .take_while(|(key, _)| scope.covers(&key.subject))
    }

    /// Returns the contexts other than the default one.
    pub(crate) fn named_contexts(&self) -> impl Iterator<Item = &Arc<str>> {
        let exists = |context: &Arc<str>| {
            let mut from_first = self.versions.range(Subject::of_context(context).at(0)..);
            let has_versions = from_first
                .next()
                .is_some_and(|(key, _)| key.subject.context == *context);
            has_versions || (self.contexts.contains(context) && &**context != GLOBAL_CONTEXT)
        };
        let known = self.highest_ids.iter().map(|(context, _)| context);
        known.filter(move |context| !context.is_empty() && exists(context))
    }

    /// Returns the versions that have an ID, starting with those of a subject.
    fn with_id_from(&self, id: SchemaId, first: &Subject) -> impl Iterator<Item = Entry<'_>> + use<'_> {
        let is_alias = matches!(id, SchemaId::Guid(_)) && {
            let mut from_first = self.by_id.range((id, SubjectVersion::default())..);
            from_first.next().is_none_or(|(other, _)| *other != id)
        };
        let index = if is_alias { &self.by_alias } else { &self.by_id };
        let uses = index
            .range((id, first.at(0))..)
            .take_while(move |(other, _)| *other == id);
        uses.filter_map(|(_, key)| self.versions.get_key_value(key))
    }

    /// Returns the versions of a subject that have an ID.
    pub(crate) fn with_id_in(
        &self,
        id: SchemaId,
        subject: &Subject,
    ) -> impl Iterator<Item = Entry<'_>> + use<'_> {
        let own = subject.clone();
        self.with_id_from(id, subject)
            .take_while(move |(key, _)| key.subject == own)
    }

    /// Returns a version with the schema that an ID stands for.
    pub(crate) fn holder_of(&self, id: i32, context: &Arc<str>) -> Option<Entry<'_>> {
        let uses = || self.with_id(SchemaId::Id(id), context);
        let first = uses().find(|(key, _)| !self.is_conflict(key));
        first.or_else(|| uses().min_by_key(|(key, _)| self.conflicts.get(*key)))
    }

    /// Returns true if the ID of a version stood for another schema when it was written.
    pub(crate) fn is_conflict(&self, key: &SubjectVersion) -> bool {
        self.conflicts.contains_key(key)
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
}
