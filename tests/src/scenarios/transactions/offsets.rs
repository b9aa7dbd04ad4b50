//! Transactional offset commits: BC-106, BC-115, BC-116, BC-166.

use std::time::Duration;

use anyhow::{Result, ensure};
use wire::ErrorCode;
use wire::messages::delete_groups::DeleteGroupsRequest;
use wire::messages::list_groups::ListGroupsRequest;

use super::{OFFSETS_TOPIC, ORDERS, TIMEOUT, TXN_STATE_TOPIC, brokers, expect, start_with_topic};
use crate::cluster::{NodeId, broker};
use crate::load::transactional::{
    TxnProducer, TxnVersion, group_coordinator, retry_until_final, stable_offset,
};
use crate::raw::transactions::{IsolationLevel, TxnResult};
use crate::{queries, wait};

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

        let victim = (round % kill_every == kill_every / 2).then(|| coordinator_of(&bootstrap, "readers"));
        let victim = victim.transpose()?;
        if victim.is_some() {
            [TXN_STATE_TOPIC, OFFSETS_TOPIC]
                .iter()
                .try_for_each(|topic| queries::wait_for_full_isr(&bootstrap, topic, TIMEOUT))?;
            kills += 1;
        }
        victim
            .filter(|_| kills % 2 == 1)
            .map(|id| cluster.restart(id))
            .transpose()?;
        producer.end(TxnResult::Commit)?;
        victim
            .filter(|_| kills % 2 == 0)
            .map(|id| cluster.restart(id))
            .transpose()?;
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
