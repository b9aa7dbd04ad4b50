//! The records of `_schemas`, in Confluent's format: a JSON key and a JSON value.
//!
//! Two records are Millrace's own. One keeps the highest ID of a context after that schema has been deleted and compacted away, and
//! the other has the [`Losses`]. Their keys have the type `NOOP`, which other registries skip.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use schema_formats::framing::Guid;
use schema_formats::json::Json;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::schema::{Schema, StoredSchema};
use crate::settings::{Config, Mode};
use crate::subject::{Subject, SubjectVersion};

/// The subject in the key of the record with the highest ID.
const HIGHEST_ID: &str = "__millrace_highest_id";
/// The subject in the key of the record with the losses.
const LOSSES: &str = "__millrace_losses";
/// The tenant of every registry outside Confluent's cloud.
const TENANT: &str = "default";

/// A record of the topic. Without a value, it is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// What a record is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    Schema(SubjectVersion),
    Config(Subject),
    Mode(Subject),
    /// Soft-deletes the versions up to the one in its value.
    DeleteSubject(Subject),
    /// Removes the soft-deleted versions of a scope.
    ClearSubject(Subject),
    Context(Arc<str>),
    HighestId(Arc<str>),
    Losses,
}

/// The events that may have cost the topic records, and for which IDs have been skipped or registration waits.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Losses {
    pub events: Vec<String>,
    #[serde(rename = "waiting")]
    pub is_waiting: bool,
}

/// A version's schema and state.
#[derive(Clone, Debug)]
pub struct Version {
    pub schema: Arc<StoredSchema>,
    pub is_deleted: bool,
}

/// The numbers of any value. They can often be read even if the rest cannot.
#[derive(Debug, Deserialize)]
pub struct Numbers {
    pub id: Option<i32>,
    pub version: Option<i32>,
}

#[derive(Deserialize)]
struct KeyFields {
    keytype: String,
    subject: Option<String>,
    version: Option<i32>,
    context: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct SchemaValue<S, T> {
    #[serde(skip_deserializing)]
    subject: S,
    #[serde(skip_deserializing)]
    version: i32,
    id: i32,
    guid: Option<String>,
    /// The GUID in base64. Confluent's registry stores it if it has encrypted a part of the metadata.
    #[serde(skip_serializing)]
    md5: Option<String>,
    #[serde(flatten)]
    content: T,
    #[serde(default)]
    deleted: bool,
}

/// The value of a mode's record, and the body of its request.
#[derive(Deserialize)]
pub struct ModeValue {
    pub mode: Mode,
}

impl Key {
    /// Parses a key. Returns `None` for a type that does not concern this registry.
    ///
    /// # Errors
    /// The key is not what a registry writes.
    pub fn parse(bytes: &[u8]) -> Result<Option<Key>, String> {
        let fields: KeyFields = parse_json(bytes)?;
        let subject = Subject::parse(fields.subject.as_deref().unwrap_or_default(), &Arc::default());
        Ok(Some(match (fields.keytype.as_str(), fields.version) {
            ("SCHEMA", Some(version @ 1..)) => Key::Schema(SubjectVersion { subject, version }),
            ("SCHEMA", _) => return Err("the key has no version".to_owned()),
            ("CONFIG", _) => Key::Config(subject),
            ("MODE", _) => Key::Mode(subject),
            ("DELETE_SUBJECT", _) => Key::DeleteSubject(subject),
            ("CLEAR_SUBJECT", _) => Key::ClearSubject(subject),
            ("CONTEXT", _) => Key::Context(fields.context.unwrap_or_default().into()),
            ("NOOP", _) if &*subject.name == HIGHEST_ID => Key::HighestId(subject.context),
            ("NOOP", _) if &*subject.name == LOSSES => Key::Losses,
            _ => return Ok(None),
        }))
    }

