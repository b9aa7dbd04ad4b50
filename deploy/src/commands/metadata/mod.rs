//! `millrace metadata`: what the metadata was, what changed, and who did it.

mod point;

use clap::Subcommand;
use metadata::delta::Delta;
use metadata::history::{self, Blame, Change, Origin, Path, Step};
use serde_json::{Value, json};

use super::options::AtControllers;
use crate::cluster::past::{Depth, Past};
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::origin::OriginView;
use crate::terminal::table::table;
use crate::terminal::{self, Style, printable, say, say_json, tell};
use point::{Point, Seek};

const LOOK_AGAIN: std::time::Duration = std::time::Duration::from_millis(500);

/// The folders of the root.
const TOP: [&str; 9] = [
    "acls",
    "brokers",
    "client-metrics",
    "features",
    "groups",
    "producer-ids",
    "quotas",
    "topics",
    "users",
];

/// What to see of the metadata. A PATH is a value or a folder, such as /topics/orders/config; left out, it is everything.
#[derive(Debug, Subcommand)]
pub enum MetadataCommand {
    /// Every change that is kept, with who made it; as JSON, one a line.
    Log {
        /// Where the cluster is.
        #[command(flatten)]
        at: AtControllers,
        /// Only changes there.
        #[arg(default_value = "/", value_parser = path)]
        path: Path,
        /// Begin with this offset or time; `now` leaves out the past.
        #[arg(long, value_name = "OFFSET|TIME")]
        from: Option<Point>,
        /// Go on with new changes until Ctrl-C.
        #[arg(long, short)]
        follow: bool,
    },
    /// The values, now or at a point of the past.
    Show {
        /// Where the cluster is.
        #[command(flatten)]
        cluster: AtControllers,
        /// Only those there.
        #[arg(default_value = "/", value_parser = path)]
        path: Path,
        /// An offset, or a time such as 2026-03-01T14:30 (UTC).
        #[arg(long, value_name = "OFFSET|TIME", default_value = "now")]
        at: Point,
    },
    /// What differs between two points: offsets, times, or `now`.
    Diff {
        /// Where the cluster is.
        #[command(flatten)]
        at: AtControllers,
        /// From here.
        a: Point,
        /// To here.
        b: Point,
        /// Only there.
        #[arg(default_value = "/", value_parser = path)]
        path: Path,
    },
    /// Who changed each value last, from where and when; also of those that were removed.
    Blame {
        /// Where the cluster is.
        #[command(flatten)]
        at: AtControllers,
        /// Which values.
        #[arg(value_parser = path)]
        path: Path,
    },
}

/// Also as `millrace config` names resources.
fn path(text: &str) -> Result<Path, String> {
    let Ok(path) = match text.split_once(':') {
        Some((kind @ ("topic" | "broker" | "group"), name)) => format!("{kind}s/{name}").parse::<Path>(),
        _ => text.parse(),
    };
    match path.first_segment().is_none_or(|top| TOP.contains(&top)) {
        true => Ok(path),
        false => Err(format!("a path begins with one of /{}", TOP.join(" /"))),
    }
}

/// Carries out a command on the metadata.
///
/// # Errors
/// When no controller tells it, or the history does not have what is asked for.
pub async fn run(command: &MetadataCommand, style: Style) -> Result<(), Failure> {
    let open = async |at: &AtControllers, depth| Past::open(&at.quorum().await?, depth).await;
    match command {
        MetadataCommand::Log {
            at,
            path,
            from,
            follow,
        } => log(at, path, *from, *follow, style).await,
        MetadataCommand::Show { cluster, path, at } => {
            let depth = if *at == Point::Now {
                Depth::Present
            } else {
                Depth::History
            };
            show(open(cluster, depth).await?, path, *at, style).await
        }
        MetadataCommand::Diff { at, a, b, path } => {
            diff(open(at, Depth::History).await?, [*a, *b], path, style).await
        }
        MetadataCommand::Blame { at, path } => blame(open(at, Depth::History).await?, path, style).await,
    }
}

async fn log(
    at: &AtControllers,
    path: &Path,
    from: Option<Point>,
    follow: bool,
    style: Style,
) -> Result<(), Failure> {
    let mut past = Past::open(&at.quorum().await?, Depth::History).await?;
    let mut interrupt = follow.then(Interrupt::new).transpose()?;
    let mut has_begun = from.is_none();
    while let Some(step) = past.next().await? {
        has_begun |= from
            .and_then(|from| from.place_of(&step))
            .is_some_and(std::cmp::Ordering::is_ge);
        if has_begun {
            show_step(&step, path, style)?;
        }
    }
    past.until = None;
    while let Some(interrupt) = &mut interrupt {
        tokio::select! {
            step = next_of_anybody(&mut past, at) => step?.map_or(Ok(()), |step| show_step(&step, path, style))?,
            () = interrupt.next() => break,
        }
    }
    Ok(())
}

