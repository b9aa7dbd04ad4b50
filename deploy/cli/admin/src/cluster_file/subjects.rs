//! The subjects of a cluster file. Each declares its latest schema, and the registry decides whether that is a change.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cli_client::client::Client;
use cli_client::schemas::{
    Reference, Registry, Schema, SchemaChange, SubjectSummary, encode, parse_body, referenced_subject,
    subject_path,
};
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use serde_json::{Value, json};

use super::model::{SchemaSource, SubjectSpec};
use crate::schema::source::guess_type;

/// The changes to subjects, each with the line that describes it.
#[derive(Debug, Default)]
pub struct SubjectPlan {
    pub changes: Vec<(SchemaChange, String)>,
    /// The lines of the changes that only `--prune` makes, if it is not given.
    pub kept: Vec<String>,
}

/// Returns the latest versions, or `None` if the cluster has no registry.
///
/// # Errors
/// The registry cannot be read.
pub async fn read_state(client: &mut Client) -> Result<Option<BTreeMap<String, SubjectSpec>>, CliError> {
    let mut registry = Registry(client);
    if !registry.is_enabled().await? {
        return Ok(None);
    }
    let summaries = summaries(&mut registry).await?;
    let mut subjects = BTreeMap::new();
    for (name, summary) in &summaries {
        let Schema {
            schema_type,
            mut references,
            text,
        } = registry.version(name, Some(summary.version)).await?.schema;
        // Another cluster has other version numbers.
        for reference in &mut references {
            if summaries
                .get(&referenced_subject(name, &reference.subject))
                .is_some_and(|target| target.version == reference.version)
            {
                reference.version = Reference::LATEST;
            }
        }
        let compatibility = summary
            .has_own_compatibility
            .then(|| summary.compatibility.clone());
        subjects.insert(
            name.clone(),
            SubjectSpec {
                compatibility,
                schema_type: Some(schema_type),
                source: SchemaSource::Text(text),
                references,
            },
        );
    }
    Ok(Some(subjects))
}

async fn summaries(registry: &mut Registry<'_>) -> Result<BTreeMap<String, SubjectSummary>, CliError> {
    let all = registry.subjects(false).await?;
    Ok(all
        .into_iter()
        .map(|summary| (summary.subject.clone(), summary))
        .collect())
}

impl SubjectPlan {
    /// Tries the file's subjects in a dry run. Schema files are relative to `file`.
    ///
    /// # Errors
    /// A schema cannot be read, or the registry would reject a change.
    pub async fn new(
        client: &mut Client,
        wanted: &BTreeMap<String, SubjectSpec>,
        file: &Path,
        prunes: bool,
    ) -> Result<Self, CliError> {
        let mut registry = Registry(client);
        if wanted.is_empty() && !registry.is_enabled().await? {
            return Ok(Self::default());
        }
        let current = summaries(&mut registry).await?;
        let mut changes = Vec::new();
        let mut latest_by_target = BTreeMap::new();
        let targets = |name: &str| {
            wanted[name]
                .references
                .iter()
                .map(|each| referenced_subject(name, &each.subject))
                .collect()
        };
        for name in referenced_first(wanted.keys().map(|name| (name.clone(), targets(name))).collect()) {
            let spec = &wanted[&name];
            changes.extend(
                spec.compatibility
                    .as_ref()
                    .map(|level| set_level(&name, level, current.get(&name))),
            );
            let target = format!("{}/versions", subject_path(&name));
            latest_by_target.extend(current.get(&name).map(|summary| (target.clone(), summary)));
            let body = json!(load_schema(&name, spec, file)?).to_string();
            changes.push((
                SchemaChange {
                    method: "POST",
                    target,
                    body,
                },
                format!("subject {name}"),
            ));
        }
        let mut plan = Self {
            changes,
            kept: Vec::new(),
        };
        let deletions = deletions(&mut registry, &current, wanted).await?;
        if prunes {
            plan.changes.extend(deletions);
        } else {
            plan.kept = deletions.into_iter().map(|(_, line)| line).collect();
        }
        let results = registry.change(&plan.requests(), true).await;
        let results = results.map_err(|error| {
            CliError::Failed(format!(
                "{error}\nthe registry rejects this, so no change was made"
            ))
        })?;
        for ((change, mut line), result) in std::mem::take(&mut plan.changes).into_iter().zip(results) {
            if change.method == "POST" {
                let version = &parse_body::<Value>(result.body.as_bytes())?["version"];
                check_not_older(version, latest_by_target.get(&change.target).copied())?;
                line = format!("+ {line}: version {version}");
            }
            plan.changes.extend(result.changes.then_some((change, line)));
        }
        Ok(plan)
    }

