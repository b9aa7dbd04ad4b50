//! Describes what a request changes, for the audit log. No description contains a schema.

use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use schema_formats::json::Json;

use super::{BatchItem, Request, segments};
use crate::record::{Key, Record};
use crate::settings::CONTRACT_KEYS;
use crate::subject::Subject;

/// Returns true if the request asks for a change, whether or not it succeeds.
pub fn is_change(request: &Request) -> bool {
    let path = decoded_path(&request.target);
    match (request.method.as_str(), &segments(&path)[..]) {
        (_, [.., "compatibility", "subjects", _, "versions"]) => false,
        ("POST", [.., "millrace", "batch"]) => !request.target.ends_with("?dryRun=true"),
        ("POST", [.., "subjects", _, "versions"] | [.., "millrace", "records" | "skip-ids"])
        | ("PUT" | "DELETE", _) => true,
        _ => false,
    }
}

/// Returns each subject in the path of a request, or in those of its batch, with the method.
pub fn requested_subjects(request: &Request) -> Vec<(String, String)> {
    let items: Vec<BatchItem> = serde_json::from_slice(&request.body).unwrap_or_default();
    let batched = items.iter().map(|item| (&item.target, &item.method));
    let subject = |(target, method): (&String, &String)| {
        let mut from_kind = decoded_path(target)
            .into_iter()
            .skip_while(|segment| !["subjects", "config", "mode"].contains(&segment.as_str()));
        Some((from_kind.nth(1)?, method.clone()))
    };
    batched
        .chain([(&request.target, &request.method)])
        .filter_map(subject)
        .collect()
}

fn decoded_path(target: &str) -> Vec<String> {
    let path = target.split('?').next().unwrap_or_default();
    let encoded = path.split('/').filter(|segment| !segment.is_empty());
    encoded
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect()
}

/// Returns each subject that the records change, with the change. The name of the whole registry is empty.
pub fn changed_subjects(records: &[Record]) -> Vec<(String, String)> {
    let mut seen = BTreeSet::new();
    let changes = records.iter().filter_map(describe);
    changes.filter(|change| seen.insert(change.clone())).collect()
}

fn describe(record: &Record) -> Option<(String, String)> {
    let value: Option<Json> = record
        .value
        .as_ref()
        .and_then(|value| serde_json::from_slice(value).ok());
    let field = |name| value.as_ref()?.get(name);
    let text = |name| Some(format!(" {name}={}", field(name)?.as_str()?));
    let (subject, change) = match (Key::parse(&record.key).ok()??, &value) {
        (Key::Schema(key), None) => (key.subject, format!("remove version={}", key.version)),
        (Key::Schema(key), Some(_)) if field("deleted") == Some(&Json::Bool(true)) => {
            (key.subject, format!("soft-delete version={}", key.version))
        }
        // The leader chooses the version, and this broker may be another.
        (Key::Schema(key), Some(_)) => (key.subject, "register".to_owned()),
        (Key::DeleteSubject(subject), Some(_)) => (subject, "soft-delete".to_owned()),
        (Key::ClearSubject(scope), Some(_)) => (scope, "remove soft-deleted versions".to_owned()),
        (Key::Config(scope), Some(_)) => {
            let settings = ["compatibilityLevel", "alias"].into_iter().filter_map(text);
            // Rules can have secrets, so only their keys are named.
            let others = CONTRACT_KEYS.into_iter().filter(|key| field(key).is_some());
            let settings = settings.chain(others.map(|key| format!(" {key}")));
            (scope, format!("set config{}", String::from_iter(settings)))
        }
        (Key::Config(scope), None) => (scope, "delete config".to_owned()),
        (Key::Mode(scope), Some(_)) => (scope, format!("set{}", text("mode")?)),
        (Key::Mode(scope), None) => (scope, "delete mode".to_owned()),
        (Key::Context(context), None) => (Subject::of_context(&context), "delete context".to_owned()),
        (Key::Losses, Some(_)) => (Subject::default(), "skip IDs".to_owned()),
        (
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::Context(_) | Key::HighestId(_) | Key::Losses,
            _,
        ) => {
            return None;
        }
    };
    Some((subject.to_string(), change))
}
