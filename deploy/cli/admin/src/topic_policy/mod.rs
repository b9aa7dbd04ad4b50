//! `millrace policy`: manages the policies that limit topics.

pub(crate) mod limits;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use cli_client::client::Client;
use cli_client::options::{BootstrapArgs, parse_key_value};
use cli_client::policies::{self, NOT_REPORTED, PolicyView};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print, print_dry_run, print_json};
use config::policy_checker::validate;
use metadata::principal::Principal;
use metadata::topic_policy::{Bounds, ConfigLimit, Policy};
use serde_json::{Value, json};

use self::limits::{parse_config_limit, parse_count};
use crate::acl::args::{parse_principal, principal_error};

const SET_EXAMPLES: &str = "\
A RANGE is MIN..MAX, MIN.., ..MAX or one exact value.

Examples:
  millrace policy set durable --replication-factor 3.. --config min.insync.replicas=2..
  millrace policy set shop --topic-prefix shop. --partitions ..24 --total-partitions 500 --config retention.ms=1h..30d";

/// Policy subcommands.
#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Create a policy or replace it as a whole, and list the existing topics that break it. No topic is changed.
    #[command(after_help = SET_EXAMPLES)]
    Set(Box<SetArgs>),
    /// List the policies, with the topics that break them.
    List(BootstrapArgs),
    /// Delete a policy.
    Delete {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The name of the policy.
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        name: String,
        /// Check the change without making it.
        #[arg(long)]
        dry_run: bool,
    },
}

/// Options of `policy set`.
#[derive(Debug, Args)]
pub struct SetArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The name of the policy.
    name: String,
    /// Limit only the topics whose names start with this; may be repeated.
    #[arg(long, value_name = "PREFIX")]
    topic_prefix: Vec<CommaList<String>>,
    /// Limit only the requests of this principal; may be repeated.
    #[arg(long, value_name = "User:NAME", value_parser = parse_policy_principal)]
    principal: Vec<Principal>,
    /// A regular expression that the whole name of a new topic must match.
    #[arg(long, value_name = "REGEX")]
    names: Option<String>,
    /// The partitions of one topic.
    #[arg(long, value_name = "RANGE", value_parser = parse_count)]
    partitions: Option<Bounds>,
    /// The replicas of a partition.
    #[arg(long, value_name = "RANGE", value_parser = parse_count)]
    replication_factor: Option<Bounds>,
    /// The maximum number of partitions in all topics of the policy.
    #[arg(long, value_name = "COUNT")]
    total_partitions: Option<i64>,
    /// A topic config with its range, or with its allowed values separated by commas; may be repeated.
    #[arg(long, value_name = "KEY=LIMIT", value_parser = parse_config)]
    config: Vec<(String, ConfigLimit)>,
    /// List the topics that would break the policy, without setting it.
    #[arg(long)]
    dry_run: bool,
}

fn parse_config(text: &str) -> Result<(String, ConfigLimit), String> {
    let (key, limit) = parse_key_value(text)?;
    let limit = parse_config_limit(&key, &limit)?;
    Ok((key, limit))
}

/// A mistyped principal would leave the intended one without limits.
pub(crate) fn parse_policy_principal(text: &str) -> Result<Principal, String> {
    let principal = parse_principal(text.trim())?;
    if principal.name.contains("User:") {
        return Err(format!("{text:?} has several principals; list each on its own"));
    }
    principal_error(&principal).map_or(Ok(principal), Err)
}

impl SetArgs {
    fn policy(&self) -> Result<Policy, String> {
        let policy = Policy {
            topic_prefixes: flatten_lists(&self.topic_prefix),
            principals: self.principal.clone(),
            names: self.names.clone(),
            partitions: self.partitions.unwrap_or_default(),
            replication_factor: self.replication_factor.unwrap_or_default(),
            total_partitions: self.total_partitions,
            configs: self.config.iter().cloned().collect(),
        };
        if policy.configs.len() < self.config.len() {
            return Err(
                "--config names a key twice; write one limit, such as retention.ms=1h..7d".to_owned(),
            );
        }
        validate(&self.name, &policy)?;
        Ok(policy)
    }
}

