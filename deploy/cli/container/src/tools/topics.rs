//! `kafka-topics`.

use std::collections::BTreeMap;

use clap::{ArgGroup, Args};
use cli_admin::topic::alter::{self, AlterArgs};
use cli_admin::topic::create::{self, CreateTopicArgs};
use cli_admin::topic::delete::{self, DeleteArgs};
use cli_client::describe::{self, ConfigView, PartitionView, TopicView};
use cli_client::options::parse_config_entry;
use cli_client::reassignments::{self, Reassignments};
use cli_io::error::CliError;
use cli_io::terminal::list::join;
use cli_io::terminal::{eprint, escape_control, print, print_verbatim};

use super::connection::Connection;
use super::pattern::TopicPattern;
use super::usage::Tool;

/// The order in which Kafka's tool prints the keys, which is that of a hash table.
const KEY_ORDER: &str = "compression.type errors.deadletterqueue.group.enable remote.copy.lag.bytes \
    remote.log.delete.on.disable leader.replication.throttled.replicas remote.storage.enable min.insync.replicas \
    segment.jitter.ms remote.log.copy.disable local.retention.ms cleanup.policy flush.ms \
    follower.replication.throttled.replicas compression.lz4.level segment.bytes retention.ms compression.gzip.level \
    remote.copy.lag.ms flush.messages compression.zstd.level max.compaction.lag.ms file.delete.delay.ms \
    max.message.bytes min.compaction.lag.ms message.timestamp.type local.retention.bytes preallocate \
    index.interval.bytes min.cleanable.dirty.ratio unclean.leader.election.enable retention.bytes delete.retention.ms \
    message.timestamp.after.max.ms max.decompressed.message.bytes message.timestamp.before.max.ms segment.ms \
    segment.index.bytes";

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
    /// Add partitions. To change a topic's configuration, use kafka-configs.
    #[arg(long, group = "action", requires_all = ["topic", "partitions"], conflicts_with = "replication_factor")]
    alter: bool,
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,
    /// A name or, except with --create, a regular expression.
    #[arg(long)]
    topic: Option<String>,
    #[arg(long, allow_negative_numbers = true, conflicts_with_all = ["list", "describe", "delete"])]
    partitions: Option<i32>,
    #[arg(long, allow_negative_numbers = true, conflicts_with_all = ["list", "describe", "delete"])]
    replication_factor: Option<i16>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_config_entry, conflicts_with_all = ["list", "describe", "delete", "alter"])]
    config: Vec<(String, String)>,
    #[arg(long)]
    if_not_exists: bool,
    #[arg(long)]
    if_exists: bool,
    #[arg(long)]
    exclude_internal: bool,
    #[command(flatten)]
    filter: PartitionFilter,
}

/// With any of these options, `--describe` prints only the partitions that meet one.
#[derive(Args, Default, PartialEq)]
#[group(conflicts_with_all = ["list", "create", "alter", "delete"])]
struct PartitionFilter {
    #[arg(long)]
    under_replicated_partitions: bool,
    #[arg(long)]
    unavailable_partitions: bool,
    #[arg(long)]
    under_min_isr_partitions: bool,
    #[arg(long)]
    at_min_isr_partitions: bool,
}

impl PartitionFilter {
    fn matches(&self, partition: &PartitionView, full_isr: usize, min_isr: usize) -> bool {
        let isr = partition.in_sync.len();
        (self.under_replicated_partitions && isr < full_isr)
            || (self.unavailable_partitions && partition.leader.is_none())
            || (self.under_min_isr_partitions && (isr < min_isr || partition.leader.is_none()))
            || (self.at_min_isr_partitions && isr == min_isr)
    }
}

