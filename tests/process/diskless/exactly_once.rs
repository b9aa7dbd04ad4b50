//! Kafka Streams and the librdkafka copier on diskless topics, while all brokers are wiped and a leader is paused.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::diskless::{led_by, replace_brokers};
use harness::{TIMEOUT, queries, wait};

use crate::transactions::applications::{AppKind, Background};
use crate::transactions::kills::{KillRun, feed, verify};

const KINDS: [AppKind; 2] = [AppKind::Streams, AppKind::Librdkafka];
const WIPES: u32 = 5;

/// Runs the check on a cluster of three ephemeral brokers.
pub fn run(cluster: Cluster) -> Result<String> {
    let (bootstrap, feeder_bootstrap) = (cluster.bootstrap(), cluster.bootstrap());
    let mut kill_run = KillRun::on_cluster(cluster, &KINDS)?;
    kill_run.cluster.keep_if_requested();
    let feeder = Background::start(move |stop| feed(&feeder_bootstrap, stop));
    let progress = inject_faults(&mut kill_run);
    // Without input the applications commit nothing, so a failure of the feeder is the cause to report.
    let fed = feeder.finish()?.context("the feeder")?;
    progress?;
    let mut lines = vec![format!(
        "all brokers killed and wiped {WIPES} times, and a leader paused past its takeover"
    )];
    for (kind, app) in KINDS.into_iter().zip(kill_run.apps) {
        let summary = verify(app, &bootstrap, fed).with_context(|| format!("{kind:?}"))?;
        lines.push(format!("{kind:?}: {summary}"));
    }
    Ok(lines.join("\n"))
}

fn inject_faults(kill_run: &mut KillRun) -> Result<()> {
    kill_run.wait_for_commits(0)?;
    for wipe in 1..=WIPES {
        replace_brokers(&mut kill_run.cluster)?;
        kill_run
            .wait_for_commits(0)
            .with_context(|| format!("after wipe {wipe}"))?;
    }
    pause_past_takeover(&mut kill_run.cluster)?;
    kill_run.wait_for_commits(0).context("after the pause")
}

/// Resumes the broker as soon as its successors serve, while the clients still wait for its responses.
fn pause_past_takeover(cluster: &mut Cluster) -> Result<()> {
    let (other, paused) = (cluster.address(broker(1))?, broker(3));
    let mut partitions = Vec::new();
    for topic in KINDS.map(AppKind::output) {
        let led = led_by(&other, topic, paused)?;
        ensure!(!led.is_empty(), "broker {paused} leads no partition of {topic}");
        partitions.extend(led.into_iter().map(|index| (topic, index)));
    }
    cluster.pause(paused)?;
    for (topic, index) in partitions {
        wait::until_equal("its partitions", TIMEOUT, 0, || {
            Ok(led_by(&other, topic, paused)?.len())
        })?;
        queries::leader(&other, topic, index)?;
    }
    cluster.resume(paused)
}
