//! `millrace audit`: searches the audit log.

mod filter;
mod line;

use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use clap::Args;
use cli_client::Cluster;
use cli_client::errors::collect_errors;
use cli_client::offsets::{self, OffsetSpec};
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_time;
use cli_io::terminal::{Style, check_stdout, eprint, print, print_json_line};
use cli_records::range::records::RecordReader;
use metadata::internal_topics::AUDIT_TOPIC;
use serde_json::Value;

use self::filter::{Filter, field, operation, resources};
use self::line::Line;

/// Above the size of the largest event.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// A record has the time of the broker that wrote it, whose clock may be behind that of the event's node.
const CLOCK_SKEW_MS: i64 = 600_000;

/// Options of `audit`.
#[derive(Debug, Args)]
pub struct AuditArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// Audit files to search instead of the topic; - reads standard input.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    filter: Filter,
}

/// Prints the matching events.
///
/// # Errors
/// Fails if a file or the topic cannot be read.
pub fn run(args: &AuditArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &AuditArgs, style: Style) -> Result<(), CliError> {
    if args
        .filter
        .since
        .zip(args.filter.until)
        .is_some_and(|(since, until)| until <= since)
    {
        return Err(CliError::usage("--until must be later than --since"));
    }
    let mut search = Search {
        filter: &args.filter,
        style,
        progress: WaitReporter::start(),
        counts: Counts::default(),
    };
    if args.files.is_empty() {
        search.read_topic(&args.at).await?;
    }
    let result = collect_errors(args.files.iter().map(|path| search.read_file(path)));
    let Counts {
        events,
        matched,
        malformed,
        lost,
        ..
    } = search.counts;
    if malformed > 0 {
        eprint(&format!(
            "warning: skipped {} without an audit event",
            pluralize(malformed, "line")
        ));
    }
    if lost > 0 {
        eprint(&format!(
            "warning: the log has lost {} in this period; --kind loss shows whose",
            pluralize(lost, "event")
        ));
    }
    if matched == 0 && result.is_ok() && style == Style::Text {
        eprint(&format!("no match in {}", pluralize(events, "event")));
    }
    result
}

#[derive(Clone, Copy, Default)]
struct Counts {
    events: u64,
    matched: u64,
    malformed: u64,
    /// The lines of a node's ordinary log.
    other: u64,
    lost: u64,
}

struct Search<'a> {
    filter: &'a Filter,
    style: Style,
    progress: WaitReporter,
    counts: Counts,
}

impl Search<'_> {
    async fn read_topic(&mut self, at: &BootstrapArgs) -> Result<(), CliError> {
        let mut cluster = Cluster::connect(&at.conn_config()?).await?;
        let mut topic = cluster.topic(AUDIT_TOPIC).await.map_err(|error| {
            CliError::Failed(format!("{error}\nthe nodes write this topic with audit.log.topic.enable=true, and `millrace status` shows why they cannot; otherwise name their audit files"))
        })?;
        let start = self.filter.since.map_or(OffsetSpec::Earliest, |since| {
            OffsetSpec::Timestamp(since.max(CLOCK_SKEW_MS) - CLOCK_SKEW_MS)
        });
        for (partition, bounds) in offsets::resolve(&mut cluster, &topic, &[0], start).await? {
            let mut reader =
                RecordReader::new(&mut cluster, &mut topic, partition, bounds.resolved..bounds.end);
            while let Some(record) = reader.next().await? {
                self.visit(&record.value.unwrap_or_default())?;
            }
        }
        Ok(())
    }

    fn read_file(&mut self, path: &Path) -> Result<(), CliError> {
        let failed = |error: io::Error| CliError::io(&format!("cannot read {}", path.display()), &error);
        let not_a_log = || {
            CliError::Failed(format!(
                "{} has no audit event in UTF-8; pipe a compressed file through zcat",
                path.display()
            ))
        };
        let mut file = BufReader::new(
            host::open_sequential(if path == "-" {
                Path::new("/dev/stdin")
            } else {
                path
            })
            .map_err(failed)?,
        );
        let before = self.counts;
        let mut line = Vec::new();
        while (&mut file)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .map_err(failed)?
            > 0
        {
            if line.len() as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n") {
                if self.counts.events == before.events && self.counts.other == before.other {
                    return Err(not_a_log());
                }
                // The rest of the line is not a line of its own.
                file.skip_until(b'\n').map_err(failed)?;
            }
            self.visit(&line)?;
            line.clear();
        }
        let is_a_log = before.events < self.counts.events || before.other < self.counts.other;
        if !is_a_log && before.malformed < self.counts.malformed {
            return Err(not_a_log());
        }
        Ok(())
    }

    fn visit(&mut self, line: &[u8]) -> Result<(), CliError> {
        let event = match line::parse(line) {
            Line::Event(event) => event,
            Line::Other => {
                self.counts.other += u64::from(!line.trim_ascii().is_empty());
                return Ok(());
            }
            Line::Malformed => {
                self.counts.malformed += 1;
                return Ok(());
            }
        };
        let kind = field(&event, "/metadata/event_code");
        self.counts.events += 1;
        if self.progress.is_due() {
            self.progress
                .maybe_report(&format!("searched {} events", self.counts.events));
        }
        if !self.filter.is_in_range(&event) {
            return Ok(());
        }
        if kind == "loss" {
            self.counts.lost = self
                .counts
                .lost
                .saturating_add(event["count"].as_u64().unwrap_or(1));
        }
        if self.filter.matches(&event) {
            self.counts.matched += 1;
            match self.style {
                Style::Json => print_json_line(&event),
                Style::Text => print(&describe(&event)),
            }
        }
        check_stdout()
    }
}

fn describe(event: &Value) -> String {
    let mut words = vec![format_time(event["time"].as_i64().unwrap_or_default())];
    let columns = [
        "/dst_endpoint/name",
        "/metadata/event_code",
        "/status",
        "/actor/user/name",
        "/src_endpoint/ip",
    ];
    words.extend(columns.map(|pointer| word(field(event, pointer))));
    words.push(word(operation(event)));
    for resource in resources(event) {
        words.push(format!(
            "{}:{}",
            word(field(resource, "/type")),
            word(field(resource, "/name"))
        ));
        words.extend(resource["data"]["change"].as_str().map(word));
    }
    words.extend(event["status_detail"].as_str().map(word));
    words.extend(
        event["count"]
            .as_u64()
            .filter(|count| *count > 1)
            .map(|count| format!("({count} times)")),
    );
    words.join(" ")
}

/// Quotes a text that could be taken for several columns or lines.
fn word(text: &str) -> String {
    if text.is_empty() {
        "-".to_owned()
    } else if text.chars().all(|ch| ch.is_ascii_graphic() && ch != '"') {
        text.to_owned()
    } else {
        format!("{text:?}")
    }
}
