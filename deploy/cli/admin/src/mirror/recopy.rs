//! `millrace mirror recopy`.

use cli_client::mirrors::{self, MirrorView, MirroredPartition};
use cli_client::permissions;
use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::table::{pluralize, table};
use cli_io::terminal::{Style, print_lines, print_result};
use metadata::mirror::{MirrorAction, MirrorState, RECOPY_PARTITIONS_MAX};
use metadata::security::Operation;
use serde::Serialize;

use super::args::{RecopyArgs, connect};

/// The result of the command.
#[derive(Serialize)]
struct Recopied<'a> {
    name: &'a str,
    executed: bool,
    /// The state before the deletion.
    partitions: Vec<&'a MirroredPartition>,
}

pub(super) async fn run(args: &RecopyArgs, style: Style) -> Result<(), CliError> {
    let name = &args.mirror.name;
    let mut brokers = connect(&args.mirror.bootstrap).await?;
    let view = mirrors::describe_one(&mut brokers, name, false).await?;
    if view.mirror.state != MirrorState::Running {
        return Err(CliError::Failed(format!(
            "mirror {name} is {}, and only a running mirror can copy a partition again",
            view.state
        )));
    }
    let partitions = select(&view, &flatten_lists(&args.partitions))?;
    if let Some(recreated) = partitions.iter().find(|partition| partition.is_recreated()) {
        return Err(CliError::Failed(format!(
            "nothing was deleted: the source has created topic {0} again; `millrace topic delete {0}` copies the new one",
            recreated.topic
        )));
    }
    if args.dry_run {
        permissions::check_cluster(brokers.cluster.any(), Operation::Alter).await?;
    }
    let result = Recopied {
        name,
        executed: args.execute,
        partitions,
    };
    if style == Style::Text {
        print_lines(result.render_plan());
    }
    if args.execute {
        for chunk in result.partitions.chunks(RECOPY_PARTITIONS_MAX) {
            let named = chunk
                .iter()
                .map(|partition| (partition.topic.clone(), partition.partition));
            mirrors::alter(brokers.cluster.any(), name, MirrorAction::Recopy(named.collect())).await?;
        }
    }
    print_result(style, &result, [result.render_outcome()]);
    Ok(())
}

fn select<'a>(view: &'a MirrorView, names: &[String]) -> Result<Vec<&'a MirroredPartition>, CliError> {
    if names.is_empty() {
        return Ok(view
            .partitions
            .iter()
            .filter(|partition| partition.needs_recopy())
            .collect());
    }
    let selected: Vec<_> = view
        .partitions
        .iter()
        .filter(|partition| names.contains(&partition.name()))
        .collect();
    match names
        .iter()
        .find(|name| selected.iter().all(|partition| partition.name() != **name))
    {
        None => Ok(selected),
        Some(unknown) => Err(CliError::usage(format!(
            "mirror {0} has no partition {unknown}; `millrace mirror status {0} --partitions` lists them",
            view.name
        ))),
    }
}

impl Recopied<'_> {
    fn render_plan(&self) -> Vec<String> {
        if self.partitions.is_empty() {
            return Vec::new();
        }
        let row = |partition: &&MirroredPartition| {
            let offsets = match partition.log_start.zip(partition.high_watermark) {
                Some((start, end)) => (end - start).to_string(),
                None => "unknown".to_owned(),
            };
            vec![
                partition.name(),
                offsets,
                partition.problem.clone().unwrap_or_default(),
            ]
        };
        let rows: Vec<_> = self.partitions.iter().map(row).collect();
        table(&["partition", "offsets to delete", "problem"], &rows)
    }

    fn render_outcome(&self) -> String {
        let name = self.name;
        let count = pluralize(self.partitions.len(), "partition");
        if self.partitions.is_empty() {
            format!("no partition of mirror {name} needs a new copy; name one to copy it anyway")
        } else if self.executed {
            format!("the copy of {count} starts again; `millrace mirror status {name}` shows its progress")
        } else {
            format!(
                "nothing was changed. --execute deletes the records of {count} here if the source serves them, and copies what it still has"
            )
        }
    }
}