/// Runs `kafka-topics`.
pub async fn run(args: TopicsArgs, tool: &Tool<'_>) -> Result<(), CliError> {
    if args.create {
        return create_topic(args).await;
    }
    let pattern = args.topic.as_deref().map(str::parse::<TopicPattern>).transpose();
    let pattern = pattern.map_err(|reason| tool.unsupported(&format!("--topic: {reason}")))?;
    let mut client = args.connection.connect().await?;
    let (mut topics, moving) = reassignments::describe_all_topics(&mut client).await?;
    topics.retain(|topic| {
        pattern
            .as_ref()
            .is_none_or(|pattern| pattern.matches(&topic.name))
    });
    // `--delete --topic '.*'` must not take the offsets of all groups with it.
    let is_bulk_change =
        (args.delete || args.alter) && pattern.as_ref().is_some_and(|pattern| !pattern.is_name());
    if args.exclude_internal || is_bulk_change {
        topics.retain(|topic| !topic.internal);
    }
    let names = Vec::from_iter(topics.into_iter().map(|topic| topic.name));
    if names.is_empty() {
        return match pattern {
            Some(pattern) if !args.list && !args.if_exists => Err(reject(&format!(
                "Topic '{}' does not exist as expected",
                pattern.text
            ))),
            _ => Ok(()),
        };
    }
    if args.list {
        names.iter().for_each(|name| print(name));
    } else if args.delete {
        let request = DeleteArgs {
            at: args.connection.bootstrap_args(),
            names,
            if_exists: args.if_exists,
            dry_run: false,
        };
        let report = delete::delete(client.conn_config(), &request, &mut eprint).await?;
        report.into_result()?;
    } else if let Some(count) = args.partitions {
        for name in names {
            let request: AlterArgs =
                tool.parse_words(&[format!("--partitions={count}"), "--".to_owned(), name])?;
            alter::alter(client.conn_config(), &request, &mut eprint).await?;
        }
    } else {
        let mut configs = describe::topic_configs(&mut client, &names, None).await?;
        for topic in describe::describe_topics(&mut client, &names).await? {
            print_topic(
                &topic,
                configs.remove(&topic.name).unwrap_or_default(),
                &moving,
                &args.filter,
            );
        }
    }
    Ok(())
}

async fn create_topic(args: TopicsArgs) -> Result<(), CliError> {
    let mut client = args.connection.connect().await?;
    let request = CreateTopicArgs {
        at: args.connection.bootstrap_args(),
        name: args.topic.unwrap_or_default(),
        partitions: args.partitions,
        replication_factor: args.replication_factor,
        configs: args.config,
        if_not_exists: true,
        dry_run: false,
    };
    if request.name.contains(['.', '_']) {
        print(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. \
             To avoid issues it is best to use either, but not both.",
        );
    }
    if create::create(&mut client, &request, &mut eprint).await?.created {
        print(&format!("Created topic {}.", request.name));
    } else if !args.if_not_exists {
        return Err(reject(&format!("Topic '{}' already exists.", request.name)));
    }
    Ok(())
}

/// Prints an error that scripts look for on standard output.
fn reject(reason: &str) -> CliError {
    print(&format!("Error while executing topic command : {reason}"));
    CliError::Failed(reason.to_owned())
}

fn print_topic(
    topic: &TopicView,
    configs: BTreeMap<String, ConfigView>,
    moving: &Reassignments,
    filter: &PartitionFilter,
) {
    let name = &topic.name;
    let min_isr = describe::min_isr(&configs).unwrap_or(1);
    let is_unfiltered = *filter == PartitionFilter::default();
    if is_unfiltered {
        print_verbatim(&format!(
            "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
            topic.id,
            topic.partitions.len(),
            moving.replication_factor(topic).unwrap_or(0),
            format_configs(configs)
        ));
    }
    for partition in &topic.partitions {
        if is_unfiltered || filter.matches(partition, moving.full_isr_size(name, partition), min_isr) {
            print_verbatim(&format!(
                "\tTopic: {name}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\tElr: {}\tLastKnownElr: {}",
                partition.partition,
                partition
                    .leader
                    .map_or("none".to_owned(), |leader| leader.to_string()),
                join(&partition.replicas, ","),
                join(&partition.in_sync, ","),
                join(partition.eligible_leaders.iter().flatten(), ","),
                join(partition.last_known_leaders.iter().flatten(), ","),
            ));
        }
    }
}

fn format_configs(configs: BTreeMap<String, ConfigView>) -> String {
    let mut changed = Vec::from_iter(configs.into_iter().filter(|(_, config)| !config.is_default));
    changed.sort_by_key(|(key, _)| {
        KEY_ORDER
            .split(' ')
            .position(|known| known == key)
            .unwrap_or(usize::MAX)
    });
    let entry =
        |(key, config): (String, ConfigView)| Some(format!("{key}={}", escape_control(&config.value?)));
    Vec::from_iter(changed.into_iter().filter_map(entry)).join(",")
}
