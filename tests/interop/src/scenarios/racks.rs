//! Fetching from a follower in the consumer's rack (KIP-392). Broker 1 is the leader, and broker n is in `rack-n`.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::{ClientConfig, Message as _, Offset, TopicPartitionList};
use tests::cluster::{Cluster, broker};
use tests::process::Process;
use tests::raw::Connection;
use tests::raw::batch::Batch;
use tests::scenarios::racks::{RACK_AWARE, TOPIC, cluster, produce};
use tests::{http_probe, queries, wait};

use crate::kafka;

const TIMEOUT: Duration = Duration::from_secs(60);

/// An unmodified consumer client.
#[derive(Clone, Copy, Debug)]
pub enum RackClient {
    /// Its librdkafka is old and keeps using a dead follower for minutes.
    Kcat,
    /// The librdkafka linked into this crate.
    Librdkafka,
    /// `kafka-console-consumer`
    Console,
}

/// Consumers in the racks of brokers 2 and 3 read from those brokers. They fall back to the leader when broker 2 is
/// partitioned from it and broker 3 is killed.
pub fn consumers_fall_back_to_leader(clients: [RackClient; 2]) -> Result<String> {
    let builder = Cluster::builder()
        .partitionable()
        .set("replica.lag.time.max.ms", 5000);
    let mut cluster = cluster(builder, 3, RACK_AWARE)?;
    produce(&cluster, "record-1")?;
    let mut consumers = [
        clients[0].start(&cluster, "rack-2")?,
        clients[1].start(&cluster, "rack-3")?,
    ];
    let mut both_read = |value: &str| {
        wait::until(&format!("both have read {value}"), TIMEOUT, || {
            let texts = [consumers[0]()?, consumers[1]()?];
            ensure!(texts.iter().all(|text| text.contains(value)), "{texts:?}");
            Ok(())
        })
    };

    both_read("record-1")?;
    produce(&cluster, "record-2")?;
    both_read("record-2")?;
    let given = [
        bytes_out(&cluster, 1)?,
        bytes_out(&cluster, 2)?,
        bytes_out(&cluster, 3)?,
    ];
    ensure!(
        given[0] == 0.0 && given[1] > 0.0 && given[2] > 0.0,
        "brokers gave {given:?} bytes"
    );

    cluster.partition(broker(1), broker(2));
    cluster.kill(broker(3))?;
    wait::until_equal("the leader is alone in sync", TIMEOUT, vec![1], || {
        // A caught-up follower stays in the ISR even if it stops fetching.
        let mut leader = Connection::open(&cluster.address(broker(1))?)?;
        leader.produce(TOPIC, 0, 1, &Batch::new(&[b"more"]).bytes())?;
        Ok(queries::partitions(&cluster.address(broker(1))?, TOPIC)?
            .remove(0)
            .isr)
    })?;
    produce(&cluster, "record-3")?;
    both_read("record-3")?;
    Ok(format!(
        "{clients:?}: bytes from the three brokers {given:?}; both went on at the leader"
    ))
}

/// Returns the bytes that a broker has sent to consumers.
fn bytes_out(cluster: &Cluster, number: u32) -> Result<f64> {
    let scrape = http_probe::scrape(&cluster.metrics_address(broker(number))?)?;
    http_probe::value(&scrape.body, "kafka_server_brokertopicmetrics_bytesout_total")
}

/// A running consumer that stops when dropped. Each call returns everything read so far.
type Consumer = Box<dyn FnMut() -> Result<String>>;

impl RackClient {
    /// Starts consuming the partition from the beginning.
    fn start(self, cluster: &Cluster, rack: &str) -> Result<Consumer> {
        let bootstrap = cluster.bootstrap();
        let (mut command, line) = match self {
            RackClient::Librdkafka => return librdkafka_consumer(&bootstrap, rack),
            RackClient::Kcat => (
                Command::new("kcat"),
                format!("-C -u -E -b {bootstrap} -t {TOPIC} -p 0 -o beginning -X client.rack={rack}"),
            ),
            RackClient::Console => (
                kafka::tool("kafka-console-consumer")?,
                format!(
                    "--bootstrap-server {bootstrap} --topic {TOPIC} --partition 0 --offset earliest \
                     --command-property client.rack={rack}"
                ),
            ),
        };
        command.args(line.split(' '));
        let output = cluster.dir().join(format!("{rack}.out"));
        let mut process = Process::start(command, &output)?;
        Ok(Box::new(move || {
            let text = std::fs::read_to_string(&output)?;
            ensure!(process.exit_status().is_none(), "{self:?} has ended: {text}");
            Ok(text)
        }))
    }
}

fn librdkafka_consumer(bootstrap: &str, rack: &str) -> Result<Consumer> {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", bootstrap)
        .set("group.id", "none")
        .set("enable.auto.commit", "false")
        .set("client.rack", rack)
        .create()?;
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset(TOPIC, 0, Offset::Beginning)?;
    consumer.assign(&partitions)?;
    let mut text = String::new();
    Ok(Box::new(move || {
        while let Some(message) = consumer.poll(Duration::from_millis(10)) {
            text += &String::from_utf8_lossy(message?.payload().unwrap_or_default());
        }
        Ok(text.clone())
    }))
}
