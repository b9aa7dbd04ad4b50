//! Stand-ins for Kafka's command-line tools, with the options that tutorials, health checks and init containers use. For
//! any other tool or option, the error names the `millrace` command that does the work.
//!
//! Standard output is that of Kafka 4.4's tools. Unlike some of those, a tool fails if its work was not done.

mod cluster;
mod columns;
mod configs;
mod connection;
mod console;
mod election;
mod features;
mod groups;
mod offsets;
mod pattern;
mod quorum;
mod storage;
mod topics;
mod usage;
mod users;

use cli_io::error::CliError;
use cli_io::terminal::print;

use usage::Tool;

/// The classes that scripts pass to `kafka-run-class`, without their packages.
const CLASSES: [(&str, &str); 6] = [
    ("ConfigCommand", "kafka-configs"),
    ("ConsoleConsumer", "kafka-console-consumer"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsumerGroupCommand", "kafka-consumer-groups"),
    ("GetOffsetShell", "kafka-get-offsets"),
    ("TopicCommand", "kafka-topics"),
];

/// Runs the tool that the first word names.
pub async fn run(words: &[String]) -> Result<(), CliError> {
    let tool = find(words)?;
    if words[1..] == ["--version"] {
        print(concat!("4.4.0 (Millrace ", env!("CARGO_PKG_VERSION"), ")"));
        return Ok(());
    }
    match tool.name {
        "kafka-topics" => topics::run(tool.parse()?, &tool).await,
        "kafka-broker-api-versions" => cluster::api_versions(tool.parse()?).await,
        "kafka-cluster" => cluster::describe(tool.parse()?).await,
        "cub" | "ub" => cluster::wait_for_brokers(tool.parse()?).await,
        "kafka-storage" => storage::run(tool.parse()?),
        "kafka-configs" => configs::run(tool.parse()?, &tool).await,
        "kafka-console-producer" => console::producer::run(tool.parse()?, &tool).await,
        "kafka-console-consumer" => console::consumer::run(tool.parse()?, &tool).await,
        "kafka-consumer-groups" => groups::run(tool.parse()?, &tool).await,
        "kafka-features" => features::run(tool.parse()?).await,
        "kafka-get-offsets" => offsets::run(tool.parse()?).await,
        "kafka-leader-election" => election::run(tool.parse()?).await,
        "kafka-metadata-quorum" => quorum::run(tool.parse()?).await,
        _ => Err(tool.unsupported("this tool is not available")),
    }
}

fn find(words: &[String]) -> Result<Tool<'_>, CliError> {
    let tool = Tool::find(words[0].strip_suffix(".sh").unwrap_or(&words[0]), &words[1..])?;
    if tool.name != "kafka-run-class" {
        return Ok(tool);
    }
    let class = words.get(1).and_then(|class| class.rsplit('.').next());
    match CLASSES.iter().find(|(known, _)| Some(*known) == class) {
        Some((_, name)) => Tool::find(name, &words[2..]),
        None if class == Some("DumpLogSegments") => Tool::find("kafka-dump-log", &[]),
        None => Err(tool.unsupported("the image has no JVM, and no tool in place of this class")),
    }
}
