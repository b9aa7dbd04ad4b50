//! `kafka-topics`, with Kafka's output.

use clap::{ArgGroup, Args};
use cli_admin::topic::create::{self, CreateTopicArgs};
use cli_admin::topic::delete::{self, DeleteArgs};
use cli_client::client::Client;
use cli_client::describe::{self, TopicView};
use cli_client::options::parse_key_value;
use cli_client::reassignments::{self, Reassignments};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_verbatim};

use super::connection::Connection;

/// Options of `kafka-topics`.
#[derive(Args)]
#[command(group = ArgGroup::new("action").required(true))]
pub struct TopicsArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long, group = "action")]
    list: bool,
    #[arg(long, group = "action")]
    describe: bool,
    #[arg(long, group = "action", requires = "topic")]
    create: bool,
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,
    /// A name. Regular expressions are not supported.
    #[arg(long, value_parser = parse_name)]
    topic: Option<String>,
    #[arg(long, requires = "create")]
    partitions: Option<i32>,
    #[arg(long, requires = "create")]
    replication_factor: Option<i16>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value, requires = "create")]
    config: Vec<(String, String)>,
    #[arg(long)]
    if_not_exists: bool,
    #[arg(long)]
    if_exists: bool,
    #[arg(long)]
    exclude_internal: bool,
}

fn parse_name(text: &str) -> Result<String, &'static str> {
    if text.contains(['*', '+', '|', ',', '[', '(', '^', '$', '?']) {
        return Err("give one name, not a regular expression");
    }
    Ok(text.to_owned())
}

/// Runs `kafka-topics`.
pub async fn run(args: TopicsArgs) -> Result<(), CliError> {
    let mut client = args.connection.connect().await?;
    if args.create {
        return create_topic(&mut client, args).await;
    }
    if args.delete {
        let request = DeleteArgs {
            at: args.connection.bootstrap_args(),
            names: Vec::from_iter(args.topic),
            if_exists: args.if_exists,
            dry_run: false,
        };
        return delete::delete(client.conn_config(), &request, &mut eprint)
            .await?
            .print(Style::Text);
    }
    let (mut topics, moving) = reassignments::describe_all_topics(&mut client).await?;
    topics.retain(|topic| args.topic.as_ref().is_none_or(|name| *name == topic.name));
    topics.retain(|topic| !(args.exclude_internal && topic.internal));
    if args.list {
        topics.iter().for_each(|topic| print(&topic.name));
        return Ok(());
    }
    if let Some(name) = &args.topic
        && topics.is_empty()
        && !args.if_exists
    {
        return Err(CliError::Failed(format!(
            "Topic '{name}' does not exist as expected"
        )));
    }
    for topic in &topics {
        describe_topic(&mut client, topic, &moving).await?;
    }
    Ok(())
}

async fn create_topic(client: &mut Client, args: TopicsArgs) -> Result<(), CliError> {
    let request = CreateTopicArgs {
        at: args.connection.bootstrap_args(),
        name: args.topic.unwrap_or_default(),
        partitions: args.partitions,
        replication_factor: args.replication_factor,
        configs: args.config,
        if_not_exists: args.if_not_exists,
        dry_run: false,
    };
    if create::create(client, &request, &mut eprint).await?.created {
        print(&format!("Created topic {}.", request.name));
    }
    Ok(())
}

async fn describe_topic(
    client: &mut Client,
    topic: &TopicView,
    moving: &Reassignments,
) -> Result<(), CliError> {
    let name = &topic.name;
    let configs = describe::topic_configs(client, std::slice::from_ref(name), None).await?;
    let overrides: Vec<String> = configs
        .into_values()
        .flatten()
        .filter(|(_, config)| config.overridden)
        .filter_map(|(key, config)| Some(format!("{key}={}", config.value?.escape_debug())))
        .collect();
    print_verbatim(&format!(
        "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
        topic.id,
        topic.partitions.len(),
        moving.replication_factor(topic).unwrap_or(0),
        overrides.join(",")
    ));
    let join = |ids: &[i32]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    for partition in &topic.partitions {
        print_verbatim(&format!(
            "\tTopic: {name}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}",
            partition.partition,
            partition
                .leader
                .map_or("none".to_owned(), |leader| leader.to_string()),
            join(&partition.replicas),
            join(&partition.in_sync)
        ));
    }
    Ok(())
}
