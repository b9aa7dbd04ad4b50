//! `millrace apply` and `millrace export`: policies, topics, subjects, users, ACLs and quotas, declared in one YAML file.
//!
//! From the top layer down: the commands; `requests`, `subjects` and `effects` talk to the cluster; `plan` computes the difference; `read`,
//! `read_acls` and `write` convert between text and `model`; `fields` and `yaml` know the syntax.

mod effects;
mod fields;
mod model;
mod plan;
mod policies;
mod read;
mod read_acls;
mod requests;
mod subjects;
#[cfg(test)]
mod tests;
mod write;
pub mod yaml;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{self, Style, eprint, print, print_json, print_lines};
use config::Secret;
use metadata::internal_topics::AUDIT_TOPIC;
use metadata::schema_registry::{PROTECTED, SCHEMAS_TOPIC};
use metadata::tiering::{INTERNAL_TOPICS, is_enabled};
use serde_json::json;

use self::model::{ClusterSpec, PasswordSource};
use self::plan::{Change, Plan};
pub use self::read::read;
use self::subjects::SubjectPlan;
pub use self::write::write;
use self::yaml::Mistake;
use crate::user::{password_from_file, password_from_variable};

/// Options of `apply`.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The cluster file, as `millrace export` writes it; - reads standard input.
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    /// Show the difference without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Also delete what the file does not list, in the sections that it has.
    #[arg(long)]
    prune: bool,
    /// Set the passwords of existing users again. A changed password cannot be detected.
    #[arg(long)]
    reset_passwords: bool,
}

/// Prints the cluster as a file.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects a request.
pub fn export(at: &BootstrapArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(export_file(at, style))
}

async fn export_file(at: &BootstrapArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&at.conn_config()?).await?;
    let mut state = requests::read_state(&mut client, None).await?;
    take_registry_topic(&mut state);
    state.subjects = subjects::export(&mut client).await?;
    let text = write(&state);
    match style {
        Style::Text => text.lines().for_each(print),
        Style::Json => print_json(&json!({ "yaml": text })),
    }
    Ok(())
}

/// Shows the difference between the file and the cluster, and then removes it.
///
/// # Errors
/// Returns a usage error (exit code 2) before any change if the file has a mistake or cannot be reached from the
/// cluster's state. Fails if the cluster is unreachable or rejects a change.
pub fn apply(args: &ApplyArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(apply_file(args, style))
}

async fn apply_file(args: &ApplyArgs, style: Style) -> Result<(), CliError> {
    let mut wanted = read_file(&args.file)?;
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let mut current = requests::read_state(&mut client, Some(&wanted)).await?;
    leave_out_registry_topic(&mut current, &mut wanted);
    let mut plan = Plan::new(&current, &wanted, args.reset_passwords);
    if args.prune {
        plan.prune();
    }
    let Plan {
        changes,
        deletions: kept,
        mut conflicts,
    } = plan;
    if current.acls.is_none() && wanted.acls.is_some_and(|acls| !acls.is_empty()) {
        conflicts.push("the file has ACLs, but the cluster does not enforce any; set authorizer.class.name on every node".to_owned());
    }
    conflicts.extend(policies::conflicts(&changes));
    let passwords = read_passwords(&changes, &args.file, &mut conflicts);
    if !conflicts.is_empty() {
        return Err(CliError::Usage(conflicts));
    }
    let subjects = match &wanted.subjects {
        Some(subjects) => SubjectPlan::new(&mut client, subjects, &args.file, args.prune).await?,
        None => SubjectPlan::default(),
    };
    let [mut lines, mut kept] =
        [&changes, &kept].map(|list| list.iter().flat_map(Change::lines).collect::<Vec<_>>());
    lines.splice(..0, subjects.lines.iter().cloned());
    kept.extend(subjects.kept.iter().cloned());
    let mut effects = effects::deletion_lines(client.conn_config(), &changes).await;
    effects.extend(subjects.effects.iter().cloned());
    effects.extend(policies::existing_violations(&mut client, &changes).await?);
    if style == Style::Json && !args.dry_run {
        effects
            .iter()
            .for_each(|line| eprint(&format!("warning: {line}")));
    }
    if style == Style::Text {
        print_lines(&lines);
        effects.iter().for_each(|line| print(&format!("! {line}")));
        kept.iter()
            .for_each(|line| print(&format!("only with --prune: {line}")));
        terminal::check_stdout()?;
    }
    validate_all(&mut client, &changes).await?;
    if args.dry_run {
        for change in &changes {
            requests::check_permission(&mut client, change).await?;
        }
    } else {
        // Subjects come first, so that a topic with validation has its schema.
        subjects.execute(&mut client).await?;
        execute_all(&mut client, &changes, &passwords).await?;
    }
    match style {
        Style::Json => print_json(
            &json!({ "changes": lines, "effects": effects, "not_pruned": kept, "applied": !args.dry_run }),
        ),
        Style::Text if lines.is_empty() => print("no changes"),
        Style::Text if args.dry_run => print(&format!("{} would be made", pluralize(lines.len(), "change"))),
        Style::Text => print(&format!("{} made", pluralize(lines.len(), "change"))),
    }
    Ok(())
}

