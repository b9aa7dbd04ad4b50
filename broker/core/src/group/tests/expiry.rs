//! When offsets and groups are forgotten, and when they are not. They are kept for 100 s here, and looked at every 10 s.

use std::time::Duration;

use bytes::{BufMut as _, Bytes};

use super::bench::{Bench, GROUP, TOPIC, commit, join, settings, sync};
use crate::group::{
    Commit, Expired, Generation, GroupValue, Join, Protocol, Record, Refusal, Reply, Request, Settings,
};
use crate::shard::{Outcome, TOMBSTONES_BYTES_MAX, Unwritten};

fn bench() -> Bench {
    Bench::new(Settings {
        offsets_retention: Duration::from_secs(100),
        expiry_interval: Duration::from_secs(10),
        ..settings()
    })
}

/// A consumer of this topic, which is waited for longer than any test takes.
fn consumer(name: &str, topic: &str) -> Join {
    let mut subscription = vec![0, 0, 0, 0, 0, 1];
    subscription.put_uint(topic.len() as u64, 2);
    subscription.put(topic.as_bytes());
    Join {
        session_timeout_ms: 1_000_000,
        rebalance_timeout_ms: 1_000_000,
        protocols: vec![Protocol {
            name: "range".to_owned(),
            metadata: subscription.into(),
        }],
        abilities: super::bench::OLD,
        ..join(name, "")
    }
}

/// A stable group of this one, which has committed offset 7 of partition 0 at second 3.
fn with_member(join: Join) -> (Bench, String) {
    let mut bench = bench();
    let to = bench.ask(Request::Join(join));
    bench.pass(3);
    let member = bench.joined(to).member.as_str().to_owned();
    bench.ask(Request::Sync(sync(&member, Generation(1), &[])));
    bench.written();
    bench.ask(Request::Commit(Commit {
        member: member.as_str().into(),
        generation: Generation(1),
        ..commit(0, 7)
    }));
    bench.written();
    (bench, member)
}

fn committed(bench: &mut Bench, commit: Commit) {
    bench.ask(Request::Commit(commit));
    bench.written();
}

/// What is committed in partition 0 so many seconds later.
fn after(bench: &mut Bench, seconds: u64) -> Option<i64> {
    bench.pass(seconds);
    bench.written();
    bench.fetched(0)
}

/// A group without members that has so many offsets.
fn with_offsets(count: i32) -> Bench {
    let mut bench = bench();
    let offsets = (0..count).map(|partition| commit(partition, 7).offsets.remove(0));
    let offsets = offsets.collect();
    committed(
        &mut bench,
        Commit {
            offsets,
            ..commit(0, 7)
        },
    );
    bench
}

#[test]
fn offsets_outside_of_a_group_go_one_by_one_and_the_group_with_the_last() {
    let mut bench = with_offsets(1);
    bench.pass(50);
    committed(&mut bench, commit(1, 8));

    assert_eq!(after(&mut bench, 49), Some(7));
    assert_eq!(after(&mut bench, 1), None);
    assert_eq!((bench.fetched(1), bench.state()), (Some(8), "Empty"));
    after(&mut bench, 50);

    assert_eq!((bench.fetched(1), bench.state()), (None, "Dead"));
    assert_eq!(bench.successor().shard.group_count(), 0);
    let told = |with_group| Expired {
        group: GROUP.into(),
        offsets: 1,
        with_group,
    };
    assert_eq!(bench.expired, [told(false), told(true)]);
}

#[test]
fn offsets_count_from_the_last_members_leaving_also_at_a_successor() {
    let (mut bench, member) = with_member(consumer("a", TOPIC));
    assert_eq!(after(&mut bench, 497), Some(7), "its topic is read");
    bench.left(&[&member]);
    bench.pass(50);

    for mut bench in [bench.successor(), bench] {
        assert_eq!(after(&mut bench, 49), Some(7));
        assert_eq!((after(&mut bench, 1), bench.state()), (None, "Dead"));
    }
}

#[test]
fn a_stable_group_loses_what_it_does_not_read_and_stays() {
    let (mut bench, _) = with_member(consumer("a", "another"));

    assert_eq!(after(&mut bench, 100), Some(7));
    assert_eq!((after(&mut bench, 10), bench.state()), (None, "Stable"));
}

/// BC-117: a member did not join again, and the others came back to a group without offsets.
#[test]
fn nothing_expires_while_a_group_rebalances() {
    let (mut bench, member) = with_member(consumer("a", "another"));
    bench.ask(Request::Join(consumer("b", "another")));
    assert_eq!(
        (after(&mut bench, 250), bench.state()),
        (Some(7), "PreparingRebalance")
    );

    bench.left(&[&member]);
    assert_eq!(
        (after(&mut bench, 250), bench.state()),
        (Some(7), "CompletingRebalance")
    );
}

