//! Controllers whose syncs take seconds, and nodes that get 3 % of a core. The quorum must keep one leader, topics can be
//! created, and a restarted broker returns to every ISR.
#![cfg(feature = "nightly")]

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::process::Process;
use harness::raw::NewTopic;
use harness::tools::kcat;
use harness::{clients, http_probe, queries, quorum, wait};
use rustix::process::{Pid, Signal, kill_process};

use crate::log_dirs::host_faults::fault_run::{FAULTY_BROKER, three_brokers};
use crate::report::Report;

const TOPIC: &str = "before";
const SYNC_DELAY: Duration = Duration::from_millis(1_500);
/// The default period of a cgroup's CPU quota.
const SHORT_PERIOD: Duration = Duration::from_millis(100);
/// A period whose pauses are longer than every election timeout.
const LONG_PERIOD: Duration = Duration::from_secs(1);
/// The time for which the quorum is only observed.
const OBSERVATION_TIME: Duration = Duration::from_secs(15);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// Runs one check per kind of overload.
pub fn checks(report: &mut Report) {
    report.check("slow syncs on all controllers", || {
        let mut cluster = start()?;
        let slow = cluster
            .controllers()
            .into_iter()
            .map(|id| delay_syncs(&cluster, id));
        let _tracers = slow.collect::<Result<Vec<_>>>()?;
        Ok(format!(
            "{}; {}",
            keeps_working(&mut cluster)?,
            fails_over(&mut cluster)?
        ))
    });
    report.check("slow syncs on the leader", || {
        let mut cluster = start()?;
        let _tracer = delay_syncs(&cluster, quorum::active(&cluster)?)?;
        keeps_working(&mut cluster)
    });
    for (name, period) in [("short", SHORT_PERIOD), ("long", LONG_PERIOD)] {
        report.check(&format!("starved controllers, {name} pauses"), || {
            let mut cluster = start()?;
            let starved = cluster
                .controllers()
                .into_iter()
                .map(|id| Starvation::start(&cluster, id, period));
            let _starved = starved.collect::<Result<Vec<_>>>()?;
            keeps_working(&mut cluster)
        });
        report.check(&format!("starved broker, {name} pauses"), || {
            let mut cluster = start()?;
            restart_broker(&mut cluster)?;
            let _starved = Starvation::start(&cluster, FAULTY_BROKER, period)?;
            wait_until_in_sync(&cluster)
        });
    }
}

fn start() -> Result<Cluster> {
    let cluster = three_brokers().controllers(3).start()?;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(TOPIC, 30, 3))?;
    Ok(cluster)
}

/// Checks that the quorum keeps its leader while a topic is created and a broker restarts.
fn keeps_working(cluster: &mut Cluster) -> Result<String> {
    let before = elections(cluster)?;
    wait::sleep(OBSERVATION_TIME);
    let started = Instant::now();
    clients::millrace(&cluster.bootstrap(), "topic create during")?;
    let created_in = started.elapsed().as_secs_f64();
    restart_broker(cluster)?;
    let in_sync = wait_until_in_sync(cluster)?;
    let elections = elections(cluster)? - before;
    // No node can tell the first long pause from a failure.
    ensure!(elections <= 1, "{elections} elections");
    Ok(format!(
        "{elections} elections, topic created in {created_in:.1} s, {in_sync}"
    ))
}

fn fails_over(cluster: &mut Cluster) -> Result<String> {
    let before = elections(cluster)?;
    cluster.kill(quorum::active(cluster)?)?;
    let started = Instant::now();
    wait::until("a new active controller", RECOVERY_TIMEOUT, || {
        quorum::active_now(cluster)
    })?;
    let took = started.elapsed().as_secs_f64();
    wait::sleep(OBSERVATION_TIME);
    let elections = elections(cluster)? - before;
    ensure!(
        elections == 1,
        "{elections} elections after the leader was killed"
    );
    Ok(format!("failover in {took:.1} s"))
}

fn elections(cluster: &Cluster) -> Result<usize> {
    let won = |id| Ok(cluster.log(id)?.matches("elected quorum leader").count());
    cluster.controllers().into_iter().map(won).sum()
}

/// Kills the broker, and starts it again once it has records to catch up on.
fn restart_broker(cluster: &mut Cluster) -> Result<()> {
    kcat::produce(&cluster.bootstrap(), TOPIC, "none", &b"record\n".repeat(1_000))?;
    cluster.kill(FAULTY_BROKER)?;
    cluster.start(FAULTY_BROKER)
}

fn wait_until_in_sync(cluster: &Cluster) -> Result<String> {
    let (started, address) = (Instant::now(), cluster.metrics_address(FAULTY_BROKER)?);
    wait::until("the broker is in every ISR", RECOVERY_TIMEOUT, || {
        http_probe::ready(&address)
    })?;
    queries::wait_for_full_isr(&cluster.address(NodeId(2))?, TOPIC, RECOVERY_TIMEOUT)?;
    Ok(format!(
        "broker in every ISR after {:.1} s",
        started.elapsed().as_secs_f64()
    ))
}

/// Delays every sync of a running node until the returned tracer is dropped.
fn delay_syncs(cluster: &Cluster, id: NodeId) -> Result<Process> {
    let log = cluster.dir().join(format!("strace-{id}.txt"));
    let inject = format!("inject=fsync,fdatasync:delay_enter={}", SYNC_DELAY.as_micros());
    let mut strace = Command::new("strace");
    strace.args(["-f", "-e", "trace=fsync,fdatasync", "-e", &inject, "-p"]);
    strace.arg(cluster.pid(id)?.to_string());
    let tracer = Process::start(strace, &log)?;
    wait::until("a sync is delayed", RECOVERY_TIMEOUT, || {
        let trace = std::fs::read_to_string(&log)?;
        ensure!(trace.contains("DELAYED"), "strace printed: {trace}");
        Ok(())
    })?;
    Ok(tracer)
}

/// Stops a node for 97 % of each period, until it is dropped.
struct Starvation {
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Starvation {
    fn start(cluster: &Cluster, id: NodeId, period: Duration) -> Result<Starvation> {
        let pid = Pid::from_raw(cluster.pid(id)?.cast_signed()).context("a process ID is positive")?;
        let is_over = Arc::new(AtomicBool::new(false));
        let should_end = is_over.clone();
        let thread = std::thread::spawn(move || {
            while !should_end.load(Ordering::Relaxed) && kill_process(pid, Signal::STOP).is_ok() {
                wait::sleep(period * 97 / 100);
                // If the process has exited, the next signal ends the loop.
                let _ = kill_process(pid, Signal::CONT);
                wait::sleep(period * 3 / 100);
            }
        });
        // Different hosts do not run at the same moments.
        wait::sleep(period / 3);
        Ok(Starvation {
            is_over,
            thread: Some(thread),
        })
    }
}

impl Drop for Starvation {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}
