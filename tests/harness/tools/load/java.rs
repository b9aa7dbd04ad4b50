//! Kafka's verifiable producer as a second load: a stock Java client that reports the outcome of every record.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use oracle::{Outcome, Partition, Send};
use rustix::process::{Pid, Signal, kill_process};

use crate::client_config::ConnectionConfig;
use crate::load::gaps::Acknowledgements;
use crate::tools::kafka;
use crate::wait;

/// Keys by which the records are spread over the partitions.
const KEYS: &str = "96";
/// Records a second.
const RECORDS_PER_SECOND: &str = "1200";
/// Timeout for the last acknowledgements after SIGTERM.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// The outcomes that the producer has reported.
#[derive(Clone, Debug, Default)]
pub struct ProducerReport {
    /// Acknowledged records.
    pub acknowledgements: Acknowledgements,
    /// The partition and offset of each acknowledged record, by its numeric value.
    acknowledged: BTreeMap<u64, (i32, i64)>,
    /// The error of each record that failed.
    pub errors: Vec<String>,
}

/// A producer that runs until it is stopped.
pub struct JavaLoad {
    child: Child,
    report: Arc<Mutex<ProducerReport>>,
    reader: Option<JoinHandle<()>>,
    _settings: tempfile::NamedTempFile,
}

impl JavaLoad {
    /// Starts the producer with the client's defaults: idempotent, acks=all, unlimited retries. The tool itself would
    /// disable retries.
    pub fn start(client_config: impl Into<ConnectionConfig>, topic: &str) -> Result<JavaLoad> {
        JavaLoad::start_with(client_config, topic, &[])
    }

    /// Starts the producer with extra settings.
    pub fn start_with(
        client_config: impl Into<ConnectionConfig>,
        topic: &str,
        keys: &[(&str, &str)],
    ) -> Result<JavaLoad> {
        let keys: String = keys
            .iter()
            .map(|(key, value)| format!("{key}={value}\n"))
            .collect();
        let (client_config, settings) = (client_config.into(), tempfile::NamedTempFile::new()?);
        let defaults = "retries=2147483647\nenable.idempotence=true\n";
        std::fs::write(settings.path(), client_config.properties() + defaults + &keys)?;
        let mut command = kafka::tool("kafka-verifiable-producer")?;
        command.args(["--bootstrap-server", &client_config.bootstrap, "--topic", topic]);
        command.args(["--throughput", RECORDS_PER_SECOND, "--repeating-keys", KEYS]);
        command.arg("--command-config").arg(settings.path());
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let lines = BufReader::new(child.stdout.take().context("its output")?).lines();
        let report = Arc::new(Mutex::new(ProducerReport::default()));
        let shared = Arc::clone(&report);
        let reader = std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                shared.lock().expect("no holder panics").parse_line(&line);
            }
        });
        Ok(JavaLoad {
            child,
            report,
            reader: Some(reader),
            _settings: settings,
        })
    }

    /// Returns the outcomes so far.
    pub fn report(&self) -> ProducerReport {
        self.report.lock().expect("no holder panics").clone()
    }

    /// Returns the number of acknowledged records so far.
    pub fn acknowledged(&self) -> usize {
        self.report
            .lock()
            .expect("no holder panics")
            .acknowledgements
            .count()
    }

    /// Waits for `count` more acknowledgements.
    pub fn wait_for_more(&self, count: usize, timeout: Duration) -> Result<()> {
        let expected = self.acknowledged() + count;
        wait::until(
            &format!("{count} acknowledgements of the Java client"),
            timeout,
            || {
                let actual = self.acknowledged();
                anyhow::ensure!(actual >= expected, "{actual} of {expected}");
                Ok(())
            },
        )
    }

    /// Stops the producer after all its sends have completed, and returns the report.
    pub fn finish(mut self) -> Result<ProducerReport> {
        self.stop()?;
        Ok(self.report())
    }

    /// Like `finish`, but adds a failure to stop to the report's errors.
    pub fn finish_lenient(mut self) -> ProducerReport {
        let stopped = self.stop();
        let mut report = self.report();
        report
            .errors
            .extend(stopped.err().map(|error| format!("{error:#}")));
        report
    }

    fn stop(&mut self) -> Result<()> {
        kill_process(Pid::from_child(&self.child), Signal::TERM)?;
        wait::until("the end of the Java client", EXIT_TIMEOUT, || {
            self.child.try_wait()?.context("it still runs")
        })?;
        if let Some(reader) = self.reader.take() {
            reader
                .join()
                .map_err(|_| anyhow::anyhow!("the reader panicked"))?;
        }
        Ok(())
    }
}

impl Drop for JavaLoad {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl ProducerReport {
    /// The acknowledged records in the order in which they were sent, for the oracle.
    pub fn sends(&self) -> Vec<Send> {
        let records = self.acknowledged.iter();
        let sends = records.map(|(value, (partition, offset))| Send {
            producer: 0,
            partition: Partition(partition.cast_unsigned()),
            payload: value.to_string().into_bytes(),
            batch: None,
            outcome: match *offset {
                acked @ 0.. => Outcome::Acknowledged(acked),
                _ => Outcome::Confirmed,
            },
        });
        sends.collect()
    }

    /// Records one line of the producer's output.
    pub fn parse_line(&mut self, line: &str) {
        let Ok(event) = serde_json::from_str::<serde_json::Value>(line) else {
            return;
        };
        match event["name"].as_str() {
            Some("producer_send_success") => {
                let partition = event["partition"]
                    .as_i64()
                    .and_then(|index| i32::try_from(index).ok());
                let partition = partition.unwrap_or(-1);
                self.acknowledgements.record(Instant::now(), partition);
                let value = event["value"].as_str().and_then(|value| value.parse().ok());
                if let (Some(value), Some(offset)) = (value, event["offset"].as_i64()) {
                    self.acknowledged.insert(value, (partition, offset));
                }
            }
            Some("producer_send_error") => {
                let text = |key: &str| event[key].as_str().unwrap_or_default().to_owned();
                self.errors
                    .push(format!("{}: {}", text("exception"), text("message")));
            }
            _ => {}
        }
    }
}