/// Runs a `policy` subcommand.
///
/// # Errors
/// Fails if the policy is invalid, or the cluster is unreachable or rejects the request.
pub fn run(command: &PolicyCommand, style: Style) -> CommandFuture<'_> {
    match command {
        PolicyCommand::Set(args) => Box::pin(set(args, style)),
        PolicyCommand::List(at) => Box::pin(list(at, style)),
        PolicyCommand::Delete { at, name, dry_run } => Box::pin(delete(at, name, *dry_run, style)),
    }
}

async fn set(args: &SetArgs, style: Style) -> Result<(), CliError> {
    let name = &args.name;
    let policy = args.policy().map_err(CliError::usage)?;
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    policies::alter(&mut client, name, Some(&policy), true).await?;
    let view = policies::evaluate(&mut client, &policy).await?;
    if !args.dry_run {
        policies::alter(&mut client, name, Some(&policy), false).await?;
    }
    match style {
        Style::Json => {
            let mut value = to_json(name, &view);
            value["dry_run"] = args.dry_run.into();
            print_json(&value);
        }
        Style::Text if args.dry_run => print_view(&format!("would set policy {name}"), &view),
        Style::Text => print_view(&format!("set policy {name}"), &view),
    }
    Ok(())
}

async fn list(at: &BootstrapArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&at.conn_config()?).await?;
    let views = policies::describe(&mut client).await?;
    let views = views.ok_or_else(|| CliError::Failed(NOT_REPORTED.to_owned()))?;
    match style {
        Style::Json => print_json(&Vec::from_iter(
            views.iter().map(|(name, view)| to_json(name, view)),
        )),
        Style::Text if views.is_empty() => print("no policies"),
        Style::Text => views.iter().for_each(|(name, view)| print_view(name, view)),
    }
    Ok(())
}

async fn delete(at: &BootstrapArgs, name: &str, dry_run: bool, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&at.conn_config()?).await?;
    policies::alter(&mut client, name, None, dry_run).await?;
    match style {
        _ if dry_run => print_dry_run(&format!("delete policy {name}"), style),
        Style::Json => print_json(&json!({ "deleted": name })),
        Style::Text => print(&format!("deleted policy {name}")),
    }
    Ok(())
}

fn print_view(heading: &str, view: &PolicyView) {
    print(&format!("{heading}: {}", view.policy));
    if view.policy.total_partitions.is_some() {
        print(&format!(
            "  its topics have {}",
            pluralize(view.partitions, "partition")
        ));
    }
    if !view.policy.has_topics() {
        print(
            "  existing topics are not checked, because they have no owner; add topic-prefix or names for that",
        );
    }
    for line in violation_lines(view) {
        print(&format!("  {line}"));
    }
}

/// Describes how the existing topics break a policy.
pub(crate) fn violation_lines(view: &PolicyView) -> Vec<String> {
    let mut lines = Vec::from_iter(
        view.violations
            .iter()
            .map(|(topic, rules)| format!("topic {topic} breaks it: {rules}")),
    );
    if view.unlisted > 0 {
        lines.push(format!(
            "it is also broken by {}, which are hidden from you or too many to list",
            pluralize(view.unlisted, "topic")
        ));
    }
    if view
        .policy
        .total_partitions
        .is_some_and(|max| max.cast_unsigned() < view.partitions)
    {
        lines.push(
            "its topics exceed total-partitions, so none can be created or get more partitions".to_owned(),
        );
    }
    lines
}

fn to_json(name: &str, view: &PolicyView) -> Value {
    let violations = view
        .violations
        .iter()
        .map(|(topic, rules)| json!({ "topic": topic, "rules": rules }));
    json!({
        "name": name,
        "settings": Value::from_iter(view.policy.settings()),
        "partitions": view.partitions,
        "violations": Vec::from_iter(violations),
        "unlisted_violations": view.unlisted,
    })
}
