//! Workers drain one partition, on Millrace and on Apache Kafka. Each request accepts the records of the one before it.
//! The check prints ratios and goals, and fails only on wrong results.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder};
use harness::orders::brokers;
use harness::queries;
use harness::raw::{Batch, NewTopic};
use harness::tools::comparison::{Goal, WARM_UP, broker_cpu, measure_both, median, millis, row};

use super::member::{ACCEPT, ShareMember};

const TOPIC: &str = "jobs";
const RECORD_BYTES: usize = 100;
const RECORDS_PER_BATCH: usize = 20;
/// The default limit of 2,000 in-flight records leaves each of 50 workers this many.
const RECORDS_PER_FETCH: i32 = 40;
/// Enough for the records of one fetch. With a larger limit, Apache Kafka spends most of its time on batches of the
/// backlog that it does not deliver.
const BYTES_PER_FETCH: i32 = 8 * 1024;
const BATCHES: usize = 100_000;
/// A round ends after this time, or when the partition is drained.
const ROUND: Duration = Duration::from_secs(4);
const ROUNDS: usize = 3;

struct Round {
    records_per_second: f64,
    cpu_micros_per_thousand: f64,
    p99_micros: f64,
}

/// What one worker has done in a round.
#[derive(Default)]
struct WorkerResult {
    accepted: Vec<std::ops::Range<i64>>,
    latencies: Vec<Duration>,
    /// The time from the start of the round to the last response with records.
    busy: Duration,
}

pub fn compare<const WORKERS: usize>() -> Result<String> {
    let both = measure_both(builder, measure::<WORKERS>)?;
    let medians = |figure: fn(&Round) -> f64| both.each_ref().map(|rounds| median(rounds.iter().map(figure)));
    let lines = [
        format!("records of {RECORD_BYTES} bytes, {RECORDS_PER_FETCH} in each fetch, one broker"),
        row(
            "acknowledged records per second",
            medians(|round| round.records_per_second),
            Goal::AtLeast(2.0),
        ),
        row(
            "µs of broker CPU per 1,000 records",
            medians(|round| round.cpu_micros_per_thousand),
            Goal::AtMost(0.5),
        ),
        row(
            "p99 of a request in µs",
            medians(|round| round.p99_micros),
            Goal::AtMost(0.5),
        ),
    ];
    Ok(lines.join("\n"))
}

fn builder() -> ClusterBuilder {
    brokers(1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0)
}

fn measure<const WORKERS: usize>(cluster: &mut Cluster) -> Result<Vec<Round>> {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(TOPIC, 1, 1))?;
    let mut leader = queries::leader(&cluster.bootstrap(), TOPIC, 0)?;
    let batch = Batch::new(&[&[b'x'; RECORD_BYTES][..]; RECORDS_PER_BATCH]).bytes();
    (0..BATCHES).try_for_each(|_| leader.produce(TOPIC, 0, 1, &batch).map(drop))?;
    let (started, mut groups) = (Instant::now(), (0..).map(|number| format!("round-{number}")));
    for group in groups.by_ref().take_while(|_| started.elapsed() < WARM_UP) {
        run_round(cluster, &group, WORKERS)?;
    }
    groups
        .take(ROUNDS)
        .map(|group| run_round(cluster, &group, WORKERS))
        .collect()
}

fn run_round(cluster: &Cluster, group: &str, workers: usize) -> Result<Round> {
    let bootstrap = cluster.bootstrap();
    millrace(
        &bootstrap,
        &format!("group reset-offsets {group} --share --topic {TOPIC} --to-earliest --execute"),
    )?;
    let members =
        (0..workers).map(|number| ShareMember::join(&bootstrap, group, &format!("worker-{number}"), TOPIC));
    let mut members = members.collect::<Result<Vec<_>>>()?;
    // The round starts once the leader delivers, so that it does not include the load of the share partition.
    let first = members[0]
        .wait_for_records()?
        .into_iter()
        .map(|(offsets, _)| (offsets, ACCEPT));
    members[0].request.max_records = 0;
    members[0].fetch(&first.collect::<Vec<_>>())?;
    let (cpu_before, started) = (broker_cpu(cluster)?, Instant::now());
    let works = std::thread::scope(|scope| {
        let threads: Vec<_> = members
            .iter_mut()
            .map(|member| scope.spawn(move || work(member, started)))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().ok().context("a worker panicked")?)
            .collect::<Result<Vec<_>>>()
    })?;
    let cpu = broker_cpu(cluster)? - cpu_before;
    let mut accepted: Vec<_> = works.iter().flat_map(|work| &work.accepted).collect();
    accepted.sort_by_key(|offsets| offsets.start);
    ensure!(
        accepted.windows(2).all(|pair| pair[0].end <= pair[1].start),
        "a record was delivered twice"
    );
    let records = accepted
        .iter()
        .map(|offsets| offsets.end - offsets.start)
        .sum::<i64>() as f64;
    let mut latencies: Vec<_> = works.iter().flat_map(|work| &work.latencies).collect();
    latencies.sort();
    Ok(Round {
        records_per_second: records
            / works
                .iter()
                .map(|work| work.busy)
                .max()
                .unwrap_or_default()
                .as_secs_f64(),
        cpu_micros_per_thousand: millis(cpu) * 1e6 / records,
        p99_micros: millis(
            **latencies
                .get(latencies.len() * 99 / 100)
                .context("no record was delivered")?,
        ) * 1e3,
    })
}

fn work(member: &mut ShareMember, started: Instant) -> Result<WorkerResult> {
    (member.request.max_records, member.request.max_wait_ms) = (RECORDS_PER_FETCH, 500);
    member.request.max_bytes = BYTES_PER_FETCH;
    let (mut work, mut held) = (WorkerResult::default(), Vec::new());
    loop {
        let sent_at = Instant::now();
        if started.elapsed() > ROUND {
            (member.request.max_records, member.request.max_wait_ms) = (0, 0);
        }
        let acquired = member.fetch(&held)?;
        work.accepted.extend(held.drain(..).map(|(offsets, _)| offsets));
        if acquired.is_empty() {
            return Ok(work);
        }
        work.latencies.push(sent_at.elapsed());
        work.busy = started.elapsed();
        held.extend(acquired.into_iter().map(|(offsets, _)| (offsets, ACCEPT)));
    }
}
