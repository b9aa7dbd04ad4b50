//! `millrace mirror copy-back`: writes what a promoted mirror's topics have got since the promotion to its source.
//!
//! It stores no progress. Each copy has a header with its local offset, so a run continues after the last one that the
//! source has.

mod groups;
mod partition;
mod records;
mod schemas;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::Cluster;
use cli_client::fan_out::BrokerFanOut;
use cli_client::mirrors::{self, MirrorView, MirroredPartition};
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::{or_dash, pluralize, table};
use cli_io::terminal::{Style, print_result};
use metadata::mirror::MirrorState;
use metadata::schema_registry::SCHEMAS_TOPIC;
use serde::Serialize;

use self::groups::{GroupOffsets, OffsetChange};
use self::partition::PartitionCopy;
use self::schemas::{Route, SchemaCopy};
use super::args::{CopyBackArgs, connect};
use super::source::{at_source, check_cluster_id};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(45);

const OTHER_RECORDS: &str = "the source has got other records since the promotion. The copies would follow them and replace \
    their keys, and groups would skip them; --force accepts that";

/// The result of the command.
#[derive(Serialize)]
struct CopiedBack {
    name: String,
    executed: bool,
    partitions: Vec<PartitionCopy>,
    offsets: Vec<OffsetChange>,
    /// The versions that the source's registry imports.
    schema_versions: usize,
    /// What is left out, and why.
    blockers: Vec<String>,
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
    let groups = groups::fetch(&mut local, &view).await?;
    let mut progress = WaitReporter::start();
    let clusters = (&mut local.cluster, &mut source.cluster);
    let (mut partitions, schemas) = plan(clusters, args, &view, &groups, &mut progress).await?;
    if args.execute {
        if !args.force {
            check_no_other_records(&partitions)?;
        }
        schemas.execute(&mut source.cluster).await?;
    }
    for copy in &mut partitions {
        let copied = copy
            .copy(
                (&mut local.cluster, &mut source.cluster),
                args.execute,
                &mut progress,
            )
            .await;
        copied.map_err(|error| {
            CliError::Failed(format!(
                "cannot copy {} back: {error}; the command can be run again",
                copy.name()
            ))
        })?;
    }
    let offsets = groups::plan(&mut source.cluster, &groups, &partitions)
        .await
        .map_err(at_source)?;
    if args.execute {
        check_unchanged(&mut local, &view).await?;
        groups::commit(&mut source.cluster, &offsets)
            .await
            .map_err(at_source)?;
    }
    let result = CopiedBack {
        name: view.name,
        executed: args.execute,
        partitions,
        offsets,
        schema_versions: schemas.imports.len(),
        blockers: schemas.blockers,
    };
    print_result(style, &result, result.render());
    if result.executed && !result.blockers.is_empty() {
        return Err(CliError::Failed(
            "the source has got everything except what the blockers name".to_owned(),
        ));
    }
    Ok(())
}

/// Returns the partitions and the schemas that can be copied.
async fn plan(
    (local, source): (&mut Cluster, &mut Cluster),
    args: &CopyBackArgs,
    view: &MirrorView,
    groups: &GroupOffsets,
    progress: &mut WaitReporter,
) -> Result<(Vec<PartitionCopy>, SchemaCopy), CliError> {
    let mut route = None;
    if !args.skip_schemas {
        route = Some(Route::find(source, view).await.map_err(at_source)?);
    }
    let is_copied = |partition: &&MirroredPartition| {
        partition.topic != SCHEMAS_TOPIC || matches!(route, Some(Route::Topic))
    };
    let copied = Vec::from_iter(view.partitions.iter().filter(is_copied));
    let mut partitions = survey((local, source), &copied, groups, progress).await?;
    let Some(mut route) = route else {
        return Ok((partitions, SchemaCopy::default()));
    };
    // Another registry writes to its topic whenever it starts, which must not stop the other topics.
    if !args.force
        && partitions
            .iter()
            .any(|copy| copy.topic == SCHEMAS_TOPIC && copy.only_at_source > 0)
    {
        route = Route::Closed(format!(
            "the source's {SCHEMAS_TOPIC} has got other records since the promotion; --force adds the copies after them"
        ));
    }
    let schemas = SchemaCopy::plan((local, source), view, route, &mut partitions).await?;
    Ok((partitions, schemas))
}

