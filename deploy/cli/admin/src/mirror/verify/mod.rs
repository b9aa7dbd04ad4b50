//! `millrace mirror verify`: reads the offsets that both clusters have, and compares them batch by batch.

mod comparison;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;

use cli_client::connection_config::ConnectionConfig;
use cli_client::mirrors::{self, MirrorView, MirroredPartition};
use cli_client::offsets::{self, IsolationLevel, PartitionOffsets};
use cli_client::{Cluster, TopicLeaders, describe};
use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print_result};
use cli_records::range::batches::BatchReader;
use futures::future::try_join_all;
use serde::Serialize;

use self::comparison::Comparison;
use super::args::{VerifyArgs, connect};

use super::source::{at_source, check_cluster_id};

/// The number of partitions that are read at once.
const WORKERS: usize = 4;
/// A record that compaction has removed meanwhile is explained by a later one, so a comparison may have to read on.
const ROUNDS_MAX: usize = 3;

/// The result for one partition.
#[derive(Serialize)]
struct Verified {
    topic: String,
    partition: i32,
    /// The offsets that were compared.
    start: i64,
    end: i64,
    /// The records that are equal on both sides.
    records: u64,
    /// The records that only one side still has, because of compaction.
    compacted: u64,
    /// The first ranges of offsets in which the two sides differ.
    differences: Vec<Range<i64>>,
}

/// One cluster, and the topic that was read last.
struct Side {
    cluster: Cluster,
    topic: Option<TopicLeaders>,
}

pub(super) async fn run(args: &VerifyArgs, style: Style) -> Result<(), CliError> {
    let mut brokers = connect(&args.mirror.bootstrap).await?;
    let view = mirrors::describe_one(&mut brokers, &args.mirror.name, true).await?;
    let source = args.source.conn_config(&view.source)?;
    let only = flatten_lists(&args.topic);
    if let Some(name) = only
        .iter()
        .find(|name| view.partitions.iter().all(|partition| partition.topic != **name))
    {
        return Err(CliError::usage(format!(
            "mirror {} has no topic {name}",
            view.name
        )));
    }
    let missing = missing_copies(&source, &view, &only).await.map_err(at_source)?;
    if view.partitions.is_empty() && missing.is_empty() {
        return Err(CliError::Failed(mirrors::EMPTY_SELECTION.to_owned()));
    }
    let selected: Vec<_> = view
        .partitions
        .iter()
        .filter(|partition| only.is_empty() || only.contains(&partition.topic))
        .collect();
    let queue = RefCell::new(selected.iter().copied());
    let local = brokers.cluster.conn_config();
    let next = || queue.borrow_mut().next();
    let work = try_join_all((0..WORKERS.min(selected.len())).map(|_| verify_all(&source, local, &next)));
    let progress = || {
        format!(
            "{} of {} are not started yet",
            queue.borrow().len(),
            pluralize(selected.len(), "partition")
        )
    };
    let mut results: Vec<Verified> = WaitReporter::start()
        .report_during(progress, work)
        .await?
        .into_iter()
        .flatten()
        .collect();
    results.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
    print_result(style, &results, render(&results));
    for stopped in selected.iter().filter(|partition| partition.stopped) {
        eprint(&format!(
            "{} is stopped, so it lacks the source's later records",
            stopped.name()
        ));
    }
    for name in &missing {
        eprint(&format!(
            "{name} has no copy; `millrace mirror status {}` shows why",
            view.name
        ));
    }
    if missing.is_empty() && results.iter().all(|result| result.differences.is_empty()) {
        Ok(())
    } else {
        Err(CliError::Negative)
    }
}

/// Returns the selected topics and partitions of the source that the mirror has not created.
async fn missing_copies(
    source: &ConnectionConfig,
    view: &MirrorView,
    only: &[String],
) -> Result<Vec<String>, CliError> {
    let mut source = Cluster::connect(source).await?;
    check_cluster_id(&mut source, view).await?;
    let selection = view.mirror.settings.selection().map_err(CliError::Failed)?;
    let copied: BTreeMap<&String, usize> = view.topics().map(|all| (&all[0].topic, all.len())).collect();
    let mut missing = Vec::new();
    for topic in describe::describe_all_topics(source.any()).await? {
        if !only.is_empty() && !only.contains(&topic.name) {
            continue;
        }
        match copied.get(&topic.name) {
            Some(&count) => {
                missing.extend((count..topic.partitions.len()).map(|index| format!("{}-{index}", topic.name)))
            }
            None if selection.has_topic(&topic.name) => missing.push(format!("topic {}", topic.name)),
            None => {}
        }
    }
    Ok(missing)
}