/// Whoever follows wants to see a failover, too.
async fn next_of_anybody(past: &mut Past, at: &AtControllers) -> Result<Option<Step>, Failure> {
    loop {
        match past.next().await {
            Err(why) if past.is_cut => tell(&format!("{why}; waiting for a controller")),
            step => return step,
        }
        while past.is_cut {
            tokio::time::sleep(LOOK_AGAIN).await;
            if let Ok(quorum) = at.quorum().await {
                past.resume(&quorum).await.ok();
            }
        }
    }
}

fn show_step(step: &Step, path: &Path, style: Style) -> Result<(), Failure> {
    let last = step.after.next_offset.0 - 1;
    if step.origin.is_none() && step.before.is_empty() {
        tell(&format!(
            "the history begins behind offset {last}; `millrace metadata show --at {last}` shows what there was"
        ));
        return Ok(());
    }
    let (changes, origin) = (step.changes(path), step.origin.as_deref().map(OriginView::from));
    match (style, &origin) {
        _ if changes.is_empty() => return Ok(()),
        (Style::Json, _) => {
            say(&json!({ "offset": last, "origin": origin, "changes": in_json(&changes) }).to_string())
        }
        (Style::Text, Some(origin)) => say(&format!("{last}  {}  {}", origin.time, origin.who_and_why())),
        (Style::Text, None) => say(&format!(
            "{} to {last}  not kept one by one",
            step.before.next_offset
        )),
    }
    if style == Style::Text {
        changes
            .iter()
            .for_each(|change| say(&format!("  {}", printable(&change.to_string()))));
    }
    terminal::delivered()
}

fn in_json(changes: &[Change]) -> Vec<Value> {
    changes
        .iter()
        .map(|it| json!({ "path": it.path.to_string(), "before": it.before, "after": it.after }))
        .collect()
}

fn nothing_at(path: &Path, when: &str) -> Failure {
    Failure::Refused(format!(
        "there is nothing at {path} ({when}); `millrace metadata show` lists what there is"
    ))
}

async fn show(past: Past, path: &Path, at: Point, style: Style) -> Result<(), Failure> {
    let mut seek = Seek::of(at);
    let present = past.walk(|step| seek.note(step)).await?;
    let values = history::values(&seek.end(&present)?, path);
    match style {
        _ if values.is_empty() => return Err(nothing_at(path, &at.to_string())),
        Style::Json => say_json(
            &values
                .into_iter()
                .map(|(path, value)| (path.to_string(), value.into()))
                .collect::<serde_json::Map<_, _>>(),
        ),
        Style::Text => values
            .iter()
            .for_each(|(path, value)| say(&format!("{path} = {}", printable(value)))),
    }
    Ok(())
}

async fn diff(past: Past, points: [Point; 2], path: &Path, style: Style) -> Result<(), Failure> {
    let mut seeks = points.map(Seek::of);
    let present = past
        .walk(|step| seeks.iter_mut().for_each(|seek| seek.note(step)))
        .await?;
    let [before, after] = seeks.map(|seek| seek.end(&present));
    let (before, after) = (before?, after?);
    let changes = history::changes(&before, &after, &Delta::between(&before, &after), path);
    match style {
        Style::Json => say_json(&in_json(&changes)),
        Style::Text if changes.is_empty() => tell(&format!("nothing differs at {path}")),
        Style::Text => changes
            .iter()
            .for_each(|change| say(&printable(&change.to_string()))),
    }
    Ok(())
}

async fn blame(past: Past, path: &Path, style: Style) -> Result<(), Failure> {
    let mut blame = Blame::new(path.clone());
    past.walk(|step| blame.record_step(step)).await?;
    let view = |origin: Option<&Origin>| origin.map(OriginView::from);
    let lines = blame
        .last
        .iter()
        .map(|(path, (value, origin))| (path.to_string(), value, view(origin.as_deref())));
    let row = |(path, value, origin): (String, &Option<String>, Option<OriginView>)| {
        let value = value.as_deref().map_or("(removed)".to_owned(), printable);
        match origin {
            Some(it) => vec![
                path,
                value,
                it.offset.to_string(),
                it.time.clone(),
                it.who_and_why(),
            ],
            None => vec![
                path,
                value,
                "-".to_owned(),
                "-".to_owned(),
                "not in the history".to_owned(),
            ],
        }
    };
    match style {
        _ if blame.last.is_empty() => return Err(nothing_at(path, "in all of the history")),
        Style::Json => say_json(
            &lines
                .map(|(path, value, origin)| json!({ "path": path, "value": value, "origin": origin }))
                .collect::<Vec<_>>(),
        ),
        Style::Text => table(
            &["path", "value", "offset", "time", "by"],
            &lines.map(row).collect::<Vec<_>>(),
        )
        .iter()
        .for_each(|line| say(line)),
    }
    Ok(())
}
