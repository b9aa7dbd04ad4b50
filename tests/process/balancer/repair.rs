//! One of five brokers is killed for good, under load.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Result, ensure};
use harness::cluster::broker;
use harness::raw::NewTopic;
use harness::{queries, wait};

use super::fixture::{
    PARTITIONS, REPLICATED, TIMEOUT, TOPIC, builder, produced_bytes, start_load, verify, wait_for_rounds,
};
use crate::monitoring::cluster_metrics::{scrape_all, sum};
use crate::report::at_most;

pub fn run() -> Result<String> {
    let mut cluster = builder("repair")
        .controllers(3)
        .brokers(5)
        .production_timers()
        .start()?;
    let bootstrap = cluster.address(broker(1))?;
    queries::create_topic(
        &bootstrap,
        NewTopic::new(TOPIC, PARTITIONS, 3).with("min.insync.replicas", "2"),
    )?;
    let before = queries::partitions(&bootstrap, TOPIC)?;
    let load = start_load(&bootstrap, 4000)?;
    load.wait_for_more(100_000, TIMEOUT)?;
    cluster.kill(broker(5))?;
    let killed_at = Instant::now();
    wait::until("full replication without the broker", TIMEOUT, || {
        for partition in queries::partitions(&bootstrap, TOPIC)? {
            ensure!(
                !partition.replicas.contains(&5) && partition.replicas.len() == 3 && partition.isr.len() == 3,
                "{partition:?}"
            );
        }
        Ok(())
    })?;
    let seconds = killed_at.elapsed().as_secs_f64();
    wait_for_rounds(&cluster, 5)?;
    let verdict = verify(&bootstrap, load)?;

    // Whatever the survivors have received beyond their original replicas is the repair's.
    let survivors = [1, 2, 3, 4].map(broker);
    let mut copied = sum(&scrape_all(&cluster, &survivors)?, REPLICATED);
    for id in survivors {
        copied += produced_bytes(&cluster, id)?;
    }
    let mut minimum = 0.0;
    for (index, partition) in before.iter().enumerate() {
        let kept: Vec<i32> = partition.replicas.iter().copied().filter(|id| *id != 5).collect();
        let segment = cluster
            .data_dir(broker(kept[0].try_into()?))?
            .join(format!("{TOPIC}-{index}/00000000000000000000.log"));
        let size = segment.metadata()?.len() as f64;
        copied -= size * kept.len() as f64;
        minimum += size * (3 - kept.len()) as f64;
    }
    let ratio = at_most(
        "the bytes copied, relative to the minimum",
        copied / minimum,
        &1.1,
    )?;
    Ok(format!(
        "repaired {seconds:.1} s after the kill, with a delay of 3 s; {:.0} MB copied, {ratio:.3} times the minimum\n{verdict}",
        copied / 1e6
    ))
}
