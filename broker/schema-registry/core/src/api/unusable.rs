//! Names what another registry has stored and this one cannot use, or uses differently.

use std::collections::BTreeSet;

use metadata::security::{Operation, ResourceType};
use schema_formats::Budget;
use schema_formats::json::Json;

use super::context::Call;
use super::request::{Request, Server};
use crate::contract;
use crate::error::ApiError;
use crate::permissions::Permissions;
use crate::settings::{LEVEL_KEY, Level, Mode};
use crate::state::{Entry, Registry};
use crate::subject::{GLOBAL_CONTEXT, Subject};

/// The property that marks metadata whose sensitive values are encrypted.
const ENCRYPTED: &str = "__enc__";
/// The settings that are stored but have no effect, each with the value that would have none anyway.
const SETTINGS_WITHOUT_EFFECT: [(&str, Json); 4] = [
    ("aliasForDeks", Json::Null),
    ("validateFields", Json::Bool(false)),
    ("validateNewSchemas", Json::Bool(true)),
    ("validateRules", Json::Bool(false)),
];

/// Parsing needs a client, but checks no permission.
struct Nobody;

impl Permissions for Nobody {
    fn allows(&self, _: Operation, _: ResourceType, _: &str) -> bool {
        false
    }

    fn record_denial(&self, _: Operation, _: ResourceType, _: &str) {}
}

/// Returns a sentence for each finding. It parses every schema.
pub fn unusable(registry: &Registry) -> Vec<String> {
    let mut findings = setting_findings(registry);
    for keytype in &registry.unknown_types {
        findings.push(format!(
            "the records of the type {keytype} are not supported, and are skipped"
        ));
    }
    for damage in registry.damage() {
        findings.push(format!(
            "the record at offset {} is damaged: {}",
            damage.offset, damage.reason
        ));
    }
    let mut checked = BTreeSet::new();
    for entry @ (key, version) in &registry.versions {
        if !checked.insert((&key.subject.context, version.schema.id)) {
            continue;
        }
        if let Err(error) = parse(registry, entry) {
            findings.push(format!(
                "{key} is served, but cannot be compared or decoded: {}",
                error.message
            ));
        }
        if contract::property(version.schema.content.metadata.as_ref(), ENCRYPTED).is_some() {
            findings.push(format!(
                "{key} has encrypted metadata, which is served as it is stored"
            ));
        }
    }
    let subjects = BTreeSet::from_iter(registry.versions.keys().map(|key| &key.subject));
    findings.extend(
        subjects
            .into_iter()
            .filter_map(|subject| subject_finding(registry, subject)),
    );
    findings
}

fn setting_findings(registry: &Registry) -> Vec<String> {
    let mut findings = Vec::new();
    let default = registry.nearest_config(&Subject::default());
    if !registry.versions.is_empty() && default.is_none_or(|config| !config.contains_key(LEVEL_KEY)) {
        findings.push(format!(
            "the topic has no default compatibility level, so {} applies; if the old registry's properties file sets \
             schema.compatibility.level, set that with `millrace schema compatibility --set LEVEL` after the promotion",
            Level::DEFAULT.0
        ));
    }
    for (scope, config) in &registry.configs {
        for (key, harmless) in SETTINGS_WITHOUT_EFFECT {
            if config.get(key).is_some_and(|value| *value != harmless) {
                findings.push(format!("the setting {key} of {} has no effect", describe(scope)));
            }
        }
    }
    let has_global_mode = registry
        .modes
        .contains_key(&Subject::of_context(&GLOBAL_CONTEXT.into()));
    for scope in registry.named_contexts().map(Subject::of_context) {
        let mode = registry.effective_mode(&scope);
        let is_inherited = !has_global_mode && !registry.modes.contains_key(&scope);
        if is_inherited && !matches!(mode, Mode::Readwrite | Mode::ReadonlyOverride) {
            findings.push(format!(
                "{} inherits the mode of the default context, which it does not in Confluent's registry",
                describe(&scope)
            ));
        }
    }
    for (scope, _) in registry.modes.iter().filter(|(_, mode)| **mode == Mode::Forward) {
        findings.push(format!(
            "{} has the mode FORWARD, which acts as IMPORT; change it with `millrace schema mode` after the promotion",
            describe(scope)
        ));
    }
    findings
}

fn subject_finding(registry: &Registry, subject: &Subject) -> Option<String> {
    if let Err(error) = subject.check() {
        return Some(format!(
            "{} takes no new version: {}",
            describe(subject),
            error.message
        ));
    }
    let effective = registry.effective_config(subject);
    let nearest = registry.nearest_config(subject);
    let is_default = |key: &str, value: &Json| {
        (key == LEVEL_KEY && value.as_str() == Some(Level::DEFAULT.0)) || *value == Json::Bool(false)
    };
    let (key, value) = effective.iter().find(|(key, value)| {
        !is_default(key, value) && nearest.is_none_or(|config| !config.contains_key(*key))
    })?;
    Some(format!(
        "{} inherits {key}={value} from a wider scope, which it does not in Confluent's registry",
        describe(subject)
    ))
}

fn parse(registry: &Registry, (key, version): Entry<'_>) -> Result<(), ApiError> {
    let request = Request::default();
    let mut budget = Budget::default();
    let (mut call, _) = Call::new(registry, &Nobody, Server::default(), &request, &mut budget)?;
    call.parse(&version.schema.content, &key.subject.context)
        .map(drop)
}

fn describe(scope: &Subject) -> String {
    if *scope == Subject::default() {
        "the registry".to_owned()
    } else {
        format!("'{scope}'")
    }
}
