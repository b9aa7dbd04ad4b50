//! Writes to a plain, a compacted and a transactional topic with librdkafka, in every codec.
#![cfg(feature = "nightly")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use harness::client_config::ConnectionConfig;
use harness::raw::NewTopic;
use harness::tools::librdkafka;
use harness::{queries, wait};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};

pub const PLAIN: &str = "plain";
pub const COMPACTED: &str = "compacted";
pub const TRANSACTIONAL: &str = "transactional";
pub const PARTITIONS: i32 = 3;
pub const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];

const RECORDS_PER_ROUND: u32 = 20;
const ROUND_INTERVAL: Duration = Duration::from_millis(100);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const RUN_TIMEOUT: Duration = Duration::from_secs(900);

type Client = ThreadedProducer<DefaultProducerContext>;

/// Running producers: an idempotent and a transactional one for each codec.
pub struct Load {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<()>>>,
}

impl Load {
    /// Creates the topics and starts to write.
    pub fn start(bootstrap: &str, replicas: i16) -> Result<Load> {
        let topic = |name| NewTopic::new(name, PARTITIONS, replicas);
        let compacted = topic(COMPACTED)
            .with("cleanup.policy", "compact")
            .with("segment.ms", "2000")
            .with("min.cleanable.dirty.ratio", "0.01");
        for topic in [topic(PLAIN), compacted, topic(TRANSACTIONAL)] {
            queries::create_topic(
                bootstrap,
                topic.with("min.insync.replicas", &replicas.min(2).to_string()),
            )?;
        }
        let stop = Arc::new(AtomicBool::new(false));
        let writers = CODECS
            .into_iter()
            .flat_map(|codec| [(codec, false), (codec, true)]);
        let threads = writers.map(|(codec, is_transactional)| {
            let (bootstrap, stop) = (bootstrap.to_owned(), Arc::clone(&stop));
            std::thread::spawn(move || {
                if is_transactional {
                    write_transactions(&bootstrap, codec, &stop)
                } else {
                    write_records(&bootstrap, codec, &stop)
                }
            })
        });
        Ok(Load {
            threads: threads.collect(),
            stop,
        })
    }

    /// Stops the producers and waits for their last records.
    pub fn finish(mut self) -> Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        let mut threads = std::mem::take(&mut self.threads).into_iter();
        threads.try_for_each(|thread| thread.join().map_err(|_| anyhow!("a producer panicked"))?)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

fn producer(bootstrap: &str, codec: &str, (key, value): (&str, &str)) -> Result<Client> {
    let mut config = librdkafka::config(&ConnectionConfig::from(bootstrap));
    config
        .set("compression.type", codec)
        .set("reconnect.backoff.max.ms", "1000");
    Ok(config.set(key, value).create()?)
}

/// Most keys repeat, so that compaction leaves gaps. Some records are tombstones.
fn send_round(producer: &Client, topic: &str, codec: &str, round: u32) -> Result<()> {
    for number in round * RECORDS_PER_ROUND..(round + 1) * RECORDS_PER_ROUND {
        let (key, value) = (
            format!("{codec}-{}", if number % 7 == 0 { number } else { number % 300 }),
            format!("{codec} {number:0>200}"),
        );
        let headers = OwnedHeaders::new().insert(Header {
            key: "codec",
            value: Some(codec),
        });
        let mut record = BaseRecord::<str, str>::to(topic).key(&key).headers(headers);
        record.payload = (topic != COMPACTED || number % 11 != 0).then_some(&value);
        producer.send(record).map_err(|(error, _)| error)?;
    }
    wait::sleep(ROUND_INTERVAL);
    Ok(())
}

fn write_records(bootstrap: &str, codec: &str, stop: &AtomicBool) -> Result<()> {
    let producer = producer(bootstrap, codec, ("enable.idempotence", "true"))?;
    for round in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
        send_round(&producer, PLAIN, codec, round)?;
        send_round(&producer, COMPACTED, codec, round)?;
        // While an idempotent batch waits behind unacknowledged records, librdkafka's broker thread spins. Fifteen such
        // threads would keep a broker from restarting.
        producer.flush(CALL_TIMEOUT).context("the records of a round")?;
    }
    Ok(())
}

/// Aborts every fourth transaction. After a failure, a new producer takes over the transactional ID.
fn write_transactions(bootstrap: &str, codec: &str, stop: &AtomicBool) -> Result<()> {
    let mut rounds = (0..).take_while(|_| !stop.load(Ordering::Relaxed));
    let run_producer = || {
        let producer = producer(bootstrap, codec, ("transactional.id", codec))?;
        producer.init_transactions(CALL_TIMEOUT)?;
        for round in &mut rounds {
            producer.begin_transaction()?;
            send_round(&producer, TRANSACTIONAL, codec, round)?;
            // An abort drops the records that are not sent yet.
            producer.flush(CALL_TIMEOUT)?;
            match round % 4 {
                3 => producer.abort_transaction(CALL_TIMEOUT)?,
                _ => producer.commit_transaction(CALL_TIMEOUT)?,
            }
        }
        anyhow::Ok(())
    };
    wait::until("the last transaction", RUN_TIMEOUT, run_producer)
}
