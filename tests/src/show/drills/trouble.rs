//! Trouble on processes that costs no host: no broker may be given up but one that was killed. Needs root, for disks that stall.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use host::{Entropy, SeededEntropy};

use crate::access::Access;
use crate::cluster::{Cluster, NodeId, broker, controller};
use crate::disk::Disk;
use crate::load::trial;
use crate::show::at_least;
use crate::{ask, quorum, wait};

const TOPIC: &str = "trouble";
const HOSTS: u32 = 3;
const DISK_MIB: usize = 256;
/// Threads that want a processor all the time, for each that there is.
const BURNERS: usize = 4;
const WITHIN: Duration = Duration::from_secs(60);

type Trouble = fn(&mut Site) -> Result<()>;

const TROUBLES: [(&str, Trouble); 7] = [
    ("broker paused 1 to 2 s", |site| {
        site.pause(&[broker(site.host())])
    }),
    ("active controller paused 1 to 2 s", |site| {
        site.pause(&[quorum::active(&site.cluster)?])
    }),
    ("every node paused 1 to 2 s", |site| {
        site.pause(&site.disks.keys().copied().collect::<Vec<_>>())
    }),
    ("disk of a broker stalled 1 to 5 s", |site| {
        site.stall(&[broker(site.host())])
    }),
    ("disks of all controllers stalled 1 to 5 s", |site| {
        site.stall(&site.cluster.controllers())
    }),
    ("link between two hosts cut 1 to 5 s", Site::cut),
    ("host restarted", Site::restart),
];

struct Site {
    cluster: Cluster,
    disks: BTreeMap<NodeId, Disk>,
    chance: SeededEntropy,
    /// By trouble.
    injected: BTreeMap<&'static str, u64>,
    /// How often each broker was given up after it was killed.
    excused: BTreeMap<NodeId, usize>,
}

/// One trouble after the other under load; every second round of them with no processor to spare.
pub fn on_processes(time: Duration) -> Result<String> {
    let mut cluster = Cluster::builder()
        .controllers(HOSTS)
        .brokers(HOSTS)
        .cuttable()
        .prepare()?;
    let nodes = [cluster.controllers(), cluster.brokers()].concat();
    let disks = nodes
        .iter()
        .map(|id| Ok((*id, Disk::over(&cluster.data(*id)?, DISK_MIB)?)));
    let disks = disks.collect::<Result<_>>()?;
    cluster.start_all()?;
    let access = Access::from(cluster.bootstrap().as_str());
    let mut site = Site {
        cluster,
        disks,
        chance: SeededEntropy::new(1),
        injected: BTreeMap::new(),
        excused: BTreeMap::new(),
    };
    let (began, mut burnt) = (Instant::now(), Duration::ZERO);
    let verdict = trial::during(&access, TOPIC, 12, || {
        while began.elapsed() < time {
            site.round()?;
            let from = Instant::now();
            burning(|| site.round())?;
            burnt += from.elapsed();
        }
        Ok(())
    })?;
    Ok(format!(
        "{} minutes, {} s of them with the processors at 100 %: no broker that ran was given up, {} that were killed\n{:?}\n{verdict}",
        at_least("minutes", began.elapsed().as_secs() / 60, 10)?,
        burnt.as_secs(),
        site.excused.values().sum::<usize>(),
        site.injected,
    ))
}

fn burning(work: impl FnOnce() -> Result<()>) -> Result<()> {
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..BURNERS * std::thread::available_parallelism()?.get() {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    std::hint::spin_loop()
                }
            });
        }
        let done = work();
        is_over.store(true, Ordering::Relaxed);
        done
    })
}

impl Site {
    fn round(&mut self) -> Result<()> {
        for (what, trouble) in TROUBLES {
            trouble(self)?;
            *self.injected.entry(what).or_default() += 1;
            wait::pass(Duration::from_secs(1));
            for id in self.cluster.brokers() {
                let lines = self.given_up(id)?;
                ensure!(
                    lines.len() == self.excused.get(&id).copied().unwrap_or(0),
                    "after {what}: {lines:#?}"
                );
            }
        }
        Ok(())
    }

    fn given_up(&self, id: NodeId) -> Result<Vec<String>> {
        let logs: Result<String> = self
            .cluster
            .controllers()
            .into_iter()
            .map(|it| self.cluster.log(it))
            .collect();
        let is_it =
            |line: &&str| line.contains("broker given up") && line.contains(&format!(" broker={id} "));
        Ok(logs?.lines().filter(is_it).map(str::to_owned).collect())
    }

    fn host(&self) -> u32 {
        1 + u32::try_from(self.chance.below(HOSTS.into())).expect("few")
    }

    /// From one second to so many; every other time the most.
    fn wait_up_to(&self, seconds: u64) {
        let most = (seconds - 1) * 1000;
        wait::pass(Duration::from_millis(
            1000 + self.chance.below(2 * most).min(most),
        ));
    }

    fn pause(&mut self, nodes: &[NodeId]) -> Result<()> {
        nodes.iter().try_for_each(|id| self.cluster.stop(*id))?;
        self.wait_up_to(2);
        nodes.iter().try_for_each(|id| self.cluster.cont(*id))
    }

    fn stall(&self, nodes: &[NodeId]) -> Result<()> {
        nodes.iter().try_for_each(|id| self.disks[id].freeze())?;
        self.wait_up_to(5);
        nodes.iter().try_for_each(|id| self.disks[id].thaw())
    }

    fn cut(&mut self) -> Result<()> {
        let one = self.host();
        let [here, there] = [one, one % HOSTS + 1].map(|host| [broker(host), controller(host)]);
        here.iter().for_each(|id| self.cluster.isolate(*id, &there));
        self.wait_up_to(5);
        here.iter().for_each(|id| self.cluster.heal(*id, &there));
        Ok(())
    }

    /// Killed or in order, by turns of chance.
    fn restart(&mut self) -> Result<()> {
        let host = self.host();
        let nodes = [broker(host), controller(host)];
        if self.chance.below(2) == 0 {
            self.cluster.kill_all(&nodes)?;
            self.wait_up_to(3);
            self.cluster.start_all()?;
            self.excused.insert(nodes[0], self.given_up(nodes[0])?.len());
        } else {
            nodes.iter().try_for_each(|id| self.cluster.term(*id).map(drop))?;
            self.cluster.start_all()?;
        }
        ask::everything_in_sync(&self.cluster.bootstrap(), TOPIC, WITHIN)
    }
}
