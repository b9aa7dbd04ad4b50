//! `millrace schema export` and `import`.
//!
//! An export has a line of JSON for each record of `_schemas` that is in effect, and ends with their count, so that a file which
//! was cut off is noticed.

use std::path::{Path, PathBuf};

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print, print_json, print_verbatim};
use schema_formats::json::Json;
use serde::Deserialize;
use serde_json::json;

use super::skip_ids;

const FILE_BYTES_MAX: u64 = 2 << 30;
/// A request ends with the line that reaches this size. An existing topic may take no larger batch than 1 MB.
const REQUEST_BYTES: usize = 512 << 10;
const EXPORT_ATTEMPTS: usize = 10;

/// Options of `schema import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The output of `millrace schema export`; - reads standard input.
    file: PathBuf,
    /// Check the file against the registry, without changing anything.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Deserialize)]
struct ExportPage {
    revision: u64,
    lines: Vec<String>,
}

#[derive(Deserialize)]
struct Imported {
    schemas: usize,
}

/// Prints the registry as it was at one moment.
pub async fn export(at: &BootstrapArgs) -> Result<(), CliError> {
    let mut client = Client::connect(&at.conn_config()?).await?;
    for _ in 0..EXPORT_ATTEMPTS {
        if let Some(lines) = read_all(&mut Registry(&mut client)).await? {
            lines.iter().for_each(|line| print_verbatim(line));
            print_verbatim(&json!({ "records": lines.len() }).to_string());
            return Ok(());
        }
    }
    Err(CliError::Failed(
        "the registry keeps changing; stop that with `millrace schema mode --set READONLY_OVERRIDE`"
            .to_owned(),
    ))
}

/// Returns `None` if the registry has changed meanwhile.
async fn read_all(registry: &mut Registry<'_>) -> Result<Option<Vec<String>>, CliError> {
    let mut lines = Vec::new();
    let mut revision = None;
    loop {
        let page: ExportPage = registry
            .get(&format!("/millrace/records?offset={}", lines.len()))
            .await?;
        if *revision.get_or_insert(page.revision) != page.revision {
            return Ok(None);
        }
        if page.lines.is_empty() {
            return Ok(Some(lines));
        }
        lines.extend(page.lines);
    }
}

/// Checks the whole file against the registry, and then adds what that lacks.
pub async fn import(args: &ImportArgs, style: Style) -> Result<(), CliError> {
    let requests = read_file(&args.file).map_err(|reason| CliError::invalid_file(&args.file, reason))?;
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let mut registry = Registry(&mut client);
    let checked = send_all(&mut registry, &requests, true).await;
    let mut added = checked.map_err(|error| CliError::Failed(format!("{error}; nothing was imported")))?;
    let mut next_id = None;
    if !args.dry_run {
        let incomplete = |error| {
            CliError::Failed(format!(
                "{error}; a part may be imported, so run the command again"
            ))
        };
        added = send_all(&mut registry, &requests, false)
            .await
            .map_err(incomplete)?;
        // The lost registry may have given out IDs after the export.
        let skipped = skip_ids::skip(&mut registry, "onlyIfWaiting=true").await;
        next_id = skipped
            .map_err(incomplete)?
            .filter(|outcome| outcome.skipped)
            .map(|outcome| outcome.next_id);
    }
    match style {
        Style::Json => {
            print_json(&json!({ "versions": added, "applied": !args.dry_run, "next_id": next_id }))
        }
        Style::Text => {
            let verb = if args.dry_run { "would be added" } else { "added" };
            print(&format!("{} {verb}", pluralize(added, "version")));
            if let Some(id) = next_id {
                print(&format!("schemas can be registered again, with IDs from {id} on"));
            }
        }
    }
    Ok(())
}

async fn send_all(
    registry: &mut Registry<'_>,
    requests: &[Vec<Json>],
    is_dry_run: bool,
) -> Result<usize, CliError> {
    let mut progress = WaitReporter::start();
    let mut added = 0;
    for (index, records) in requests.iter().enumerate() {
        progress.maybe_report(&format!(
            "{} part {} of {}",
            if is_dry_run { "checking" } else { "importing" },
            index + 1,
            requests.len()
        ));
        added += registry
            .send::<Imported>("POST", &format!("/millrace/records?dryRun={is_dry_run}"), records)
            .await?
            .schemas;
    }
    Ok(added)
}

/// Returns the records, divided into requests.
fn read_file(path: &Path) -> Result<Vec<Vec<Json>>, String> {
    let path = if path == Path::new("-") {
        Path::new("/dev/stdin")
    } else {
        path
    };
    let text = host::read_text_file(path, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
    let mut records = Vec::new();
    let mut unconfirmed = 0;
    let mut has_count = false;
    for (number, line) in (1..).zip(text.split(['\n', '\r']).filter(|line| !line.trim().is_empty())) {
        let record = Json::parse(line).map_err(|reason| format!("record {number}: {reason}"))?;
        has_count = record
            .get("records")
            .and_then(Json::as_number)
            .is_some_and(|count| count.as_u64() == Some(unconfirmed));
        if has_count {
            unconfirmed = 0;
            continue;
        }
        if record.get("key").is_none() || record.get("value").is_none() {
            return Err(format!(
                "record {number} is not from `millrace schema export`, or records before it are missing"
            ));
        }
        unconfirmed += 1;
        records.push((record, line.len()));
    }
    if has_count {
        Ok(into_requests(records))
    } else {
        Err("the export is incomplete: its last line must have the count of its records".to_owned())
    }
}

/// Divides records with their sizes. The modes go last, because a read-only mode rejects the requests after it.
fn into_requests(records: Vec<(Json, usize)>) -> Vec<Vec<Json>> {
    let is_mode =
        |record: &Json| record.get("key").and_then(|key| key.get("keytype")?.as_str()) == Some("MODE");
    let (modes, others): (Vec<_>, Vec<_>) = records.into_iter().partition(|(record, _)| is_mode(record));
    let mut requests: Vec<Vec<Json>> = Vec::new();
    let mut size = REQUEST_BYTES;
    for (record, record_size) in others.into_iter().chain(modes) {
        if size + record_size > REQUEST_BYTES {
            requests.push(Vec::new());
            size = 0;
        }
        size += record_size;
        requests
            .last_mut()
            .expect("the first record starts a request")
            .push(record);
    }
    requests
}
