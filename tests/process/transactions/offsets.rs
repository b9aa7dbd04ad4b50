//! Transactional offset commits: BC-106, BC-115, BC-116, BC-166.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, NodeId, broker};
use harness::load::transactional::{
    TxnProducer, TxnVersion, group_coordinator, retry_until_final, retry_until_ok, stable_offset,
};
use harness::orders::{
    OFFSETS_TOPIC, ORDERS, TOPIC, TXN_STATE_TOPIC, brokers, configure_topic, expect, start_with_topic,
};
use harness::raw::transactions::{IsolationLevel, TxnResult};
#[cfg(feature = "librdkafka")]
use harness::tools::load::keyed::read;
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;
use wire::messages::delete_groups::DeleteGroupsRequest;
use wire::messages::list_groups::ListGroupsRequest;

use crate::compaction::fixture::file_sizes;

/// Fails unless the group's stable offset in `ORDERS` is `expected`.
pub fn expect_offset(bootstrap: &str, group: &str, expected: i64, when: &str) -> Result<()> {
    let actual = stable_offset(bootstrap, group, ORDERS)?;
    ensure!(
        actual == expected,
        "{group} has offset {actual} instead of {expected} {when}"
    );
    Ok(())
}

/// Returns the broker that coordinates the group.
pub fn coordinator_of(bootstrap: &str, group: &str) -> Result<NodeId> {
    Ok(NodeId(queries::coordinator(bootstrap, group)?.0.cast_unsigned()))
}

/// BC-106: once a commit has returned, no stable fetch returns the previous offset. The group coordinator is killed
/// every `kill_every` rounds, alternately before and after the commit.
pub fn visible_once_commit_returns(rounds: i64, kill_every: i64) -> Result<String> {
    let (mut cluster, bootstrap) =
        start_with_topic(brokers(3).set("transaction.state.log.num.partitions", 3))?;
    let mut producers = [
        TxnProducer::start(&bootstrap, "one", TxnVersion::First)?,
        TxnProducer::start(&bootstrap, "two", TxnVersion::Second)?,
    ];
    let (mut kills, mut unstable) = (0, 0);
    for round in 0..rounds {
        let producer = &mut producers[usize::from(round % 3 == 0)];
        producer.commit_offset("readers", ORDERS, round)?;
        let mut reader = group_coordinator(&bootstrap, "readers")?;
        let uncommitted = reader.fetch_offset("readers", ORDERS, IsolationLevel::Uncommitted)?;
        ensure!(
            uncommitted == (ErrorCode::NONE, round - 1),
            "{uncommitted:?} before the commit of {round}"
        );
        let (code, _) = reader.fetch_offset("readers", ORDERS, IsolationLevel::Committed)?;
        expect(
            "a stable offset before the commit",
            code,
            &[ErrorCode::UNSTABLE_OFFSET_COMMIT],
        )?;

        if round % kill_every == kill_every / 2 {
            let victim = coordinator_of(&bootstrap, "readers")?;
            for topic in [TXN_STATE_TOPIC, OFFSETS_TOPIC] {
                queries::wait_for_full_isr(&bootstrap, topic, TIMEOUT)?;
            }
            kills += 1;
            // The coordinator dies before the commit and after it, in turns.
            if kills % 2 == 1 {
                cluster.restart(victim)?;
                producer.end(TxnResult::Commit)?;
            } else {
                producer.end(TxnResult::Commit)?;
                cluster.restart(victim)?;
            }
        } else {
            producer.end(TxnResult::Commit)?;
        }
        let result = retry_until_final("the offset", || {
            let result = group_coordinator(&bootstrap, "readers")?.fetch_offset(
                "readers",
                ORDERS,
                IsolationLevel::Committed,
            )?;
            unstable += usize::from(result.0 == ErrorCode::UNSTABLE_OFFSET_COMMIT);
            Ok(result)
        })?;
        ensure!(
            result == (ErrorCode::NONE, round),
            "{result:?} after the commit of {round}"
        );
    }
    ensure!(kills >= 2, "only {kills} kills");
    Ok(format!(
        "{rounds} commits, {kills} kills: {unstable} times told to ask again, never the old offset"
    ))
}

