//! The steps that register the schemas of a file and set its levels.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cli_client::schema_versions::{SchemaContent, qualified_subject};
use cli_client::schemas::{Reference, Registry, subject_path};
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use schema_formats::json::Json;

use super::export::subject_specs;
use super::order::referenced_first;
use super::state::RegistryState;
use super::step::{Outcome, Step, VersionKey, dry_run};
use crate::cluster_file::model::{SchemaSource, SchemaSpec, SubjectSpec};
use crate::schema::source::guess_type;

type Subjects = BTreeMap<String, SubjectSpec>;

/// Returns the steps, in which references have the numbers that earlier versions get in this registry.
pub async fn steps(
    registry: &mut Registry<'_>,
    state: &RegistryState,
    wanted: &Subjects,
    file: &Path,
) -> Result<Vec<Step>, CliError> {
    let unchanged = unchanged_aliases(state, wanted);
    let mut steps = Vec::new();
    let mut numbers = BTreeMap::new();
    let mut pending = BTreeSet::new();
    let mut visited = BTreeSet::new();
    for key in registration_order(wanted) {
        let (name, version) = &key;
        let subject = &wanted[name];
        if visited.insert(name.clone()) {
            steps.extend(level_step(state, name, subject));
        }
        if !unchanged.contains(name) {
            let spec = subject.earlier.get(version).unwrap_or(&subject.latest);
            let mut schema = load_schema(name, spec, file)?;
            for reference in &mut schema.references {
                let target = (qualified_subject(name, &reference.subject), reference.version);
                if pending.contains(&target) {
                    numbers = registered_numbers(&steps, &dry_run(registry, &steps).await?);
                    pending.clear();
                }
                if reference.version != Reference::LATEST {
                    reference.version = numbers.get(&target).copied().unwrap_or(reference.version);
                }
            }
            steps.push(registration(state, &key, subject, &schema));
            if *version != Reference::LATEST {
                pending.insert(key.clone());
            }
        }
    }
    Ok(steps)
}

/// The registry adds no schema that a subject has already, so a file cannot make an older one the latest.
pub fn check_latest(state: &RegistryState, steps: &[Step], outcomes: &[Outcome]) -> Result<(), CliError> {
    let numbers = registered_numbers(steps, outcomes);
    let subject_of = |name: &String| state.alias_target(name).unwrap_or_else(|| name.clone());
    let mut highest: BTreeMap<String, (i32, &String)> = BTreeMap::new();
    for ((name, _), number) in &numbers {
        let entry = highest.entry(subject_of(name)).or_insert((*number, name));
        *entry = (*number, name).max(*entry);
    }
    for ((name, _), number) in numbers
        .iter()
        .filter(|((_, version), _)| *version == Reference::LATEST)
    {
        let subject = subject_of(name);
        let label = label(state, name);
        if let Some(latest) = state.latest(&subject).filter(|latest| number < latest) {
            return Err(CliError::Failed(format!(
                "{label}: the file has the schema of version {number}, but the latest is {latest}, so no change was made; update the \
                 file, or delete the later versions with `millrace schema delete`"
            )));
        }
        let (last, entry) = highest[&subject];
        if *number < last {
            let remedy = if entry == name {
                "one of its earlier versions would become the latest; remove that from the file".to_owned()
            } else {
                format!(
                    "{} has another schema; declare only one of them",
                    self::label(state, entry)
                )
            };
            return Err(CliError::Failed(format!(
                "{label}: no change was made, because {remedy}"
            )));
        }
    }
    Ok(())
}

/// An export has the versions that a subject had before it became an alias. Registering them would change its target.
fn unchanged_aliases<'a>(state: &RegistryState, wanted: &'a Subjects) -> BTreeSet<&'a String> {
    let mut aliases = BTreeSet::from_iter(wanted.keys().filter(|name| state.alias_target(name).is_some()));
    if !aliases.is_empty() {
        let (exported, _) = subject_specs(state);
        aliases.retain(|name| {
            exported
                .get(*name)
                .is_some_and(|own| own.latest == wanted[*name].latest && own.earlier == wanted[*name].earlier)
        });
    }
    aliases
}

