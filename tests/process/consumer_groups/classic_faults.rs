//! Stock consumers in groups while members are killed and added, and the coordinator's broker is killed.
#![cfg(feature = "nightly")]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::raw::groups::CommittedOffset;
use harness::raw::{Connection, NewTopic};
use harness::tools::consumers::{ConsumerKind, ConsumerProcess, Subscription};
use harness::tools::kafka;
use harness::tools::load::write::{Load, LoadConfig};
use harness::{queries, wait};
use oracle::Outcome;
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::Message;

use crate::cases;
use crate::report::{Report, at_least};

const PARTITIONS: i32 = 6;
const RECORDS_PER_SECOND: u32 = 200;
/// Records that must be read between two faults.
const RECORDS_BETWEEN_FAULTS: usize = 400;
/// Covers a session timeout, a rebalance and a failover.
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(90);

/// Runs one check per client.
pub fn checks(report: &mut Report) {
    if !report.selects_any("group") {
        return;
    }
    let cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("group.initial.rebalance.delay.ms", 500)
        .start();
    let mut cluster = match cluster {
        Ok(cluster) => cluster,
        Err(error) => return report.check("group", || Err(error)),
    };
    for kind in [
        ConsumerKind::Console,
        ConsumerKind::Verifiable,
        ConsumerKind::Kcat,
        ConsumerKind::KafkaPython,
        ConsumerKind::AioKafka,
    ] {
        report.check(&format!("group {}", kind.name()), || {
            consume_under_faults(&mut cluster, kind)
        });
    }
    report.check("group librdkafka", || librdkafka(&cluster));
    report.check("group kafka-consumer-perf-test", || perf(&cluster));
    report.check("group logs", || cases::check_logs(cluster));
}

/// Kills and adds members and kills the coordinator's broker. Every record must be read and no commit lost.
pub fn consume_under_faults(cluster: &mut Cluster, kind: ConsumerKind) -> Result<String> {
    let name = kind.name().replace(' ', "");
    let (topic, group) = (format!("of-{name}"), format!("group-{name}"));
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(&topic, PARTITIONS, 3).with("min.insync.replicas", "2"),
    )?;
    queries::wait_for_full_isr(&cluster.bootstrap(), &topic, Duration::from_secs(30))?;
    let load = Load::start(LoadConfig {
        records_per_second: RECORDS_PER_SECOND,
        ..LoadConfig::new(&cluster.bootstrap(), &topic, PARTITIONS)
    })?;
    let (dir, bootstrap) = (tempfile::tempdir()?, cluster.bootstrap());
    let subscription = Subscription {
        bootstrap: &bootstrap,
        topic: &topic,
        group: &group,
        output_dir: dir.path(),
    };
    let mut members = vec![
        ConsumerProcess::start(kind, subscription, 1)?,
        ConsumerProcess::start(kind, subscription, 2)?,
    ];
    await_more(&mut members, 1..2)?;
    let addresses = cluster
        .brokers()
        .into_iter()
        .map(|id| cluster.address(id))
        .collect::<Result<Vec<_>>>()?;
    let coordinator = coordinator(cluster, &group)?;
    let idle_group = commit_idle_group(cluster, coordinator, &topic)?;
    let idle_monitor = OffsetMonitor::start(addresses.clone(), &topic, &idle_group);
    let monitor = OffsetMonitor::start(addresses, &topic, &group);
    members[0].kill()?;
    members.push(ConsumerProcess::start(kind, subscription, 3)?);
    await_more(&mut members, 1..3)?;
    cluster.kill(coordinator)?;
    await_more(&mut members, 1..3)?;
    cluster.start(coordinator)?;
    await_more(&mut members, 1..3)?;
    let record = load.finish()?;
    ensure!(record.errors.is_empty(), "{:?}", record.errors);
    let is_acknowledged =
        |send: &oracle::Send| matches!(send.outcome, Outcome::Acknowledged(_) | Outcome::Confirmed);
    let sent: BTreeSet<usize> = (0..record.sends.len())
        .filter(|n| is_acknowledged(&record.sends[*n]))
        .collect();
    let total = at_least(
        "records",
        u64::try_from(sent.len())?,
        4 * RECORDS_BETWEEN_FAULTS as u64,
    )?;
    wait::until("every record is read", REBALANCE_TIMEOUT, || {
        let read = all_read(&members)?;
        let missing: Vec<&usize> = sent.difference(&read).take(5).collect();
        ensure!(missing.is_empty(), "not read: {missing:?} and perhaps more");
        Ok(())
    })?;
    let described = wait::until("everything is committed", REBALANCE_TIMEOUT, || {
        expect_no_lag(&bootstrap, &group)
    })?;
    let samples = monitor.finish()?;
    at_least("looks at committed offsets", samples, 20)?;
    at_least("looks at the idle group", idle_monitor.finish()?, 20)?;
    queries::wait_for_full_isr(&bootstrap, &topic, Duration::from_secs(30))?;
    Ok(format!(
        "{total} records, each read; member and coordinator {coordinator} killed; {samples} looks, no commit lost; {described}"
    ))
}