/// BC-115: a group that has only a pending offset does not expire. The commit does not bring back a deleted group.
pub fn pending_offsets_keep_group() -> Result<String> {
    let (mut cluster, bootstrap) =
        start_with_topic(brokers(1).set("offsets.retention.check.interval.ms", 50))?;
    let mut producer = TxnProducer::start(&bootstrap, "writer", TxnVersion::Second)?;
    producer.commit_offset("kept", ORDERS, 7)?;
    producer.commit_offset("deleted", ORDERS, 8)?;
    let mut coordinator = group_coordinator(&bootstrap, "kept")?;
    for _ in 0..5 {
        wait::sleep(Duration::from_millis(100));
        let listed = coordinator.call(4, &ListGroupsRequest::default())?.groups;
        ensure!(listed.len() == 2, "listed are {listed:?}");
    }
    let groups_names = vec!["deleted".to_owned()];
    let deleted = coordinator.call(2, &DeleteGroupsRequest { groups_names })?;
    expect("the deletion", deleted.results[0].error_code, &[ErrorCode::NONE])?;
    producer.complete(TxnResult::Commit)?;

    expect_offset(&bootstrap, "kept", 7, "after the commit")?;
    expect_offset(&bootstrap, "deleted", -1, "after the commit")?;
    cluster.restart(broker(1))?;
    expect_offset(&bootstrap, "kept", 7, "after a kill")?;
    expect_offset(&bootstrap, "deleted", -1, "after a kill")?;
    Ok("listed through 10 cleanups, and committed; a deleted one stays away".to_owned())
}

/// Offsets topic configs under which a few dozen commits fill a segment and one segment triggers compaction.
const SMALL: [(&str, &str); 2] = [
    ("internal.segment.bytes", "4096"),
    ("min.cleanable.dirty.ratio", "0.01"),
];

/// Commits each offset in turn, outside any transaction.
fn commit(bootstrap: &str, group: &str, offsets: impl IntoIterator<Item = i64>) -> Result<()> {
    stable_offset(bootstrap, "nobody", ORDERS)?;
    let mut coordinator = group_coordinator(bootstrap, group)?;
    offsets.into_iter().try_for_each(|offset| {
        retry_until_ok("a commit", || {
            Ok((
                ErrorCode(coordinator.commit(group, TOPIC, &[(0, offset)])?[0]),
                (),
            ))
        })
    })
}

/// Returns the number of records in the offsets topic for each group.
#[cfg(feature = "librdkafka")]
fn records_of<const N: usize>(bootstrap: &str, groups: [&str; N]) -> Result<[i64; N]> {
    let records = read(bootstrap, OFFSETS_TOPIC, 1)?;
    Ok(groups.map(|group| {
        records
            .iter()
            .filter(|record| record.pair.0.contains(group))
            .count() as i64
    }))
}

fn fast_cleaner(count: u32) -> ClusterBuilder {
    brokers(count).set("log.cleaner.backoff.ms", 50)
}

/// BC-116: between a plain commit and a transactional one, the later in the log wins: immediately, after a coordinator
/// failover, and after compaction.
#[cfg(feature = "librdkafka")]
pub fn later_in_the_log_wins() -> Result<String> {
    let runs = [
        ("staged-plain-commit", TxnResult::Commit, 50),
        ("plain-staged-commit", TxnResult::Commit, 100),
        ("staged-plain-abort", TxnResult::Abort, 50),
        ("plain-staged-abort", TxnResult::Abort, 50),
    ];
    let (mut cluster, bootstrap) = start_with_topic(fast_cleaner(2))?;
    let mut producer = TxnProducer::start(&bootstrap, "writer", TxnVersion::Second)?;
    for (group, end, _) in runs {
        for step in group.split('-').take(2) {
            match step {
                "staged" => producer.commit_offset(group, ORDERS, 100)?,
                _ => commit(&bootstrap, group, [50])?,
            }
        }
        producer.complete(end)?;
    }
    let expect_all = |when| {
        runs.iter()
            .try_for_each(|(group, _, expected)| expect_offset(&bootstrap, group, *expected, when))
    };
    let fail_over = |cluster: &mut Cluster| {
        queries::wait_for_full_isr(&bootstrap, OFFSETS_TOPIC, TIMEOUT)?;
        cluster.terminate(coordinator_of(&bootstrap, "any")?)?;
        cluster.start_all()
    };
    expect_all("at once")?;
    fail_over(&mut cluster)?;
    expect_all("at the next coordinator")?;

    configure_topic(&cluster, OFFSETS_TOPIC, &SMALL)?;
    commit(&bootstrap, "filler", 0..100)?;
    // Twice, so that a coordinator loads a log that is known to be compacted.
    for _ in 0..2 {
        wait::until_equal("records of each group", TIMEOUT, [1; 4], || {
            records_of(&bootstrap, runs.map(|run| run.0))
        })?;
        fail_over(&mut cluster)?;
        expect_all("after a cleaning")?;
    }
    Ok(
        "both orders, commit and abort: the same at once, at the next coordinator and after a cleaning"
            .to_owned(),
    )
}

