//! Deletes subjects and versions. A soft deletion hides them, and a permanent one, which must follow it, removes their records.

use metadata::security::Operation;
use schema_formats::framing::SchemaId;

use super::context::{Call, subject_not_found};
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::record::{Key, Record};
use crate::state::Entry;
use crate::subject::{Subject, SubjectVersion};

/// Deletes all versions of a subject, and its settings.
pub fn subject(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let subject = own_subject(call, name)?;
    let all: Vec<Entry<'_>> = call.registry.versions_of(&subject).collect();
    let live: Vec<Entry<'_>> = call.registry.live_versions(&subject).collect();
    let Some((last, _)) = all.last() else {
        return Err(subject_not_found(&subject));
    };
    let (deleted, mut records) = match (call.flag("permanent"), live.is_empty()) {
        (false, true) => {
            return Err(ErrorKind::SubjectSoftDeleted.because(format!(
                "subject '{subject}' is soft-deleted already; set permanent=true to remove it"
            )));
        }
        (true, false) => {
            return Err(ErrorKind::SubjectNotSoftDeleted.because(format!(
                "subject '{subject}' must be soft-deleted before it is removed"
            )));
        }
        (false, false) => (&live, vec![Record::delete_subject(last)]),
        (true, true) => (&all, removal(call, &subject, &all)),
    };
    check_deletable(call, &subject, deleted)?;
    if call.registry.configs.contains_key(&subject) {
        records.extend(call.registry.tombstones(&Key::Config(subject.clone())));
    }
    if call.registry.modes.contains_key(&subject) {
        records.extend(call.registry.tombstones(&Key::Mode(subject.clone())));
    }
    Ok(Reply::json(&Vec::from_iter(deleted.iter().map(|(key, _)| key.version))).after(records))
}

/// Deletes one version.
pub fn version(call: &mut Call<'_>, name: &str, version: &str) -> Result<Reply, ApiError> {
    let subject = own_subject(call, name)?;
    let is_permanent = call.flag("permanent");
    let wants_latest_live = !is_permanent && matches!(version, "latest" | "-1");
    let entry @ (key, found) = call.version(&subject, version, |(_, version)| {
        !(wants_latest_live && version.is_deleted)
    })?;
    let records = match (is_permanent, found.is_deleted) {
        (false, true) => {
            return Err(ErrorKind::VersionSoftDeleted.because(format!(
                "{key} is soft-deleted already; set permanent=true to remove it"
            )));
        }
        (true, false) => {
            return Err(ErrorKind::VersionNotSoftDeleted
                .because(format!("{key} must be soft-deleted before it is removed")));
        }
        (false, false) => soft_deletion(call, entry),
        (true, true) => removal(call, &subject, &[entry]),
    };
    check_deletable(call, &subject, &[entry])?;
    Ok(Reply::json(&key.version).after(records))
}

/// An alias is not followed. Its owner could otherwise direct an administrator's deletion at another subject.
fn own_subject(call: &Call<'_>, name: &str) -> Result<Subject, ApiError> {
    let subject = call.authorize(Subject::parse(name, &call.context), Operation::Delete)?;
    let target = call.subject(name);
    if target != subject && call.registry.versions_of(&subject).next().is_none() {
        return Err(ErrorKind::NotPermitted.because(format!(
            "'{subject}' is only an alias of '{target}'; delete that subject by its own name, or delete the config of '{subject}'"
        )));
    }
    Ok(subject)
}

/// Compaction keeps only the new record of the version. Any that gives its ID to another schema must therefore follow it again.
fn soft_deletion(call: &Call<'_>, (key, version): Entry<'_>) -> Vec<Record> {
    let uses = call
        .registry
        .with_id(SchemaId::Id(version.schema.id), &key.subject.context);
    let conflicts = uses.filter(|(other, _)| *other != key && call.registry.is_conflict(other));
    let mut records = vec![Record::schema(key, &version.schema, true)];
    records.extend(conflicts.map(|(other, later)| Record::schema(other, &later.schema, later.is_deleted)));
    records
}

fn removal(call: &Call<'_>, subject: &Subject, versions: &[Entry<'_>]) -> Vec<Record> {
    let highest = call.registry.highest_ids.of(&subject.context);
    let mut records = vec![Record::highest_id(&subject.context, highest)];
    for (key, _) in versions {
        records.extend(call.registry.tombstones(&Key::Schema((*key).clone())));
    }
    if call.registry.versions_of(subject).count() == versions.len() {
        records.extend(call.registry.tombstones(&Key::DeleteSubject(subject.clone())));
    }
    records
}

/// A soft-deleted schema still resolves by ID, so it keeps what it references from being removed.
fn check_deletable(call: &Call<'_>, subject: &Subject, versions: &[Entry<'_>]) -> Result<(), ApiError> {
    call.check_writable(subject)?;
    for (key, _) in versions {
        let mut referrers = call
            .registry
            .referrers_of(key)
            .filter(|(_, version)| call.flag("permanent") || !version.is_deleted);
        let is_deleted_too =
            |referrer: &SubjectVersion| versions.binary_search_by_key(&referrer, |(key, _)| *key).is_ok();
        if let Some((referrer, version)) = referrers.find(|(referrer, _)| !is_deleted_too(referrer)) {
            let name = if call.sees(&referrer.subject) {
                referrer.to_string()
            } else {
                format!("schema {}", version.schema.id)
            };
            return Err(
                ErrorKind::Referenced.because(format!("{key} is referenced by {name}; delete that first"))
            );
        }
    }
    Ok(())
}
