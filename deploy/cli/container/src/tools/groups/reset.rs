//! `kafka-consumer-groups --reset-offsets`.

use std::collections::BTreeMap;
use std::path::Path;

use cli_admin::group::reset::{self, OffsetReset, ResetArgs};
use cli_admin::group::scope::TopicSelector;
use cli_client::errors::collect_errors;
use cli_client::{Cluster, groups};
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::terminal::list::join;
use cli_io::terminal::{eprint, print};

use super::args::GroupsArgs;
use super::describe::check_type;
use crate::tools::columns::print_table;
use crate::tools::usage::Tool;

/// A line of `--export`. It has no group if the command was given only one.
#[derive(Debug, PartialEq)]
struct ExportedOffset {
    group: Option<String>,
    topic: String,
    partition: i32,
    offset: i64,
}

/// Prints the new offsets of each inactive group and, with `--execute`, commits them.
pub async fn run(
    cluster: &mut Cluster,
    groups: &[String],
    args: &GroupsArgs,
    tool: &Tool<'_>,
) -> Result<(), CliError> {
    let file = args.from_file.as_deref().map(read_file).transpose()?;
    if args.group.len() != 1 && file.iter().flatten().any(|line| line.group.is_none()) {
        return Err(tool.unsupported("the file has lines without a group, so it needs exactly one --group"));
    }
    if args.is_implicit_dry_run() {
        eprint("WARN: No action will be performed as the --execute option is missing.");
    }
    let mut rows = Vec::new();
    let mut results = Vec::new();
    for group in groups {
        let steps = match &file {
            Some(offsets) => steps_from_file(offsets, group),
            None => vec![
                args.topic
                    .iter()
                    .map(topic_option)
                    .chain([args.target_option()])
                    .collect(),
            ],
        };
        let resets = reset_group(cluster, group, &steps, args, tool).await;
        for reset in resets.iter().flatten() {
            if args.is_by_time() && reset.new_offset == reset.log_end && !args.export {
                print("");
                print(&format!(
                    "Warn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                    reset.partition, reset.topic
                ));
            }
            rows.push(vec![
                group.clone(),
                reset.topic.clone(),
                reset.partition.to_string(),
                reset.new_offset.to_string(),
            ]);
        }
        results.push(resets.map(drop));
    }
    if args.export {
        let first_column = usize::from(args.group.len() == 1);
        rows.iter().for_each(|row| print(&row[first_column..].join(",")));
        print("");
    } else {
        print("");
        print_table(
            &[("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 0)],
            &rows,
            " ",
        );
    }
    collect_errors(results)
}

/// Each step has options of `millrace group reset-offsets`. All are planned before any offset is committed.
async fn reset_group(
    cluster: &mut Cluster,
    group: &str,
    steps: &[Vec<String>],
    args: &GroupsArgs,
    tool: &Tool<'_>,
) -> Result<Vec<OffsetReset>, CliError> {
    let (description, _) = groups::describe(cluster, group).await?;
    check_type(&description)?;
    if description.member_count() > 0 {
        print("");
        print(&format!(
            "Error: Assignments can only be reset if the group '{group}' is inactive, but the current state is {}.",
            description.state()
        ));
        return Err(CliError::Failed(format!(
            "{group} was not reset; stop its consumers first"
        )));
    }
    if steps.is_empty() && !args.all_groups {
        return Err(CliError::Failed(format!("the file has no offset for {group}")));
    }
    let parse = |options: &[String]| {
        tool.parse_words::<ResetArgs>(&[options, &["--".to_owned(), group.to_owned()]].concat())
    };
    let mut planned = Vec::new();
    for options in steps {
        planned.extend(reset::reset(cluster, &parse(options)?, &mut eprint).await?);
    }
    if args.execute && !planned.is_empty() {
        let mut request = parse(&[&steps[0][..], &["--execute".to_owned()]].concat())?;
        request.planned = Some(planned.clone());
        reset::reset(cluster, &request, &mut eprint).await?;
    }
    Ok(planned)
}

fn topic_option(selector: &TopicSelector) -> String {
    match &selector.partitions {
        Some(partitions) => format!("--topic={}:{}", selector.topic, join(partitions, ",")),
        None => format!("--topic={}", selector.topic),
    }
}

/// The last line for a partition counts.
fn steps_from_file(offsets: &[ExportedOffset], group: &str) -> Vec<Vec<String>> {
    let own = offsets
        .iter()
        .filter(|line| line.group.as_ref().is_none_or(|name| name == group));
    let by_partition = BTreeMap::from_iter(own.map(|line| ((&line.topic, line.partition), line.offset)));
    let step = |((topic, partition), offset)| {
        vec![
            format!("--topic={topic}:{partition}"),
            format!("--to-offset={offset}"),
        ]
    };
    by_partition.into_iter().map(step).collect()
}

fn read_file(path: &Path) -> Result<Vec<ExportedOffset>, CliError> {
    let text = read_argument(path)?;
    let lines = text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty());
    let parse = |(line, number)| {
        parse_line(line).ok_or_else(|| {
            CliError::usage(format!(
                "{}: line {number} is not [GROUP,]TOPIC,PARTITION,OFFSET",
                path.display()
            ))
        })
    };
    lines.map(parse).collect()
}

/// Splits from the end, because only a group's name can contain a comma.
fn parse_line(line: &str) -> Option<ExportedOffset> {
    let mut cells = line.rsplitn(4, ',').map(|cell| cell.trim().trim_matches('"'));
    Some(ExportedOffset {
        offset: cells.next()?.parse().ok()?,
        partition: cells.next()?.parse().ok()?,
        topic: cells.next()?.to_owned(),
        group: cells.next().map(str::to_owned),
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_exported_line_is_read_back(group in prop::option::of("[a,.]{1,5}"), partition: i32, offset: i64, quote in "\"?") {
            let prefix = group.as_ref().map(|group| format!("{quote}{group}{quote},")).unwrap_or_default();
            let expected = ExportedOffset { group, topic: "t".to_owned(), partition, offset };
            prop_assert_eq!(parse_line(&format!("{prefix}{quote}t{quote}, {partition},{offset}\r")), Some(expected));
        }
    }
}
