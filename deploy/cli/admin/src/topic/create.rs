//! `millrace topic create`.

use clap::Args;
use cli_client::client::Client;
use cli_client::errors::{check_write_error, only_entry};
use cli_client::options::{BootstrapArgs, parse_config_entry};
use cli_client::topic_requests;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print_result};
use metadata::diskless::DISKLESS_ENABLE;
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig};

use crate::config::suggest::with_suggestion;
use crate::config::target::ConfigTarget;
use crate::config::warnings;

/// Options of `topic create`.
#[derive(Debug, Args)]
pub struct CreateTopicArgs {
    /// Connection options.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic name.
    pub name: String,
    /// Number of partitions; by default, the cluster's default.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    pub partitions: Option<i32>,
    /// Replication factor; by default, the cluster's default.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    pub replication_factor: Option<i16>,
    /// A topic configuration override; may be repeated.
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config_entry)]
    pub configs: Vec<(String, String)>,
    /// Succeed even if the topic already exists.
    #[arg(long)]
    pub if_not_exists: bool,
    /// Validate the topic and show what it would get, without creating it.
    #[arg(long)]
    pub dry_run: bool,
}

/// The result of `topic create`.
#[derive(Debug, Serialize)]
pub struct CreatedTopic {
    topic: String,
    id: Option<String>,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    pub created: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    diskless: bool,
    /// True if a dry run found that the topic can be created.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    validated_only: bool,
}

/// Creates a topic and prints its details.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(args: &CreateTopicArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let created = create(&mut client, args, &mut eprint).await?;
    print_result(style, &created, [created_line(&created)]);
    Ok(())
}

/// Creates or validates a topic, and passes each warning to `warn`.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn create(
    client: &mut Client,
    args: &CreateTopicArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<CreatedTopic, CliError> {
    let name = &args.name;
    let configs = &args.configs;
    let config = |(key, value): &(String, String)| CreatableTopicConfig {
        name: key.clone(),
        value: Some(value.clone()),
    };
    let topic = CreatableTopic {
        name: name.clone(),
        num_partitions: args.partitions.unwrap_or(-1),
        replication_factor: args.replication_factor.unwrap_or(-1),
        assignments: Vec::new(),
        configs: configs.iter().map(config).collect(),
    };
    let request = topic_requests::create(topic, args.dry_run);
    let (version, response) = client.call(7, &request).await?;
    let result = only_entry(&response.topics, name)?;
    let exists = result.error_code == ErrorCode::TOPIC_ALREADY_EXISTS && args.if_not_exists;
    if !exists {
        let rejected = check_write_error(result.error_code, result.error_message.as_deref(), name);
        let keys = configs.iter().map(|(key, _)| key);
        with_suggestion(rejected, &ConfigTarget::Topic(name.clone()), keys)?;
    }
    let has_details = !exists && version.0 >= 5;
    let created = CreatedTopic {
        topic: name.clone(),
        id: (has_details && version.0 >= 7 && !args.dry_run).then(|| result.topic_id.to_string()),
        partitions: has_details
            .then_some(result.num_partitions)
            .filter(|count| *count > 0),
        replication_factor: has_details
            .then_some(result.replication_factor)
            .filter(|count| *count > 0),
        created: !exists && !args.dry_run,
        validated_only: !exists && args.dry_run,
        diskless: result
            .configs
            .iter()
            .flatten()
            .any(|config| config.name == DISKLESS_ENABLE && config.value.as_deref() == Some("true")),
    };
    if created.created {
        let warnings = warnings::collect(client, &ConfigTarget::Topic(name.clone()), configs).await;
        warnings.iter().for_each(|item| warn(&item.to_string()));
    }
    Ok(created)
}

/// Describes the result.
pub fn created_line(created: &CreatedTopic) -> String {
    let mut line = match (created.created, created.validated_only) {
        (true, _) => format!("created {}", created.topic),
        (false, true) => format!("would create {}", created.topic),
        (false, false) => return format!("{} already exists", created.topic),
    };
    if let (Some(partitions), Some(factor)) = (created.partitions, created.replication_factor) {
        let partitions = pluralize(partitions, "partition");
        line += &if created.diskless {
            format!(": {partitions}, diskless")
        } else {
            format!(": {partitions}, replication factor {factor}")
        };
    }
    if let Some(id) = &created.id {
        line += &format!(", id {id}");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn created_line_shows_the_details_from_the_broker() {
        let mut created = CreatedTopic {
            topic: "orders".to_owned(),
            id: Some("x".to_owned()),
            partitions: Some(12),
            replication_factor: Some(3),
            created: true,
            diskless: false,
            validated_only: false,
        };
        assert_eq!(
            created_line(&created),
            "created orders: 12 partitions, replication factor 3, id x"
        );
        created.diskless = true;
        assert_eq!(
            created_line(&created),
            "created orders: 12 partitions, diskless, id x"
        );
        (created.id, created.partitions) = (None, None);
        assert_eq!(created_line(&created), "created orders");
    }
}
