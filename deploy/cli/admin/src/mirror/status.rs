//! `millrace mirror status`.

use cli_client::mirrors::{self, MirrorLag, MirrorView, MirroredPartition};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, or_dash, pluralize, table};
use cli_io::terminal::{Style, print, print_json, print_lines};
use metadata::mirror::MirrorState;
use serde::Serialize;

use super::args::{StatusArgs, connect};

const PROBLEMS_MAX: usize = 20;

#[derive(Serialize)]
struct WithTotals<'a> {
    #[serde(flatten)]
    lag: MirrorLag,
    #[serde(flatten)]
    view: &'a MirrorView,
}

pub(super) async fn run(args: &StatusArgs, style: Style) -> Result<(), CliError> {
    let mut brokers = connect(&args.bootstrap).await?;
    let views = match &args.name {
        Some(name) => vec![mirrors::describe_one(&mut brokers, name, args.sync).await?],
        None => mirrors::describe(&mut brokers, None).await?,
    };
    match style {
        Style::Json => print_json(&Vec::from_iter(views.iter().map(|view| WithTotals {
            lag: MirrorLag::of(&view.partitions),
            view,
        }))),
        Style::Text if views.is_empty() => {
            print("there are no mirrors; `millrace mirror plan` is the first step to one")
        }
        Style::Text => print_lines(views.iter().flat_map(|view| render(view, args.partitions))),
    }
    Ok(())
}

fn render(view: &MirrorView, lists_partitions: bool) -> Vec<String> {
    let throttle = view
        .mirror
        .settings
        .throttle
        .map(|rate| format!(", throttled to {}/s per broker", format_bytes(rate)));
    let mut lines = vec![
        format!(
            "mirror {} is {}; its source is {}{}",
            view.name,
            view.state,
            view.source,
            throttle.unwrap_or_default()
        ),
        summary(view),
    ];
    if view.mirror.state != MirrorState::Promoted && !view.partitions.is_empty() {
        lines.push(String::new());
        lines.extend(if lists_partitions {
            partition_table(view)
        } else {
            topic_table(view)
        });
    }
    if view.mirror.state == MirrorState::Promoted && lists_partitions {
        lines.push(String::new());
        lines.extend(promotion_table(view));
    }
    if !view.local_groups.is_empty() {
        lines.push(format!(
            "these groups are active here, and keep their own offsets: {}",
            view.local_groups.join(", ")
        ));
    }
    if !view.local_acls.is_empty() {
        lines.push(
            "these ACLs apply only here, and stay because the mirror has not added them; if the source has revoked one, \
             run `millrace acl remove` here too:"
                .to_owned(),
        );
        lines.extend(view.local_acls.iter().map(|acl| format!("  {acl}")));
    }
    let problems = [view.problems.clone(), view.partition_problems()].concat();
    lines.extend(
        problems
            .iter()
            .take(PROBLEMS_MAX)
            .map(|problem| format!("problem: {problem}")),
    );
    lines.extend((problems.len() > PROBLEMS_MAX).then(|| {
        format!(
            "{} more; --json lists all",
            pluralize(problems.len() - PROBLEMS_MAX, "problem")
        )
    }));
    lines
}

fn summary(view: &MirrorView) -> String {
    let size = format!(
        "{}, {}",
        pluralize(view.topics().count(), "topic"),
        pluralize(view.partitions.len(), "partition")
    );
    let lag = MirrorLag::of(&view.partitions);
    let groups = pluralize(view.groups, "group");
    match (view.mirror.state, lag.lag_records.zip(lag.percent_copied)) {
        (MirrorState::Promoted, _) => format!("{size}: writable"),
        (MirrorState::Paused, _) => format!("{size}: `millrace mirror resume {}` continues", view.name),
        (_, Some((records, percent))) => {
            let seconds = lag
                .lag_seconds
                .map(|seconds| format!(" and {seconds} s"))
                .unwrap_or_default();
            format!(
                "{size}, {groups}: {percent}% copied, {}{seconds} behind",
                pluralize(records, "record")
            )
        }
        (_, None) => format!("{size}, {groups}: the lag of some partitions is unknown"),
    }
}

fn topic_table(view: &MirrorView) -> Vec<String> {
    let row = |all: &[MirroredPartition]| {
        [vec![all[0].topic.clone(), all.len().to_string()], lag_cells(all)].concat()
    };
    table(
        &["topic", "partitions", "lag", "seconds", "copied"],
        &Vec::from_iter(view.topics().map(row)),
    )
}

fn partition_table(view: &MirrorView) -> Vec<String> {
    let row = |partition: &MirroredPartition| {
        [
            vec![
                partition.name(),
                or_dash(partition.high_watermark),
                or_dash(partition.source_end),
            ],
            lag_cells(std::slice::from_ref(partition)),
        ]
        .concat()
    };
    table(
        &["partition", "end", "source end", "lag", "seconds", "copied"],
        &Vec::from_iter(view.partitions.iter().map(row)),
    )
}

fn promotion_table(view: &MirrorView) -> Vec<String> {
    let row = |partition: &MirroredPartition| {
        vec![
            partition.name(),
            or_dash(partition.promoted_at),
            or_dash(partition.high_watermark),
            or_dash(partition.stale_from),
        ]
    };
    let rows: Vec<_> = view.partitions.iter().map(row).collect();
    table(&["partition", "promoted at", "end", "stale from"], &rows)
}

fn lag_cells(partitions: &[MirroredPartition]) -> Vec<String> {
    let lag = MirrorLag::of(partitions);
    vec![
        or_dash(lag.lag_records),
        or_dash(lag.lag_seconds),
        or_dash(lag.percent_copied.map(|percent| format!("{percent}%"))),
    ]
}
