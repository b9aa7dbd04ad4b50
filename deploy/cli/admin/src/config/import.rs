//! `millrace config import`: converts the configuration of an Apache Kafka node.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, print, print_json};
use host::{Disk as _, OsDisk, PathKind};
use metadata::config::{ImportStatus, ImportedConfig, import_kafka_config};
use serde_json::json;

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
}

/// Writes the files and reports each key.
///
/// # Errors
/// Returns a usage error (exit code 2) if an input cannot be read, and [`CliError::Negative`] if a key is unsupported.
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
        return Err(CliError::Usage(vec![line]));
    }
    let failed = |path: &Path, error| CliError::io(&path.display().to_string(), &error);
    OsDisk
        .create_dir_all(&args.out)
        .map_err(|error| failed(&args.out, error))?;
    for (path, (_, text)) in paths.iter().zip(&imported.files) {
        host::publish_private_file(path, text.as_bytes()).map_err(|error| failed(path, error))?;
    }
    report(&imported, &paths, style);
    if imported
        .keys
        .iter()
        .any(|key| key.status == ImportStatus::Unsupported)
    {
        Err(CliError::Negative)
    } else {
        Ok(())
    }
}

fn import(args: &ImportArgs) -> Result<ImportedConfig, CliError> {
    let read = |path: &Option<PathBuf>| path.as_deref().map(read_argument).transpose();
    let env = match read(&args.env_file)? {
        Some(text) => parse_env_file(&text)?,
        None if args.env => host::env_vars(),
        None => Vec::new(),
    };
    let jaas_path = args.jaas.as_ref().and_then(|path| std::path::absolute(path).ok());
    let jaas_path = jaas_path.map(|path| path.display().to_string());
    let file = read(&args.file)?.unwrap_or_default();
    let jaas = read(&args.jaas)?;
    let imported = import_kafka_config(&file, &env, jaas_path.as_deref().zip(jaas.as_deref()));
    imported.map_err(|errors| CliError::Usage(errors.iter().map(ToString::to_string).collect()))
}

/// Parses the environment files of Docker, Compose and shells.
fn parse_env_file(text: &str) -> Result<Vec<(String, String)>, CliError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let lines = text.lines().map(str::trim).zip(1..);
    let parse = |(line, number): (&str, usize)| {
        let pair = line.strip_prefix("export ").unwrap_or(line).split_once('=');
        let is_name = |name: &str| {
            name.trim()
                .chars()
                .all(|ch| ch.is_ascii_alphanumeric() || "_-".contains(ch))
        };
        let invalid = || CliError::Usage(vec![format!("--env-file, line {number}: expected NAME=VALUE")]);
        let (name, value) = pair.filter(|(name, _)| is_name(name)).ok_or_else(invalid)?;
        let inside = |quote: char| value.trim().strip_prefix(quote)?.strip_suffix(quote);
        let unquoted = inside('"').map(|text| text.replace("\\\"", "\""));
        Ok((
            name.trim().to_owned(),
            unquoted.unwrap_or_else(|| inside('\'').unwrap_or(value).to_owned()),
        ))
    };
    lines
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
        .map(parse)
        .collect()
}

fn report(imported: &ImportedConfig, paths: &[PathBuf], style: Style) {
    let mut keys: Vec<_> = imported.keys.iter().collect();
    keys.sort_by_key(|key| key.status);
    if style == Style::Json {
        let keys = keys
            .iter()
            .map(|imported| json!({ "key": imported.key, "status": status_name(imported.status), "note": imported.note }));
        let files: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
        return print_json(
            &json!({ "files": files, "keys": keys.collect::<Vec<_>>(), "notes": imported.notes }),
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
    table(&["key", "status", "note"], &rows)
        .iter()
        .for_each(|line| print(line));
    imported
        .notes
        .iter()
        .for_each(|note| print(&format!("note: {note}")));
    for path in paths {
        print(&format!(
            "wrote {}; validate it with `millrace config check` where the node will run",
            path.display()
        ));
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_files_of_docker_and_shells_give_the_same_values() {
        for text in [
            "# note\r\nA=b \"c\";\r\n\r\n",
            "export A='b \"c\";'",
            "A=\"b \\\"c\\\";\"",
        ] {
            assert_eq!(
                parse_env_file(text).unwrap(),
                [("A".to_owned(), "b \"c\";".to_owned())]
            );
        }
        let error = parse_env_file("A=1\nsecret text=\"x\"").unwrap_err();
        assert_eq!(error.to_string(), "--env-file, line 2: expected NAME=VALUE");
    }
}
