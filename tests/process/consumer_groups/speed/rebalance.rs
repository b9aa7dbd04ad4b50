//! The cost of one join in a group of 1,000 members over 10,000 partitions, until the group is stable again.
//!
//! A group is stable only when every member has sent a heartbeat in the new epoch. So members that follow the default
//! interval need five seconds on any broker, and the join is also measured with heartbeats back to back.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::raw::{Connection, NewTopic, code};
use harness::tools::comparison::{Goal, WARM_UP, broker_cpu, measure_both, median, millis, row};
use harness::{queries, wait};

use super::large_group::{LargeGroup, Pace};
use crate::consumer_groups::clusters::without_timers;

const MEMBERS: usize = 1_000;
const TOPICS: usize = 10;
const PARTITIONS_PER_TOPIC: i32 = 1_000;
/// Each pace with its number of joins. The kernel counts CPU time in steps of 10 ms, so short joins need more samples.
const PACES: [(Pace, &str, usize); 2] = [
    (Pace::BackToBack, "heartbeats back to back", 15),
    (Pace::Interval, "heartbeats at the broker's interval", 3),
];

struct JoinCost {
    time: Duration,
    cpu: Duration,
    moved: usize,
}

pub fn compare() -> Result<String> {
    let both = measure_both(without_timers, measure)?;
    let mut rows = vec![format!(
        "one join beside {MEMBERS} members, with group.consumer.assignment.interval.ms=0"
    )];
    for (index, (_, pace, joins)) in PACES.into_iter().enumerate() {
        let costs = both.each_ref().map(|costs| &costs[index]);
        let time = costs.map(|costs| median(costs.iter().map(|cost| millis(cost.time))));
        let cpu = costs.map(|costs| millis(costs.iter().map(|cost| cost.cpu).sum()) / joins as f64);
        let moved =
            costs.map(|costs| costs.iter().map(|cost| cost.moved).sum::<usize>() as f64 / joins as f64);
        rows.push(row(&format!("{pace}, ms until stable"), time, Goal::AtMost(0.5)));
        rows.push(row(&format!("{pace}, ms of broker CPU"), cpu, Goal::AtMost(0.5)));
        rows.push(row(
            &format!("{pace}, partitions moved"),
            moved,
            Goal::AtMost(1.0),
        ));
    }
    Ok(rows.join("\n"))
}

/// Returns the costs of the joins for each of `PACES`.
fn measure(cluster: &mut Cluster) -> Result<Vec<Vec<JoinCost>>> {
    let bootstrap = cluster.bootstrap();
    let topics: Vec<String> = (0..TOPICS).map(|index| format!("topic-{index}")).collect();
    topics
        .iter()
        .try_for_each(|topic| create_topic(&bootstrap, topic))?;
    let mut group = LargeGroup::new(
        &bootstrap,
        topics,
        TOPICS * usize::try_from(PARTITIONS_PER_TOPIC)?,
    )?;
    (0..MEMBERS).try_for_each(|_| group.join())?;
    group.reconcile(Pace::BackToBack)?;
    let started = Instant::now();
    while started.elapsed() < WARM_UP {
        join_and_leave(cluster, &mut group, Pace::BackToBack)?;
    }
    let mut costs = Vec::new();
    for (pace, _, joins) in PACES {
        let joins = (0..joins).map(|_| join_and_leave(cluster, &mut group, pace));
        costs.push(joins.collect::<Result<_>>()?);
    }
    Ok(costs)
}

/// Creates a topic and waits for its logs, which a broker creates after it shows the topic in its metadata.
fn create_topic(bootstrap: &str, topic: &str) -> Result<()> {
    queries::create_topic(bootstrap, NewTopic::new(topic, PARTITIONS_PER_TOPIC, 1))?;
    let mut connection = Connection::open(bootstrap)?;
    (0..PARTITIONS_PER_TOPIC).try_for_each(|partition| {
        wait::until_equal(
            &format!("ListOffsets of {topic}-{partition}"),
            Duration::from_secs(120),
            code::NONE,
            || Ok(connection.list_offset(topic, partition, -2)?.0),
        )
    })
}

/// Measures a join, and then restores the size of the group.
fn join_and_leave(cluster: &Cluster, group: &mut LargeGroup, pace: Pace) -> Result<JoinCost> {
    let before = group.owners()?;
    group.spread_heartbeats();
    let (cpu_before, started) = (broker_cpu(cluster)?, Instant::now());
    group.join()?;
    group.reconcile(pace)?;
    let (time, cpu) = (started.elapsed(), broker_cpu(cluster)? - cpu_before);
    group.expect_stable()?;
    let after = group.owners()?;
    let moved = after
        .iter()
        .filter(|(partition, owner)| before.get(*partition) != Some(*owner))
        .count();
    ensure!(moved > 0, "the new member got no partition");
    group.leave()?;
    group.reconcile(Pace::BackToBack)?;
    Ok(JoinCost { time, cpu, moved })
}
