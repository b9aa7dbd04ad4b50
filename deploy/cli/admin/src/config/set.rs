//! `millrace config set`: applies all changes of one command atomically.

use cli_client::client::Client;
use cli_client::errors::{check_write_error, only_entry};
use cli_client::{Cluster, sizes};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print_result};
use serde::Serialize;
use wire::messages::IncrementalAlterConfigsRequest;
use wire::messages::incremental_alter_configs::{AlterConfigsResource, AlterableConfig};

use super::change::ConfigChangeArgs;
use super::dry_run::ConfigImpact;
use super::suggest::with_suggestion;
use super::target::{ConfigTarget, client_for, wire_resource};
use super::warnings::{self, WarningKind};

/// The mode of `config set`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplyMode {
    /// Apply the change.
    Apply,
    /// Only validate the change.
    ValidateOnly,
    /// Validate the change and compute its effect.
    DryRun,
}

/// The result of `config set`.
#[derive(Debug, Serialize)]
pub struct AlterResultView {
    resource: String,
    changes: usize,
    validated_only: bool,
    without_effect: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effect: Option<ConfigImpact>,
}

impl AlterResultView {
    /// Describes the result and, after a dry run, the effect.
    pub fn lines(&self) -> Vec<String> {
        let done = if self.validated_only {
            "would be accepted"
        } else {
            "made"
        };
        let summary = format!("{}: {} {done}", self.resource, pluralize(self.changes, "change"));
        std::iter::once(summary)
            .chain(self.effect.iter().flat_map(ConfigImpact::lines))
            .collect()
    }
}

/// Applies or validates the change, and prints the result.
///
/// # Errors
/// Returns a usage error (exit code 2) if there is nothing to change. Also fails if the cluster rejects the change.
pub async fn run(
    cluster: &mut Cluster,
    target: &ConfigTarget,
    change: &ConfigChangeArgs,
    mode: ApplyMode,
    style: Style,
) -> Result<(), CliError> {
    let result = alter(cluster, target, change, mode, &mut eprint).await?;
    print_result(style, &result, result.lines());
    Ok(())
}

/// Applies or validates the change, and passes each warning to `warn`.
///
/// # Errors
/// As [`run`].
pub async fn alter(
    cluster: &mut Cluster,
    target: &ConfigTarget,
    change: &ConfigChangeArgs,
    mode: ApplyMode,
    warn: &mut dyn FnMut(&str),
) -> Result<AlterResultView, CliError> {
    let configs = alterable_configs(change);
    if configs.is_empty() {
        return Err(CliError::usage(
            "nothing to change: specify KEY=VALUE, --delete, --append or --subtract",
        ));
    }
    let changes = configs.len();
    let validate_only = mode != ApplyMode::Apply;
    let mut client = client_for(cluster, target).await?;
    if mode == ApplyMode::Apply && change.may_delete_records() {
        send(&mut client, target, change, ApplyMode::ValidateOnly).await?;
        for line in deletion_notice(cluster, target, change).await {
            warn(&format!("warning: {line}"));
        }
    }
    send(&mut client, target, change, mode).await?;
    let warnings = warnings::collect(&mut client, target, &provided_values(change)).await;
    for warning in &warnings {
        warn(&warning.to_string());
    }
    let no_effect = warnings
        .into_iter()
        .filter(|item| item.kind == WarningKind::WithoutEffect);
    let without_effect = no_effect.map(|item| item.key).collect();
    let effect = match mode {
        ApplyMode::DryRun => Some(ConfigImpact::compute(cluster, target, change).await?),
        ApplyMode::Apply | ApplyMode::ValidateOnly => None,
    };
    Ok(AlterResultView {
        resource: target.to_string(),
        changes,
        validated_only: validate_only,
        without_effect,
        effect,
    })
}

async fn send(
    client: &mut Client,
    target: &ConfigTarget,
    change: &ConfigChangeArgs,
    mode: ApplyMode,
) -> Result<(), CliError> {
    let (resource_type, resource_name) = wire_resource(target);
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type,
            resource_name,
            configs: alterable_configs(change),
        }],
        validate_only: mode != ApplyMode::Apply,
        ..Default::default()
    };
    let (_, response) = client.call(1, &request).await?;
    let result = only_entry(&response.responses, &target.to_string())?;
    let reason = result.error_message.as_deref();
    let rejected = check_write_error(result.error_code, reason, &target.to_string());
    with_suggestion(rejected, target, change.keys())
}

/// The change goes ahead if the amount is unknown, because lowering the retention is how an operator frees a full disk.
async fn deletion_notice(
    cluster: &mut Cluster,
    target: &ConfigTarget,
    change: &ConfigChangeArgs,
) -> Vec<String> {
    match sizes::within_timeout(ConfigImpact::compute(cluster, target, change)).await {
        Ok(impact) => impact.deletion_lines(),
        Err(error) => vec![format!(
            "this change may delete records, and the amount is unknown: {error}"
        )],
    }
}

/// The keys and values that the change sets.
fn provided_values(change: &ConfigChangeArgs) -> Vec<(String, String)> {
    let mut provided = [change.set.clone(), change.append.clone()].concat();
    // Values that are removed from a list are not being set, so only their key matters.
    provided.extend(
        change
            .subtract
            .iter()
            .map(|(key, _)| (key.clone(), String::new())),
    );
    provided
}

fn alterable_configs(change: &ConfigChangeArgs) -> Vec<AlterableConfig> {
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    const APPEND: i8 = 2;
    const SUBTRACT: i8 = 3;
    let pair = |operation: i8| {
        move |(key, value): &(String, String)| AlterableConfig {
            name: key.clone(),
            config_operation: operation,
            value: Some(value.clone()),
        }
    };
    let delete = |key: &String| AlterableConfig {
        name: key.clone(),
        config_operation: DELETE,
        value: None,
    };
    let mut all: Vec<AlterableConfig> = change.set.iter().map(pair(SET)).collect();
    all.extend(change.delete.iter().map(delete));
    all.extend(change.append.iter().map(pair(APPEND)));
    all.extend(change.subtract.iter().map(pair(SUBTRACT)));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_kinds_map_to_wire_operations() {
        let pair = |key: &str| vec![(key.to_owned(), "v".to_owned())];
        let change = ConfigChangeArgs {
            set: pair("a"),
            delete: vec!["b".to_owned()],
            append: pair("c"),
            subtract: pair("d"),
        };
        let numbers: Vec<(String, i8, bool)> = alterable_configs(&change)
            .into_iter()
            .map(|item| (item.name, item.config_operation, item.value.is_some()))
            .collect();
        let expected = [("a", 0, true), ("b", 1, false), ("c", 2, true), ("d", 3, true)];
        assert_eq!(
            numbers,
            expected.map(|(key, number, value)| (key.to_owned(), number, value))
        );
    }
}
