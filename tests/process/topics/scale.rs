//! Many partitions: the time to create, restart and fail over, and the cost of an idle one. Measurements are printed
//! next to their goals; a check fails only if one is far off.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::process::ProcessStats;
use harness::raw::{Connection, NewTopic, code};
use harness::{http_probe, queries, wait};

use crate::report::{Report, at_most};

/// Topics over which the partitions are spread.
const TOPICS: i32 = 10;
const READY_TIMEOUT: Duration = Duration::from_secs(180);
/// A descriptor for each replica would be thousands.
const DESCRIPTORS_OVER_BASE_MAX: usize = 100;
const SERIES_MAX: usize = 3_000;
/// The goal is 50 ms; a busy machine may take several times that.
const SCRAPE_MAX: Duration = Duration::from_millis(250);
const START_CLEAN_MAX: Duration = Duration::from_secs(10);
const SHUTDOWN_MAX: Duration = Duration::from_secs(20);
const FAILOVER_MAX: Duration = Duration::from_secs(5);

/// Runs all checks.
pub fn checks(report: &mut Report) {
    if report.selects_any("scale 10,000") {
        with_cluster(report, "scale 10,000", (1, 1), 10_000, 1);
    }
    if report.selects_any("scale 2,000 x 3") {
        with_cluster(report, "scale 2,000 x 3", (3, 3), 2_000, 3);
    }
}

fn with_cluster(report: &mut Report, name: &str, nodes: (u32, u32), partitions: i32, replication: i16) {
    let mut scale = match Scale::new(nodes, partitions, replication) {
        Ok(scale) => scale,
        Err(error) => return report.check(name, || Err(error)),
    };
    report.check(&format!("{name}: create"), || scale.create());
    report.check(&format!("{name}: idle"), || scale.idle());
    report.check(&format!("{name}: SIGTERM, start"), || scale.restart_gracefully());
    if replication > 1 {
        report.check(&format!("{name}: kill a broker, fail over"), || scale.fail_over());
    } else {
        report.check(&format!("{name}: kill, start"), || scale.restart_after_kill());
    }
}

struct Scale {
    cluster: Cluster,
    partitions: i32,
    replication: i16,
    /// The first broker's usage before any partition existed.
    base: ProcessStats,
}

impl Scale {
    fn new((controllers, brokers): (u32, u32), partitions: i32, replication: i16) -> Result<Scale> {
        let cluster = Cluster::builder()
            .controllers(controllers)
            .brokers(brokers)
            .start()?;
        let base = cluster.process_stats(broker(1))?;
        Ok(Scale {
            cluster,
            partitions,
            replication,
            base,
        })
    }

    fn topics(&self) -> impl Iterator<Item = String> {
        (0..TOPICS).map(|n| format!("scale-{n}"))
    }

    fn create(&mut self) -> Result<String> {
        let started = Instant::now();
        let each = self.partitions / TOPICS;
        for topic in self.topics() {
            let mut connection = Connection::open(&self.cluster.address(broker(1))?)?;
            connection.set_timeout(READY_TIMEOUT)?;
            let responses = connection.create_topics(&[NewTopic::new(&topic, each, self.replication)])?;
            let (_, error, reason) = responses.first().context("an answer")?;
            ensure!(*error == code::NONE, "{topic}: error {error} {reason}");
        }
        let created = started.elapsed();
        self.wait_for_full_isr()?;
        self.wait_for_logs(broker(1))?;
        let all = started.elapsed();
        Ok(format!(
            "created after {} ms, every replica in sync and its log there after {} ms",
            created.as_millis(),
            all.as_millis()
        ))
    }

    /// Waits for a broker to report all its logs. A sole replica is in the ISR before its log exists.
    fn wait_for_logs(&self, id: NodeId) -> Result<()> {
        let (address, expected) = (self.cluster.metrics_address(id)?, self.replicas_per_broker());
        wait::until("every log is there", READY_TIMEOUT, || {
            let scrape = http_probe::scrape(&address)?.body;
            let counted = http_probe::value(&scrape, "kafka_server_replicamanager_partitioncount")?;
            ensure!(
                counted as usize == expected,
                "{counted} partitions are counted, not {expected}"
            );
            Ok(())
        })
    }

    /// Waits until every partition has a leader and a full ISR.
    fn wait_for_full_isr(&self) -> Result<()> {
        let bootstrap = self.cluster.bootstrap();
        let mut topics = self.topics();
        topics.try_for_each(|topic| queries::wait_for_full_isr(&bootstrap, &topic, READY_TIMEOUT))
    }

