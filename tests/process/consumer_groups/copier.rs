//! Two exactly-once Java copiers share a topic in a consumer group, while they and the coordinator are killed. The
//! committed output must equal the input, partition by partition.
#![cfg(feature = "nightly")]

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use harness::cluster::Cluster;
use harness::orders::TXN_STATE_TOPIC;
use harness::process::Process;
use harness::raw::consumer_groups::CONSUMER_MEMBER;
use harness::raw::{Connection, NewTopic};
use harness::tools::load::keyed::{KeyedRecord, read_with_isolation};
use harness::tools::load::{Load, LoadConfig};
use harness::{queries, wait};

use super::clusters::{TIMEOUT, kill_coordinator, start_broker};
use super::member::{java_program, log_tail};
use crate::report::at_least;

// `GroupCopier.java` has the same names.
const GROUP: &str = "copiers";
const INPUT: &str = "input";
const OUTPUT: &str = "output";

const PARTITIONS: i32 = 6;
/// Transactions that each copier commits between kills, so that every kill finds both at work.
const COMMITS_PER_STAGE: usize = 20;
/// Frequent polling would take CPU time from the copiers.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

struct Copier {
    name: &'static str,
    process: Process,
    /// It is appended to across restarts.
    log: PathBuf,
}

impl Copier {
    fn start(cluster: &Cluster, name: &'static str) -> Result<Copier> {
        let mut command = java_program("GroupCopier.java")?;
        command.args([&cluster.bootstrap(), name]);
        let log = cluster.dir().join(format!("{name}.log"));
        let process = Process::start(command, &log)?;
        Ok(Copier { name, process, log })
    }

    /// The new process has the same transactional id but a new member id, so the old member has to expire.
    fn kill_and_restart(&mut self, cluster: &Cluster) -> Result<()> {
        self.process.kill()?;
        *self = Copier::start(cluster, self.name)?;
        Ok(())
    }

    fn count_lines(&self, prefix: &str) -> usize {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        log.lines().filter(|line| line.starts_with(prefix)).count()
    }

    fn commits(&self) -> usize {
        self.count_lines("committed")
    }
}

pub fn run(cluster: &mut Cluster) -> Result<String> {
    let bootstrap = cluster.bootstrap();
    for topic in [INPUT, OUTPUT] {
        queries::create_topic(&bootstrap, NewTopic::new(topic, PARTITIONS, 3))?;
    }
    let load = Load::start(LoadConfig {
        records_per_second: 200,
        ..LoadConfig::new(&bootstrap, INPUT, PARTITIONS)
    })?;
    let mut copiers = [
        Copier::start(cluster, "copier-1")?,
        Copier::start(cluster, "copier-2")?,
    ];
    settle("after the start", &bootstrap, &mut copiers)?;

    copiers[0].kill_and_restart(cluster)?;
    settle("after a copier was killed", &bootstrap, &mut copiers)?;

    let coordinator = kill_coordinator(cluster, GROUP)?;
    settle("after the coordinator was killed", &bootstrap, &mut copiers)?;
    start_broker(cluster, coordinator, &[INPUT, OUTPUT, TXN_STATE_TOPIC])?;

    copiers[1].kill_and_restart(cluster)?;
    let coordinator = kill_coordinator(cluster, GROUP)?;
    settle(
        "after a copier and the coordinator were killed",
        &bootstrap,
        &mut copiers,
    )?;
    start_broker(cluster, coordinator, &[INPUT, OUTPUT, TXN_STATE_TOPIC])?;

    let sent = load.finish()?;
    ensure!(sent.errors.is_empty(), "the producer failed: {:?}", sent.errors);
    let summary = verify(&bootstrap, sent.sends.len()).map_err(|error| with_logs(&error, &copiers))?;
    let commits: usize = copiers.iter().map(Copier::commits).sum();
    let restarts: usize = copiers
        .iter()
        .map(|copier| copier.count_lines("restarts after"))
        .sum();
    Ok(format!(
        "{summary}\n{commits} transactions; 2 kills of copiers and 2 of the coordinator; {restarts} restarts after client errors"
    ))
}