    fn requests(&self) -> Vec<SchemaChange> {
        self.changes.iter().map(|(change, _)| change.clone()).collect()
    }

    /// Makes all changes, or none.
    ///
    /// # Errors
    /// The registry rejects one.
    pub async fn execute(&self, client: &mut Client) -> Result<(), CliError> {
        if !self.changes.is_empty() {
            Registry(client).change(&self.requests(), false).await?;
        }
        Ok(())
    }
}

/// The registry adds no schema that a subject has already, so a file cannot make an older one the latest.
fn check_not_older(version: &Value, latest: Option<&SubjectSummary>) -> Result<(), CliError> {
    if let Some(version) = version.as_i64()
        && let Some(summary) = latest
        && version < i64::from(summary.version)
    {
        let subject = &summary.subject;
        let latest = summary.version;
        return Err(CliError::Failed(format!(
            "subject {subject}: the file has the schema of version {version}, but the latest is {latest}, so no change was made; update \
             the file, or delete the later versions with `millrace schema delete`"
        )));
    }
    Ok(())
}

fn set_level(name: &str, level: &str, current: Option<&SubjectSummary>) -> (SchemaChange, String) {
    let line = match current.filter(|summary| summary.has_own_compatibility) {
        Some(summary) => format!(
            "~ subject {name}: compatibility {} -> {level}",
            summary.compatibility
        ),
        None => format!("+ subject {name}: compatibility={level}"),
    };
    let body = json!({ "compatibility": level }).to_string();
    (
        SchemaChange {
            method: "PUT",
            target: format!("/config/{}", encode(name)),
            body,
        },
        line,
    )
}

/// A subject is only soft-deleted, so that the records with its IDs stay readable.
async fn deletions(
    registry: &mut Registry<'_>,
    current: &BTreeMap<String, SubjectSummary>,
    wanted: &BTreeMap<String, SubjectSpec>,
) -> Result<Vec<(SchemaChange, String)>, CliError> {
    let delete = |target| SchemaChange {
        method: "DELETE",
        target,
        body: String::new(),
    };
    let mut deletions = Vec::new();
    let mut unlisted = BTreeMap::new();
    for (name, summary) in current {
        match wanted.get(name) {
            Some(spec) if spec.compatibility.is_none() && summary.has_own_compatibility => {
                deletions.push((
                    delete(format!("/config/{}", encode(name))),
                    format!("- subject {name}: compatibility"),
                ));
            }
            Some(_) => {}
            None => {
                let references = registry
                    .version(name, Some(summary.version))
                    .await?
                    .schema
                    .references;
                unlisted.insert(
                    name.clone(),
                    references
                        .iter()
                        .map(|each| referenced_subject(name, &each.subject))
                        .collect(),
                );
            }
        }
    }
    let referrers_first = referenced_first(unlisted).into_iter().rev();
    deletions.extend(referrers_first.map(|name| (delete(subject_path(&name)), format!("- subject {name}"))));
    Ok(deletions)
}

/// Orders subjects so that each comes after those of them that it references. A cycle is left for the registry to reject.
fn referenced_first(references: BTreeMap<String, Vec<String>>) -> Vec<String> {
    let mut ordered = Vec::new();
    let mut visited = BTreeSet::new();
    let mut pending: Vec<(&String, bool)> = references.keys().rev().map(|name| (name, false)).collect();
    while let Some((name, is_ready)) = pending.pop() {
        if is_ready {
            ordered.push(name.clone());
        } else if let Some(targets) = references.get(name)
            && visited.insert(name)
        {
            pending.push((name, true));
            pending.extend(targets.iter().map(|target| (target, false)));
        }
    }
    ordered
}

fn load_schema(name: &str, spec: &SubjectSpec, file: &Path) -> Result<Schema, CliError> {
    let (path, text) = match &spec.source {
        SchemaSource::Text(text) => (Path::new(""), text.clone()),
        SchemaSource::File(path) => (
            path.as_path(),
            read_argument(&file.parent().unwrap_or(file).join(path))?,
        ),
    };
    let schema_type = spec.schema_type.or_else(|| guess_type(path, &text));
    let schema_type = schema_type.ok_or_else(|| {
        CliError::Usage(vec![format!(
            "subject {name}: cannot tell the type of the schema; add type: avro, json or protobuf"
        )])
    })?;
    Ok(Schema {
        schema_type,
        references: spec.references.clone(),
        text,
    })
}
