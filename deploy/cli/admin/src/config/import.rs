//! `millrace config import`: converts the configuration of an Apache Kafka node.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use cli_io::config_files::{local_sources, read_argument};
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines, shell_quote};
use config::{ImportStatus, ImportedConfig, InitialTopic, import_kafka_config};
use host::{Disk as _, OsDisk, PathKind};
use serde_json::json;

use super::env_file;

/// Options of `config import`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("input").required(true).multiple(true))]
pub struct ImportArgs {
    /// Kafka's server.properties.
    #[arg(group = "input")]
    file: Option<PathBuf>,
    /// A JAAS file with KafkaServer sections.
    #[arg(long, value_name = "FILE", group = "input")]
    jaas: Option<PathBuf>,
    /// Read the KAFKA_* and KAFKA_CFG_* variables of this process; they override the file.
    #[arg(long, group = "input")]
    env: bool,
    /// Read those variables from a file with one NAME=VALUE per line.
    #[arg(long, value_name = "FILE", group = "input", conflicts_with = "env")]
    env_file: Option<PathBuf>,
    /// The directory for controller.properties and broker.properties.
    #[arg(long, value_name = "DIR", default_value = ".")]
    out: PathBuf,
    /// Replace those files if they exist.
    #[arg(long)]
    force: bool,
    /// Report on each key without writing the files.
    #[arg(long)]
    dry_run: bool,
}

/// Writes the files and reports each key.
///
/// # Errors
/// Returns a usage error (exit code 2) if an input cannot be read, and [`CliError::Negative`] if a node would not start.
pub fn run(args: &ImportArgs, style: Style) -> Result<(), CliError> {
    let imported = import(args)?;
    let paths: Vec<PathBuf> = imported
        .files
        .iter()
        .map(|(role, _)| args.out.join(format!("{}.properties", role.name())))
        .collect();
    let exists = |path: &&PathBuf| host::path_kind(path).is_ok_and(|kind| kind != PathKind::Missing);
    if let Some(path) = paths.iter().find(exists)
        && !args.force
    {
        let line = format!(
            "{} exists; choose another directory with --out, or use --force",
            path.display()
        );
        return Err(CliError::usage(line));
    }
    let failed = |path: &Path, error| CliError::at_path(path, &error);
    if args.dry_run {
        report(&imported, &[], style);
        for path in &paths {
            eprint(&format!("would write {}", path.display()));
        }
    } else {
        OsDisk
            .create_dir_all(&args.out)
            .map_err(|error| failed(&args.out, error))?;
        for (path, (_, text)) in paths.iter().zip(&imported.files) {
            host::publish_private_file(path, text.as_bytes()).map_err(|error| failed(path, error))?;
        }
        report(&imported, &paths, style);
    }
    let has_unsupported = imported
        .keys
        .iter()
        .any(|key| key.status == ImportStatus::Unsupported);
    if has_unsupported || !imported.problems.is_empty() {
        Err(CliError::Negative)
    } else {
        Ok(())
    }
}

fn import(args: &ImportArgs) -> Result<ImportedConfig, CliError> {
    let read = |path: &Option<PathBuf>| path.as_deref().map(read_argument).transpose();
    let env = match read(&args.env_file)? {
        Some(text) => {
            env_file::parse(&text).map_err(|reason| CliError::usage(format!("--env-file, {reason}")))?
        }
        None if args.env => host::env_vars(),
        None => Vec::new(),
    };
    let jaas_path = args.jaas.as_ref().and_then(|path| std::path::absolute(path).ok());
    let jaas_path = jaas_path.map(|path| path.display().to_string());
    let file = read(&args.file)?.unwrap_or_default();
    let jaas = read(&args.jaas)?;
    let imported = import_kafka_config(
        &file,
        local_sources(&env),
        jaas_path.as_deref().zip(jaas.as_deref()),
    );
    imported.map_err(|errors| CliError::Usage(errors.iter().map(ToString::to_string).collect()))
}

fn report(imported: &ImportedConfig, paths: &[PathBuf], style: Style) {
    let mut keys: Vec<_> = imported.keys.iter().collect();
    keys.sort_by_key(|key| key.status);
    let topic_notes = imported.topics.iter().map(topic_note);
    let notes: Vec<String> = imported.notes.iter().cloned().chain(topic_notes).collect();
    if style == Style::Json {
        let keys = keys
            .iter()
            .map(|imported| json!({ "key": imported.key, "status": status_name(imported.status), "note": imported.note }));
        let files: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
        return print_json(
            &json!({ "files": files, "keys": keys.collect::<Vec<_>>(), "notes": notes, "problems": imported.problems }),
        );
    }
    let rows: Vec<_> = keys
        .iter()
        .map(|imported| {
            vec![
                imported.key.clone(),
                status_name(imported.status).to_owned(),
                imported.note.clone(),
            ]
        })
        .collect();
    print_lines(table(&["key", "status", "note"], &rows));
    for note in notes {
        print(&format!("note: {note}"));
    }
    for problem in &imported.problems {
        print(&format!("correct this before you start the node: {problem}"));
    }
    for path in paths {
        print(&format!(
            "wrote {}; validate it with `millrace config check` where the node will run",
            path.display()
        ));
    }
}

/// A node's file cannot create topics.
fn topic_note(topic: &InitialTopic) -> String {
    let mut words = vec![format!("millrace topic create {}", shell_quote(&topic.name))];
    words.extend(topic.partitions.map(|count| format!("--partitions {count}")));
    words.extend(
        topic
            .replication_factor
            .map(|count| format!("--replication-factor {count}")),
    );
    words.extend(
        topic
            .cleanup_policy
            .iter()
            .map(|policy| format!("--config cleanup.policy={}", shell_quote(policy))),
    );
    format!(
        "for KAFKA_CREATE_TOPICS, run `{}` once the cluster has started",
        words.join(" ")
    )
}

const fn status_name(status: ImportStatus) -> &'static str {
    match status {
        ImportStatus::Served => "served",
        ImportStatus::WithoutEffect => "without effect",
        ImportStatus::Removed => "removed in Kafka 4.0",
        ImportStatus::VendorSpecific => "vendor-specific",
        ImportStatus::Unsupported => "unsupported",
    }
}
