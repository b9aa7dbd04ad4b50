//! The clients under rounds of faults within the durability promise, and under one fault beyond it.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::orders::{OFFSETS_TOPIC, TXN_STATE_TOPIC};
use harness::{queries, wait};
use oracle::AnomalyClass;
use sim::rng::Rng;

use super::hosts::Hosts;
use super::journal::{PARTITIONS, Role};
use super::load::{BUSY_PARTITIONS, HANG_TIMEOUT, Load};
use super::schedule::{self, Fault, Kind};
use super::session::Style;
use super::verdict::{self, Verdict};
use super::worker::Client;
use crate::report::at_least;

/// The work for each minute, below which a run proves nothing. Without faults, a client does about ten times as much.
const RECORDS_MIN: u64 = 150;
const COMMITS_MIN: u64 = 6;
const ABORTS_MIN: u64 = 2;
const FAULTS_MIN: u64 = 7;

/// The outcome of a run within the promise.
pub struct FaultRun {
    pub verdicts: Vec<(Client, Verdict)>,
    minutes: u64,
    faults: u64,
    seconds: u64,
    /// The panics and exits of nodes.
    pub node_failures: Vec<String>,
}

impl FaultRun {
    /// Runs rounds of faults for this long. After each round, the cluster and all clients must recover without help.
    pub fn run(clients: &[Client], minutes: u64, seed: u64) -> Result<FaultRun> {
        let mut hosts = Hosts::start()?;
        hosts.cluster.keep_if_requested();
        let load = start_load(&hosts, clients, seed)?;
        let (mut fault_rng, mut load_rng) = (Rng::new(seed, "faults"), Rng::new(seed, "load"));
        let started = Instant::now();
        let mut faults = 0;
        while started.elapsed() < Duration::from_secs(60 * minutes) {
            let round = schedule::round(&mut fault_rng);
            hosts.inject(&round, || {
                load.write_to(*load_rng.pick(&[BUSY_PARTITIONS, BUSY_PARTITIONS, PARTITIONS]));
                if load_rng.per_mille(30) {
                    load.replace_consumers();
                }
            })?;
            faults += round.len() as u64;
            wait_for_recovery(&mut hosts, &load)?;
        }
        let seconds = started.elapsed().as_secs();
        let verdicts = verdict::finish(load, &hosts.cluster.bootstrap())?;
        let mut node_failures = hosts.exits.clone();
        for id in hosts.disks.keys() {
            let log = hosts.cluster.log(*id)?;
            let panics = log.lines().filter(|line| line.contains("panicked"));
            node_failures.extend(panics.map(|line| format!("node {id}: {line}")));
        }
        Ok(FaultRun {
            verdicts,
            minutes,
            faults,
            seconds,
            node_failures,
        })
    }

    /// Fails unless the client's verdict is clean, and the run did enough.
    pub fn check(&self, verdict: &Verdict) -> Result<String> {
        let summary = format!("{} faults in {} s: {verdict}", self.faults, self.seconds);
        ensure!(verdict.is_clean(), "{summary}");
        let work = [
            ("acknowledged records", verdict.acknowledged, RECORDS_MIN),
            ("commits", verdict.journal.commits, COMMITS_MIN),
            ("aborts", verdict.journal.aborts, ABORTS_MIN),
            ("faults", self.faults, FAULTS_MIN),
        ];
        for (name, count, min) in work {
            at_least(name, count, min * self.minutes).map_err(|error| error.context(summary.clone()))?;
        }
        Ok(summary)
    }
}

fn start_load(hosts: &Hosts, clients: &[Client], seed: u64) -> Result<Load> {
    let load = Load::start(&hosts.cluster, clients, seed)?;
    // The manual's advice: KafkaJS loses records if it has to retry any other kind of send.
    load.set_style(|client| match client {
        Client::KafkaJs => Style::Serial,
        _ => Style::Impatient,
    });
    load.wait_for_progress(&Role::PRODUCERS, PARTITIONS);
    load.wait_for_progress(&[Role::Consumer], PARTITIONS);
    Ok(load)
}

fn wait_for_recovery(hosts: &mut Hosts, load: &Load) -> Result<()> {
    let bootstrap = hosts.cluster.bootstrap();
    wait::until("the cluster recovers", HANG_TIMEOUT, || {
        hosts.restart_exited()?;
        let topics = load.topics.iter().map(String::as_str);
        let mut topics = topics.chain([OFFSETS_TOPIC, TXN_STATE_TOPIC]);
        topics.try_for_each(|topic| queries::wait_for_full_isr(&bootstrap, topic, Duration::ZERO))
    })?;
    load.wait_for_progress(&Role::PRODUCERS, PARTITIONS);
    load.wait_for_progress(&[Role::Consumer], PARTITIONS);
    Ok(())
}

/// Cuts the power of all brokers, whose topics do not have `flush.messages=1`.
pub fn run_beyond_promise(clients: &[Client], seed: u64) -> Result<Vec<(Client, Verdict)>> {
    let mut hosts = Hosts::start()?;
    hosts.cluster.keep_if_requested();
    let mut load = start_load(&hosts, clients, seed)?;
    // The topics and their first records survive, and no open transaction hides the loss of later ones.
    load.wait_until_idle();
    hosts.disks.values().try_for_each(|disk| disk.sync())?;
    load.wait_for_progress(&Role::PRODUCERS, PARTITIONS);
    load.stop();
    let cut = Fault {
        kind: Kind::PowerCut,
        nodes: hosts.cluster.brokers(),
        during: Duration::ZERO..Duration::from_secs(1),
    };
    hosts.inject(&[cut], || ())?;
    hosts.cluster.wait_until_serving()?;
    let verdicts = load.clients.iter().map(|(client, shared)| {
        let log = verdict::read_topics(&hosts.cluster.bootstrap(), *client)?;
        Ok((
            *client,
            Verdict::new(std::mem::take(&mut shared.lock().journal), log),
        ))
    });
    verdicts.collect()
}

/// Fails unless the checker has noticed a loss in both topics of the client.
pub fn check_loss(verdict: &Verdict) -> Result<String> {
    let [lost, missing] = Role::PRODUCERS.map(|producer| verdict.count(&[producer], AnomalyClass::Lost));
    ensure!(
        0 < lost && 0 < missing && !verdict.is_clean(),
        "no loss was noticed: {verdict}"
    );
    Ok(format!(
        "the checker fails, as it must: {lost} lost, {missing} committed but missing"
    ))
}
