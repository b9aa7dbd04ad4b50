//! Consumers and share consumers read a segment whose every read takes a second. Other clients must not wait for it.
#![cfg(feature = "nightly")]

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic};
use harness::tools::comparison::millis;
use harness::{queries, wait};

use super::fixture::{builder, join, produce, start};
use super::member::{ACCEPT, ShareMember};

const CONSUMERS_OF_EACH_KIND: usize = 20;
const BATCHES: usize = 2_000;
const READ_DELAY: Duration = Duration::from_secs(1);
const DURATION: Duration = Duration::from_secs(20);
const WAIT_MAX: Duration = Duration::from_millis(100);
/// Enough connections to have one on every network thread.
const OTHER_CONNECTIONS: usize = 8;
const OTHER_TOPIC: &str = "other";

pub fn run() -> Result<String> {
    let mut cluster = start(builder(1), "");
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(OTHER_TOPIC, 1, 1))?;
    for _ in 0..BATCHES {
        produce(&cluster, [&[b'x'; 500][..]; 10]);
    }
    restart_with_slow_segment(&mut cluster)?;
    let members = (0..CONSUMERS_OF_EACH_KIND).map(|number| join(&cluster, &format!("worker-{number}")));
    let members: Vec<_> = members.collect();

    let (bootstrap, is_over) = (&cluster.bootstrap(), &AtomicBool::new(false));
    thread::scope(|scope| {
        let workers = members
            .into_iter()
            .map(|member| scope.spawn(move || work(member, is_over)));
        let workers: Vec<_> = workers.collect();
        let consumers = (0..CONSUMERS_OF_EACH_KIND).map(|_| scope.spawn(|| consume(bootstrap, is_over)));
        let consumers: Vec<_> = consumers.collect();
        let waits = time_other_requests(bootstrap);
        is_over.store(true, Ordering::Relaxed);
        summarize(waits?, count_responses(workers)?, count_responses(consumers)?)
    })
}

/// A read that must not block fails, as it does if the data is not in the page cache. Every other read is delayed.
fn restart_with_slow_segment(cluster: &mut Cluster) -> Result<()> {
    let segment = cluster
        .data_dir(broker(1))?
        .join("jobs-0/00000000000000000000.log");
    let trace = cluster.dir().join("strace.txt");
    let launcher = format!(
        "strace -D -f --seccomp-bpf -qq -o {} -P {} -e trace=pread64,preadv2,sendfile -e inject=preadv2:error=EAGAIN \
         -e inject=pread64,sendfile:delay_enter={}",
        trace.display(),
        segment.display(),
        READ_DELAY.as_micros()
    );
    cluster.set_launcher(broker(1), &launcher.split(' ').collect::<Vec<_>>())?;
    cluster.terminate(broker(1))?;
    cluster.start(broker(1))?;
    cluster.wait_until_serving()
}

/// Returns the number of responses with records.
fn work(mut member: ShareMember, is_over: &AtomicBool) -> Result<usize> {
    member.request.max_records = 10;
    member.request.max_bytes = 16 << 10;
    member.request.max_wait_ms = 500;
    let mut held = Vec::new();
    let mut responses = 0;
    while !is_over.load(Ordering::Relaxed) {
        let acquired = member.fetch(&held)?;
        responses += usize::from(!acquired.is_empty());
        held = acquired
            .into_iter()
            .map(|(offsets, _)| (offsets, ACCEPT))
            .collect();
    }
    Ok(responses)
}

/// Returns the number of responses with records.
fn consume(bootstrap: &str, is_over: &AtomicBool) -> Result<usize> {
    let mut leader = Connection::open(bootstrap)?;
    leader.set_timeout(DURATION * 3)?;
    let limits = FetchLimits {
        partition_max_bytes: 256 << 10,
        ..FetchLimits::default()
    };
    let mut responses = 0;
    while !is_over.load(Ordering::Relaxed) {
        let response = leader.fetch("jobs", 0, i64::try_from(responses)? * 100, limits)?;
        ensure!(response.error == 0, "a fetch failed with {}", response.error);
        responses += usize::from(!response.records.is_empty());
    }
    Ok(responses)
}

/// Asks for metadata, writes to another topic and reads from it, and returns the time of every request.
fn time_other_requests(bootstrap: &str) -> Result<Vec<Duration>> {
    let connections = (0..OTHER_CONNECTIONS).map(|_| Connection::open(bootstrap));
    let mut connections = connections.collect::<Result<Vec<_>>>()?;
    let batch = Batch::new(&[b"x"]).bytes();
    let mut waits = Vec::new();
    let started_at = Instant::now();
    while started_at.elapsed() < DURATION {
        for connection in &mut connections {
            timed(&mut waits, || connection.metadata(Some(&[OTHER_TOPIC])))?;
            let written = timed(&mut waits, || connection.produce(OTHER_TOPIC, 0, -1, &batch))?;
            let read = timed(&mut waits, || {
                connection.fetch(OTHER_TOPIC, 0, written.base_offset, FetchLimits::default())
            })?;
            ensure!(!read.records.is_empty(), "{written:?} cannot be read: {read:?}");
        }
        wait::sleep(Duration::from_millis(10));
    }
    Ok(waits)
}

fn timed<T>(waits: &mut Vec<Duration>, request: impl FnOnce() -> T) -> T {
    let sent_at = Instant::now();
    let response = request();
    waits.push(sent_at.elapsed());
    response
}

fn count_responses(threads: Vec<ScopedJoinHandle<'_, Result<usize>>>) -> Result<usize> {
    let counts = threads
        .into_iter()
        .map(|thread| thread.join().ok().context("a consumer panicked")?);
    counts.sum()
}

fn summarize(waits: Vec<Duration>, share_fetches: usize, fetches: usize) -> Result<String> {
    let longest = waits.iter().max().context("no other request was sent")?;
    let summary = format!(
        "the longest of {} other requests took {:.1} ms, beside {share_fetches} share fetches and {fetches} fetches",
        waits.len(),
        millis(*longest)
    );
    let delayed_reads_max = CONSUMERS_OF_EACH_KIND * usize::try_from(DURATION.as_secs() + 1)?;
    let possible = 1..=delayed_reads_max;
    ensure!(
        possible.contains(&share_fetches) && possible.contains(&fetches),
        "the consumers did not read from a slow disk: {summary}"
    );
    ensure!(*longest < WAIT_MAX, "{summary}");
    Ok(summary)
}
