//! The rules for settings that differ, feature levels that lag and backups that are missing.

use std::collections::{BTreeMap, BTreeSet};

use metadata::feature::{METADATA_VERSION, MILLRACE_VERSION, format_level};
use text::list::join;
use text::times::format_duration;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::snapshot::{Reports, Role, Snapshot};

pub(super) const AUTHORIZER: &str = "authorizer.class.name";
/// A daily backup may start late, or across a change to winter time.
const BACKUP_AGE_MAX_MS: u64 = 26 * 60 * 60 * 1000;

/// Names the nodes on which a key has this value, if there are any.
pub(super) fn names_with(reports: &Reports, key: &str, value: &str) -> Option<String> {
    let names = join(
        reports
            .nodes()
            .filter(|node| node.report.setting(key) == Some(value)),
        ", ",
    );
    (!names.is_empty()).then_some(names)
}

/// Returns true if any controller has this boolean key set, because any may become the active one.
pub(super) fn is_enabled_on_a_controller(reports: &Reports, key: &str) -> bool {
    reports
        .nodes()
        .any(|node| node.role == Role::Controller && node.report.setting(key) == Some("true"))
}

/// Finds the features that every node supports at a higher level than the finalised one. The others may be off on purpose.
pub fn unfinalised_upgrade(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    let finding = |name: &str| {
        let finalised = reports
            .brokers()
            .iter()
            .map(|broker| broker.finalised_features.get(name).copied().unwrap_or(0))
            .max()?;
        let of_brokers = reports
            .brokers()
            .iter()
            .map(|broker| broker.supported_features.get(name));
        let of_voters = reports.voters().map(|voter| voter.supported_features.get(name));
        // A node that has not said what it supports counts as the lowest.
        let supported = *of_brokers.chain(of_voters).min()??;
        if supported <= finalised || reports.voters().next().is_none() {
            return None;
        }
        let level = format_level(name, supported);
        let summary = format!(
            "the upgrade is not finalised: {name} is {} although every node supports {level}, so the fixes and features of \
             the newer levels are off",
            format_level(name, finalised)
        );
        Some(Finding::new(Code::UpgradeUnfinalised, summary).step(format!(
            "once you no longer need to roll back, run `millrace features upgrade --feature {name}={level}`"
        )))
    };
    [MILLRACE_VERSION, METADATA_VERSION]
        .into_iter()
        .filter_map(finding)
        .collect()
}

/// Finds that no recent copy of the metadata exists.
pub fn backup(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    // The brokers keep a current copy of the metadata in the object store of tiered topics.
    let has_store_copy = snapshot.image().is_some_and(|image| {
        image.remote.store.is_some_and(|store| store.copied_offset.0 > 0)
            && image.tiered_topics().next().is_some()
    }) && reports
        .brokers()
        .iter()
        .all(|broker| broker.tiering_problems.is_empty());
    if has_store_copy || !reports.nodes().any(|node| node.role == Role::Controller) {
        return Vec::new();
    }
    let summary = match reports.nodes().filter_map(|node| node.report.backup_age_ms).min() {
        Some(age_ms) if age_ms <= BACKUP_AGE_MAX_MS => return Vec::new(),
        Some(age_ms) => format!(
            "the last metadata backup was taken {} ago",
            format_duration(age_ms.try_into().unwrap_or(i64::MAX))
        ),
        None => "no controller knows of a metadata backup".to_owned(),
    };
    vec![Finding::new(Code::BackupMissing, summary).step(
        "run `millrace metadata backup DIRECTORY --keep 48` at least daily, with an existing directory that is not on a \
         controller's disk",
    )]
}

/// Compares the nodes of each role. A node of another release may not report a key.
pub fn differences(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut by_key: BTreeMap<(Role, &str), BTreeMap<&str, BTreeSet<i32>>> = BTreeMap::new();
    for node in snapshot.reports.nodes() {
        for (key, value) in node.report.settings.iter().filter(|(key, _)| *key != AUTHORIZER) {
            let values = by_key.entry((node.role, key)).or_default();
            values.entry(value).or_default().insert(node.id);
        }
    }
    let mut findings = Vec::new();
    for ((role, key), values) in by_key.into_iter().filter(|(_, values)| values.len() > 1) {
        let groups = (values.iter()).map(|(value, ids)| {
            format!(
                "{value:?} on {}",
                join(ids.iter().map(|id| format!("{role} {id}")), ", ")
            )
        });
        let summary = format!("{key} differs: {}", join(groups, "; "));
        findings.push(Finding::new(Code::SettingsDiffer, summary).step(format!(
            "give every {role} the same value in its file and restart one at a time, and remove any override that \
             `millrace config get broker:ID {key}` shows"
        )));
    }
    findings
}
