//! What `--prune` removes. A subject is only soft-deleted, so that the records with its IDs stay readable.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::schema_versions::qualified_subject;
use cli_client::schemas::subject_path;

use super::order::referenced_first;
use super::state::{RegistryState, describe_settings};
use super::step::{Step, VersionKey};
use crate::cluster_file::model::SubjectSpec;

/// The deletions.
pub struct Pruning {
    pub steps: Vec<Step>,
    /// A line for each subject that stays although the file does not list it.
    pub exceptions: Vec<String>,
}

impl Pruning {
    /// Compares the registry with the file.
    pub fn new(state: &RegistryState, wanted: &BTreeMap<String, SubjectSpec>) -> Self {
        let mut steps = Vec::new();
        for (name, subject) in wanted {
            if subject.compatibility.is_none() && state.level(name).is_some() {
                let mut removal = Step::remove_level(state, name);
                removal[0].line = Some(format!("- subject {name}: compatibility"));
                steps.extend(removal);
            }
        }
        let needed = needed_subjects(state, wanted);
        let is_unused = |name: &&String| !wanted.contains_key(*name) && !needed.contains_key(*name);
        steps.extend(deletions(
            state,
            &state.subjects.keys().filter(is_unused).collect(),
        ));
        let exceptions = needed
            .iter()
            .map(|(name, reason)| format!("subject {name} is not pruned, because {reason}"));
        Self {
            steps,
            exceptions: exceptions.collect(),
        }
    }
}

/// Returns the unlisted subjects without which a declared one would not work, each with the reason.
fn needed_subjects(
    state: &RegistryState,
    wanted: &BTreeMap<String, SubjectSpec>,
) -> BTreeMap<String, String> {
    let mut needed = BTreeMap::new();
    let mut pending = Vec::from_iter(wanted.keys().cloned());
    while let Some(name) = pending.pop() {
        let alias = state.alias_target(&name);
        let declared = wanted.get(&name).into_iter().flat_map(SubjectSpec::schemas);
        let declared = declared.flat_map(|(_, spec)| &spec.references);
        let stored = state.subjects.get(&name).into_iter().flat_map(BTreeMap::values);
        let referenced = stored
            .flat_map(|version| &version.content.references)
            .chain(declared)
            .map(|reference| (qualified_subject(&name, &reference.subject), "references it"));
        for (target, relation) in referenced.chain(alias.map(|target| (target, "is an alias of it"))) {
            if state.subjects.contains_key(&target)
                && !wanted.contains_key(&target)
                && !needed.contains_key(&target)
            {
                needed.insert(target.clone(), format!("{name} {relation}"));
                pending.push(target);
            }
        }
    }
    needed
}

/// The registry deletes no version that another references.
fn deletions(state: &RegistryState, names: &BTreeSet<&String>) -> Vec<Step> {
    let mut by_version: BTreeMap<VersionKey, Vec<VersionKey>> = BTreeMap::new();
    let mut by_subject: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for version in names.iter().flat_map(|name| state.subjects[*name].values()) {
        let targets = Vec::from_iter(version.targets());
        let subjects = by_subject.entry(version.subject.clone()).or_default();
        subjects.extend(targets.iter().map(|(subject, _)| subject.clone()));
        by_version.insert((version.subject.clone(), version.version), targets);
    }
    let order = referenced_first(&by_subject);
    let mut left = BTreeMap::from_iter(names.iter().map(|name| (*name, state.subjects[*name].len())));
    let mut steps = Vec::new();
    for (name, version) in versions_in_cycles(&by_version, &order) {
        let count = left.get_mut(&name).expect("the version is of a pruned subject");
        *count -= 1;
        steps.push(if *count == 0 {
            delete_subject(state, &name)
        } else {
            Step::delete(format!("{}/versions/{version}", subject_path(&name)))
        });
    }
    let remaining = order.iter().rev().filter(|name| 0 < left[name]);
    steps.extend(remaining.map(|name| delete_subject(state, name)));
    steps
}

/// Two subjects can reference versions of each other. Returns the versions that must go before whole subjects can be
/// deleted in the reverse of `order`, referrers first.
fn versions_in_cycles(targets: &BTreeMap<VersionKey, Vec<VersionKey>>, order: &[String]) -> Vec<VersionKey> {
    let positions: BTreeMap<&String, usize> = order.iter().zip(0..).collect();
    let mut found = BTreeSet::new();
    let mut versions = referenced_first(targets);
    versions.retain(|key| {
        let outlives =
            |target: &VersionKey| found.contains(target) || positions.get(&key.0) < positions.get(&target.0);
        targets[key].iter().any(outlives) && found.insert(key.clone())
    });
    versions.reverse();
    versions
}

/// The registry removes a subject's settings with it.
fn delete_subject(state: &RegistryState, name: &str) -> Step {
    let line = match state.settings.get(name).filter(|settings| !settings.is_empty()) {
        Some(settings) => format!("- subject {name}, with {}", describe_settings(settings)),
        None => format!("- subject {name}"),
    };
    Step::delete(subject_path(name)).with_line(line)
}
