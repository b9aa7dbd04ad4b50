//! A real controller plans for 100 fake brokers in three racks, of which ten are new and some are overloaded.
#![cfg(feature = "nightly")]

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use grpc::v1::admin_client::AdminClient;
use grpc::v1::{self, new_topic_result};
use harness::cluster::{Cluster, controller};
use harness::fake_broker::{FakeBroker, directory};
use harness::wait;
use host::{Entropy, SeededEntropy};
use tokio::runtime::Runtime;

use super::fixture::{CHANGES, TIMEOUT, builder, controller_metric};
use crate::report::at_most;

const BROKERS: i32 = 100;
const TOPICS: i32 = 200;
const TOPIC_PARTITIONS: i32 = 500;

/// Measures the plans, and the heartbeats meanwhile.
pub fn plan() -> Result<String> {
    let cluster = builder("full")
        .set("balancer.interval.ms", 5000)
        .production_timers()
        .brokers(0)
        .start()?;
    let address = cluster.address(controller(1))?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()?;
    let mut brokers = Vec::new();
    for id in 0..BROKERS {
        let broker = Arc::new(FakeBroker {
            rack: Some((id % 3).to_string()),
            ..FakeBroker::default()
        });
        runtime.spawn(Arc::clone(&broker).run(id, vec![address.clone()]));
        brokers.push(broker);
    }
    wait::until_equal("all serve", TIMEOUT, true, || {
        Ok(brokers.iter().all(|broker| broker.unfenced.load(Relaxed)))
    })?;
    let logs = runtime.block_on(create_topics(&address))?;
    let reports: Vec<_> = (0..)
        .zip(logs)
        .zip(&brokers)
        .map(|((id, logs), broker)| report(id, broker, logs))
        .collect();
    let slowest_heartbeat = || {
        brokers
            .iter()
            .map(|broker| broker.slowest_ms.swap(0, Relaxed))
            .max()
            .unwrap_or(0)
    };
    slowest_heartbeat();
    let (seconds, slowest_report) = watch_rounds(&runtime, &cluster, &reports)?;
    let planned = controller_metric(&cluster, "millrace_balancer_planned_moves")?;
    ensure!(
        planned > 10_000.0 && controller_metric(&cluster, CHANGES)? > 0.0,
        "only {planned} moves are planned"
    );
    let measured = format!(
        "the slowest plan, of about {planned} moves, took {seconds:.2} s; the slowest heartbeat {} ms, and the slowest load report {} ms",
        at_most("the slowest heartbeat in ms", slowest_heartbeat(), &300)?,
        slowest_report.as_millis()
    );
    ensure!(seconds < 2.0, "{measured}");
    Ok(measured)
}

/// Sends each report six times, about once per interval. Returns the longest round, and the longest wait for the driver.
fn watch_rounds(
    runtime: &Runtime,
    cluster: &Cluster,
    reports: &[v1::ReportLoadRequest],
) -> Result<(f64, Duration)> {
    let mut admin = runtime.block_on(AdminClient::connect(format!(
        "http://{}",
        cluster.address(controller(1))?
    )))?;

    let mut seconds: f64 = 0.0;
    let mut slowest = Duration::ZERO;
    for some in reports.chunks(10).cycle().take(60) {
        for report in some {
            let sent_at = Instant::now();
            let reply = runtime.block_on(admin.report_load(report.clone()))?.into_inner();
            ensure!(reply.refusal.is_none(), "{reply:?}");
            slowest = slowest.max(sent_at.elapsed());
            wait::sleep(Duration::from_millis(50));
        }
        seconds = seconds.max(controller_metric(
            cluster,
            "millrace_balancer_last_round_seconds",
        )?);
    }
    Ok((seconds, slowest))
}

/// Returns the logs of each broker.
async fn create_topics(address: &str) -> Result<Vec<Vec<v1::LogLoad>>> {
    let mut admin = AdminClient::connect(format!("http://{address}")).await?;
    let random = SeededEntropy::new(1);
    let mut logs = vec![Vec::new(); BROKERS as usize];
    for number in 0..TOPICS {
        let assign = |partition| v1::ReplicaAssignment {
            partition,
            replicas: (0..3)
                .map(|rack| 3 * random.below(30) as i32 + (rack + partition) % 3)
                .collect(),
        };
        let assignments: Vec<_> = (0..TOPIC_PARTITIONS).map(assign).collect();
        let topic = v1::NewTopic {
            name: format!("topic-{number}"),
            assignments: assignments.clone(),
            ..Default::default()
        };
        let request = v1::CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 60_000,
            ..Default::default()
        };
        let reply = admin.create_topics(request).await?.into_inner();
        let Some(new_topic_result::Result::Made(created)) =
            reply.topics.first().and_then(|topic| topic.result.as_ref())
        else {
            bail!("{reply:?}");
        };
        for v1::ReplicaAssignment { partition, replicas } in assignments {
            let size_bytes = random.below(1 << (20 + number % 12));
            let produced = random.below(if replicas[0] < 10 { 300_000 } else { 100_000 });
            for id in &replicas {
                let rates = (*id == replicas[0]).then_some(v1::ByteRates {
                    produced,
                    consumed: produced,
                });
                logs[*id as usize].push(v1::LogLoad {
                    topic_id: created.topic_id.clone(),
                    partition,
                    size_bytes,
                    log_end: 1,
                    rates,
                    ..Default::default()
                });
            }
        }
    }
    Ok(logs)
}

fn report(id: i32, broker: &FakeBroker, logs: Vec<v1::LogLoad>) -> v1::ReportLoadRequest {
    let used_bytes = logs.iter().map(|log| log.size_bytes).sum();
    let disk = v1::DiskLoad {
        directory: directory(id),
        capacity_bytes: 1 << 41,
        used_bytes,
        logs,
    };
    v1::ReportLoadRequest {
        broker: id,
        broker_epoch: broker.epoch.load(Relaxed),
        disks: vec![disk],
    }
}
