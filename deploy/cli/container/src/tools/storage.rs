//! `kafka-storage`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use cli_admin::features::parse_feature_arg;
use cli_io::error::CliError;
use cli_io::terminal::print;
use host::{Entropy as _, OsEntropy};
use ids::Uuid;
use metadata::feature::METADATA_VERSION;

use super::features::parse_release;
use crate::pending_format::PendingFormat;

/// Options of `kafka-storage`.
#[derive(Args)]
pub struct StorageArgs {
    #[command(subcommand)]
    action: StorageAction,
}

#[derive(Subcommand)]
enum StorageAction {
    RandomUuid,
    /// Keeps the cluster ID, the users and the feature levels for the next start in this container, which formats the directories.
    Format {
        #[arg(long, short = 't', allow_hyphen_values = true)]
        cluster_id: String,
        #[arg(long, short = 'S')]
        add_scram: Vec<String>,
        #[arg(long, short, value_parser = parse_release)]
        release_version: Option<i16>,
        #[arg(long, short, value_name = "NAME=LEVEL", value_parser = parse_feature_arg)]
        feature: Vec<(String, i16)>,
        /// Has no effect.
        #[arg(long, short)]
        config: Option<PathBuf>,
        /// Has no effect.
        #[arg(long, short = 'g', aliases = ["standalone", "no-initial-controllers"], action = clap::ArgAction::Count)]
        ignore_formatted: u8,
    },
}

/// Runs `kafka-storage`.
pub fn run(args: StorageArgs) -> Result<(), CliError> {
    match args.action {
        StorageAction::RandomUuid => {
            let random_bits = || u128::from(OsEntropy.next_u64()) << 64 | u128::from(OsEntropy.next_u64());
            print(&Uuid::generate(random_bits).to_string());
        }
        StorageAction::Format {
            cluster_id,
            add_scram,
            release_version,
            feature,
            ..
        } => {
            let mut pending = PendingFormat::load()?;
            pending.cluster_id = Some(cluster_id);
            pending.scram_credentials.extend(add_scram);
            pending
                .feature_levels
                .extend(release_version.map(|level| (METADATA_VERSION.to_owned(), level)));
            pending.feature_levels.extend(feature);
            pending.store()?;
            print("The next start in this container formats any empty directory.");
        }
    }
    Ok(())
}
