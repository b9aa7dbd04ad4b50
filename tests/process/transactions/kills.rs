//! Runs all applications at once on three brokers and three controllers, which are killed in turn. Halfway through, the
//! Java copier and Streams are killed too and leave their transactions open.
//!
//! Transactions are counted by their markers in the logs, and a `read_committed` consumer follows each output
//! throughout.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use harness::cluster::{Cluster, broker};
use harness::orders::{OFFSETS_TOPIC, TXN_STATE_TOPIC};
use harness::raw::batch::HEADER_BYTES;
use harness::raw::requests::FetchLimits;
use harness::raw::{Connection, NewTopic, bytes, code};
use harness::tools::load::keyed::{KeyedProducer, KeyedRecord, read, read_with_isolation};
use harness::tools::load::read::TailReader;
use harness::{queries, quorum, wait};
use oracle::{Read, Reader};

use super::applications::{AppKind, Application, Background};
use crate::report::{Report, at_least};

const TIMEOUT: Duration = Duration::from_secs(180);
/// Frequent polling would take CPU time from the applications.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const PARTITIONS: i32 = 3;
const KILLS: u64 = 20;
/// Transactions that all four applications commit together. Fewer applications commit a proportional share.
const TRANSACTIONS: u64 = 5_000;
/// Transactions that each application commits between kills, so that every kill finds all of them working.
const BETWEEN_KILLS: u64 = 10;

/// Counts the completed transactions in a topic's first partition, which is a lower bound for the topic.
#[derive(Default)]
struct MarkerCounts {
    next: i64,
    open: BTreeSet<i64>,
    commits: u64,
    aborts: u64,
}

impl MarkerCounts {
    fn read_more(&mut self, bootstrap: &str, topic: &str) -> Result<()> {
        let mut leader = Connection::open(&queries::leader_address(bootstrap, topic, 0)?)?;
        let fetched = leader.fetch(topic, 0, self.next, FetchLimits::default())?;
        ensure!(fetched.error == code::NONE, "{topic}: error {}", fetched.error);
        let mut batches = bytes::Reader::new(&fetched.records);
        // The last batch may be truncated.
        while let (Ok(base), Ok(batch)) = (batches.i64(), batches.sized_bytes()) {
            let mut header = bytes::Reader::new(batch);
            header.raw(9)?;
            let (is_marker, last) = (header.i16()? & 0x20 != 0, header.i32()?);
            header.raw(16)?;
            let producer = header.i64()?;
            self.next = base + i64::from(last) + 1;
            if !is_marker {
                self.open.insert(producer);
            } else if self.open.remove(&producer) {
                // The record's five short fields, then its key: a version, and 1 for a commit.
                match batch.get(HEADER_BYTES - 12 + 8) {
                    Some(1) => self.commits += 1,
                    _ => self.aborts += 1,
                }
            }
        }
        Ok(())
    }
}

pub struct MonitoredApp {
    kind: AppKind,
    application: Application,
    tail: TailReader,
    markers: MarkerCounts,
}

pub struct KillRun {
    pub apps: Vec<MonitoredApp>,
    pub cluster: Cluster,
}

fn check_name(kind: AppKind) -> String {
    format!("kills: {kind:?}")
}

pub fn checks(report: &mut Report) {
    let kinds: Vec<AppKind> = AppKind::ALL
        .into_iter()
        .filter(|kind| report.is_selected(&check_name(*kind)))
        .collect();
    if kinds.is_empty() {
        return;
    }
    let Some((
        KillRun {
            apps: all,
            mut cluster,
        },
        fed,
    )) = report.setup("kills", || run(&kinds))
    else {
        return;
    };
    for app in all {
        report.check(&check_name(app.kind), || verify(app, &cluster.bootstrap(), fed));
    }
    report.setup("kills: the nodes' logs", || {
        let unexpected = cluster.unexpected_log_lines();
        // Report them here only, not again through a panic when the cluster is dropped.
        cluster.expect_in_logs("");
        ensure!(unexpected.is_empty(), "{}", unexpected.join("\n"));
        Ok(((), "no error and no panic".to_owned()))
    });
}

fn run(kinds: &[AppKind]) -> Result<((KillRun, u64), String)> {
    let mut kill_run = KillRun::start(kinds)?;
    let bootstrap = kill_run.cluster.bootstrap();
    let feeder = Background::start(move |stop| feed(&bootstrap, stop));
    let killed = kill_in_turn(
        &mut kill_run,
        TRANSACTIONS * kinds.len() as u64 / AppKind::ALL.len() as u64,
    );
    let fed = feeder.finish()?.context("the feeder");
    match (killed, fed) {
        (Ok(summary), Ok(fed)) => Ok(((kill_run, fed), summary)),
        (killed, fed) => {
            kill_run.cluster.keep_if_requested();
            let failures = kill_run
                .apps
                .drain(..)
                .map(|app| format!("{:?} restarted after {:?}", app.kind, app.application.finish()));
            let failures = failures.collect::<Vec<_>>().join("\n");
            let [killed, fed] = [killed, fed.map(|fed| format!("{fed} numbers fed"))]
                .map(|result| result.unwrap_or_else(|error| format!("{error:#}")));
            bail!("{killed}\n{fed}\n{failures}")
        }
    }
}

