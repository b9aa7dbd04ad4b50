//! Fetching from a follower in the consumer's rack (KIP-392). Broker 1 is the leader, and broker n is in `rack-n`.
#![cfg(feature = "ci")]

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::process::Process;
use harness::raw::batch::decode_records;
use harness::raw::requests::{FetchContext, FetchLimits, FetchResult};
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::tools::kafka;
use harness::{TIMEOUT, needs, queries, wait};
#[cfg(feature = "librdkafka")]
use rdkafka::consumer::{BaseConsumer, Consumer as _};
#[cfg(feature = "librdkafka")]
use rdkafka::{ClientConfig, Message as _, Offset, TopicPartitionList};

pub const TOPIC: &str = "orders";
pub const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
/// Longer than any timeout here, so a response never results from an expired fetch wait.
const NEVER_MS: i32 = 600_000;

/// Starts `brokers` brokers with this replica selector, and one partition replicated on all of them.
pub fn cluster(builder: ClusterBuilder, brokers: i32, selector: &str) -> Result<Cluster> {
    let builder = builder.brokers(brokers.cast_unsigned());
    let mut cluster = builder.set("replica.selector.class", selector).prepare()?;
    for id in cluster.brokers() {
        cluster.configure(id, &[("broker.rack", &format!("rack-{id}"))])?;
    }
    cluster.start_all()?;
    let replicas: Vec<i32> = (1..=brokers).collect();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(TOPIC, 1, 1).assigned(&[(0, &replicas)]),
    )?;
    Ok(cluster)
}

/// Appends one record to `TOPIC` through its leader.
pub fn produce(cluster: &Cluster, value: &str) -> Result<()> {
    let batch = Batch::new(&[value.as_bytes()]);
    queries::append(&cluster.address(broker(1))?, (TOPIC, 0), &batch).map(drop)
}

/// Sends one fetch with a practically unlimited wait. Returns `None` if the response omits the partition.
fn fetch(at: &mut Connection, fetcher: &mut FetchContext, offset: i64) -> Result<Option<FetchResult>> {
    let limits = FetchLimits {
        wait_ms: NEVER_MS,
        ..FetchLimits::default()
    };
    Ok(at.fetch_as(fetcher, &[(TOPIC, 0, offset)], limits)?.pop())
}

/// Returns the error code, preferred read replica, high watermark and record count.
fn summarize(fetched: Option<FetchResult>) -> Result<(i16, i32, i64, usize)> {
    let fetched = fetched.ok_or_else(|| anyhow::anyhow!("the partition is left out"))?;
    let records = decode_records(&fetched.records)?.len();
    Ok((
        fetched.error,
        fetched.preferred_read_replica,
        fetched.high_watermark,
        records,
    ))
}

/// Checks the choice of preferred read replica (F-44, F-45), also in a fetch session (F-19), and that a follower serves
/// committed records without waiting for more (F-14).
#[test]
fn leader_names_a_preferred_read_replica_in_the_clients_rack() -> Result<()> {
    let builder = Cluster::builder()
        .set("replica.fetch.wait.max.ms", NEVER_MS)
        .set("replica.socket.timeout.ms", 2 * NEVER_MS)
        .set("replica.lag.time.max.ms", 2 * NEVER_MS);
    let cluster = cluster(builder, 3, RACK_AWARE)?;
    produce(&cluster, "first")?;
    let mut leader = Connection::open(&cluster.address(broker(1))?)?;
    for (rack, offset, expected) in [
        ("rack-2", 0, (code::NONE, 2, 1, 0)),
        ("rack-3", 1, (code::NONE, 3, 1, 0)),
        ("rack-1", 0, (code::NONE, -1, 1, 1)),
        ("rack-9", 0, (code::NONE, -1, 1, 1)),
        ("", 0, (code::NONE, -1, 1, 1)),
        ("rack-2", 2, (code::OFFSET_OUT_OF_RANGE, -1, -1, 0)),
    ] {
        let actual = summarize(fetch(&mut leader, &mut FetchContext::for_rack(rack), offset)?)?;
        ensure!(
            actual == expected,
            "{rack:?} at {offset}: {actual:?} instead of {expected:?}"
        );
    }
    let mut session = FetchContext::for_rack("rack-2").with_session();
    for request in 0..3 {
        let actual = summarize(fetch(&mut leader, &mut session, 1)?)?;
        ensure!(
            actual == (code::NONE, 2, 1, 0),
            "request {request} of a session: {actual:?}"
        );
    }
    ensure!(session.session_id != 0, "there was no session");

    let mut follower = Connection::open(&cluster.address(broker(2))?)?;
    let mut session = FetchContext::for_rack("rack-2").with_session();
    for offset in 1..20 {
        produce(&cluster, "next")?;
        let actual = summarize(fetch(&mut follower, &mut session, offset)?)?;
        ensure!(
            actual == (code::NONE, -1, offset + 1, 1),
            "at the follower, {offset}: {actual:?}"
        );
    }
    Ok(())
}

/// An unsupported selector class is logged as a warning, and consumers read from the leader.
#[test]
fn a_selector_that_is_not_known_leaves_consumers_at_the_leader() -> Result<()> {
    let cluster = cluster(Cluster::builder(), 2, "com.example.Nearest")?;
    produce(&cluster, "first")?;
    let mut leader = Connection::open(&cluster.address(broker(1))?)?;
    let actual = summarize(fetch(&mut leader, &mut FetchContext::for_rack("rack-2"), 0)?)?;
    ensure!(actual == (code::NONE, -1, 1, 1), "{actual:?}");
    let warns = |line: &str| line.contains("WARN") && line.contains("com.example.Nearest");
    ensure!(
        cluster.log(broker(1))?.lines().any(warns),
        "no warning names the class"
    );
    Ok(())
}

/// An unmodified consumer client.
#[derive(Clone, Copy, Debug)]
#[cfg(feature = "librdkafka")]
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
#[cfg(feature = "librdkafka")]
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
    cluster.metric(broker(number), "kafka_server_brokertopicmetrics_bytesout_total")
}

/// A running consumer that stops when dropped. Each call returns everything read so far.
type Consumer = Box<dyn FnMut() -> Result<String>>;

#[cfg(feature = "librdkafka")]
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

#[cfg(feature = "librdkafka")]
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

#[test]
#[cfg(feature = "librdkafka")]
fn consumers_fetch_from_followers_and_fall_back_to_the_leader() {
    needs!(Kcat);
    consumers_fall_back_to_leader([RackClient::Kcat, RackClient::Librdkafka]).unwrap();
}
