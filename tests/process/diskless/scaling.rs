//! The delay that scaling and a rolling restart cause for a librdkafka producer with default settings.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::cluster::{Cluster, broker};
use harness::tiered::TieredCluster;
use harness::tools::load::under_load::{Latencies, measure_latency};
use harness::{queries, wait};

use super::goals::start;
use crate::measurement::Measurement;

/// The name of the value that scaling is judged by.
pub const SLOWEST_ACK: &str = "slowest acknowledgement in s";

const TOPIC: &str = "scaled";
const PARTITIONS: usize = 100;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Scales from 3 brokers to 6 and to 2, and restarts those two with empty disks.
pub fn scale_and_roll() -> Result<Measurement> {
    let mut tiered = start(Cluster::builder().brokers(6), 1, &[])?;
    for id in [4, 5, 6].map(broker) {
        tiered.cluster.terminate(id)?;
        tiered.cluster.wipe(id)?;
    }
    tiered.cluster.keep_if_requested();
    let first = tiered.cluster.address(broker(1))?;
    let staying = format!("{first},{}", tiered.cluster.address(broker(2))?);
    let mut moved = Vec::new();
    let latencies = measure_latency(&ConnectionConfig::from(staying.as_str()), TOPIC, || {
        moved.push(count_moves(&first, 6, || {
            [4, 5, 6]
                .into_iter()
                .try_for_each(|id| tiered.cluster.start(broker(id)))
        })?);
        moved.push(count_moves(&first, 2, || drain(&mut tiered))?);
        for id in [1, 2].map(broker) {
            tiered.cluster.terminate(id)?;
            tiered.cluster.wipe(id)?;
            tiered.cluster.start(id)?;
            wait_for_shares(&staying, 2)?;
        }
        Ok(())
    })?;
    let summary = format!("{}; {moved:?} partitions moved, each once", describe(&latencies));
    Measurement::new(summary).with_wait(SLOWEST_ACK, latencies.during.as_secs_f64())
}

/// Describes the load, apart from its slowest acknowledgement.
pub fn describe(latencies: &Latencies) -> String {
    format!(
        "each of {} records is there once; {:.2?} for the slowest before the first move",
        latencies.acknowledged, latencies.before
    )
}

fn drain(tiered: &mut TieredCluster) -> Result<()> {
    tiered.cli.run("broker drain 6 5 4 3")?;
    for id in [3, 4, 5, 6].map(broker) {
        tiered.cluster.terminate(id)?;
    }
    Ok(())
}

/// Returns the number of partitions that a change moves, and fails if any moves twice.
fn count_moves(address: &str, brokers: usize, change: impl FnOnce() -> Result<()>) -> Result<usize> {
    let before = queries::partitions(address, TOPIC)?;
    change()?;
    wait_for_shares(address, brokers)?;
    let mut moved = 0;
    for (before, after) in before.iter().zip(queries::partitions(address, TOPIC)?) {
        let moves = after.leader_epoch - before.leader_epoch;
        ensure!(moves <= 1, "partition {} has moved {moves} times", after.index);
        moved += usize::try_from(moves)?;
    }
    Ok(moved)
}

fn wait_for_shares(bootstrap: &str, brokers: usize) -> Result<()> {
    wait::until("every broker leads its share", TIMEOUT, || {
        wait::sleep(Duration::from_millis(200));
        let mut led: BTreeMap<i32, usize> = BTreeMap::new();
        for partition in queries::partitions(bootstrap, TOPIC)? {
            *led.entry(partition.leader).or_default() += 1;
        }
        let is_even = led
            .values()
            .all(|count| count.abs_diff(PARTITIONS / brokers) <= 1);
        ensure!(led.len() == brokers && is_even, "they lead {led:?}");
        Ok(())
    })
}