fn kill_in_turn(kill_run: &mut KillRun, min: u64) -> Result<String> {
    let mut controllers = 0;
    for kill in 0..KILLS {
        // The transactions are spread over the kills.
        kill_run
            .wait_for_commits(min * kill / KILLS)
            .with_context(|| format!("after {kill} kills"))?;
        kill_run.wait_until_healthy()?;
        let victim = match kill % 4 {
            3 => quorum::active(&kill_run.cluster)?,
            turn => broker(u32::try_from(turn)? + 1),
        };
        controllers += u64::from(kill % 4 == 3);
        kill_run.cluster.kill(victim)?;
        if kill == KILLS / 2 {
            kill_run.restart_applications()?;
        }
        // Two of three nodes restart at once, and the third only after all applications have progressed without it.
        if kill % 3 == 0 {
            kill_run
                .wait_for_commits(0)
                .with_context(|| format!("without node {victim}, kill {}", kill + 1))?;
        }
        kill_run.cluster.start(victim)?;
    }
    kill_run.wait_for_commits(min)?;
    kill_run.wait_until_healthy()?;
    let commits = at_least("committed transactions", kill_run.commits(), min)?;
    Ok(format!(
        "{} kills of brokers and {controllers} of the active controller, in {commits} committed transactions",
        KILLS - controllers
    ))
}

/// Writes 0, 1, 2, … until stopped, and returns the count.
pub fn feed(bootstrap: &str, stop: &AtomicBool) -> Result<u64> {
    let writer = KeyedProducer::new(bootstrap, &[("reconnect.backoff.max.ms", "500")])?;
    let mut fed = 0;
    while !stop.load(Ordering::Relaxed) {
        let numbers = (fed..fed + 9).map(|number: u64| (number.to_string(), Some(number.to_string())));
        fed += writer.write("numbers", numbers)?.len() as u64;
        wait::sleep(Duration::from_millis(20));
    }
    Ok(fed)
}

impl KillRun {
    fn start(kinds: &[AppKind]) -> Result<KillRun> {
        let builder = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .set("min.insync.replicas", 2);
        let builder = builder.set("broker.session.timeout.ms", 3_000);
        KillRun::on_cluster(builder.set("broker.heartbeat.interval.ms", 500).start()?, kinds)
    }

    /// Creates the topics and starts the applications.
    pub fn on_cluster(cluster: Cluster, kinds: &[AppKind]) -> Result<KillRun> {
        let bootstrap = cluster.bootstrap();
        for topic in kinds.iter().map(|kind| kind.output()).chain(["numbers"]) {
            queries::create_topic(&bootstrap, NewTopic::new(topic, PARTITIONS, 3))?;
        }
        let all = kinds.iter().map(|kind| {
            Ok(MonitoredApp {
                kind: *kind,
                application: Application::start(*kind, &cluster)?,
                // With librdkafka's default, which is `read_committed`.
                tail: TailReader::start(&bootstrap, kind.output(), PARTITIONS, Reader(0))?,
                markers: MarkerCounts::default(),
            })
        });
        let all = all.collect::<Result<_>>()?;
        Ok(KillRun { apps: all, cluster })
    }

    fn commits(&self) -> u64 {
        self.apps.iter().map(|app| app.markers.commits).sum()
    }

    fn count(&mut self) -> Result<()> {
        let bootstrap = self.cluster.bootstrap();
        self.apps
            .iter_mut()
            .try_for_each(|app| app.markers.read_more(&bootstrap, app.kind.output()))
    }

    /// Waits until each application has committed more, and all together at least `total`.
    pub fn wait_for_commits(&mut self, total: u64) -> Result<()> {
        wait::until("the markers so far", TIMEOUT, || self.count())?;
        let before: Vec<u64> = self.apps.iter().map(|app| app.markers.commits).collect();
        wait::until("the applications go on", TIMEOUT, || {
            wait::sleep(POLL_INTERVAL);
            self.apps
                .iter_mut()
                .try_for_each(|app| app.application.restart_failed_task())?;
            self.count()?;
            for (it, before) in self.apps.iter().zip(&before) {
                ensure!(
                    before + BETWEEN_KILLS <= it.markers.commits,
                    "{:?} stands at {}",
                    it.kind,
                    it.markers.commits
                );
            }
            at_least("transactions", self.commits(), total).map(drop)
        })
    }

