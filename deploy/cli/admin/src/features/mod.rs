//! `millrace features`: manages the cluster's feature levels. An upgrade is a rolling restart followed by a separate
//! finalisation step.

mod affected_clients;
mod groups;
mod min_isr;
mod what_if;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use cli_client::client::Client;
use cli_client::describe::api_versions_request;
use cli_client::errors::{check_error, check_write_error};
use cli_client::options::{ControllerArgs, parse_key_value};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use metadata::feature::{ELIGIBLE_LEADER_REPLICAS, format_level, parse_level, supported_features};
use serde_json::json;
use wire::messages::update_features::FeatureUpdateKey;
use wire::messages::{ApiVersionsResponse, UpdateFeaturesRequest};

/// Kafka's codes for the upgrade type.
pub const UPGRADE: i8 = 1;
pub const SAFE_DOWNGRADE: i8 = 2;
pub const UNSAFE_DOWNGRADE: i8 = 3;

/// Feature subcommands.
#[derive(Debug, Subcommand)]
pub enum FeaturesCommand {
    /// Show the finalised feature levels, and the range that the contacted node supports.
    Describe(ControllerArgs),
    /// Finalise higher feature levels atomically. Older releases cannot rejoin the cluster afterwards.
    Upgrade(UpgradeArgs),
    /// Lower feature levels atomically. If metadata would be lost or groups need the level, the command fails
    /// and lists them.
    Downgrade(DowngradeArgs),
}

/// Options of `upgrade`.
#[derive(Debug, Args)]
pub struct UpgradeArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// A feature and its level, such as metadata.version=4.3; may be repeated. By default, every feature is raised to
    /// its latest level.
    #[arg(long = "feature", value_name = "NAME=LEVEL", value_parser = parse_feature_arg)]
    levels: Vec<(String, i16)>,
    /// Change nothing: simulate the upgrade and a downgrade on the live metadata, and show which nodes block it and
    /// what cannot be undone. Exits with code 3 if a node blocks it.
    #[arg(long)]
    what_if: bool,
    /// Validate the change without applying it.
    #[arg(long, conflicts_with = "what_if")]
    dry_run: bool,
}

/// Options of `downgrade`.
#[derive(Debug, Args)]
pub struct DowngradeArgs {
    #[command(flatten)]
    at: ControllerArgs,
    /// A feature and its level, such as millrace.version=0; may be repeated.
    #[arg(long = "feature", value_name = "NAME=LEVEL", value_parser = parse_feature_arg, required = true)]
    levels: Vec<(String, i16)>,
    /// Delete metadata that the lower level cannot represent, and lower the feature of a group type even if their
    /// groups exist.
    #[arg(long = "unsafe")]
    is_unsafe: bool,
    /// Validate the change without applying it, and show what blocks it.
    #[arg(long, visible_alias = "what-if")]
    dry_run: bool,
}

/// Parses `NAME=LEVEL`.
///
/// # Errors
/// This release has no such level.
pub fn parse_feature_arg(text: &str) -> Result<(String, i16), String> {
    let (name, level) = parse_key_value(text)?;
    parse_level(&name, &level).map(|level| (name, level))
}

/// Runs a `features` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub fn run(command: &FeaturesCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &FeaturesCommand, style: Style) -> Result<(), CliError> {
    match command {
        FeaturesCommand::Describe(at) => describe(at, style).await,
        FeaturesCommand::Upgrade(args) => {
            let latest = || {
                supported_features()
                    .into_iter()
                    .map(|(name, levels)| (name, levels.max))
                    .collect()
            };
            let levels = if args.levels.is_empty() {
                latest()
            } else {
                args.levels.clone()
            };
            if args.what_if {
                what_if::run(&args.at, &dedup_levels(&levels)?, style).await
            } else {
                update(&args.at, &dedup_levels(&levels)?, UPGRADE, args.dry_run, style).await
            }
        }
        FeaturesCommand::Downgrade(args) => {
            let kind = if args.is_unsafe {
                UNSAFE_DOWNGRADE
            } else {
                SAFE_DOWNGRADE
            };
            update(&args.at, &dedup_levels(&args.levels)?, kind, args.dry_run, style).await
        }
    }
}

/// Returns the levels by name.
///
/// # Errors
/// A feature has two levels.
pub fn dedup_levels(levels: &[(String, i16)]) -> Result<BTreeMap<&str, i16>, CliError> {
    let mut by_name = BTreeMap::new();
    for (name, level) in levels {
        if by_name
            .insert(name.as_str(), *level)
            .is_some_and(|other| other != *level)
        {
            return Err(CliError::usage(format!(
                "{name} is specified twice with different levels"
            )));
        }
    }
    Ok(by_name)
}

/// Returns the supported and the finalised levels.
///
/// # Errors
/// The node does not respond.
pub async fn query_levels(client: &mut Client) -> Result<ApiVersionsResponse, CliError> {
    let request = api_versions_request();
    let (_, response) = client.call(4, &request).await?;
    check_error(response.error_code, None, "cannot read the feature levels").map(|()| response)
}

