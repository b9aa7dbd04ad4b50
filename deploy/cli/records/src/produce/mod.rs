//! `millrace produce`: writes the lines of standard input to a topic as records.
//!
//! The producer is idempotent by default, so a batch that is retried after a lost response is written once. Keyed
//! records go to the same partitions as with Kafka's producer.

mod accumulator;
pub mod args;
mod connect;
mod encoder;
mod input;
mod murmur;
mod sender;
pub mod single;

use std::thread::JoinHandle;
use std::time::Duration;

use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print, print_json};
use host::{Clock, OsClock};
use serde::Serialize;
use tokio::sync::mpsc;

use accumulator::Accumulator;
use args::ProduceArgs;
use encoder::Encoders;
use input::InputFormat;
use sender::{PartitionWritten, Sender};

/// The number of lines buffered between the reader and the sender.
const LINE_BUFFER: usize = 8192;

/// The sleep interval while the rate limit is reached.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Serialize)]
struct ProduceSummary {
    topic: String,
    records: u64,
    bytes: u64,
    seconds: f64,
    partitions: Vec<PartitionWritten>,
}

/// Sends the record of `--value`, or else standard input until it ends.
///
/// # Errors
/// Fails if a record cannot be written or a line lacks a required key. Records that were already written remain.
pub fn run(args: &ProduceArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &ProduceArgs, style: Style) -> Result<(), CliError> {
    if args.value.is_none() {
        return send_stdin(args, style).await;
    }
    let record = single::produce(&args.at.conn_config()?, args).await?;
    match style {
        Style::Json => print_json(&record),
        Style::Text => print(&record.line()),
    }
    Ok(())
}

async fn send_stdin(args: &ProduceArgs, style: Style) -> Result<(), CliError> {
    let clock = OsClock::new();
    let started = clock.now();
    let (mut cluster, topic, producer) = connect::connect(&args.at.conn_config()?, args).await?;
    let encoders = Encoders::fetch(cluster.any(), args).await?;
    let (mut lines, reading) = start_stdin_reader(args)?;
    let mut accumulator = Accumulator::new(args, &topic, producer, encoders);
    let mut sender = Sender::new(cluster, topic, args);
    let mut pending = Vec::new();
    let mut ended = false;
    let mut records = 0_u64;
    let mut bytes = 0_u64;
    while !(ended && pending.is_empty()) {
        if pending.is_empty() {
            match args.throughput {
                None => ended = lines.recv_many(&mut pending, LINE_BUFFER).await == 0,
                Some(rate) => {
                    let due = records_due(rate, clock.now().since(started)).saturating_sub(records);
                    if due == 0 {
                        tokio::time::sleep(THROTTLE_INTERVAL).await;
                        continue;
                    }
                    let max_lines = usize::try_from(due).unwrap_or(LINE_BUFFER).min(LINE_BUFFER);
                    ended = lines.recv_many(&mut pending, max_lines).await == 0;
                }
            }
            // Reverse the lines, so that they can be popped cheaply from the end.
            pending.reverse();
        }
        let batches = accumulator.drain(&mut pending, clock.wall().0)?;
        for batch in &batches {
            records += batch.lines.len() as u64;
            bytes += batch.uncompressed_bytes as u64;
        }
        sender.send(batches).await?;
        accumulator.limit_batch_size(sender.min_rejected_bytes);
    }
    reading.join().expect("the reader thread does not panic")?;
    let seconds = clock.now().since(started).as_secs_f64();
    let topic = args.topic.clone();
    let partitions = sender.written.into_values().collect();
    print_summary(
        &ProduceSummary {
            topic,
            records,
            bytes,
            seconds,
            partitions,
        },
        style,
    );
    Ok(())
}

fn print_summary(written: &ProduceSummary, style: Style) {
    match style {
        Style::Json => print_json(written),
        Style::Text => print(&format!(
            "{}, {} written to {} of {} in {:.3} s",
            pluralize(written.records, "record"),
            pluralize(written.bytes, "byte"),
            pluralize(written.partitions.len(), "partition"),
            written.topic,
            written.seconds
        )),
    }
}

/// Returns the number of records that `rate` allows after `elapsed`.
fn records_due(rate: u64, elapsed: Duration) -> u64 {
    // The first record is sent immediately.
    1 + u64::try_from(elapsed.as_micros() * u128::from(rate) / 1_000_000).unwrap_or(u64::MAX - 1)
}

type ReaderThread = JoinHandle<Result<(), CliError>>;

/// Reads standard input on a separate thread, because reading blocks. Returns the lines and the thread's result.
fn start_stdin_reader(args: &ProduceArgs) -> Result<(mpsc::Receiver<Vec<u8>>, ReaderThread), CliError> {
    let (sender, lines) = mpsc::channel(LINE_BUFFER);
    let format = if args.raw {
        InputFormat::Raw
    } else {
        InputFormat::Text(args.encoding)
    };
    // Blank and non-UTF-8 lines may be intentional, so send them unchanged and warn once about each kind.
    let mut blank = (!args.raw && !args.skip_empty && !args.encode && args.key_separator.is_none())
        .then_some("is blank and is sent as a record; use --skip-empty to skip blank lines");
    let mut non_utf8 = (!args.raw).then_some(
        "is not UTF-8 text and is sent unchanged; use --encoding (such as --encoding latin1) to convert the input",
    );
    let reading = task::spawn_thread("stdin", move || {
        let mut number = 1_u64;
        let ended = input::for_each_line(std::io::stdin().lock(), format, |line| {
            let warning = if blank.is_some() && line.trim_ascii().is_empty() {
                blank.take()
            } else if non_utf8.is_some() && (line.contains(&0) || str::from_utf8(&line).is_err()) {
                non_utf8.take()
            } else {
                None
            };
            if let Some(warning) = warning {
                eprint(&format!("warning: line {number} {warning}"));
            }
            number += 1;
            sender.blocking_send(line).is_ok()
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
