//! The lag in seconds against a clock, and the time of a scrape against an earlier release.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::diskless::diskless_topic;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::tiered::{Bucket, TieredCluster};
use harness::tools::librdkafka;
use harness::{TIMEOUT, http_probe, queries, wait};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::{Message, Offset, TopicPartitionList};

use super::cluster_metrics::{scrape_all, values};
use crate::compaction::fixture::{compacted_topic, fast_cleaner};

const TOPICS: [&str; 3] = ["classic", "compacted", "diskless"];
const STOPPED_FOR: Duration = Duration::from_secs(60);
const SCRAPE_INTERVAL: Duration = Duration::from_secs(30);
const WRITE_INTERVAL: Duration = Duration::from_millis(250);
const GROUPS: usize = 1_000;

/// Stops a consumer of each kind of topic, and keeps writing. The first scrape comes after compaction has removed the next record.
pub fn after_a_minute() -> Result<String> {
    let builder = fast_cleaner().brokers(3).set("offsets.topic.num.partitions", 3);
    let tiered = TieredCluster::start(builder, Bucket::directory()?, &[("diskless.cache.bytes", "0")])?;
    let cluster = &tiered.cluster;
    let [classic, compacted, diskless] = TOPICS;
    for topic in [
        NewTopic::new(classic, 1, 3),
        compacted_topic(compacted, 1, 3),
        diskless_topic(diskless, 1),
    ] {
        queries::create_topic(&tiered.bootstrap, topic)?;
    }
    write_for(cluster, Duration::from_secs(10))?;
    let mut committed = Vec::new();
    for topic in TOPICS {
        committed.push(consume_to_the_end(&tiered.bootstrap, topic)?);
    }
    let stopped_at = Instant::now();

    write_for(cluster, STOPPED_FOR - SCRAPE_INTERVAL)?;
    let remaining = read_one(&consumer(&tiered.bootstrap, compacted, committed[1])?)?;
    ensure!(
        remaining > committed[1] + 10,
        "compaction has kept offset {remaining}"
    );
    scrape_all(cluster, &cluster.brokers())?;
    write_for(cluster, STOPPED_FOR.saturating_sub(stopped_at.elapsed()))?;
    let scrape = scrape_all(cluster, &cluster.brokers())?;

    let expected = stopped_at.elapsed().as_secs_f64();
    let mut summary = format!("after {expected:.1} s");
    for topic in TOPICS {
        let series = format!(r#"millrace_consumer_group_lag_seconds{{group="{topic}",topic="{topic}"}}"#);
        let seconds = http_probe::value(&scrape, &series)?;
        summary += &format!(", {topic} {seconds} s");
        ensure!((seconds - expected).abs() <= 5.0, summary);
    }
    Ok(summary)
}

/// Writes the same key to each topic, again and again.
fn write_for(cluster: &Cluster, duration: Duration) -> Result<()> {
    let started = Instant::now();
    while started.elapsed() < duration {
        TOPICS.iter().try_for_each(|topic| write(cluster, topic))?;
        wait::sleep(WRITE_INTERVAL);
    }
    Ok(())
}

fn write(cluster: &Cluster, topic: &str) -> Result<()> {
    wait::until_equal("a write", TIMEOUT, code::NONE, || {
        let mut batch = Batch::new(&[b"value"]);
        batch.records[0].key = Some(b"key".to_vec());
        Ok(queries::leader(&cluster.bootstrap(), topic, 0)?
            .produce(topic, 0, -1, &batch.bytes())?
            .error)
    })
}

/// Returns a consumer in the group that has the topic's name.
fn consumer(bootstrap: &str, topic: &str, offset: i64) -> Result<BaseConsumer> {
    let mut config = librdkafka::config(&ConnectionConfig::from(&bootstrap.to_owned()));
    let consumer: BaseConsumer = config
        .set("group.id", topic)
        .set("enable.auto.commit", "false")
        .create()?;
    let mut assignment = TopicPartitionList::new();
    assignment.add_partition_offset(topic, 0, Offset::Offset(offset))?;
    consumer.assign(&assignment)?;
    Ok(consumer)
}

fn read_one(consumer: &BaseConsumer) -> Result<i64> {
    Ok(consumer.poll(TIMEOUT).context("no record arrived")??.offset())
}

/// Returns the committed offset.
fn consume_to_the_end(bootstrap: &str, topic: &str) -> Result<i64> {
    let consumer = consumer(bootstrap, topic, 0)?;
    let (_, end) = consumer.fetch_watermarks(topic, 0, TIMEOUT)?;
    while read_one(&consumer)? + 1 < end {}
    consumer.commit_consumer_state(CommitMode::Sync)?;
    Ok(end)
}

/// Compares the scrapes of a broker whose groups are all behind with those of the release in `MILLRACE_ACCEPTANCE_TAGGED`.
pub fn scrape_time() -> Result<String> {
    let release = std::env::var_os("MILLRACE_ACCEPTANCE_TAGGED").context("set MILLRACE_ACCEPTANCE_TAGGED")?;
    let clusters = [
        with_lagging_groups(Cluster::builder())?,
        with_lagging_groups(Cluster::builder().binaries(release.into()))?,
    ];
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..31 {
        for (cluster, times) in clusters.iter().zip(&mut times) {
            let address = cluster.metrics_address(broker(1))?;
            let started = Instant::now();
            http_probe::scrape(&address)?;
            times.push(started.elapsed());
            // Each scrape starts a sample, which must not slow down the other broker.
            wait::sleep(Duration::from_millis(550));
        }
    }
    let scrape = scrape_all(&clusters[0], &[broker(1)])?;
    ensure!(values(&scrape, "millrace_consumer_group_lag_seconds").len() == GROUPS);
    let [ours, earlier] = times.map(|mut times| {
        times.sort();
        times[times.len() / 2].as_secs_f64() * 1_000.0
    });
    Ok(format!(
        "{ours:.2} ms; the earlier release takes {earlier:.2} ms, a ratio of {:.2}",
        ours / earlier
    ))
}

fn with_lagging_groups(builder: ClusterBuilder) -> Result<Cluster> {
    let cluster = builder.set("offsets.topic.replication.factor", 1).start()?;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 1, 1))?;
    (0..=GROUPS).try_for_each(|_| write(&cluster, "orders"))?;
    for (group, offset) in (0..GROUPS).zip(0..) {
        let group = format!("billing-{group}");
        wait::until_equal("a commit", TIMEOUT, vec![code::NONE], || {
            queries::coordinator(&cluster.bootstrap(), &group)?;
            Connection::open(&cluster.address(broker(1))?)?.commit(&group, "orders", &[(0, offset)])
        })?;
    }
    wait::until_equal("the exported lags", TIMEOUT, GROUPS, || {
        Ok(values(
            &scrape_all(&cluster, &[broker(1)])?,
            "millrace_consumer_group_lag",
        )
        .len())
    })?;
    Ok(cluster)
}
