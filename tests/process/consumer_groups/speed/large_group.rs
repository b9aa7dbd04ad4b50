//! Many members of one consumer group that share a few connections. They fetch nothing.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::raw::Connection;
use harness::raw::consumer_groups::ConsumerMember;
use harness::{queries, wait};
use ids::Uuid;

pub const GROUP: &str = "large";

const CONNECTIONS: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(180);
/// The default of `group.consumer.heartbeat.interval.ms`.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// How late a heartbeat may be when the members follow the interval.
const TICK: Duration = Duration::from_millis(10);

/// When members send heartbeats. Either way they acknowledge an assignment at once.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// After the interval in the last response, as clients do.
    Interval,
    /// Without a pause, so that the coordinator limits the speed.
    BackToBack,
}

struct ScheduledMember {
    member: ConsumerMember,
    next_heartbeat: Instant,
}

pub struct LargeGroup {
    members: Vec<ScheduledMember>,
    connections: Vec<Connection>,
    topics: Vec<String>,
    partition_count: usize,
    joined_count: usize,
}

impl LargeGroup {
    /// Creates a group without members for `topics`, which have `partition_count` partitions in total.
    pub fn new(bootstrap: &str, topics: Vec<String>, partition_count: usize) -> Result<LargeGroup> {
        let connections = (0..CONNECTIONS).map(|_| queries::loaded_coordinator(bootstrap, GROUP));
        Ok(LargeGroup {
            members: Vec::new(),
            connections: connections.collect::<Result<_>>()?,
            topics,
            partition_count,
            joined_count: 0,
        })
    }

    /// Adds a member and sends its first heartbeat.
    pub fn join(&mut self) -> Result<()> {
        self.joined_count += 1;
        let topics: Vec<&str> = self.topics.iter().map(String::as_str).collect();
        let mut joining = ScheduledMember {
            member: ConsumerMember::new(GROUP, &format!("member-{:015}", self.joined_count), &topics),
            next_heartbeat: Instant::now(),
        };
        joining.heartbeat(&mut self.connections[0])?;
        self.members.push(joining);
        Ok(())
    }

    /// Makes the newest member leave.
    pub fn leave(&mut self) -> Result<()> {
        let leaving = self.members.pop().context("the group is empty")?;
        leaving.member.leave(&mut self.connections[0])
    }

    /// Spreads the next heartbeats evenly over one interval, as in a group whose members started at different times.
    pub fn spread_heartbeats(&mut self) {
        let (now, count) = (Instant::now(), self.members.len());
        for (index, member) in self.members.iter_mut().enumerate() {
            // The step is a prime, so that neighbours in the order of joining are far apart in time.
            let share = (index * 379 % count) as f64 / count as f64;
            member.next_heartbeat = now + HEARTBEAT_INTERVAL.mul_f64(share);
        }
    }

    /// Sends heartbeats until all members are in one epoch and have acknowledged a balanced assignment of all partitions.
    pub fn reconcile(&mut self, pace: Pace) -> Result<()> {
        let started = Instant::now();
        loop {
            self.send_heartbeats(pace)?;
            match self.expect_reconciled() {
                Ok(()) => return Ok(()),
                Err(error) => ensure!(
                    started.elapsed() < TIMEOUT,
                    "not reconciled within {TIMEOUT:?}: {error}"
                ),
            }
            if pace == Pace::Interval {
                wait::sleep(TICK);
            }
        }
    }

    /// Fails unless the coordinator also calls the group stable. A description is costly, so it is never timed.
    pub fn expect_stable(&mut self) -> Result<()> {
        let described = self.connections[0].stable_consumer_group(GROUP)?.members.len();
        ensure!(
            described == self.members.len(),
            "{described} of {} members are described",
            self.members.len()
        );
        Ok(())
    }

    /// Returns the index of each partition's owner, and fails if a partition has two.
    pub fn owners(&self) -> Result<BTreeMap<(Uuid, i32), usize>> {
        let mut owners = BTreeMap::new();
        for (index, scheduled) in self.members.iter().enumerate() {
            for topic in scheduled.member.owned() {
                for partition in &topic.partitions {
                    let other = owners.insert((topic.topic_id, *partition), index);
                    ensure!(
                        other.is_none(),
                        "members {other:?} and {index} own partition {partition} of {}",
                        topic.topic_id
                    );
                }
            }
        }
        Ok(owners)
    }

    pub fn into_members(self) -> Vec<ConsumerMember> {
        self.members
            .into_iter()
            .map(|scheduled| scheduled.member)
            .collect()
    }

    /// Sends the heartbeats that are due, on all connections in parallel.
    fn send_heartbeats(&mut self, pace: Pace) -> Result<()> {
        let now = Instant::now();
        let is_due =
            |scheduled: &&mut ScheduledMember| pace == Pace::BackToBack || scheduled.next_heartbeat <= now;
        let mut due: Vec<_> = self.members.iter_mut().filter(is_due).collect();
        let per_connection = due.len().div_ceil(CONNECTIONS).max(1);
        std::thread::scope(|scope| {
            let shares = due.chunks_mut(per_connection).zip(&mut self.connections);
            let threads: Vec<_> = shares
                .map(|(members, connection)| {
                    scope.spawn(move || {
                        members
                            .iter_mut()
                            .try_for_each(|scheduled| scheduled.heartbeat(connection))
                    })
                })
                .collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().ok().context("a heartbeat thread panicked")?)
        })
    }

    fn expect_reconciled(&self) -> Result<()> {
        let members = || self.members.iter().map(|scheduled| &scheduled.member);
        let epoch = members()
            .map(ConsumerMember::epoch)
            .max()
            .context("the group is empty")?;
        let behind = members()
            .filter(|member| member.epoch() < epoch || member.must_acknowledge())
            .count();
        ensure!(behind == 0, "{behind} members have not reconciled epoch {epoch}");
        let owned: usize = members().map(ConsumerMember::partition_count).sum();
        ensure!(
            owned == self.partition_count,
            "{owned} of {} partitions are owned",
            self.partition_count
        );
        let share = self.partition_count / self.members.len();
        let short = members()
            .filter(|member| member.partition_count() < share)
            .count();
        ensure!(
            short == 0,
            "{short} members own fewer than {share} partitions in epoch {epoch}"
        );
        Ok(())
    }
}

impl ScheduledMember {
    fn heartbeat(&mut self, coordinator: &mut Connection) -> Result<()> {
        let mut interval = self.member.heartbeat(coordinator)?;
        if self.member.must_acknowledge() {
            interval = self.member.heartbeat(coordinator)?;
        }
        // The response to an acknowledgement may bring the next assignment.
        if self.member.must_acknowledge() {
            interval = Duration::ZERO;
        }
        self.next_heartbeat = Instant::now() + interval;
        Ok(())
    }
}
