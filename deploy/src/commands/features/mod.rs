//! `millrace features`: the levels that a cluster runs at. A release is rolled first, and finalised in a step of its own.

mod what_if;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use metadata::feature::{format_level, parse_level, supported_features};
use serde_json::json;
use wire::messages::update_features::FeatureUpdateKey;
use wire::messages::{ApiVersionsRequest, ApiVersionsResponse, UpdateFeaturesRequest};

use super::options::{AtControllers, Bootstrap, pair};
use crate::cluster::client::Client;
use crate::cluster::refusal::{refuse, refuse_change};
use crate::outcome::Failure;
use crate::terminal::table::table;
use crate::terminal::{Style, say, say_json};

/// Kafka's numbers of the types of an update.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

/// What to do with feature levels.
#[derive(Debug, Subcommand)]
pub enum FeaturesCommand {
    /// Show the finalised levels, and those that the broker which is asked can run.
    Describe(Bootstrap),
    /// Finalise higher levels, all or none; older releases cannot come back afterwards.
    Upgrade(UpgradeArgs),
    /// Lower levels, all or none; it is refused with what would be lost.
    Downgrade(DowngradeArgs),
}

/// Options of `upgrade`.
#[derive(Debug, Args)]
pub struct UpgradeArgs {
    #[command(flatten)]
    at: AtControllers,
    /// Such as metadata.version=4.3; may be repeated. Left out, every feature goes to its newest level.
    #[arg(long = "feature", value_name = "NAME=LEVEL", value_parser = level)]
    levels: Vec<(String, i16)>,
    /// Change nothing: try it on the live metadata and back, and show who blocks it and what could not be undone. Exit code 3
    /// while somebody blocks it.
    #[arg(long)]
    what_if: bool,
    /// Only ask whether it would be taken.
    #[arg(long, conflicts_with = "what_if")]
    dry_run: bool,
}

/// Options of `downgrade`.
#[derive(Debug, Args)]
pub struct DowngradeArgs {
    #[command(flatten)]
    at: Bootstrap,
    /// Such as millrace.version=0; may be repeated.
    #[arg(long = "feature", value_name = "NAME=LEVEL", value_parser = level, required = true)]
    levels: Vec<(String, i16)>,
    /// Remove from the metadata what the lower level cannot say.
    #[arg(long = "unsafe")]
    is_unsafe: bool,
    /// Only ask whether it would be taken.
    #[arg(long)]
    dry_run: bool,
}

fn level(text: &str) -> Result<(String, i16), String> {
    let (name, level) = pair(text)?;
    parse_level(&name, &level).map(|level| (name, level))
}

/// Carries out a command on feature levels.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn run(command: &FeaturesCommand, style: Style) -> Result<(), Failure> {
    match command {
        FeaturesCommand::Describe(at) => describe(at, style).await,
        FeaturesCommand::Upgrade(args) => {
            let newest = || {
                supported_features()
                    .into_iter()
                    .map(|(name, levels)| (name, levels.max))
                    .collect()
            };
            let levels = if args.levels.is_empty() {
                newest()
            } else {
                args.levels.clone()
            };
            match args.what_if {
                true => what_if::run(&args.at.quorum().await?, &once_each(&levels)?, style).await,
                false => {
                    update(
                        &args.at.bootstrap,
                        &once_each(&levels)?,
                        UPGRADE,
                        args.dry_run,
                        style,
                    )
                    .await
                }
            }
        }
        FeaturesCommand::Downgrade(args) => {
            let kind = if args.is_unsafe {
                UNSAFE_DOWNGRADE
            } else {
                SAFE_DOWNGRADE
            };
            update(&args.at, &once_each(&args.levels)?, kind, args.dry_run, style).await
        }
    }
}

fn once_each(levels: &[(String, i16)]) -> Result<BTreeMap<&str, i16>, Failure> {
    let mut by_name = BTreeMap::new();
    for (name, level) in levels {
        if by_name
            .insert(name.as_str(), *level)
            .is_some_and(|other| other != *level)
        {
            return Err(Failure::Usage(vec![format!("{name} is given two levels")]));
        }
    }
    Ok(by_name)
}

async fn levels_of(client: &mut Client) -> Result<ApiVersionsResponse, Failure> {
    let question = ApiVersionsRequest {
        client_software_name: "millrace".to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        ..Default::default()
    };
    let (_, answer) = client.ask(4, &question).await?;
    refuse(answer.error_code, None, "the feature levels").map(|()| answer)
}

fn finalised(told: &ApiVersionsResponse, name: &str) -> i16 {
    let found = told.finalized_features.iter().find(|it| it.name == name);
    found.map_or(0, |it| it.max_version_level)
}

async fn describe(at: &Bootstrap, style: Style) -> Result<(), Failure> {
    let told = levels_of(&mut Client::connect(&at.access()?).await?).await?;
    let features = told.supported_features.iter().map(|it| {
        (
            &it.name,
            [finalised(&told, &it.name), it.min_version, it.max_version],
        )
    });
    let row = |(name, levels): (&String, [i16; 3])| {
        std::iter::once(name.clone())
            .chain(levels.map(|level| format_level(name, level)))
            .collect()
    };
    match style {
        Style::Json => say_json(&features.map(|(name, [level, min, max])| json!({ "feature": name, "level": level, "min": min, "max": max })).collect::<Vec<_>>()),
        Style::Text => table(&["feature", "finalised", "min", "max"], &features.map(row).collect::<Vec<_>>()).iter().for_each(|line| say(line)),
    }
    Ok(())
}

async fn update(
    at: &Bootstrap,
    levels: &BTreeMap<&str, i16>,
    upgrade_type: i8,
    validate_only: bool,
    style: Style,
) -> Result<(), Failure> {
    let mut client = Client::connect(&at.access()?).await?;
    let before = levels_of(&mut client).await?;
    let update = |(name, level): (&&str, &i16)| FeatureUpdateKey {
        feature: (*name).to_owned(),
        max_version_level: *level,
        upgrade_type,
        ..Default::default()
    };
    let question = UpdateFeaturesRequest {
        feature_updates: levels.iter().map(update).collect(),
        validate_only,
        ..Default::default()
    };
    let (_, answer) = client.ask(2, &question).await?;
    refuse_change(answer.error_code, answer.error_message.as_deref(), "features")?;
    let changes = levels
        .iter()
        .map(|(name, to)| (*name, finalised(&before, name), *to));
    let goes = if validate_only { "would go" } else { "went" };
    match style {
        Style::Json => say_json(&changes.map(|(name, from, to)| json!({ "feature": name, "from": from, "to": to, "validated_only": validate_only })).collect::<Vec<_>>()),
        Style::Text => changes.for_each(|(name, from, to)| {
            say(&match from == to {
                true => format!("{name} stays at {}", format_level(name, to)),
                false => format!("{name} {goes} from {} to {}", format_level(name, from), format_level(name, to)),
            });
        }),
    }
    Ok(())
}
