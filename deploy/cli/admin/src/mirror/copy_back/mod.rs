//! `millrace mirror copy-back`: writes what a promoted mirror's topics have got since the promotion to its source.
//!
//! It stores no progress. Each run first finds the records that the source has already, so it can be repeated.

mod groups;
mod partition;
mod records;

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::Cluster;
use cli_client::fan_out::BrokerFanOut;
use cli_client::mirrors::{self, MirrorView};
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::{pluralize, table};
use cli_io::terminal::{Style, print, print_json};
use metadata::mirror::MirrorState;
use serde::Serialize;

use self::partition::{CopiedPartition, PartitionCopier};
use super::args::{CopyBackArgs, connect};
use super::source::{at_source, check_cluster_id};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(45);

/// The result of the command.
#[derive(Serialize)]
struct CopiedBack {
    name: String,
    executed: bool,
    partitions: Vec<CopiedPartition>,
    /// The new offsets at the source: by group, topic and partition.
    groups: groups::GroupOffsets,
}

pub(super) async fn run(args: &CopyBackArgs, style: Style) -> Result<(), CliError> {
    let mut local = connect(&args.mirror.bootstrap).await?;
    let view = mirrors::describe_one(&mut local, &args.mirror.name, false).await?;
    check_promotion(&view)?;
    let config = args.source.conn_config(&view.source)?;
    let mut source = BrokerFanOut::connect(&config, REQUEST_TIMEOUT)
        .await
        .map_err(at_source)?;
    check_cluster_id(&mut source.cluster, &view)
        .await
        .map_err(at_source)?;
    check_partitions(&mut source.cluster, &view).await?;
    let mut result = CopiedBack {
        name: view.name.clone(),
        executed: args.execute,
        partitions: Vec::new(),
        groups: groups::fetch(&mut local, &view).await?,
    };
    let mut copier = PartitionCopier {
        reader: Cluster::connect(&config).await.map_err(at_source)?,
        source: &mut source.cluster,
        local: &mut local.cluster,
        executes: args.execute,
        progress: WaitReporter::start(),
    };
    for partition in &view.partitions {
        let topics = result
            .groups
            .values_mut()
            .filter_map(|topics| topics.get_mut(&partition.topic));
        let positions = topics
            .filter_map(|offsets| offsets.get_mut(&partition.partition))
            .collect();
        let copied = copier.copy(partition, positions).await.map_err(|error| {
            CliError::Failed(format!(
                "cannot copy {} back: {error}; the command can be run again",
                partition.name()
            ))
        })?;
        result.partitions.push(copied);
    }
    if args.execute {
        check_unchanged(&mut local, &view).await?;
        groups::commit(&mut source.cluster, &result.groups)
            .await
            .map_err(at_source)?;
    }
    match style {
        Style::Json => print_json(&result),
        Style::Text => result.render().iter().for_each(|line| print(line)),
    }
    Ok(())
}

fn check_promotion(view: &MirrorView) -> Result<(), CliError> {
    let name = &view.name;
    if view.mirror.state != MirrorState::Promoted {
        return Err(CliError::Failed(format!(
            "mirror {name} is not promoted, so the source has all its records"
        )));
    }
    if view
        .partitions
        .iter()
        .all(|partition| partition.promoted_at.is_none())
    {
        return Err(CliError::Failed(format!(
            "the offsets at the promotion of mirror {name} are unknown, because they are stored only from millrace.version 9 on"
        )));
    }
    if let Some(open) = view
        .partitions
        .iter()
        .find(|partition| partition.open_transaction)
    {
        return Err(CliError::Failed(format!(
            "{} has an open transaction; stop its producer, and wait until the transaction has ended",
            open.name()
        )));
    }
    Ok(())
}

/// A record must stay in its partition, or the records of one key would lose their order.
async fn check_partitions(source: &mut Cluster, view: &MirrorView) -> Result<(), CliError> {
    for partitions in view.topics() {
        let topic = source.topic(&partitions[0].topic).await.map_err(at_source)?;
        if topic.leaders.len() < partitions.len() {
            return Err(CliError::Failed(format!(
                "topic {} has {} here, but only {} at the source; add the others there",
                topic.name,
                pluralize(partitions.len(), "partition"),
                topic.leaders.len()
            )));
        }
    }
    Ok(())
}

async fn check_unchanged(local: &mut BrokerFanOut, before: &MirrorView) -> Result<(), CliError> {
    let ends = |view: &MirrorView| -> BTreeMap<String, Option<i64>> {
        view.partitions
            .iter()
            .map(|partition| (partition.name(), partition.high_watermark))
            .collect()
    };
    let copied = ends(before);
    let after = mirrors::describe_one(local, &before.name, false).await?;
    match ends(&after)
        .iter()
        .find(|(name, end)| copied.get(*name) != Some(*end))
    {
        None => Ok(()),
        Some((name, _)) => Err(CliError::Failed(format!(
            "{name} has got more records meanwhile, so no group was changed; stop its producers, and run the command again"
        ))),
    }
}

impl CopiedBack {
    fn render(&self) -> Vec<String> {
        let row = |copied: &CopiedPartition| {
            let counts = [
                copied.records,
                copied.already_copied,
                copied.only_at_source,
                copied.deleted_offsets,
            ];
            let name = format!("{}-{}", copied.topic, copied.partition);
            [name]
                .into_iter()
                .chain(counts.map(|count| count.to_string()))
                .collect()
        };
        let rows: Vec<Vec<String>> = self.partitions.iter().map(row).collect();
        let mut lines = table(
            &[
                "partition",
                "to copy",
                "already copied",
                "only at the source",
                "deleted here",
            ],
            &rows,
        );
        if self.partitions.iter().any(|copied| 0 < copied.only_at_source) {
            lines.push(
                "warning: the source has records that this cluster never got, and groups that are past the promotion skip them"
                    .to_owned(),
            );
        }
        if self.partitions.iter().any(|copied| 0 < copied.deleted_offsets) {
            lines.push(
                "warning: this cluster has deleted records since the promotion, which cannot be copied"
                    .to_owned(),
            );
        }
        let records = pluralize(
            self.partitions.iter().map(|copied| copied.records).sum::<u64>(),
            "record",
        );
        let groups = pluralize(self.groups.len(), "group");
        lines.push(if self.executed {
            format!("wrote {records} to the source, and set the offsets of {groups} there")
        } else {
            format!("nothing was changed. --execute writes {records} to the source, and sets the offsets of {groups} there")
        });
        lines
    }
}