/// Returns 0 for a feature that is not finalised.
pub fn finalized_level(response: &ApiVersionsResponse, name: &str) -> i16 {
    let found = response
        .finalized_features
        .iter()
        .find(|feature| feature.name == name);
    found.map_or(0, |feature| feature.max_version_level)
}

async fn describe(at: &ControllerArgs, style: Style) -> Result<(), CliError> {
    let response = query_levels(&mut at.admin_client().await?).await?;
    let features = response.supported_features.iter().map(|feature| {
        (
            &feature.name,
            [
                finalized_level(&response, &feature.name),
                feature.min_version,
                feature.max_version,
            ],
        )
    });
    let row = |(name, levels): (&String, [i16; 3])| {
        std::iter::once(name.clone())
            .chain(levels.map(|level| format_level(name, level)))
            .collect()
    };
    match style {
        Style::Json => print_json(&features.map(|(name, [level, min, max])| json!({ "feature": name, "level": level, "min": min, "max": max })).collect::<Vec<_>>()),
        Style::Text => print_lines(table(&["feature", "finalised", "min", "max"], &features.map(row).collect::<Vec<_>>())),
    }
    Ok(())
}

/// Rejects a safe downgrade that groups block, and warns about an unsafe one.
async fn check_groups(
    client: &Client,
    feature: &groups::GroupFeature,
    upgrade_type: i8,
) -> Result<(), CliError> {
    // The controller rejects an upgrade to a lower level, with a better message.
    if upgrade_type == UPGRADE {
        return Ok(());
    }
    // These are the addresses at which this cluster has just responded, which the default bootstrap address may not be.
    let blockers = groups::find_blockers(client.conn_config(), feature).await;
    if upgrade_type == SAFE_DOWNGRADE && !blockers.is_empty() {
        return Err(groups::rejection(feature, &blockers));
    }
    blockers
        .iter()
        .for_each(|blocker| eprint(&format!("warning: {}", blocker.problem)));
    Ok(())
}

fn describe_change(name: &str, (from, to): (i16, i16), verb: &str) -> String {
    if from == to {
        format!("{name} stays at {}", format_level(name, to))
    } else {
        format!(
            "{name} {verb} from {} to {}",
            format_level(name, from),
            format_level(name, to)
        )
    }
}

/// Changes the levels of `before`, or only validates that.
///
/// # Errors
/// Groups need a level, or the controller rejects the change.
pub async fn send_update(
    client: &mut Client,
    before: &ApiVersionsResponse,
    levels: &BTreeMap<&str, i16>,
    upgrade_type: i8,
    validate_only: bool,
) -> Result<(), CliError> {
    for feature in &groups::FEATURES {
        if levels.get(feature.name) == Some(&0) && finalized_level(before, feature.name) > 0 {
            check_groups(client, feature, upgrade_type).await?;
        }
    }
    let update = |(name, level): (&&str, &i16)| FeatureUpdateKey {
        feature: (*name).to_owned(),
        max_version_level: *level,
        upgrade_type,
        ..Default::default()
    };
    let request = UpdateFeaturesRequest {
        feature_updates: levels.iter().map(update).collect(),
        validate_only,
        ..Default::default()
    };
    let (_, response) = client.call(2, &request).await?;
    check_write_error(response.error_code, response.error_message.as_deref(), "features")
}

async fn update(
    at: &ControllerArgs,
    levels: &BTreeMap<&str, i16>,
    upgrade_type: i8,
    validate_only: bool,
    style: Style,
) -> Result<(), CliError> {
    let mut client = at.admin_client().await?;
    let before = query_levels(&mut client).await?;
    let requested = levels.get(ELIGIBLE_LEADER_REPLICAS);
    let enables_elr = requested.is_some_and(|to| finalized_level(&before, ELIGIBLE_LEADER_REPLICAS) < *to);
    // The caller may be authorized to alter the cluster but not to read its configuration.
    let read_min_isr = async |client: &mut Client| {
        if enables_elr && !validate_only {
            min_isr::cluster_wide(client).await.ok().flatten()
        } else {
            None
        }
    };
    let min_isr_before = read_min_isr(&mut client).await;
    send_update(&mut client, &before, levels, upgrade_type, validate_only).await?;
    let min_isr_after = read_min_isr(&mut client).await;
    let changes = levels
        .iter()
        .map(|(name, to)| (*name, finalized_level(&before, name), *to));
    if style == Style::Json {
        let to_json = |(name, from, to): (&str, i16, i16)| {
            let mut change =
                json!({ "feature": name, "from": from, "to": to, "validated_only": validate_only });
            if name == ELIGIBLE_LEADER_REPLICAS && min_isr_after.is_some() {
                change["min_insync_replicas"] = json!(min_isr_after);
            }
            change
        };
        print_json(&changes.map(to_json).collect::<Vec<_>>());
        return Ok(());
    }
    let verb = if validate_only { "would go" } else { "went" };
    changes.for_each(|(name, from, to)| print(&describe_change(name, (from, to), verb)));
    match (enables_elr, validate_only) {
        (true, true) => print(&min_isr::describe_dry_run()),
        (true, false) => print(&min_isr::describe_change(min_isr_before, min_isr_after)),
        (false, _) => {}
    }
    Ok(())
}
