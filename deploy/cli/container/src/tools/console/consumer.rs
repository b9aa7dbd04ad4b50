//! `kafka-console-consumer`, which reads as `millrace consume` does.

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use clap::{ArgGroup, Args};
use cli_client::client::Client;
use cli_client::describe::{describe_all_topics, request_automatic_creation};
use cli_client::options::parse_key_value;
use cli_io::error::CliError;
use cli_io::quantity::{Unit, parse_integer};
use cli_io::terminal::{Style, eprint};
use cli_records::consume::args::ConsumeArgs;
use cli_records::consume::{self, Formatter, Printer, ReadTimeout};

use super::formatter::MessageFormatter;
use super::properties::Properties;
use crate::tools::connection::{Connection, wait_for_broker};
use crate::tools::pattern::TopicPattern;
use crate::tools::usage::Tool;

/// Options of `kafka-console-consumer`.
#[derive(Args)]
#[command(group = ArgGroup::new("topics").required(true))]
pub struct ConsumerArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long, group = "topics")]
    topic: Option<String>,
    /// A regular expression for the topics that exist at the start.
    #[arg(long, group = "topics", alias = "whitelist")]
    include: Option<TopicPattern>,
    #[arg(long)]
    group: Option<String>,
    #[arg(long, conflicts_with_all = ["group", "include"])]
    partition: Option<i32>,
    /// A number, earliest or latest.
    #[arg(long, requires = "partition", conflicts_with_all = ["from_beginning", "group", "include"])]
    offset: Option<String>,
    #[arg(long)]
    from_beginning: bool,
    #[arg(long, allow_negative_numbers = true)]
    max_messages: Option<i64>,
    #[arg(long, allow_negative_numbers = true, value_parser = |text: &str| parse_integer(text, Unit::Millis))]
    timeout_ms: Option<i64>,
    #[arg(long)]
    isolation_level: Option<String>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value, alias = "consumer-property")]
    command_property: Vec<(String, String)>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value, alias = "property")]
    formatter_property: Vec<(String, String)>,
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    #[arg(long, value_parser = ["kafka.tools.DefaultMessageFormatter", "org.apache.kafka.tools.consumer.DefaultMessageFormatter"])]
    formatter: Option<String>,
    #[arg(long)]
    key_deserializer: Option<String>,
    #[arg(long)]
    value_deserializer: Option<String>,
}

impl ConsumerArgs {
    fn formatter(&self) -> Result<Formatter, CliError> {
        let mut overrides = self.formatter_property.clone();
        for (key, class) in [
            ("key.deserializer", &self.key_deserializer),
            ("value.deserializer", &self.value_deserializer),
        ] {
            overrides.extend(class.clone().map(|class| (key.to_owned(), class)));
        }
        let mut properties = Properties::load(self.formatter_config.as_deref(), &overrides)?;
        let formatter = MessageFormatter::new(&mut properties)?;
        properties.warn_of_unused();
        Ok(Box::new(move |record, out| formatter.write(record, out)))
    }

    /// Returns the options of `millrace consume`.
    fn options(&self, properties: &mut Properties, tool: &Tool<'_>) -> Result<Vec<String>, CliError> {
        let configured_group = properties.take("group.id").map(|group| group.trim().to_owned());
        if self.group.is_some() && configured_group.is_some() && self.group != configured_group {
            return Err(tool.unsupported("--group differs from the property group.id"));
        }
        let group = self.group.clone().or(configured_group);
        if group.is_some() && properties.parse("enable.auto.commit")? == Some(false) {
            return Err(
                tool.unsupported("a group always commits; to read without committing, leave out the group")
            );
        }
        let reset = properties.parse::<String>("auto.offset.reset")?;
        let start = match (&self.offset, reset.as_deref()) {
            (Some(offset), _) => offset,
            _ if self.from_beginning => "earliest",
            (None, Some(reset)) => reset.trim_start_matches("by_duration:"),
            (None, None) => "latest",
        };
        let isolation = self
            .isolation_level
            .clone()
            .or(properties.parse("isolation.level")?);
        let mut options = vec![
            format!("--offset={start}"),
            format!(
                "--isolation={}",
                isolation.as_deref().unwrap_or("read_uncommitted")
            ),
        ];
        if let Some(group) = group {
            let protocol = properties.parse::<String>("group.protocol")?;
            options.push(format!("--group={group}"));
            options.push(format!(
                "--group-protocol={}",
                protocol.as_deref().unwrap_or("classic")
            ));
        }
        options.extend(self.partition.map(|partition| format!("--partition={partition}")));
        options.extend(
            self.max_messages
                .filter(|count| *count >= 0)
                .map(|count| format!("--max-messages={count}")),
        );
        Ok(options)
    }

    async fn topics(&self, client: &mut Client) -> Result<Vec<String>, CliError> {
        let Some(pattern) = &self.include else {
            return Ok(Vec::from_iter(self.topic.clone()));
        };
        let mut topics = describe_all_topics(client).await?;
        topics.retain(|topic| pattern.matches(&topic.name) && (pattern.is_name() || !topic.internal));
        if topics.is_empty() {
            return Err(CliError::Failed(format!(
                "no topic matches {}; create the topics first",
                pattern.text
            )));
        }
        Ok(topics.into_iter().map(|topic| topic.name).collect())
    }
}

/// Prints records until a limit is reached or a signal arrives.
pub async fn run(args: ConsumerArgs, tool: &Tool<'_>) -> Result<(), CliError> {
    let formatter = args.formatter()?;
    let (config, mut properties) =
        Properties::for_client(&args.connection, &args.command_property, "console-consumer")?;
    let mut words = args.options(&mut properties, tool)?;
    let creates_topic = properties.parse("allow.auto.create.topics")?.unwrap_or(true);
    properties.warn_of_unused();
    let mut client = wait_for_broker(&config).await?;
    if let Some(topic) = &args.topic
        && creates_topic
    {
        request_automatic_creation(&mut client, topic).await?;
    }
    words.push("--".to_owned());
    words.extend(args.topics(&mut client).await?);
    let request: ConsumeArgs = tool.parse_words(&words)?;

    let limit = args.timeout_ms.and_then(|millis| u64::try_from(millis).ok());
    let mut timeout = ReadTimeout::new(limit.map(Duration::from_millis));
    // Scripts end Kafka's tool with this timeout, and it succeeds then.
    timeout.on_expiry = Some(|error| {
        eprint(&format!(
            "org.apache.kafka.common.errors.TimeoutException: {error}"
        ))
    });
    let timeout = Rc::new(timeout);
    let printer = Printer::new(&request, Style::Text, Some(formatter), Rc::clone(&timeout));
    let outcome = consume::read(&config, &request, printer, &timeout).await;
    eprint(&format!("Processed a total of {} messages", timeout.printed()));
    outcome
}
