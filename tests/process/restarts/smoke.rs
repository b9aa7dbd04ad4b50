//! Smoke tests of rolling restarts.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::hooks::{run_command_with_hook, signal_hook};
use harness::orders::{brokers, start_with_topic};
use harness::raw::code;
use harness::session::{RunningCommand, numbers, wait_for_values};
use harness::{TIMEOUT, queries, wait};

const WRITE_INTERVAL: Duration = Duration::from_millis(50);

#[test]
fn a_rolling_restart_under_load_loses_and_duplicates_nothing() {
    let builder = brokers(3).controllers(3).set("min.insync.replicas", 2);
    let (mut cluster, bootstrap) = start_with_topic(builder).unwrap();
    let mut producer = RunningCommand::spawn(&bootstrap, "produce orders");
    let mut written = 0;

    let restarted = thread::scope(|scope| {
        let rolling = scope.spawn(|| roll(&mut cluster));
        while !rolling.is_finished() {
            producer.write_stdin(numbers(written..written + 10));
            written += 10;
            wait::sleep(WRITE_INTERVAL);
        }
        rolling.join().unwrap().unwrap()
    });

    assert_eq!(restarted, [cluster.brokers(), cluster.controllers()].concat());
    producer.finish().success();
    wait_for_values(&cluster, &numbers(0..written));
}

/// Runs `millrace roll run`, and keeps each node down until records were committed without it. Returns the nodes, sorted.
fn roll(cluster: &mut Cluster) -> Result<Vec<NodeId>> {
    let mut restarted = Vec::new();
    let output = run_command_with_hook(cluster, "roll run", |cluster, action, id| {
        if action == "start" {
            wait_for_new_records(&cluster.bootstrap())?;
            restarted.push(id);
        }
        signal_hook(cluster, action, id)
    })?;
    output.expect_exit(0, "restarting")?;
    restarted.sort();
    Ok(restarted)
}

fn wait_for_new_records(bootstrap: &str) -> Result<()> {
    let high_watermark = || {
        let (error, _, offset) = queries::leader(bootstrap, "orders", 0)?.list_offset("orders", 0, -1)?;
        ensure!(error == code::NONE, "error {error}");
        Ok(offset)
    };
    let before = wait::until("the high watermark", TIMEOUT, high_watermark)?;
    wait::until("new records", TIMEOUT, || {
        ensure!(high_watermark()? > before, "the high watermark stays at {before}");
        Ok(())
    })
}
