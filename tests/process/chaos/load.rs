//! The load of several clients on one cluster. Each has three workers, which are started again when they exit.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder};
use harness::raw::NewTopic;
use harness::{queries, wait};
use parking_lot::Mutex;
use sim::rng::Rng;

use super::journal::{PARTITIONS, Role};
use super::session::{Session, Shared, Style};
use super::worker::{Client, Worker};

/// The partitions below this number never go idle. Each of the others has the same replicas as one of these.
pub const BUSY_PARTITIONS: u32 = 3;
/// A client that needs longer on a healthy cluster hangs. It covers the timeouts of a request, a transaction and a session.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(90);
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// Returns a builder for the three brokers that the load needs.
pub fn three_brokers() -> ClusterBuilder {
    Cluster::builder()
        .brokers(3)
        .set("min.insync.replicas", 2)
        .set("offsets.topic.num.partitions", 3)
        .set("transaction.state.log.num.partitions", 3)
        .set("group.initial.rebalance.delay.ms", 0)
}

/// The running workers.
pub struct Load {
    pub clients: Vec<(Client, Arc<Mutex<Shared>>)>,
    pub topics: Vec<String>,
    threads: Vec<JoinHandle<()>>,
}

impl Load {
    /// Creates the topics and starts the workers, whose producers are idle at first.
    pub fn start(cluster: &Cluster, clients: &[Client], seed: u64) -> Result<Load> {
        let mut load = Load {
            clients: Vec::new(),
            topics: Vec::new(),
            threads: Vec::new(),
        };
        let replicas: [&[i32]; 3] = [&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]];
        let assignment: Vec<_> = (0..PARTITIONS.cast_signed())
            .zip(replicas.into_iter().cycle())
            .collect();
        for &client in clients {
            for topic in Role::PRODUCERS.map(|role| role.name(client)) {
                // Small segments roll during the faults.
                let new = NewTopic::new(&topic, -1, -1).with("internal.segment.bytes", "65536");
                queries::create_topic(&cluster.bootstrap(), new.assigned(&assignment))?;
                load.topics.push(topic);
            }
            let (program, shared) = (Arc::new(client.program()?), Arc::<Mutex<Shared>>::default());
            load.clients.push((client, Arc::clone(&shared)));
            for role in [Role::Idempotent, Role::Transactional, Role::Consumer] {
                let (program, shared) = (Arc::clone(&program), Arc::clone(&shared));
                let (bootstrap, dir) = (cluster.bootstrap(), cluster.dir().to_owned());
                load.threads.push(std::thread::spawn(move || {
                    supervise(&program, (client, role), &bootstrap, &dir, &shared, seed);
                }));
            }
        }
        Ok(load)
    }

    /// Sets each client's style of sending.
    pub fn set_style(&self, style: impl Fn(Client) -> Style) {
        for (client, shared) in &self.clients {
            shared.lock().style = style(*client);
        }
    }

    /// Makes the producers write to the partitions below this number.
    pub fn write_to(&self, partitions: u32) {
        for (_, shared) in &self.clients {
            let mut shared = shared.lock();
            shared.partitions = partitions;
            shared.journal.idle.clear();
        }
    }

    /// Kills the consumers. Their successors must continue from the committed offsets.
    pub fn replace_consumers(&self) {
        for (_, shared) in &self.clients {
            shared.lock().to_kill.insert(Role::Consumer);
        }
    }

    /// Writes to the partitions below this number until these workers have had a success on each.
    pub fn wait_for_progress(&self, roles: &[Role], partitions: u32) {
        let since = Instant::now();
        self.write_to(partitions);
        self.wait_for(roles, |shared, role| {
            let stalled = shared.journal.stalled(role, partitions, since);
            ensure!(stalled.is_empty(), "no progress on {}", stalled.join(", "));
            Ok(())
        });
    }

    /// Stops writing, and waits for the result of every send and transaction.
    pub fn wait_until_idle(&self) {
        self.write_to(0);
        self.wait_for(&Role::PRODUCERS, |shared, role| {
            ensure!(shared.journal.idle.contains(&role), "a request has no result");
            Ok(())
        });
    }

    /// Waits for a condition of these workers. One that hangs is reported and replaced, so that the check can go on.
    pub fn wait_for(&self, roles: &[Role], condition: impl Fn(&mut Shared, Role) -> Result<()>) {
        let started = Instant::now();
        for (_, shared) in &self.clients {
            for &role in roles {
                let left = HANG_TIMEOUT.saturating_sub(started.elapsed());
                if wait::until("progress", left, || condition(&mut shared.lock(), role)).is_ok() {
                    continue;
                }
                let mut shared = shared.lock();
                if let Err(error) = condition(&mut shared, role) {
                    let (word, seconds) = (role.word(), HANG_TIMEOUT.as_secs());
                    let problem = format!("the {word} worker hangs for {seconds} s: {error}");
                    shared.journal.problems.push(problem);
                    shared.to_kill.insert(role);
                }
            }
        }
    }

    /// Kills all workers.
    pub fn stop(&mut self) {
        for (_, shared) in &self.clients {
            let mut shared = shared.lock();
            shared.stopped = true;
            shared.to_kill = [Role::Idempotent, Role::Transactional, Role::Consumer].into();
        }
        for thread in self.threads.drain(..) {
            thread.join().expect("a session does not panic");
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop();
    }
}

fn supervise(
    program: &Command,
    (client, role): (Client, Role),
    bootstrap: &str,
    dir: &Path,
    shared: &Mutex<Shared>,
    seed: u64,
) {
    let name = role.name(client);
    let topics = Role::PRODUCERS.map(|producer| producer.name(client));
    let arguments = [bootstrap, role.word(), &name, &topics[0], &topics[1]];
    let mut rng = Rng::new(seed, &name);
    for producer in 0.. {
        match Worker::start(program, &arguments, &dir.join(format!("{name}.log"))) {
            // The worker's last lines say why the session has ended.
            Ok(worker) => drop(Session::new(shared, role, worker, producer).run(&mut rng)),
            Err(error) => return shared.lock().journal.problems.push(format!("{error:#}")),
        }
        let mut state = shared.lock();
        if state.stopped {
            return;
        }
        if !state.to_kill.remove(&role) {
            state.journal.restarts += 1;
            drop(state);
            wait::sleep(RESTART_DELAY);
        }
    }
}
