//! `kafka-configs`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use cli_admin::config::change::ConfigChangeArgs;
use cli_admin::config::set::{self, ApplyMode};
use cli_admin::config::target::{ConfigTarget, checked_result, client_for, describe_request};
use cli_client::options::parse_config_entry;
use cli_client::{Cluster, describe};
use cli_io::address::Address;
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use cli_io::terminal::{eprint, print};
use ids::properties::parse_properties;
use wire::messages::describe_configs::{DescribeConfigsResourceResult, DescribeConfigsSynonym};

use super::connection::{Connection, parse_addresses};
use super::usage::Tool;
use super::users;
use crate::advertised_listeners;

/// Kafka's names for the sources of a value, by their code.
const SOURCES: [&str; 9] = [
    "UNKNOWN",
    "DYNAMIC_TOPIC_CONFIG",
    "DYNAMIC_BROKER_CONFIG",
    "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "STATIC_BROKER_CONFIG",
    "DEFAULT_CONFIG",
    "DYNAMIC_BROKER_LOGGER_CONFIG",
    "DYNAMIC_CLIENT_METRICS_CONFIG",
    "DYNAMIC_GROUP_CONFIG",
];

/// Options of `kafka-configs`.
#[derive(Args)]
#[command(group = ArgGroup::new("action").required(true), group = ArgGroup::new("entity").required(true))]
pub struct ConfigsArgs {
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_addresses, required_unless_present = "zookeeper")]
    bootstrap_server: Option<CommaList<Address>>,
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Only for a user, in a broker's container, before the broker starts.
    #[arg(long, conflicts_with = "bootstrap_server")]
    zookeeper: Option<String>,
    #[arg(long, group = "action")]
    alter: bool,
    #[arg(long, group = "action", conflicts_with_all = ["add_config", "add_config_file", "delete_config"])]
    describe: bool,
    #[arg(long, conflicts_with = "alter")]
    all: bool,
    #[arg(long, group = "entity", value_parser = ["topics", "brokers", "groups", "users", "clients", "ips"])]
    entity_type: Option<String>,
    #[arg(long, conflicts_with_all = ["topic", "broker", "broker_defaults", "group", "user"])]
    entity_name: Option<String>,
    #[arg(long, conflicts_with_all = ["entity_name", "topic", "broker", "group", "user"])]
    entity_default: bool,
    #[arg(long, group = "entity")]
    topic: Option<String>,
    #[arg(long, group = "entity")]
    broker: Option<String>,
    #[arg(long, group = "entity")]
    broker_defaults: bool,
    #[arg(long, group = "entity")]
    group: Option<String>,
    #[arg(long, group = "entity")]
    user: Option<String>,
    /// Put a value with commas in square brackets.
    #[arg(long, value_name = "KEY=VALUE,…")]
    add_config: Option<String>,
    #[arg(long, value_name = "FILE", conflicts_with = "add_config")]
    add_config_file: Option<PathBuf>,
    #[arg(long, value_name = "KEY,…", value_delimiter = ',')]
    delete_config: Vec<String>,
}

impl ConfigsArgs {
    /// Returns the type and the name of the entity.
    fn entity(&self) -> (&str, Option<&String>) {
        let short = [
            ("topics", &self.topic),
            ("brokers", &self.broker),
            ("groups", &self.group),
            ("users", &self.user),
        ];
        match short.into_iter().find(|(_, name)| name.is_some()) {
            Some((kind, name)) => (kind, name.as_ref()),
            None => (
                self.entity_type.as_deref().unwrap_or("brokers"),
                self.entity_name.as_ref(),
            ),
        }
    }

    /// Returns `None` for all entities of the type.
    fn target(&self) -> Result<Option<ConfigTarget>, String> {
        let is_default = self.entity_default || self.broker_defaults;
        Ok(match self.entity() {
            ("clients" | "ips", _) => return Err("for quotas, use `millrace quota`".to_owned()),
            ("brokers", None) if is_default => Some(ConfigTarget::AllBrokers),
            ("topics" | "brokers", None) if self.describe && !is_default => None,
            (_, None) => return Err("name the entity with --entity-name".to_owned()),
            ("topics", Some(name)) => Some(ConfigTarget::Topic(name.clone())),
            ("brokers", Some(id)) => Some(ConfigTarget::Broker(
                id.parse().map_err(|_| format!("{id:?} is not a broker ID"))?,
            )),
            (_, Some(name)) => Some(ConfigTarget::Group(name.clone())),
        })
    }

    fn change(&self) -> Result<ConfigChangeArgs, String> {
        let mut entries = split_entries(self.add_config.as_deref().unwrap_or_default());
        if let Some(path) = &self.add_config_file {
            let text = read_argument(path).map_err(|error| error.to_string())?;
            let pairs = parse_properties(&text).map_err(|error| format!("{}: {error}", path.display()))?;
            entries.extend(pairs.iter().map(|(key, value)| format!("{key}={value}")));
        }
        if entries.is_empty() && self.delete_config.is_empty() {
            return Err("--alter needs --add-config, --add-config-file or --delete-config".to_owned());
        }
        // The entry may be part of a password.
        if entries.iter().any(|entry| !entry.contains('=')) {
            return Err("each entry of --add-config must be KEY=VALUE; write a list as KEY=[A,B]".to_owned());
        }
        Ok(ConfigChangeArgs {
            set: entries
                .iter()
                .map(|entry| parse_config_entry(entry))
                .collect::<Result<_, _>>()?,
            delete: self
                .delete_config
                .iter()
                .map(|key| key.trim().to_owned())
                .collect(),
            ..ConfigChangeArgs::default()
        })
    }
}