async fn verify_all<'a>(
    source: &ConnectionConfig,
    local: &ConnectionConfig,
    next: impl Fn() -> Option<&'a MirroredPartition>,
) -> Result<Vec<Verified>, CliError> {
    let mut source = Side {
        cluster: Cluster::connect(source).await.map_err(at_source)?,
        topic: None,
    };
    let mut local = Side {
        cluster: Cluster::connect(local).await?,
        topic: None,
    };
    let mut results = Vec::new();
    while let Some(partition) = next() {
        let result = verify(&mut source, &mut local, &partition.topic, partition.partition).await;
        results
            .push(result.map_err(|error| {
                CliError::Failed(format!("cannot compare {}: {error}", partition.name()))
            })?);
    }
    Ok(results)
}

async fn verify(
    source: &mut Side,
    local: &mut Side,
    topic: &str,
    partition: i32,
) -> Result<Verified, CliError> {
    let configs = describe::topic_configs(
        local.cluster.any(),
        &[topic.to_owned()],
        Some(&["cleanup.policy"]),
    )
    .await?;
    let is_compacted = configs
        .values()
        .flat_map(|entries| entries.values())
        .any(|entry| {
            entry
                .value
                .as_ref()
                .is_some_and(|policy| policy.contains("compact"))
        });
    let mut comparison = Comparison::new(is_compacted);
    let mut compared = None::<Range<i64>>;
    let mut is_source_ahead = false;
    for _ in 0..ROUNDS_MAX {
        let theirs = source.offsets(topic, partition).await.map_err(at_source)?;
        let ours = local.offsets(topic, partition).await?;
        let first = theirs.start.max(ours.start);
        let range = compared.get_or_insert(first..first);
        let from = range.end;
        let stable = theirs.readable_end.min(ours.readable_end);
        let end = theirs.end.min(ours.end);
        // Only a `read_committed` fetch lists the aborted transactions, and it ends at the last stable offset.
        for (offsets, isolation) in [
            (from..stable, IsolationLevel::ReadCommitted),
            (from.max(stable)..end, IsolationLevel::ReadUncommitted),
        ] {
            let mut readers =
                [&mut *source, &mut *local].map(|side| side.reader(partition, offsets.clone(), isolation));
            comparison.compare(&mut readers).await?;
        }
        range.end = end.max(from);
        is_source_ahead = ours.end < theirs.end;
        if !comparison.has_unexplained_records() {
            break;
        }
    }
    let Range { start, end } = compared.unwrap_or_default();
    let (records, compacted, differences) = comparison.finish(is_source_ahead);
    Ok(Verified {
        topic: topic.to_owned(),
        partition,
        start,
        end,
        records,
        compacted,
        differences,
    })
}

impl Side {
    async fn offsets(&mut self, name: &str, partition: i32) -> Result<PartitionOffsets, CliError> {
        let topic = match self.topic.take().filter(|topic| topic.name == name) {
            Some(topic) => topic,
            None => self.cluster.topic(name).await?,
        };
        let topic = self.topic.insert(topic);
        offsets::bounds(&mut self.cluster, topic, partition).await
    }

    fn reader(&mut self, partition: i32, offsets: Range<i64>, isolation: IsolationLevel) -> BatchReader<'_> {
        let topic = self.topic.as_mut().expect("the offsets must be listed first");
        BatchReader::new(&mut self.cluster, topic, partition, offsets, isolation)
    }
}

fn render(results: &[Verified]) -> Vec<String> {
    let different = results.iter().filter(|result| !result.differences.is_empty());
    let describe = |result: &Verified| {
        let ranges: Vec<String> = result
            .differences
            .iter()
            .map(|range| format!("{} to {}", range.start, range.end - 1))
            .collect();
        format!(
            "{}-{} differs at offsets {}",
            result.topic,
            result.partition,
            ranges.join(", ")
        )
    };
    let mut lines: Vec<String> = different.map(describe).collect();
    let sum = |count: fn(&Verified) -> u64| results.iter().map(count).sum::<u64>();
    let compacted = Some(sum(|result| result.compacted))
        .filter(|count| *count > 0)
        .map(|count| format!("; compaction has removed {count} more on one side"));
    lines.push(format!(
        "{} of {} are equal, with {}{}",
        results.len() - lines.len(),
        pluralize(results.len(), "partition"),
        pluralize(sum(|result| result.records), "record"),
        compacted.unwrap_or_default()
    ));
    lines
}
