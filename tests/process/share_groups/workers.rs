//! Java and librdkafka workers accept, release, reject, hang and die, while leaders and coordinators are killed.
#![cfg(feature = "nightly")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::orders::OFFSETS_TOPIC;
use harness::process::Process;
use harness::raw::NewTopic;
use harness::raw::batch::now_ms;
use harness::tools::load::keyed::{self, KeyedProducer, KeyedRecord};
use harness::tools::{kafka, toolchains};
use harness::{queries, wait};
use serde_json::Value;

use super::history::{History, RecordId};
use crate::consumer_groups::clusters::{TIMEOUT, start_broker, with_fast_failover};

const TOPIC: &str = "jobs";
const DEAD_LETTER_TOPIC: &str = "dlq.jobs";
const STATE_TOPIC: &str = "__share_group_state";
const GROUP: &str = "workers";
/// Shorter than a worker's hang.
const LOCK_MS: i64 = 3_000;
const KILLS: usize = 20;
const WORKERS: usize = 4;

/// A worker process. Even numbers use Java, and odd ones librdkafka.
struct Worker {
    number: usize,
    process: Process,
    events: PathBuf,
}

impl Worker {
    fn start(number: usize, bootstrap: &str, dir: &Path) -> Result<Self> {
        let mut command = kafka::application("process/share_groups/ShareWorker.java", &[])?;
        if !number.is_multiple_of(2) {
            command = Command::new(toolchains::python("share")?);
            command.arg(toolchains::clients().join("python/share_worker.py"));
        }
        let events = dir.join(format!("worker-{number}.events"));
        command
            .env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1")
            .args([bootstrap, TOPIC, GROUP])
            .arg(&events);
        Ok(Self {
            number,
            process: Process::start(command, &events.with_extension("log"))?,
            events,
        })
    }

    fn confirmed(&self) -> usize {
        std::fs::read_to_string(&self.events)
            .unwrap_or_default()
            .matches("confirmed")
            .count()
    }

    fn kill(&mut self, history: &mut History) -> Result<()> {
        let log = || std::fs::read_to_string(self.events.with_extension("log")).unwrap_or_default();
        ensure!(
            self.process.exit_status().is_none(),
            "worker {} has failed:\n{}",
            self.number,
            log()
        );
        let killed_at = now_ms();
        self.process.kill()?;
        history.add_worker(
            &std::fs::read_to_string(&self.events).unwrap_or_default(),
            killed_at,
        )
    }
}

pub fn run() -> Result<String> {
    let mut cluster = start_cluster()?;
    check(&mut cluster).inspect_err(|_| cluster.keep_if_requested())
}

fn start_cluster() -> Result<Cluster> {
    let cluster = with_fast_failover(3)
        .set("min.insync.replicas", 2)
        // Only a kill moves a leader, so the check knows when locks end.
        .set("auto.leader.rebalance.enable", false)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.prune.interval.ms", 3_000)
        .set("group.share.min.heartbeat.interval.ms", 500)
        .set("group.share.heartbeat.interval.ms", 500)
        .set("group.share.min.session.timeout.ms", 6_000)
        .set("group.share.session.timeout.ms", 6_000)
        .set("group.share.min.record.lock.duration.ms", LOCK_MS)
        .set("group.share.record.lock.duration.ms", LOCK_MS)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new(TOPIC, 2, 3))?;
    queries::create_topic(
        &bootstrap,
        NewTopic::new(DEAD_LETTER_TOPIC, 1, 3).with("errors.deadletterqueue.group.enable", "true"),
    )?;
    let dead_letters = format!(
        "errors.deadletterqueue.topic.name={DEAD_LETTER_TOPIC} errors.deadletterqueue.copy.record.enable=true"
    );
    millrace(
        &bootstrap,
        &format!("config set group:{GROUP} share.auto.offset.reset=earliest {dead_letters}"),
    )?;
    Ok(cluster)
}