/// Runs `kafka-configs`.
pub async fn run(args: ConfigsArgs, tool: &Tool<'_>) -> Result<(), CliError> {
    let connection = args.bootstrap_server.clone().map(|bootstrap_server| Connection {
        bootstrap_server,
        command_config: args.command_config.clone(),
    });
    if let ("users", name) = args.entity() {
        return match (name, &args.add_config) {
            (Some(name), Some(entries)) if args.delete_config.is_empty() => {
                users::set_passwords(connection, name, entries).await
            }
            _ => Err(tool
                .unsupported("for a user, it only adds passwords; use `millrace user` or `millrace quota`")),
        };
    }
    let connection = connection.ok_or_else(|| tool.without_zookeeper())?;
    let target = args.target().map_err(|reason| tool.unsupported(&reason))?;
    if let Some(target) = &target
        && args.alter
    {
        let change = args.change().map_err(|reason| tool.unsupported(&reason))?;
        return alter(&connection, target, &change).await;
    }
    let mut cluster = connection.cluster().await?;
    let targets = match target {
        Some(target) => vec![target],
        None => all_targets(&mut cluster, args.entity().0).await?,
    };
    for target in targets {
        describe_target(&mut cluster, &target, &args).await?;
    }
    Ok(())
}

async fn alter(
    connection: &Connection,
    target: &ConfigTarget,
    change: &ConfigChangeArgs,
) -> Result<(), CliError> {
    let mut cluster = connection.cluster().await?;
    match advertised_listeners::requested(target, change) {
        Some(listeners) => advertised_listeners::change(cluster.conn_config(), target, listeners).await?,
        None => drop(set::alter(&mut cluster, target, change, ApplyMode::Apply, &mut eprint).await?),
    }
    print(&match target {
        ConfigTarget::AllBrokers => {
            "Completed updating default config for brokers in the cluster.".to_owned()
        }
        _ => format!("Completed updating config for {}.", label(target)),
    });
    Ok(())
}

async fn all_targets(cluster: &mut Cluster, kind: &str) -> Result<Vec<ConfigTarget>, CliError> {
    if kind == "topics" {
        let topics = describe::describe_all_topics(cluster.any()).await?;
        return Ok(topics
            .into_iter()
            .map(|topic| ConfigTarget::Topic(topic.name))
            .collect());
    }
    cluster.metadata(&[]).await?;
    let brokers = cluster.brokers().keys().map(|id| ConfigTarget::Broker(*id));
    Ok(brokers.chain([ConfigTarget::AllBrokers]).collect())
}

async fn describe_target(
    cluster: &mut Cluster,
    target: &ConfigTarget,
    args: &ConfigsArgs,
) -> Result<(), CliError> {
    let mut request = describe_request(target, None);
    request.include_synonyms = true;
    let (_, response) = client_for(cluster, target).await?.call(4, &request).await?;
    let mut configs = Vec::from_iter(&checked_result(target, &response.results)?.configs);
    configs.retain(|config| args.all || config.config_source == target.own_source());
    configs.sort_by_key(|config| &config.name);
    print(&match target {
        ConfigTarget::AllBrokers => "Default configs for brokers in the cluster are:".to_owned(),
        _ if args.all => format!("All configs for {} are:", label(target)),
        _ => format!("Dynamic configs for {} are:", label(target)),
    });
    configs.into_iter().for_each(print_config);
    Ok(())
}

fn print_config(config: &DescribeConfigsResourceResult) {
    let synonym = |synonym: &DescribeConfigsSynonym| {
        let source = SOURCES.get(synonym.source as usize).unwrap_or(&SOURCES[0]);
        format!(
            "{source}:{}={}",
            synonym.name,
            synonym.value.as_deref().unwrap_or("null")
        )
    };
    print(&format!(
        "  {}={} sensitive={} synonyms={{{}}}",
        config.name,
        config.value.as_deref().unwrap_or("null"),
        config.is_sensitive,
        Vec::from_iter(config.synonyms.iter().map(synonym)).join(", ")
    ));
}

/// Returns `topic orders` or `broker 1`.
fn label(target: &ConfigTarget) -> String {
    target.to_string().replacen(':', " ", 1)
}

/// Splits at the commas that are not in square brackets, and removes the brackets around a value.
fn split_entries(text: &str) -> Vec<String> {
    let mut depth = 0_usize;
    let is_separator = |ch| {
        match ch {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        ch == ',' && depth == 0
    };
    let unwrap = |entry: &str| match entry.split_once('=') {
        Some((key, value)) => {
            let value = value.trim();
            let inner = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
            format!("{key}={}", inner.unwrap_or(value))
        }
        None => entry.to_owned(),
    };
    text.split(is_separator)
        .filter(|entry| !entry.trim().is_empty())
        .map(unwrap)
        .collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn brackets_keep_a_list_in_one_entry(values in prop::collection::vec(r"[a=,:]{0,5}(\[::1\])?", 0..4)) {
            let written = Vec::from_iter(values.iter().map(|value| format!("key= [{value}] ,")));
            let expected = Vec::from_iter(values.iter().map(|value| format!("key={value}")));
            prop_assert_eq!(split_entries(&written.concat()), expected);
        }
    }
}
