//! `millrace produce`: writes the lines of standard input to a topic as records.

pub mod args;
mod connect;
mod constraints;
mod encoder;
pub mod input;
mod json;
mod lines;
pub mod single;
mod stand_ins;

use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print, print_json, print_result};
use host::{Clock, OsClock};
use serde::Serialize;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use crate::producer::PartitionWritten;
use args::ProduceArgs;
use encoder::Encoders;
pub use encoder::UsedSchema;
use input::InputFormat;
use lines::{LineParser, LineWarning};

/// The number of lines buffered between the reader and the sender.
pub const LINE_BUFFER: usize = 8192;

/// The sleep interval while the rate limit is reached.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Serialize)]
struct ProduceSummary {
    topic: String,
    records: u64,
    bytes: u64,
    seconds: f64,
    partitions: Vec<PartitionWritten>,
    written: bool,
}

/// Sends the record that the options describe, or else standard input until it ends.
///
/// # Errors
/// Fails if a record cannot be written or a line is invalid. Records that were already written remain.
pub fn run(args: &ProduceArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ProduceArgs, style: Style) -> Result<(), CliError> {
    if !args.has_single_record() {
        return send_stdin(args, style).await;
    }
    let record = single::produce(&args.at.conn_config()?, args, None, &mut print_warning).await?;
    print_result(style, &record, [record.line()]);
    Ok(())
}

async fn send_stdin(args: &ProduceArgs, style: Style) -> Result<(), CliError> {
    host::keep_freed_memory();
    let clock = OsClock::new();
    let started = clock.now();
    let (mut cluster, mut producer) = connect::connect(&args.at.conn_config()?, args).await?;
    let mut parser = LineParser {
        args,
        encoders: Encoders::fetch(cluster.any(), args, &mut print_warning).await?,
        line_count: 0,
    };
    let format = if args.raw {
        InputFormat::Raw
    } else {
        InputFormat::Text(args.encoding)
    };
    let (mut lines, reading) = start_stdin_reader(format, lines::warnings(args))?;
    let mut pending = Vec::new();
    loop {
        let due = args
            .throughput
            .map_or(u64::MAX, |rate| records_due(rate, clock.now().since(started)));
        let lines_max = due
            .saturating_sub(producer.written.records)
            .min(LINE_BUFFER as u64);
        if lines_max == 0 {
            tokio::time::sleep(THROTTLE_INTERVAL).await;
            continue;
        }
        if lines.recv_many(&mut pending, lines_max as usize).await == 0 {
            break;
        }
        let now_ms = clock.wall().0;
        for line in pending.drain(..) {
            match parser.parse(line, &producer.topic, now_ms) {
                Ok(Some(record)) => producer.send(&mut cluster, record).await?,
                Ok(None) => {}
                Err(reason) if args.dry_run => return Err(CliError::Failed(reason)),
                Err(reason) => {
                    producer.flush(&mut cluster).await?;
                    return Err(CliError::Failed(format!(
                        "{reason}; all earlier lines were sent, and no later line was"
                    )));
                }
            }
        }
        producer.flush(&mut cluster).await?;
    }
    reading.join().expect("the reader thread does not panic")?;
    let summary = ProduceSummary {
        topic: producer.topic.name,
        records: producer.written.records,
        bytes: producer.written.bytes,
        seconds: clock.now().since(started).as_secs_f64(),
        partitions: producer.written.partitions.into_values().collect(),
        written: !args.dry_run,
    };
    print_summary(&summary, style);
    Ok(())
}

fn print_warning(warning: &str) {
    eprint(&format!("warning: {warning}"));
}

fn print_summary(summary: &ProduceSummary, style: Style) {
    let amount = format!(
        "{}, {}",
        pluralize(summary.records, "record"),
        pluralize(summary.bytes, "byte")
    );
    let place = format!(
        "{} of {}",
        pluralize(summary.partitions.len(), "partition"),
        summary.topic
    );
    match style {
        Style::Json => print_json(summary),
        Style::Text if summary.written => print(&format!(
            "{amount} written to {place} in {:.3} s",
            summary.seconds
        )),
        Style::Text => print(&format!("would write {amount} to {place}")),
    }
}

/// Returns the number of records that `rate` allows after `elapsed`.
fn records_due(rate: u64, elapsed: Duration) -> u64 {
    // The first record is sent immediately.
    1 + u64::try_from(elapsed.as_micros() * u128::from(rate) / 1_000_000).unwrap_or(u64::MAX - 1)
}

type ReaderThread = JoinHandle<Result<(), CliError>>;

/// Reads standard input on a separate thread, because reading blocks. Returns the lines and the thread's result.
///
/// # Errors
/// The thread cannot be started.
pub fn start_stdin_reader(
    format: InputFormat,
    mut warnings: Vec<LineWarning>,
) -> Result<(mpsc::Receiver<Bytes>, ReaderThread), CliError> {
    let (sender, lines) = mpsc::channel(LINE_BUFFER);
    let reading = task::spawn_thread("stdin", move || {
        let mut number = 1_u64;
        let ended = input::for_each_line(std::io::stdin().lock(), format, |line| {
            for (_, warning) in warnings.extract_if(.., |(applies, _)| applies(&line)) {
                eprint(&format!("warning: line {number} {warning}"));
            }
            number += 1;
            // Preparing to block takes longer than the send.
            match sender.try_send(line) {
                Err(TrySendError::Full(line)) => sender.blocking_send(line).is_ok(),
                sent => sent.is_ok(),
            }
        });
        ended.map_err(|error| CliError::io(&format!("cannot read standard input at line {number}"), &error))
    });
    let reading = reading.map_err(|error| CliError::io("cannot start a thread", &error))?;
    Ok((lines, reading))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_allows_the_first_record_immediately() {
        assert_eq!(records_due(1000, Duration::ZERO), 1);
        assert_eq!(records_due(1000, Duration::from_millis(500)), 501);
        assert_eq!(records_due(3, Duration::from_secs(10)), 31);
    }
}
