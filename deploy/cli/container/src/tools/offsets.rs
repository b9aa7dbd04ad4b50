//! `kafka-get-offsets`.

use std::ops::Range;
use std::str::FromStr;

use clap::Args;
use cli_client::describe::describe_all_topics;
use cli_client::offsets::{self, OffsetSpec};
use cli_io::error::CliError;
use cli_io::terminal::print;
use cli_io::time::parse_time;

use super::connection::Connection;
use super::pattern::TopicPattern;

/// The ListOffsets timestamp for the start of the local log, which every partition has.
const EARLIEST_LOCAL: i64 = -4;

/// Options of `kafka-get-offsets`.
#[derive(Args)]
pub struct OffsetsArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long)]
    topic: Option<TopicPattern>,
    #[arg(long, value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Such as orders:1,refunds:0-3,logs.*. A range excludes its end.
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Vec<Selector>,
    /// latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5), or a time.
    #[arg(long, default_value = "latest", allow_hyphen_values = true, value_parser = parse_spec)]
    time: OffsetSpec,
    #[arg(long)]
    exclude_internal_topics: bool,
}

impl OffsetsArgs {
    fn selects(&self, topic: &str, partition: i32) -> bool {
        let matches =
            |selector: &Selector| selector.topic.matches(topic) && selector.partitions.contains(&partition);
        self.topic.as_ref().is_none_or(|pattern| pattern.matches(topic))
            && (self.partitions.is_empty() || self.partitions.contains(&partition))
            && (self.topic_partitions.is_empty() || self.topic_partitions.iter().any(matches))
    }
}

#[derive(Clone)]
struct Selector {
    topic: TopicPattern,
    partitions: Range<i32>,
}

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (topic, range) = text.split_once(':').unwrap_or((text, "-"));
        let number = |text: &str, default| match text.trim() {
            "" => Ok(default),
            digits => digits
                .parse::<i32>()
                .map_err(|_| "expected TOPIC, TOPIC:N or TOPIC:FROM-TO"),
        };
        let partitions = match range.split_once('-') {
            Some((start, end)) => number(start, 0)?..number(end, i32::MAX)?,
            None => number(range, 0)?..number(range, i32::MAX)?.saturating_add(1),
        };
        let topic = if topic.is_empty() { ".*" } else { topic }.parse()?;
        Ok(Self { topic, partitions })
    }
}

fn parse_spec(text: &str) -> Result<OffsetSpec, String> {
    Ok(match text {
        "-1" | "latest" => OffsetSpec::Latest,
        "-2" | "earliest" => OffsetSpec::Earliest,
        "-3" | "max-timestamp" => OffsetSpec::Timestamp(-3),
        "-4" | "earliest-local" => OffsetSpec::Timestamp(EARLIEST_LOCAL),
        "-5" | "latest-tiered" => OffsetSpec::Timestamp(-5),
        _ => OffsetSpec::Timestamp(parse_time(&format!("@{text}"))?),
    })
}

/// Runs `kafka-get-offsets`.
pub async fn run(args: OffsetsArgs) -> Result<(), CliError> {
    let mut cluster = args.connection.cluster().await?;
    let mut has_matched = false;
    for topic in describe_all_topics(cluster.any()).await? {
        let mut partitions = Vec::from_iter(topic.partitions.iter().map(|partition| partition.partition));
        partitions.retain(|partition| args.selects(&topic.name, *partition));
        if partitions.is_empty() || (topic.internal && args.exclude_internal_topics) {
            continue;
        }
        has_matched = true;
        let leaders = cluster.topic(&topic.name).await?;
        for (partition, found) in offsets::resolve(&mut cluster, &leaders, &partitions, args.time).await? {
            // A search that finds no record gives the end, for which Kafka's tool prints nothing.
            let is_search = matches!(args.time, OffsetSpec::Timestamp(time) if time != EARLIEST_LOCAL);
            if !is_search || found.resolved < found.end {
                print(&format!("{}:{partition}:{}", topic.name, found.resolved));
            }
        }
    }
    if has_matched {
        return Ok(());
    }
    Err(CliError::Failed(
        "Could not match any topic-partitions with the specified filters".to_owned(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_excludes_its_end_and_may_be_open() {
        for (text, partitions) in [
            ("t", 0..i32::MAX),
            ("t:", 0..i32::MAX),
            ("t:1", 1..2),
            (":1-3", 1..3),
            ("t:-3", 0..3),
        ] {
            let selector: Selector = text.parse().unwrap();
            assert!(selector.topic.matches("t"));
            assert_eq!(selector.partitions, partitions, "{text}");
        }
        assert!("t:a".parse::<Selector>().is_err());
    }
}