/// Commits an offset for a group without members on this coordinator, and returns the group's name. Members would hide
/// a lost offset with their next commit.
fn commit_idle_group(cluster: &Cluster, node: NodeId, topic: &str) -> Result<String> {
    for number in 0..100 {
        let group = format!("idle-{topic}-{number}");
        if coordinator(cluster, &group)? == node {
            let mut connection = queries::loaded_coordinator(&cluster.bootstrap(), &group)?;
            let codes = connection.commit(&group, topic, &[(0, 1)])?;
            ensure!(codes == [0], "{codes:?}");
            return Ok(group);
        }
    }
    anyhow::bail!("broker {node} coordinates none of 100 groups")
}

fn all_read(members: &[ConsumerProcess]) -> Result<BTreeSet<usize>> {
    let mut read = BTreeSet::new();
    for member in members {
        read.extend(member.read()?);
    }
    Ok(read)
}

/// Waits until more records are read. The members in `alive` must keep running.
fn await_more(members: &mut [ConsumerProcess], alive: std::ops::Range<usize>) -> Result<()> {
    let expected = all_read(members)?.len() + RECORDS_BETWEEN_FAULTS;
    wait::until(
        &format!("{RECORDS_BETWEEN_FAULTS} further records are read"),
        REBALANCE_TIMEOUT,
        || {
            for member in &mut members[alive.clone()] {
                member.ensure_running()?;
            }
            let actual = all_read(members)?.len();
            ensure!(actual >= expected, "{actual} of {expected}");
            Ok(())
        },
    )
}

fn coordinator(cluster: &Cluster, group: &str) -> Result<NodeId> {
    let node = wait::until("the coordinator", Duration::from_secs(30), || {
        queries::coordinator(&cluster.bootstrap(), group)
    })?;
    let known = cluster
        .brokers()
        .into_iter()
        .find(|id| id.0.cast_signed() == node.0);
    known.with_context(|| format!("node {} is no broker", node.0))
}

/// Checks with `kafka-consumer-groups --describe` that no partition lags.
fn expect_no_lag(bootstrap: &str, group: &str) -> Result<String> {
    let output = kafka::run(
        "kafka-consumer-groups",
        &["--bootstrap-server", bootstrap, "--describe", "--group", group],
    )?;
    let rows: Vec<Vec<&str>> = output
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<&str>>())
        .filter(|fields| fields.first() == Some(&group))
        .collect();
    ensure!(
        rows.len() == usize::try_from(PARTITIONS)?,
        "{} rows in\n{output}",
        rows.len()
    );
    for row in &rows {
        // GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID
        ensure!(row.get(5) == Some(&"0"), "{row:?} in\n{output}");
        ensure!(
            row.get(7).is_some_and(|host| host.starts_with('/')),
            "{row:?} in\n{output}"
        );
    }
    Ok(format!("{} partitions without lag", rows.len()))
}

/// Polls the committed offsets and checks that none decreases or disappears.
struct OffsetMonitor {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Result<u64>>,
}

impl OffsetMonitor {
    fn start(addresses: Vec<String>, topic: &str, group: &str) -> OffsetMonitor {
        let stop = Arc::new(AtomicBool::new(false));
        let (ended, topic, group) = (Arc::clone(&stop), topic.to_owned(), group.to_owned());
        let thread = std::thread::spawn(move || {
            let mut highest = vec![-1; usize::try_from(PARTITIONS)?];
            let mut samples = 0;
            while !ended.load(Ordering::Relaxed) {
                for address in &addresses {
                    samples += check_offsets(address, &topic, &group, &mut highest)?;
                }
                wait::sleep(Duration::from_millis(50));
            }
            Ok(samples)
        });
        OffsetMonitor { stop, thread }
    }

    fn finish(self) -> Result<u64> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread
            .join()
            .map_err(|_| anyhow::anyhow!("the watch panicked"))?
    }
}

