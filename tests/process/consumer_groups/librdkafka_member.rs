//! A librdkafka group member that reports what it owns and reads. The `show` program starts itself to run it, because
//! only a process of its own can be killed and paused.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext, Rebalance};
use rdkafka::message::Message;
use rdkafka::{ClientConfig, ClientContext};

use super::events::EventWriter;

/// The first argument of `show` that selects this program.
pub const NAME: &str = "librdkafka-member";

/// Runs the member until it is told to leave. The arguments are those of every member program.
pub fn run(arguments: &[String]) -> ExitCode {
    match consume(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{NAME}: {error:#}");
            ExitCode::FAILURE
        }
    }
}

struct RebalanceReporter(EventWriter);

impl ClientContext for RebalanceReporter {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, message: &str) {
        eprintln!("{facility}: {message}");
    }
}

impl ConsumerContext for RebalanceReporter {
    fn pre_rebalance(&self, _: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let (kind, partitions) = match rebalance {
            Rebalance::Assign(partitions) => ("assigned", partitions),
            Rebalance::Revoke(partitions) => ("revoked", partitions),
            Rebalance::Error(error) => return eprintln!("rebalance: {error}"),
        };
        for element in partitions.elements() {
            self.0
                .write(kind, element.partition())
                .expect("the event file is writable");
        }
    }
}

fn consume(arguments: &[String]) -> Result<()> {
    let [bootstrap, topic, group, protocol, name, dir] = arguments else {
        bail!("usage: BOOTSTRAP TOPIC GROUP classic|consumer NAME DIR");
    };
    let dir = Path::new(dir);
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", bootstrap)
        .set("group.id", group)
        .set("group.protocol", protocol)
        .set("client.id", name)
        .set("auto.offset.reset", "earliest")
        .set("auto.commit.interval.ms", "1000")
        // Only reported records are committed, so that a kill cannot hide one.
        .set("enable.auto.offset.store", "false")
        // The member must find a new coordinator well within the short session timeout.
        .set("reconnect.backoff.max.ms", "500")
        .set_log_level(RDKafkaLogLevel::Info);
    if protocol == "classic" {
        config
            .set("partition.assignment.strategy", "range")
            .set("heartbeat.interval.ms", "500");
    }
    let consumer: BaseConsumer<_> =
        config.create_with_context(RebalanceReporter(EventWriter::open(dir, name)?))?;
    consumer.subscribe(&[topic])?;
    let leave_file = dir.join(format!("{name}.leave"));
    while !leave_file.exists() {
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(message)) => {
                let value = str::from_utf8(message.payload().unwrap_or_default())?;
                let index = value.split(':').nth(1).context("a record without an index")?;
                consumer.context().0.write("read", index)?;
                if let Err(error) = consumer.store_offset_from_message(&message) {
                    eprintln!("store: {error}");
                }
            }
            Some(Err(error)) => eprintln!("poll: {error}"),
            None => {}
        }
        if let Some((code, reason)) = consumer.client().fatal_error() {
            // Closing a consumer after a fatal error can block, and the check must see the exit.
            std::mem::forget(consumer);
            bail!("{code}: {reason}");
        }
    }
    Ok(())
}
