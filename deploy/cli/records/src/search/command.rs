//! `millrace search` and `millrace topic analyze`.

use std::io::Write as _;
use std::time::Duration;

use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::table::{format_bytes, pluralize, table};
use cli_io::terminal::times::format_time;
use cli_io::terminal::{self, Style, TrackedStdout, eprint, escape_control, print_result};
use host::{Clock as _, OsClock};

use super::args::{AnalyzeArgs, SearchArgs};
use super::payload::{Payload, PayloadFormat};
use super::query::{RecordFilter, binary_number};
use super::record::{ScannedRecord, TransactionState};
use super::scan::{MatchSink, Scan};
use super::summary::Report;
use crate::consume::format::write_json;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// The time for a partition to become readable again, which is longer than an election takes.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(15);
const BINARY_PREVIEW_CHARS: usize = 200;

/// Prints the matches as they are found.
#[derive(Debug)]
struct Printer {
    style: Style,
    max_messages: u64,
    printed: u64,
    /// The matches in open transactions.
    pending: u64,
    is_closed: bool,
    line: Vec<u8>,
}

impl MatchSink for Printer {
    async fn write(&mut self, topic: &str, record: &ScannedRecord<'_>) -> Result<(), CliError> {
        self.pending += u64::from(record.transaction == Some(TransactionState::Pending));
        if !record.is_committed() || self.is_full() {
            return Ok(());
        }
        let line = &mut self.line;
        line.clear();
        match self.style {
            Style::Json => write_json(
                line,
                topic,
                record.partition,
                record.offset,
                record.timestamp,
                &record.raw,
                &record.json,
            ),
            Style::Text => line.extend(text_line(topic, record).bytes()),
        }
        self.is_closed = TrackedStdout
            .write_all(line)
            .and_then(|()| TrackedStdout.flush())
            .is_err();
        self.printed += 1;
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.is_closed || self.printed >= self.max_messages
    }
}

/// Runs `search`.
///
/// # Errors
/// [`CliError::Negative`] if no record matches. Fails if a part of the range was not read.
pub fn search(args: &SearchArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(async move {
        let query = args.scan.query(false)?;
        if query.filter.is_empty() && query.until.is_none() && args.max_messages.is_none() {
            return Err(CliError::usage(
                "give --key, --header, --text or --field; to print all records, use `millrace consume`",
            ));
        }
        let printer = Printer {
            style,
            max_messages: args.max_messages.unwrap_or(u64::MAX),
            printed: 0,
            pending: 0,
            is_closed: false,
            line: Vec::new(),
        };
        let filter = query.filter.clone();
        let mut scan = Scan::start(&args.scan.at.conn_config()?, query, Some(printer)).await?;
        read_all(&mut scan).await?;
        conclude(&scan, &filter, style)
    })
}

/// Fails unless the printed records are all that match, or all that were asked for.
fn conclude(scan: &Scan<Printer>, filter: &RecordFilter, style: Style) -> Result<(), CliError> {
    let printer = scan.sink.as_ref().expect("the scan was started with a sink");
    match terminal::check_stdout() {
        // The reader of standard output has had enough, which is not an error.
        Err(CliError::StdoutClosed) => return Ok(()),
        outcome => outcome?,
    }
    if style == Style::Text {
        let scanned = pluralize(scan.selection.scanned_records, "record");
        eprint(&format!("found {} in {scanned}", printer.printed));
    }
    let needs_schemas = filter.exact_key.is_some() || !filter.anywhere.is_empty();
    let gap = if printer.is_full() {
        return Ok(());
    } else if printer.pending > 0 {
        format!(
            "{} may match behind an open transaction; see `millrace transaction list`",
            pluralize(printer.pending, "further record")
        )
    } else if scan.undecoded_values > 0
        && (!filter.fields.is_empty() || (needs_schemas && scan.schema_problem.is_some()))
    {
        format!(
            "{} could not be decoded by a schema",
            pluralize(scan.undecoded_values, "value")
        )
    } else if printer.printed == 0 {
        return Err(CliError::Negative);
    } else {
        return Ok(());
    };
    Err(CliError::Failed(format!("the result may be incomplete: {gap}")))
}

/// Runs `topic analyze`.
///
/// # Errors
/// Fails after printing the summary if a part of the range was not read.
pub fn analyze(args: &AnalyzeArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(async move {
        let mut scan = Scan::start(&args.scan.at.conn_config()?, args.scan.query(true)?, None).await?;
        let result = read_all(&mut scan).await;
        let report = scan.summary.unwrap_or_default().report(args.top);
        print_result(style, &report, summary_lines(&report));
        if report.totals.pending > 0 {
            eprint(&format!(
                "warning: not counted: {} behind an open transaction",
                pluralize(report.totals.pending, "record")
            ));
        }
        result
    })
}

