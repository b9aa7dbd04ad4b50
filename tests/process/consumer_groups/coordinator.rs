//! Group coordinator recovery and OffsetFetch responses: BC-005, BC-076.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::Cluster;
use harness::error_codes::expect;
use harness::raw::groups::OffsetAndMetadata;
use harness::raw::{Connection, NewTopic, code};
use harness::{queries, wait};

use super::fixture::minimal_cluster;

const TOPIC: &str = "bc-005";
/// A group with a member. The other groups have only offsets.
const WITH_MEMBER: &str = "bc-005-member";
/// COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR.
const RETRIABLE: [i16; 3] = [14, 15, 16];
/// The timeout for a coordinator to serve again.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// Longer than the scenario, so that no session expires.
const SESSION_TIMEOUT_MS: i32 = 120_000;

fn name(group: usize) -> String {
    format!("bc-005-{group}")
}

/// BC-005: after its broker is killed, a coordinator returns only retriable errors until its state is fully loaded.
/// Each of `groups` groups first commits `commits` times.
#[test]
fn a_coordinator_that_was_killed_forgets_nothing() -> Result<()> {
    let cluster = &mut minimal_cluster();
    let groups: usize = 40;
    let commits: usize = 5;
    let replicas = i16::try_from(cluster.brokers().len())?;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(TOPIC, 1, replicas))?;
    let coordinator = |cluster: &Cluster, group: &str| {
        wait::until("a coordinator", RECOVERY_TIMEOUT, || {
            queries::coordinator(&cluster.bootstrap(), group)
        })
    };
    for group in 0..groups {
        let (_, address) = coordinator(cluster, &name(group))?;
        let mut connection = Connection::open(&address)?;
        for commit in 1..=commits {
            let offset = i64::try_from(group * commits + commit)?;
            wait::until("a commit", RECOVERY_TIMEOUT, || {
                let codes = connection.commit(&name(group), TOPIC, &[(0, offset)])?;
                ensure!(codes == [0], "{codes:?}");
                Ok(())
            })?;
        }
    }
    let (node, address) = coordinator(cluster, WITH_MEMBER)?;
    let (member, generation) = wait::until("a member", RECOVERY_TIMEOUT, || {
        Connection::open(&address)?.join_alone(WITH_MEMBER, SESSION_TIMEOUT_MS)
    })?;
    let killed = cluster
        .brokers()
        .into_iter()
        .find(|id| id.0.cast_signed() == node);
    let killed = killed.with_context(|| format!("node {node} is no broker"))?;
    cluster.kill(killed)?;
    cluster.start(killed)?;
    let mut progress = RecoveryProgress::default();
    let started = Instant::now();
    while progress.is_incomplete(groups) {
        ensure!(
            started.elapsed() < RECOVERY_TIMEOUT,
            "not everything is back: {}",
            progress.summary(groups)
        );
        for id in cluster.brokers() {
            // An unreachable broker cannot give a wrong response.
            if let Ok(mut connection) = Connection::open(&cluster.address(id)?) {
                progress.check_offsets(&mut connection, groups, commits)?;
                progress.check_heartbeat(&mut connection, &member, generation)?;
            }
        }
        wait::sleep(Duration::from_millis(10));
    }
    Ok(())
}

/// BC-076: OffsetFetch returns commits as clients expect: empty metadata for null, the leader epoch or −1, offset −1
/// without an error if never committed, and all offsets if no topic is named.
#[test]
fn offset_fetch_returns_what_was_committed() -> Result<()> {
    let cluster = &minimal_cluster();
    let (topic, group) = ("bc-076", "bc-076-group");
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(topic, 5, 1))?;
    let longest = "m".repeat(4096);
    let commits = [
        (0, (10, 3), None),
        (1, (11, -1), Some("")),
        (2, (12, 0), Some(longest.as_str())),
    ];
    let mut connection = wait::until("a coordinator that serves", RECOVERY_TIMEOUT, || {
        let (_, address) = queries::coordinator(&cluster.bootstrap(), group)?;
        let mut connection = Connection::open(&address)?;
        let actual = connection.commit_with_metadata(group, (topic, 0), (1, -1), None)?;
        ensure!(actual == code::NONE, "error {actual}");
        Ok(connection)
    })?;
    for (partition, at, metadata) in commits {
        let actual = connection.commit_with_metadata(group, (topic, partition), at, metadata)?;
        expect("a commit", actual, &[code::NONE])?;
    }
    let more = format!("{longest}m");
    let actual = connection.commit_with_metadata(group, (topic, 3), (13, -1), Some(&more))?;
    expect(
        "4097 bytes of metadata",
        actual,
        &[code::OFFSET_METADATA_TOO_LARGE],
    )?;
    for version in 1..=5 {
        let entry = |partition, (offset, epoch), metadata: &str| OffsetAndMetadata {
            topic: topic.to_owned(),
            partition,
            offset,
            leader_epoch: (version >= 5).then_some(epoch),
            metadata: Some(metadata.to_owned()),
            error: code::NONE,
        };
        let committed = commits.map(|(partition, at, metadata)| entry(partition, at, metadata.unwrap_or("")));
        let nothing = |partition| entry(partition, (-1, -1), "");
        let named = connection.fetch_offsets(version, group, Some((topic, &[0, 1, 2, 3, 99])))?;
        let expected = [&committed[..], &[nothing(3), nothing(99)]].concat();
        ensure!(named == expected, "v{version}: {named:?} instead of {expected:?}");
        if version >= 2 {
            let mut all = connection.fetch_offsets(version, group, None)?;
            all.sort_by_key(|one| one.partition);
            ensure!(all == committed, "v{version}: {all:?} instead of {committed:?}");
        }
    }
    Ok(())
}

#[derive(Default)]
struct RecoveryProgress {
    recovered: BTreeSet<usize>,
    heartbeats: usize,
    retriable: usize,
}

impl RecoveryProgress {
    fn is_incomplete(&self, groups: usize) -> bool {
        self.recovered.len() < groups || self.heartbeats == 0
    }

    fn summary(&self, groups: usize) -> String {
        let (recovered, heartbeats, retriable) = (self.recovered.len(), self.heartbeats, self.retriable);
        format!(
            "{recovered} of {groups} groups as committed, {heartbeats} heartbeats, {retriable} answers put off"
        )
    }

    fn check_offsets(&mut self, connection: &mut Connection, groups: usize, commits: usize) -> Result<()> {
        for group in 0..groups {
            // The connection may break when its broker is killed.
            let Ok(committed) = connection.committed(&name(group), TOPIC, 1) else {
                return Ok(());
            };
            for one in committed {
                if RETRIABLE.contains(&one.error) {
                    self.retriable += 1;
                    continue;
                }
                expect("a committed offset", one.error, &[0])?;
                let expected = i64::try_from((group + 1) * commits)?;
                ensure!(
                    one.offset == expected,
                    "{} of {} instead of {expected}",
                    one.offset,
                    name(group)
                );
                self.recovered.insert(group);
            }
        }
        Ok(())
    }

    fn check_heartbeat(&mut self, connection: &mut Connection, member: &str, generation: i32) -> Result<()> {
        let Ok(code) = connection.heartbeat(WITH_MEMBER, generation, member) else {
            return Ok(());
        };
        if RETRIABLE.contains(&code) {
            self.retriable += 1;
            return Ok(());
        }
        expect("a heartbeat", code, &[0])?;
        self.heartbeats += 1;
        Ok(())
    }
}
