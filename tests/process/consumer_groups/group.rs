//! A group of member processes that reads a topic under load, and the checks that hold for it after every fault.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use harness::cluster::Cluster;
use harness::raw::{Connection, NewTopic};
use harness::tools::load::{Load, LoadConfig};
use harness::{queries, wait};
use oracle::Outcome;

use super::clusters::TIMEOUT;
use super::events::{EventReader, GroupHistory};
use super::member::{Client, GROUP, MemberProcess, Protocol, TOPIC};
use crate::report::at_least;

/// Enough for each of six members to own two.
const PARTITIONS: i32 = 12;
const RECORDS_PER_SECOND: u32 = 240;
/// Records that each member must read after each change of the group.
const RECORDS_PER_STAGE: usize = 20;
/// Frequent polling would take CPU time from the members.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The members, the load, and the events so far.
pub struct GroupUnderLoad {
    members: Vec<MemberProcess>,
    started_count: usize,
    load: Option<Load>,
    events: EventReader,
    history: GroupHistory,
    bootstrap: String,
    dir: PathBuf,
}

impl GroupUnderLoad {
    /// Creates the topic and starts the load. The group has no members yet.
    pub fn start(cluster: &Cluster) -> Result<GroupUnderLoad> {
        // The first build of a program is slow, and must not happen while timers run.
        Client::ALL
            .into_iter()
            .try_for_each(|client| client.command().map(drop))?;
        let bootstrap = cluster.bootstrap();
        queries::create_topic(&bootstrap, NewTopic::new(TOPIC, PARTITIONS, 3))?;
        let load = Load::start(LoadConfig {
            records_per_second: RECORDS_PER_SECOND,
            ..LoadConfig::new(&bootstrap, TOPIC, PARTITIONS)
        })?;
        Ok(GroupUnderLoad {
            members: Vec::new(),
            started_count: 0,
            load: Some(load),
            events: EventReader::create(cluster.dir())?,
            history: GroupHistory::default(),
            bootstrap,
            dir: cluster.dir().to_owned(),
        })
    }

    /// Starts a member and returns its name.
    pub fn join(&mut self, client: Client, protocol: Protocol) -> Result<String> {
        self.started_count += 1;
        let name = format!("{client:?}-{}-{}", protocol.name(), self.started_count);
        self.members.push(MemberProcess::start(
            client,
            protocol,
            &name,
            &self.bootstrap,
            &self.dir,
        )?);
        Ok(name)
    }

    /// Starts one member of each client and returns their names, in the order of `Client::ALL`.
    pub fn join_each_client(&mut self, protocol: Protocol) -> Result<Vec<String>> {
        Client::ALL
            .into_iter()
            .map(|client| self.join(client, protocol))
            .collect()
    }

    pub fn member(&mut self, name: &str) -> Result<&mut MemberProcess> {
        let index = self.index_of(name)?;
        Ok(&mut self.members[index])
    }

    pub fn kill(&mut self, name: &str) -> Result<()> {
        let index = self.index_of(name)?;
        self.members.remove(index).kill()
    }

    /// Makes a member leave the group, and waits for its exit.
    pub fn leave(&mut self, name: &str) -> Result<()> {
        let index = self.index_of(name)?;
        let mut member = self.members.remove(index);
        member.request_leave()?;
        wait::until(&format!("{name} leaves"), TIMEOUT, || member.expect_clean_exit())
    }

    /// Waits until the group has this type, is stable with exactly the members that are running, and each of them reads.
    pub fn settle(&mut self, stage: &str, group_type: Protocol) -> Result<()> {
        self.wait_until(
            &format!("{stage}: a stable {} group", group_type.name()),
            |group| {
                group.expect_partitions_shared()?;
                group.expect_stable(group_type)
            },
        )?;
        let before = self.history.read_counts.clone();
        self.wait_until(&format!("{stage}: every member reads"), |group| {
            for member in group.active_members() {
                let count = |counts: &BTreeMap<String, usize>| counts.get(&member.name).copied().unwrap_or(0);
                let read = count(&group.history.read_counts) - count(&before);
                ensure!(
                    read >= RECORDS_PER_STAGE,
                    "{} has read {read} more records",
                    member.name
                );
            }
            Ok(())
        })
    }

