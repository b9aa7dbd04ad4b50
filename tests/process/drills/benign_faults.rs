//! Benign faults on real processes: only a killed broker may be fenced. Needs root to stall disks.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::disk::Disk;
use harness::tools::load::under_load;
use harness::{TIMEOUT, queries, quorum, wait};
use host::{Entropy, SeededEntropy};

use crate::report::at_least;

const TOPIC: &str = "trouble";
const HOSTS: u32 = 3;
const DISK_MIB: usize = 256;
/// Busy-looping threads per CPU.
const SPINNERS_PER_CPU: usize = 4;

type BenignFault = fn(&mut FaultInjector) -> Result<()>;

const FAULTS: [(&str, BenignFault); 7] = [
    ("broker paused 1 to 2 s", |site| {
        site.pause(&[broker(site.random_host())])
    }),
    ("active controller paused 1 to 2 s", |site| {
        site.pause(&[quorum::active(&site.cluster)?])
    }),
    ("every node paused 1 to 2 s", |site| {
        site.pause(&site.disks.keys().copied().collect::<Vec<_>>())
    }),
    ("disk of a broker stalled 1 to 5 s", |site| {
        site.stall(&[broker(site.random_host())])
    }),
    ("disks of all controllers stalled 1 to 5 s", |site| {
        site.stall(&site.cluster.controllers())
    }),
    ("link between two hosts cut 1 to 5 s", FaultInjector::partition),
    ("host restarted", FaultInjector::restart),
];

struct FaultInjector {
    cluster: Cluster,
    disks: BTreeMap<NodeId, Disk>,
    rng: SeededEntropy,
    /// The number of injections of each fault.
    injected: BTreeMap<&'static str, u64>,
    /// The number of times that each broker was fenced after a kill.
    expected_fences: BTreeMap<NodeId, usize>,
}

/// Injects each fault in turn under load. Every second round runs with all CPUs saturated.
pub fn on_processes(time: Duration) -> Result<String> {
    let mut cluster = Cluster::builder()
        .production_timers()
        .controllers(HOSTS)
        .brokers(HOSTS)
        .partitionable()
        .prepare()?;
    let nodes = [cluster.controllers(), cluster.brokers()].concat();
    let disks = nodes
        .iter()
        .map(|id| Ok((*id, Disk::mount_at(&cluster.data_dir(*id)?, DISK_MIB)?)));
    let disks = disks.collect::<Result<_>>()?;
    cluster.start_all()?;
    let client_config = ConnectionConfig::from(cluster.bootstrap().as_str());
    let mut injector = FaultInjector {
        cluster,
        disks,
        rng: SeededEntropy::new(1),
        injected: BTreeMap::new(),
        expected_fences: BTreeMap::new(),
    };
    let (started, mut loaded) = (Instant::now(), Duration::ZERO);
    let verdict = under_load::run(&client_config, TOPIC, 12, || {
        while started.elapsed() < time {
            injector.round()?;
            let from = Instant::now();
            with_cpu_load(|| injector.round())?;
            loaded += from.elapsed();
        }
        Ok(())
    })?;
    Ok(format!(
        "{} minutes, {} s of them with the processors at 100 %: no broker that ran was given up, {} that were killed\n{:?}\n{verdict}",
        at_least("minutes", started.elapsed().as_secs() / 60, 10)?,
        loaded.as_secs(),
        injector.expected_fences.values().sum::<usize>(),
        injector.injected,
    ))
}

fn with_cpu_load(work: impl FnOnce() -> Result<()>) -> Result<()> {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..SPINNERS_PER_CPU * std::thread::available_parallelism()?.get() {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    std::hint::spin_loop()
                }
            });
        }
        let done = work();
        stop.store(true, Ordering::Relaxed);
        done
    })
}

impl FaultInjector {
    fn round(&mut self) -> Result<()> {
        for (what, fault) in FAULTS {
            fault(self)?;
            *self.injected.entry(what).or_default() += 1;
            wait::sleep(Duration::from_secs(1));
            for id in self.cluster.brokers() {
                let lines = self.fence_log_lines(id)?;
                ensure!(
                    lines.len() == self.expected_fences.get(&id).copied().unwrap_or(0),
                    "after {what}: {lines:#?}"
                );
            }
        }
        Ok(())
    }

    fn fence_log_lines(&self, id: NodeId) -> Result<Vec<String>> {
        let logs: Result<String> = self
            .cluster
            .controllers()
            .into_iter()
            .map(|id| self.cluster.log(id))
            .collect();
        let matches =
            |line: &&str| line.contains("has fenced a broker") && line.contains(&format!(" broker={id} "));
        Ok(logs?.lines().filter(matches).map(str::to_owned).collect())
    }

    fn random_host(&self) -> u32 {
        1 + u32::try_from(self.rng.below(HOSTS.into())).expect("few")
    }

    /// Sleeps between one second and `seconds`, and for the maximum half of the time.
    fn wait_up_to(&self, seconds: u64) {
        let max = (seconds - 1) * 1000;
        wait::sleep(Duration::from_millis(1000 + self.rng.below(2 * max).min(max)));
    }

    fn pause(&mut self, nodes: &[NodeId]) -> Result<()> {
        nodes.iter().try_for_each(|id| self.cluster.pause(*id))?;
        self.wait_up_to(2);
        nodes.iter().try_for_each(|id| self.cluster.resume(*id))
    }

    fn stall(&self, nodes: &[NodeId]) -> Result<()> {
        nodes.iter().try_for_each(|id| self.disks[id].freeze())?;
        self.wait_up_to(5);
        nodes.iter().try_for_each(|id| self.disks[id].thaw())
    }

    fn partition(&mut self) -> Result<()> {
        let one = self.random_host();
        let [side_a, side_b] = [one, one % HOSTS + 1].map(|host| [broker(host), controller(host)]);
        side_a.iter().for_each(|id| self.cluster.isolate(*id, &side_b));
        self.wait_up_to(5);
        side_a.iter().for_each(|id| self.cluster.heal(*id, &side_b));
        Ok(())
    }

    /// Restarts a host's nodes, randomly by kill or graceful shutdown.
    fn restart(&mut self) -> Result<()> {
        let host = self.random_host();
        let nodes = [broker(host), controller(host)];
        if self.rng.below(2) == 0 {
            self.cluster.kill_all(&nodes)?;
            self.wait_up_to(3);
            self.cluster.start_all()?;
            self.expected_fences
                .insert(nodes[0], self.fence_log_lines(nodes[0])?.len());
        } else {
            nodes
                .iter()
                .try_for_each(|id| self.cluster.terminate(*id).map(drop))?;
            self.cluster.start_all()?;
        }
        queries::wait_for_full_isr(&self.cluster.bootstrap(), TOPIC, TIMEOUT)
    }
}
