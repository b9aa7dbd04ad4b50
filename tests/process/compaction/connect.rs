//! A Kafka Connect worker keeps its state in three compacted topics, from which a new worker must recover it.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::raw::NewTopic;
use harness::tools::connect::{TOPICS, Worker, compile_connector};
use harness::tools::load::keyed::{latest_per_key, read};
use harness::{queries, wait};
use serde_json::{Value, json};

use super::fixture::fast_cleaner;

const TIMEOUT: Duration = Duration::from_secs(180);
const ROUNDS: i64 = 6;
const EACH: i64 = 50;

pub fn rebuilt_after_kills() -> Result<String> {
    let mut cluster = fast_cleaner()
        .brokers(3)
        .set("log.cleaner.max.compaction.lag.ms", 500)
        .start()?;
    let bootstrap = cluster.bootstrap();
    compile_connector(cluster.dir())?;
    queries::create_topic(&bootstrap, NewTopic::new("counted", 1, 3))?;
    let mut worker = Worker::start(&cluster, "")?;
    worker.count_up_to("removed", 1)?;
    worker.request("DELETE", "/removed", &Value::Null)?;
    for (round, id) in (1..=ROUNDS).zip(cluster.brokers().into_iter().cycle()) {
        worker.count_up_to("kept", round * EACH)?;
        cluster.restart(id)?;
        cluster.wait_until_serving()?;
        TOPICS
            .iter()
            .try_for_each(|topic| queries::wait_for_full_isr(&bootstrap, topic, TIMEOUT))?;
    }
    worker.process.kill()?;
    let left = TOPICS.map(|topic| wait_until_compacted(&bootstrap, topic));
    let left = left.into_iter().collect::<Result<Vec<_>>>()?;
    cluster.kill_all(&cluster.brokers())?;
    cluster.start_all()?;

    let worker = Worker::start(&cluster, "")?;
    wait::until_equal("its connectors", TIMEOUT, json!(["kept"]), || {
        worker.request("GET", "", &Value::Null)
    })?;
    let config = worker.request("GET", "/kept/config", &Value::Null)?;
    ensure!(config["upto"] == json!((ROUNDS * EACH).to_string()), "{config}");
    ensure!(worker.offset("kept")? == json!(ROUNDS * EACH), "another offset");
    let before = read(&bootstrap, "counted", 1)?.len();
    worker.count_up_to("kept", (ROUNDS + 1) * EACH)?;
    let counted = read(&bootstrap, "counted", 1)?;
    let first = counted.get(before).context("nothing new")?;
    ensure!(
        first.pair.1 == Some((ROUNDS * EACH + 1).to_string()),
        "it went on at {first:?}"
    );
    Ok(format!(
        "after {} kills of brokers a new worker has the connector, its last config and its offset\n{}",
        ROUNDS + 3,
        left.join(", ")
    ))
}

fn wait_until_compacted(bootstrap: &str, topic: &str) -> Result<String> {
    wait::until(&format!("{topic} is compacted"), TIMEOUT, || {
        let records = read(bootstrap, topic, 1)?;
        let written = records.last().context("it is empty")?.offset + 1;
        ensure!(
            records == latest_per_key(&records) && (records.len() as i64) < written,
            "{records:?}"
        );
        Ok(format!("{topic}: {} of {written} records", records.len()))
    })
}
