//! `millrace produce`: the lines of standard input as records of a topic.
//!
//! Idempotent unless told otherwise: a batch that is sent again after a lost answer is written once. Lines with a key
//! go where Kafka's own producer sends them.

pub mod args;
mod deliver;
mod input;
mod murmur;
mod rounds;

use std::collections::BTreeMap;
use std::thread::JoinHandle;
use std::time::Duration;

use host::{Clock, OsClock};
use serde::Serialize;
use tokio::sync::mpsc;

use crate::cluster::{Cluster, Topic, producer_id};
use crate::commands::options::Acks;
use crate::outcome::Failure;
use crate::terminal::table::counted;
use crate::terminal::{Style, say, say_json, tell};

use args::ProduceArgs;
use deliver::{Delivery, PartitionWritten};
use input::Form;
use rounds::{Producer, Rounds};

/// How many lines wait between the reader and the sender.
const LINES_AHEAD: usize = 8192;

/// How often a limited rate is caught up with.
const PACE: Duration = Duration::from_millis(20);

#[derive(Debug, Serialize)]
struct Written {
    topic: String,
    records: u64,
    bytes: u64,
    seconds: f64,
    partitions: Vec<PartitionWritten>,
}

/// Sends standard input to its end.
///
/// # Errors
/// When a record cannot be written, or a line has no key where one is wanted. What was written before stays.
pub async fn run(args: &ProduceArgs, style: Style) -> Result<(), Failure> {
    let clock = OsClock::new();
    let began = clock.now();
    let mut why = "no broker answers";
    let begun = tokio::time::timeout(args.patience(), begin(args, &mut why)).await;
    let (cluster, topic, producer) = begun.map_err(|_| deliver::late(args.timeout, why))??;
    let (mut lines, reading) = lines_of_input(args);
    let mut rounds = Rounds::new(args, &topic, producer);
    let mut delivery = Delivery::new(cluster, topic, args);
    let (mut waiting, mut ended) = (Vec::new(), false);
    let (mut records, mut bytes) = (0_u64, 0_u64);
    while !(ended && waiting.is_empty()) {
        if waiting.is_empty() {
            match args.throughput {
                None => ended = lines.recv_many(&mut waiting, LINES_AHEAD).await == 0,
                Some(rate) => {
                    let due = due(rate, clock.now().since(began)).saturating_sub(records);
                    if due == 0 {
                        tokio::time::sleep(PACE).await;
                        continue;
                    }
                    let most = usize::try_from(due).unwrap_or(LINES_AHEAD).min(LINES_AHEAD);
                    ended = lines.recv_many(&mut waiting, most).await == 0;
                }
            }
            // Taken from the end, which is cheap; so the first line stands last.
            waiting.reverse();
        }
        let batches = rounds.next(&mut waiting, clock.wall().0)?;
        for batch in &batches {
            records += batch.lines.len() as u64;
            bytes += batch.plain_bytes as u64;
        }
        delivery.send(batches).await?;
        rounds.stay_below(delivery.refused_bytes);
    }
    reading.join().expect("reading does not panic")?;
    let seconds = clock.now().since(began).as_secs_f64();
    let topic = args.topic.clone();
    let partitions = delivery.written.into_values().collect();
    show(
        &Written {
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

fn show(written: &Written, style: Style) {
    match style {
        Style::Json => say_json(written),
        Style::Text => say(&format!(
            "{}, {} written to {} of {} in {:.3} s",
            counted(written.records, "record"),
            counted(written.bytes, "byte"),
            counted(written.partitions.len(), "partition"),
            written.topic,
            written.seconds
        )),
    }
}

/// How many records a rate allows after a while.
fn due(rate: u64, passed: Duration) -> u64 {
    // The first record goes at once.
    1 + u64::try_from(passed.as_micros() * u128::from(rate) / 1_000_000).unwrap_or(u64::MAX - 1)
}

/// Connections, the topic, and a producer id where one is wanted. `why` is what is waited for.
async fn begin(args: &ProduceArgs, why: &mut &str) -> Result<(Cluster, Topic, Option<Producer>), Failure> {
    let mut cluster = Cluster::connect(&args.at.access()?).await?;
    let topic = cluster.topic(&args.topic).await?;
    if let Some(only) = args.partition {
        topic.expect_partition(only)?;
    }
    if args.acks != Acks::All || args.no_idempotence {
        return Ok((cluster, topic, None));
    }
    *why = "no producer id; `millrace status` shows whether the controllers have a quorum";
    let (id, epoch) = producer_id::new(&mut cluster).await?;
    let next = BTreeMap::new();
    Ok((cluster, topic, Some(Producer { id, epoch, next })))
}

/// The lines of standard input, and how it ended. Read on a thread of its own, since reading blocks.
fn lines_of_input(args: &ProduceArgs) -> (mpsc::Receiver<Vec<u8>>, JoinHandle<Result<(), Failure>>) {
    let (sender, lines) = mpsc::channel(LINES_AHEAD);
    let form = if args.raw {
        Form::Raw
    } else {
        Form::Text(args.encoding)
    };
    // Both may be meant, so they are written as they are, and the first of each is named.
    let mut blank = (!args.raw && !args.skip_empty && args.key_separator.is_none())
        .then_some("is blank, and is a record like any other; --skip-empty leaves such lines out");
    let mut foreign = (!args.raw).then_some(
        "is not UTF-8 text, and is written as it is; --encoding latin1, or another, converts the input",
    );
    let reading = std::thread::spawn(move || {
        let mut number = 1_u64;
        let ended = input::lines(std::io::stdin().lock(), form, |line| {
            let odd = blank.take_if(|_| line.trim_ascii().is_empty());
            if let Some(odd) =
                odd.or_else(|| foreign.take_if(|_| line.contains(&0) || str::from_utf8(&line).is_err()))
            {
                tell(&format!("warning: line {number} {odd}"));
            }
            number += 1;
            sender.blocking_send(line).is_ok()
        });
        ended.map_err(|error| {
            Failure::machine(
                &format!("standard input cannot be read from line {number} on"),
                &error,
            )
        })
    });
    (lines, reading)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_lets_the_first_record_go_at_once_and_the_others_in_time() {
        assert_eq!(due(1000, Duration::ZERO), 1);
        assert_eq!(due(1000, Duration::from_millis(500)), 501);
        assert_eq!(due(3, Duration::from_secs(10)), 31);
    }
}
