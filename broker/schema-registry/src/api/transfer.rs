//! Exports the registry as records, and imports such records with their IDs.

use schema_formats::framing::SchemaId;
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
use crate::subject::SubjectVersion;

/// A page of the export ends with the record that reaches this size.
const PAGE_BYTES: usize = 4 << 20;

#[derive(Deserialize)]
struct ExportedRecord {
    key: Json,
    value: Json,
}

/// Returns the records from the index `offset` on, as lines. Pages belong together only if they have the same revision.
pub fn export(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    permissions::authorize_cluster(call.client)?;
    let registry = call.registry;
    let mut settings: Vec<Record> = registry
        .highest_ids
        .iter()
        .map(|(context, id)| Record::highest_id(context, *id))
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
    let schemas = registry
        .versions
        .iter()
        .skip(offset.saturating_sub(settings.len()));
    let records = settings
        .into_iter()
        .skip(offset)
        .chain(schemas.map(|(key, version)| Record::schema(key, &version.schema, version.is_deleted)));
    let mut lines = Vec::new();
    let mut size = 0;
    for record in records {
        let [key, value] =
            [&record.key[..], record.value.as_deref().unwrap_or_default()].map(String::from_utf8_lossy);
        lines.push(format!(r#"{{"key":{key},"value":{value}}}"#));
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
    let mut schemas = 0;
    for ExportedRecord { key, value } in call.body::<Vec<ExportedRecord>>()? {
        let invalid = |reason| {
            ErrorKind::BadRequest.because(format!("the record with the key {key} is invalid: {reason}"))
        };
        let value = value.to_string();
        let value = value.as_bytes();
        let record = match Key::parse(key.to_string().as_bytes()).map_err(invalid)? {
            Some(Key::Schema(key)) => {
                let record = new_version(&registry, &key, &Version::parse(value).map_err(invalid)?)?;
                schemas += usize::from(record.is_some());
                record
            }
            Some(Key::Config(scope)) => {
                let config: Config = parse_json(value).map_err(invalid)?;
                (!registry.configs.contains_key(&scope)).then(|| Record::config(&scope, &config))
            }
            Some(Key::Mode(scope)) => {
                let ModeValue { mode } = parse_json(value).map_err(invalid)?;
                (!registry.modes.contains_key(&scope)).then(|| Record::mode(&scope, mode))
            }
            Some(Key::HighestId(context)) => {
                let id = parse_json::<Numbers>(value).map_err(invalid)?.id;
                id.filter(|id| registry.highest_ids.get(&context) < Some(id))
                    .map(|id| Record::highest_id(&context, id))
            }
            _ => return Err(invalid("an export has no such records".to_owned())),
        };
        if let Some(record) = record {
            registry.apply(0, &record.key, record.value.as_deref());
            records.push(record);
        }
    }
    Ok(
        Reply::json(&json!({ "schemas": schemas })).after(if call.flag("dryRun") {
            Vec::new()
        } else {
            records
        }),
    )
}

/// Returns `None` if the registry has the version already.
fn new_version(
    registry: &Registry,
    key: &SubjectVersion,
    version: &Version,
) -> Result<Option<Record>, ApiError> {
    key.subject.check()?;
    let id = version.schema.id;
    let holder = registry.with_id(SchemaId::Id(id), &key.subject.context).next();
    if let Some((other, _)) = holder.filter(|(_, other)| other.schema.content != version.schema.content) {
        return Err(ErrorKind::NotPermitted.because(format!(
            "{key} has the ID {id}, which belongs to another schema here, in {other}"
        )));
    }
    match registry.versions.get(key) {
        Some(existing) if existing.schema.id == id => Ok(None),
        Some(existing) => {
            Err(ErrorKind::IdMismatch
                .because(format!("{key} has the ID {} here, not {id}", existing.schema.id)))
        }
        None => Ok(Some(Record::schema(key, &version.schema, version.is_deleted))),
    }
}
