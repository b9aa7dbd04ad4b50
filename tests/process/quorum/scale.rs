//! Controllers with very many partitions. Their brokers are fakes that keep a session and have no logs.
#![cfg(feature = "nightly")]

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use grpc::v1;
use grpc::v1::admin_client::AdminClient;
use harness::cluster::{Cluster, NodeId};
use harness::fake_broker::FakeBroker;
use harness::quorum::{active, status};
use harness::{http_probe, wait};
use tokio::runtime::Runtime;

use super::store::snapshots;
use crate::report::{at_least, at_most};

const TIMEOUT: Duration = Duration::from_secs(300);
const TOPIC_PARTITIONS: i32 = 5_000;
/// A response is late if a real broker's next heartbeat would be due.
const LATE_MS: u64 = 2_000;

struct LargeCluster {
    runtime: Runtime,
    cluster: Cluster,
    brokers: [Arc<FakeBroker>; 3],
    results: Vec<String>,
}

impl LargeCluster {
    /// Three brokers, and three replicas of each partition.
    fn start(controllers: u32, partitions: i32) -> Result<LargeCluster> {
        let cluster = Cluster::builder().controllers(controllers).brokers(0).start()?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let addresses = cluster.controllers().into_iter().map(|id| cluster.address(id));
        let addresses = addresses.collect::<Result<Vec<_>>>()?;
        let brokers = [(); 3].map(|()| Arc::<FakeBroker>::default());
        for (id, broker) in (1..).zip(&brokers) {
            runtime.spawn(broker.clone().run(id, addresses.clone()));
            wait::until_equal("it serves", TIMEOUT, true, || Ok(broker.unfenced.load(Relaxed)))?;
        }
        let (started, address) = (Instant::now(), cluster.address(active(&cluster)?)?);
        let mut admin = runtime.block_on(AdminClient::connect(format!("http://{address}")))?;
        for n in 0..partitions / TOPIC_PARTITIONS {
            let topic = v1::NewTopic {
                name: format!("topic-{n}"),
                partitions: Some(TOPIC_PARTITIONS),
                replication_factor: Some(3),
                ..Default::default()
            };
            let request = v1::CreateTopicsRequest {
                topics: vec![topic],
                timeout_ms: 60_000,
                ..Default::default()
            };
            let reply = runtime.block_on(admin.create_topics(request))?.into_inner();
            let is_created = |result: &v1::NewTopicResult| {
                matches!(result.result, Some(v1::new_topic_result::Result::Made(_)))
            };
            ensure!(reply.topics.iter().any(is_created), "{reply:?}");
        }
        let results = vec![format!("created in {:.1} s", started.elapsed().as_secs_f64())];
        Ok(LargeCluster {
            runtime,
            cluster,
            brokers,
            results,
        })
    }

    fn metric(&self, name: &str) -> Result<u64> {
        let scrape = http_probe::scrape(&self.cluster.metrics_address(active(&self.cluster)?)?)?;
        Ok(
            http_probe::value(&scrape.body, &format!("kafka_controller_kafkacontroller_{name}"))?
                .to_string()
                .parse()?,
        )
    }

    /// Fences a broker and returns the seconds until the response, which comes once all elections are committed.
    fn fence(&mut self) -> Result<f64> {
        let started = Instant::now();
        self.brokers[0].wants_fence.store(true, Relaxed);
        wait::until_equal("it is fenced", TIMEOUT, false, || {
            Ok(self.brokers[0].unfenced.load(Relaxed))
        })?;
        let seconds = started.elapsed().as_secs_f64();
        // Gauges are updated only periodically.
        let elected = wait::until("the gauges", TIMEOUT, || {
            at_least(
                "new leaders",
                self.metric("preferredreplicaimbalancecount")?,
                30_000,
            )
        })?;
        at_most(
            "partitions without a leader",
            self.metric("offlinepartitionscount")?,
            &0,
        )?;
        self.results.push(format!("{elected} elected in {seconds:.2} s"));
        Ok(seconds)
    }

    /// Returns the seconds from process start until the controller has caught up and, if it is the only one, is active.
    fn restart_from_a_snapshot(&mut self, id: NodeId) -> Result<f64> {
        const INTERVAL: &str = "metadata.log.max.snapshot.interval.ms";
        let cluster = &mut self.cluster;
        let (address, end) = (
            cluster.address(id)?,
            status(&cluster.address(active(cluster)?)?)?.committed_end,
        );
        let is_alone = cluster.controllers().len() == 1;
        let wait_until_serving = || {
            wait::until("it serves", TIMEOUT, || {
                let now = status(&address)?;
                ensure!(end <= now.applied_end && (now.active || !is_alone), "{now:?}");
                Ok(())
            })
        };
        cluster.configure(id, &[(INTERVAL, "3000")])?;
        cluster.restart(id)?;
        wait_until_serving()?;
        let older = snapshots(cluster, id)?.pop();
        wait::until_equal("a snapshot", TIMEOUT, true, || {
            Ok(older < snapshots(cluster, id)?.pop())
        })?;
        cluster.kill(id)?;
        cluster.configure(id, &[(INTERVAL, "")])?;
        let started = Instant::now();
        cluster.start(id)?;
        wait_until_serving()?;
        let seconds = started.elapsed().as_secs_f64();
        self.results.push(format!(
            "controller {id} serves after {seconds:.2} s in {} MiB",
            self.cluster.process_stats(id)?.resident_bytes >> 20
        ));
        Ok(seconds)
    }

    /// Returns the measurements, or fails with them if one exceeds its goal.
    fn finish(mut self, goals: &[(&str, f64, f64)]) -> Result<String> {
        let heartbeats: u64 = self
            .brokers
            .iter()
            .map(|broker| broker.heartbeats.load(Relaxed))
            .sum();
        let slowest = self
            .brokers
            .iter()
            .map(|broker| broker.slowest_ms.load(Relaxed))
            .max()
            .unwrap_or(0);
        self.results.push(format!(
            "the slowest of {heartbeats} heartbeats took {slowest} ms"
        ));
        let results = self.results.join("; ");
        self.runtime.shutdown_background();
        at_most("milliseconds of a heartbeat", slowest, &LATE_MS).context(results.clone())?;
        for (what, measured, goal) in goals {
            at_most(what, *measured, goal).context(results.clone())?;
        }
        Ok(results)
    }
}

pub fn hundred_thousand() -> Result<String> {
    let mut large = LargeCluster::start(3, 100_000)?;
    let mut goals = vec![("seconds until all are elected", large.fence()?, 2.0)];
    for id in large.cluster.controllers() {
        goals.push(("seconds until it serves", large.restart_from_a_snapshot(id)?, 1.0));
    }
    at_most("fenced brokers", large.metric("fencedbrokercount")?, &1)?;
    large.finish(&goals)
}

pub fn million() -> Result<String> {
    let mut large = LargeCluster::start(1, 1_000_000)?;
    let id = active(&large.cluster)?;
    let seconds = large.restart_from_a_snapshot(id)?;
    let mib = u32::try_from(large.cluster.process_stats(id)?.resident_bytes >> 20)?;
    at_most("fenced brokers", large.metric("fencedbrokercount")?, &0)?;
    large.finish(&[
        ("seconds until it serves", seconds, 8.0),
        ("MiB", mib.into(), 2048.0),
    ])
}