fn check(cluster: &mut Cluster) -> Result<String> {
    let (bootstrap, is_done, mut history) = (cluster.bootstrap(), AtomicBool::new(false), History::default());
    let mut workers = (0..WORKERS)
        .map(|number| Worker::start(number, &bootstrap, cluster.dir()))
        .collect::<Result<Vec<_>>>()?;
    let (produced, kills) = std::thread::scope(|scope| {
        let producer = scope.spawn(|| produce(&bootstrap, &is_done));
        let kills = run_faults(cluster, &mut workers, &mut history);
        is_done.store(true, Ordering::Relaxed);
        anyhow::Ok((producer.join().ok().context("the producer panicked")??, kills?))
    })?;
    wait::until("a lag of 0", 2 * TIMEOUT, || {
        let group: Value =
            serde_json::from_str(&millrace(&bootstrap, &format!("group describe {GROUP} --json"))?)?;
        ensure!(
            [0, 1]
                .iter()
                .all(|index| group[0]["partitions"][index]["lag"] == 0),
            "{}",
            group[0]["partitions"]
        );
        Ok(())
    })?;
    workers
        .iter_mut()
        .try_for_each(|worker| worker.kill(&mut history))?;
    let letters = keyed::read(&bootstrap, DEAD_LETTER_TOPIC, 1)?;
    let copied: BTreeSet<_> = letters.iter().map(|letter| &letter.pair).collect();
    let id = |record: &KeyedRecord| (record.partition, record.offset);
    let dead_letters: BTreeSet<RecordId> = produced
        .iter()
        .filter(|record| copied.contains(&record.pair))
        .map(id)
        .collect();
    history.check_all_handled(&produced.iter().map(id).collect::<Vec<_>>(), &dead_letters)?;
    history.check_no_redelivery()?;
    history.check_one_holder(LOCK_MS, &kills)?;
    Ok(format!(
        "{} records over {KILLS} broker kills and {} worker kills: all accepted or among {} dead letters ({} repeated), \
         none with two holders, none after a confirmed accept\nevents: {:?}",
        produced.len(),
        KILLS / 2,
        dead_letters.len(),
        letters.len() - copied.len(),
        history.counts
    ))
}

/// Writes unique records. No worker accepts those whose key starts with `poison`.
fn produce(bootstrap: &str, is_done: &AtomicBool) -> Result<Vec<KeyedRecord>> {
    let producer = KeyedProducer::new(
        bootstrap,
        &[("enable.idempotence", "true"), ("message.timeout.ms", "60000")],
    )?;
    let mut produced = Vec::new();
    while !is_done.load(Ordering::Relaxed) {
        let job = |number: usize| {
            let kind = if number.is_multiple_of(211) {
                "poison"
            } else {
                "job"
            };
            (format!("{kind}-{number}"), Some(number.to_string()))
        };
        produced.extend(producer.write(TOPIC, (produced.len()..).take(20).map(job))?);
        wait::sleep(Duration::from_millis(50));
    }
    Ok(produced)
}

/// Kills the partition leader, the share coordinator, the group coordinator and the dead-letter topic's leader in turn.
/// Returns the times of the kills.
fn run_faults(cluster: &mut Cluster, workers: &mut [Worker], history: &mut History) -> Result<Vec<i64>> {
    let topics = [TOPIC, STATE_TOPIC, OFFSETS_TOPIC, DEAD_LETTER_TOPIC];
    let (bootstrap, mut kills) = (cluster.bootstrap(), Vec::new());
    for (round, topic) in topics.iter().cycle().take(KILLS).enumerate() {
        wait_for_progress(workers)?;
        let leader = broker(queries::partitions(&bootstrap, topic)?[0].leader.try_into()?);
        kills.push(now_ms());
        cluster.kill(leader)?;
        kills.push(now_ms());
        wait_for_progress(workers)?;
        if round.is_multiple_of(2) {
            let worker = &mut workers[round / 2 % WORKERS];
            worker.kill(history)?;
            *worker = Worker::start(worker.number + WORKERS, &bootstrap, cluster.dir())?;
        }
        start_broker(cluster, leader, &topics)?;
    }
    Ok(kills)
}

/// Waits until both client libraries have had more accepts confirmed.
fn wait_for_progress(workers: &[Worker]) -> Result<()> {
    let by_library = || {
        [0, 1].map(|library| {
            workers
                .iter()
                .filter(|worker| worker.number % 2 == library)
                .map(Worker::confirmed)
                .sum::<usize>()
        })
    };
    let before = by_library();
    wait::until("both libraries make progress", TIMEOUT, || {
        let now = by_library();
        ensure!(
            before[0] + 100 < now[0] && before[1] + 100 < now[1],
            "from {before:?} to {now:?}"
        );
        Ok(())
    })
}