    fn wait_until_healthy(&mut self) -> Result<()> {
        self.cluster.wait_until_serving()?;
        let topics = self.apps.iter().map(|app| app.kind.output());
        let mut topics = topics.chain(["numbers", TXN_STATE_TOPIC, OFFSETS_TOPIC]);
        topics.try_for_each(|topic| queries::wait_for_full_isr(&self.cluster.bootstrap(), topic, TIMEOUT))
    }

    fn restart_applications(&mut self) -> Result<()> {
        for it in &mut self.apps {
            if let Application::Java { process, .. } = &mut it.application {
                process.kill()?;
                it.application = Application::start(it.kind, &self.cluster)?;
            }
        }
        Ok(())
    }
}

pub fn verify(mut app: MonitoredApp, bootstrap: &str, fed: u64) -> Result<String> {
    let (kind, topic) = (app.kind, app.kind.output());
    let expected = kind.expected_output(app.application.input_count(fed)?);
    let committed = || read_with_isolation(bootstrap, (topic, PARTITIONS), "read_committed");
    let caught_up = wait::until("it catches up", TIMEOUT, || {
        wait::sleep(POLL_INTERVAL);
        at_least("records", committed()?.len() as u64, expected.len() as u64)
    });
    // Leave time for any duplicates to appear.
    wait::sleep(Duration::from_secs(1));
    let failures = app.application.finish()?;
    let committed = committed()?;
    expect_exactly_once(&committed, &expected)?;
    caught_up?;
    let followed = verify_tail_reads(&app.tail.finish()?, &committed)?;

    app.markers.read_more(bootstrap, topic)?;
    let MarkerCounts { commits, aborts, .. } = app.markers;
    let hidden = read(bootstrap, topic, PARTITIONS)?.len() - committed.len();
    if matches!(kind, AppKind::Java | AppKind::Librdkafka) {
        at_least("aborted transactions", aborts, commits / 20)?;
    }
    let mut output = format!(
        "{} records, each once, in {commits} transactions; {hidden} records of {aborts} aborted ones unseen; {followed} read meanwhile",
        committed.len()
    );
    for failure in failures.iter().collect::<BTreeSet<_>>() {
        let times = failures.iter().filter(|other| *other == failure).count();
        output += &format!("\nrestarted {times} × after {failure}");
    }
    Ok(output)
}

/// Fails unless each expected value appears exactly once, and no other value appears.
fn expect_exactly_once(committed: &[KeyedRecord], expected: &[String]) -> Result<()> {
    let mut surplus: BTreeMap<&str, i64> = expected.iter().map(|value| (value.as_str(), -1)).collect();
    for record in committed {
        *surplus
            .entry(record.pair.1.as_deref().context("a tombstone")?)
            .or_default() += 1;
    }
    let those = |sign: i64| -> Vec<&str> {
        surplus
            .iter()
            .filter(|(_, count)| count.signum() == sign)
            .map(|(value, _)| *value)
            .collect()
    };
    let (lost, too_many) = (those(-1), those(1));
    ensure!(
        lost.is_empty() && too_many.is_empty(),
        "{} lost, the first {:?}; {} doubled or aborted, the first {:?}",
        lost.len(),
        lost.first(),
        too_many.len(),
        too_many.first()
    );
    Ok(())
}

/// Fails unless the records read during the kills are a prefix of each final partition and cover nearly all of it.
fn verify_tail_reads(reads: &[Read], committed: &[KeyedRecord]) -> Result<u64> {
    for partition in 0..PARTITIONS {
        let mut now = committed.iter().filter(|record| record.partition == partition);
        for then in reads
            .iter()
            .filter(|read| read.partition.0 == partition.cast_unsigned())
        {
            let (then, now) = ((then.offset, str::from_utf8(&then.payload).ok()), now.next());
            let now = now.map(|record| (record.offset, record.pair.1.as_deref()));
            ensure!(
                Some(then) == now,
                "partition {partition}: {then:?} was read where {now:?} is committed"
            );
        }
    }
    at_least(
        "records read meanwhile",
        reads.len() as u64,
        committed.len() as u64 * 9 / 10,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_duplicated_and_aborted_records_are_each_detected() {
        let holds = |values: &[&str]| {
            let records = values.iter().map(|value| KeyedRecord {
                partition: 0,
                offset: 0,
                timestamp: None,
                pair: (String::new(), Some((*value).to_owned())),
            });
            expect_exactly_once(&records.collect::<Vec<_>>(), &AppKind::Java.expected_output(2)).is_ok()
        };
        assert!(holds(&["copy of 1", "copy of 0"]));
        assert!(!holds(&["copy of 0"]));
        assert!(!holds(&["copy of 0", "copy of 1", "copy of 1"]));
        assert!(!holds(&["copy of 0", "aborted 1", "copy of 1"]));
    }
}
