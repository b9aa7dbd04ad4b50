//! One of five brokers serves three times its share.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::Cluster;
use harness::{queries, wait};

use super::fixture::{
    CHANGES, TIMEOUT, assigned_topic, builder, controller_metric, produced_bytes, start_load, verify,
    wait_for_rounds,
};

/// Returns each broker's traffic during some rounds, relative to the mean.
fn traffic_shares(cluster: &Cluster, rounds: u32) -> Result<Vec<f64>> {
    let sample = || -> Result<Vec<f64>> {
        cluster
            .brokers()
            .into_iter()
            .map(|id| produced_bytes(cluster, id))
            .collect()
    };
    let before = sample()?;
    wait_for_rounds(cluster, rounds)?;
    let bytes: Vec<f64> = sample()?
        .iter()
        .zip(before)
        .map(|(after, before)| after - before)
        .collect();
    let mean = bytes.iter().sum::<f64>() / bytes.len() as f64;
    Ok(bytes.iter().map(|bytes| bytes / mean).collect())
}

pub fn run() -> Result<String> {
    let cluster = builder("advise").brokers(5).start()?;
    let bootstrap = cluster.bootstrap();
    let led_by_the_first = |index| {
        let mut replicas = [0, 1, 2].map(|step| 1 + (index + step) % 5);
        replicas.sort_unstable();
        replicas.to_vec()
    };
    queries::create_topic(&bootstrap, assigned_topic(led_by_the_first))?;
    let load = start_load(&bootstrap, 3000)?;
    let skewed = traffic_shares(&cluster, 5)?;
    ensure!(skewed[0] > 2.9, "{skewed:?}");

    millrace(&bootstrap, "config set brokers balancer.mode=full")?;
    let started = Instant::now();
    let is_even = |shares: &[f64]| shares.iter().all(|share| (0.85..=1.15).contains(share));
    wait::until_equal("even traffic", TIMEOUT, true, || {
        Ok(is_even(&traffic_shares(&cluster, 2)?))
    })?;
    let seconds = started.elapsed().as_secs_f64();
    let moves = controller_metric(&cluster, CHANGES)?;
    // Moved partitions are left alone for ten rounds anyway.
    let steady = traffic_shares(&cluster, 30)?;
    ensure!(is_even(&steady), "{steady:?}");
    ensure!(
        controller_metric(&cluster, CHANGES)? == moves,
        "a steady load caused moves"
    );
    Ok(format!(
        "from {skewed:.2?} to {steady:.2?} of the mean within {seconds:.0} s, with {moves} moves, and none in 30 further rounds\n{}",
        verify(&bootstrap, load)?
    ))
}
