//! Checks a schema against the versions of a subject.

use metadata::security::Operation;
use schema_formats::json::Json;
use schema_formats::{CompatibilityPolicy, Incompatibility, LISTED_MAX};
use serde_json::json;

use super::candidate::Candidate;
use super::context::Call;
use super::request::Reply;
use crate::contract;
use crate::error::{ApiError, ErrorKind};
use crate::settings::{GROUP_KEY, LEVEL_KEY, Level};
use crate::state::Entry;
use crate::subject::Subject;

/// Tests a schema against one version, or against those that its registration would check.
pub fn test(call: &mut Call<'_>, name: &str, version: Option<&str>) -> Result<Reply, ApiError> {
    let subject = call.authorized_subject(name, Operation::Describe)?;
    let candidate = Candidate::read(call, &subject, call.body()?)?;
    candidate.check_new(call, &subject)?;
    let only =
        match version.map(|version| call.version(&subject, version, |(_, version)| !version.is_deleted)) {
            // A first version is compatible.
            Some(Err(error))
                if error.kind == ErrorKind::SubjectNotFound && matches!(version, Some("latest" | "-1")) =>
            {
                None
            }
            found => found.transpose()?,
        };
    let messages = problems(call, &subject, &candidate, only)?;
    let mut body = json!({ "is_compatible": messages.is_empty() });
    if call.flag("verbose") {
        body["messages"] = messages.into();
    }
    Ok(Reply::json(&body))
}

/// Returns the reasons why a schema cannot follow the newest version that it is incompatible with. `only` replaces the versions
/// that the level selects. With a compatibility group, only the versions in the schema's group count.
pub fn problems<'a>(
    call: &mut Call<'a>,
    subject: &Subject,
    candidate: &Candidate,
    only: Option<Entry<'a>>,
) -> Result<Vec<String>, ApiError> {
    let config = call.registry.effective_config(subject);
    let setting = |key: &str| config.get(key).and_then(Json::as_str).unwrap_or_default();
    let level = Level::parse(setting(LEVEL_KEY)).unwrap_or(Level::DEFAULT);
    let policy = if setting("compatibilityPolicy") == "LENIENT" {
        CompatibilityPolicy::Lenient
    } else {
        CompatibilityPolicy::Strict
    };
    let mut earlier: Vec<Entry<'a>> = match only {
        _ if !level.is_backward() && !level.is_forward() => Vec::new(),
        Some(only) => vec![only],
        None => call.registry.live_versions(subject).rev().collect(),
    };
    if let Some(property) = config.get(GROUP_KEY).and_then(Json::as_str) {
        let new = candidate.to_version(call.registry, subject, call.next_version(subject)?);
        let group = contract::property(new.metadata.as_ref(), property);
        earlier.retain(|(_, version)| {
            contract::property(version.schema.content.metadata.as_ref(), property) == group
        });
    }
    if !level.is_transitive() {
        earlier.truncate(1);
    }
    for (key, version) in earlier {
        let old = call
            .parse(&version.schema.content, &subject.context)
            .map_err(|error| {
                error.kind.because(format!(
                    "cannot compare with version {}: {}",
                    key.version, error.message
                ))
            })?;
        let mut messages = Vec::new();
        if level.is_backward() {
            let reasons = candidate
                .parsed
                .list_incompatibilities(&old, policy, call.budget)?;
            let sides = format!(
                "the new schema (reader) cannot read data of version {} (writer)",
                key.version
            );
            messages.extend(describe(level, &sides, &reasons));
        }
        if level.is_forward() {
            let reasons = old.list_incompatibilities(&candidate.parsed, policy, call.budget)?;
            let sides = format!(
                "version {} (reader) cannot read data of the new schema (writer)",
                key.version
            );
            messages.extend(describe(level, &sides, &reasons));
        }
        if !messages.is_empty() {
            return Ok(messages);
        }
    }
    Ok(Vec::new())
}

fn describe(level: Level, sides: &str, reasons: &[Incompatibility]) -> Vec<String> {
    let mut messages = Vec::from_iter(
        reasons
            .iter()
            .map(|reason| format!("{}: {sides}: {reason}", level.0)),
    );
    if reasons.len() == LISTED_MAX {
        messages.push(format!("only the first {LISTED_MAX} differences are listed"));
    }
    messages
}
