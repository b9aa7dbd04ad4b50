//! One load on one cluster: who sends and reads what, from when to when it counts, and what comes out.

use std::collections::BTreeMap;
use std::thread;

use host::Process;
use wire::ApiKey;

use super::args::{LoadArgs, ShapeArgs};
use super::batch::Template;
use super::figures::{Quantiles, Times};
use super::gauge::Gauge;
use super::link::Links;
use super::process::{self, Usage, Watched};
use super::stages::Stages;
use super::target::{Leader, Target};
use super::{read, write};
use crate::address::Address;
use crate::cluster::access::Access;
use crate::cluster::offsets::{self, Place};
use crate::cluster::shortage::no_leader;
use crate::cluster::{Cluster, Topic, producer_id};
use crate::commands::options::Acks;
use crate::outcome::Failure;

/// What is done to a cluster.
#[derive(Debug, Clone)]
pub struct Load {
    /// Bytes of a record's value.
    pub record_size: usize,
    /// Records a second, read as they come; none for as many as it takes, read afterwards.
    pub rate: Option<u64>,
    /// Whether anything is read.
    pub reads: bool,
    /// Everything else.
    pub shape: ShapeArgs,
}

impl Load {
    /// As a command line says.
    pub fn of(args: &LoadArgs, reads: bool) -> Load {
        Load {
            record_size: args.record_size as usize,
            rate: args.rate,
            reads,
            shape: args.shape.clone(),
        }
    }
}

/// What is looked at during a load.
#[derive(Debug, Clone)]
pub struct Eyes {
    /// Whose CPU and memory count as the brokers'.
    pub brokers: Watched,
    /// Where the brokers show their stage clocks, if they do.
    pub pages: Vec<Address>,
    /// All processes of the cluster, where they are known.
    pub everything: Vec<Process>,
}

/// What came out.
#[derive(Debug, Clone)]
pub struct Measured {
    /// Seconds that were measured.
    pub seconds: f64,
    /// Records acknowledged in them.
    pub records: u64,
    /// From when a record was due, or was sent where there is no rate, to its acknowledgement.
    pub ack: Option<Quantiles>,
    /// From when a record was due to when a reader had it.
    pub end_to_end: Option<Quantiles>,
    /// What writing, and reading where it went on beside it, cost.
    pub cost: Cost,
    /// Where the brokers' time went, if they tell.
    pub stages: Option<Stages>,
    /// Memory of all processes of the cluster together at the end of the writing, in bytes.
    pub memory_together: Option<u64>,
    /// Reading afterwards.
    pub read: Option<ReadBack>,
}

/// Reading what was written.
#[derive(Debug, Clone)]
pub struct ReadBack {
    /// Seconds that it took.
    pub seconds: f64,
    /// Records that came.
    pub records: u64,
    /// What it cost.
    pub cost: Cost,
}

/// What was used meanwhile.
#[derive(Debug, Clone, Copy)]
pub struct Cost {
    /// CPU of the brokers in seconds, where it is known.
    pub brokers_cpu: Option<f64>,
    /// Memory of the brokers in bytes at the end.
    pub brokers_rss: Option<u64>,
    /// CPU of this process in seconds.
    pub own_cpu: Option<f64>,
}

/// Where the brokers of a cluster are.
///
/// # Errors
/// When none answers.
pub async fn brokers(access: &Access) -> Result<Vec<Address>, Failure> {
    let mut cluster = Cluster::connect(access).await?;
    cluster.metadata(&[]).await?;
    Ok(cluster.brokers().values().cloned().collect())
}