/// BC-166: the offsets topic is compacted up to the oldest open transaction, and past it once it ends. `commits` plain
/// commits precede it. As many follow it, plus those of `producers` producers.
#[cfg(feature = "librdkafka")]
pub fn compaction_stops_at_open_txn(commits: i64, producers: i64) -> Result<String> {
    let (mut cluster, bootstrap) = start_with_topic(fast_cleaner(1))?;
    commit(&bootstrap, "commits", [1])?;
    commit(&bootstrap, "aborts", [1])?;
    let segment_bytes = (commits * 10).max(4_096).to_string();
    let held_back = [
        ("internal.segment.bytes", segment_bytes.as_str()),
        SMALL[1],
        ("min.compaction.lag.ms", "3600000"),
    ];
    configure_topic(&cluster, OFFSETS_TOPIC, &held_back)?;
    commit(&bootstrap, "before", 1..=commits)?;
    let mut open = Vec::new();
    for (group, end) in [("commits", TxnResult::Commit), ("aborts", TxnResult::Abort)] {
        let producer = TxnProducer::start(&bootstrap, group, TxnVersion::Second)?;
        producer.commit_offset(group, ORDERS, 2)?;
        open.push((producer, end));
    }
    for number in 1..=producers {
        let mut producer = TxnProducer::start(&bootstrap, &format!("loop-{number}"), TxnVersion::Second)?;
        producer.write(ORDERS, &["copied"])?;
        producer.commit_offset("behind", ORDERS, number)?;
        producer.complete(TxnResult::Commit)?;
    }
    commit(&bootstrap, "behind", 1..=commits)?;

    configure_topic(&cluster, OFFSETS_TOPIC, &[("min.compaction.lag.ms", "0")])?;
    let left = wait::until("a cleaning of what stands before them", TIMEOUT, || {
        let left = records_of(&bootstrap, ["before", "commits", "aborts", "behind"])?;
        ensure!(left[0] < commits / 2, "{left:?}");
        Ok(left)
    })?;
    ensure!(
        left[1..] == [2, 2, commits + producers],
        "while they are open there are {left:?} records"
    );
    let dir = cluster.data_dir(broker(1))?.join(format!("{OFFSETS_TOPIC}-0"));
    let size_bytes = || anyhow::Ok(file_sizes(&dir, ".log")?.iter().sum::<u64>());
    let open_bytes = size_bytes()?;
    cluster.restart(broker(1))?;
    open.iter_mut()
        .try_for_each(|(producer, end)| producer.complete(*end))?;
    // Roll the active segment past their markers.
    commit(&bootstrap, "filler", 0..commits / 2)?;
    let closed_bytes = wait::until("a cleaning of the rest", TIMEOUT, || {
        let (left, closed_bytes) = (
            records_of(&bootstrap, ["commits", "aborts", "behind"])?,
            size_bytes()?,
        );
        ensure!(
            left == [1; 3] && closed_bytes < open_bytes / 2,
            "{left:?} records, {closed_bytes} bytes"
        );
        Ok(closed_bytes)
    })?;

    cluster.restart(broker(1))?;
    for (group, expected) in [
        ("before", commits),
        ("commits", 2),
        ("aborts", 1),
        ("behind", commits),
    ] {
        expect_offset(&bootstrap, group, expected, "after cleanings and a kill")?;
    }
    Ok(format!(
        "{} commits: {open_bytes} bytes while two are open, {closed_bytes} after; offsets right",
        2 * commits
    ))
}

#[test]
#[cfg(feature = "librdkafka")]
fn bc_116_of_two_commits_the_later_in_the_log_wins() {
    later_in_the_log_wins().unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn bc_166_offsets_are_compacted_up_to_an_open_transaction() {
    compaction_stops_at_open_txn(300, 5).unwrap();
}

#[test]
fn bc_106_offsets_are_visible_when_the_commit_returns() {
    visible_once_commit_returns(30, 15).unwrap();
}

#[test]
fn bc_115_pending_offsets_keep_their_group() {
    pending_offsets_keep_group().unwrap();
}
