//! A rate-limited librdkafka producer, idempotent with acks=all, in its own thread. It records every send and its
//! outcome.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use oracle::{Outcome, Partition, Send};
use rdkafka::ClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message};
use rdkafka::producer::{BaseRecord, Producer, ProducerContext, ThreadedProducer};

use crate::client_config::ConnectionConfig;
use crate::load::gaps::Acknowledgements;
use crate::wait;

/// Interval at which the producer catches up with its rate.
const TICK_INTERVAL: Duration = Duration::from_millis(5);

/// Timeout for the last acknowledgements after the load has stopped.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(60);

/// librdkafka's defaults for the settings that a load overrides.
const DEFAULTS: &[(&str, &str)] = &[
    ("linger.ms", "5"),
    ("queue.buffering.max.messages", "100000"),
    ("retry.backoff.ms", "100"),
    ("retry.backoff.max.ms", "1000"),
    ("reconnect.backoff.ms", "100"),
    ("reconnect.backoff.max.ms", "10000"),
];

/// The target, rate and record size of a load.
#[derive(Clone, Debug)]
pub struct LoadConfig {
    /// `bootstrap.servers`.
    pub bootstrap: String,
    /// The topic, which exists.
    pub topic: String,
    /// The number of partitions, which are written round-robin.
    pub partitions: i32,
    pub records_per_second: u32,
    /// Bytes of each value.
    pub payload_bytes: usize,
    /// The producer's number in the history.
    pub producer: u32,
    /// Further settings of the client.
    pub settings: Vec<(String, String)>,
}

impl LoadConfig {
    /// 2,400 records of 100 bytes a second, by producer 1.
    pub fn new(bootstrap: &str, topic: &str, partitions: i32) -> LoadConfig {
        LoadConfig {
            bootstrap: bootstrap.to_owned(),
            topic: topic.to_owned(),
            partitions,
            records_per_second: 2_400,
            payload_bytes: 100,
            producer: 1,
            settings: Vec::new(),
        }
    }

    /// Uses the client's default settings, plus idempotence.
    pub fn with_defaults(mut self) -> LoadConfig {
        let defaults = DEFAULTS.iter();
        self.settings
            .extend(defaults.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        self
    }

    /// Uses these connection settings.
    pub fn with_connection(mut self, client_config: &ConnectionConfig) -> LoadConfig {
        let settings = client_config.librdkafka_settings().into_iter();
        self.settings
            .extend(settings.map(|(key, value)| (key.to_owned(), value)));
        self
    }
}

/// Every send and its outcome.
#[derive(Clone, Debug, Default)]
pub struct SendHistory {
    /// Every send, in order.
    pub sends: Vec<Send>,
    /// The time of each acknowledgement.
    pub acknowledgements: Acknowledgements,
    /// The longest time from a send to its acknowledgement, since [`Load::take_longest_latency`].
    pub longest_latency: Duration,
    /// Fatal client errors, and errors of individual sends.
    pub errors: Vec<String>,
}

/// Receives delivery reports.
struct DeliveryReports(Arc<Mutex<SendHistory>>);

impl ClientContext for DeliveryReports {
    fn log(&self, _: rdkafka::config::RDKafkaLogLevel, _: &str, _: &str) {}

    fn error(&self, error: KafkaError, reason: &str) {
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::Fatal) {
            self.0
                .lock()
                .expect("no holder panics")
                .errors
                .push(format!("fatal: {reason}"));
        }
    }
}

impl ProducerContext for DeliveryReports {
    /// The index and the time of the send.
    type DeliveryOpaque = Box<(usize, Instant)>;

    fn delivery(&self, result: &DeliveryResult<'_>, send: Self::DeliveryOpaque) {
        let (index, sent_at) = *send;
        let now = Instant::now();
        let mut history = self.0.lock().expect("no holder panics");
        match result {
            Ok(message) => {
                history.acknowledgements.record(now, message.partition());
                history.longest_latency = history.longest_latency.max(now - sent_at);
                history.sends[index].outcome = match message.offset() {
                    offset @ 0.. => Outcome::Acknowledged(offset),
                    _ => Outcome::Confirmed,
                };
            }
            Err((error, _)) => history.errors.push(error.to_string()),
        }
    }
}

/// A load that runs until it is stopped.
pub struct Load {
    stopping: Arc<AtomicBool>,
    history: Arc<Mutex<SendHistory>>,
    thread: Option<JoinHandle<Result<()>>>,
}