/// Reads to the end of the range or until a stop signal, and reports the progress.
async fn read_all(scan: &mut Scan<Printer>) -> Result<(), CliError> {
    let mut interrupt = Interrupt::new()?;
    let result = tokio::select! {
        result = read_with_retries(scan) => result,
        () = interrupt.recv() => Err(CliError::Failed("interrupted".to_owned())),
    };
    if let Some(problem) = &scan.schema_problem {
        eprint(&format!("warning: {problem}"));
    }
    result.map_err(|error| CliError::Failed(format!("{error}; the result covers only {}", progress(scan))))
}

async fn read_with_retries(scan: &mut Scan<Printer>) -> Result<(), CliError> {
    let clock = OsClock::new();
    let mut reported_at = clock.now();
    let new_retry = || Retry::every(RETRY_BACKOFF).with_timeout(RECOVERY_TIMEOUT);
    let mut retry = new_retry();
    loop {
        let before = scan.selection.progress();
        scan.advance().await?;
        if scan.selection.progress() != before {
            retry = new_retry();
        }
        if clock.now().since(reported_at) >= PROGRESS_INTERVAL {
            reported_at = clock.now();
            eprint(&format!("read {}; Ctrl-C stops", progress(scan)));
        }
        if !scan.is_finished() {
            continue;
        }
        let Some(reason) = scan.problems.values().next().cloned() else {
            return Ok(());
        };
        if scan.is_at_limit() {
            return Ok(());
        }
        if retry.is_exhausted() {
            return Err(CliError::Failed(reason));
        }
        retry.backoff_with_reason(async || reason).await;
        scan.recover().await?;
    }
}

fn progress(scan: &Scan<Printer>) -> String {
    let (done, total) = scan.selection.progress();
    match scan.problems.len() {
        0 => format!("{done} of {total} offsets"),
        count => format!(
            "{done} offsets, without the rest of {}",
            pluralize(count, "partition")
        ),
    }
}

fn text_line(topic: &str, scanned: &ScannedRecord<'_>) -> String {
    let record = scanned.decoded();
    let key = record.key.and_then(binary_number);
    let mut line = format!(
        "{topic}:{}:{}  {}  key={}",
        scanned.partition,
        scanned.offset,
        format_time(scanned.timestamp),
        key.map_or_else(|| shown(record.key), |number| number.to_string())
    );
    for header in record.headers {
        line += &format!("  {}={}", shown(Some(header.key)), shown(header.value));
    }
    format!("{line}  value={}\n", shown(record.value))
}

/// Returns text in full on one line, and the start of anything else in hex.
fn shown(bytes: Option<&[u8]>) -> String {
    let payload = Payload::new(bytes, 4 * BINARY_PREVIEW_CHARS);
    match payload.format {
        PayloadFormat::Null => "null".to_owned(),
        PayloadFormat::Binary => payload.preview(BINARY_PREVIEW_CHARS),
        _ => escape_control(&String::from_utf8_lossy(bytes.unwrap_or_default())),
    }
}

fn summary_lines(report: &Report) -> Vec<String> {
    let totals = &report.totals;
    let Some(largest) = report.largest else {
        return vec!["no records".to_owned()];
    };
    let time = |timestamp: Option<i64>| format_time(timestamp.unwrap_or_default());
    let sizes = report
        .sizes
        .iter()
        .map(|(name, bytes)| format!("{name} {}, ", format_bytes(*bytes)));
    let mut lines = vec![
        format!(
            "{} with {} before compression, from {} to {}",
            pluralize(totals.records, "record"),
            format_bytes(totals.bytes),
            time(totals.first_timestamp),
            time(totals.last_timestamp)
        ),
        format!(
            "sizes: {}largest {} at offset {} of partition {}",
            String::from_iter(sizes),
            format_bytes(largest.bytes),
            largest.offset,
            largest.partition
        ),
        format!(
            "{} without a key, {}",
            totals.without_key,
            pluralize(totals.tombstones, "tombstone")
        ),
        String::new(),
    ];
    let partitions = report.partitions.iter().map(|sums| {
        vec![
            sums.partition.to_string(),
            sums.records.to_string(),
            report.share(sums.records),
            format_bytes(sums.bytes),
        ]
    });
    lines.extend(table(
        &["partition", "records", "share", "bytes"],
        &Vec::from_iter(partitions),
    ));
    if !report.keys.is_empty() {
        let keys = report.keys.iter().map(|count| {
            vec![
                count.records.to_string(),
                report.share(count.records),
                count.partition.to_string(),
                count.key.clone(),
            ]
        });
        lines.push(String::new());
        lines.extend(table(
            &["records", "share", "partition", "key"],
            &Vec::from_iter(keys),
        ));
    }
    lines.extend(report.key_note());
    lines
}
