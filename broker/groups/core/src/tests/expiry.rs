//! Tests of offset and group expiry, with a retention of 100 s and a check every 10 s.

use std::time::Duration;

use bytes::{BufMut as _, Bytes};
use coordinator_shard::{TOMBSTONES_BYTES_MAX, WriteError, WriteOutcome};

use crate::testing::fixture::{Fixture, GROUP, TOPIC, commit, join, settings, sync};
use crate::{
    ExpiredOffsets, Generation, GroupValue, JoinGroup, OffsetCommit, Protocol, Record, Refusal, Reply,
    Request, Settings,
};

fn fixture() -> Fixture {
    Fixture::new(Settings {
        offsets_retention: Duration::from_secs(100),
        expiry_interval: Duration::from_secs(10),
        ..settings()
    })
}

/// Returns the join of a consumer of `topic` whose timeouts outlast any test.
fn consumer(name: &str, topic: &str) -> JoinGroup {
    let mut subscription = vec![0, 0, 0, 0, 0, 1];
    subscription.put_uint(topic.len() as u64, 2);
    subscription.put(topic.as_bytes());
    JoinGroup {
        session_timeout_ms: 1_000_000,
        rebalance_timeout_ms: 1_000_000,
        protocols: vec![Protocol {
            name: "range".to_owned(),
            metadata: subscription.into(),
        }],
        capabilities: crate::testing::fixture::LEGACY_JOIN,
        ..join(name, "")
    }
}

/// Returns a stable group with this one member, which committed offset 7 for partition 0 at second 3.
fn with_member(join: JoinGroup) -> (Fixture, String) {
    let mut bench = fixture();
    let to = bench.send(Request::Join(join));
    bench.advance(3);
    let member = bench.joined(to).member.as_str().to_owned();
    bench.send(Request::Sync(sync(&member, Generation(1), &[])));
    bench.commit_writes();
    bench.send(Request::Commit(OffsetCommit {
        member: member.as_str().into(),
        generation: Generation(1),
        ..commit(0, 7)
    }));
    bench.commit_writes();
    (bench, member)
}

fn committed(fixture: &mut Fixture, commit: OffsetCommit) {
    fixture.send(Request::Commit(commit));
    fixture.commit_writes();
}

/// Advances the clock and returns the committed offset of partition 0.
fn after(fixture: &mut Fixture, seconds: u64) -> Option<i64> {
    fixture.advance(seconds);
    fixture.commit_writes();
    fixture.fetch_offset(0)
}

/// Returns an empty group with `count` offsets.
fn with_offsets(count: i32) -> Fixture {
    let mut bench = fixture();
    let offsets = (0..count).map(|partition| commit(partition, 7).offsets.remove(0));
    let offsets = offsets.collect();
    committed(
        &mut bench,
        OffsetCommit {
            offsets,
            ..commit(0, 7)
        },
    );
    bench
}

#[test]
fn standalone_offsets_expire_individually_and_the_group_with_the_last() {
    let mut fixture = with_offsets(1);
    fixture.advance(50);
    committed(&mut fixture, commit(1, 8));

    assert_eq!(after(&mut fixture, 49), Some(7));
    assert_eq!(after(&mut fixture, 1), None);
    assert_eq!((fixture.fetch_offset(1), fixture.state()), (Some(8), "Empty"));
    after(&mut fixture, 50);

    assert_eq!((fixture.fetch_offset(1), fixture.state()), (None, "Dead"));
    assert_eq!(fixture.fail_over().shard.group_count(), 0);
    let expiry = |with_group| ExpiredOffsets {
        group: GROUP.into(),
        offsets: 1,
        group_deleted: with_group,
    };
    assert_eq!(fixture.expired, [expiry(false), expiry(true)]);
}

#[test]
fn retention_starts_when_the_group_becomes_empty_even_after_failover() {
    let (mut fixture, member) = with_member(consumer("a", TOPIC));
    assert_eq!(after(&mut fixture, 497), Some(7), "its topic is read");
    fixture.leave(&[&member]);
    fixture.advance(50);

    for mut fixture in [fixture.fail_over(), fixture] {
        assert_eq!(after(&mut fixture, 49), Some(7));
        assert_eq!((after(&mut fixture, 1), fixture.state()), (None, "Dead"));
    }
}

#[test]
fn a_stable_group_expires_offsets_of_unsubscribed_topics() {
    let (mut fixture, _) = with_member(consumer("a", "another"));

    assert_eq!(after(&mut fixture, 100), Some(7));
    assert_eq!((after(&mut fixture, 10), fixture.state()), (None, "Stable"));
}

/// BC-117: if one member fails to rejoin, the others must not come back to a group without offsets.
#[test]
fn nothing_expires_while_a_group_rebalances() {
    let (mut fixture, member) = with_member(consumer("a", "another"));
    fixture.send(Request::Join(consumer("b", "another")));
    assert_eq!(
        (after(&mut fixture, 250), fixture.state()),
        (Some(7), "PreparingRebalance")
    );

    fixture.leave(&[&member]);
    assert_eq!(
        (after(&mut fixture, 250), fixture.state()),
        (Some(7), "CompletingRebalance")
    );
}

