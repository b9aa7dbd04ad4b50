//! Transactional offset commits: BC-106, BC-115, BC-116, BC-166.

use anyhow::{Result, ensure};
use tests::cluster::{Cluster, ClusterBuilder, broker};
use tests::load::transactional::{TxnProducer, TxnVersion, group_coordinator, retry_until_ok, stable_offset};
use tests::raw::transactions::TxnResult;
use tests::scenarios::compaction::file_sizes;
use tests::scenarios::transactions::offsets::{coordinator_of, expect_offset};
use tests::scenarios::transactions::{
    OFFSETS_TOPIC, ORDERS, TIMEOUT, TOPIC, brokers, configure_topic, start_with_topic,
};
use tests::{queries, wait};
use wire::ErrorCode;

use crate::load::keyed::read;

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