#[test]
fn members_whose_words_cannot_be_read_may_use_any_offset() {
    let mut garbled = consumer("a", "another");
    garbled.protocols[0].metadata = Bytes::from_static(b"?");
    let of_another_kind = Join {
        protocol_type: "connect".to_owned(),
        ..consumer("a", "another")
    };

    assert_eq!(after(&mut with_member(garbled).0, 500), Some(7));
    assert_eq!(after(&mut with_member(of_another_kind).0, 500), Some(7));
}

#[test]
fn somebody_who_is_about_to_join_finds_the_offsets() {
    let mut bench = with_offsets(1);
    bench.pass(95);
    let to = bench.ask(Request::Join(join("a", "")));
    assert_eq!(bench.not_joined(to).0, Refusal::MemberIdRequired);

    assert_eq!(after(&mut bench, 5), Some(7));
    assert_eq!(after(&mut bench, 10), None, "he did not come");
}

#[test]
fn an_offset_that_is_reset_in_an_empty_group_has_its_whole_time() {
    let (mut bench, member) = with_member(consumer("a", TOPIC));
    bench.left(&[&member]);
    bench.pass(87);
    committed(&mut bench, commit(0, 1));

    assert_eq!(after(&mut bench, 99), Some(1));
    assert_eq!(after(&mut bench, 1), None);
}

#[test]
fn a_time_that_the_client_names_counts_instead_be_it_shorter_or_longer() {
    for seconds in [20, 300] {
        let mut bench = bench();
        let retention = Some(Duration::from_secs(seconds));
        committed(
            &mut bench,
            Commit {
                retention,
                ..commit(0, 7)
            },
        );

        assert_eq!(after(&mut bench, seconds - 1), Some(7));
        assert_eq!(after(&mut bench, 1), None);
    }
}

#[test]
fn an_empty_group_without_offsets_goes_at_the_next_look() {
    let mut bench = bench();
    let member = bench.stable("a");
    bench.left(&[&member]);
    assert_eq!(bench.state(), "Empty");

    after(&mut bench, 7);

    assert_eq!(bench.state(), "Dead");
    assert_eq!(bench.successor().shard.group_count(), 0);
}

#[test]
fn a_commit_that_is_being_written_is_not_overtaken() {
    for partition in [0, 1] {
        let mut bench = with_offsets(1);
        bench.pass(99);
        bench.ask(Request::Commit(commit(partition, 8)));

        after(&mut bench, 1);

        assert_eq!(bench.successor().fetched(partition), Some(8));
        assert!(bench.expired.iter().all(|expired| !expired.with_group));
    }
}

#[test]
fn what_could_not_be_written_away_stays_until_the_next_look() {
    let mut bench = with_offsets(1);
    bench.pass(100);
    bench.outcome(0, Outcome::Refused(Unwritten::Unavailable));

    assert_eq!(after(&mut bench, 9), Some(7));
    assert_eq!(after(&mut bench, 1), None);
}

#[test]
fn a_successor_waits_a_whole_interval_for_those_who_were_joining() {
    let mut bench = with_offsets(1);
    bench.ask(Request::Join(consumer("a", TOPIC)));
    bench.pass(200);

    let mut next = bench.successor();

    assert_eq!(after(&mut next, 9), Some(7));
    assert_eq!(after(&mut next, 1), None);
}

#[test]
fn a_group_record_without_a_time_leaves_it_to_the_commits() {
    let mut bench = bench();
    bench.pass(500);
    committed(&mut bench, commit(0, 7));
    bench.log.push(Record::Group {
        group: GROUP.into(),
        value: Some(GroupValue::default()),
    });

    let mut next = bench.successor();

    assert_eq!(after(&mut next, 99), Some(7));
    assert_eq!(after(&mut next, 1), None);
}

#[test]
fn the_longest_retention_keeps() {
    let mut bench = Bench::new(Settings {
        offsets_retention: Duration::MAX,
        ..settings()
    });
    bench.pass(1);
    committed(&mut bench, commit(0, 7));

    assert_eq!(after(&mut bench, 100_000), Some(7));
}

#[test]
fn many_offsets_go_in_small_writes_and_their_group_last() {
    let mut bench = with_offsets(5_000);

    bench.pass(100);

    let longest = bench.pending.iter().map(|(_, records)| records.len()).max();
    assert!(longest.unwrap() * 32 <= TOMBSTONES_BYTES_MAX);
    bench.written();
    assert!(matches!(
        bench.log.last(),
        Some(Record::Group { value: None, .. })
    ));
    assert_eq!(bench.successor().shard.group_count(), 0);
}

#[test]
fn a_deletion_of_which_a_part_is_refused_is_refused() {
    let mut bench = with_offsets(5_000);
    let to = bench.ask(Request::Delete(GROUP.into()));

    bench.outcome(0, Outcome::Refused(Unwritten::Unavailable));
    bench.written();

    assert_eq!(
        bench.answer(to),
        Some(&Reply::Delete(Err(Refusal::Unwritten(Unwritten::Unavailable))))
    );
    assert_eq!((bench.fetched(0), bench.fetched(4_999)), (Some(7), None));
}