#[test]
fn offsets_do_not_expire_when_subscriptions_cannot_be_parsed() {
    let mut malformed = consumer("a", "another");
    malformed.protocols[0].metadata = Bytes::from_static(b"?");
    let of_another_kind = JoinGroup {
        protocol_type: "connect".to_owned(),
        ..consumer("a", "another")
    };

    assert_eq!(after(&mut with_member(malformed).0, 500), Some(7));
    assert_eq!(after(&mut with_member(of_another_kind).0, 500), Some(7));
}

#[test]
fn a_pending_member_keeps_offsets_from_expiring() {
    let mut fixture = with_offsets(1);
    fixture.advance(95);
    let to = fixture.send(Request::Join(join("a", "")));
    assert_eq!(fixture.join_error(to).0, Refusal::MemberIdRequired);

    assert_eq!(after(&mut fixture, 5), Some(7));
    assert_eq!(after(&mut fixture, 10), None, "he did not come");
}

#[test]
fn an_offset_reset_in_an_empty_group_gets_the_full_retention() {
    let (mut fixture, member) = with_member(consumer("a", TOPIC));
    fixture.leave(&[&member]);
    fixture.advance(87);
    committed(&mut fixture, commit(0, 1));

    assert_eq!(after(&mut fixture, 99), Some(1));
    assert_eq!(after(&mut fixture, 1), None);
}

#[test]
fn the_clients_retention_time_overrides_the_configured_one() {
    for seconds in [20, 300] {
        let mut bench = fixture();
        let retention = Some(Duration::from_secs(seconds));
        committed(
            &mut bench,
            OffsetCommit {
                retention,
                ..commit(0, 7)
            },
        );

        assert_eq!(after(&mut bench, seconds - 1), Some(7));
        assert_eq!(after(&mut bench, 1), None);
    }
}

#[test]
fn an_empty_group_without_offsets_expires_at_the_next_check() {
    let mut bench = fixture();
    let member = bench.stable_group("a");
    bench.leave(&[&member]);
    assert_eq!(bench.state(), "Empty");

    after(&mut bench, 7);

    assert_eq!(bench.state(), "Dead");
    assert_eq!(bench.fail_over().shard.group_count(), 0);
}

#[test]
fn expiry_does_not_delete_an_in_flight_commit() {
    for partition in [0, 1] {
        let mut fixture = with_offsets(1);
        fixture.advance(99);
        fixture.send(Request::Commit(commit(partition, 8)));

        after(&mut fixture, 1);

        assert_eq!(fixture.fail_over().fetch_offset(partition), Some(8));
        assert!(fixture.expired.iter().all(|expired| !expired.group_deleted));
    }
}

#[test]
fn a_failed_expiry_is_retried_at_the_next_check() {
    let mut fixture = with_offsets(1);
    fixture.advance(100);
    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));

    assert_eq!(after(&mut fixture, 9), Some(7));
    assert_eq!(after(&mut fixture, 1), None);
}

#[test]
fn a_new_coordinator_waits_a_full_interval_before_expiring() {
    let mut fixture = with_offsets(1);
    fixture.send(Request::Join(consumer("a", TOPIC)));
    fixture.advance(200);

    let mut next = fixture.fail_over();

    assert_eq!(after(&mut next, 9), Some(7));
    assert_eq!(after(&mut next, 1), None);
}

#[test]
fn without_a_state_timestamp_expiry_uses_the_commit_timestamp() {
    let mut bench = fixture();
    bench.advance(500);
    committed(&mut bench, commit(0, 7));
    bench.log.push(Record::Group {
        group: GROUP.into(),
        value: Some(GroupValue::default()),
    });

    let mut next = bench.fail_over();

    assert_eq!(after(&mut next, 99), Some(7));
    assert_eq!(after(&mut next, 1), None);
}

#[test]
fn the_maximum_retention_does_not_overflow() {
    let mut fixture = Fixture::new(Settings {
        offsets_retention: Duration::MAX,
        ..settings()
    });
    fixture.advance(1);
    committed(&mut fixture, commit(0, 7));

    assert_eq!(after(&mut fixture, 100_000), Some(7));
}

#[test]
fn expiry_splits_tombstones_into_small_writes_with_the_group_last() {
    let mut fixture = with_offsets(5_000);

    fixture.advance(100);

    let longest = fixture.pending.iter().map(|(_, records)| records.len()).max();
    assert!(longest.unwrap() * 32 <= TOMBSTONES_BYTES_MAX);
    fixture.commit_writes();
    assert!(matches!(
        fixture.log.last(),
        Some(Record::Group { value: None, .. })
    ));
    assert_eq!(fixture.fail_over().shard.group_count(), 0);
}

#[test]
fn a_group_deletion_fails_if_one_of_its_writes_fails() {
    let mut fixture = with_offsets(5_000);
    let to = fixture.send(Request::Delete(GROUP.into()));

    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));
    fixture.commit_writes();

    assert_eq!(
        fixture.response(to),
        Some(&Reply::Delete(Err(Refusal::WriteFailed(
            WriteError::NotEnoughReplicas
        ))))
    );
    assert_eq!(
        (fixture.fetch_offset(0), fixture.fetch_offset(4_999)),
        (Some(7), None)
    );
}
