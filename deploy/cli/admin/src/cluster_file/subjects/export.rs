//! Converts the registry's state to the subjects of a file, and names what a file cannot declare.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::client::Client;
use cli_client::permissions;
use cli_client::schema_versions::StoredVersion;
use cli_client::schemas::{Reference, Registry};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use metadata::security::Operation;
use schema_formats::json::Json;
use serde::Deserialize;

use super::state::{LEVEL, MODE, RegistryState, describe_settings};
use crate::cluster_file::model::{SchemaSource, SchemaSpec, SubjectSpec};

/// The settings of a new registry.
const DEFAULTS: [(&str, &str); 2] = [(LEVEL, "BACKWARD"), (MODE, "READWRITE")];

#[derive(Deserialize)]
struct RecordPage {
    lines: Vec<String>,
}

/// Returns the subjects, or `None` if the cluster has no registry. Prints a warning for all that they leave out.
///
/// # Errors
/// The registry cannot be read.
pub async fn export(client: &mut Client) -> Result<Option<BTreeMap<String, SubjectSpec>>, CliError> {
    let mut registry = Registry(client);
    if !registry.is_enabled().await? {
        return Ok(None);
    }
    let scopes = scopes_with_settings(&mut registry).await?;
    let state = RegistryState::read(&mut registry, scopes.into_iter()).await?;
    let (subjects, warnings) = subject_specs(&state);
    for warning in omitted_settings(&state).iter().chain(&warnings) {
        eprint(&format!("warning: {warning}"));
    }
    Ok(Some(subjects))
}

/// Returns the latest versions with the earlier ones that they reference, and a warning for each that is missing.
pub fn subject_specs(state: &RegistryState) -> (BTreeMap<String, SubjectSpec>, BTreeSet<String>) {
    let mut subjects = BTreeMap::new();
    let mut pending = Vec::new();
    for latest in state
        .subjects
        .values()
        .filter_map(|versions| versions.values().next_back())
    {
        let mut spec = schema_spec(latest);
        for (reference, (target, number)) in spec.references.iter_mut().zip(latest.targets()) {
            // Another cluster has other version numbers.
            if state.latest(&target) == Some(number) {
                reference.version = Reference::LATEST;
            } else {
                pending.push((&latest.subject, (target, number)));
            }
        }
        let subject = SubjectSpec {
            compatibility: state.level(&latest.subject).map(str::to_owned),
            latest: spec,
            earlier: BTreeMap::new(),
        };
        subjects.insert(latest.subject.clone(), subject);
    }
    let mut warnings = BTreeSet::new();
    while let Some((referrer, (target, number))) = pending.pop() {
        let stored = state
            .subjects
            .get(&target)
            .and_then(|versions| versions.get(&number));
        let Some((stored, subject)) = stored.zip(subjects.get_mut(&target)) else {
            warnings.insert(format!(
                "the file leaves out version {number} of subject {target}, which {referrer} references, because it is deleted or \
                 this principal may not list it; `millrace schema export` has all versions"
            ));
            continue;
        };
        // Its references keep their numbers, so that it stays the same when their subjects get new schemas.
        if subject.earlier.insert(number, schema_spec(stored)).is_none() {
            pending.extend(stored.targets().map(|target| (&stored.subject, target)));
        }
    }
    for subject in subjects.values_mut() {
        prevent_inheritance(subject, |spec| &mut spec.metadata);
        prevent_inheritance(subject, |spec| &mut spec.rule_set);
    }
    (subjects, warnings)
}

fn schema_spec(version: &StoredVersion) -> SchemaSpec {
    let content = version.content.clone();
    SchemaSpec {
        schema_type: Some(content.schema_type),
        source: SchemaSource::Text(content.text),
        references: content.references,
        metadata: content.metadata,
        rule_set: content.rule_set,
    }
}

/// A schema without metadata or rules would get those of the previous version, or be taken for one that has them.
fn prevent_inheritance(subject: &mut SubjectSpec, part: fn(&mut SchemaSpec) -> &mut Option<Json>) {
    let mut parts = Vec::from_iter(
        subject
            .earlier
            .values_mut()
            .chain([&mut subject.latest])
            .map(part),
    );
    if parts.iter().any(|part| part.is_some()) {
        for part in &mut parts {
            part.get_or_insert(Json::Object(Vec::new()));
        }
    }
}

/// Returns the whole registry as an empty name, its contexts, and the names such as aliases that have no versions.
async fn scopes_with_settings(registry: &mut Registry<'_>) -> Result<Vec<String>, CliError> {
    let mut contexts: Vec<String> = registry.get("/contexts").await?;
    contexts.retain(|context| context != ".");
    let mut scopes = vec![String::new()];
    scopes.extend(contexts.iter().map(|context| format!(":{context}:")));
    // Only the records list the names without versions, and those need this permission.
    if permissions::check_cluster(registry.0, Operation::Alter)
        .await
        .is_err()
    {
        return Ok(scopes);
    }
    let mut offset = 0;
    loop {
        let page: RecordPage = registry
            .get(&format!("/millrace/records?offset={offset}"))
            .await?;
        if page.lines.is_empty() {
            return Ok(scopes);
        }
        offset += page.lines.len();
        for line in page.lines {
            let record = Json::parse(&line).unwrap_or(Json::Null);
            let field = |name| record.get("key")?.get(name)?.as_str();
            match field("keytype") {
                Some("CONFIG" | "MODE") => scopes.extend(field("subject").map(str::to_owned)),
                // The settings come first.
                Some("SCHEMA") => return Ok(scopes),
                _ => {}
            }
        }
    }
}

fn omitted_settings(state: &RegistryState) -> Vec<String> {
    let mut warnings = Vec::new();
    for (scope, settings) in &state.settings {
        let mut omitted = settings.clone();
        // The registry reports the defaults for these two scopes.
        if scope.is_empty() || scope == ":.__GLOBAL:" {
            omitted.retain(|key, value| !DEFAULTS.contains(&(key, value.as_str().unwrap_or_default())));
        }
        let owner = if scope.is_empty() {
            "the registry".to_owned()
        } else if state.subjects.contains_key(scope) {
            omitted.remove(LEVEL);
            format!("subject {scope}")
        } else if scope.starts_with(":.") && scope.ends_with(':') {
            format!("context {scope}")
        } else {
            format!("subject {scope}")
        };
        if !omitted.is_empty() {
            warnings.push(format!(
                "the file leaves out settings of {owner}: {}; `millrace schema export` has them",
                describe_settings(&omitted)
            ));
        }
    }
    warnings
}