/// Reads every partition of the source before anything is written.
async fn survey(
    (local, source): (&mut Cluster, &mut Cluster),
    partitions: &[&MirroredPartition],
    groups: &GroupOffsets,
    progress: &mut WaitReporter,
) -> Result<Vec<PartitionCopy>, CliError> {
    let mut positions: BTreeMap<_, BTreeSet<i64>> = BTreeMap::new();
    for committed in groups.values().flatten() {
        positions
            .entry((&committed.topic, committed.partition))
            .or_default()
            .insert(committed.offset);
    }
    let mut copies = Vec::new();
    for partition in partitions {
        progress.maybe_report(&format!("reading {} at the source", partition.name()));
        let positions = positions
            .remove(&(&partition.topic, partition.partition))
            .unwrap_or_default();
        let surveyed = PartitionCopy::survey((local, source), partition, positions).await;
        copies.push(surveyed.map_err(|error| {
            CliError::Failed(format!(
                "nothing was written, because {} cannot be copied back: {error}",
                partition.name()
            ))
        })?);
    }
    Ok(copies)
}

fn check_no_other_records(partitions: &[PartitionCopy]) -> Result<(), CliError> {
    match partitions.iter().find(|copy| copy.only_at_source > 0) {
        None => Ok(()),
        Some(copy) => Err(CliError::Failed(format!(
            "nothing was written: {}: {OTHER_RECORDS}",
            copy.name()
        ))),
    }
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
        let mut lines = self.partition_table();
        if !self.offsets.is_empty() {
            lines.push(String::new());
            lines.extend(self.offset_table());
        }
        if !self.executed && self.partitions.iter().any(|copy| copy.only_at_source > 0) {
            lines.push(format!("warning: {OTHER_RECORDS}"));
        }
        if self.partitions.iter().any(|copy| copy.deleted_offsets > 0) {
            lines.push(
                "warning: this cluster has deleted records since the promotion, which cannot be copied"
                    .to_owned(),
            );
        }
        lines.extend(self.blockers.iter().map(|blocker| format!("blocker: {blocker}")));
        let mut records = pluralize(
            self.partitions.iter().map(|copy| copy.records).sum::<u64>(),
            "record",
        );
        if self.schema_versions > 0 {
            records = format!(
                "{} and {records}",
                pluralize(self.schema_versions, "schema version")
            );
        }
        let offsets = pluralize(self.offsets.len(), "committed offset");
        lines.push(if self.executed {
            format!("wrote {records} to the source, and changed {offsets} there")
        } else {
            format!(
                "nothing was changed. --execute writes {records} to the source, and changes {offsets} there"
            )
        });
        lines
    }

    fn partition_table(&self) -> Vec<String> {
        let row = |copy: &PartitionCopy| {
            let counts = [
                copy.records,
                copy.already_copied,
                copy.only_at_source,
                copy.deleted_offsets,
            ];
            [copy.name()]
                .into_iter()
                .chain(counts.map(|count| count.to_string()))
                .collect()
        };
        let rows: Vec<Vec<String>> = self.partitions.iter().map(row).collect();
        table(
            &[
                "partition",
                "to copy",
                "already copied",
                "only at the source",
                "deleted here",
            ],
            &rows,
        )
    }

    fn offset_table(&self) -> Vec<String> {
        let row = |change: &OffsetChange| {
            vec![
                change.group.clone(),
                format!("{}-{}", change.topic, change.partition),
                or_dash(change.before),
                change.after.to_string(),
            ]
        };
        let rows: Vec<Vec<String>> = self.offsets.iter().map(row).collect();
        table(
            &["group", "partition", "offset at the source", "new offset"],
            &rows,
        )
    }
}