    fn idle(&mut self) -> Result<String> {
        let replicas = self.replicas_per_broker();
        let max = self.base.descriptors + DESCRIPTORS_OVER_BASE_MAX;
        // Recently written files are closed after an idle period.
        let stats = wait::until("idle replicas hold no file", Duration::from_secs(60), || {
            let stats = self.cluster.process_stats(broker(1))?;
            at_most("descriptors", stats.descriptors, &max)?;
            Ok(stats)
        })?;
        let address = self.cluster.metrics_address(broker(1))?;
        http_probe::scrape(&address)?;
        let scrape = http_probe::scrape(&address)?;
        let series = http_probe::series_count(&scrape.body);
        let controller = http_probe::scrape(&self.cluster.metrics_address(self.cluster.controllers()[0])?)?;
        let more = stats.resident_bytes.saturating_sub(self.base.resident_bytes);
        let summary = format!(
            "RSS {} MiB, before {} MiB: {} KiB a replica (goal 16); {} descriptors, before {}; \
             scrape {} ms, {series} series (goal 50, 3000); controller's {} ms, {} series",
            stats.resident_bytes >> 20,
            self.base.resident_bytes >> 20,
            more / 1024 / replicas as u64,
            stats.descriptors,
            self.base.descriptors,
            scrape.elapsed.as_millis(),
            controller.elapsed.as_millis(),
            http_probe::series_count(&controller.body),
        );
        ensure!(series <= SERIES_MAX, "too many series; {summary}");
        ensure!(scrape.elapsed <= SCRAPE_MAX, "a slow scrape; {summary}");
        Ok(summary)
    }

    /// Returns the number of replicas on each broker.
    fn replicas_per_broker(&self) -> usize {
        let all = self.partitions as usize * self.replication.unsigned_abs() as usize;
        all / self.cluster.brokers().len()
    }

    fn restart_gracefully(&mut self) -> Result<String> {
        let started = Instant::now();
        self.cluster.send_sigterm(broker(1))?;
        let status = self.cluster.wait_for_exit(broker(1))?;
        let ended = started.elapsed();
        ensure!(status.success(), "it ended with {status}");
        let start = self.start(broker(1))?;
        let summary = format!(
            "ended after {} ms, ready {} ms after the start (goal 1000 for 10,000), RSS {} MiB",
            ended.as_millis(),
            start.as_millis(),
            self.cluster.process_stats(broker(1))?.resident_bytes >> 20
        );
        ensure!(ended <= SHUTDOWN_MAX, "a slow end; {summary}");
        ensure!(start <= START_CLEAN_MAX, "a slow start; {summary}");
        self.wait_for_full_isr()?;
        Ok(summary)
    }

    fn restart_after_kill(&mut self) -> Result<String> {
        self.cluster.kill(broker(1))?;
        let start = self.start(broker(1))?;
        self.wait_for_full_isr()?;
        Ok(format!("ready {} ms after the start", start.as_millis()))
    }

    /// Starts a broker and returns the time until it is ready.
    fn start(&mut self, id: NodeId) -> Result<Duration> {
        let address = self.cluster.metrics_address(id)?;
        let started = Instant::now();
        self.cluster.start(id)?;
        wait::until("it is ready", READY_TIMEOUT, || http_probe::ready(&address))?;
        Ok(started.elapsed())
    }

    /// Kills a broker and measures the time until all its partitions have new leaders.
    fn fail_over(&mut self) -> Result<String> {
        let killed = broker(2);
        let led = self.led_by(killed)?;
        let started = Instant::now();
        self.cluster.kill(killed)?;
        let left = self.cluster.address(broker(1))?;
        for topic in self.topics() {
            wait::until("others lead", READY_TIMEOUT, || {
                let partitions = queries::partitions(&left, &topic)?;
                let still = partitions
                    .iter()
                    .filter(|p| p.leader < 0 || p.leader == 2)
                    .count();
                ensure!(still == 0, "{still} of {topic} have no other leader");
                Ok(())
            })?;
        }
        let elapsed = started.elapsed();
        let start = self.start(killed)?;
        self.wait_for_full_isr()?;
        let all = started.elapsed();
        let summary = format!(
            "{led} leaderships moved after {} ms; ready {} ms after the start, everything in sync after {} ms in all",
            elapsed.as_millis(),
            start.as_millis(),
            all.as_millis()
        );
        ensure!(elapsed <= FAILOVER_MAX, "slow; {summary}");
        Ok(summary)
    }

    fn led_by(&self, id: NodeId) -> Result<usize> {
        let mut led = 0;
        for topic in self.topics() {
            let partitions = queries::partitions(&self.cluster.bootstrap(), &topic)?;
            led += partitions
                .iter()
                .filter(|p| p.leader == id.0.cast_signed())
                .count();
        }
        ensure!(led > 0, "broker {id} leads nothing");
        Ok(led)
    }
}