/// Each schema follows its subject's earlier ones, and those that it references.
fn registration_order(wanted: &Subjects) -> Vec<VersionKey> {
    let mut needs: BTreeMap<VersionKey, Vec<VersionKey>> = BTreeMap::new();
    for (name, subject) in wanted {
        let mut previous = None;
        for (version, spec) in subject.schemas() {
            let target = |reference: &Reference| {
                let target = qualified_subject(name, &reference.subject);
                if wanted
                    .get(&target)
                    .is_some_and(|subject| subject.earlier.contains_key(&reference.version))
                {
                    (target, reference.version)
                } else {
                    (target, Reference::LATEST)
                }
            };
            let key = (name.clone(), version);
            let targets = spec.references.iter().map(target);
            needs.insert(key.clone(), targets.chain(previous.replace(key)).collect());
        }
    }
    // The number of an earlier version takes a dry run. In rounds, one dry run serves all schemas of the next.
    let mut order = referenced_first(&needs);
    let mut rounds: BTreeMap<VersionKey, usize> = BTreeMap::new();
    for key in &order {
        let after =
            |needed: &VersionKey| Some(rounds.get(needed)? + usize::from(needed.1 != Reference::LATEST));
        let round = needs[key].iter().filter_map(after).max().unwrap_or(0);
        rounds.insert(key.clone(), round);
    }
    order.sort_by_key(|key| rounds[key]);
    order
}

/// The earlier versions in a file are only a part of a history, so they need not be compatible with each other.
fn replays_history(state: &RegistryState, name: &str, subject: &SubjectSpec) -> bool {
    !subject.earlier.is_empty() && state.latest(name).is_none() && state.alias_target(name).is_none()
}

fn level_step(state: &RegistryState, name: &str, subject: &SubjectSpec) -> Option<Step> {
    let level = subject.compatibility.as_ref()?;
    let line = match state.level(name) {
        Some(current) => format!("~ subject {name}: compatibility {current} -> {level}"),
        None => format!("+ subject {name}: compatibility={level}"),
    };
    Some(Step::set_level(name, level).with_line(line))
}

fn registration(
    state: &RegistryState,
    key: &VersionKey,
    subject: &SubjectSpec,
    schema: &SchemaContent,
) -> Step {
    let (name, version) = key;
    let target = format!(
        "{}/versions?earlierVersion={}&skipCompatibility={}",
        subject_path(name),
        *version != Reference::LATEST,
        replays_history(state, name, subject)
    );
    let body = serde_json::to_string(schema).expect("all maps have strings as keys");
    Step {
        line: Some(format!("+ {}", label(state, name))),
        registers: Some(key.clone()),
        ..Step::new("POST", target, body)
    }
}

fn label(state: &RegistryState, name: &str) -> String {
    match state.alias_target(name) {
        Some(target) => format!("subject {name} (an alias of {target})"),
        None => format!("subject {name}"),
    }
}

fn registered_numbers(steps: &[Step], outcomes: &[Outcome]) -> BTreeMap<VersionKey, i32> {
    let number = |(step, outcome): (&Step, &Outcome)| step.registers.clone().zip(outcome.version);
    steps.iter().zip(outcomes).filter_map(number).collect()
}

fn load_schema(name: &str, spec: &SchemaSpec, file: &Path) -> Result<SchemaContent, CliError> {
    let (path, text) = match &spec.source {
        SchemaSource::Text(text) => (Path::new(""), text.clone()),
        SchemaSource::File(path) => (
            path.as_path(),
            read_argument(&file.parent().unwrap_or(file).join(path))?,
        ),
    };
    let schema_type = spec.schema_type.or_else(|| guess_type(path, &text));
    let schema_type = schema_type.ok_or_else(|| {
        CliError::usage(format!(
            "subject {name}: cannot tell the type of the schema; add type: avro, json or protobuf"
        ))
    })?;
    Ok(SchemaContent {
        schema_type,
        references: spec.references.clone(),
        metadata: spec.metadata.clone().map(without_version),
        rule_set: spec.rule_set.clone(),
        text,
    })
}

/// An export has the number that a version had in its own cluster, and the registry would take it for another version.
fn without_version(mut metadata: Json) -> Json {
    if let Json::Object(members) = &mut metadata
        && let Some((_, Json::Object(properties))) = members.iter_mut().find(|(name, _)| name == "properties")
    {
        properties.retain(|(name, _)| name != "confluent:version");
    }
    metadata
}
