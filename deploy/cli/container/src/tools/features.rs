//! `kafka-features`.

use clap::{ArgGroup, Args, Subcommand};
use cli_admin::features::{
    SAFE_DOWNGRADE, UNSAFE_DOWNGRADE, UPGRADE, dedup_levels, finalized_level, parse_feature_arg,
    query_levels, send_update,
};
use cli_io::error::CliError;
use cli_io::terminal::print;
use metadata::feature::{METADATA_VERSION, MILLRACE_VERSION, bootstrap_records, format_level, parse_level};
use metadata::record::Record;
use wire::messages::ApiVersionsResponse;

use super::connection::AnyConnection;

/// Options of `kafka-features`.
#[derive(Args)]
pub struct FeaturesArgs {
    #[command(flatten)]
    connection: AnyConnection,
    #[arg(long, global = true)]
    dry_run: bool,
    #[arg(long = "unsafe", global = true)]
    is_unsafe: bool,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    Describe,
    Upgrade(Levels),
    Downgrade(Levels),
    Disable {
        #[arg(long, required = true)]
        feature: Vec<String>,
    },
}

#[derive(Args)]
#[command(group = ArgGroup::new("levels").args(["release_version", "metadata", "feature"]).required(true).multiple(true))]
struct Levels {
    #[arg(long, value_parser = parse_release, conflicts_with_all = ["metadata", "feature"])]
    release_version: Option<i16>,
    #[arg(long, value_parser = parse_release)]
    metadata: Option<i16>,
    #[arg(long, value_name = "NAME=LEVEL", value_parser = parse_feature_arg)]
    feature: Vec<(String, i16)>,
}

/// Parses a `metadata.version`, such as 4.4 or 4.4-IV2.
pub fn parse_release(text: &str) -> Result<i16, String> {
    parse_level(METADATA_VERSION, text)
}

impl Levels {
    fn explicit(&self) -> Vec<(String, i16)> {
        let metadata = self.metadata.map(|level| (METADATA_VERSION.to_owned(), level));
        self.feature.iter().cloned().chain(metadata).collect()
    }
}

/// Runs `kafka-features`.
pub async fn run(args: FeaturesArgs) -> Result<(), CliError> {
    let mut client = args.connection.connect_to_active().await?;
    let before = query_levels(&mut client).await?;
    let downgrade = if args.is_unsafe {
        UNSAFE_DOWNGRADE
    } else {
        SAFE_DOWNGRADE
    };
    let (levels, upgrade_type) = match &args.action {
        Action::Describe => {
            describe(&before);
            return Ok(());
        }
        Action::Upgrade(levels) => {
            let mut all = release_levels(levels.release_version, &before);
            all.retain(|(_, level)| *level > 0);
            ([all, levels.explicit()].concat(), UPGRADE)
        }
        Action::Downgrade(levels) => {
            let mut all = release_levels(levels.release_version, &before);
            all.retain(|(name, level)| *level <= finalized_level(&before, name));
            ([all, levels.explicit()].concat(), downgrade)
        }
        Action::Disable { feature } => (feature.iter().map(|name| (name.clone(), 0)).collect(), downgrade),
    };
    let levels = dedup_levels(&levels)?;
    send_update(&mut client, &before, &levels, upgrade_type, args.dry_run).await?;
    let verb = if args.dry_run { "can be" } else { "was" };
    for (name, level) in levels {
        print(&match args.action {
            Action::Upgrade(_) => format!("{name} {verb} upgraded to {level}."),
            Action::Downgrade(_) => format!("{name} {verb} downgraded to {level}."),
            _ => format!("{name} {verb} disabled."),
        });
    }
    Ok(())
}

/// Returns the levels of a new cluster of Kafka's release. Those releases do not define `millrace.version`.
fn release_levels(release: Option<i16>, cluster: &ApiVersionsResponse) -> Vec<(String, i16)> {
    let Some(release) = release else {
        return Vec::new();
    };
    let records = bootstrap_records(1, &[(METADATA_VERSION.to_owned(), release)]);
    let level_of = |feature: &String| {
        records.iter().find_map(|record| match record {
            Record::FeatureLevelSet { name, level } if name == feature => Some(*level),
            _ => None,
        })
    };
    let names = cluster.supported_features.iter().map(|feature| &feature.name);
    let names =
        names.filter(|name| *name != MILLRACE_VERSION && metadata::feature::supported_range(name).is_some());
    names
        .map(|name| (name.clone(), level_of(name).unwrap_or(0)))
        .collect()
}

fn describe(cluster: &ApiVersionsResponse) {
    let mut features = Vec::from_iter(&cluster.supported_features);
    features.sort_by_key(|feature| &feature.name);
    for feature in features {
        let name = &feature.name;
        print(&format!(
            "Feature: {name:40}  SupportedMinVersion: {:15}  SupportedMaxVersion: {:15}  FinalizedVersionLevel: {:15}  Epoch: {}",
            format_level(name, feature.min_version),
            format_level(name, feature.max_version),
            format_level(name, finalized_level(cluster, name)),
            cluster.finalized_features_epoch
        ));
    }
}
