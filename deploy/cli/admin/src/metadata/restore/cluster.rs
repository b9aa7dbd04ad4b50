//! `millrace cluster restore`: restores a cluster from the newest metadata copy in its object store.
//!
//! This module must not write to the store. The brokers seal and replay the WALs themselves.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print};

use super::{RestoreOptions, restore, store_copy};
use crate::store::open::StoreConfigArgs;

/// Options of `cluster restore`.
#[derive(Debug, Args)]
pub struct ClusterRestoreArgs {
    /// A broker's configuration file, whose object.store.* keys name the store. MILLRACE_CONF_* variables override it.
    #[arg(long, value_name = "FILE", requires = "controllers")]
    store_config: PathBuf,
    /// Time to watch the store for writes of the old cluster.
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = parse_duration)]
    observe: Duration,
    #[command(flatten)]
    options: RestoreOptions,
}

/// Shows the plan of a restore, and executes it if requested.
///
/// # Errors
/// Fails if the store has no usable copy, a cluster still writes to it, or the restore fails.
pub async fn run(args: &ClusterRestoreArgs, style: Style) -> Result<(), CliError> {
    let store_config = Some(args.store_config.clone());
    let store = StoreConfigArgs { store_config }.open()?;
    let copy = store_copy::download(&store, async { tokio::time::sleep(args.observe).await }).await?;
    restore(&args.options, Some(copy), style).await?;
    if style == Style::Text {
        print(if args.options.execute {
            "Diskless partitions get leaders once every registered broker has started. Remove a broker that will not \
                 return with `millrace broker drain ID`, and check the cluster with `millrace status`."
        } else {
            "An idle cluster writes nothing to the store, so make sure that every old node has stopped. Then add \
                 --execute, and start the brokers once the controllers are restored."
        });
    }
    Ok(())
}