/// Puts the load on and measures.
///
/// # Errors
/// When the cluster cannot be asked, or a record is refused or lost.
pub async fn run(access: &Access, topic: &str, load: &Load, eyes: &Eyes) -> Result<Measured, Failure> {
    expect_answers(load)?;
    let mut cluster = Cluster::connect(access).await?;
    let topic = cluster.topic(topic).await?;
    let all: Vec<i32> = topic.leaders.keys().copied().collect();
    let target = target(&mut cluster, &topic, &load.shape).await?;
    let mut ends = async || -> Result<BTreeMap<i32, i64>, Failure> {
        let spans = offsets::of(&mut cluster, &topic, &all, Place::End).await?;
        Ok(spans
            .iter()
            .map(|(partition, span)| (*partition, span.end))
            .collect())
    };
    let starts = ends().await?;
    let mut measured = write(&target, load, &starts, eyes).await?;
    if load.reads && load.rate.is_none() {
        let ends = ends().await?;
        let (job, brokers) = (load.clone(), eyes.brokers.clone());
        measured.read = Some(on_threads(move || read_back(&target, &job, &starts, &ends, &brokers)).await?);
    }
    Ok(measured)
}

/// Whether the load can be measured.
///
/// # Errors
/// Where nothing is acknowledged.
pub fn expect_answers(load: &Load) -> Result<(), Failure> {
    let line = "--acks 0: there is no time to an acknowledgement that never comes";
    match load.shape.acks {
        Acks::None => Err(Failure::Usage(vec![line.to_owned()])),
        _ => Ok(()),
    }
}

/// Writes, and reads beside it from `starts` on where the load does.
///
/// # Errors
/// When a record is refused or lost.
pub async fn write(
    target: &Target,
    load: &Load,
    starts: &BTreeMap<i32, i64>,
    eyes: &Eyes,
) -> Result<Measured, Failure> {
    let (target, load, starts, eyes) = (target.clone(), load.clone(), starts.clone(), eyes.clone());
    on_threads(move || measure(&target, &load, &starts, &eyes)).await
}

async fn on_threads<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

async fn target(cluster: &mut Cluster, topic: &Topic, shape: &ShapeArgs) -> Result<Target, Failure> {
    let producer = match shape.acks == Acks::All && !shape.no_idempotence {
        false => None,
        true => Some(producer_id::new(cluster).await?),
    };
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for (partition, leader) in &topic.leaders {
        let leaderless = || Failure::Refused(no_leader(&topic.name, *partition));
        by_leader
            .entry(leader.ok_or_else(leaderless)?)
            .or_default()
            .push(*partition);
    }
    let addresses = cluster.brokers().clone();
    let leaders = by_leader.into_iter().map(|(broker, partitions)| {
        let unknown = || Failure::Refused(format!("broker {broker} is not known"));
        let address = addresses.get(&broker).cloned().ok_or_else(unknown)?;
        Ok(Leader { address, partitions })
    });
    let leaders: Result<Vec<Leader>, Failure> = leaders.collect();
    let leaders = leaders?;
    let spoken = |cluster: &mut Cluster, api: ApiKey, newest: i16| {
        let missing = || Failure::Refused(format!("the brokers do not serve {api}"));
        cluster.any().version(api, newest).ok_or_else(missing)
    };
    Ok(Target {
        links: Links::new(cluster.access().clone()),
        topic: topic.name.clone(),
        topic_id: topic.id,
        leaders,
        produce: spoken(cluster, ApiKey::Produce, 13)?,
        fetch: spoken(cluster, ApiKey::Fetch, 17)?,
        producer,
    })
}

