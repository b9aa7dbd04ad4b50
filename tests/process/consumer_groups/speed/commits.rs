//! The rate of offset commits from members of a consumer group, each with one request in flight on its own connection.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::Cluster;
use harness::queries;
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Connection, NewTopic};
use harness::tools::comparison::{Goal, WARM_UP, broker_cpu, measure_both, median, row};

use super::large_group::{GROUP, LargeGroup, Pace};
use crate::consumer_groups::clusters::without_timers;

const TOPIC: &str = "orders";
const MEMBERS: i32 = 32;
const PARTITIONS_PER_MEMBER: i32 = 10;
const ROUNDS: usize = 3;
const ROUND_TIME: Duration = Duration::from_secs(4);

struct CommitRate {
    per_second: f64,
    cpu_micros_each: f64,
}

struct Committer {
    member: ConsumerMember,
    connection: Connection,
    /// The last committed offset, which is also the number of commits.
    offset: i64,
}

pub fn compare() -> Result<String> {
    let both = measure_both(without_timers, measure)?;
    let rates = both
        .each_ref()
        .map(|rounds| median(rounds.iter().map(|round| round.per_second)));
    let cpu = both
        .each_ref()
        .map(|rounds| median(rounds.iter().map(|round| round.cpu_micros_each)));
    let rows = [
        format!("{MEMBERS} members commit {PARTITIONS_PER_MEMBER} offsets in each request"),
        row("requests per second", rates, Goal::AtLeast(2.0)),
        row("µs of broker CPU per request", cpu, Goal::None),
    ];
    Ok(rows.join("\n"))
}

fn measure(cluster: &mut Cluster) -> Result<Vec<CommitRate>> {
    let (bootstrap, partitions) = (cluster.bootstrap(), MEMBERS * PARTITIONS_PER_MEMBER);
    queries::create_topic(&bootstrap, NewTopic::new(TOPIC, partitions, 1))?;
    let mut group = LargeGroup::new(&bootstrap, vec![TOPIC.to_owned()], partitions.try_into()?)?;
    (0..MEMBERS).try_for_each(|_| group.join())?;
    group.reconcile(Pace::BackToBack)?;
    let mut committers = Vec::new();
    for member in group.into_members() {
        let connection = Connection::open(&bootstrap)?;
        committers.push(Committer {
            member,
            connection,
            offset: 0,
        });
    }
    commit_for(cluster, &mut committers, WARM_UP)?;
    let rounds = (0..ROUNDS).map(|_| commit_for(cluster, &mut committers, ROUND_TIME));
    let rounds = rounds.collect::<Result<_>>()?;

    let stored = Connection::open(&bootstrap)?.committed(GROUP, TOPIC, partitions)?;
    let stored: i64 = stored.iter().map(|commit| commit.offset).sum();
    let expected = commit_count(&committers) * i64::from(PARTITIONS_PER_MEMBER);
    ensure!(
        stored == expected,
        "the committed offsets add up to {stored} instead of {expected}"
    );
    Ok(rounds)
}

fn commit_for(cluster: &Cluster, committers: &mut [Committer], time: Duration) -> Result<CommitRate> {
    let (count_before, cpu_before, started) =
        (commit_count(committers), broker_cpu(cluster)?, Instant::now());
    let commit = |committer: &mut Committer| {
        while started.elapsed() < time {
            committer.offset += 1;
            committer
                .member
                .commit(&mut committer.connection, TOPIC, committer.offset)?;
        }
        anyhow::Ok(())
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = committers
            .iter_mut()
            .map(|committer| scope.spawn(move || commit(committer)))
            .collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("a commit thread panicked")?)
    })?;
    let count = (commit_count(committers) - count_before) as f64;
    Ok(CommitRate {
        per_second: count / started.elapsed().as_secs_f64(),
        cpu_micros_each: (broker_cpu(cluster)? - cpu_before).as_secs_f64() * 1e6 / count,
    })
}

fn commit_count(committers: &[Committer]) -> i64 {
    committers.iter().map(|committer| committer.offset).sum()
}
