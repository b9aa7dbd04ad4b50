//! Exports the registry as records, imports such records with their IDs, and skips the IDs that an import may lack.

use schema_formats::json::Json;
use serde::Deserialize;
use serde_json::json;

use super::context::Call;
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::record::{Key, ModeValue, Numbers, Record, Version, parse_json};
use crate::settings::Config;
use crate::state::Registry;
use crate::subject::{Subject, SubjectVersion};

/// A page of the export ends with the record that reaches this size.
const PAGE_BYTES: usize = 4 << 20;

#[derive(Deserialize)]
struct ExportedRecord {
    key: Json,
    value: Json,
    /// The ID stood for another schema in the exported registry too.
    #[serde(default)]
    conflict: bool,
}

/// Returns the records from the index `offset` on, as lines. Pages belong together only if they have the same revision.
pub fn export(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    permissions::authorize_cluster(call.client)?;
    let registry = call.registry;
    let mut settings: Vec<Record> = registry
        .highest_ids
        .iter()
        .map(|(context, id)| Record::highest_id(context, id))
        .collect();
    settings.extend(
        registry
            .configs
            .iter()
            .map(|(scope, config)| Record::config(scope, config)),
    );
    settings.extend(
        registry
            .modes
            .iter()
            .map(|(scope, mode)| Record::mode(scope, *mode)),
    );
    // The highest IDs come first, so that no registration during an import takes an ID that a later record has.
    let offset = call.count("offset")?.unwrap_or(0);
    // An ID keeps the schema of its first record, so the conflicts come last.
    let versions = |is_conflict: bool| {
        let all = registry.versions.iter();
        all.filter(move |(key, _)| registry.is_conflict(key) == is_conflict)
    };
    let schemas = versions(false)
        .chain(versions(true))
        .skip(offset.saturating_sub(settings.len()));
    let schemas = schemas.map(|(key, version)| {
        let flag = if registry.is_conflict(key) {
            r#","conflict":true"#
        } else {
            ""
        };
        (Record::schema(key, &version.schema, version.is_deleted), flag)
    });
    let settings = settings.into_iter().skip(offset).map(|record| (record, ""));
    let mut lines = Vec::new();
    let mut size = 0;
    for (record, flag) in settings.chain(schemas) {
        let [key, value] =
            [&record.key[..], record.value.as_deref().unwrap_or_default()].map(String::from_utf8_lossy);
        lines.push(format!(r#"{{"key":{key},"value":{value}{flag}}}"#));
        size += key.len() + value.len();
        if size >= PAGE_BYTES {
            break;
        }
    }
    Ok(Reply::json(
        &json!({ "revision": registry.revision, "lines": lines }),
    ))
}

/// Adds the records that the registry lacks. Nothing is overwritten, so an import can be repeated.
pub fn import(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    permissions::authorize_cluster(call.client)?;
    let mut registry = call.registry.clone();
    let mut records = Vec::new();
    for exported in call.body::<Vec<ExportedRecord>>()? {
        if let Some((scope, record)) = missing_record(&registry, &exported)? {
            // A mode can always be set, and those that this request sets do not count for it.
            if !matches!(Key::parse(&record.key), Ok(Some(Key::Mode(_)))) {
                call.check_writable(&scope)?;
            }
            registry.apply(0, &record.key, record.value.as_deref());
            records.push(record);
        }
    }
    let schemas = registry.version_count() - call.registry.version_count();
    if call.flag("dryRun") {
        records.clear();
    }
    Ok(Reply::json(&json!({ "schemas": schemas })).after(records))
}

/// Makes new IDs start above a range that lost schemas may have, and lets registrations go on if they wait.
pub fn skip_ids(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    permissions::authorize_cluster(call.client)?;
    let above = i32::try_from(call.count("above")?.unwrap_or(0))
        .map_err(|_| ErrorKind::BadRequest.because("an ID is at most 2147483647"))?;
    let mut registry = call.registry.clone();
    let mut records = Vec::new();
    if !call.flag("onlyIfWaiting") || registry.losses.is_waiting {
        records = registry.records_to_skip(above, call.server.wall_time_ms);
    }
    for record in &records {
        registry.apply(0, &record.key, record.value.as_deref());
    }
    let next_id = registry
        .highest_ids
        .of("")
        .checked_add(1)
        .ok_or_else(|| ErrorKind::NotPermitted.because("no ID would be left; nothing was changed"))?;
    let body = json!({ "next_id": next_id, "skipped": !records.is_empty() });
    if call.flag("dryRun") {
        records.clear();
    }
    Ok(Reply::json(&body).after(records))
}

/// Returns the record that adds an exported one, and the scope that it changes.
fn missing_record(
    registry: &Registry,
    exported: &ExportedRecord,
) -> Result<Option<(Subject, Record)>, ApiError> {
    let key = &exported.key;
    let invalid =
        |reason| ErrorKind::BadRequest.because(format!("the record with the key {key} is invalid: {reason}"));
    let value = exported.value.to_string();
    let value = value.as_bytes();
    let (scope, record, is_present) = match Key::parse(key.to_string().as_bytes()).map_err(invalid)? {
        Some(Key::Schema(key)) => {
            let version = Version::parse(value).map_err(invalid)?;
            if !exported.conflict {
                check_id(registry, &key, &version)?;
            }
            let is_present = has_version(registry, &key, version.schema.id)?;
            let record = Record::schema(&key, &version.schema, version.is_deleted);
            (key.subject, record, is_present)
        }
        Some(Key::Config(scope)) => {
            let config: Config = parse_json(value).map_err(invalid)?;
            let is_present = registry.configs.contains_key(&scope);
            (scope.clone(), Record::config(&scope, &config), is_present)
        }
        Some(Key::Mode(scope)) => {
            let ModeValue { mode } = parse_json(value).map_err(invalid)?;
            let is_present = registry.modes.contains_key(&scope);
            (scope.clone(), Record::mode(&scope, mode), is_present)
        }
        Some(Key::HighestId(context)) => {
            let id = parse_json::<Numbers>(value).map_err(invalid)?.id.unwrap_or(0);
            let is_present = Some(id) <= registry.highest_ids.own(&context);
            (
                Subject::of_context(&context),
                Record::highest_id(&context, id),
                is_present,
            )
        }
        _ => return Err(invalid("an export has no such records".to_owned())),
    };
    Ok(if is_present { None } else { Some((scope, record)) })
}

fn check_id(registry: &Registry, key: &SubjectVersion, version: &Version) -> Result<(), ApiError> {
    let id = version.schema.id;
    match registry.holder_of(id, &key.subject.context) {
        Some((other, holder)) if !holder.schema.content.is_same(&version.schema.content) => {
            Err(ErrorKind::NotPermitted.because(format!(
                "{key} has the ID {id}, which belongs to another schema here, in {other}"
            )))
        }
        _ => Ok(()),
    }
}

fn has_version(registry: &Registry, key: &SubjectVersion, id: i32) -> Result<bool, ApiError> {
    key.subject.check()?;
    match registry.versions.get(key) {
        Some(existing) if existing.schema.id != id => {
            Err(ErrorKind::IdMismatch
                .because(format!("{key} has the ID {} here, not {id}", existing.schema.id)))
        }
        existing => Ok(existing.is_some()),
    }
}