fn measure(
    target: &Target,
    load: &Load,
    starts: &BTreeMap<i32, i64>,
    eyes: &Eyes,
) -> Result<Measured, Failure> {
    let template = Template::new(load.record_size, load.shape.batch_size as usize);
    let partitions: usize = target.leaders.iter().map(|leader| leader.partitions.len()).sum();
    let gauge = Gauge::new(&load.shape);
    let gauge = &gauge;
    let (mut acks, mut seen, mut records) = (Times::new(), Times::new(), 0);
    let (cost, stages, memory_together) = thread::scope(|scope| {
        let mut writers = Vec::new();
        let mut readers = Vec::new();
        for leader in &target.leaders {
            let share = leader.partitions.len() as f64 / partitions as f64;
            let rate = load.rate.map(|rate| rate as f64 * share);
            let writer = write::Writer {
                gauge,
                target,
                leader,
                template: &template,
                shape: &load.shape,
                rate,
            };
            writers.push(scope.spawn(move || writer.run()));
            if load.reads && load.rate.is_some() {
                let from = of_leader(starts, leader);
                readers.push(scope.spawn(move || read::follow(gauge, target, leader, from)));
            }
        }
        let seen_meanwhile = watch(gauge, eyes);
        gauge.end();
        for writer in writers {
            let written = writer
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            acks.merge(&written.acks);
            records += written.records;
        }
        gauge.end_reading();
        for reader in readers {
            let read = reader
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            seen.merge(&read.times);
        }
        seen_meanwhile
    });
    gauge.outcome()?;
    let seconds = (gauge.window.1 - gauge.window.0) as f64 / 1e9;
    Ok(Measured {
        seconds,
        records,
        ack: acks.quantiles(),
        end_to_end: seen.quantiles(),
        cost,
        stages,
        memory_together,
        read: None,
    })
}

/// Looks when it begins to count, and when it ends. What a look at the stages costs the brokers falls outside.
fn watch(gauge: &Gauge, eyes: &Eyes) -> (Cost, Option<Stages>, Option<u64>) {
    const AHEAD_NS: u64 = 50_000_000;
    gauge.clock.sleep_until(gauge.window.0.saturating_sub(AHEAD_NS));
    let stages = Stages::read(&eyes.pages);
    gauge.clock.sleep_until(gauge.window.0);
    let before = (eyes.brokers.usage(), process::own());
    gauge.clock.sleep_until(gauge.window.1);
    let cost = cost_since(before, (eyes.brokers.usage(), process::own()));
    let memory = process::memory_together(&eyes.everything);
    let stages = stages.and_then(|before| Some(Stages::read(&eyes.pages)?.since(&before)));
    (cost, stages, memory)
}

/// Reads everything that was written, from all leaders at once.
fn read_back(
    target: &Target,
    load: &Load,
    starts: &BTreeMap<i32, i64>,
    ends: &BTreeMap<i32, i64>,
    watched: &Watched,
) -> Result<ReadBack, Failure> {
    let gauge = Gauge::new(&load.shape);
    let gauge = &gauge;
    let began = gauge.clock.now();
    let before = (watched.usage(), process::own());
    let limit = began + load.shape.seconds * 1_000_000_000;
    let records = thread::scope(|scope| {
        let reading = target.leaders.iter().map(|leader| {
            let (from, to) = (of_leader(starts, leader), of_leader(ends, leader));
            scope.spawn(move || read::to_the_end(gauge, target, leader, from, &to, limit))
        });
        let reading: Vec<_> = reading.collect();
        let joined = reading.into_iter().map(|one| {
            one.join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        joined.sum()
    });
    let seconds = (gauge.clock.now() - began) as f64 / 1e9;
    let cost = cost_since(before, (watched.usage(), process::own()));
    gauge.outcome()?;
    Ok(ReadBack {
        seconds,
        records,
        cost,
    })
}

fn of_leader(offsets: &BTreeMap<i32, i64>, leader: &Leader) -> BTreeMap<i32, i64> {
    let at = |partition: &i32| (*partition, offsets.get(partition).copied().unwrap_or(0));
    leader.partitions.iter().map(at).collect()
}

fn cost_since(before: (Option<Usage>, Option<Usage>), after: (Option<Usage>, Option<Usage>)) -> Cost {
    let passed = |before: Option<Usage>, after: Option<Usage>| {
        before
            .zip(after)
            .map(|(before, after)| after.cpu_seconds - before.cpu_seconds)
    };
    Cost {
        brokers_cpu: passed(before.0, after.0),
        brokers_rss: after.0.map(|usage| usage.rss_bytes),
        own_cpu: passed(before.1, after.1),
    }
}