    /// Stops the load, waits until every acknowledged record is read and committed, and returns a summary.
    pub fn finish(mut self) -> Result<String> {
        let sent = self.load.take().context("the load finishes once")?.finish()?;
        ensure!(sent.errors.is_empty(), "the producer failed: {:?}", sent.errors);
        let is_acknowledged = |index: &usize| {
            matches!(
                sent.sends[*index].outcome,
                Outcome::Acknowledged(_) | Outcome::Confirmed
            )
        };
        let acknowledged: BTreeSet<usize> = (0..sent.sends.len()).filter(is_acknowledged).collect();
        let total = at_least("acknowledged records", acknowledged.len() as u64, 1_000)?;
        self.wait_until("every acknowledged record is read", |group| {
            let unread: Vec<_> = acknowledged.difference(&group.history.read).collect();
            ensure!(
                unread.is_empty(),
                "{} are unread, the first is {:?}",
                unread.len(),
                unread.first()
            );
            Ok(())
        })?;
        self.wait_until("every record is committed", |group| {
            let committed = group.coordinator()?.committed(GROUP, TOPIC, PARTITIONS)?;
            let sum: i64 = committed.iter().map(|commit| commit.offset).sum();
            ensure!(i64::try_from(total)? <= sum, "{sum} of {total}: {committed:?}");
            Ok(())
        })?;
        let duplicates = self.history.read_counts.values().sum::<usize>() - self.history.read.len();
        Ok(format!(
            "{total} records, each read, and {duplicates} repeated reads; {} members got {} partitions, never one that had an owner",
            self.started_count, self.history.assignments
        ))
    }

    /// Waits for `condition`. A partition with two owners or a member that has exited ends the wait at once.
    fn wait_until(&mut self, what: &str, condition: impl Fn(&GroupUnderLoad) -> Result<()>) -> Result<()> {
        let outcome = wait::until(what, TIMEOUT, || {
            wait::sleep(POLL_INTERVAL);
            match self.read_events() {
                Ok(()) => condition(self).map(Ok),
                Err(fatal) => Ok(Err(fatal.context(what.to_owned()))),
            }
        });
        outcome.and_then(|inner| inner).map_err(|error| {
            let tails: Vec<String> = self.members.iter().map(MemberProcess::log_tail).collect();
            anyhow!(
                "{error:#}\nowners: {:?}\n{}",
                self.history.owners,
                tails.join("\n")
            )
        })
    }

    fn read_events(&mut self) -> Result<()> {
        self.events.read_into(&mut self.history)?;
        ensure!(
            self.history.conflicts.is_empty(),
            "two owners: {}",
            self.history.conflicts.join("; ")
        );
        self.members
            .iter_mut()
            .try_for_each(MemberProcess::expect_running)
    }

    /// Fails unless the active members own all partitions between them, and each owns some.
    fn expect_partitions_shared(&self) -> Result<()> {
        let mut total = 0;
        for member in self.active_members() {
            let count = self.history.owned_by(&member.name).len();
            ensure!(count > 0, "{} owns nothing", member.name);
            total += count;
        }
        ensure!(
            i32::try_from(total)? == PARTITIONS,
            "the members own {total} of {PARTITIONS} partitions"
        );
        Ok(())
    }

    /// Fails unless the coordinator's view of the group agrees with what the members have reported.
    fn expect_stable(&self, group_type: Protocol) -> Result<()> {
        let mut coordinator = self.coordinator()?;
        let listed = coordinator.listed_group(GROUP)?;
        ensure!(
            listed.group_type.eq_ignore_ascii_case(group_type.name()),
            "{listed:?}"
        );
        if group_type == Protocol::Classic {
            ensure!(listed.group_state == "Stable", "{listed:?}");
            return Ok(());
        }
        let mut described = Vec::new();
        for member in coordinator.stable_consumer_group(GROUP)?.members {
            let topics = member.assignment.topic_partitions.into_iter();
            let partitions = topics.flat_map(|topic| topic.partitions).map(usize::try_from);
            let partitions = partitions.collect::<Result<BTreeSet<_>, _>>()?;
            described.push((member.client_id, member.member_type, partitions));
        }
        let mut reported: Vec<_> = self
            .active_members()
            .map(|member| {
                (
                    member.name.clone(),
                    member.protocol.member_type(),
                    self.history.owned_by(&member.name),
                )
            })
            .collect();
        described.sort();
        reported.sort();
        ensure!(
            described == reported,
            "client ids, member types and partitions are described as {described:?}, but reported as {reported:?}"
        );
        Ok(())
    }

    fn coordinator(&self) -> Result<Connection> {
        Connection::open(&queries::coordinator(&self.bootstrap, GROUP)?.1)
    }

    fn active_members(&self) -> impl Iterator<Item = &MemberProcess> {
        self.members.iter().filter(|member| !member.is_paused)
    }

    fn index_of(&self, name: &str) -> Result<usize> {
        let index = self.members.iter().position(|member| member.name == name);
        index.with_context(|| format!("{name} is not running"))
    }
}
