//! `millrace metadata backup`: `fetch` gets the metadata from the active controller, and `destination` stores it.

mod destination;
mod fetch;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_client::controllers;
use cli_client::options::ControllerArgs;
use cli_client::quorum::Quorum;
use cli_io::address::Address;
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, pluralize};
use cli_io::terminal::{Style, eprint, eprint_json, print_dry_run, print_json, print_lines};
use futures::future::join_all;
use grpc::v1::RecordBackupRequest;
use grpc::v1::backups_client::BackupsClient;
use serde::Serialize;

use super::backup_file::BackupSummary;
use destination::{Destination, Stored};

const NOTIFY_TIMEOUT: Duration = Duration::from_secs(3);

/// Options of `backup`.
#[derive(Debug, Args)]
pub struct BackupArgs {
    /// The file to write, a directory for files with time-stamped names, or - for standard output.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    cluster: ControllerArgs,
    /// When FILE is a directory: keep the newest N backups of this cluster there, and delete the older ones.
    #[arg(long, value_name = "N")]
    keep: Option<NonZeroUsize>,
    /// Maximum time to wait for an active controller.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = parse_duration)]
    timeout: Duration,
    /// Fetch the metadata, and show which files would be written and deleted.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    stored: Stored,
    #[serde(flatten)]
    backup: BackupSummary,
}

/// Takes a backup.
///
/// # Errors
/// Fails if no controller is active, or the file cannot be written.
pub async fn run(args: &BackupArgs, style: Style) -> Result<(), CliError> {
    let destination = Destination::new(&args.file, args.keep)?;
    let (backup, quorum) = fetch::fetch_backup(&args.cluster, args.timeout).await?;
    if args.dry_run {
        print_dry_run(&destination.preview(&backup)?, style);
        return Ok(());
    }
    let report = Report {
        stored: destination.store(&backup)?,
        backup: BackupSummary::new(&backup, backup.image().ok().as_ref()),
    };
    notify_controllers(&quorum, &backup.cluster_id).await;
    match (style, destination == Destination::Stdout) {
        (Style::Json, false) => print_json(&report),
        (Style::Json, true) => eprint_json(&serde_json::json!(report)),
        (Style::Text, false) => print_lines(describe(&report)),
        (Style::Text, true) => describe(&report).iter().for_each(|line| eprint(line)),
    }
    Ok(())
}

/// Lets `millrace cluster check` know of the backup. The backup is complete without this, and the check reports a backup
/// that no controller knows of as missing, so failures are ignored.
async fn notify_controllers(quorum: &Quorum, cluster_id: &str) {
    let notify = |(address, _): &(Address, _)| {
        let address = address.clone();
        let cluster_id = cluster_id.to_owned();
        let send = async |channel| {
            let request = RecordBackupRequest { cluster_id };
            BackupsClient::new(channel).record_backup(request).await
        };
        async move { controllers::call(&address, quorum.conn_config.clone(), NOTIFY_TIMEOUT, send).await }
    };
    join_all(quorum.members.iter().map(notify)).await;
}

fn describe(Report { stored, backup }: &Report) -> Vec<String> {
    let mut lines = vec![
        format!("Backed up {}.", backup.origin()),
        format!(
            "Wrote {} to {}: {}.",
            format_bytes(stored.size_bytes),
            stored.file.as_deref().unwrap_or("standard output"),
            backup.contents()
        ),
    ];
    if !stored.deleted.is_empty() {
        lines.push(format!(
            "Deleted {}.",
            pluralize(stored.deleted.len(), "older backup")
        ));
    }
    if !stored.not_superseded.is_empty() {
        lines.push(format!(
            "Kept {} that this one does not supersede (unreadable, newer, or of another cluster), such as {}.",
            pluralize(stored.not_superseded.len(), "backup"),
            stored.not_superseded[0]
        ));
    }
    lines
}