/// Checks the offsets once. A broker that is down or is not the coordinator yields no samples.
fn check_offsets(address: &str, topic: &str, group: &str, highest: &mut [i64]) -> Result<u64> {
    let Ok(mut connection) = Connection::open(address) else {
        return Ok(0);
    };
    let Ok(committed) = connection.committed(group, topic, PARTITIONS) else {
        return Ok(0);
    };
    let mut samples = 0;
    for CommittedOffset {
        partition,
        offset,
        error,
    } in committed
    {
        let highest = &mut highest[usize::try_from(partition)?];
        match error {
            0 => {
                ensure!(
                    *highest <= offset,
                    "partition {partition}: {offset} is committed, {highest} was"
                );
                *highest = offset;
                samples += 1;
            }
            // Loading, not available, not the coordinator.
            14..=16 => {}
            other => anyhow::bail!("partition {partition}: error {other}"),
        }
    }
    Ok(samples)
}

/// Uses librdkafka directly, in a newer version than kcat's: two consumers share a topic, one leaves, and the other
/// reads the rest.
fn librdkafka(cluster: &Cluster) -> Result<String> {
    const COUNT: usize = 1_000;
    let topic = "of-librdkafka";
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(topic, PARTITIONS, 3))?;
    let load = Load::start(LoadConfig::new(&cluster.bootstrap(), topic, PARTITIONS))?;
    load.wait_for_more(COUNT, Duration::from_secs(30))?;
    let record = load.finish()?;
    let consumer = |name: &str| -> Result<BaseConsumer> {
        let consumer: BaseConsumer = ClientConfig::new()
            .set("bootstrap.servers", cluster.bootstrap())
            .set("group.id", "group-librdkafka")
            .set("client.id", name)
            .set("auto.offset.reset", "earliest")
            .set("session.timeout.ms", "6000")
            .create()?;
        consumer.subscribe(&[topic])?;
        Ok(consumer)
    };
    let (one, two) = (consumer("one")?, consumer("two")?);
    let mut read = BTreeSet::new();
    let mut note = |consumer: &BaseConsumer| {
        if let Some(Ok(message)) = consumer.poll(Duration::from_millis(20)) {
            read.insert((message.partition(), message.offset()));
        }
        read.len()
    };
    wait::until("both have a part", REBALANCE_TIMEOUT, || {
        note(&one);
        note(&two);
        let parts = [one.assignment()?.count(), two.assignment()?.count()];
        ensure!(parts == [3, 3], "{parts:?}");
        Ok(())
    })?;
    one.commit_consumer_state(CommitMode::Sync)
        .or_else(nothing_to_commit)?;
    drop(one);
    wait::until("everything is read", REBALANCE_TIMEOUT, || {
        let read_count = note(&two);
        ensure!(
            read_count >= record.sends.len(),
            "{read_count} of {}",
            record.sends.len()
        );
        Ok(())
    })?;
    two.commit_consumer_state(CommitMode::Sync)?;
    let described = expect_no_lag(&cluster.bootstrap(), "group-librdkafka")?;
    Ok(format!(
        "{} records by two consumers, one of which left; {described}",
        record.sends.len()
    ))
}

fn nothing_to_commit(error: rdkafka::error::KafkaError) -> Result<()> {
    let code = error.rdkafka_error_code();
    ensure!(
        code == Some(rdkafka::types::RDKafkaErrorCode::NoOffset),
        "{error}"
    );
    Ok(())
}

/// Consumes with Kafka's performance test tool and checks its count.
fn perf(cluster: &Cluster) -> Result<String> {
    const COUNT: usize = 20_000;
    let (topic, bootstrap) = ("of-perf", cluster.bootstrap());
    queries::create_topic(&bootstrap, NewTopic::new(topic, PARTITIONS, 3))?;
    let load = Load::start(LoadConfig {
        records_per_second: 20_000,
        ..LoadConfig::new(&bootstrap, topic, PARTITIONS)
    })?;
    load.wait_for_more(COUNT, Duration::from_secs(60))?;
    load.finish()?;
    let count = COUNT.to_string();
    let mut arguments = vec![
        "--bootstrap-server",
        &bootstrap,
        "--topic",
        topic,
        "--group",
        "group-perf",
    ];
    arguments.extend(["--num-records", &count, "--timeout", "60000", "--hide-header"]);
    let output = kafka::run("kafka-consumer-perf-test", &arguments)?;
    // start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, …
    let read: u64 = output
        .lines()
        .filter_map(|line| line.split(',').nth(4)?.trim().parse().ok())
        .next_back()
        .with_context(|| format!("no count in\n{output}"))?;
    at_least("records", read, COUNT as u64)?;
    Ok(format!("{read} records"))
}