    /// Returns the bytes. Compaction compares them, so their layout must be Confluent's.
    pub fn encode(&self) -> Bytes {
        let scoped = |keytype, scope: &Subject| {
            format!(
                r#"{{"keytype":"{keytype}","subject":{},"magic":0}}"#,
                json!(scope_name(scope))
            )
        };
        Bytes::from(match self {
            Key::Schema(SubjectVersion { subject, version }) => {
                format!(
                    r#"{{"keytype":"SCHEMA","subject":{},"version":{version},"magic":1}}"#,
                    json!(subject)
                )
            }
            Key::Config(scope) => scoped("CONFIG", scope),
            Key::Mode(scope) => scoped("MODE", scope),
            Key::DeleteSubject(subject) => scoped("DELETE_SUBJECT", subject),
            Key::ClearSubject(scope) => scoped("CLEAR_SUBJECT", scope),
            Key::Context(context) => format!(
                r#"{{"keytype":"CONTEXT","tenant":"{TENANT}","context":{},"magic":0}}"#,
                json!(context)
            ),
            Key::HighestId(context) => scoped("NOOP", &Subject::parse(HIGHEST_ID, context)),
            Key::Losses => scoped("NOOP", &Subject::parse(LOSSES, &Arc::default())),
        })
    }
}

impl Version {
    /// Parses the value of a schema's record.
    ///
    /// # Errors
    /// The reason why it is invalid.
    pub fn parse(bytes: &[u8]) -> Result<Version, String> {
        let value: SchemaValue<(), Schema> = parse_json(bytes)?;
        let from_md5 = || {
            let bytes = STANDARD.decode(value.md5.as_ref()?).ok()?;
            Some(Guid(u128::from_be_bytes(bytes.try_into().ok()?)))
        };
        let stored = value.guid.as_ref().and_then(|guid| guid.parse().ok());
        let guid = stored.or_else(from_md5).unwrap_or_else(|| value.content.digest());
        Ok(Version {
            schema: StoredSchema::new(value.id, guid, value.content),
            is_deleted: value.deleted,
        })
    }
}

impl Record {
    fn new(key: &Key, value: &impl Serialize) -> Record {
        let value = serde_json::to_vec(value).expect("all maps have strings as keys");
        Record {
            key: key.encode(),
            value: Some(value.into()),
        }
    }

    pub(crate) fn schema(key: &SubjectVersion, schema: &StoredSchema, deleted: bool) -> Record {
        let value = SchemaValue {
            subject: &key.subject,
            version: key.version,
            id: schema.id,
            guid: Some(schema.guid.to_string()),
            md5: None,
            content: &schema.content,
            deleted,
        };
        Record::new(&Key::Schema(key.clone()), &value)
    }

    pub(crate) fn config(scope: &Subject, config: &Config) -> Record {
        let mut value = config.clone();
        value.extend(scope_name(scope).map(|name| ("subject".to_owned(), Json::String(name))));
        Record::new(&Key::Config(scope.clone()), &value)
    }

    pub(crate) fn mode(scope: &Subject, mode: Mode) -> Record {
        Record::new(
            &Key::Mode(scope.clone()),
            &json!({ "subject": scope_name(scope), "mode": mode }),
        )
    }

    pub(crate) fn delete_subject(last: &SubjectVersion) -> Record {
        Record::new(&Key::DeleteSubject(last.subject.clone()), last)
    }

    pub(crate) fn context(context: &Arc<str>) -> Record {
        Record::new(
            &Key::Context(Arc::clone(context)),
            &json!({ "tenant": TENANT, "context": context }),
        )
    }

    pub(crate) fn highest_id(context: &Arc<str>, id: i32) -> Record {
        Record::new(&Key::HighestId(Arc::clone(context)), &json!({ "id": id }))
    }

    pub(crate) fn losses(losses: &Losses) -> Record {
        Record::new(&Key::Losses, losses)
    }
}

/// Returns the type of a key that [`Key::parse`] skips, unless it is one that means nothing.
pub fn unknown_type(key: &[u8]) -> Option<String> {
    let fields: KeyFields = parse_json(key).ok()?;
    Some(fields.keytype).filter(|keytype| keytype != "NOOP")
}

/// Parses a key or a value.
///
/// # Errors
/// The reason why it is invalid.
pub fn parse_json<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    serde_json::from_slice(bytes).map_err(|error| error.to_string())
}

fn scope_name(scope: &Subject) -> Option<String> {
    (*scope != Subject::default()).then(|| scope.to_string())
}