fn leave_out_registry_topic(current: &mut ClusterSpec, wanted: &mut ClusterSpec) {
    if take_registry_topic(current)
        && let Some(topics) = &mut wanted.topics
        && topics.remove(SCHEMAS_TOPIC).is_some()
    {
        eprint(&format!(
            "warning: topic {SCHEMAS_TOPIC} is left out, because the schema registry manages it"
        ));
    }
}

/// Removes the topic of the schema registry from a cluster's state. Returns true if it had one.
fn take_registry_topic(state: &mut ClusterSpec) -> bool {
    let Some(topics) = &mut state.topics else {
        return false;
    };
    let is_protected = topics
        .get(SCHEMAS_TOPIC)
        .is_some_and(|topic| is_enabled(&topic.configs, PROTECTED));
    is_protected && topics.remove(SCHEMAS_TOPIC).is_some()
}

fn read_file(path: &Path) -> Result<ClusterSpec, CliError> {
    let text = read_argument(if path == "-" {
        Path::new("/dev/stdin")
    } else {
        path
    })?;
    let locate =
        |mistake: &Mistake| format!("{}, line {}: {}", path.display(), mistake.line, mistake.message);
    let (mut spec, warnings) =
        read(&text).map_err(|all| CliError::Usage(all.iter().map(locate).collect()))?;
    warnings
        .iter()
        .for_each(|warning| eprint(&format!("warning: {}", locate(warning))));
    // Pruning the configs of such a topic would delete committed offsets.
    if let Some(topics) = &mut spec.topics {
        for (name, _) in topics.extract_if(.., |name, _| {
            INTERNAL_TOPICS.contains(&name.as_str()) || name == AUDIT_TOPIC
        }) {
            eprint(&format!(
                "warning: topic {name} is left out, because the brokers manage it; change it with `millrace config set`"
            ));
        }
    }
    Ok(spec)
}

/// Reads the passwords that the changes need, so that a missing one is found before the first change.
fn read_passwords(changes: &[Change], file: &Path, problems: &mut Vec<String>) -> BTreeMap<String, Secret> {
    let mut passwords = BTreeMap::new();
    for change in changes {
        let Change::SetUser(name, _, Some(source)) = change else {
            continue;
        };
        let password = match source {
            PasswordSource::File(path) => password_from_file(&file.parent().unwrap_or(file).join(path)),
            PasswordSource::Variable(variable) => password_from_variable(variable),
        };
        match password {
            Ok(password) => {
                passwords.insert(name.clone(), password);
            }
            Err(reason) => problems.push(format!("user {name}: {reason}")),
        }
    }
    passwords
}

async fn validate_all(client: &mut Client, changes: &[Change]) -> Result<(), CliError> {
    let mut progress = WaitReporter::start();
    let mut rejections = Vec::new();
    for (done, change) in changes.iter().enumerate() {
        progress.maybe_report(&format!("validating step {} of {}", done + 1, changes.len()));
        match requests::validate(client, change).await {
            Err(CliError::Failed(reason)) if policies::is_outdated_rejection(changes, &reason) => {}
            Err(CliError::Failed(reason)) => rejections.push(reason),
            result => result?,
        }
    }
    if rejections.is_empty() {
        return policies::check_totals(client, changes).await;
    }
    rejections.push("the cluster rejects these changes, so none was made".to_owned());
    Err(CliError::Failed(rejections.join("\n")))
}

async fn execute_all(
    client: &mut Client,
    changes: &[Change],
    passwords: &BTreeMap<String, Secret>,
) -> Result<(), CliError> {
    let mut progress = WaitReporter::start();
    for (done, change) in changes.iter().enumerate() {
        progress.maybe_report(&format!("step {} of {}", done + 1, changes.len()));
        requests::execute(client, change, passwords).await.map_err(|error| {
            CliError::Failed(format!("{error}\nthe changes before this one were made; correct the cause and apply the file again"))
        })?;
    }
    Ok(())
}
