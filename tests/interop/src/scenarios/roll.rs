//! `millrace roll run` under idempotent load, alone and with a second operator.

use std::time::Instant;

use anyhow::{Result, ensure};
use tests::client_config::ConnectionConfig;
use tests::clients::millrace;
use tests::cluster::{Cluster, broker};
use tests::scenarios::drills::hooked::{run_command_with_hook, signal_hook};
use tests::scenarios::roll::{RollTiming, TIMEOUT, TOPIC};
use tests::{queries, wait};

use crate::load::{Load, LoadConfig, under_load};

/// Runs `action` under load. Fails on a client error, a lost record, or an ISR under the minimum at any time.
pub fn with_load<T>(
    cluster: &mut Cluster,
    partitions: i32,
    action: impl FnOnce(&mut Cluster, &Load) -> Result<T>,
) -> Result<(T, String)> {
    let bootstrap = cluster.bootstrap();
    let load = Load::start(LoadConfig {
        records_per_second: 25 * partitions.unsigned_abs(),
        ..LoadConfig::new(&bootstrap, TOPIC, partitions)
    })?;
    load.wait_for_more(25 * partitions as usize, TIMEOUT)?;
    let result = action(cluster, &load)?;
    let verdict = under_load::verify(
        &ConnectionConfig::from(&bootstrap),
        TOPIC,
        partitions,
        load.finish()?,
    )?;
    let history = millrace(&bootstrap, &format!("metadata log /topics/{TOPIC}"))?;
    let isrs = history
        .lines()
        .filter_map(|line| line.split_once("/isr = ")?.1.split(" (was").next());
    let smallest = isrs.map(|isr| isr.split(',').count()).min();
    ensure!(smallest == Some(2), "the smallest ISR had {smallest:?} members");
    Ok((result, verdict))
}

/// Restarts every node, and checks that the preferred replicas lead afterwards.
pub fn roll(cluster: &mut Cluster, load: &Load, options: &str) -> Result<RollTiming> {
    let (from, mut started) = (Instant::now(), Vec::new());
    let output = run_command_with_hook(
        cluster,
        format!("roll run {options}").trim(),
        |cluster, action, id| {
            started.extend((action == "start").then_some(id));
            signal_hook(cluster, action, id)
        },
    )?;
    let to = Instant::now();
    output.expect_exit(0, "restarting")?;
    let (controllers, brokers) = started.split_at_mut(3);
    controllers.sort();
    brokers.sort();
    ensure!(
        started == [cluster.controllers(), cluster.brokers()].concat(),
        "{started:?}"
    );
    wait::until("the preferred replicas lead", TIMEOUT, || {
        let partitions = queries::partitions(&cluster.address(broker(1))?, TOPIC)?;
        ensure!(
            partitions
                .iter()
                .all(|partition| partition.leader == partition.replicas[0])
        );
        ensure!(load.acknowledgements().partitions_since(to) == partitions.len());
        Ok(())
    })?;
    Ok(RollTiming {
        total: to - from,
        longest_gap: load.acknowledgements().longest_gap(from, Instant::now()),
        steps: output.stderr.matches("; restarting").count(),
    })
}