/// Waits until the group is stable with two members of the consumer protocol, and both have committed more.
fn settle(stage: &str, bootstrap: &str, copiers: &mut [Copier; 2]) -> Result<()> {
    let stable = wait::until(&format!("{stage}: a stable group"), TIMEOUT, || {
        wait::sleep(POLL_INTERVAL);
        for copier in copiers.iter_mut() {
            let status = copier.process.exit_status();
            ensure!(status.is_none(), "{} ended with {status:?}", copier.name);
        }
        let (_, address) = queries::coordinator(bootstrap, GROUP)?;
        let members = Connection::open(&address)?.stable_consumer_group(GROUP)?.members;
        let types: Vec<i8> = members.iter().map(|member| member.member_type).collect();
        ensure!(types == [CONSUMER_MEMBER; 2], "the member types are {types:?}");
        Ok(())
    });
    stable.map_err(|error| with_logs(&error, copiers))?;
    let before = copiers.each_ref().map(Copier::commits);
    let working = wait::until(&format!("{stage}: both copiers commit"), TIMEOUT, || {
        wait::sleep(POLL_INTERVAL);
        for (copier, before) in copiers.iter().zip(before) {
            let more = copier.commits().saturating_sub(before);
            ensure!(
                more >= COMMITS_PER_STAGE,
                "{} has committed {more} more",
                copier.name
            );
        }
        Ok(())
    });
    working.map_err(|error| with_logs(&error, copiers))
}

fn with_logs(error: &anyhow::Error, copiers: &[Copier; 2]) -> anyhow::Error {
    anyhow!(
        "{error:#}\n{}\n{}",
        log_tail(&copiers[0].log),
        log_tail(&copiers[1].log)
    )
}

fn verify(bootstrap: &str, sent: usize) -> Result<String> {
    let read = |topic, isolation| read_with_isolation(bootstrap, (topic, PARTITIONS), isolation);
    let input = read(INPUT, "read_committed")?;
    ensure!(
        input.len() == sent,
        "the input has {} records, but {sent} were sent",
        input.len()
    );
    let total = at_least("input records", sent as u64, 1_000)?;
    // Once all offsets are committed, the copiers have nothing left that they could write twice.
    wait::until_equal(
        "the sum of the committed offsets",
        TIMEOUT,
        i64::try_from(total)?,
        || {
            let (_, address) = queries::coordinator(bootstrap, GROUP)?;
            let committed = Connection::open(&address)?.committed(GROUP, INPUT, PARTITIONS)?;
            Ok(committed.iter().map(|commit| commit.offset).sum())
        },
    )?;
    // The last markers may reach the output after they have reached the offsets topic.
    let output = wait::until("the last transactions are visible", TIMEOUT, || {
        let output = read(OUTPUT, "read_committed")?;
        ensure!(sent <= output.len(), "{} of {sent} records", output.len());
        Ok(output)
    })?;
    for partition in 0..PARTITIONS {
        let (input, output) = (values(&input, partition), values(&output, partition));
        if let Some(at) = (0..input.len().max(output.len())).find(|at| input.get(*at) != output.get(*at)) {
            let (input, output) = (input.get(at), output.get(at));
            anyhow::bail!(
                "record {at} of partition {partition} is {input:?} in the input, but {output:?} in the output"
            );
        }
    }
    let aborted = read(OUTPUT, "read_uncommitted")?.len() - output.len();
    at_least("aborted records", aborted as u64, 1)?;
    Ok(format!(
        "{total} records copied once and in order; {aborted} aborted records are hidden"
    ))
}

fn values(records: &[KeyedRecord], partition: i32) -> Vec<Option<&str>> {
    let records = records.iter().filter(|record| record.partition == partition);
    records.map(|record| record.pair.1.as_deref()).collect()
}