impl Load {
    /// Starts sending.
    pub fn start(load_config: LoadConfig) -> Result<Load> {
        let history = Arc::new(Mutex::new(SendHistory::default()));
        let stop = Arc::new(AtomicBool::new(false));
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", &load_config.bootstrap)
            .set("enable.idempotence", "true");
        config
            .set("acks", "all")
            .set("linger.ms", "2")
            .set("queue.buffering.max.messages", "1000000");
        config
            .set("retry.backoff.ms", "20")
            .set("retry.backoff.max.ms", "100");
        config
            .set("reconnect.backoff.ms", "20")
            .set("reconnect.backoff.max.ms", "200");
        for (key, value) in &load_config.settings {
            config.set(key, value);
        }
        let producer: ThreadedProducer<DeliveryReports> =
            config.create_with_context(DeliveryReports(Arc::clone(&history)))?;
        let (ended, kept) = (Arc::clone(&stop), Arc::clone(&history));
        let thread = std::thread::Builder::new().name("load".to_owned());
        let thread = thread.spawn(move || produce_loop(&load_config, &producer, &ended, &kept))?;
        Ok(Load {
            stopping: stop,
            history,
            thread: Some(thread),
        })
    }

    /// Returns the acknowledgements so far.
    pub fn acknowledgements(&self) -> Acknowledgements {
        self.history
            .lock()
            .expect("no holder panics")
            .acknowledgements
            .clone()
    }

    /// Returns the number of acknowledged records so far.
    pub fn acknowledged(&self) -> usize {
        self.history
            .lock()
            .expect("no holder panics")
            .acknowledgements
            .count()
    }

    /// Returns the longest time from a send to its acknowledgement since the previous call.
    pub fn take_longest_latency(&self) -> Duration {
        std::mem::take(&mut self.history.lock().expect("no holder panics").longest_latency)
    }

    /// Waits for `count` more acknowledgements.
    pub fn wait_for_more(&self, count: usize, timeout: Duration) -> Result<()> {
        let expected = self.acknowledged() + count;
        wait::until(&format!("{count} further acknowledgements"), timeout, || {
            let actual = self.acknowledged();
            anyhow::ensure!(actual >= expected, "{actual} of {expected}");
            Ok(())
        })
    }

    /// Stops sending, waits for the last acknowledgements, and returns the history.
    pub fn finish(mut self) -> Result<SendHistory> {
        self.stop()?;
        Ok(self.take_history())
    }

    /// Like `finish`, but adds a failure to stop to the history's errors.
    pub fn finish_lenient(mut self) -> SendHistory {
        let stopped = self.stop();
        let mut history = self.take_history();
        history
            .errors
            .extend(stopped.err().map(|error| format!("{error:#}")));
        history
    }

    fn stop(&mut self) -> Result<()> {
        self.stopping.store(true, Ordering::Relaxed);
        let thread = self.thread.take().context("a load finishes once")?;
        thread.join().map_err(|_| anyhow!("the load panicked"))?
    }

    fn take_history(&self) -> SendHistory {
        std::mem::take(&mut *self.history.lock().expect("no holder panics"))
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stopping.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take().filter(|_| !std::thread::panicking()) {
            let _ = thread.join();
        }
    }
}

/// Builds a value that names its producer and index, padded with bytes that differ between records.
pub fn payload(producer: u32, index: usize, bytes: usize) -> Vec<u8> {
    let mut value = format!("{producer}:{index}:").into_bytes();
    let mut state = (index as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1;
    while value.len() < bytes {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        value.push(b'a' + (state % 26) as u8);
    }
    value
}

fn produce_loop(
    load_config: &LoadConfig,
    producer: &ThreadedProducer<DeliveryReports>,
    stop: &AtomicBool,
    history: &Mutex<SendHistory>,
) -> Result<()> {
    let started = Instant::now();
    let mut sent = 0_usize;
    while !stop.load(Ordering::Relaxed) {
        let due = started.elapsed().as_secs_f64() * f64::from(load_config.records_per_second);
        while sent < due as usize && !stop.load(Ordering::Relaxed) {
            send_one(load_config, producer, sent, history)?;
            sent += 1;
        }
        wait::sleep(TICK_INTERVAL);
    }
    producer.flush(FLUSH_TIMEOUT).context("the last acknowledgements")
}

fn send_one(
    load_config: &LoadConfig,
    producer: &ThreadedProducer<DeliveryReports>,
    index: usize,
    history: &Mutex<SendHistory>,
) -> Result<()> {
    let partition = i32::try_from(index)? % load_config.partitions;
    let value = payload(load_config.producer, index, load_config.payload_bytes);
    // Recorded before it is sent: the report may come at once.
    history.lock().expect("no holder panics").sends.push(Send {
        producer: load_config.producer,
        partition: Partition(partition.cast_unsigned()),
        payload: value.clone(),
        batch: None,
        outcome: Outcome::Unknown,
    });
    let mut message =
        BaseRecord::<(), Vec<u8>, _>::with_opaque_to(&load_config.topic, Box::new((index, Instant::now())));
    message = message.partition(partition).payload(&value);
    loop {
        match producer.send(message) {
            Ok(()) => return Ok(()),
            Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), again)) => {
                message = again;
                wait::sleep(TICK_INTERVAL);
            }
            Err((error, _)) => return Err(error).context("the client refuses to send"),
        }
    }
}
